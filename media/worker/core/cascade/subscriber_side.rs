//! The subscribers' worker: requests layers of tracks whose publisher is at another worker, and receives their packets.

use super::super::room_audio::RoomAudio;
use super::super::state::WorkerCore;
use super::super::track::{Source, Subscriber, Track};
use super::message::{ResumePoint, SourceInfo, TrackInfo};
use super::packet_ring::RingPacket;
use crate::backhaul::media_header::SCREEN_BIT;
use crate::backhaul::message::Supply;
use crate::codec::{Codec, Kind};
use crate::command::SpeakerLevel;
use crate::id::{RoomKey, TrackKey};
use crate::packet::SourcePacket;
use crate::worker::arena::SendArena;
use std::time::Instant;

/// Packets read from one ring before sockets and other rings are served.
const PACKETS_PER_TURN: usize = 512;
/// Packets read before due packets are forwarded and the arena is checked: one socket batch.
const PACKETS_PER_BATCH: usize = 64;
/// Missing packets whose request waits; further ones wait for the next NACK.
const RESENDS_MAX: usize = 1_024;

/// Returns the layers (bits) that these subscribers need, with [`SCREEN_BIT`] for a screen share.
fn layers_of(subscribers: &[Subscriber]) -> u8 {
    let bit = |layer: u8| 1_u8.checked_shl(layer.into()).unwrap_or(0);
    subscribers.iter().fold(0, |sum, Subscriber { subscription, preference, .. }| {
        let target = subscription.target().map_or(0, |target| bit(target.layer));
        let screen = if preference.is_screen { SCREEN_BIT } else { 0 };
        sum | screen | target | subscription.newest_source().map_or(0, |(layer, _)| bit(layer))
    })
}

impl Track {
    /// Returns the layers (bits) that subscribers here need from a publisher at another worker.
    pub(super) fn layers_needed(&self) -> Option<u8> {
        (!self.is_origin() && self.is_forwarded()).then(|| self.layers_wanted())
    }

    /// Returns the layers (bits) that peers, other workers and backhauls need from this worker.
    pub(super) fn layers_wanted(&self) -> u8 {
        let workers = self.subscriber_workers.iter().map(|other| other.layers);
        let elsewhere = workers.chain(self.subscriber_backhauls.iter().map(|backhaul| backhaul.layers));
        elsewhere.fold(layers_of(&self.subscribers), |sum, layers| sum | layers)
    }

    /// Returns the last packets that subscriptions were sent: for each numbering, the lowest sequence number.
    pub(super) fn resume_points(&self) -> Vec<ResumePoint> {
        let mut resume_points: Vec<ResumePoint> = Vec::new();
        for subscriber in &self.subscribers {
            let Some((_, after)) = subscriber.subscription.newest_source() else { continue };
            let Some(numbering_id) = self.numbering_id_of(subscriber).or(subscriber.last_numbering_id) else {
                continue;
            };
            match resume_points.iter_mut().find(|resume| resume.numbering_id == numbering_id) {
                Some(resume) => resume.after = resume.after.min(after),
                None => resume_points.push(ResumePoint { numbering_id, after }),
            }
        }

        resume_points
    }

    /// Returns the index of a source and whether it is new. The source is created, or restarted if its numbering has
    /// changed. `None` if the track has too many sources.
    pub(super) fn remote_source(&mut self, layer: u8, codec: Codec, numbering_id: u64) -> Option<(usize, bool)> {
        let known = self.sources.iter().position(|source| source.layer == layer && source.codec == codec);
        if let Some(place) = known {
            if self.sources[place].numbering_id == numbering_id {
                return Some((place, false));
            }
            let place_of_source = place as u8;
            self.pending.retain(|(source, _)| *source != place_of_source);
            self.sources[place] = Source::new(layer, codec, self.kind, numbering_id);
            self.restart_source(place);
            return Some((place, true));
        }

        if self.sources.len() >= usize::from(u8::MAX) {
            return None;
        }

        self.sources.push(Source::new(layer, codec, self.kind, numbering_id));
        let place = self.sources.len() - 1;
        self.continue_or_restart_subscribers(place);
        Some((place, true))
    }
}

impl WorkerCore {
    /// Schedules an update of the other workers about the layers needed here. It is sent only if they have changed.
    pub(in super::super) fn update_interest(&mut self, key: TrackKey) {
        for (_, other) in self.cascade.others() {
            other.interests.insert(key);
        }
    }

    /// Schedules the update after a change of one peer's subscriptions, if they need more than was requested or were the last
    /// ones. An update reads all subscribers, so layers that are not needed any more wait for the next [`TrackInfo`].
    pub(in super::super) fn subscriptions_changed(&mut self, track: usize, peer: usize) {
        let Some(entry) = self.tracks.get_mut(track).filter(|entry| entry.publisher.is_none()) else { return };
        let needed = layers_of(entry.subscribers_of(peer));
        if let Some(backhaul) = entry.from_backhaul {
            if entry.subscribers.is_empty() || !self.cascade.backhauls.requests(backhaul, entry.key, needed) {
                self.cascade.backhauls.update_request(backhaul, entry.key);
            }
            return;
        }

        for (worker, other) in self.cascade.others() {
            let may_publish = entry.publisher_worker.is_none_or(|publisher_worker| publisher_worker == worker);
            let is_more = other.our_interests.get(&entry.key).is_none_or(|layers| may_publish && needed & !layers != 0);
            if is_more || entry.subscribers.is_empty() {
                other.interests.insert(entry.key);
            }
        }
    }

    /// Reads packets from other workers and forwards them. Returns whether more are waiting.
    pub(crate) fn receive_from_workers(&mut self, now: Instant, arena: &mut SendArena) -> bool {
        if self.cascade.other_workers.is_empty() {
            return false;
        }

        let mut more = false;
        for worker in 0..self.cascade.other_workers.len() {
            let mut taken = 0;
            while taken < PACKETS_PER_TURN && self.receive_one(now, worker) {
                taken += 1;
                if taken.is_multiple_of(PACKETS_PER_BATCH) {
                    self.forward_due(now, arena);
                    arena.flush_if_full();
                }
            }
            more |= taken == PACKETS_PER_TURN;
        }

        self.forward_due(now, arena);
        more
    }

    fn receive_one(&mut self, now: Instant, from: usize) -> bool {
        let mut bytes = std::mem::take(&mut self.cascade.bytes);
        let received = self.cascade.other_worker(from).and_then(|other| other.inbound.pop(&mut bytes));
        if let Some(received) = &received {
            self.receive_packet(now, from, received, &bytes);
        }
        self.cascade.bytes = bytes;
        received.is_some()
    }

    fn receive_packet(&mut self, now: Instant, from: usize, received: &RingPacket, bytes: &[u8]) {
        let packet = received.source(bytes);
        let known = self.track_by_key.get(&received.track).copied();
        let place = known.and_then(|track| self.source_for(from, track, received).map(|place| (track, place)));
        let Some((track, (source, is_new))) = place else {
            self.cascade.counters.stale += 1;
            return;
        };
        let complete = packet.marker || received.late || packet.codec.kind() == Kind::Audio;
        self.store_remote_packet(now, track, source, is_new, &packet, complete);
    }

    /// Stores a packet from another worker or node in a source, which may be new, and queues it for forwarding.
    pub(super) fn store_remote_packet(
        &mut self,
        now: Instant,
        track: usize,
        source: usize,
        is_new: bool,
        packet: &SourcePacket<'_>,
        complete: bool,
    ) {
        let entry = &mut self.tracks[track];
        let known = &mut entry.sources[source];
        let is_muted = entry.muted;
        known.rate.count(now, packet);
        known.newest = known.newest.max(packet.sequence);
        known.history.insert(packet);

        if is_new {
            self.choose_codecs(track);
            self.allocate_track(now, track);
        }

        if !is_muted {
            self.queue_for_forwarding(now, track, (source as u8, packet.sequence), complete);
        }
    }

    /// Returns the source to which a packet belongs. Packets may still arrive after the publisher has migrated to this
    /// worker.
    fn source_for(&mut self, from: usize, track: usize, received: &RingPacket) -> Option<(usize, bool)> {
        let entry = self.tracks.get_mut(track)?;
        let same = |source: &Source| {
            (source.layer, source.codec, source.numbering_id) == (received.layer, received.codec, received.numbering_id)
        };
        if let Some(place) = entry.sources.iter().position(same) {
            return Some((place, false));
        }

        let is_ours = entry.is_origin() || !entry.is_forwarded();
        // Packets that a former publisher's worker had in its ring are outdated.
        if is_ours || entry.publisher_worker.is_some_and(|publisher_worker| publisher_worker != from) {
            return None;
        }
        entry.remote_source(received.layer, received.codec, received.numbering_id)
    }

    /// Updates a track with the state from its publisher's worker.
    pub(super) fn apply_track_info(&mut self, now: Instant, from: usize, info: &TrackInfo) {
        let Some(&track) = self.track_by_key.get(&info.track) else { return };
        let entry = &mut self.tracks[track];
        if entry.is_origin() || !entry.is_forwarded() || entry.kind != info.kind {
            return;
        }

        let is_found = entry.publisher_worker.replace(from) != Some(from);
        entry.set_muted(info.muted);
        entry.speech = info.speech;
        if is_found {
            entry.stop_unlisted_sources(&info.sources);
        }

        let mut is_new = false;
        for source in &info.sources {
            is_new |= entry.apply_source_info(source);
        }

        self.cascade.queue_track_info(entry);
        if is_new {
            self.choose_codecs(track);
        }
        if is_new || is_found {
            self.allocate_track(now, track);
        }

        self.update_interest(info.track);
    }

    pub(super) fn handle_new_origin(&mut self, from: usize, key: TrackKey) {
        if let Some(entry) = self.track_by_key.get(&key).and_then(|track| self.tracks.get_mut(*track)) {
            entry.publisher_worker.take_if(|worker| *worker != from);
        }
        if let Some(other) = self.cascade.other_worker(from) {
            other.repeat_interest(key);
        }
    }

    pub(super) fn handle_track_ended(&mut self, from: usize, key: TrackKey) {
        if let Some(entry) = self.track_by_key.get(&key).and_then(|track| self.tracks.get_mut(*track)) {
            entry.publisher_worker.take_if(|worker| *worker == from);
        }
    }

    /// Requests a packet that a subscriber needs and the history here lacks from the publisher's worker.
    pub(in super::super) fn request_resend(&mut self, track: usize, numbering_id: u64, sequence: u64) {
        let Some(entry) = self.tracks.get(track) else { return };
        if let Some(backhaul) = entry.from_backhaul {
            return self.cascade.backhauls.request_resend(backhaul, (entry.key, numbering_id, sequence));
        }
        let Some(other) =
            entry.publisher_worker.and_then(|publisher_worker| self.cascade.other_worker(publisher_worker))
        else {
            return;
        };

        if other.resend_requests.len() < RESENDS_MAX {
            other.resend_requests.insert((entry.key, numbering_id, sequence));
        }
    }

    /// Stores the active speakers of another worker.
    pub(super) fn handle_speaker_levels(
        &mut self,
        now: Instant,
        from: usize,
        room: RoomKey,
        levels: Vec<SpeakerLevel>,
    ) {
        let audio = self.rooms.entry(room).or_insert_with(|| RoomAudio::new(now));
        audio.set_remote_speakers(from, levels);
        let due = audio.due();
        self.wake_by(due);
    }
}

impl Track {
    /// Marks sources as stopped that the current publisher's worker does not have.
    pub(super) fn stop_unlisted_sources(&mut self, named: &[SourceInfo]) {
        for source in &mut self.sources {
            if !named.iter().any(|info| info.numbering_id == source.numbering_id) {
                source.rate.last_packet = None;
                source.rate.supply = Supply::Measured;
            }
        }
    }

    /// Updates a source with the state from the publisher's worker. Returns whether the source is new, or has
    /// started or ceased to be withheld.
    pub(super) fn apply_source_info(&mut self, info: &SourceInfo) -> bool {
        let Some((place, is_new)) = self.remote_source(info.layer, info.codec, info.numbering_id) else {
            return false;
        };

        let source = &mut self.sources[place];
        let last_packet = source.rate.last_packet.max(info.rate.last_packet);
        let [was_withheld, is_withheld] = [source.rate.supply, info.rate.supply].map(|it| it == Supply::Withheld);
        source.rate = info.rate;
        source.rate.last_packet = last_packet;

        if let Some(report) = info.report.filter(|report| source.report != Some(*report)) {
            source.report = Some(report);
            for subscriber in &mut self.subscribers {
                subscriber.subscription.handle_source_report(report.at, info.layer, report.ntp, report.rtp);
            }
        }

        if is_withheld && !was_withheld {
            // The layer continues after a gap that no retransmission fills.
            let subscriptions = self.subscribers.iter_mut().map(|subscriber| &mut subscriber.subscription);
            for subscription in
                subscriptions.filter(|it| it.newest_source().is_some_and(|(layer, _)| layer == info.layer))
            {
                subscription.stop_until_key_frame();
            }
        }

        is_new || is_withheld != was_withheld
    }
}
