//! Selects the microphones of a room that are decoded for captions.

use starling_room_logic::Roster;
use starling_speech::MICROPHONES_MAX;
use std::sync::Arc;

/// The microphones that need captions.
#[derive(Debug, Default)]
pub(crate) struct Wanted {
    pub roster: Arc<Roster>,
    /// Sids of the participants who spoke last, the latest first.
    speakers: Vec<String>,
}

impl Wanted {
    pub(crate) fn spoke(&mut self, sids: &[String]) {
        self.speakers.retain(|sid| !sids.contains(sid));
        self.speakers.splice(..0, sids.iter().cloned());
        self.speakers.truncate(MICROPHONES_MAX);
    }

    /// The open microphones of the latest speakers, and others while there are places.
    pub(super) fn selected(&self) -> Roster {
        let mut all = Vec::from_iter(&self.roster.participants);
        all.sort_by_cached_key(|it| {
            let rank = self.speakers.iter().position(|sid| *sid == it.sid).unwrap_or(MICROPHONES_MAX);
            (it.tracks.iter().all(|track| track.info.muted), rank)
        });
        Roster { participants: all.into_iter().take(MICROPHONES_MAX).cloned().collect(), ..Roster::default() }
    }
}
