//! Tracks that a peer publishes, created and updated from its list of receiving sections.

use super::state::WorkerCore;
use super::track::Track;
use crate::codec::{ExtensionIds, Kind, ReceiveSection};
use crate::id::{PeerId, TrackKey};
use std::collections::BTreeSet;
use std::time::Instant;

/// Muted tracks stored per peer, also those that it has not published yet. Beyond it an ended track is removed. If
/// there is none, the new track stays muted only until the peer's sections are next replaced.
pub(super) const MUTED_MAX: usize = 1024;

impl WorkerCore {
    /// Replaces the list of sections that a peer sends. A track without a section ends.
    pub(super) fn set_receivers(
        &mut self,
        now: Instant,
        peer: PeerId,
        extensions: ExtensionIds,
        sections: Vec<ReceiveSection>,
    ) {
        let Some(&index) = self.by_id.get(&peer) else { return };
        let named: BTreeSet<TrackKey> = sections.iter().map(|section| section.track).collect();
        let published = self.peers[index].published.iter().copied();
        let ended: Vec<usize> = published.filter(|track| !named.contains(&self.tracks[*track].key)).collect();

        for section in &sections {
            // Sources of an earlier publisher of this track have a different numbering.
            if let Some(track) = self.published_index(section.track)
                && let Some(entry) = self.tracks.get_mut(track).filter(|entry| entry.publisher.is_none())
            {
                entry.clear_sources();
            }
            self.publish(index, section.track, section.kind);
        }

        if sections.iter().any(ReceiveSection::needs_repeated_audio) {
            self.peers[index].transport.prefer_repeated_indices();
        }

        self.peers[index].uptracks.configure(now, extensions, sections);
        for track in ended {
            for source in self.peers[index].sources.iter_mut() {
                if source.is_some_and(|(owner, _)| owner == track) {
                    *source = None;
                }
            }
            self.end_published(track);
        }
    }

    pub(super) fn set_muted(&mut self, peer: PeerId, key: TrackKey, muted: bool) {
        let Some(&index) = self.by_id.get(&peer) else { return };
        let known = &mut self.peers[index].muted;
        known.retain(|track| *track != key);

        if muted
            && known.len() >= MUTED_MAX
            && let Some(gone) = known.iter().position(|track| !self.track_by_key.contains_key(track))
        {
            known.remove(gone);
        }

        if muted && known.len() < MUTED_MAX {
            known.push(key);
        }

        if let Some(track) = self.published_index(key)
            && let Some(entry) = self.tracks.get_mut(track).filter(|entry| entry.publisher == Some(index))
        {
            entry.set_muted(muted);
            self.cascade.queue_track_info(entry);
        }
    }

    /// Returns the index of a track, which is created for its first publisher or subscriber.
    pub(super) fn track_index(&mut self, key: TrackKey, kind: Kind) -> usize {
        if let Some(index) = self.track_by_key.get(&key) {
            return *index;
        }
        let index = self.tracks.insert(Track { from_backhaul: self.cascade.backhaul_of(key), ..Track::new(key, kind) });
        self.track_by_key.insert(key, index);
        index
    }

    /// Returns the index of the track that a publisher here feeds: a hidden one while the track has a route to another node.
    pub(super) fn published_index(&self, key: TrackKey) -> Option<usize> {
        let backhauls = &self.cascade.backhauls;
        if backhauls.is_routed(key) {
            backhauls.hidden.get(&key).copied()
        } else {
            self.track_by_key.get(&key).copied()
        }
    }

    /// Makes a peer the publisher of a track.
    pub(super) fn publish(&mut self, index: usize, key: TrackKey, kind: Kind) {
        let is_hidden = self.cascade.backhauls.is_routed(key);
        let track = if is_hidden {
            *self.cascade.backhauls.hidden.entry(key).or_insert_with(|| self.tracks.insert(Track::new(key, kind)))
        } else {
            self.track_index(key, kind)
        };

        let muted = self.peers[index].muted.contains(&key);
        let entry = &mut self.tracks[track];
        let before = entry.publisher.replace(index);
        entry.set_muted(muted);

        if before == Some(index) {
            return;
        }

        self.remove_from_published(before, track);
        self.peers[index].published.push(track);
        if !is_hidden {
            self.attach_publisher(track);
        }
    }

    /// Removes a track from the list of its former publisher, if that peer still exists.
    fn remove_from_published(&mut self, publisher: Option<usize>, track: usize) {
        if let Some(peer) = publisher.and_then(|publisher| self.peers.get_mut(publisher)) {
            peer.published.retain(|published| *published != track);
        }
    }

    /// Removes the publisher of a track, and its sources.
    pub(super) fn end_published(&mut self, track: usize) {
        if let Some(entry) = self.tracks.get_mut(track) {
            let publisher = entry.publisher.take();
            entry.clear_sources();
            let key = entry.key;
            self.remove_from_published(publisher, track);
            self.remove_meter(key);
            self.detach_publisher(track);
        }
        self.remove_track_if_unused(track);
    }

    pub(super) fn remove_track_if_unused(&mut self, track: usize) {
        let unused = self.tracks.get(track).is_some_and(|entry| entry.publisher.is_none() && !entry.is_wanted());
        if unused {
            let key = self.tracks.remove(track).key;
            let backhauls = &mut self.cascade.backhauls;
            if backhauls.hidden.get(&key) == Some(&track) {
                backhauls.hidden.remove(&key);
            } else {
                backhauls.take_resume_points(key);
                self.track_by_key.remove(&key);
            }
        }
    }
}
