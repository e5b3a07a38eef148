//! Detects that the other nodes have taken over this node's clients while it is cut off from them. Pure.

use starling_cluster::View;
use starling_cluster::member::{LinkState, MemberState};
use starling_media::command::PeerActivity;
use starling_node::BALANCER_NOTICE;
use std::time::{Duration, Instant};

/// Time after the loss of the last link in which the silence of clients points to a takeover.
const TAKEOVER_MAX: Duration = Duration::from_secs(5);
/// Longest isolation. No other node can confirm it, and this node may be the last one.
const ISOLATION_MAX: Duration = Duration::from_secs(120);

#[derive(Debug, Default)]
pub(super) struct Isolation {
    linked_at: Option<Instant>,
    pub(super) is_isolated: bool,
    /// When this node first prompts its clients to resume.
    released_at: Option<Instant>,
}

impl Isolation {
    /// Returns whether the node may be isolated, so that its peers have to be [judged](Self::judge).
    pub(super) fn update(&mut self, view: &View, now: Instant) -> bool {
        let has_link = view.living().any(|member| member.link == LinkState::Up);
        if has_link {
            self.linked_at = Some(now);
        }

        let is_within = |time| !has_link && self.linked_at.is_some_and(|at| now < at + time);
        self.is_isolated &= is_within(ISOLATION_MAX);
        let lost =
            view.members.values().filter(|member| matches!(member.state, MemberState::Suspect | MemberState::Dead));

        // A takeover needs a standby and a witness. A closed link shows that its process has ended.
        self.is_isolated
            || is_within(TAKEOVER_MAX) && lost.filter(|member| member.link != LinkState::Closed).count() >= 2
    }

    /// Clients that go on sending show that the other nodes have died. Those that have resumed here show nothing.
    pub(super) fn judge(&mut self, peers: PeerActivity, now: Instant) {
        if self.is_isolated {
            self.is_isolated = peers.sending <= peers.stopped || self.released_at.is_some_and(|at| at <= now);
        } else if peers.stopped > peers.sending.max(1) {
            self.is_isolated = true;
            self.released_at = Some(now + BALANCER_NOTICE);
        }
    }
}
