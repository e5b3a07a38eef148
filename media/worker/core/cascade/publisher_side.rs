//! The publisher's worker: sends packets and track updates to other workers, and answers their requests.

use super::super::state::WorkerCore;
use super::super::track::{SubscriberWorker, Track};
use super::message::{RESUMED_MAX, ResumePoint, SourceInfo, TrackInfo};
use super::other_workers::Cascade;
use crate::codec::Kind;
use crate::id::TrackKey;
use crate::packet::SourcePacket;
use std::ops::RangeInclusive;
use std::time::{Duration, Instant};

/// Interval of bit-rate updates to other workers.
const INFO_INTERVAL: Duration = Duration::from_millis(500);

impl Cascade {
    /// Sends one packet to every worker that needs its layer.
    pub(in super::super) fn send_to_workers(
        &mut self,
        subscriber_workers: &[SubscriberWorker],
        name: (TrackKey, u64, u8),
        packet: &SourcePacket<'_>,
        late: bool,
    ) {
        for subscriber_worker in subscriber_workers.iter().filter(|other| other.needs(name.2)) {
            self.send_to_worker(subscriber_worker.worker, name, packet, late);
        }
    }

    fn send_to_worker(&mut self, worker: usize, name: (TrackKey, u64, u8), packet: &SourcePacket<'_>, late: bool) {
        let Some(other) = self.other_workers.get_mut(worker).and_then(Option::as_mut) else { return };
        if other.out.push(name, packet, late) {
            other.has_new_packets = true;
            self.counters.sent += 1;
        } else {
            self.counters.overflowed += 1;
        }
    }

    /// Schedules a track update for the workers and backhauls with subscribers.
    pub(in super::super) fn queue_track_info(&mut self, track: &Track) {
        for subscriber_worker in &track.subscriber_workers {
            if let Some(other) = self.other_worker(subscriber_worker.worker) {
                other.track_updates.insert(track.key);
            }
        }
        for subscriber in &track.subscriber_backhauls {
            self.backhauls.queue_track_state(subscriber.backhaul, track.key);
        }
    }
}

impl Track {
    /// Returns the index of a numbering's source and its sequence numbers after `after`, unless they are too many.
    pub(super) fn missed_packets(&self, numbering_id: u64, after: u64) -> Option<(usize, RangeInclusive<u64>)> {
        let place = self.sources.iter().position(|source| source.numbering_id == numbering_id)?;
        let newest = self.sources[place].newest;
        (!self.muted && newest.saturating_sub(after) <= RESUMED_MAX).then(|| (place, after.saturating_add(1)..=newest))
    }

    /// Returns the state that other workers need, if this worker is the track's origin.
    pub(super) fn info(&self) -> Option<TrackInfo> {
        self.is_origin().then_some(())?;
        let sources = self.sources.iter().map(|source| SourceInfo {
            layer: source.layer,
            codec: source.codec,
            numbering_id: source.numbering_id,
            rate: source.rate,
            report: source.report,
        });

        let Self { key, kind, muted, speech, .. } = *self;
        Some(TrackInfo { track: key, kind, muted, speech, sources: sources.collect() })
    }
}

impl WorkerCore {
    /// Registers the other workers' subscriptions, because the track's publisher is now here.
    pub(in super::super) fn attach_publisher(&mut self, track: usize) {
        let Some(entry) = self.tracks.get_mut(track) else { return };
        entry.publisher_worker = None;
        let key = entry.key;
        let subscriber_workers = self.cascade.others().filter_map(|(worker, other)| {
            let (layers, _) = *other.their_interests.get(&key)?;
            Some(SubscriberWorker { worker, layers })
        });
        entry.subscriber_workers = subscriber_workers.collect();
        self.cascade.queue_track_info(entry);
        self.update_interest(key);
    }

    /// Informs the other workers that the track's publisher has left.
    pub(in super::super) fn detach_publisher(&mut self, track: usize) {
        let Some(entry) = self.tracks.get_mut(track) else { return };
        self.cascade.queue_track_info(entry);
        entry.subscriber_workers.clear();
        let key = entry.key;
        self.update_interest(key);
    }

    /// Schedules regular bit-rate updates about the tracks of a peer.
    pub(in super::super) fn refresh_track_info(&mut self, now: Instant, index: usize) {
        for track in &self.peers[index].published {
            let entry = &mut self.tracks[*track];
            let due = entry.info_sent_at.is_none_or(|at| now.saturating_duration_since(at) >= INFO_INTERVAL);
            if due && !(entry.subscriber_workers.is_empty() && entry.subscriber_backhauls.is_empty()) {
                entry.info_sent_at = Some(now);
                self.cascade.queue_track_info(entry);
            }
        }
    }

    pub(super) fn handle_interest(
        &mut self,
        from: usize,
        key: TrackKey,
        demand: Option<(u8, Kind)>,
        resume: &[ResumePoint],
    ) {
        if let Some((_, kind)) = demand
            && self.cascade.backhaul_of(key).is_some()
        {
            // A track of another node needs no subscriber at the worker that receives it.
            self.track_index(key, kind);
        }

        let Self { cascade, tracks, track_by_key, .. } = self;
        let Some(other) = cascade.other_worker(from) else { return };
        match demand {
            Some(demand) => other.their_interests.insert(key, demand),
            None => other.their_interests.remove(&key),
        };

        let Some(track) = track_by_key.get(&key).copied().filter(|track| tracks[*track].is_origin()) else { return };
        let entry = &mut tracks[track];
        let layers = demand.map(|(layers, _)| layers);
        let known = entry.subscriber_workers.iter().position(|other| other.worker == from);
        match (known, layers) {
            (Some(place), Some(layers)) => entry.subscriber_workers[place].layers = layers,
            (Some(place), None) => drop(entry.subscriber_workers.remove(place)),
            (None, Some(layers)) => {
                entry.subscriber_workers.push(SubscriberWorker { worker: from, layers });
                other.track_updates.insert(key);
            }
            (None, None) => {}
        }

        if let Some(backhaul) = entry.from_backhaul {
            resume.iter().for_each(|point| cascade.backhauls.add_resume_point(key, *point));
            cascade.backhauls.update_request(backhaul, key);
        }

        for one in resume {
            self.send_missed_packets(from, key, *one);
        }
        self.remove_track_if_unused(track);
    }

    /// Sends the packets that migrated subscriptions have missed.
    fn send_missed_packets(&mut self, to: usize, key: TrackKey, ResumePoint { numbering_id, after }: ResumePoint) {
        let Self { cascade, tracks, track_by_key, .. } = self;
        let Some(entry) = track_by_key.get(&key).and_then(|track| tracks.get(*track)) else { return };
        let Some((source, missed)) = entry.missed_packets(numbering_id, after) else { return };
        let source = &entry.sources[source];
        for sequence in missed {
            if let Some(packet) = source.history.get(sequence) {
                cascade.send_to_worker(to, (key, numbering_id, source.layer), &packet, true);
            }
        }
    }

    pub(super) fn handle_remote_key_frame_request(&mut self, now: Instant, key: TrackKey, layers: u8) {
        let owned = self.track_by_key.get(&key).copied();
        // The publisher may have just migrated. Waiting subscribers repeat the request.
        if let Some(track) = owned.filter(|track| self.tracks[*track].is_origin()) {
            self.request_layers(now, track, layers.into());
        }
    }

    /// Sends packets again that another worker is missing.
    pub(super) fn resend_packets(&mut self, to: usize, key: TrackKey, packets: &[(u64, u64)]) {
        let Self { cascade, tracks, track_by_key, .. } = self;
        let Some(entry) = track_by_key.get(&key).and_then(|track| tracks.get(*track)) else { return };
        for (numbering_id, sequence) in packets {
            let source = entry.sources.iter().find(|source| source.numbering_id == *numbering_id);
            if let Some((source, packet)) = source.and_then(|source| Some((source, source.history.get(*sequence)?))) {
                cascade.send_to_worker(to, (key, *numbering_id, source.layer), &packet, true);
            } else if let Some(backhaul) = entry.from_backhaul {
                cascade.backhauls.request_resend(backhaul, (key, *numbering_id, *sequence));
            }
        }
    }

    /// Requests key frames from the publisher's worker or node, of the layers whose bits are set.
    pub(in super::super) fn request_remote_layers(&mut self, track: usize, layers: u32) {
        let Some(entry) = self.tracks.get(track) else { return };
        if let Some(backhaul) = entry.from_backhaul {
            return self.cascade.backhauls.request_key_frames(backhaul, entry.key, (layers & 0xff) as u8);
        }
        let Some(other) =
            entry.publisher_worker.and_then(|publisher_worker| self.cascade.other_worker(publisher_worker))
        else {
            return;
        };

        let layers = (layers & 0xff) as u8;
        if layers != 0 {
            *other.key_frames.entry(entry.key).or_default() |= layers;
        }
    }
}
