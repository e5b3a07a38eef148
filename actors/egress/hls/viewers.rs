//! Answers viewers from this node's copy of a window. One task for each watched stream keeps the copy up to date.

use super::files::{HlsFile, HlsRequest};
use super::window::Window;
use crate::api::{Egress, EgressFilter};
use crate::live::{call_node, transcoders};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use parking_lot::Mutex;
use starling_cluster::member::MemberId;
use starling_protocol::livekit::EgressStatus;
use starling_runtime::clock;
use starling_streams::{HlsUpdate, StreamAnswer, StreamCall};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// Streams that one node copies at a time.
const FOLLOWED_MAX: usize = 128;
/// Time without a request, or since the end of the stream, after which a copy is dropped.
const UNWATCHED_MAX: Duration = Duration::from_secs(30);
/// Longest wait of a request: three default segments, as HLS asks.
const REQUEST_WAIT: Duration = Duration::from_secs(6);
/// Time between two searches for the node that continues a stream.
const SEARCH_INTERVAL: Duration = Duration::from_millis(500);

/// The copies of this node by the id of their egress, each with the time of its last request.
#[derive(Debug, Default)]
pub(crate) struct Followed(Mutex<BTreeMap<String, (watch::Receiver<Window>, Instant)>>);

impl Followed {
    fn is_watched(&self, id: &str) -> bool {
        self.0.lock().get(id).is_some_and(|(_, requested_at)| clock::now() < *requested_at + UNWATCHED_MAX)
    }
}

impl Egress {
    /// A file of a stream's HLS. Waits a few seconds for one that is about to come.
    pub async fn hls_file(&self, id: &str, request: HlsRequest) -> HlsFile {
        let Some(mut window) = self.followed_window(id) else { return HlsFile::NoStream };
        let waiting = async {
            loop {
                let file = request.answer(&window.borrow_and_update());
                if file != HlsFile::Pending {
                    return file;
                }
                if window.changed().await.is_err() {
                    return HlsFile::NoStream;
                }
            }
        };
        tokio::time::timeout(REQUEST_WAIT, waiting).await.unwrap_or(HlsFile::Pending)
    }

    fn followed_window(&self, id: &str) -> Option<watch::Receiver<Window>> {
        let mut followed = self.followed.0.lock();
        if let Some((window, requested_at)) = followed.get_mut(id) {
            *requested_at = clock::now();
            return Some(window.clone());
        }
        if followed.len() >= FOLLOWED_MAX {
            return None;
        }

        let (sender, window) = watch::channel(Window::default());
        let egress = self.clone();
        let id = id.to_owned();
        followed.insert(id.clone(), (window.clone(), clock::now()));
        tokio::spawn(async move {
            egress.follow(&id, &sender).await;
            egress.followed.0.lock().remove(&id);
        });

        Some(window)
    }

    /// Copies parts while the stream has viewers here. Returns at once if no node has ever had it.
    async fn follow(&self, id: &str, window: &watch::Sender<Window>) {
        let mut source = None;
        let mut was_found = false;
        while self.followed.is_watched(id) {
            if window.borrow().is_ended {
                return tokio::time::sleep(UNWATCHED_MAX).await;
            } else if let Some(node) = &source {
                if self.copy_parts(id, node, window).await.is_none() {
                    source = None;
                    tokio::time::sleep(SEARCH_INTERVAL).await;
                }
            } else if let Some(node) = self.find_source(id).await {
                source = Some(node);
                was_found = true;
            } else if !was_found {
                return;
            } else if self.is_over(id).await {
                window.send_modify(|window| window.is_ended = true);
            } else {
                tokio::time::sleep(SEARCH_INTERVAL).await;
            }
        }
    }

    /// Viewers get the parts only once the copy has caught up, since a player would otherwise start far behind.
    async fn copy_parts(&self, id: &str, node: &MemberId, window: &watch::Sender<Window>) -> Option<()> {
        let (mut run, mut from) = {
            let window = window.borrow();
            (window.run.id, window.next_number())
        };

        let mut updates: Vec<HlsUpdate> = Vec::new();
        // A link that is slower than the stream never catches up.
        while updates.last().is_none_or(|update| update.has_more) && updates.len() < 64 {
            let answer = call_node(&self.shared, &self.composer, node, id, StreamCall::Parts { run, from }).await;
            let Some(StreamAnswer::Parts(update)) = answer else { return None };
            (run, from) = update.parts.last().map_or((run, from), |last| (update.run.id, last.number + 1));
            updates.push(update);
        }

        window.send_modify(|window| updates.into_iter().for_each(|update| window.apply(update)));
        Some(())
    }

    async fn find_source(&self, id: &str) -> Option<MemberId> {
        let ask = |node: MemberId| async move {
            let answer = call_node(&self.shared, &self.composer, &node, id, StreamCall::FindParts).await;
            (answer == Some(StreamAnswer::Running)).then_some(node)
        };

        let mut answers: FuturesUnordered<_> = transcoders(&self.shared, id).into_iter().map(ask).collect();
        while let Some(answer) = answers.next().await {
            if answer.is_some() {
                return answer;
            }
        }

        None
    }

    async fn is_over(&self, id: &str) -> bool {
        let found = self.recordings(&EgressFilter::of_id(id)).await;
        found.is_ok_and(|found| found.first().is_some_and(|info| info.status() >= EgressStatus::EgressEnding))
    }
}
