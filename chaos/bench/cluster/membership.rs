//! The memberships of a large cluster in virtual time, and the roster of its first node.

use super::{Column, cpu_time, spread};
use starling_cluster::limits::UNLINKED_SUSPECT_AFTER;
use starling_cluster::member::{MemberId, MemberState, NodeMetadata};
use starling_cluster::membership::simulation::{Net, address, member};
use starling_cluster::membership::{Membership, MembershipChange};
use starling_cluster::roster::{Input, Roster};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

const SECOND: Duration = Duration::from_secs(1);
/// Time limit for all nodes to have exactly the living ones as members, seconds.
const AGREEMENT_SECONDS: u32 = 60;
/// Duration of the idle measurement.
const IDLE: Duration = Duration::from_secs(20);
/// The first nodes are the seeds, and are never replaced.
const SEEDS: usize = 3;
/// One in so many of the replaced nodes dies; the others leave.
const DIES_ONE_IN: usize = 10;
/// Nodes that are lost in each way, one after the other.
const LOSSES: usize = 3;

/// The simulated cluster.
pub(super) struct Cluster {
    net: Net,
    roster: Roster,
    /// Nodes that were declared dead while they were running.
    false_deaths: usize,
}

/// A node has joined.
pub(super) struct Join {
    /// Its start.
    pub(super) at: Instant,
    pub(super) member: MemberId,
    /// The other nodes, and the time at which each had the new member.
    pub(super) seen_at: BTreeMap<MemberId, Instant>,
}

impl Cluster {
    pub(super) fn start(nodes: usize) -> Result<Self, String> {
        #[expect(clippy::disallowed_methods, reason = "the start time does not matter")]
        let mut net = Net::starting_at(Instant::now(), nodes, 0.0, 1);
        net.has_pushes = true;
        net.start_all();
        let mut cluster =
            Self { net, roster: Roster::new(NodeMetadata::new(member(0, 0)), address(0)), false_deaths: 0 };
        cluster.await_agreement()?;
        Ok(cluster)
    }

    /// Replaces the oldest nodes, a fifth of the cluster at a time. That takes minutes instead of a day, so the limits
    /// on numbers have to hold without the help of those on time.
    pub(super) fn replace(&mut self, mut count: usize) -> Result<(), String> {
        while count > 0 {
            let batch = count.min(self.net.living().count() / 5);
            for node in self.net.living().skip(SEEDS).take(batch).collect::<Vec<_>>() {
                if node % DIES_ONE_IN != 0 {
                    self.net.at(node, Membership::leave);
                }
                self.net.kill(node);
            }

            self.await_agreement()?;
            for _ in 0..batch {
                self.net.add();
            }
            self.await_agreement()?;
            count -= batch;
        }

        Ok(())
    }

    pub(super) fn measure(&mut self) -> Result<Column, String> {
        self.run(70 * SECOND);
        let datagrams = self.net.datagrams;
        let bytes = self.net.bytes;
        let cpu = cpu_time(std::process::id());
        self.run(IDLE);

        let rate = |amount: f64| amount / IDLE.as_secs_f64() / self.net.living().count() as f64;
        let cpu = 100.0 * rate((cpu_time(std::process::id()) - cpu).as_secs_f64());
        let datagrams = rate((self.net.datagrams - datagrams) as f64);
        let bytes = rate((self.net.bytes - bytes) as f64);
        let ended = self.net.living().map(|node| self.net.nodes[node].membership.ended_members()).max().unwrap_or(0);
        let view = self.roster.view();
        let dead = view.members.values().filter(|member| member.state == MemberState::Dead).count();
        let listed = format!("{} living, {dead} dead, {} in all", view.living().count(), view.members.len());
        let killed = self.lose(true)?;
        let lost = self.lose(false)?;

        Ok(vec![
            ("membership of an idle node", format!("{datagrams:.1} datagrams/s, {bytes:.0} B/s, {cpu:.3} % of a core")),
            ("ended members in foca's table, at most", ended.to_string()),
            ("members in a view", listed),
            ("all nodes know of a killed process", spread(&killed)),
            ("all nodes know of a lost machine", spread(&lost)),
            ("running nodes declared dead; refused datagrams", format!("{}; {}", self.false_deaths, self.net.refused)),
        ])
    }

    /// Adds one node.
    pub(super) fn join(&mut self) -> Result<Join, String> {
        let at = self.net.now;
        let node = self.net.add();
        let member = self.net.nodes[node].membership.me().clone();
        self.net.run(5 * SECOND);
        let is_join = |change: &MembershipChange| matches!(change, MembershipChange::Up { id, .. } if *id == member);
        let joins = self.net.log.iter().filter(|(_, _, change)| is_join(change));
        let seen_at = joins.map(|(at, node, _)| (self.net.nodes[*node].membership.me().clone(), *at)).collect();
        self.await_agreement()?;
        Ok(Join { at, member, seen_at })
    }

    /// Times until all nodes know of a lost one, which is then replaced. The host of a killed process refuses links;
    /// here only one node learns of that, whereas in a real cluster all do.
    fn lose(&mut self, is_refused: bool) -> Result<Vec<Duration>, String> {
        let mut times = Vec::new();
        for node in self.net.living().skip(SEEDS).take(LOSSES).collect::<Vec<_>>() {
            let id = self.net.nodes[node].membership.me().clone();
            let began = self.net.now;
            self.net.kill(node);
            if is_refused {
                self.net.at(0, |membership, now| membership.down_hint(&id, now));
            }

            self.net.run(10 * SECOND);
            let down = MembershipChange::Down { id };
            let known: Vec<Instant> =
                self.net.log.iter().filter(|entry| entry.2 == down).map(|entry| entry.0).collect();
            let last = if known.len() == self.net.living().count() { known.last() } else { None };
            times.push(*last.ok_or_else(|| format!("only {} nodes know of a death after 10 s", known.len()))? - began);
            self.join()?;
        }

        Ok(times)
    }

    fn await_agreement(&mut self) -> Result<(), String> {
        for second in 1..=AGREEMENT_SECONDS {
            self.run(SECOND);
            if self.net.is_full() {
                return Ok(());
            }
            if u64::from(second) % UNLINKED_SUSPECT_AFTER.as_secs() == 0 {
                self.suspect_ended();
            }
        }

        Err(format!("the nodes do not agree on the members within {AGREEMENT_SECONDS} s"))
    }

    /// Does what each roster would: no link to an ended member comes up.
    fn suspect_ended(&mut self) {
        let living: Vec<_> = self.net.living().map(address).collect();
        for node in self.net.living().collect::<Vec<_>>() {
            let members = self.net.nodes[node].membership.members().map(|(_, address, _)| address);
            for ended in members.filter(|address| living.binary_search(address).is_err()).collect::<Vec<_>>() {
                self.net.at(node, |membership, now| membership.suspect(ended, now));
            }
        }
    }

    /// Advances the time, and passes the changes of the first node to its roster.
    fn run(&mut self, time: Duration) {
        self.net.run(time);
        for (at, _, change) in std::mem::take(&mut self.net.log).into_iter().filter(|(_, node, _)| *node == 0) {
            if let MembershipChange::Down { id } = &change {
                self.false_deaths +=
                    self.net.living().filter(|node| self.net.nodes[*node].membership.me() == id).count();
            }
            self.roster.handle(Input::Membership(change), at, &mut Vec::new());
        }
        self.roster.handle(Input::Tick, self.net.now, &mut Vec::new());
    }
}
