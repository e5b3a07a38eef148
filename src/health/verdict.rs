//! Decides how long a fault counts, and whether the cluster can do without this node. Pure.

use super::addresses::hosts_rooms;
use starling_backoff::Backoff;
use starling_cluster::View;
use starling_cluster::member::{Fault, Health, Member};
use std::time::{Duration, Instant};

/// Time between publishing a fault and going out of service, in which nodes that fail together receive each other's faults.
const NOTICE: Duration = Duration::from_millis(200);
/// Time for which a node has to work before it returns. It doubles with each relapse: a fault within the longest time after a return.
const PROBATION: Backoff = Backoff::from_secs(10, 600);

#[derive(Clone, Copy, Debug)]
struct Outage {
    fault: Fault,
    began: Instant,
    last_seen: Instant,
}

#[derive(Debug, Default)]
pub(super) struct Verdict {
    outage: Option<Outage>,
    probation: Duration,
    returned_at: Option<Instant>,
}

impl Verdict {
    /// The health to publish, given the fault that the checks find now.
    pub(super) fn update(&mut self, found: Option<Fault>, view: &View, now: Instant) -> Health {
        match (found, self.outage) {
            // An isolated node cannot move rooms, and the return of a link needs no probation.
            (Some(Fault::Isolated), _) => return Health { fault: found, is_out_of_service: false },
            (Some(fault), Some(outage)) => self.outage = Some(Outage { fault, last_seen: now, ..outage }),
            (Some(fault), None) => {
                let is_relapse = self.returned_at.is_some_and(|at| now < at + PROBATION.max);
                self.probation = if is_relapse { PROBATION.next(self.probation) } else { PROBATION.first };
                self.outage = Some(Outage { fault, began: now, last_seen: now });
            }
            (None, Some(outage)) if now >= outage.last_seen + self.probation => {
                self.outage = None;
                self.returned_at = Some(now);
            }
            (None, _) => {}
        }

        Health {
            fault: self.outage.map(|outage| outage.fault),
            is_out_of_service: self.outage.is_some_and(|outage| now >= outage.began + NOTICE) && is_dispensable(view),
        }
    }

    /// End of the notice, while it runs.
    pub(super) fn next_deadline(&self, now: Instant) -> Option<Instant> {
        self.outage.map(|outage| outage.began + NOTICE).filter(|at| now < *at)
    }
}

/// Whether a node without a fault can do this node's work, and at most half of the nodes would be out of service. All nodes
/// rank the faulty ones alike: first those that are out of service already, then by id.
fn is_dispensable(view: &View) -> bool {
    let Some(me) = view.alive(&view.me) else { return false };
    let is_available = |member: &Member| {
        member.metadata.as_ref().is_some_and(|it| it.health.is_out_of_service || it.ready && !it.draining)
    };
    let others = || {
        view.living()
            .filter(|other| other.id != me.id && is_available(other) && (hosts_rooms(other) || !hosts_rooms(me)))
    };
    let rank = |member: &Member| (!member.health().is_out_of_service, member.id.clone());
    let ahead = others().filter(|other| other.health().fault.is_some() && rank(other) < rank(me)).count();

    others().any(|other| other.health().fault.is_none()) && (ahead + 1) * 2 <= others().count() + 1
}
