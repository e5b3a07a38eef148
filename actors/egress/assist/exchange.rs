//! A composition's use of assistants: finds the parts that they have, and gives idle nodes the parts that would come last here.

use crate::assist::assistant::possible_assistants;
use crate::assist::job::divisible_composition;
use crate::assist::{AssistCall, Assistant, Candidate, candidates};
use crate::composition::cores::Rank;
use crate::dependencies::Dependencies;
use crate::nodes::fetch_segments::fetch_file;
use crate::nodes::wire::AssistAnswer;
use futures_util::future::join_all;
use parking_lot::Mutex;
use starling_cluster::member::MemberId;
use starling_protocol::livekit as lk;
use starling_recording::compose::Resources;
use starling_runtime::blob::Blob;
use starling_runtime::clock;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;

/// Length of a recording from which assistants may have parts of it, or are worth asking.
const RECORDING_NS_MIN: i64 = 40_000_000_000;
/// Time between two rounds of requests.
const ROUND_INTERVAL: Duration = Duration::from_secs(1);
/// A composition that takes less gets no assistant, which would have to fetch the whole log first.
const RECRUIT_AFTER: Duration = Duration::from_secs(5);
/// Most assistants of a composition.
const ASSISTANTS_MAX: usize = 16;
/// Parts that an assistant is given for each of its cores, and that stay here for each core.
const PARTS_PER_CORE: usize = 4;
/// Longest part that is fetched: 30 seconds at the highest bit rate of a request.
const PART_BYTES_MAX: u64 = 512 << 20;

/// The parts that each assistant is asked for.
#[derive(Debug, Default)]
struct Assignments {
    by_node: BTreeMap<MemberId, Vec<String>>,
    /// Nodes that have refused or not answered.
    refused: BTreeSet<MemberId>,
}

impl Assignments {
    /// Gives the assistants parts from the end of `waiting`, and adds idle nodes while parts are left. The first `own` stay here.
    fn update(&mut self, waiting: &[String], own: usize, candidates: &[Candidate]) {
        self.by_node.retain(|node, _| candidates.iter().any(|candidate| candidate.node == *node));
        let open: BTreeSet<&String> = waiting.iter().collect();
        self.by_node.values_mut().for_each(|names| names.retain(|name| open.contains(name)));

        let given: BTreeSet<String> = self.by_node.values().flatten().cloned().collect();
        let mut spare = waiting.iter().skip(own).rev().filter(|name| !given.contains(*name)).peekable();
        for Candidate { node, cores, has_idle_core } in candidates {
            let may_join = *has_idle_core && !self.refused.contains(node) && self.by_node.len() < ASSISTANTS_MAX;
            if self.by_node.contains_key(node) || may_join && spare.peek().is_some() {
                let names = self.by_node.entry(node.clone()).or_default();
                names.extend(spare.by_ref().take((PARTS_PER_CORE * cores).saturating_sub(names.len())).cloned());
            }
        }
    }

    fn refuse(&mut self, node: MemberId) {
        self.by_node.remove(&node);
        self.refused.insert(node);
    }
}

#[derive(Debug, Default)]
struct Parts {
    /// Names of the parts that nothing here has begun.
    waiting: Vec<String>,
    /// The node that has each finished part.
    finished: BTreeMap<String, MemberId>,
    /// Nodes from which a part could not be fetched.
    failed: BTreeSet<MemberId>,
}

/// The resources of one composition on this node.
#[derive(Debug)]
pub(crate) struct Exchange {
    shared: Arc<Dependencies>,
    assistant: Arc<Assistant>,
    egress: lk::EgressInfo,
    runtime: Handle,
    parts: Mutex<Parts>,
}

impl Exchange {
    /// Finds the parts that were encoded early, and goes on asking assistants for as long as the result exists.
    pub(crate) async fn start(
        shared: Arc<Dependencies>,
        assistant: Arc<Assistant>,
        egress: lk::EgressInfo,
    ) -> Arc<Self> {
        let is_long =
            egress.ended_at - egress.started_at >= RECORDING_NS_MIN && divisible_composition(&egress).is_some();
        let exchange =
            Arc::new(Self { shared, assistant, egress, runtime: Handle::current(), parts: Mutex::default() });
        if !is_long {
            return exchange;
        }

        let mut holders = exchange.list(&possible_assistants(&exchange.shared)).await;
        let weak = Arc::downgrade(&exchange);
        tokio::spawn(async move {
            let recruit_at = clock::now() + RECRUIT_AFTER;
            let mut assignments = Assignments::default();
            loop {
                tokio::time::sleep(ROUND_INTERVAL).await;
                let Some(exchange) = weak.upgrade() else { return };
                // An early assistant finishes the parts that it has begun.
                holders.retain(|node| !assignments.by_node.contains_key(node));
                holders = exchange.list(&holders).await;
                if clock::now() >= recruit_at {
                    exchange.assign(&mut assignments).await;
                }
            }
        });
        exchange
    }

    /// Learns the finished parts of some nodes. Returns those that have assisted.
    async fn list(&self, nodes: &[MemberId]) -> Vec<MemberId> {
        let lists = self.assistant.list_parts(&self.shared, nodes, &self.egress.egress_id).await;
        lists.into_iter().map(|(node, names)| self.add_finished(node, names)).collect()
    }

    fn add_finished(&self, node: MemberId, names: Vec<String>) -> MemberId {
        let mut parts = self.parts.lock();
        if !parts.failed.contains(&node) {
            parts.finished.extend(names.into_iter().map(|name| (name, node.clone())));
        }
        node
    }

    async fn assign(&self, assignments: &mut Assignments) {
        let id = &self.egress.egress_id;
        let mut others = candidates(&self.shared.reach.get(), id);
        {
            let parts = self.parts.lock();
            others.retain(|other| other.node != self.shared.me && !parts.failed.contains(&other.node));
            assignments.update(&parts.waiting, PARTS_PER_CORE * self.assistant.cores.limits().ended, &others);
        }

        let request = async |node: &MemberId, parts: &[String]| {
            let call = AssistCall::Encode { egress: Blob::of(&self.egress), parts: parts.to_vec() };
            (node.clone(), self.assistant.call(&self.shared, node, id, call).await)
        };
        let requests: Vec<_> = assignments.by_node.iter().map(|(node, parts)| request(node, parts)).collect();
        for (node, answer) in join_all(requests).await {
            match answer {
                Ok(AssistAnswer::Parts(names)) => drop(self.add_finished(node, names)),
                _ => assignments.refuse(node),
            }
        }
    }

    fn copy(&self, node: &MemberId, name: &str, path: &Path) -> io::Result<()> {
        let id = &self.egress.egress_id;
        if *node == self.shared.me {
            return std::fs::hard_link(self.assistant.part_path(id, name).ok_or(io::ErrorKind::NotFound)?, path);
        }

        let read = |from| async move {
            let answer =
                self.assistant.call(&self.shared, node, id, AssistCall::Read { name: name.into(), from }).await?;
            Ok(if let AssistAnswer::Part(part) = answer { Some(part) } else { None })
        };
        let bytes = self.runtime.block_on(fetch_file(read, PART_BYTES_MAX))?;
        let fetched = path.with_extension("fetched");
        std::fs::write(&fetched, bytes)?;
        std::fs::rename(fetched, path)
    }
}

impl Resources for Exchange {
    fn cores(&self) -> usize {
        self.assistant.cores.total
    }

    fn with_core(&self, work: &mut dyn FnMut()) {
        let is_deleted = || self.shared.objects.catalog().is_deleted(&self.egress.egress_id);
        self.assistant.cores.run(Rank::Own(self.egress.ended_at), is_deleted, work);
    }

    fn exchange(&self, waiting: &[&str]) -> BTreeSet<String> {
        let mut parts = self.parts.lock();
        let waiting = waiting.iter().map(|name| (*name).to_owned());
        let (finished, open): (Vec<String>, _) = waiting.partition(|name| parts.finished.contains_key(name));
        parts.waiting = open;
        finished.into_iter().collect()
    }

    fn fetch(&self, name: &str, path: &Path) -> bool {
        let Some(node) = self.parts.lock().finished.get(name).cloned() else { return false };
        let Err(error) = self.copy(&node, name, path) else { return true };

        tracing::warn!(recording = self.egress.egress_id, %node, %error, "parts of an assistant are encoded again");
        let mut parts = self.parts.lock();
        parts.finished.retain(|_, holder| *holder != node);
        parts.failed.insert(node);
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::tests::member;

    #[test]
    fn idle_nodes_get_the_last_parts_and_those_of_a_lost_one() {
        let names = |letters: &str| letters.chars().map(String::from).collect::<Vec<_>>();
        let candidate = |name, has_idle_core| Candidate { node: member(name), cores: 1, has_idle_core };
        let given =
            |assignments: &Assignments| assignments.by_node.values().map(|names| names.concat()).collect::<Vec<_>>();

        let mut assignments = Assignments::default();
        let idle = [candidate("1", true), candidate("2", false), candidate("3", true), candidate("4", true)];
        assignments.update(&names("abcdefgh"), 2, &idle);
        assert_eq!(given(&assignments), ["hgfe", "dc"]);

        assignments.refuse(member("1"));
        assignments.update(&names("bcefg"), 1, &[candidate("1", true), candidate("3", false)]);
        assert_eq!(given(&assignments), ["cgfe"]);
    }
}
