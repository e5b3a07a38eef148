//! Invariants, one file each: each judges the history of a run and returns the violations. The tests prove each
//! invariant with a valid history into which they put one violation.

mod admission;
mod api_answers;
mod chat;
mod consent;
mod fault_isolation;
mod hiccups;
mod identity;
mod membership;
mod one_host;
mod participant_list;
mod placement;
mod planned_operations;
mod recording;
mod recovery;
mod reported_load;
mod resource_usage;
mod seamless_migration;
mod webhooks;

use crate::history::History;
use serde::Serialize;

/// One invariant.
#[derive(Clone, Copy, Debug)]
pub struct Invariant {
    /// Name in the report and in `verdicts.json`.
    pub name: &'static str,
    /// The promise in one sentence.
    pub promise: &'static str,
    judge: fn(&History) -> Vec<String>,
}

/// All invariants.
pub const INVARIANTS: &[Invariant] = &[
    Invariant {
        name: "one_host",
        promise: "a room has one host, after a partition within 2 s of the nodes' agreement on the members",
        judge: one_host::judge,
    },
    Invariant {
        name: "identity",
        promise: "participants keep their sids when a single node fails",
        judge: identity::judge,
    },
    Invariant {
        name: "ghosts",
        promise: "nodes list exactly the participants that are there, and these receive each other",
        judge: participant_list::judge,
    },
    Invariant {
        name: "consent",
        promise: "nodes keep answering the ICE checks of their clients",
        judge: consent::judge,
    },
    Invariant {
        name: "chat",
        promise: "chat messages arrive once and in order, even if any one node fails",
        judge: chat::judge,
    },
    Invariant {
        name: "wishes",
        promise: "a drain, migration or restart disconnects no participant",
        judge: planned_operations::judge,
    },
    Invariant {
        name: "unnoticed",
        promise: "clients that can be migrated notice neither a migration nor a restart",
        judge: seamless_migration::judge,
    },
    Invariant {
        name: "recovery",
        promise: "media are back within 2 s of a node's crash, and within 7 s of its pause",
        judge: recovery::judge,
    },
    Invariant {
        name: "hiccup_sessions",
        promise: "pauses and cuts of up to 2 s end no session",
        judge: hiccups::judge_sessions,
    },
    Invariant {
        name: "hiccup_audio",
        promise: "no audio gap exceeds such a pause or cut by more than 0.5 s, if the clients can be migrated",
        judge: hiccups::judge_audio,
    },
    Invariant {
        name: "hiccup_messages",
        promise: "such pauses and cuts lose no reliable message",
        judge: hiccups::judge_messages,
    },
    Invariant {
        name: "recording",
        promise: "a recording continues with its room, and a crash takes at most 4 s of it",
        judge: recording::judge,
    },
    Invariant {
        name: "survivors",
        promise: "no node ends or panics because another one failed",
        judge: fault_isolation::judge,
    },
    Invariant { name: "placement", promise: "no room is placed on a draining node", judge: placement::judge },
    Invariant {
        name: "bounds",
        promise: "memory and open files do not grow with faults",
        judge: resource_usage::judge,
    },
    Invariant {
        name: "truth",
        promise: "nodes report the numbers of rooms and participants that they serve",
        judge: reported_load::judge,
    },
    Invariant {
        name: "membership",
        promise: "nodes agree on the members within 5 s of the last fault, and packet loss alone removes none",
        judge: membership::judge,
    },
    Invariant {
        name: "admission",
        promise: "a join succeeds or is refused with a time for the next attempt",
        judge: admission::judge,
    },
    Invariant {
        name: "answers",
        promise: "the server API reports no existing room or participant as missing, even if any one node fails",
        judge: api_answers::judge,
    },
    Invariant {
        name: "webhooks",
        promise: "webhooks report each join and then its departure, even if any one node fails",
        judge: webhooks::judge,
    },
];

/// Result of one invariant.
#[derive(Clone, Debug, Serialize)]
pub struct Verdict {
    /// Name of the invariant.
    pub name: &'static str,
    /// Its promise.
    pub promise: &'static str,
    /// Violations; empty if the promise was kept.
    pub broken: Vec<String>,
}

/// Judges a run by every invariant.
#[must_use]
pub fn judge(history: &History) -> Vec<Verdict> {
    let verdict = |invariant: &Invariant| Verdict {
        name: invariant.name,
        promise: invariant.promise,
        broken: (invariant.judge)(history),
    };
    INVARIANTS.iter().map(verdict).collect()
}

#[cfg(test)]
mod tests {
    //! A valid history, into which tests put violations.

    use crate::bot::{BotEvent, BotLog, Message};
    use crate::history::{
        ClusterReport, FaultClass, History, InjectedFault, MemberReport, RecordedPeriods, ResourceUsage, RoomReport,
        UsageChange, Webhook,
    };

    pub(super) const NODES: [&str; 3] = ["n1", "n2", "n3"];

    /// Three nodes, one room, three bots; `n1` crashes at 20 s, and all faults are over at 30 s.
    pub(super) fn valid_history() -> History {
        let participants: Vec<(String, String)> =
            ["ada", "bob", "cy"].map(|who| (who.to_owned(), format!("PA_{who}"))).into();
        let room = RoomReport {
            name: "room".into(),
            sid: "RM_1".into(),
            host: "n2".into(),
            standby: "n3".into(),
            epoch: 2,
            participants: participants.clone(),
        };

        let member = |name: &str| {
            let (rooms, participants) = if name == "n2" { (1, 3) } else { (0, 0) };
            MemberReport { name: name.into(), state: "serving".into(), rooms, participants }
        };
        let report = |reporter: &str, at_ms: u64| ClusterReport {
            at_ms,
            reporter: reporter.into(),
            members: NODES.map(member).into(),
            rooms: vec![room.clone()],
        };

        History {
            scenario: "forged".into(),
            slack: 1.0,
            nodes: NODES.map(str::to_owned).into(),
            faults: vec![fault("death", FaultClass::NodeFailure, "n1", 20_000, 25_000)],
            faults_start_ms: 1_000,
            faults_end_ms: 30_000,
            agreed_ms: Some(30_500),
            recovered_ms: Some(31_000),
            ended_ms: 40_000,
            bot_logs: participants.iter().map(|(who, sid)| log(who, sid, &participants)).collect(),
            reports: vec![report("n1", 10_000), report("n2", 35_000)],
            final_reports: NODES.map(|reporter| report(reporter, 39_000)).into(),
            resource_usage: vec![UsageChange {
                node: "n2".into(),
                before: ResourceUsage { memory_kb: 50_000, files: 60, sockets: 40, actors: 30 },
                after: ResourceUsage { memory_kb: 51_000, files: 62, sockets: 41, actors: 30 },
            }],
            recordings: vec![RecordedPeriods { room: "room".into(), periods: vec![(900, 20_500), (22_000, 40_000)] }],
            webhooks: participants.iter().flat_map(|(_, sid)| webhooks(sid)).collect(),
            ..History::default()
        }
    }

    fn webhooks(sid: &str) -> [Webhook; 2] {
        ["participant_joined", "participant_left"].map(|event| Webhook {
            id: format!("EV_{event}_{sid}"),
            event: event.into(),
            participant_sid: sid.into(),
            ..Webhook::default()
        })
    }

    pub(super) fn fault(kind: &str, class: FaultClass, node: &str, from_ms: u64, to_ms: u64) -> InjectedFault {
        InjectedFault { kind: kind.into(), description: String::new(), nodes: vec![node.into()], class, from_ms, to_ms }
    }

    fn log(who: &str, sid: &str, participants: &[(String, String)]) -> BotLog {
        let joined = BotEvent::Joined { sid: sid.into(), room_sid: "RM_1".into(), node: "n3".into(), took_ms: 20 };
        let others = participants.iter().filter(|(other, _)| other != who);
        let sent: Vec<u64> = (0..70).map(|number| 1_000 + number * 500).collect();
        let received =
            sent.iter().enumerate().map(|(number, at_ms)| Message { number: number as u32, at_ms: at_ms + 5 });
        let received: Vec<Message> = received.collect();
        let mut log = BotLog::new(who, "room");
        log.events = vec![(500, joined), (600, BotEvent::Connected)];
        log.received_chat = others.map(|(other, _)| (other.clone(), received.clone())).collect();
        log.sent_chat = sent;
        log.consent_ms = Some(38_000);
        log.is_joined = true;

        log
    }

    #[test]
    fn a_valid_history_violates_no_invariant() {
        for verdict in super::judge(&valid_history()) {
            assert!(verdict.broken.is_empty(), "{}: {:?}", verdict.name, verdict.broken);
        }
    }

    #[test]
    fn each_invariant_has_its_own_name_and_promise() {
        let names: std::collections::BTreeSet<&str> = super::INVARIANTS.iter().map(|it| it.name).collect();
        let promises: std::collections::BTreeSet<&str> = super::INVARIANTS.iter().map(|it| it.promise).collect();
        assert_eq!((names.len(), promises.len()), (super::INVARIANTS.len(), super::INVARIANTS.len()));
    }

    /// Asserts that only the named invariant detects the violation.
    pub(super) fn assert_detected_by(name: &str, spoil: impl FnOnce(&mut History)) {
        let mut history = valid_history();
        spoil(&mut history);
        let broken: Vec<_> = super::judge(&history).into_iter().filter(|verdict| !verdict.broken.is_empty()).collect();
        let names: Vec<&str> = broken.iter().map(|verdict| verdict.name).collect();
        assert_eq!(names, [name], "{broken:?}");
    }
}
