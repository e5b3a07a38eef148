//! WebSockets at a node that is cut off from the others, while its clients' media have moved to their standbys.

use starling_cluster::View;
use starling_cluster::member::Fault;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// Time for load balancers to notice that this node is not ready. An earlier resume could return here.
pub const BALANCER_NOTICE: Duration = Duration::from_secs(2);
/// Pauses before each prompt. A balancer with slow checks sends some clients back to this node at first.
const PROMPT_PAUSES: [Duration; 3] = [BALANCER_NOTICE, Duration::from_secs(13), Duration::from_secs(30)];

/// Prompts the clients of this node's rooms to resume whenever it has become isolated. Ends with the cluster.
pub(super) async fn release_clients(mut view: watch::Receiver<Arc<View>>, prompt: impl Fn()) {
    let is_isolated =
        |view: &Arc<View>| view.alive(&view.me).is_some_and(|me| me.health().fault == Some(Fault::Isolated));
    while view.wait_for(is_isolated).await.is_ok() {
        for pause in PROMPT_PAUSES {
            if tokio::time::timeout(pause, view.wait_for(|view| !is_isolated(view))).await.is_ok() {
                break;
            }
            prompt();
        }
        if view.wait_for(|view| !is_isolated(view)).await.is_err() {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::overload::tests::relief::view;
    use starling_runtime::clock::now;

    #[tokio::test(start_paused = true)]
    async fn clients_are_prompted_three_times_in_each_isolation_and_not_after_it() {
        let (views, receiver) = watch::channel(Arc::new(view(&[])));
        let start = now();
        let prompts = std::cell::RefCell::new(Vec::new());

        let history = async move {
            for (is_isolated, seconds) in [(true, 1), (false, 9), (true, 90), (false, 100), (true, 5), (false, 99)] {
                let mut view = view(&[]);
                let me = view.members.get_mut(&view.me.node_id).unwrap();
                me.metadata.as_mut().unwrap().health.fault = is_isolated.then_some(Fault::Isolated);
                views.send_replace(Arc::new(view));
                tokio::time::sleep(Duration::from_secs(seconds)).await;
            }
        };
        tokio::join!(history, release_clients(receiver, || prompts.borrow_mut().push((now() - start).as_secs())));
        assert_eq!(prompts.into_inner(), [12, 25, 55, 202]);
    }
}
