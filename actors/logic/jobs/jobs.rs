//! The decisions of one node about the jobs of one service.

use crate::job::{Cause, Effect, Job, Owner, Status};
use crate::policy::Policy;
use crate::reach::Reach;
use crate::renewal::Renewal;
use starling_cluster_types::member::MemberId;
use std::collections::BTreeMap;
use std::mem::take;
use std::time::{Duration, Instant};

/// Jobs that are offered in one update, so that their handshakes do not hold each other up.
const OFFERS_AT_ONCE: usize = 5;
/// Interval at which a notice is repeated until the owner has received it.
const NOTICE_INTERVAL: Duration = Duration::from_secs(1);

/// A job that lacks an owner.
#[derive(Debug)]
struct Orphan {
    /// The epoch and member of its last claim.
    claim: Option<(u32, MemberId)>,
    since: Instant,
    /// The last start on this node.
    attempt: Option<(Cause, Instant)>,
}

/// The timers of one service. They cover only the jobs of the last update.
#[derive(Debug)]
pub struct Jobs {
    policy: Policy,
    orphans: BTreeMap<String, Orphan>,
    /// Number of offers of each job during this drain.
    offers: BTreeMap<String, usize>,
    /// Released jobs whose owner has not received the notice, with the time of the last one.
    notices: BTreeMap<String, Option<Instant>>,
    renewal: Renewal,
}

impl Jobs {
    /// No jobs yet.
    #[must_use]
    pub fn new(policy: Policy) -> Self {
        Self {
            policy,
            orphans: BTreeMap::new(),
            offers: BTreeMap::new(),
            notices: BTreeMap::new(),
            renewal: Renewal::default(),
        }
    }

    /// Takes the service's jobs, and returns the decisions in their order. A job that is left out loses its timers, so the caller lists
    /// none until it has read all records.
    pub fn update<'a>(&mut self, reach: &Reach, jobs: impl IntoIterator<Item = Job<'a>>) -> Vec<Effect> {
        let mut effects = Vec::new();
        let mut orphans = take(&mut self.orphans);
        let mut must_renew = None;
        let mut kept = Vec::new();

        for job in jobs {
            if job.owner == Owner::FirstInRank {
                let must_renew = *must_renew.get_or_insert_with(|| self.renewal.update(reach, &self.policy));
                effects.extend(self.follow_rank(reach, &job, must_renew));
                continue;
            }

            if let Some(epoch) = job.running {
                match job.owner {
                    Owner::Claim { epoch: recorded, member } if (recorded, member) > (epoch, reach.me()) => {
                        effects.push(Effect::Replaced { id: job.id.into() });
                    }
                    _ if job.status == Status::Ended => effects.push(Effect::Renew { id: job.id.into() }),
                    _ => kept.push(job.id),
                }
            }
            effects.extend(self.adopt(reach, &job, &mut orphans));
        }

        self.hand_over(reach, kept, &mut effects);
        self.notify(reach, &mut effects);
        effects
    }

    /// The time since which a job lacks an owner.
    #[must_use]
    pub fn orphaned_since(&self, id: &str) -> Option<Instant> {
        self.orphans.get(id).map(|orphan| orphan.since)
    }

    /// A node without a claim has shown that it runs a job.
    pub fn restart_wait(&mut self, id: &str) {
        self.orphans.remove(id);
    }

    /// This node has undone its work on a job that it had by rank. That may have undone the new owner's too.
    pub fn released(&mut self, id: &str) {
        self.notices.insert(id.into(), None);
    }

    /// The owner has received an [`Effect::Notify`].
    pub fn notified(&mut self, id: &str) {
        self.notices.remove(id);
    }

    /// This node has received an [`Effect::Notify`].
    pub fn receive_notice(&mut self, now: Instant) {
        self.renewal.request(now);
    }

    fn follow_rank(&self, reach: &Reach, job: &Job<'_>, must_renew: bool) -> Option<Effect> {
        let id = job.id.into();
        let is_own = job.status == Status::Open && reach.is_first(&self.policy, job.id);
        match job.running {
            None if is_own && reach.may_start_jobs(&self.policy) => {
                Some(Effect::Start { id, epoch: 0, cause: Cause::Unowned })
            }
            Some(_) if !is_own => Some(Effect::Replaced { id }),
            Some(_) if must_renew => Some(Effect::Renew { id }),
            _ => None,
        }
    }

    /// Starts a job that lacks an owner, if it is this node's turn. `earlier` has the orphans of the previous update.
    fn adopt(&mut self, reach: &Reach, job: &Job<'_>, earlier: &mut BTreeMap<String, Orphan>) -> Option<Effect> {
        let now = reach.now();
        let (cause, claim) = match job.owner {
            _ if job.status == Status::Ended => return None,
            Owner::Claim { epoch, member } => (reach.loss(&self.policy, member)?, Some((epoch, member.clone()))),
            _ => (Cause::Unowned, None),
        };

        let known = earlier.remove(job.id).filter(|known| known.claim == claim);
        let mut orphan = known.unwrap_or(Orphan { claim, since: now, attempt: None });

        // A phone that has ignored the attempt after a suspicion gets another one after the death.
        let may_try = orphan.attempt.is_none_or(|(tried, at)| tried != cause || now >= at + self.policy.retry);
        let is_due = may_try && self.delay(reach, job).is_some_and(|delay| now >= orphan.since + delay);
        if is_due {
            orphan.attempt = Some((cause, now));
        }

        let epoch = orphan.claim.as_ref().map_or(0, |(epoch, _)| epoch.saturating_add(1));
        self.orphans.insert(job.id.into(), orphan);
        is_due.then(|| Effect::Start { id: job.id.into(), epoch, cause })
    }

    /// The time for which a job has to lack an owner before this node starts it; `None` if it does not.
    fn delay(&self, reach: &Reach, job: &Job<'_>) -> Option<Duration> {
        if !reach.may_start_jobs(&self.policy) || !reach.is_candidate(&self.policy, reach.me()) {
            return None;
        }

        let wait = match job.owner {
            Owner::Claim { member, .. } if reach.is_unknown(member) => job.wait.max(self.policy.unknown_wait),
            _ => job.wait,
        };
        if job.is_local {
            return Some(wait);
        }

        let place = reach.rank(&self.policy, job.id).iter().position(|member| member == reach.me())?;
        match self.policy.stagger {
            Some(step) => Some(wait + step * u32::try_from(place).ok()?),
            None => (place == 0).then_some(wait),
        }
    }

    /// Offers the jobs in turn, each time to another successor, so that neither a job nor a node that refuses blocks the drain.
    fn hand_over(&mut self, reach: &Reach, mut ids: Vec<&str>, effects: &mut Vec<Effect>) {
        let earlier = take(&mut self.offers);
        if ids.is_empty() || !reach.should_hand_over(&self.policy, reach.me()) {
            return;
        }

        let offers_of = |id: &str| earlier.get(id).copied().unwrap_or(0);
        ids.sort_by_key(|id| offers_of(id));
        for (place, id) in ids.into_iter().enumerate() {
            let mut offers = offers_of(id);
            if place < OFFERS_AT_ONCE {
                let successor = reach.candidates(&self.policy, id).into_iter().cycle().nth(offers);
                effects.extend(successor.map(|to| Effect::HandOver { id: id.into(), to }));
                offers += 1;
            }
            self.offers.insert(id.into(), offers);
        }
    }

    fn notify(&mut self, reach: &Reach, effects: &mut Vec<Effect>) {
        let now = reach.now();
        self.notices.retain(|id, sent_at| {
            let Some(to) = reach.first(&self.policy, id).filter(|owner| owner != reach.me()) else { return false };
            if sent_at.is_none_or(|at| now >= at + NOTICE_INTERVAL) {
                *sent_at = Some(now);
                effects.push(Effect::Notify { id: id.clone(), to });
            }
            true
        });
    }
}
