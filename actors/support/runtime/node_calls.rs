//! Calls from a service of this node to the same service of another node.

use crate::calls::{CALL_TIMEOUT, REQUEST_WAIT_MAX, Unavailable};
use crate::encoding::WireError;
use crate::service::{Handler, Request, decode_answer, encode_request};
use futures_util::future::join_all;
use starling_cluster::member::{Member, MemberId};
use starling_cluster::messaging::{CallError, ClusterHandle};
use std::sync::Arc;
use std::time::Duration;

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

/// Sends a request to another node.
///
/// # Errors
/// [`CallError`] if there is no answer.
pub async fn call_node<R: Request>(
    cluster: &dyn ClusterHandle,
    node: &MemberId,
    request: &R,
    timeout: Duration,
) -> Result<R::Answer, CallError> {
    let unsupported = |error: WireError| CallError::Unsupported { to: node.clone(), why: error.to_string() };
    let body = encode_request(request).map_err(unsupported)?;
    let answer = cluster.call(node, R::SERVICE.topic, body, timeout).await;
    let answer = answer.and_then(|answer| decode_answer::<R>(&answer).map_err(unsupported));
    answer.inspect_err(|error| log_failure(R::SERVICE.name, R::NAME, error))
}

fn log_failure(service: &str, request: Option<&str>, error: &CallError) {
    tracing::debug!(service, request, %error, "a call to another node failed");
}

/// Sends a request to any node. At this node, `own` answers it, without the time limit.
///
/// # Errors
/// As [`call_node`].
pub async fn call_any_node<R: Request>(
    cluster: &dyn ClusterHandle,
    own: &impl Handler<R>,
    node: &MemberId,
    request: R,
    timeout: Duration,
) -> Result<R::Answer, CallError> {
    let is_own = cluster.view().borrow().me == *node;
    if is_own {
        return own.handle(node, request).await.map_err(|rejection| rejection.into_error(node));
    }
    call_node(cluster, node, &request, timeout).await
}

/// Repeats a call that changes nothing until the node answers; `None` once the node is dead.
///
/// # Errors
/// [`Unavailable`] if the node stays alive and silent for [`REQUEST_WAIT_MAX`].
pub async fn call_living_node<R: Request>(
    cluster: &dyn ClusterHandle,
    node: &MemberId,
    request: &R,
) -> Result<Option<R::Answer>, Unavailable> {
    let answered = async {
        loop {
            if let Ok(answer) = call_node(cluster, node, request, CALL_TIMEOUT).await {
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
