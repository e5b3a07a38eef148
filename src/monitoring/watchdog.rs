//! Watchdog of the service manager (`WatchdogSec=`): systemd restarts the node if its reports stay away. The reports
//! come from a task of the runtime, after all media workers have answered.

use crate::fd_store::notify_watchdog;
use starling_media::command::MediaCommand;
use starling_media::worker::MediaPlane;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::sleep;

/// Reports in the time that the service manager allows without one.
const REPORTS: u32 = 4;
/// Pause after a full queue of a media worker.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// Reports until the process ends. Without a watchdog it returns at once.
pub(crate) async fn run(media: MediaPlane) {
    let Some(limit) = sd_notify::watchdog_enabled() else { return };
    tracing::debug!(?limit, "the service manager expects signs of life");
    loop {
        wait_for_workers(&media).await;
        notify_watchdog();
        sleep(limit / REPORTS).await;
    }
}

/// Returns once each media worker has answered. An overloaded worker answers late, and a blocked one never.
async fn wait_for_workers(media: &MediaPlane) {
    for worker in 0..media.worker_count() {
        loop {
            let (reply, answer) = oneshot::channel();
            // A worker that panics loses its commands, and then continues.
            if media.send(worker, MediaCommand::Ping { reply }).is_ok() && answer.await.is_ok() {
                break;
            }
            sleep(RETRY_PAUSE).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;

    #[tokio::test]
    async fn no_report_while_a_media_worker_is_blocked() {
        let (media, mut commands) = MediaPlane::without_workers(2);
        let mut waiting = Box::pin(wait_for_workers(&media));
        for worker in &mut commands {
            assert!((&mut waiting).now_or_never().is_none(), "the worker has not answered");
            let Some(MediaCommand::Ping { reply }) = worker.recv().await else { panic!("no ping") };
            reply.send(()).expect("a late answer counts");
        }
        waiting.await;
    }
}
