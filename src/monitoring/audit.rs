//! Self-audit of the node: compares participants, sessions and rooms as reported by independent sources. Participants
//! join and leave between two reads, and rooms move, so only a difference that two audits in a row and their rechecks find is
//! reported. [`Audit`] compares, [`watch`] collects the data.

use crate::http::HttpState;
use metrics_exporter_prometheus::PrometheusHandle;
use serde_json::{Value, json};
use starling_node::{ClusterCensus, ParticipantKey, Rooms};
use starling_runtime::journal::{EventFacts, EventKind};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{MissedTickBehavior, interval, sleep};

/// Interval of the audits.
const INTERVAL: Duration = Duration::from_secs(10);
/// Age of the oldest values in the metrics, which are updated every second. The audit compares them only if no
/// participant joined or left in that time.
const METRICS_AGE: Duration = Duration::from_millis(1_500);
/// Further observations before a difference is reported. Two audits can both fall into a move of the same room.
const RECHECKS: usize = 4;
/// Differences that are listed by name; further ones are only counted.
const LISTED_MAX: usize = 5;

/// Names of the checks: the values of the metrics' label `of`.
const CHECKS: [&str; 4] = ["participants", "sessions", "rooms", "metrics"];

/// Data of one audit.
#[derive(Clone, Debug, Default)]
struct Observation {
    /// Sids of the participants in this node's rooms, from the room actors.
    listed: BTreeSet<String>,
    /// The same, from the registered participant actors.
    registered: BTreeSet<String>,
    /// Participants with a WebSocket at this node; in a large cluster only those in rooms of the nodes that were asked.
    websockets: BTreeSet<ParticipantKey>,
    /// Participants whose WebSocket should be at this node, and rooms that are on two nodes, according to the rooms of
    /// all nodes.
    expected: ClusterCensus,
    /// Number of participants on this node, from the metrics; `None` if some joined or left meanwhile.
    metrics: Option<u64>,
}

impl Observation {
    /// Differences by check. The text of a difference does not change while it lasts.
    fn differences(&self) -> [BTreeSet<String>; 4] {
        let only = |one: &BTreeSet<String>, other: &BTreeSet<String>, what: &'static str| -> Vec<String> {
            one.difference(other).map(|sid| format!("{sid} is {what}")).collect()
        };
        let mut participants = only(&self.listed, &self.registered, "in a room and has no actor");
        participants.extend(only(&self.registered, &self.listed, "an actor and in no room"));

        let people =
            |one: &BTreeSet<ParticipantKey>, other: &BTreeSet<ParticipantKey>, what: &'static str| -> Vec<String> {
                one.difference(other).map(|(room, identity)| format!("{identity} {what} {room}")).collect()
            };

        let mut sessions =
            people(&self.expected.participants, &self.websockets, "has no WebSocket here and is connected in");

        // A participant may be in a room of a node that did not answer.
        if self.expected.missing_nodes.is_empty() {
            sessions.extend(people(
                &self.websockets,
                &self.expected.participants,
                "has a WebSocket here and is not in",
            ));
        }

        let rooms = self.expected.duplicate_rooms.iter().map(|room| format!("{room} is on two nodes"));
        let registered = self.registered.len() as u64;
        let metrics = self.metrics.filter(|counted| *counted != registered);
        let metrics = metrics.map(|counted| format!("the metrics count {counted} of {registered} participants"));
        [
            participants.into_iter().collect(),
            sessions.into_iter().collect(),
            rooms.collect(),
            metrics.into_iter().collect(),
        ]
    }
}

/// Differences of the last audits.
#[derive(Debug, Default)]
struct Audit {
    last: [BTreeSet<String>; 4],
    found: BTreeMap<&'static str, BTreeSet<String>>,
}

impl Audit {
    /// Drops the last audit's differences that an observation lacks. Returns whether one remains that was not reported yet.
    fn needs_recheck(&mut self, observation: &Observation) -> bool {
        let mut has_news = false;
        for ((check, now), before) in CHECKS.into_iter().zip(observation.differences()).zip(&mut self.last) {
            before.retain(|what| now.contains(what));
            has_news |= before.iter().any(|what| !self.found.get(check).is_some_and(|known| known.contains(what)));
        }
        has_news
    }

    /// Compares an observation with the previous one. Returns the differences that both have and that were not reported
    /// yet.
    fn compare(&mut self, observation: &Observation) -> BTreeMap<&'static str, BTreeSet<String>> {
        let differences = observation.differences();
        let mut found = BTreeMap::new();
        for ((check, now), before) in CHECKS.into_iter().zip(&differences).zip(&self.last) {
            let lasting: BTreeSet<String> = now.intersection(before).cloned().collect();
            if !lasting.is_empty() {
                found.insert(check, lasting);
            }
        }

        self.last = differences;
        let before = std::mem::replace(&mut self.found, found);
        let is_new = |check: &str, what: &String| !before.get(check).is_some_and(|known| known.contains(what));
        let news = self.found.iter().map(|(check, found)| {
            let news: BTreeSet<String> = found.iter().filter(|what| is_new(check, what)).cloned().collect();
            (*check, news)
        });

        news.filter(|(_, news)| !news.is_empty()).collect()
    }
}

/// Audits the node until the task is aborted.
pub(crate) async fn watch(state: Arc<HttpState>, rooms: Rooms) {
    let mut audit = Audit::default();
    let mut ticks = interval(INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);

    loop {
        ticks.tick().await;
        let mut observation = observe(&state, &rooms).await;
        for _ in 0..RECHECKS {
            if !audit.needs_recheck(&observation) {
                break;
            }
            observation = observe(&state, &rooms).await;
        }

        for (check, news) in audit.compare(&observation) {
            tracing::error!(check, ?news, "the self-audit found a difference between counts that must agree");
            metrics::counter!("starling_audit_mismatches_total", "of" => check).increment(1);
            let facts =
                EventFacts { action: Some(check.to_owned()), why: Some(summarize(&news)), ..EventFacts::default() };
            rooms.journal().record(EventKind::Mismatch, facts);
        }

        for check in CHECKS {
            let differs = u8::from(audit.found.contains_key(check));
            metrics::gauge!("starling_audit_mismatch", "of" => check).set(f64::from(differs));
        }
        *state.admin.audit.lock() = report(&observation, &audit);
    }
}

fn report(observation: &Observation, audit: &Audit) -> Value {
    json!({
        "participants_by_room": observation.listed.len(),
        "participants_by_node": observation.registered.len(),
        "connected": observation.expected.participants.len(),
        "sessions": observation.websockets.len(),
        "rooms_twice": observation.expected.duplicate_rooms.len(),
        "mismatches": audit.found.keys().collect::<Vec<_>>(),
        "found": audit.found.values().map(summarize).collect::<Vec<_>>(),
    })
}

fn summarize(found: &BTreeSet<String>) -> String {
    let mut words = found.iter().take(LISTED_MAX).cloned().collect::<Vec<_>>().join("; ");
    if found.len() > LISTED_MAX {
        words.push_str(&format!("; and {} more", found.len() - LISTED_MAX));
    }
    words
}

async fn observe(state: &HttpState, rooms: &Rooms) -> Observation {
    let before = rooms.registered_participants();
    sleep(METRICS_AGE).await;
    let counted = state.metrics.as_ref().and_then(participants_in_metrics);
    let registered = rooms.registered_participants();
    let metrics = if before == registered { counted } else { None };
    let mut websockets = state.connected.participants();
    websockets.extend(state.ingress.service().iter().flat_map(|ingress| ingress.participants()));
    websockets.extend(state.telephone.get().iter().flat_map(|telephone| telephone.participants()));

    let (listed, expected) = tokio::join!(rooms.participants_in_rooms(), rooms.cluster_census());
    if let Some(only_rooms) = &expected.only_rooms {
        websockets.retain(|(room, _)| only_rooms.contains(room));
    }
    Observation { listed, registered, websockets, expected, metrics }
}

/// Number of participants on this node, from the rendered metrics.
fn participants_in_metrics(metrics: &PrometheusHandle) -> Option<u64> {
    let rendered = metrics.render();
    let value = rendered.lines().find_map(|line| line.strip_prefix("starling_node_participants "))?;
    value.trim().parse::<f64>().ok().map(|value| value as u64)
}

#[cfg(test)]
mod tests {
    use super::*;
    use starling_protocol::id::NodeId;

    fn names(count: usize, from: usize) -> BTreeSet<String> {
        (from..from + count).map(|number| format!("PA_{number:05}")).collect()
    }

    fn person(identity: &str) -> ParticipantKey {
        ("demo".into(), identity.into())
    }

    /// An observation without differences.
    fn agreeing(count: usize, from: usize) -> Observation {
        let people: BTreeSet<ParticipantKey> = names(count, from).iter().map(|name| person(name)).collect();
        let expected = ClusterCensus { participants: people.clone(), ..ClusterCensus::default() };
        Observation {
            listed: names(count, from),
            registered: names(count, from),
            websockets: people,
            expected,
            metrics: None,
        }
    }

    fn found(audit: &mut Audit, observation: &Observation) -> Vec<(&'static str, String)> {
        audit.compare(observation).into_iter().map(|(check, news)| (check, summarize(&news))).collect()
    }

    #[test]
    fn difference_that_a_recheck_lacks_is_not_reported() {
        let mut moving = agreeing(2, 0);
        moving.expected.participants.clear();
        let mut audit = Audit::default();
        assert!(!audit.needs_recheck(&moving));
        assert_eq!(found(&mut audit, &moving), []);

        assert!(audit.needs_recheck(&moving));
        assert!(!audit.needs_recheck(&agreeing(2, 0)));
        assert_eq!(found(&mut audit, &moving), []);

        assert_eq!(found(&mut audit, &moving).len(), 1);
        assert!(!audit.needs_recheck(&moving), "a reported difference needs no recheck");
    }

    #[test]
    fn lasting_difference_is_found_while_participants_change() {
        let mut audit = Audit::default();
        let mut observations = (0..4).map(|round| {
            let mut observation = agreeing(5_000, round * 5_000);
            // Some participants who join during an audit are in one source only.
            observation.listed.pop_last();
            observation.websockets.pop_first();
            observation.expected.participants.insert(person("ghost"));
            observation
        });
        assert_eq!(found(&mut audit, &observations.next().expect("an observation")), []);

        let reported = "ghost has no WebSocket here and is connected in demo".to_owned();
        assert_eq!(found(&mut audit, &observations.next().expect("an observation")), [("sessions", reported)]);
        assert_eq!(found(&mut audit, &observations.next().expect("an observation")), [], "it is reported once");
        assert!(audit.found.contains_key("sessions"), "it lasts");
        assert_eq!(found(&mut audit, &agreeing(1, 0)), []);
        assert!(audit.found.is_empty());
    }

    #[test]
    fn every_check_finds_differences_in_both_directions() {
        let of = |change: &dyn Fn(&mut Observation)| {
            let mut audit = Audit::default();
            let mut observation = agreeing(3, 0);
            change(&mut observation);
            audit.compare(&observation);
            let mut found = found(&mut audit, &observation);
            assert!(found.len() < 2, "{found:?}");
            found.pop().map(|(check, _)| check)
        };
        assert_eq!(of(&|_| {}), None);
        assert_eq!(of(&|observation| drop(observation.listed.pop_first())), Some("participants"));
        assert_eq!(of(&|observation| drop(observation.registered.pop_first())), Some("participants"));
        assert_eq!(of(&|observation| drop(observation.websockets.pop_first())), Some("sessions"));
        assert_eq!(of(&|observation| drop(observation.expected.participants.pop_first())), Some("sessions"));
        assert_eq!(
            of(&|observation| observation.expected.duplicate_rooms = BTreeSet::from(["demo".into()])),
            Some("rooms")
        );
        assert_eq!(of(&|observation| observation.metrics = Some(3)), None);
        assert_eq!(of(&|observation| observation.metrics = Some(4)), Some("metrics"));

        let silent = NodeId::try_from("two".to_owned()).expect("node id");
        let without = |observation: &mut Observation| {
            observation.expected.participants.pop_first();
            observation.expected.missing_nodes.push(silent.clone());
        };
        assert_eq!(of(&without), None, "the room may be on a node that did not answer");
    }
}
