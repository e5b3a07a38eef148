//! The thread of the cluster's task. Heartbeats and foca's probes must not wait behind the work of an overloaded runtime.

use super::error::JoinError;
use super::run::{Parts, Runner};
use crate::view::View;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::UdpSocket;
use tokio::runtime::{Builder, Handle};
use tokio::sync::{oneshot, watch};
use tokio::time::{sleep, timeout};

/// Interval at which the thread checks that the node's runtime runs tasks.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// A runtime that runs no task for this long hangs. The thread then falls silent too, so that other nodes take over.
const HANG_TIMEOUT: Duration = Duration::from_secs(3);

/// Starts the task; returns its views. The thread ends with the task, or with the node's runtime.
pub(super) async fn start(parts: Parts) -> Result<watch::Receiver<Arc<View>>, JoinError> {
    let listen = parts.address;
    let node = Handle::current();
    let failed = move |error| JoinError::Port { listen, error };
    let (started, views) = oneshot::channel();

    let prepare = move |mut parts: Parts| {
        let runtime = Builder::new_current_thread().enable_all().build().map_err(failed)?;
        let _entered = runtime.enter();
        parts.udp = parts.udp.into_std().and_then(UdpSocket::from_std).map_err(failed)?;
        Ok((Runner::new(parts)?, runtime))
    };

    let run = move || match prepare(parts) {
        Ok((runner, runtime)) => {
            let _ = started.send(Ok(runner.views()));
            runtime.block_on(run_beside(runner, node));
        }
        Err(error) => drop(started.send(Err(error))),
    };
    std::thread::Builder::new().name("cluster".into()).spawn(run).map_err(failed)?;

    views.await.map_err(|error| failed(std::io::Error::other(error)))?
}

async fn run_beside(runner: Runner, node: Handle) {
    let mut task = std::pin::pin!(runner.run());
    loop {
        let mut check = node.spawn(async { sleep(CHECK_INTERVAL).await });
        let checked = tokio::select! {
            () = &mut task => return,
            checked = timeout(CHECK_INTERVAL + HANG_TIMEOUT, &mut check) => checked,
        };
        let has_ended = match checked {
            Ok(result) => result.is_err(),
            Err(_) => check.await.is_err(),
        };
        if has_ended {
            return;
        }
    }
}
