//! Records changes in the list of members, as this node sees it, in the journal.

use starling_cluster::View;
use starling_cluster::member::{BootId, MemberState};
use starling_node::Rooms;
use starling_protocol::id::NodeId;
use starling_runtime::journal::{EventFacts, EventKind};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::watch;

type MemberStates = BTreeMap<NodeId, (BootId, MemberState)>;

/// Records changes until the cluster has stopped.
pub(crate) async fn watch(mut view: watch::Receiver<Arc<View>>, rooms: Rooms) {
    let mut states = MemberStates::new();
    loop {
        let current = Arc::clone(&view.borrow_and_update());
        let current_states = current_states(&current);
        for (node, what) in changes(&states, &current_states) {
            let metadata = current.members.get(&node).and_then(|member| member.metadata.as_ref());
            let facts = EventFacts {
                to: Some(node),
                action: Some(what.to_owned()),
                rooms: metadata.map(|metadata| metadata.load.rooms),
                participants: metadata.map(|metadata| metadata.load.participants),
                ..EventFacts::default()
            };
            rooms.journal().record(EventKind::Member, facts);
        }

        states = current_states;
        if view.changed().await.is_err() {
            return;
        }
    }
}

fn current_states(view: &View) -> MemberStates {
    let members = view.members.iter();
    members.map(|(node, member)| (node.clone(), (member.id.boot_id, member.state))).collect()
}

fn changes(before: &MemberStates, after: &MemberStates) -> Vec<(NodeId, &'static str)> {
    let mut changes = Vec::new();
    for (node, (boot, state)) in after {
        let what = match state {
            MemberState::Serving => "serving",
            MemberState::Suspect => "suspect",
            MemberState::Draining => "draining",
            MemberState::Dead => "dead",
            MemberState::Left => "left",
            MemberState::Forgotten => continue,
        };

        match before.get(node) {
            Some((old, _)) if old != boot => changes.push((node.clone(), "restarted")),
            Some((_, old)) if old == state => {}
            _ => changes.push((node.clone(), what)),
        }
    }

    changes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_change_of_a_member_is_recorded_as_one_word() {
        let id = |name: &str| NodeId::try_from(name.to_owned()).expect("node id");
        let states = |members: &[(&str, u64, MemberState)]| -> MemberStates {
            members.iter().map(|(name, boot, state)| (id(name), (BootId::after(None, *boot), *state))).collect()
        };
        let before =
            states(&[("a", 1, MemberState::Serving), ("b", 1, MemberState::Serving), ("c", 1, MemberState::Dead)]);

        let after = states(&[
            ("a", 1, MemberState::Serving),
            ("b", 1, MemberState::Dead),
            ("c", 2, MemberState::Serving),
            ("d", 1, MemberState::Draining),
        ]);

        let expected = [(id("b"), "dead"), (id("c"), "restarted"), (id("d"), "draining")];
        assert_eq!(changes(&before, &after), expected);
        assert_eq!(changes(&after, &after), []);
    }
}
