//! Counts the peers whose datagrams arrive, which shows whether clients reach this node.

use super::state::WorkerCore;
use crate::command::PeerActivity;
use std::time::{Duration, Instant};

/// Longer than the pauses of a silent microphone (Opus DTX, 400 ms).
const SENDING: Duration = Duration::from_secs(1);
/// Time for which a peer that has stopped sending media is counted.
const STOPPED: Duration = Duration::from_secs(10);
/// Longer than the pause between libwebrtc's ICE checks on a stable connection, 2.5 s.
const SILENT: Duration = Duration::from_secs(3);

impl WorkerCore {
    pub(super) fn activity(&self, now: Instant) -> PeerActivity {
        let mut counts = PeerActivity::default();
        for (_, peer) in self.peers.iter().filter(|(_, peer)| !peer.is_recorder) {
            let has_sent_within = |time| peer.last_media.is_some_and(|at| now < at + time);
            counts.peers += 1;
            counts.sending += usize::from(has_sent_within(SENDING));
            counts.migrated += usize::from(peer.has_migrated && has_sent_within(SENDING));
            counts.stopped += usize::from(has_sent_within(STOPPED) && !has_sent_within(SENDING));
            counts.silent += usize::from(now >= peer.last_check + SILENT && !has_sent_within(SILENT));
        }

        counts
    }
}
