//! The forwarding path: decrypts incoming RTP and sends encrypted RTP to subscribers through the arena.

use super::forwarding_queue::HeldPacket;
use super::pacers::PacketOrigin;
use super::peer::{PeerSender, TICK};
use super::state::WorkerCore;
use super::track::{PACKET_OVERHEAD, Source, Subscriber, Track};
use crate::codec::Kind;
use crate::command::MediaEvent;
use crate::forward::speaker::assumed_level;
use crate::packet::{SourcePacket, rtp};
use crate::prefetch::prefetch;
use crate::uptrack::Accepted;
use crate::worker::arena::SendArena;
use std::collections::VecDeque;
use std::time::Instant;

/// Packets of one track forwarded to a subscriber at once: as many as one segmented message holds.
const BATCH: usize = 64;
/// Packets of a usual frame. A table for that many needs few cache lines.
const SMALL_BATCH: usize = 6;
/// Missed packets of one source that are sent to a subscription that migrated here. After a longer gap none are sent;
/// the client requests the packets that it still needs.
const MISSED_MAX: u64 = 128;

impl WorkerCore {
    /// Decrypts one SRTP packet and queues it for forwarding.
    pub(super) fn handle_rtp(&mut self, now: Instant, index: usize, datagram: &mut [u8]) {
        let peer = &mut self.peers[index];
        let opened = rtp::parse(datagram)
            .ok()
            .and_then(|header| peer.transport.decrypt_rtp(datagram, header.length).ok().map(|length| (header, length)));
        let Some((header, length)) = opened else {
            self.counters.datagrams_refused += 1;
            return;
        };

        self.counters.packets_in += 1;
        let packet = &datagram[..length];
        let accepted = peer.uptracks.handle_rtp(now, &header, packet);

        if peer.due > now + TICK {
            let due = peer.wake_for_uptracks(now);
            self.wake_by(due);
        }

        if let Some(accepted) = accepted {
            while let Some(recovered) = self.peers[index].uptracks.recover_redundant(&accepted, packet) {
                self.accept(now, index, &recovered, packet);
            }
            self.accept(now, index, &accepted, packet);
        }

        while let Some((recovered, packet)) = self.peers[index].uptracks.recover_protected(now) {
            self.accept(now, index, &recovered, &packet);
        }
    }

    fn accept(&mut self, now: Instant, index: usize, accepted: &Accepted, packet: &[u8]) {
        let assume = || {
            let payload = packet
                .get(accepted.payload.clone())
                .filter(|it| !is_video(accepted) && !accepted.recovered && !it.is_empty());
            payload.map(|payload| assumed_level(payload, self.config.speech))
        };

        if let Some(level) = accepted.audio.map(|audio| audio.level).or_else(assume) {
            let room = self.peers[index].room;
            self.record_audio_level(now, room, accepted.track, level);
        }

        let known =
            if accepted.first { None } else { self.peers[index].sources.get(accepted.stream).copied().flatten() };
        let Some((track, source)) = known.or_else(|| self.add_source(now, index, accepted)) else { return };
        let entry = &mut self.tracks[track];
        if entry.publisher != Some(index) {
            // The client has a new peer that publishes the track, and this is a late packet to the old one.
            return;
        }

        let stored = accepted.source(packet);
        let place = &mut entry.sources[source];
        let is_resumed = place.rate.count(now, &stored);
        place.history.insert(&stored);

        if accepted.restarted {
            place.numbering_id = self.cascade.next_numbering_id();
            place.newest = 0;
            place.history.forget_key_frame();
            entry.restart_source(source);
        }

        let place = &mut entry.sources[source];
        place.newest = place.newest.max(accepted.sequence);
        if entry.muted {
            return;
        }

        if !entry.subscriber_workers.is_empty() {
            self.cascade.send_to_workers(
                &entry.subscriber_workers,
                (entry.key, place.numbering_id, place.layer),
                &stored,
                accepted.recovered,
            );
        }

        if !entry.is_forwarded() {
            return;
        }

        // If all layers resume, the highest may come first, and would be the only choice of every subscriber.
        let is_steady_below = |other: &Source| other.layer < accepted.layer && other.rate.is_steady(now);
        let is_added = is_resumed && entry.sources.iter().any(is_steady_below);
        if is_added {
            // Subscribers switch at this key frame. After the next regular allocation they would need another one.
            self.allocate_track(now, track);
        }

        if is_added || known.is_none() {
            // The allocation has requested a key frame, because this one is not forwarded yet.
            self.peers[index].uptracks.answer_key_frame_requests(accepted);
        }
        let complete = accepted.marker || accepted.recovered || !is_video(accepted);
        self.queue_for_forwarding(now, track, (source as u8, accepted.sequence), complete);
    }

    /// Queues a packet that is in its source's history. `complete` means that forwarding need not wait for further
    /// packets.
    #[inline]
    pub(super) fn queue_for_forwarding(&mut self, now: Instant, track: usize, packet: (u8, u64), complete: bool) {
        let entry = &mut self.tracks[track];
        if entry.pending.is_empty() {
            self.forwarding.waiting_tracks.push(track);
        }
        entry.pending.push(packet);
        self.forwarding.since.get_or_insert(now);
        self.forwarding.complete |= complete || entry.pending.len() >= BATCH;
    }

    /// Adds a new stream of a published track as a source layer.
    fn add_source(&mut self, now: Instant, index: usize, accepted: &Accepted) -> Option<(usize, usize)> {
        let track = self.published_index(accepted.track)?;
        let entry = self.tracks.get_mut(track).filter(|entry| entry.publisher == Some(index))?;
        let known =
            entry.sources.iter().position(|source| source.layer == accepted.layer && source.codec == accepted.codec);
        let source = match known {
            Some(source) => {
                // A new stream replaces the layer (republished, or a new SSRC) and has its own numbering.
                let layer = accepted.layer;
                let codec = accepted.codec;
                let numbering_id = self.cascade.next_numbering_id();
                let rate = entry.sources[source].rate;
                entry.sources[source] = Source { rate, ..Source::new(layer, codec, entry.kind, numbering_id) };
                entry.restart_source(source);
                source
            }
            None if entry.sources.len() < usize::from(u8::MAX) => {
                // Subscribers may still have the numbering of an earlier publisher. A stream that migrated here
                // continues.
                let goes_on = !accepted.first;
                let numbering_id = self.cascade.next_numbering_id();
                entry.sources.push(Source::new(accepted.layer, accepted.codec, entry.kind, numbering_id));

                let source = entry.sources.len() - 1;
                if !goes_on {
                    entry.restart_source(source);
                }
                source
            }
            None => return None,
        };

        let sources = &mut self.peers[index].sources;
        if sources.len() <= accepted.stream {
            sources.resize(accepted.stream + 1, None);
        }

        sources[accepted.stream] = Some((track, source));
        self.cascade.queue_track_info(&self.tracks[track]);
        self.choose_codecs(track);
        self.visit_regularly(now, index);

        self.events.push_back(MediaEvent::LayerStarted {
            peer: self.peers[index].id,
            track: accepted.track,
            codec: accepted.codec,
            layer: accepted.layer,
            ssrc: accepted.ssrc,
        });

        self.allocate_track(now, track);
        Some((track, source))
    }

    pub(super) fn choose_codecs(&mut self, track: usize) {
        let chosen: Vec<_> = self.tracks[track]
            .subscribers
            .iter()
            .map(|subscriber| {
                let section = self.peers[subscriber.peer]
                    .senders
                    .iter()
                    .find(|section| section.ssrc == subscriber.subscription.ssrc());
                section.and_then(|section| self.tracks[track].codec_for(section))
            })
            .collect();

        for (subscriber, codec) in self.tracks[track].subscribers.iter_mut().zip(chosen) {
            subscriber.codec = codec.or(subscriber.codec);
        }
    }

    /// Forwards packets that have waited long enough.
    pub(crate) fn forward_due(&mut self, now: Instant, arena: &mut SendArena) {
        if self.forwarding.due(self.config.hold).is_none_or(|due| due > now) {
            return;
        }

        self.forwarding.since = None;
        self.forwarding.complete = false;
        let mut waiting_tracks = std::mem::take(&mut self.forwarding.waiting_tracks);
        for track in waiting_tracks.drain(..) {
            if self.tracks.contains(track) {
                self.forward_track(now, track, arena);
            }
        }

        self.forwarding.waiting_tracks = waiting_tracks;
    }

    /// Forwards all waiting packets, even if their frames are incomplete.
    pub(super) fn forward_now(&mut self, now: Instant, arena: &mut SendArena) {
        self.forwarding.complete = self.forwarding.since.is_some();
        self.forward_due(now, arena);
    }

    fn forward_track(&mut self, now: Instant, index: usize, arena: &mut SendArena) {
        let mut pending = std::mem::take(&mut self.tracks[index].pending);
        if !self.tracks[index].subscriber_backhauls.is_empty() {
            self.forward_to_backhauls(now, index, &pending, arena);
        }

        let mut wanted_layers = 0;
        for chunk in pending.chunks(BATCH) {
            wanted_layers |= match chunk.len() {
                ..=SMALL_BATCH => self.forward_batch::<SMALL_BATCH>(now, index, chunk, arena),
                _ => self.forward_batch::<BATCH>(now, index, chunk, arena),
            };
        }

        pending.clear();
        self.tracks[index].pending = pending;
        if wanted_layers != 0 {
            self.request_layers(now, index, wanted_layers);
        }
    }

    /// Forwards up to `N` packets to all subscribers of a track. Returns the layers of which key frames are needed, as bits.
    fn forward_batch<const N: usize>(
        &mut self,
        now: Instant,
        index: usize,
        chunk: &[(u8, u64)],
        arena: &mut SendArena,
    ) -> u32 {
        let track = &mut self.tracks[index];
        let mut packets: [Option<(u8, u8, SourcePacket<'_>)>; N] = [const { None }; N];
        for (place, (source, sequence)) in packets.iter_mut().zip(chunk) {
            let Source { layer, history, .. } = &track.sources[usize::from(*source)];
            *place = history.get(*sequence).map(|packet| (*source, *layer, packet));
        }

        let packets = || packets[..chunk.len()].iter().flatten();
        let is_video = track.kind == Kind::Video;
        let mut wanted_layers = 0;
        let is_far_behind = self.pressure.is_far_behind();

        let mut subscribers = track.subscribers.iter_mut();
        while let Some(subscriber) = subscribers.next() {
            prefetch_next(subscribers.as_slice(), &self.peer_senders);
            let peer = subscriber.peer;
            let subscription = &mut subscriber.subscription;

            let Some(peer_sender) = self.peer_senders[peer].as_mut() else {
                if subscription.is_sending() {
                    for (source, sequence) in chunk.iter() {
                        self.forwarding.hold(HeldPacket {
                            peer,
                            track: track.key,
                            source: *source,
                            sequence: *sequence,
                        });
                    }
                }

                continue;
            };

            let is_skipped = is_far_behind && !self.peers[peer].is_recorder;
            if is_video && (is_skipped || arena.connections.is_behind(&peer_sender.destination, now)) {
                // The key frame that is requested once the worker or the connection has caught up replaces these packets.
                if subscription.is_sending() {
                    subscription.stop_until_key_frame();
                    self.pacing.discard(peer, subscription.ssrc());
                }
                continue;
            }

            if subscriber.replay.as_ref().is_some_and(|replay| replay.is_running())
                && let Some(sent) = subscriber.continue_replay(now, &track.sources, chunk, peer_sender, arena)
            {
                self.counters.packets_forwarded += sent;
                continue;
            }

            if let Some(pacer) = self.pacing.pacer(peer)
                && is_video
            {
                pacer.refill(peer_sender.bwe.pacing_bps(), now);
            }

            for (source, layer, packet) in packets() {
                if is_video && self.pacing.must_wait(peer, &peer_sender.bwe, now) {
                    let origin = PacketOrigin { track: index, key: track.key, source: *source, layer: *layer };
                    self.pacing.queue(now, subscriber, origin, packet);
                } else if subscriber.codec.is_none_or(|codec| codec == packet.codec)
                    && subscriber.subscription.forward(now, *layer, packet, peer_sender, arena).sent
                {
                    self.counters.packets_forwarded += 1;
                    self.pacing.spend(peer, packet.payload.len() + PACKET_OVERHEAD);
                }
            }

            if let Some(layer) = subscriber.subscription.wants_key_frame(now) {
                wanted_layers |= 1 << u32::from(layer).min(31);
            }
            arena.flush_if_full();
        }

        wanted_layers
    }

    /// Queues the packets that arrived for a migrated subscription during its migration. They are sent as soon as the
    /// subscription has a path.
    pub(super) fn queue_missed(&mut self, peer: usize, track: usize, ssrc: u32) {
        let Some(entry) = self.tracks.get(track) else { return };
        let Some(subscriber) = entry.subscriber(peer, ssrc) else { return };
        let Some((layer, after)) = subscriber.subscription.newest_source() else { return };

        let numbering_id = entry.numbering_id_of(subscriber);
        let source =
            entry.sources.iter().position(|source| source.layer == layer && Some(source.numbering_id) == numbering_id);
        let Some(source) = source else { return };
        if entry.muted {
            return;
        }

        let newest = entry.sources[source].newest;
        if newest.saturating_sub(after) <= MISSED_MAX {
            let track = entry.key;
            let source = source as u8;
            for sequence in after + 1..=newest {
                self.forwarding.hold(HeldPacket { peer, track, source, sequence });
            }
        }
    }

    /// Sends the packets that waited for a migrated subscriber's path. Numbering ensures that a packet is sent only
    /// once, even if it was queued twice.
    pub(super) fn forward_held(&mut self, now: Instant, index: usize, arena: &mut SendArena) {
        let held = std::mem::take(&mut self.forwarding.held);
        let (due, rest) = held.into_iter().partition(|held| held.peer == index);
        self.forwarding.held = rest;

        let due: VecDeque<HeldPacket> = due;
        for HeldPacket { track, source, sequence, .. } in due {
            let Some(peer_sender) = self.peer_senders.get_mut(index).and_then(Option::as_mut) else { return };
            let entry = self.track_by_key.get(&track).and_then(|&track| self.tracks.get_mut(track));
            let Some(Track { sources, subscribers, .. }) = entry else { continue };
            let Some(source) = sources.get(usize::from(source)) else { continue };
            let Some(packet) = source.history.get(sequence) else { continue };

            let wanted = subscribers.iter_mut().filter(|subscriber| {
                subscriber.peer == index && subscriber.codec.is_none_or(|codec| codec == packet.codec)
            });
            for subscriber in wanted {
                let forwarded = subscriber.subscription.forward(now, source.layer, &packet, peer_sender, arena);
                self.counters.packets_forwarded += u64::from(forwarded.sent);
            }
        }
    }

    /// Requests key frames from the publisher, of the layers whose bits are set. `Uptracks` throttles the requests.
    pub(super) fn request_layers(&mut self, now: Instant, track: usize, layers: u32) {
        let Some(entry) = self.tracks.get(track) else { return };
        let key = entry.key;
        let Some(publisher) = entry.publisher else {
            self.request_remote_layers(track, layers);
            return;
        };

        for layer in (0..8_u8).filter(|layer| layers & (1 << layer) != 0) {
            self.peers[publisher].uptracks.request_key_frame(now, key, layer);
        }

        if layers != 0 {
            let due = self.peers[publisher].wake_now(now);
            self.wake_by(due);
        }
    }
}

/// Starts loading the state of the next two subscribers. The second one's record tells where its peer's state is.
#[inline]
fn prefetch_next(following: &[Subscriber], peer_senders: &[Option<PeerSender>]) {
    if let Some(subscriber) = following.get(1) {
        prefetch(&subscriber.peer);
        subscriber.subscription.prefetch();
    }
    if let Some(peer_sender) = following.first().and_then(|subscriber| peer_senders[subscriber.peer].as_ref()) {
        peer_sender.prefetch();
    }
}

fn is_video(accepted: &Accepted) -> bool {
    accepted.codec.kind() == Kind::Video
}
