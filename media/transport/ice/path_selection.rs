//! Selection of the path to the client: nominations, and the state of each path.

use std::time::Instant;

use super::Ice;
use crate::id::Path;
use crate::transport::limits;

impl Ice {
    /// Follows a nomination of the client. If the selected path works, the server first checks the new one: libwebrtc
    /// nominates promising pairs repeatedly before it has received anything on them.
    pub(super) fn follow_nomination(&mut self, now: Instant, path: Path, current: bool) {
        if self.is_premature_tcp(now, path) {
            return;
        }

        let works = |selected: Path| self.nominated && selected != path && !self.is_silent(now, selected);
        let has_answered = self.paths.iter().any(|entry| entry.path == path && entry.answered);
        if has_answered || self.remote.is_none() || !self.selected.is_some_and(works) {
            self.select(path, current);
        } else {
            self.send_request(path, Some(current));
        }
    }

    /// Whether a nominated TCP path should be ignored because a UDP path has just begun to work. libwebrtc first
    /// nominates every pair that it checks, and the last check to arrive may not be for the pair that it prefers. A
    /// later nomination of TCP is deliberate: UDP may be blocked.
    pub(super) fn is_premature_tcp(&self, now: Instant, path: Path) -> bool {
        let is_fresh = |selected: Path| matches!(selected, Path::Udp { .. }) && self.is_newly_used(now, selected);
        matches!(path, Path::Tcp { .. }) && !path.is_relayed() && self.nominated && self.selected.is_some_and(is_fresh)
    }

    /// Records a check of the client on a path. Returns whether it was the first one.
    pub(super) fn record_check(&mut self, now: Instant, path: Path) -> bool {
        let unchecked = self.paths.iter_mut().find(|entry| entry.path == path && entry.checked_since.is_none());
        unchecked.is_some_and(|entry| entry.checked_since.replace(now).is_none())
    }

    /// Whether the client has sent checks on a path, not just responses.
    pub(in crate::transport) fn is_used_by_peer(&self, path: Path) -> bool {
        self.paths.iter().any(|entry| entry.path == path && entry.checked_since.is_some())
    }

    /// Whether the client's first check on a path is less than [`limits::NEW_PATH_PERIOD`] ago.
    pub(super) fn is_newly_used(&self, now: Instant, path: Path) -> bool {
        let checked = self.paths.iter().find(|entry| entry.path == path).and_then(|entry| entry.checked_since);
        checked.is_some_and(|since| now.saturating_duration_since(since) < limits::NEW_PATH_PERIOD)
    }

    /// Whether no authenticated message has arrived on a path for [`limits::PATH_SILENCE`].
    pub(super) fn is_silent(&self, now: Instant, path: Path) -> bool {
        let last = self.last_received_on(path);
        last.is_none_or(|last| now.saturating_duration_since(last) >= limits::PATH_SILENCE)
    }
}
