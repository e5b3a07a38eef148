//! The audio tracks to which a call subscribes. Automatic subscription would bring video too.

use starling_protocol::livekit as lk;
use starling_protocol::livekit::participant_info::State;
use std::collections::{BTreeMap, BTreeSet};

/// Up to this many publishers, muted tracks are subscribed too, so that the first word after unmuting is not lost.
const SMALL_ROOM: usize = 25;

#[derive(Debug, Default)]
pub(super) struct Roster {
    /// Tracks by the sid of their publisher, and whether they are muted.
    tracks: BTreeMap<String, Vec<(String, bool)>>,
    subscribed: BTreeSet<String>,
}

impl Roster {
    /// Takes news of other participants, and returns the requests that follow.
    pub(super) fn update<'a>(
        &mut self,
        others: impl Iterator<Item = &'a lk::ParticipantInfo>,
    ) -> Vec<lk::UpdateSubscription> {
        for other in others {
            let audible = other.tracks.iter().filter(|it| it.r#type() == lk::TrackType::Audio && it.encryption == 0);
            let tracks: Vec<_> = audible.map(|track| (track.sid.clone(), track.muted)).collect();
            if tracks.is_empty() || other.state() == State::Disconnected {
                self.tracks.remove(&other.sid);
            } else {
                self.tracks.insert(other.sid.clone(), tracks);
            }
        }

        let wanted =
            self.tracks.values().flatten().filter(|(_, is_muted)| !is_muted || self.tracks.len() <= SMALL_ROOM);
        let before = std::mem::replace(&mut self.subscribed, wanted.map(|(sid, _)| sid.clone()).collect());
        let changes = [(false, &before - &self.subscribed), (true, &self.subscribed - &before)];
        let changes = changes.into_iter().filter(|(_, sids)| !sids.is_empty());

        changes
            .map(|(subscribe, sids)| lk::UpdateSubscription {
                track_sids: Vec::from_iter(sids),
                subscribe,
                ..Default::default()
            })
            .collect()
    }
}
