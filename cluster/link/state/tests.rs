//! Tests of links that are requested, opened, lost and replaced.

use super::*;
use crate::link::testing::member;
use std::collections::BTreeSet;
use std::time::Duration;

/// This node; its session name is between those of [`low`] and [`high`].
fn me() -> MemberId {
    member("ND_m", 1)
}

/// A member that this node dials.
fn low() -> MemberId {
    member("ND_a", 1)
}

/// A member that dials this node.
fn high() -> MemberId {
    member("ND_z", 1)
}

fn address() -> SocketAddr {
    "10.0.0.1:7946".parse().expect("address")
}

struct Fixture {
    table: LinkTable,
    now: Instant,
}

impl Fixture {
    fn new(wanted: &[MemberId]) -> Self {
        #[expect(clippy::disallowed_methods, reason = "an Instant has no other source; tests only add to it")]
        let now = Instant::now();
        let mut fixture = Self { table: LinkTable::new(me(), 1), now };
        fixture.set_members(wanted);
        fixture
    }

    fn set_members(&mut self, wanted: &[MemberId]) {
        self.table.set_members(wanted.iter().map(|member| (member.clone(), address())).collect(), self.now);
    }

    fn effects(&mut self) -> Vec<Effect> {
        std::iter::from_fn(|| self.table.poll_effect()).collect()
    }

    /// Advances the time to the next deadline and returns the difference.
    fn wait(&mut self) -> Duration {
        let at = self.table.next_deadline().expect("something is due");
        let waited = at.saturating_duration_since(self.now);
        self.now = self.now.max(at);
        self.table.tick(self.now);
        waited
    }

    /// A table with an open link to [`low`].
    fn up(link: u64) -> Self {
        let mut fixture = Self::new(&[low()]);
        fixture.table.dialled(&low(), Ok(link), fixture.now);
        fixture.table.opened(link);
        fixture.effects();
        fixture
    }

    /// A table with an open link from [`high`].
    fn accepted(link: u64) -> Self {
        let mut fixture = Self::new(&[high()]);
        fixture.table.incoming(&high(), link, fixture.now).expect("wanted");
        fixture.table.opened(link);
        fixture.effects();
        fixture
    }
}

fn dial(member: MemberId) -> Effect {
    Effect::Dial { member, address: address() }
}

#[test]
fn the_member_with_the_greater_session_name_dials() {
    let mut fixture = Fixture::new(&[low(), high(), me()]);
    assert_eq!(fixture.effects(), [dial(low())]);
    assert_eq!(fixture.table.incoming(&low(), 5, fixture.now), Err(Refusal::RefuserDials));
    assert_eq!(fixture.table.incoming(&high(), 6, fixture.now), Ok(()));
    assert_eq!(fixture.effects(), [Effect::Open { link: 6 }]);
}

#[test]
fn a_link_is_up_once_messages_can_be_sent() {
    let mut fixture = Fixture::new(&[low()]);
    fixture.effects();
    fixture.table.dialled(&low(), Ok(5), fixture.now);
    assert_eq!(fixture.effects(), [Effect::Open { link: 5 }]);
    assert_eq!(fixture.table.links_up(), 0);
    fixture.table.opened(5);
    fixture.table.opened(5);
    assert_eq!(fixture.effects(), [Effect::Event(LinkEvent::Up(low()))], "reported once");
    assert_eq!(fixture.table.links_up(), 1);
}

#[test]
fn links_of_non_members_are_refused() {
    let mut fixture = Fixture::new(&[low()]);
    assert_eq!(fixture.table.incoming(&high(), 5, fixture.now), Err(Refusal::NotAMember));
    assert_eq!(fixture.table.incoming(&member("ND_z", 2), 5, fixture.now), Err(Refusal::NotAMember));
}

#[test]
fn failed_dials_back_off_up_to_the_limit() {
    let mut fixture = Fixture::new(&[low()]);
    let mut waits = Vec::new();
    for _ in 0..12 {
        assert_eq!(fixture.effects(), [dial(low())]);
        fixture.table.dialled(&low(), Err(DialFailure::Other), fixture.now);
        waits.push(fixture.wait());
    }

    assert!(waits[0] >= limits::DIAL_BACKOFF.first / 2 && waits[0] <= limits::DIAL_BACKOFF.first);
    assert!(waits.iter().all(|wait| *wait <= limits::DIAL_BACKOFF.max));
    assert!(waits.iter().skip(7).all(|wait| *wait >= limits::DIAL_BACKOFF.max / 2));
    assert_eq!(waits.iter().collect::<BTreeSet<_>>().len(), waits.len(), "jitter: no two alike");
}

#[test]
fn a_refused_first_dial_reports_nothing() {
    let mut fixture = Fixture::new(&[low()]);
    fixture.effects();
    fixture.table.dialled(&low(), Err(DialFailure::Gone), fixture.now);
    assert_eq!(fixture.effects(), []);
}

#[test]
fn a_refused_dial_after_a_lost_link_is_reported() {
    let mut fixture = Fixture::up(5);
    fixture.table.ended(5, fixture.now);
    assert_eq!(fixture.effects(), [Effect::Event(LinkEvent::Lost(low())), dial(low())]);
    fixture.table.dialled(&low(), Err(DialFailure::Gone), fixture.now);
    assert_eq!(fixture.effects(), [Effect::Event(LinkEvent::Refused(low()))]);
    fixture.wait();
    fixture.table.dialled(&low(), Err(DialFailure::Gone), fixture.now);
    assert_eq!(fixture.effects(), [dial(low())], "one hint per loss");
}

#[test]
fn failed_dials_and_late_refusals_report_nothing() {
    let mut fixture = Fixture::up(5);
    fixture.table.ended(5, fixture.now);
    fixture.effects();
    fixture.table.dialled(&low(), Err(DialFailure::Other), fixture.now);
    fixture.now += limits::REFUSAL_HINT_TIME;
    fixture.wait();
    fixture.table.dialled(&low(), Err(DialFailure::Gone), fixture.now);
    assert_eq!(fixture.effects(), [dial(low())]);
}

#[test]
fn the_accepting_side_probes_a_member_after_a_lost_link() {
    let mut fixture = Fixture::accepted(5);
    fixture.table.ended(5, fixture.now);
    let probe = Effect::Probe { member: high(), address: address() };
    assert_eq!(fixture.effects(), [Effect::Event(LinkEvent::Lost(high())), probe.clone()]);

    fixture.table.probed(&high(), false, fixture.now);
    fixture.wait();
    assert_eq!(fixture.effects(), [probe], "an ending process closes its port last");

    fixture.table.probed(&high(), true, fixture.now);
    assert_eq!(fixture.effects(), [Effect::Event(LinkEvent::Refused(high()))]);
    assert_eq!(fixture.table.next_deadline(), None);
}

#[test]
fn probes_end_after_the_limit() {
    let mut fixture = Fixture::accepted(5);
    fixture.table.ended(5, fixture.now);
    for _ in 1..limits::PROBES_MAX {
        fixture.table.probed(&high(), false, fixture.now);
        fixture.wait();
    }
    fixture.table.probed(&high(), false, fixture.now);
    assert_eq!(fixture.table.next_deadline(), None);
}

#[test]
fn a_new_dial_replaces_the_link_after_its_session_ended() {
    let mut fixture = Fixture::accepted(5);
    assert_eq!(fixture.table.incoming(&high(), 6, fixture.now), Ok(()));
    assert_eq!(fixture.effects(), [Effect::Close { link: 5 }, Effect::Event(LinkEvent::Lost(high()))]);
    assert_eq!(fixture.table.incoming(&high(), 7, fixture.now), Ok(()));
    assert_eq!(fixture.effects(), [Effect::Close { link: 6 }], "the latest one counts");
    fixture.table.ended(5, fixture.now);
    assert_eq!(fixture.effects(), [Effect::Open { link: 7 }]);
}

#[test]
fn a_replacement_opens_after_a_timeout() {
    let mut fixture = Fixture::accepted(5);
    fixture.table.incoming(&high(), 6, fixture.now).expect("wanted");
    fixture.effects();
    assert_eq!(fixture.wait(), limits::LINK_REPLACE_TIMEOUT);
    assert_eq!(fixture.effects(), [Effect::Open { link: 6 }]);

    fixture.table.ended(5, fixture.now);
    fixture.table.opened(6);
    assert_eq!(
        fixture.effects(),
        [Effect::Event(LinkEvent::Up(high()))],
        "the late end of the previous session changes nothing"
    );
}

#[test]
fn a_link_that_does_not_open_is_dialled_again() {
    let mut fixture = Fixture::new(&[low()]);
    fixture.table.dialled(&low(), Ok(5), fixture.now);
    fixture.effects();
    assert_eq!(fixture.wait(), limits::LINK_OPEN_TIMEOUT);
    assert_eq!(fixture.effects(), [Effect::Close { link: 5 }]);
    fixture.table.ended(5, fixture.now);
    assert!(fixture.wait() <= limits::DIAL_BACKOFF.first);
    assert_eq!(fixture.effects(), [dial(low())]);
}

#[test]
fn the_link_of_a_removed_member_is_closed() {
    let mut fixture = Fixture::up(5);
    fixture.set_members(&[]);
    assert_eq!(fixture.effects(), [Effect::Close { link: 5 }, Effect::Event(LinkEvent::Lost(low()))]);
    fixture.table.ended(5, fixture.now);
    assert_eq!((fixture.effects(), fixture.table.next_deadline()), (vec![], None));
    assert!(fixture.table.peers.is_empty(), "no entry is kept");
}

#[test]
fn another_process_of_a_node_is_another_member() {
    let mut fixture = Fixture::up(5);
    let later = member("ND_a", 2);
    fixture.set_members(std::slice::from_ref(&later));
    let effects = fixture.effects();
    assert_eq!(effects, [Effect::Close { link: 5 }, Effect::Event(LinkEvent::Lost(low())), dial(later)]);
}

#[test]
fn a_returning_member_waits_for_its_old_session_to_end() {
    let mut fixture = Fixture::up(5);
    fixture.set_members(&[]);
    fixture.set_members(&[low()]);
    fixture.effects();
    fixture.table.ended(5, fixture.now);
    fixture.wait();
    assert_eq!(fixture.effects(), [dial(low())]);
}

#[test]
fn a_dial_that_outlasts_its_member_is_closed() {
    let mut fixture = Fixture::new(&[low()]);
    fixture.effects();
    fixture.set_members(&[]);
    fixture.table.dialled(&low(), Ok(5), fixture.now);
    assert_eq!(fixture.effects(), [Effect::Close { link: 5 }]);
    assert!(fixture.table.peers.is_empty());
}

#[test]
fn silence_and_its_end_are_reported_once() {
    let mut fixture = Fixture::up(5);
    for is_silent in [true, true, false, false] {
        fixture.table.silence(5, is_silent);
    }
    let expected = [LinkEvent::Silent(low()), LinkEvent::Recovered(low())].map(Effect::Event);
    assert_eq!(fixture.effects(), expected);
}

#[test]
fn a_failed_link_is_closed_without_reporting_a_refusal() {
    let mut fixture = Fixture::up(5);
    fixture.table.failed(5, fixture.now);
    assert_eq!(fixture.effects(), [Effect::Close { link: 5 }, Effect::Event(LinkEvent::Lost(low()))]);
    fixture.table.ended(5, fixture.now);
    fixture.wait();
    fixture.table.dialled(&low(), Err(DialFailure::Gone), fixture.now);
    assert_eq!(fixture.effects(), [dial(low())], "this side closed the link, which shows nothing about the member");
}

#[test]
fn only_a_process_with_a_live_link_holds_its_node_id() {
    let mut fixture = Fixture::up(5);
    let later = member("ND_a", 2);
    assert_eq!(fixture.table.other_process(&later), Some((&low(), address())));
    assert_eq!(fixture.table.other_process(&low()), None);
    fixture.table.silence(5, true);
    assert_eq!(fixture.table.other_process(&later), None);
}
