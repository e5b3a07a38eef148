//! The settle window: after a change of the members, hosts register the rooms whose names have come to this node
//! (rule 1). A new room whose name was this node's all along does not wait, unless a member may have brought rooms
//! with it.

use crate::limits::{SETTLE_CHANGES_MAX, SETTLE_WINDOW};
use crate::membership::Change;
use crate::message::Locate;
use starling_cluster_types::member::MemberId;
use std::time::Instant;

/// The names that wait for registrations.
#[derive(Debug, Default)]
pub(super) struct Settling {
    /// End of the window for all names.
    all_until: Option<Instant>,
    /// Each recent change, and the end of its window.
    earlier: Vec<(Change, Instant)>,
}

impl Settling {
    /// Starts the window of a change. A window for all names is prolonged by every change, because the view of a node
    /// that joins or returns fills step by step.
    pub(super) fn start(&mut self, change: Change, now: Instant) {
        self.earlier.retain(|(_, until)| now < *until);
        if change.may_bring_rooms || self.is_for_all(now) || self.earlier.len() >= SETTLE_CHANGES_MAX {
            *self = Self { all_until: Some(now + SETTLE_WINDOW), ..Self::default() };
        } else {
            self.earlier.push((change, now + SETTLE_WINDOW));
        }
    }

    /// Whether the window of any change is open.
    pub(super) fn is_open(&self, now: Instant) -> bool {
        self.is_for_all(now) || self.earlier.iter().any(|(_, until)| now < *until)
    }

    /// Whether a request has to wait at `me`, the directory node of its name. After the loss of a member only a new room
    /// is exempt: any other may have lost its host, and the report of its replica may be on its way.
    pub(super) fn concerns(&self, locate: &Locate, me: &MemberId, now: Instant) -> bool {
        let is_concerned = |change: &Change| {
            let may_be_orphan = locate.failed_host.is_some() || (change.has_lost_member && !locate.create);
            may_be_orphan || change.directory_nodes_before.of(&locate.room) != Some(me)
        };
        self.is_for_all(now) || self.earlier.iter().any(|(change, until)| now < *until && is_concerned(change))
    }

    fn is_for_all(&self, now: Instant) -> bool {
        self.all_until.is_some_and(|until| now < until)
    }
}
