//! Journal entries for placement events.

use starling_placement::PlacementEvent;
use starling_runtime::journal::{EventFacts, EventKind};
use std::time::Duration;

/// The journal entry for a placement event, if operators need one.
pub(crate) fn of_placement(event: &PlacementEvent) -> Option<(EventKind, EventFacts)> {
    let none = EventFacts::default();
    Some(match event {
        PlacementEvent::Placed { room, host, epoch, took } => {
            let room = Some(room.clone());
            let to = Some(host.node_id.clone());
            let epoch = Some(epoch.counter);
            (EventKind::Placed, EventFacts { room, to, epoch, took_ms: ms(*took), ..none })
        }
        PlacementEvent::Replaced { room, from, host, epoch, took } => {
            let from = Some(from.node_id.clone());
            let to = Some(host.node_id.clone());
            let epoch = Some(epoch.counter);
            let took_ms = ms(*took);
            (EventKind::Replaced, EventFacts { room: Some(room.clone()), from, to, epoch, took_ms, ..none })
        }
        PlacementEvent::Moved { room, from, host, epoch, cause, copied, frozen } => {
            let from = Some(from.node_id.clone());
            let to = Some(host.node_id.clone());
            let epoch = Some(epoch.counter);
            let took_ms = ms(*copied + *frozen);
            let phases = format!("copied in {} ms, frozen for {} ms", copied.as_millis(), frozen.as_millis());
            let why = Some(format!("{cause}; {phases}"));
            (EventKind::Moved, EventFacts { room: Some(room.clone()), from, to, epoch, why, took_ms, ..none })
        }
        PlacementEvent::Conflict { room, winner, loser, epoch } => {
            let from = Some(loser.node_id.clone());
            let to = Some(winner.node_id.clone());
            (EventKind::Merged, EventFacts { room: Some(room.clone()), from, to, epoch: Some(epoch.counter), ..none })
        }
        PlacementEvent::MoveAborted { room, from, to, why } => {
            let from = Some(from.node_id.clone());
            let to = Some(to.node_id.clone());
            let why = Some(why.to_string());
            (EventKind::MoveRefused, EventFacts { room: Some(room.clone()), from, to, why, ..none })
        }
        PlacementEvent::Rescued { room, host, from, replica_at, waited } => {
            let from = from.as_ref().map(|from| from.node_id.clone());
            let to = Some(host.node_id.clone());
            let took_ms = ms(*waited);
            let why = Some(format!("its copy is sought at {}", replica_at.node_id));
            (EventKind::Rescued, EventFacts { room: Some(room.clone()), from, to, why, took_ms, ..none })
        }
        PlacementEvent::Lost { room, from, participants } => {
            let from = Some(from.node_id.clone());
            (EventKind::Lost, EventFacts { room: Some(room.clone()), from, participants: Some(*participants), ..none })
        }
        PlacementEvent::HostFailed { host } => {
            (EventKind::HostFailed, EventFacts { to: Some(host.node_id.clone()), ..none })
        }
        PlacementEvent::NoCapacity { room, why } => {
            (EventKind::Refused, EventFacts { room: Some(room.clone()), why: Some(why.clone()), ..none })
        }
        // A draining node retries these rooms continuously. Its progress report lists them.
        PlacementEvent::NotDrained { .. }
        | PlacementEvent::NeedlessTakeover { .. }
        | PlacementEvent::EpochTooLow { .. }
        | PlacementEvent::Refused { .. }
        | PlacementEvent::Full { .. } => return None,
    })
}

fn ms(duration: Duration) -> Option<u64> {
    u64::try_from(duration.as_millis()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use starling_cluster::member::{BootId, MemberId};
    use starling_placement::{Epoch, MoveCause};

    #[test]
    fn migration_entry_contains_cause_and_phase_durations() {
        let member = |name: &str| MemberId {
            node_id: serde_json::from_value(name.into()).unwrap(),
            boot_id: BootId::after(None, 1),
        };
        let moved = PlacementEvent::Moved {
            room: "r".into(),
            from: member("a"),
            host: member("b"),
            epoch: Epoch { counter: 3, decider: member("a") },
            cause: MoveCause::Drain,
            copied: Duration::from_millis(80),
            frozen: Duration::from_millis(12),
        };

        let (kind, facts) = of_placement(&moved).expect("an entry for operators");
        assert_eq!((kind, facts.epoch, facts.took_ms), (EventKind::Moved, Some(3), Some(92)));
        assert_eq!(facts.why.as_deref(), Some("its node drains; copied in 80 ms, frozen for 12 ms"));
    }
}
