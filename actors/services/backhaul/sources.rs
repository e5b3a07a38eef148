//! The node of each track's publisher, as the rooms of this node name it.

use starling_cluster::member::MemberId;
use starling_media::id::{RoomKey, TrackKey};
use std::collections::BTreeMap;

/// The lists of all rooms. Their size is limited by the rooms' limits of tracks.
#[derive(Debug, Default)]
pub(crate) struct Sources {
    by_room: BTreeMap<RoomKey, BTreeMap<TrackKey, MemberId>>,
    /// The rooms that name each track, in the order of their changes.
    by_track: BTreeMap<TrackKey, Vec<(RoomKey, MemberId)>>,
}

impl Sources {
    /// Replaces a room's list. Returns whether the node of a track has changed.
    pub(crate) fn set(&mut self, room: RoomKey, sources: BTreeMap<TrackKey, MemberId>) -> bool {
        let before = self.by_room.remove(&room).unwrap_or_default();
        let mut is_changed = false;
        let removed = before.keys().filter(|track| !sources.contains_key(track));
        for track in removed.chain(sources.keys()).filter(|track| before.get(track) != sources.get(track)) {
            let claims = self.by_track.entry(*track).or_default();
            let former = claims.last().map(|(_, node)| node.clone());
            claims.retain(|(of, _)| *of != room);
            claims.extend(sources.get(track).map(|node| (room, node.clone())));
            is_changed |= former.as_ref() != claims.last().map(|(_, node)| node);
            if claims.is_empty() {
                self.by_track.remove(track);
            }
        }

        if !sources.is_empty() {
            self.by_room.insert(room, sources);
        }
        is_changed
    }

    /// Returns each track with the node that was named last.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (TrackKey, &MemberId)> {
        self.by_track.iter().filter_map(|(track, claims)| Some((*track, &claims.last()?.1)))
    }
}
