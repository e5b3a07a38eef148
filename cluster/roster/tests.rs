//! Tests of the rules by which foca, chitchat and links make up the view, and of the view's limits.

use super::*;
use crate::limits::{DEAD_MEMBER_KEPT, DEAD_MEMBERS_MAX, LEFT_MEMBER_KEPT};
use crate::member::{BootId, Load};
use std::time::Duration;

fn id(node: &str, boot: u64) -> MemberId {
    let node_id = serde_json::from_value(serde_json::json!(node)).expect("a plain name is a node id");
    MemberId { node_id, boot_id: BootId::after(None, boot) }
}

fn address(last: u8) -> SocketAddr {
    SocketAddr::from(([10, 0, 0, last], 7_946))
}

fn metadata(member: &MemberId) -> NodeMetadata {
    NodeMetadata { version: "1".to_owned(), ..NodeMetadata::new(member.clone()) }
}

/// A roster with a simulated clock, and the effects of its last input.
struct Fixture {
    roster: Roster,
    now: Instant,
    effects: Vec<Effect>,
}

#[expect(clippy::disallowed_methods, reason = "an Instant has no other source; tests only add to it")]
fn fixture() -> Fixture {
    Fixture { roster: Roster::new(metadata(&id("a", 1)), address(1)), now: Instant::now(), effects: Vec::new() }
}

impl Fixture {
    fn input(&mut self, input: Input) {
        self.effects.clear();
        self.roster.handle(input, self.now, &mut self.effects);
    }

    fn up(&mut self, id: &MemberId, at: u8) {
        self.input(Input::Membership(MembershipChange::Up { id: id.clone(), address: address(at) }));
    }

    fn set_metadata(&mut self, entries: &[(&MemberId, u8, Option<NodeMetadata>)]) {
        let rows = entries.iter().map(|(id, at, metadata)| (((*id).clone(), address(*at)), metadata.clone()));
        self.input(Input::Metadata(Arc::new(rows.collect())));
    }

    /// Adds a member that is alive, linked, and has metadata.
    fn serve(&mut self, id: &MemberId, at: u8) {
        self.up(id, at);
        self.input(Input::Link(LinkEvent::Up(id.clone())));
        self.set_metadata(&[(id, at, Some(metadata(id)))]);
    }

    fn member(&self, id: &MemberId) -> Member {
        let member = self.roster.view().members.get(&id.node_id).cloned().expect("a member of that node");
        assert_eq!(member.id, *id, "another process is the member");
        member
    }

    fn generation(&self) -> u64 {
        self.roster.view().generation
    }

    fn advance(&mut self, by: Duration) {
        self.now += by;
        self.input(Input::Tick);
    }
}

#[test]
fn a_restarted_node_is_a_new_member_without_old_state() {
    let mut fixture = fixture();
    let old = id("b", 10);
    let new = id("b", 11);
    fixture.serve(&old, 2);

    let before = fixture.generation();
    fixture.input(Input::Membership(MembershipChange::Restarted {
        old: old.clone(),
        new: new.clone(),
        address: address(2),
    }));

    assert_eq!(fixture.generation(), before + 1);
    assert_eq!(fixture.member(&new).metadata, None, "metadata of the previous process does not apply");
    assert_eq!(fixture.member(&new).link, LinkState::Down, "neither does its link");
    assert!(fixture.roster.view().alive(&old).is_none());

    fixture.input(Input::Link(LinkEvent::Lost(old.clone())));
    fixture.input(Input::Membership(MembershipChange::Down { id: old }));
    assert_eq!(fixture.member(&new).state, MemberState::Serving, "changes of the previous process do not apply");
    assert_eq!(fixture.generation(), before + 1);
}

/// foca reports no end of a node whose address another node takes over.
#[test]
fn a_node_whose_address_was_taken_over_is_dead() {
    let mut fixture = fixture();
    let b = id("b", 10);
    let c = id("c", 20);
    fixture.serve(&b, 2);

    fixture.input(Input::Membership(MembershipChange::Restarted {
        old: b.clone(),
        new: c.clone(),
        address: address(2),
    }));

    assert_eq!((fixture.member(&b).state, fixture.member(&c).state), (MemberState::Dead, MemberState::Serving));
}

#[test]
fn metadata_of_another_process_or_address_is_ignored() {
    let mut fixture = fixture();
    let b = id("b", 10);
    fixture.up(&b, 2);
    fixture.set_metadata(&[(&id("b", 9), 2, Some(metadata(&id("b", 9)))), (&b, 3, Some(metadata(&b)))]);
    assert_eq!(fixture.member(&b).metadata, None);
    fixture.set_metadata(&[(&b, 2, Some(metadata(&b)))]);
    assert_eq!(fixture.member(&b).metadata, Some(metadata(&b)));
}

#[test]
fn a_member_missing_from_chitchat_stays_alive() {
    let mut fixture = fixture();
    let b = id("b", 10);
    fixture.serve(&b, 2);
    fixture.set_metadata(&[]);
    assert!(fixture.member(&b).is_alive());
}

#[test]
fn a_node_only_in_chitchat_gets_announcements() {
    let mut fixture = fixture();
    let b = id("b", 10);
    fixture.set_metadata(&[(&b, 2, Some(metadata(&b)))]);
    assert_eq!(fixture.effects, [Effect::Announce(address(2))]);
    assert!(!fixture.roster.view().members.contains_key(&b.node_id));

    fixture.advance(Duration::from_millis(999));
    assert_eq!(fixture.effects, [], "the first pause is one second");
    fixture.advance(Duration::from_millis(1));
    assert_eq!(fixture.effects, [Effect::Announce(address(2))]);

    fixture.advance(Duration::from_millis(1_999));
    assert_eq!(fixture.effects, [], "pauses double");
    fixture.up(&b, 2);
    fixture.advance(Duration::from_secs(60));
    assert!(!fixture.effects.contains(&Effect::Announce(address(2))), "members get no announcements");
}

#[test]
fn dead_and_earlier_processes_get_no_announcements() {
    let mut fixture = fixture();
    let b = id("b", 10);
    fixture.serve(&b, 2);
    fixture.input(Input::Membership(MembershipChange::Down { id: b.clone() }));
    fixture.set_metadata(&[(&b, 2, None), (&id("b", 9), 2, None), (&id("a", 2), 1, None)]);
    assert!(!fixture.effects.iter().any(|effect| matches!(effect, Effect::Announce(_))), "{:?}", fixture.effects);
    fixture.set_metadata(&[(&id("b", 11), 2, None)]);
    assert!(fixture.effects.contains(&Effect::Announce(address(2))), "a later process is unknown to foca");
}

#[test]
fn a_member_takes_no_rooms_before_its_metadata_is_ready() {
    let mut fixture = fixture();
    let b = id("b", 10);
    fixture.up(&b, 2);
    assert!(fixture.effects.contains(&Effect::GossipWith(address(2))), "chitchat gossips with it at once");

    fixture.input(Input::Link(LinkEvent::Up(b.clone())));
    assert!(fixture.member(&b).is_alive() && !fixture.member(&b).takes_rooms());
    fixture.advance(Duration::from_secs(1));
    assert_eq!(fixture.effects, [Effect::GossipWith(address(2))], "again while its metadata is missing");

    fixture.set_metadata(&[(&b, 2, Some(NodeMetadata { ready: false, ..metadata(&b) }))]);
    assert!(!fixture.member(&b).takes_rooms());
    fixture.set_metadata(&[(&b, 2, Some(metadata(&b)))]);
    assert!(fixture.member(&b).takes_rooms());

    fixture.advance(Duration::from_secs(60));
    assert_eq!(fixture.effects, []);
}

#[test]
fn links_follow_living_members_and_survive_a_renewal() {
    let mut fixture = fixture();
    let b = id("b", 10);
    let c = id("c", 20);
    fixture.up(&b, 2);
    fixture.up(&c, 3);
    assert!(fixture.effects.contains(&Effect::WantLinks(vec![(b.clone(), address(2)), (c.clone(), address(3))])));

    fixture.input(Input::Link(LinkEvent::Up(b.clone())));
    fixture.input(Input::Membership(MembershipChange::Renewed { id: b.clone() }));
    assert_eq!(fixture.effects, [], "the same process keeps its link");

    let later = id("b", 11);
    fixture.input(Input::Membership(MembershipChange::Restarted { old: b, new: later.clone(), address: address(2) }));
    assert!(fixture.effects.contains(&Effect::WantLinks(vec![(later.clone(), address(2)), (c.clone(), address(3))])));

    fixture.input(Input::Membership(MembershipChange::Down { id: later }));
    assert!(fixture.effects.contains(&Effect::WantLinks(vec![(c, address(3))])));
}

/// The link of a joining node may open before foca announces its member.
#[test]
fn a_link_opened_before_its_member_appears_counts() {
    let mut fixture = fixture();
    let b = id("b", 10);
    fixture.input(Input::Link(LinkEvent::Up(b.clone())));
    assert_eq!(fixture.effects, []);
    fixture.up(&b, 2);
    assert_eq!(fixture.member(&b).link, LinkState::Up);
}

#[test]
fn only_a_refused_link_reports_a_member_as_down() {
    let mut fixture = fixture();
    let b = id("b", 10);
    fixture.serve(&b, 2);

    let before = fixture.generation();
    fixture.input(Input::Link(LinkEvent::Lost(b.clone())));
    assert!(!fixture.effects.contains(&Effect::DownHint(b.clone())));
    assert!(fixture.member(&b).is_alive() && !fixture.member(&b).takes_rooms());

    fixture.input(Input::Link(LinkEvent::Refused(b.clone())));
    assert_eq!(fixture.effects, [Effect::DownHint(b.clone())]);
    assert!(fixture.member(&b).is_alive());
    assert_eq!(fixture.generation(), before);

    fixture.input(Input::Membership(MembershipChange::Down { id: b.clone() }));
    assert_eq!(fixture.member(&b).state, MemberState::Dead);
    assert_eq!(fixture.generation(), before + 1);

    fixture.input(Input::Link(LinkEvent::Refused(b)));
    assert_eq!(fixture.effects, [], "no hint about a dead member");
}

#[test]
fn a_silent_or_suspected_member_gets_no_new_rooms() {
    let mut fixture = fixture();
    let b = id("b", 10);
    fixture.serve(&b, 2);

    let before = fixture.generation();
    assert!(fixture.member(&b).takes_rooms());
    fixture.input(Input::Link(LinkEvent::Silent(b.clone())));
    assert_eq!((fixture.member(&b).state, fixture.member(&b).link), (MemberState::Suspect, LinkState::Silent));
    assert!(!fixture.member(&b).takes_rooms());

    fixture.input(Input::Link(LinkEvent::Recovered(b.clone())));
    assert!(fixture.member(&b).takes_rooms());
    fixture.input(Input::Membership(MembershipChange::Suspected { id: b.clone() }));
    assert_eq!(fixture.member(&b).state, MemberState::Suspect);

    fixture.input(Input::Membership(MembershipChange::Refuted { id: b.clone() }));
    assert!(fixture.member(&b).takes_rooms());
    assert_eq!(fixture.generation(), before, "suspicion does not change the generation");
}

#[test]
fn a_rejoined_node_keeps_its_view_with_a_new_generation() {
    let mut fixture = fixture();
    let b = id("b", 10);
    fixture.serve(&b, 2);
    let before = fixture.generation();
    fixture.input(Input::Membership(MembershipChange::CutOff));
    assert_eq!(fixture.effects, []);
    fixture.input(Input::Membership(MembershipChange::Rejoined));
    assert_eq!(fixture.generation(), before + 1, "hosts register their rooms again at every generation");
    assert!(matches!(fixture.effects[..], [Effect::View(_)]));
}

#[test]
fn only_membership_and_draining_raise_the_generation() {
    let mut fixture = fixture();
    let b = id("b", 10);
    fixture.serve(&b, 2);

    let before = fixture.generation();
    let busy = NodeMetadata { load: Load { rooms: 3, ..Load::default() }, ..metadata(&b) };
    fixture.set_metadata(&[(&b, 2, Some(busy))]);
    assert!(matches!(fixture.effects[..], [Effect::View(_)]), "load is published");
    assert_eq!(fixture.generation(), before);

    fixture.set_metadata(&[(&b, 2, Some(NodeMetadata { draining: true, ..metadata(&b) }))]);
    assert_eq!((fixture.generation(), fixture.member(&b).state), (before + 1, MemberState::Draining));
    fixture.input(Input::Membership(MembershipChange::Suspected { id: b.clone() }));
    assert_eq!((fixture.generation(), fixture.member(&b).state), (before + 1, MemberState::Draining));

    fixture.input(Input::OwnMetadata(NodeMetadata { draining: true, ..metadata(&id("a", 1)) }));
    assert_eq!((fixture.generation(), fixture.member(&id("a", 1)).state), (before + 2, MemberState::Draining));
    fixture.input(Input::OwnMetadata(NodeMetadata { draining: true, ..metadata(&id("a", 1)) }));
    assert_eq!(fixture.effects, [], "nothing changed, nothing is published");
}

#[test]
fn dead_members_are_listed_for_ten_minutes() {
    let mut fixture = fixture();
    let b = id("b", 10);
    fixture.serve(&b, 2);
    fixture.set_metadata(&[]);
    fixture.input(Input::Membership(MembershipChange::Down { id: b.clone() }));

    let generation = fixture.generation();
    assert_eq!(fixture.roster.next_deadline(), Some(fixture.now + DEAD_MEMBER_KEPT));
    fixture.advance(DEAD_MEMBER_KEPT - Duration::from_millis(1));
    assert_eq!(fixture.member(&b).state, MemberState::Dead);

    fixture.advance(Duration::from_millis(1));
    assert!(!fixture.roster.view().members.contains_key(&b.node_id));
    assert_eq!(fixture.generation(), generation);
    assert_eq!(fixture.roster.next_deadline(), None);
}

#[test]
fn a_member_that_left_is_listed_for_one_minute() {
    let mut fixture = fixture();
    let b = id("b", 10);
    fixture.serve(&b, 2);
    fixture.input(Input::Membership(MembershipChange::Down { id: b.clone() }));
    fixture.input(Input::Membership(MembershipChange::Left { id: b.clone() }));
    assert_eq!(fixture.member(&b).state, MemberState::Left);
    assert!(!fixture.member(&b).is_alive());

    fixture.advance(LEFT_MEMBER_KEPT);
    assert!(!fixture.member(&b).is_listed());
    fixture.advance(Duration::from_secs(60));
    assert_eq!(fixture.effects, [], "chitchat's old entry does not bring it back");
}

#[test]
fn operators_can_remove_dead_members_only() {
    let mut fixture = fixture();
    let b = id("b", 10);
    let c = id("c", 20);
    fixture.serve(&b, 2);
    fixture.up(&c, 3);
    fixture.input(Input::Membership(MembershipChange::Down { id: b.clone() }));

    for node in [&b, &c] {
        fixture.input(Input::Forget(node.node_id.clone()));
    }
    assert!(!fixture.member(&b).is_listed() && fixture.member(&c).is_listed());

    fixture.advance(Duration::from_secs(60));
    assert!(!fixture.effects.contains(&Effect::Announce(address(2))), "chitchat's old entry does not bring it back");
    fixture.up(&b, 2);
    assert!(fixture.member(&b).is_alive(), "a forgotten node that returns is a member");
}

#[test]
fn the_earliest_deaths_beyond_the_limit_are_removed() {
    let mut fixture = fixture();
    for number in 0..=DEAD_MEMBERS_MAX {
        let member = id(&format!("n{number:04}"), 1);
        fixture.up(&member, 2);
        fixture.input(Input::Membership(MembershipChange::Down { id: member }));
        fixture.now += Duration::from_millis(1);
    }

    let view = fixture.roster.view();
    assert_eq!(view.members.len(), DEAD_MEMBERS_MAX + 1, "and this node");
    assert!(!view.members.contains_key(&id("n0000", 1).node_id));
    assert!(view.members.contains_key(&id("n0001", 1).node_id));
}

#[test]
fn inputs_about_this_node_are_ignored() {
    let mut fixture = fixture();
    let me = id("a", 1);
    let lie = NodeMetadata { draining: true, ..metadata(&me) };
    fixture.set_metadata(&[(&me, 1, Some(lie))]);
    fixture.up(&id("a", 5), 9);
    fixture.input(Input::Membership(MembershipChange::Down { id: me.clone() }));
    assert_eq!(fixture.roster.view().members.len(), 1);
    assert_eq!(fixture.member(&me).metadata, Some(metadata(&me)));
    assert_eq!(fixture.generation(), 1);
}

/// The process that is the member `b`.
fn current_process(fixture: &Fixture) -> MemberId {
    let view = fixture.roster.view();
    let member = view.members.get(&id("b", 0).node_id).expect("a member of that node id");
    member.id.clone()
}

#[test]
fn a_duplicate_does_not_replace_a_linked_member() {
    let mut fixture = fixture();
    let original = id("b", 10);
    let duplicate = id("b", 11);
    fixture.serve(&original, 2);

    let before = fixture.generation();
    fixture.up(&duplicate, 3);
    assert_eq!(fixture.effects, [], "no other link is requested, and nothing published");

    for event in [LinkEvent::Silent(original.clone()), LinkEvent::Recovered(original.clone())] {
        fixture.input(Input::Link(event));
        assert_eq!(current_process(&fixture), original);
    }

    fixture.input(Input::Membership(MembershipChange::Down { id: duplicate }));
    fixture.advance(Duration::from_secs(1));
    assert!(fixture.member(&original).takes_rooms());
    assert_eq!(fixture.generation(), before);

    fixture.input(Input::Membership(MembershipChange::Down { id: original.clone() }));
    assert_eq!(fixture.member(&original).state, MemberState::Dead, "the duplicate's death is not listed instead");
}

#[test]
fn a_node_restarted_elsewhere_replaces_its_ended_process() {
    let mut fixture = fixture();
    let old = id("b", 10);
    let new = id("b", 11);
    fixture.serve(&old, 2);
    fixture.input(Input::Link(LinkEvent::Lost(old.clone())));
    fixture.up(&new, 3);
    assert_eq!(current_process(&fixture), new, "even before the previous process is declared dead");
    assert!(fixture.effects.contains(&Effect::WantLinks(vec![(new.clone(), address(3))])));

    fixture.input(Input::Membership(MembershipChange::Down { id: old }));
    assert_eq!(fixture.member(&new).state, MemberState::Serving);
}

#[test]
fn an_original_is_the_member_again_when_its_duplicate_ends() {
    let mut fixture = fixture();
    let original = id("b", 10);
    let duplicate = id("b", 11);
    fixture.serve(&original, 2);
    fixture.input(Input::Membership(MembershipChange::Down { id: original.clone() }));
    fixture.input(Input::Link(LinkEvent::Lost(original.clone())));
    fixture.serve(&duplicate, 3);
    assert_eq!(current_process(&fixture), duplicate);

    fixture.up(&original, 2);
    assert_eq!(current_process(&fixture), duplicate, "the member does not change while both run");
    fixture.input(Input::Membership(MembershipChange::Left { id: duplicate }));
    assert_eq!(fixture.member(&original).state, MemberState::Serving);
    assert!(fixture.effects.contains(&Effect::WantLinks(vec![(original, address(2))])));
}

#[test]
fn of_two_unlinked_processes_the_earlier_is_the_member() {
    let original = id("b", 10);
    let duplicate = id("b", 11);
    for order in [[(&original, 2), (&duplicate, 3)], [(&duplicate, 3), (&original, 2)]] {
        let mut fixture = fixture();
        for (process, at) in order {
            fixture.up(process, at);
        }
        assert_eq!(current_process(&fixture), original);
    }
}

#[test]
fn a_duplicate_ends_after_the_timeout() {
    let mut fixture = fixture();
    fixture.up(&id("a", 0), 9);
    assert!(fixture.effects.contains(&Effect::AskEarlierProcess(address(9))), "{:?}", fixture.effects);

    let begin = fixture.now;
    while !fixture.effects.contains(&Effect::NodeIdTaken(address(9))) {
        assert!(fixture.now < begin + EARLIER_PROCESS_TIMEOUT * 2, "the duplicate never ends");
        let due = fixture.roster.next_deadline().expect("the duplicate continues to ask");
        fixture.advance(due - fixture.now);
    }

    assert!(fixture.now >= begin + EARLIER_PROCESS_TIMEOUT);
    fixture.advance(Duration::from_secs(60));
    assert!(!fixture.effects.contains(&Effect::NodeIdTaken(address(9))), "reported once");
}

#[test]
fn restarted_and_original_processes_do_not_end() {
    let mut fixture = fixture();
    fixture.up(&id("a", 0), 9);
    fixture.input(Input::Membership(MembershipChange::Suspected { id: id("a", 0) }));
    fixture.input(Input::Membership(MembershipChange::Down { id: id("a", 0) }));
    fixture.up(&id("a", 2), 8);
    for _ in 0..100 {
        fixture.advance(Duration::from_secs(1));
        assert_eq!(fixture.effects, []);
    }
}

#[test]
fn a_dead_member_keeps_its_place_and_metadata_while_many_leave() {
    let mut fixture = fixture();
    let dead = id("b", 1);
    fixture.serve(&dead, 2);
    fixture.input(Input::Membership(MembershipChange::Down { id: dead.clone() }));
    fixture.set_metadata(&[]);

    for number in 0..DEAD_MEMBERS_MAX + 10 {
        fixture.now += Duration::from_millis(1);
        let member = id(&format!("n{number:04}"), 1);
        fixture.up(&member, 3);
        fixture.input(Input::Membership(MembershipChange::Left { id: member }));
    }

    assert_eq!(fixture.roster.view().members.len(), DEAD_MEMBERS_MAX + 1, "and this node");
    assert_eq!(
        (fixture.member(&dead).state, fixture.member(&dead).metadata),
        (MemberState::Dead, Some(metadata(&dead)))
    );
}

#[test]
fn only_a_large_cluster_suspects_a_member_without_a_link() {
    for (others, expected) in
        [(SMALL_CLUSTER_MAX - 1, Vec::new()), (SMALL_CLUSTER_MAX, vec![Effect::Suspect(address(2))])]
    {
        let mut fixture = fixture();
        fixture.up(&id("unlinked", 1), 2);
        (1..others).for_each(|number| fixture.serve(&id(&format!("n{number}"), 1), 3));
        let mut suspected_after = |time| {
            fixture.advance(time);
            Vec::from_iter(fixture.effects.iter().filter(|effect| matches!(effect, Effect::Suspect(_))).cloned())
        };
        assert_eq!(suspected_after(UNLINKED_SUSPECT_AFTER / 2), []);
        assert_eq!(suspected_after(UNLINKED_SUSPECT_AFTER / 2), expected);
    }
}
