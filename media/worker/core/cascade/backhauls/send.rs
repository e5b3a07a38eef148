//! Tracks that leave on backhauls: their packets and states, and the answers to the other node's requests.

use super::super::message::ResumePoint;
use super::outgoing::{Outgoing, PacketName};
use crate::backhaul::congestion::Advice;
use crate::backhaul::media_header::LAYERS_MAX;
use crate::backhaul::message::{self, Notice, Request};
use crate::backhaul::shedding::{Video, shed};
use crate::backhaul::{BackhaulId, BackhaulTraffic};
use crate::codec::Kind;
use crate::id::{Path, TrackKey};
use crate::packet::SourcePacket;
use crate::worker::arena::SendArena;
use crate::worker::core::state::WorkerCore;
use crate::worker::core::track::{Source, SubscriberBackhaul, Track};
use slab::Slab;
use std::collections::HashMap;
use std::time::Instant;

/// Load after a reduction, in percent of what the path has delivered. The rest empties the queue.
const REDUCED_PERCENT: u64 = 85;
/// One reduction keeps at least this share of the load, in percent, in case the measurement was disturbed.
const KEPT_PERCENT_MIN: u64 = 25;
/// Load that one attempt restores, in percent of the current one; at least one layer.
const RESTORED_PERCENT: u64 = 50;

/// Returns a packet from the histories, with its layer.
fn find<'a>(
    tracks: &'a Slab<Track>,
    by_key: &HashMap<TrackKey, usize>,
    (key, numbering_id, sequence): PacketName,
) -> Option<(u8, SourcePacket<'a>)> {
    let source = tracks.get(*by_key.get(&key)?)?.sources.iter().find(|source| source.numbering_id == numbering_id)?;
    Some((source.layer, source.history.get(sequence)?))
}

/// Sends a packet again under its number.
fn repeat(
    now: Instant,
    outgoing: &mut Outgoing,
    tracks: &Slab<Track>,
    by_key: &HashMap<TrackKey, usize>,
    number: u64,
    arena: &mut SendArena,
) {
    if let Some(name) = outgoing.name_of(number)
        && let Some((layer, packet)) = find(tracks, by_key, name)
        && outgoing.may_repeat(now, name.0, layer, packet.codec.kind())
    {
        outgoing.write(now, number, true, (name.0, name.1, layer), &packet, arena);
    }
}

impl WorkerCore {
    /// Sends waiting packets of a track, given by source and sequence number, on every backhaul that carries their layer.
    pub(crate) fn forward_to_backhauls(
        &mut self,
        now: Instant,
        track: usize,
        packets: &[(u8, u64)],
        arena: &mut SendArena,
    ) {
        let entry = &self.tracks[track];
        let backhauls = &mut self.cascade.backhauls;
        for subscriber in &entry.subscriber_backhauls {
            let Some(outgoing) = backhauls.outgoing.get_mut(&subscriber.backhaul) else { continue };
            for (source, sequence) in packets {
                let source = &entry.sources[usize::from(*source)];
                if let Some(packet) = source.history.get(*sequence)
                    && subscriber.needs(source.layer)
                {
                    // An idle backhaul has slow timers.
                    backhauls.is_urgent |= !outgoing.link.is_active(now);
                    outgoing.link.packets += 1;
                    outgoing.send_packet(now, (entry.key, source.numbering_id, source.layer), &packet, arena);
                }
            }

            arena.flush_if_full();
        }
    }

    /// Processes a datagram of a backhaul's receiving end. Returns `None` if it is not authentic.
    pub(super) fn receive_requests(
        &mut self,
        now: Instant,
        backhaul: BackhaulId,
        path: Path,
        datagram: &mut [u8],
        arena: &mut SendArena,
    ) -> Option<()> {
        let backhauls = &mut self.cascade.backhauls;
        let outgoing = backhauls.outgoing.get_mut(&backhaul)?;
        let (counter, content) = outgoing.link.opener.open(datagram)?;
        let is_newest = counter + 1 == outgoing.link.opener.expected();
        let former = outgoing.link.path;
        outgoing.link.heard_at = Some(now);

        if is_newest && former != Some(path) {
            // The receiver tries several paths at once, and keeps the first one that is answered.
            outgoing.link.use_path(path);
            outgoing.heartbeat_at = None;
            let heartbeat = outgoing.poll_heartbeat(now).map(Notice::Heartbeat);
            outgoing.link.bytes += outgoing.link.send_messages(heartbeat.as_slice(), arena);
            outgoing.changed.extend(outgoing.served.keys());
            backhauls.is_urgent = true;
            backhauls.sweep_at = None;
            former.into_iter().for_each(|former| self.drop_path_route(former));
        }

        for request in message::decode(content) {
            if is_newest || !matches!(request, Request::Feedback(_)) {
                self.handle_request(now, backhaul, request, arena);
            }
        }

        Some(())
    }

    fn handle_request(
        &mut self,
        now: Instant,
        backhaul: BackhaulId,
        request: Request,
        arena: &mut SendArena,
    ) -> Option<()> {
        let outgoing = self.cascade.backhauls.outgoing.get_mut(&backhaul)?;
        match request {
            Request::Interest(interest) => {
                let key = interest.track;
                if outgoing.handle_interest(now, interest) {
                    self.cascade.backhauls.is_urgent = true;
                    self.serve_track(now, key, arena);
                }
            }
            Request::KeyFrames(key, layers) => {
                let track = *self.track_by_key.get(&key)?;
                let carried =
                    self.tracks[track].subscriber_backhauls.iter().find(|one| one.backhaul == backhaul)?.layers;
                self.request_layers(now, track, (layers & carried).into());
            }
            Request::Repeat(numbers) => {
                for number in numbers {
                    repeat(now, outgoing, &self.tracks, &self.track_by_key, number, arena);
                }
            }
            Request::Resend(key, packets) => {
                for (numbering_id, sequence) in packets {
                    self.resend_on_backhaul(now, backhaul, (key, numbering_id, sequence), arena);
                }
            }
            Request::Feedback(feedback) => {
                let advice = outgoing.handle_feedback(now, feedback)?;
                for key in self.follow_advice(backhaul, advice)? {
                    self.cascade.backhauls.queue_track_state(backhaul, key);
                    self.serve_track(now, key, arena);
                }
            }
        }

        Some(())
    }

    fn resend_on_backhaul(
        &mut self,
        now: Instant,
        backhaul: BackhaulId,
        name: PacketName,
        arena: &mut SendArena,
    ) -> Option<()> {
        let (key, numbering_id, sequence) = name;
        let track = *self.track_by_key.get(&key)?;
        let entry = &self.tracks[track];
        entry.subscriber_backhauls.iter().find(|subscriber| subscriber.backhaul == backhaul)?;

        let source = entry.sources.iter().find(|source| source.numbering_id == numbering_id)?;
        let outgoing = self.cascade.backhauls.outgoing.get_mut(&backhaul)?;
        outgoing.may_repeat(now, key, source.layer, entry.kind).then_some(())?;

        match source.history.get(sequence) {
            Some(packet) => outgoing.send_packet(now, (key, numbering_id, source.layer), &packet, arena),
            None => self.request_resend(track, numbering_id, sequence),
        }
        Some(())
    }

    /// Makes a track follow the interests of all backhauls, and sends what their subscriptions have missed.
    pub(super) fn serve_track(&mut self, now: Instant, key: TrackKey, arena: &mut SendArena) {
        let backhauls = &mut self.cascade.backhauls;
        let is_routed = backhauls.is_routed(key);
        let mut subscribers = Vec::new();
        let mut resume = Vec::new();
        let mut kind = None;
        if !is_routed {
            for (backhaul, outgoing) in backhauls.outgoing.iter_mut() {
                let Some(served) = outgoing.served.get_mut(&key) else { continue };
                let subscriber = SubscriberBackhaul { backhaul: *backhaul, layers: served.carried() };
                resume.extend(served.resume.drain(..).map(|point| (subscriber, point)));
                subscribers.push(subscriber);
                kind = Some(served.kind);
            }
        }

        let known = self.track_by_key.get(&key).copied();
        let Some(track) = known.or_else(|| Some(self.track_index(key, kind?))) else { return };
        self.tracks[track].subscriber_backhauls = subscribers;
        for (subscriber, (numbering_id, after)) in resume {
            self.resume_on_backhaul(now, track, subscriber, ResumePoint { numbering_id, after }, arena);
        }

        self.update_interest(key);
        self.remove_track_if_unused(track);
    }

    fn resume_on_backhaul(
        &mut self,
        now: Instant,
        track: usize,
        subscriber: SubscriberBackhaul,
        point: ResumePoint,
        arena: &mut SendArena,
    ) -> Option<()> {
        let entry = &self.tracks[track];
        if !entry.is_origin() {
            // The history here lacks the packets of layers that nobody has needed.
            self.cascade.backhauls.add_resume_point(entry.key, point);
            self.cascade.others().for_each(|(_, other)| other.repeat_interest(entry.key));
        }

        let (source, missed) = entry.missed_packets(point.numbering_id, point.after)?;
        let source = Some(&entry.sources[source]).filter(|source| subscriber.needs(source.layer))?;
        let outgoing = self.cascade.backhauls.outgoing.get_mut(&subscriber.backhaul)?;
        for packet in missed.filter_map(|sequence| source.history.get(sequence)) {
            outgoing.send_packet(now, (entry.key, source.numbering_id, source.layer), &packet, arena);
        }

        Some(())
    }

    /// Lowers or raises the limits of a backhaul's videos. Returns the tracks whose limit has changed.
    fn follow_advice(&mut self, backhaul: BackhaulId, advice: Advice) -> Option<Vec<TrackKey>> {
        let outgoing = self.cascade.backhauls.outgoing.get_mut(&backhaul)?;
        let mut limits = Vec::new();
        match advice {
            Advice::Reduce { delivered_bps } => {
                let mut videos = Vec::new();
                let mut load_bps = 0;
                for (key, served) in &outgoing.served {
                    let entry = self.track_by_key.get(key).map(|track| &self.tracks[*track]);
                    let Some(entry) = entry.filter(|entry| !entry.muted) else { continue };
                    let bps = [0; LAYERS_MAX as usize];
                    let mut video = Video { track: *key, layers: served.layers, limit: served.limit, bps };
                    for source in entry.sources.iter().filter(|source| entry.is_flowing(source)) {
                        video.bps[usize::from(source.layer)] += source.rate.bps().max(1);
                    }
                    load_bps += video.carried_bps();
                    videos.extend((entry.kind == Kind::Video).then_some(video));
                }

                let kept = (delivered_bps.min(load_bps) * REDUCED_PERCENT).max(load_bps * KEPT_PERCENT_MIN) / 100;
                let steps = shed(&mut videos, load_bps - kept);
                limits.extend(steps.iter().map(|step| (step.track, step.to)));
                outgoing.steps.extend(steps);
            }
            Advice::Increase => {
                let mut room_bps = outgoing.link.bps * RESTORED_PERCENT / 100;
                while let Some(step) = outgoing.steps.pop_if(|step| limits.is_empty() || step.saved_bps <= room_bps) {
                    room_bps = room_bps.saturating_sub(step.saved_bps);
                    limits.push((step.track, step.from));
                }
            }
        }

        for (key, limit) in &limits {
            outgoing.served.entry(*key).and_modify(|served| served.limit = *limit);
        }
        Some(limits.into_iter().map(|(key, _)| key).collect())
    }

    pub(super) fn expire_backhaul_interests(&mut self, now: Instant, arena: &mut SendArena) {
        let expired: Vec<_> = self.cascade.backhauls.outgoing.values_mut().flat_map(|end| end.expire(now)).collect();
        expired.into_iter().for_each(|key| self.serve_track(now, key, arena));
    }

    /// Sends the due states, copies and heartbeats of all outgoing backhauls. Returns whether one of them is busy.
    pub(super) fn tick_outgoing(&mut self, now: Instant, is_regular: bool, arena: &mut SendArena) -> bool {
        let mut is_busy = false;
        for outgoing in self.cascade.backhauls.outgoing.values_mut() {
            outgoing.send_parity(now, arena);
            while let Some(number) = outgoing.poll_copy(now) {
                repeat(now, outgoing, &self.tracks, &self.track_by_key, number, arena);
            }
            if is_regular {
                outgoing.changed.append(&mut outgoing.repeated);
            }

            let mut notices = Vec::new();
            for key in std::mem::take(&mut outgoing.changed) {
                let entry = self.track_by_key.get(&key).map(|track| &self.tracks[*track]).filter(|it| it.is_served());
                let Some((entry, served)) = entry.zip(outgoing.served.get_mut(&key)) else { continue };
                let state = entry.state(now, outgoing.link.opened_at, served);
                let announced =
                    Some((state.muted, served.limit, state.sources.iter().map(|it| it.numbering_id).collect()));
                if served.announced != announced {
                    served.announced = announced;
                    outgoing.repeated.insert(key);
                }

                notices.push(Notice::Track(state));
            }

            notices.extend(outgoing.poll_heartbeat(now).map(Notice::Heartbeat));
            outgoing.link.bytes += outgoing.link.send_messages(&notices, arena);
            outgoing.link.measure_rate(now);
            is_busy |= outgoing.link.is_active(now) || !outgoing.repeated.is_empty();
        }

        is_busy
    }

    pub(super) fn outgoing_traffic(&self, now: Instant, outgoing: &Outgoing) -> BackhaulTraffic {
        let mut traffic = BackhaulTraffic {
            loss: outgoing.feedback.loss,
            repaired: outgoing.feedback.repaired,
            unrepaired: outgoing.feedback.unrepaired,
            is_congested: outgoing.is_congested(now),
            ..BackhaulTraffic::default()
        };

        for (key, served) in &outgoing.served {
            if let Some(entry) =
                self.track_by_key.get(key).map(|track| &self.tracks[*track]).filter(|it| it.is_served())
            {
                entry.count_layers(now, served.layers, |source: &Source| source.layer >= served.limit, &mut traffic);
            }
        }

        traffic
    }
}

impl Track {
    /// Whether backhauls request the track, and its publisher is at this node.
    fn is_served(&self) -> bool {
        !self.subscriber_backhauls.is_empty() && (self.publisher.is_some() || self.publisher_worker.is_some())
    }
}
