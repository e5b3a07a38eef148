//! Calls from a service of this node to the same service of another node.

use crate::calls::{CALL_TIMEOUT, REQUEST_WAIT_MAX, Unavailable};
use crate::encoding;
use bytes::Bytes;
use futures_util::future::join_all;
use serde::Serialize;
use serde::de::DeserializeOwned;
use starling_cluster::member::{Member, MemberId};
use starling_cluster::messaging::{ClusterHandle, Topic, Unreadable};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;

/// Topic of all calls between services, and of relayed sessions. `relay::wire::Call` in `actors/node` lists the calls.
pub const RELAY: Topic = Topic(0x0200);

/// Pause before a call that has failed is sent again.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// All other living nodes.
pub fn other_nodes(cluster: &dyn ClusterHandle) -> Vec<MemberId> {
    let view = Arc::clone(&cluster.view().borrow());
    ids(view.living().filter(|member| member.id != view.me))
}

/// The result of [`call_all`], in the order of the nodes.
#[derive(Clone, Debug)]
pub struct Answers<A> {
    /// The nodes that have answered.
    pub answered: Vec<(MemberId, A)>,
    /// The others.
    pub silent: Vec<MemberId>,
}

impl<A> Answers<A> {
    /// Ids of the silent nodes, for operators.
    #[must_use]
    pub fn missing(&self) -> Vec<String> {
        self.silent.iter().map(|node| node.node_id.to_string()).collect()
    }
}

/// Calls nodes at the same time. `call` has its own time limit, and returns `None` without a usable answer.
pub async fn call_all<'a, A, F: Future<Output = Option<A>>>(
    nodes: &'a [MemberId],
    call: impl FnMut(&'a MemberId) -> F,
) -> Answers<A> {
    let calls: Vec<F> = nodes.iter().map(call).collect();
    let results = join_all(calls).await;
    let mut answers = Answers { answered: Vec::new(), silent: Vec::new() };
    for (node, result) in nodes.iter().cloned().zip(results) {
        match result {
            Some(answer) => answers.answered.push((node, answer)),
            None => answers.silent.push(node),
        }
    }

    answers
}

/// The ids of members.
pub fn ids<'a>(members: impl IntoIterator<Item = &'a Member>) -> Vec<MemberId> {
    members.into_iter().map(|member| member.id.clone()).collect()
}

/// Calls a service of another node; `None` if it does not answer in time.
pub async fn call_node<A: DeserializeOwned>(
    cluster: &dyn ClusterHandle,
    node: &MemberId,
    call: &impl Serialize,
    timeout: Duration,
) -> Option<A> {
    let body = encoding::encode(call).ok()?;
    let answer = cluster.call(node, RELAY, body, timeout).await;
    let answer = answer.inspect_err(|error| tracing::debug!(%node, %error, "a call to another node failed")).ok()?;
    encoding::decode(&answer).ok()
}

/// Repeats a call that changes nothing until the node answers; `None` once the node is dead.
///
/// # Errors
/// [`Unavailable`] if the node stays alive and silent for [`REQUEST_WAIT_MAX`].
pub async fn call_living_node<A: DeserializeOwned>(
    cluster: &dyn ClusterHandle,
    node: &MemberId,
    call: &(impl Serialize + Sync),
) -> Result<Option<A>, Unavailable> {
    let answered = async {
        loop {
            if let Some(answer) = call_node(cluster, node, call, CALL_TIMEOUT).await {
                return answer;
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    };

    let mut view = cluster.view();
    let died = async { view.wait_for(|view| view.alive(node).is_none()).await.is_ok() };
    tokio::select! {
        biased;
        answer = answered => Ok(Some(answer)),
        true = died => Ok(None),
        () = tokio::time::sleep(REQUEST_WAIT_MAX) => Err(silent(node)),
    }
}

/// The error of a request that needs a node which does not answer.
#[must_use]
pub fn silent(node: &MemberId) -> Unavailable {
    Unavailable::new(format!("node {} does not answer", node.node_id))
}

/// Receives the answer to a call.
pub type Reply = oneshot::Sender<Result<Bytes, Unreadable>>;

/// Sends an answer, unless the caller has stopped waiting.
pub fn answer(reply: Option<Reply>, body: Result<Bytes, Unreadable>) {
    if let Some(reply) = reply {
        let _ = reply.send(body);
    }
}

/// Counts a message of another node that is not handled.
pub fn count_dropped(reason: &'static str) {
    metrics::counter!("starling_relay_messages_dropped_total", "reason" => reason).increment(1);
}
