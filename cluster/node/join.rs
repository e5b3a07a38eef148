//! Joining: greets seeds and saved members before foca may announce this node, and goes on greeting seeds that are no
//! members. The decision in [`evaluate`] is pure.
#![expect(clippy::disallowed_methods, reason = "waits against deadlines")]

use super::duplicate_id::DuplicateId;
use super::run::Command;
use crate::config::ClusterConfig;
use crate::limits::{
    DUPLICATE_ID_RETRY_TIME, JOIN_ADDRESSES_MAX, JOIN_PAUSE_ALONE, JOIN_PAUSE_AT_START, JOIN_PAUSE_JOINED,
    JOIN_ROUND_TIMEOUT, JOIN_TIME_AFTER_WELCOME, SEED_ADDRESSES_MAX,
};
use crate::link::{GreetError, Links, Refusal, Welcome};
use crate::member::{MemberState, Problem};
use crate::metrics;
use crate::seeds::Seeds;
use crate::view::View;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;

/// The results of one round, by greeted address.
type Answers = BTreeMap<SocketAddr, Result<Welcome, GreetError>>;

/// Conclusion from the results of one round.
#[derive(Debug, PartialEq, Eq)]
enum Verdict {
    /// A node accepts this one, and no other process has its id.
    Accepted,
    /// All nodes that answered refuse this one, or another process has its id.
    Refused(GreetError),
    /// No node answered.
    NoAnswer,
}

/// The state of a node that has started without the others, so that its data may be outdated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Isolation {
    /// No seed answers, and its data directory has never been part of a cluster.
    NeverJoined,
    /// No former member answers. They may have left for good.
    MembersAway,
}

/// Greets other nodes until this one has joined, and seeds also after that.
#[derive(Debug)]
pub(super) struct Joiner {
    seeds: Seeds,
    /// Members that the previous process saved, and nodes that greeted this one while it was joining.
    saved: BTreeSet<SocketAddr>,
    links: Links,
    /// Weak, so that joining does not keep a dropped [`super::Cluster`] running.
    commands: mpsc::WeakSender<Command>,
    views: watch::Receiver<Arc<View>>,
    /// Set when another process turns out to have this node's id.
    duplicate_id: DuplicateId,
    /// Last result of each address, so that only changes are logged.
    last_results: BTreeMap<SocketAddr, String>,
    /// Advertised address of the node behind each greeted address.
    advertised: BTreeMap<SocketAddr, SocketAddr>,
    /// Addresses of members that accepted this node. foca announces this node there whenever it has no other members.
    contacts: BTreeSet<SocketAddr>,
    /// The reason why this node is alone although it has seeds.
    pub(super) problem: watch::Sender<Option<Problem>>,
}

impl Joiner {
    pub(super) fn new(
        config: &ClusterConfig,
        own: SocketAddr,
        saved: Vec<SocketAddr>,
        links: Links,
        commands: mpsc::WeakSender<Command>,
        views: watch::Receiver<Arc<View>>,
        duplicate_id: DuplicateId,
    ) -> Self {
        let own = BTreeSet::from([own, config.listen]);
        let saved = saved.into_iter().filter(|address| !own.contains(address)).take(JOIN_ADDRESSES_MAX).collect();
        Self {
            seeds: Seeds::new(&config.seeds, own),
            saved,
            links,
            commands,
            views,
            duplicate_id,
            last_results: BTreeMap::new(),
            advertised: BTreeMap::new(),
            contacts: BTreeSet::new(),
            problem: watch::Sender::new(None),
        }
    }

    /// Repeats rounds until foca has found another member, all nodes refuse this one, or `wait` is over. Nodes in
    /// `callers`, which greet this one meanwhile, are greeted like seeds, because their gossip is still ignored.
    pub(super) async fn join(
        mut self,
        wait: Duration,
        mut callers: watch::Receiver<BTreeSet<SocketAddr>>,
    ) -> Result<Self, GreetError> {
        let start = Instant::now();
        let deadline = start + wait;
        while self.is_alone() && !(self.seeds.is_empty() && self.saved.is_empty()) {
            self.saved.extend(callers.borrow_and_update().iter());
            let answers = self.run_round(true).await;
            let mut has_duplicate = false;
            match evaluate(&answers) {
                Verdict::Accepted => self.wait_for_others(JOIN_PAUSE_ALONE.min(wait)).await,
                Verdict::Refused(GreetError::DuplicateNodeId { .. }) if start.elapsed() < DUPLICATE_ID_RETRY_TIME => {
                    has_duplicate = true;
                }
                Verdict::Refused(refusal) => return Err(refusal),
                Verdict::NoAnswer => {}
            }

            if Instant::now() >= deadline && !has_duplicate {
                break;
            }

            tokio::select! {
                biased;
                () = self.wait_for_others(JOIN_PAUSE_AT_START) => {}
                Ok(()) = callers.changed() => {}
            }
        }

        if self.is_alone() && !self.seeds.is_empty() {
            tracing::warn!(waited = ?start.elapsed(), "no seed answers: this node serves alone and goes on trying to join");
        }
        self.announce(Vec::new()).await;
        Ok(self)
    }

    /// Why this node is alone, if it knows of others.
    pub(super) async fn isolation(&mut self) -> Option<Isolation> {
        let is_isolated = self.is_alone() && !self.addresses(true).await.is_empty();
        is_isolated.then_some(if self.saved.is_empty() { Isolation::NeverJoined } else { Isolation::MembersAway })
    }

    /// Goes on greeting seeds in the background until the node leaves.
    pub(super) fn continue_in_background(mut self) {
        tokio::spawn(async move {
            let mut has_joined = false;
            let mut have_others_left = false;
            while self.views.has_changed().is_ok() {
                has_joined |= !self.is_alone();
                let pause = if self.is_alone() { JOIN_PAUSE_ALONE } else { JOIN_PAUSE_JOINED };
                tokio::time::sleep(pause).await;

                let alone = self.is_alone();
                let verdict = evaluate(&self.run_round(alone).await);

                // The seeds of the last node of a cluster that has shrunk are gone for good.
                have_others_left = alone && (have_others_left || self.have_others_left());
                let is_expected = !self.is_alone() || have_others_left || !self.seeds.has_others();
                let problem = if verdict == Verdict::Accepted { Problem::NoGossip } else { Problem::NoSeed };
                self.problem.send_replace((!is_expected).then_some(problem));

                // A node that has already been a member meets a duplicate by gossip, which shows which process started
                // first.
                if !has_joined && let Verdict::Refused(GreetError::DuplicateNodeId { holder, .. }) = verdict {
                    self.duplicate_id.check_address(&self.links, holder).await;
                }
            }
        });
    }

    fn is_alone(&self) -> bool {
        self.views.borrow().living().nth(1).is_none()
    }

    fn have_others_left(&self) -> bool {
        let view = self.views.borrow();
        let has = |state| view.members.values().any(|member| member.state == state);
        has(MemberState::Left) && !has(MemberState::Dead)
    }

    async fn wait_for_others(&mut self, at_most: Duration) {
        let others = self.views.wait_for(|view| view.living().nth(1).is_some());
        // The caller checks the members itself.
        let _ = tokio::time::timeout(at_most, others).await;
    }

    /// Runs one round: greets the addresses that are no members, logs the results, and lets foca announce this node
    /// where it is accepted.
    async fn run_round(&mut self, alone: bool) -> Answers {
        let addresses = self.addresses(alone).await;
        let answers = self.greet_all(addresses).await;
        for (address, answer) in &answers {
            self.record_result(*address, answer);
        }

        if evaluate(&answers) != Verdict::Accepted {
            return answers;
        }

        let welcomes: Vec<&Welcome> = answers.values().flatten().collect();
        let to: Vec<SocketAddr> = welcomes.iter().map(|welcome| welcome.address).collect();
        let members = welcomes.iter().flat_map(|welcome| welcome.members.iter().map(|(_, address)| *address));
        for point in to.iter().copied().chain(members) {
            if self.contacts.len() < SEED_ADDRESSES_MAX {
                self.contacts.insert(point);
            }
        }

        self.announce(to).await;
        answers
    }

    /// Enables gossip and announces this node.
    async fn announce(&self, to: Vec<SocketAddr>) {
        let seeds = self.contacts.iter().copied().collect();
        if let Some(commands) = self.commands.upgrade() {
            // An error means that the cluster's task has ended, and with it this one.
            let _ = commands.send(Command::Announce { to, seeds }).await;
        }
    }

    async fn addresses(&mut self, alone: bool) -> Vec<SocketAddr> {
        let seeds = self.seeds.addresses(alone, Instant::now()).await;
        let saved = if alone { self.saved.clone() } else { BTreeSet::new() };
        let view = self.views.borrow();
        let members: BTreeSet<SocketAddr> = view.living().map(|member| member.address).collect();
        let is_member = |address: &SocketAddr| members.contains(self.advertised.get(address).unwrap_or(address));
        let mut all: Vec<SocketAddr> = seeds.iter().chain(&saved).copied().filter(|it| !is_member(it)).collect();
        all.sort();
        all.dedup();
        all.truncate(JOIN_ADDRESSES_MAX);

        all
    }

    /// Greets all addresses at once. Returns when all have answered, soon after the first acceptance, or when the
    /// round's time is over.
    async fn greet_all(&self, addresses: Vec<SocketAddr>) -> Answers {
        let mut greetings = JoinSet::new();
        for address in addresses {
            let links = self.links.clone();
            greetings.spawn(async move { (address, links.greet(address).await) });
        }

        let mut answers = Answers::new();
        let mut end = Instant::now() + JOIN_ROUND_TIMEOUT;
        while let Ok(Some(Ok((address, answer)))) = tokio::time::timeout_at(end.into(), greetings.join_next()).await {
            if answer.is_ok() {
                end = end.min(Instant::now() + JOIN_TIME_AFTER_WELCOME);
            }
            answers.insert(address, answer);
        }

        answers
    }

    /// Logs the result of a greeting if it differs from the last one of this address.
    fn record_result(&mut self, address: SocketAddr, answer: &Result<Welcome, GreetError>) {
        let text = match answer {
            Ok(welcome) => {
                self.advertised.insert(address, welcome.address);
                format!("accepted by {}", welcome.member)
            }
            Err(GreetError::ThisNode { .. }) => return self.seeds.exclude(address),
            Err(error) => {
                metrics::join_refused(label(error));
                error.to_string()
            }
        };

        if self.last_results.get(&address) != Some(&text) {
            match answer {
                Ok(_) => tracing::info!(%address, "{text}"),
                Err(error) if is_permanent(error) => tracing::error!(%address, %error, "node refuses this one"),
                Err(error) => tracing::warn!(%address, %error, "node does not answer"),
            }
        }

        // The addresses behind names change; results of addresses that are no longer greeted are discarded.
        if self.last_results.len() > JOIN_ADDRESSES_MAX * 2 {
            self.last_results.clear();
            self.advertised.clear();
        }
        self.last_results.insert(address, text);
    }
}

fn evaluate(answers: &Answers) -> Verdict {
    let refusals = || answers.values().filter_map(|answer| answer.as_ref().err()).filter(|error| is_permanent(error));
    let duplicate = refusals().find(|error| matches!(error, GreetError::DuplicateNodeId { .. }));
    if let Some(duplicate) = duplicate {
        return Verdict::Refused(duplicate.clone());
    }
    if answers.values().any(Result::is_ok) {
        return Verdict::Accepted;
    }
    refusals().next().map_or(Verdict::NoAnswer, |refusal| Verdict::Refused(refusal.clone()))
}

/// True if the error lasts until an operator changes something.
fn is_permanent(error: &GreetError) -> bool {
    match error {
        GreetError::WrongKey { .. }
        | GreetError::OtherCluster { .. }
        | GreetError::DuplicateNodeId { .. }
        | GreetError::ClockOff { .. } => true,
        GreetError::Refused { refusal, .. } => match refusal {
            Refusal::OtherCluster { .. }
            | Refusal::ProtocolVersion { .. }
            | Refusal::ClockOff { .. }
            | Refusal::DuplicateNodeId { .. } => true,
            Refusal::NotAMember | Refusal::RefuserDials => false,
        },
        GreetError::Unreachable { .. }
        | GreetError::Silent { .. }
        | GreetError::Unreadable { .. }
        | GreetError::ThisNode { .. } => false,
    }
}

fn label(error: &GreetError) -> &'static str {
    match error {
        GreetError::Unreachable { .. } => "unreachable",
        GreetError::Silent { .. } => "silent",
        GreetError::WrongKey { .. } => "wrong_key",
        GreetError::OtherCluster { .. } => "other_cluster",
        GreetError::DuplicateNodeId { .. } => "duplicate_node_id",
        GreetError::ClockOff { .. } => "clock_off",
        GreetError::Refused { .. } => "refused",
        GreetError::Unreadable { .. } => "unreadable",
        GreetError::ThisNode { .. } => "ourselves",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::member::{BootId, MemberId};

    fn address(last: u8) -> SocketAddr {
        SocketAddr::from(([10, 0, 0, last], 7_946))
    }

    fn welcome(last: u8) -> Result<Welcome, GreetError> {
        Ok(Welcome { member: member(), address: address(last), members: Vec::new() })
    }

    fn member() -> MemberId {
        let node_id = serde_json::from_value(serde_json::json!("n")).expect("a plain name is a node id");
        MemberId { node_id, boot_id: BootId::after(None, 1) }
    }

    fn evaluate_answers<const N: usize>(answers: [Result<Welcome, GreetError>; N]) -> Verdict {
        let answers = answers.into_iter().enumerate().map(|(last, answer)| (address(last as u8), answer));
        evaluate(&answers.collect())
    }

    #[test]
    fn a_refusal_counts_when_no_node_accepts() {
        let wrong_key = GreetError::WrongKey { address: address(1) };
        let unreachable = GreetError::Unreachable { address: address(2), why: String::new() };
        assert_eq!(
            evaluate_answers([Err(unreachable.clone()), Err(wrong_key.clone())]),
            Verdict::Refused(wrong_key.clone()),
            "a missing answer does not count"
        );
        assert_eq!(evaluate_answers([Err(wrong_key), welcome(3)]), Verdict::Accepted);
        assert_eq!(evaluate_answers([Err(unreachable)]), Verdict::NoAnswer);
        assert_eq!(evaluate_answers([]), Verdict::NoAnswer);
    }

    #[test]
    fn a_duplicate_node_id_outweighs_every_acceptance() {
        let duplicate = GreetError::DuplicateNodeId { node_id: member().node_id, holder: address(1) };
        assert_eq!(evaluate_answers([welcome(3), Err(duplicate.clone())]), Verdict::Refused(duplicate));
    }

    #[test]
    fn silent_and_unreadable_nodes_do_not_refuse() {
        let silent = GreetError::Silent { address: address(1) };
        let nonsense = GreetError::Unreadable { address: address(2), why: String::new() };
        assert_eq!(evaluate_answers([Err(silent), Err(nonsense)]), Verdict::NoAnswer);
    }
}
