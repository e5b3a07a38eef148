//! Control of ICE by the server, which lets a client keep a path to the room's standby open.
//!
//! A controlling libwebrtc uses the working pair with the highest priority, and stops checking all others. A controlled one
//! uses the nominated pair, and continues to check pairs with a higher priority. These checks keep the binding of a NAT open,
//! so that the standby's nomination reaches the client.
//!
//! Chromium is not asked: it takes the role back when it negotiates, and would then send its media to the standby.

use std::time::Instant;

use super::{Ice, TIE_BREAKER};
use crate::id::Path;

/// Whether the server has asked a controlling client for the role.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Takeover {
    None,
    Requested,
    /// The client has answered with a role conflict, and is not asked again.
    Refused,
}

impl Ice {
    /// Becomes the controlling agent by a role conflict (RFC 8445 §7.3.1.1), and nominates the path in use. Does nothing unless
    /// the client has settled on a UDP path to this node.
    pub(in crate::transport) fn take_control(&mut self, now: Instant) {
        let Some(path @ Path::Udp { .. }) = self.selected else { return };
        let is_settled = self.next_round.is_none() && self.is_used_by_peer(path);
        let is_current = self.paths.iter().any(|entry| entry.path == path && self.is_current_generation(entry));
        if self.controlling || self.takeover == Takeover::Refused || !is_settled || !is_current {
            return;
        }

        self.controlling = true;
        self.takeover = Takeover::Requested;
        self.tie_breaker = TIE_BREAKER;
        self.nominate(now, vec![path]);
    }

    /// After an import: adds a path on which the client has been checking this node as its standby, with this user name
    /// fragment and in this role. [`Ice::redirect_peer`] tries such paths first.
    pub(in crate::transport) fn add_standby_path(
        &mut self,
        now: Instant,
        path: Path,
        remote_ufrag: &str,
        is_controlled: bool,
    ) {
        if self.remote.as_ref().is_some_and(|remote| remote.ufrag == remote_ufrag) {
            self.controlling |= is_controlled;
            self.record_message(now, path, remote_ufrag);
            self.record_check(now, path);
        }
    }
}
