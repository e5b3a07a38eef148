//! Changes of the node from which a track comes. While a track has a route, a publisher here feeds a hidden track: that of a room
//! that has left is ignored so, and that of a room that has arrived keeps its numbering and history until the route ends.

use super::super::message::{RESUMED_MAX, ResumePoint};
use crate::id::TrackKey;
use crate::worker::core::state::WorkerCore;
use crate::worker::core::track::Track;
use std::time::Instant;

impl WorkerCore {
    /// Makes a track follow its route, which has changed.
    pub(super) fn apply_route(&mut self, now: Instant, key: TrackKey) {
        let backhaul = self.cascade.backhauls.backhaul_of(key, self.cascade.worker);
        let wanted = self.cascade.others().find_map(|(_, other)| other.their_interests.get(&key).copied());
        let hidden = self.cascade.backhauls.hidden.get(&key).copied();
        let wanted_kind = if backhaul.is_some() { wanted.map(|it| it.1) } else { None };
        let kind = hidden.map(|hidden| self.tracks[hidden].kind).or(wanted_kind);
        let known = self.track_by_key.get(&key).copied();
        let Some(track) = known.or_else(|| Some(self.track_index(key, kind?))) else { return };

        let is_routed = self.cascade.backhauls.is_routed(key);
        if is_routed {
            self.hide_publisher(track);
        }

        if let Some(former) = std::mem::replace(&mut self.tracks[track].from_backhaul, backhaul) {
            self.cascade.backhauls.update_request(former, key);
            self.detach_publisher(track);
        }

        if let Some(backhaul) = backhaul {
            self.cascade.backhauls.update_request(backhaul, key);
            self.become_origin(track);
        } else if let Some(hidden) = hidden
            && !is_routed
        {
            self.reveal_publisher(now, hidden, track);
        }

        self.remove_track_if_unused(track);
    }

    /// Serves the other workers, and asks them where their subscriptions have stopped.
    fn become_origin(&mut self, track: usize) {
        self.attach_publisher(track);
        let entry = &self.tracks[track];
        for subscriber_worker in &entry.subscriber_workers {
            if let Some(other) = self.cascade.other_worker(subscriber_worker.worker) {
                other.new_origins.insert(entry.key);
            }
        }
    }

    fn hide_publisher(&mut self, track: usize) {
        let entry = &mut self.tracks[track];
        let Some(peer) = entry.publisher.take() else { return };
        let Track { key, kind, muted, speech, .. } = *entry;
        let sources = entry.take_sources();
        let hidden =
            self.tracks.insert(Track { publisher: Some(peer), muted, speech, sources, ..Track::new(key, kind) });
        self.cascade.backhauls.hidden.insert(key, hidden);
        self.move_publisher(peer, track, hidden);
        self.detach_publisher(track);
    }

    fn reveal_publisher(&mut self, now: Instant, hidden: usize, track: usize) {
        let Track { key, publisher, muted, speech, mut sources, .. } = self.tracks.remove(hidden);
        self.cascade.backhauls.hidden.remove(&key);
        let Some(peer) = publisher else { return };

        self.move_publisher(peer, hidden, track);
        let entry = &mut self.tracks[track];
        for former in entry.take_sources() {
            // Subscribers may still request the last packets that came on the backhaul.
            if let Some(source) = sources.iter_mut().find(|source| source.numbering_id == former.numbering_id) {
                let recent = former.newest.saturating_sub(RESUMED_MAX)..=former.newest;
                for packet in recent.filter_map(|sequence| former.history.get(sequence)) {
                    source.history.insert(&packet);
                }
            }
        }

        entry.publisher = publisher;
        entry.speech = speech;
        entry.sources = sources;
        entry.set_muted(muted);
        (0..entry.sources.len()).for_each(|source| entry.continue_or_restart_subscribers(source));

        for ResumePoint { numbering_id, after } in entry.resume_points() {
            let Some((source, missed)) = self.tracks[track].missed_packets(numbering_id, after) else { continue };
            missed.for_each(|sequence| self.queue_for_forwarding(now, track, (source as u8, sequence), true));
        }

        self.become_origin(track);
        self.choose_codecs(track);
        self.allocate_track(now, track);
    }

    /// Makes a peer's references to one track refer to another, which has the same sources.
    fn move_publisher(&mut self, peer: usize, from: usize, to: usize) {
        let peer = &mut self.peers[peer];
        let tracks = peer.published.iter_mut().chain(peer.sources.iter_mut().flatten().map(|(track, _)| track));
        tracks.filter(|track| **track == from).for_each(|track| *track = to);
    }
}
