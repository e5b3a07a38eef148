//! Choice of the links that are *watched*: pinged even without messages, so that their silence is detected. Pure.
//!
//! Signal nodes and recorders act on the silence of a node with participants or recordings. Any other link is pinged
//! only while it is in use, since pings between all nodes would be most of the cost of a large idle cluster.

use crate::limits::SMALL_CLUSTER_MAX;
use crate::member::{Member, MemberId};
use crate::view::View;
use std::collections::BTreeSet;

/// The members whose links may rest.
pub(super) fn unwatched(view: &View) -> BTreeSet<MemberId> {
    if view.living().nth(SMALL_CLUSTER_MAX).is_none() {
        return BTreeSet::new();
    }
    let is_idle = |member: &&Member| {
        let load = member.metadata.as_ref().map(|metadata| metadata.load);
        load.is_some_and(|load| load.participants == 0 && load.recordings.capturing == 0)
    };
    view.living().filter(is_idle).map(|member| member.id.clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::link::testing::member;
    use crate::member::{LinkState, Load, MemberState, NodeMetadata};

    /// A view in which only `n0` has a participant, and the metadata of `n1` is missing.
    fn view(nodes: usize) -> View {
        let members = (0..nodes).map(|number| {
            let id = member(&format!("n{number}"), 1);
            let load = Load { participants: u32::from(number == 0), ..Load::default() };
            let metadata = (number != 1).then(|| NodeMetadata { load, ..NodeMetadata::new(id.clone()) });
            let address = ([10, 0, 0, 1], 7_946).into();
            let state = MemberState::Serving;
            (
                id.node_id.clone(),
                Member { id, address, state, link: LinkState::Up, round_trip: std::time::Duration::ZERO, metadata },
            )
        });
        View { me: member("n2", 1), generation: 1, members: members.collect() }
    }

    #[test]
    fn only_links_to_idle_members_of_a_large_cluster_rest() {
        assert_eq!(unwatched(&view(SMALL_CLUSTER_MAX)), BTreeSet::new());
        let idle = (2..=SMALL_CLUSTER_MAX).map(|number| member(&format!("n{number}"), 1));
        assert_eq!(unwatched(&view(SMALL_CLUSTER_MAX + 1)), idle.collect());
    }
}
