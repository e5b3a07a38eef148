//! Tests of the choice of time and node, in virtual time.

use super::*;
use crate::certificate::Validity;
use crate::renewal::ORDER_BACKOFF;

const DAY: Duration = Duration::from_secs(24 * 3_600);
const START: Duration = Duration::from_secs(1_700_000_000);

fn id(name: &str) -> NodeId {
    NodeId::try_from(name.to_owned()).expect("node id")
}

fn new_state() -> State {
    State::new(id("one"), vec![ChallengeKind::TlsAlpn, ChallengeKind::Http])
}

fn issued(start: Duration) -> Input {
    Input::Installed(Issued { validity: Validity { start, end: start + 90 * DAY }, fingerprint: 0 })
}

/// A node with a certificate from `START`, of a server without ARI.
fn with_certificate() -> State {
    let mut state = new_state();
    assert_eq!(state.handle(issued(START), START), Effect::Poll);
    assert_eq!(state.handle(Input::Advised(Advice::Unsupported), START), Effect::Sleep(SLEEP_MAX));
    state
}

fn failed(failures: u32, ago: Duration) -> NodeStatus {
    let failed_ms_ago = u64::try_from(ago.as_millis()).expect("short");
    NodeStatus { failures, failed_ms_ago, ..NodeStatus::default() }
}

#[test]
fn certificate_is_renewed_when_a_third_of_its_validity_is_left() {
    assert_eq!(new_state().handle(Input::Woken, START), Effect::Compare);
    let mut state = with_certificate();
    assert_eq!(state.handle(Input::Woken, START + 59 * DAY + DAY / 2), Effect::Poll);

    state.handle(Input::Advised(Advice::Unsupported), START + 59 * DAY + DAY / 2);
    let cases = [
        (60 * DAY - SLEEP_MAX * 2, Effect::Sleep(SLEEP_MAX)),
        (60 * DAY - COMPARE_INTERVAL, Effect::Sleep(COMPARE_INTERVAL)),
        (60 * DAY, Effect::Compare),
        (100 * DAY, Effect::Compare),
    ];

    for (age, expected) in cases {
        assert_eq!(state.handle(Input::Woken, START + age), expected, "{age:?}");
    }
}

#[test]
fn window_in_the_past_starts_the_renewal_at_once() {
    let mut state = with_certificate();
    let now = START + DAY;
    assert_eq!(state.handle(Input::Woken, now), Effect::Poll);
    let revoked = Advice::Window { start: START, end: START + SLEEP_MAX, retry_after: None };
    assert_eq!(state.handle(Input::Advised(revoked), now), Effect::Compare);
}

#[test]
fn node_joins_the_renewal_of_its_own_certificate() {
    let mut state = with_certificate();
    assert!(!state.join_renewal(0) && !state.join_renewal(START.as_secs() - 1));
    assert_eq!(state.handle(issued(START), START), Effect::Sleep(SLEEP_MAX));
    assert!(state.join_renewal(START.as_secs()));
    assert!(!state.join_renewal(START.as_secs()), "nodes would wake each other without a pause");
    assert_eq!(state.handle(issued(START), START), Effect::Compare);
}

#[test]
fn one_node_orders() {
    let order = Effect::Order(ChallengeKind::TlsAlpn);
    let wait = || Effect::Sleep(COMPARE_INTERVAL);
    let idle = NodeStatus::default;
    let ordering = NodeStatus { is_ordering: true, ..idle() };
    let cases = [
        ("alone", vec![], order),
        ("first id", vec![("two", idle())], Effect::Order(ChallengeKind::TlsAlpn)),
        ("later id", vec![("a", idle())], wait()),
        ("another one orders", vec![("two", ordering)], wait()),
        ("fewer failures", vec![("a", failed(1, DAY))], Effect::Order(ChallengeKind::Http)),
        ("a recent failure elsewhere", vec![("a", failed(1, ORDER_BACKOFF.first - COMPARE_INTERVAL))], wait()),
    ];

    for (name, others, expected) in cases {
        let others = others.into_iter().map(|(node, status)| (id(node), Some(status))).collect();
        assert_eq!(new_state().handle(Input::Compared(others), START), expected, "{name}");
    }
}

#[test]
fn silent_node_delays_the_order_for_a_while() {
    let mut state = new_state();
    let silent = || Input::Compared([(id("a"), None)].into());
    assert_eq!(state.handle(silent(), START), Effect::Sleep(COMPARE_INTERVAL));
    assert_eq!(state.handle(silent(), START + SILENCE_MAX / 2), Effect::Sleep(COMPARE_INTERVAL));
    assert_eq!(state.handle(silent(), START + SILENCE_MAX), Effect::Order(ChallengeKind::TlsAlpn));
}

#[test]
fn failed_orders_are_repeated_after_growing_pauses() {
    let mut state = new_state();
    let mut now = START;
    let mut orders = Vec::new();
    let mut effect = state.handle(Input::Woken, now);
    while now < START + DAY {
        effect = match effect {
            Effect::Sleep(pause) => {
                now += pause;
                state.handle(Input::Woken, now)
            }
            Effect::Compare => state.handle(Input::Compared(BTreeMap::new()), now),
            Effect::Poll => panic!("there is no certificate"),
            Effect::Order(_) => {
                orders.push(now - START);
                state.handle(Input::Failed, now)
            }
        };
    }

    let in_first_hour = orders.iter().filter(|at| **at < Duration::from_secs(3_600)).count();
    assert_eq!(in_first_hour, 5, "{orders:?}");
    assert!((8..=14).contains(&orders.len()), "{orders:?}");
    assert_eq!(state.handle(issued(now), now), Effect::Poll);
    assert_eq!(state.status(now).failures, 0);
}
