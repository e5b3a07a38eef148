//! Finds the node that composes a stream or starts one, and feeds it. Runs as long as its recorder.

use super::composing_node::{Composer, FINISH_MAX};
use super::{FeedBuffer, StreamUpdate};
use crate::dependencies::Dependencies;
use crate::message::{EgressEvent, EgressMessage};
use crate::nodes::wire::Stream;
use crate::recorder::RecorderMessage;
use parking_lot::Mutex;
use ractor::ActorRef;
use starling_cluster::member::MemberId;
use starling_cluster::messaging::ClusterHandle;
use starling_jobs::policy::TRANSCODING;
use starling_live::{Demand, Record};
use starling_protocol::livekit as lk;
use starling_room_logic::cuts::has_cuts;
use starling_room_logic::streams::{stream_result, stream_urls};
use starling_runtime::blob::Blob;
use starling_runtime::node_calls::call_all;
use starling_runtime::stream_url::StreamUrl;
use starling_runtime::{clock, node_calls};
use starling_streams::{CutsStatus, StreamAnswer, StreamCall};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::watch;
use tokio::task::AbortHandle;

const FEED_INTERVAL: Duration = Duration::from_millis(20);
/// Time after which a living node that does not answer loses the stream.
const CALL_TIMEOUT: Duration = Duration::from_secs(3);
/// Time between two searches for a node.
const SEARCH_INTERVAL: Duration = Duration::from_secs(1);
/// Time between two checks of the last uploads.
pub(super) const FINISH_INTERVAL: Duration = Duration::from_millis(200);
/// Time after which a tile without a picture is named in the result. A key frame and a new decoder take less.
const BLANK_AFTER: Duration = Duration::from_secs(5);

/// The way from one recorder to its composing node.
#[derive(Debug)]
pub(crate) struct Link {
    pub shared: Arc<Dependencies>,
    pub composer: Arc<Composer>,
    pub service: ActorRef<EgressMessage>,
    pub id: String,
    /// The egress, with its present destinations.
    pub egress: watch::Receiver<lk::EgressInfo>,
}

/// A link's task, which ends when this is dropped.
#[derive(Debug)]
pub(crate) struct RunningLink {
    buffer: Arc<Mutex<FeedBuffer>>,
    task: AbortHandle,
}

impl RunningLink {
    pub(crate) fn push(&self, record: Record) {
        self.buffer.lock().push(record);
    }
}

impl Drop for RunningLink {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Link {
    pub(crate) fn start(mut self, recorder: ActorRef<RecorderMessage>) -> RunningLink {
        let buffer = Arc::<Mutex<FeedBuffer>>::default();
        let records = Arc::clone(&buffer);
        let task = tokio::spawn(async move {
            let mut searches = tokio::time::interval(SEARCH_INTERVAL);
            searches.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
            let mut fed = None;
            loop {
                searches.tick().await;
                match self.find_or_start(fed.as_ref()).await {
                    Ok(node) => {
                        records.lock().open(clock::calendar().unix_ms.unsigned_abs());
                        self.feed(&node, &records, &recorder).await;
                        records.lock().close();
                        fed = Some(node);
                    }
                    Err(why) => self.report(StreamUpdate::Waiting(why)),
                }
            }
        });
        RunningLink { buffer, task: task.abort_handle() }
    }

    fn report(&self, update: StreamUpdate) {
        // The egress service runs as long as the node.
        let _ = self.service.cast(EgressMessage::Event(EgressEvent::StreamUpdated { id: self.id.clone(), update }));
    }

    async fn call(&self, node: &MemberId, call: StreamCall) -> Option<StreamAnswer> {
        call_node(&self.shared, &self.composer, node, &self.id, call).await
    }

    /// The node that has the stream and can keep it, or else one that accepts it. A draining node keeps it until another one does.
    /// `fed` is the node that this link has fed last.
    async fn find_or_start(&self, fed: Option<&MemberId>) -> Result<MemberId, String> {
        let nodes = transcoders(&self.shared, &self.id);
        let answers = call_all(&nodes, |node| self.call(node, StreamCall::Find)).await;
        let running = answers.answered.iter().filter(|(_, answer)| *answer == StreamAnswer::Running);
        let mut running: Vec<&MemberId> = running.map(|(node, _)| node).collect();
        let answering = answers.answered.iter().map(|(node, _)| node);
        let mut found = running.iter().copied().find(|node| self.can_compose(node));
        let mut refusal = None;
        let mut has_started = false;
        let egress = Blob::of(&*self.egress.borrow());

        for node in answering.filter(|node| self.can_compose(node)) {
            if found.is_some() {
                break;
            }

            let needs_handover = !running.is_empty() && has_cuts(&self.egress.borrow());
            let answer = if needs_handover {
                let from = running[0].node_id.to_string();
                let answer = self.call(node, StreamCall::Continue { egress: egress.clone(), from }).await;
                if answer == Some(StreamAnswer::Running) {
                    // The new node ends the stream there.
                    running.remove(0);
                }
                answer
            } else {
                self.call(node, StreamCall::Start(egress.clone())).await
            };

            match answer {
                Some(StreamAnswer::Running) => {
                    has_started = true;
                    found = Some(node);
                }
                Some(StreamAnswer::Refused(why)) => refusal = Some(format!("node {}: {why}", node.node_id)),
                _ => {}
            }
        }

        let found = found.or(running.first().copied());
        let found =
            found.ok_or_else(|| refusal.unwrap_or_else(|| "none has the role transcode and answers".to_owned()))?;
        // A node that was slow to start has the stream, although its answer came too late.
        if has_started || fed.is_some_and(|fed| fed != found) {
            self.report(StreamUpdate::Started);
        }

        let others: Vec<MemberId> = running.into_iter().filter(|node| *node != found).cloned().collect();
        call_all(&others, |node| self.call(node, StreamCall::Stop)).await;
        Ok(found.clone())
    }

    fn can_compose(&self, node: &MemberId) -> bool {
        self.shared.reach.get().is_candidate(&TRANSCODING, node)
    }

    /// `since` has the time from which each tile is blank; `None` once it is reported.
    fn report_blank_tiles(&self, blank: &BTreeSet<String>, since: &mut BTreeMap<String, Option<Instant>>) {
        let now = clock::now();
        since.retain(|sid, _| blank.contains(sid));
        for sid in blank {
            if since.entry(sid.clone()).or_insert(Some(now)).take_if(|since| now >= *since + BLANK_AFTER).is_some() {
                self.report(StreamUpdate::Blank(sid.clone()));
            }
        }
    }

    /// Feeds a node until it has lost the stream, or should.
    async fn feed(&mut self, node: &MemberId, records: &Mutex<FeedBuffer>, recorder: &ActorRef<RecorderMessage>) {
        let mut ticks = tokio::time::interval(FEED_INTERVAL);
        let began = clock::now();
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);

        let mut urls = Vec::new();
        let mut reported = Vec::new();
        let mut demanded = Demand::default();
        let mut reported_cuts = None;
        let mut blank_since = BTreeMap::new();
        let mut late_sound_s = None;
        self.egress.mark_changed();

        while clock::now() < began + 10 * SEARCH_INTERVAL
            || !self.shared.reach.get().should_hand_over(&TRANSCODING, node)
        {
            ticks.tick().await;
            if self.egress.has_changed().unwrap_or(false) {
                urls = destinations(self.egress.borrow_and_update().clone());
            }

            let sent = urls.iter().map(|(url, was_live)| (url.reveal().as_bytes().to_vec().into(), *was_live));
            let call = StreamCall::Feed { feed: records.lock().take(), urls: sent.collect() };
            let (demand, outputs, cuts) = match self.call(node, call).await {
                Some(StreamAnswer::Fed { demand, outputs, cuts }) => (demand, outputs, cuts),
                Some(StreamAnswer::Refused(why)) => return self.report(StreamUpdate::Waiting(why)),
                _ => return,
            };

            self.report_blank_tiles(&demand.blank, &mut blank_since);
            let before_s = late_sound_s.replace(demand.late_sound_s).unwrap_or(demand.late_sound_s);
            if demand.late_sound_s > before_s {
                self.report(StreamUpdate::LateSound { seconds: demand.late_sound_s - before_s });
            }

            if demand != demanded {
                demanded = demand;
                let _ = recorder.cast(RecorderMessage::Demand(demanded.clone()));
            }

            if let Some(cuts) = cuts.filter(|cuts| reported_cuts.as_ref() != Some(cuts)) {
                reported_cuts = Some(cuts.clone());
                self.report(StreamUpdate::Cuts(cuts));
            }

            let outputs: Vec<_> = urls.iter().map(|(url, _)| url.clone()).zip(outputs).collect();
            if outputs != reported {
                self.report(StreamUpdate::Outputs {
                    earlier: std::mem::replace(&mut reported, outputs.clone()),
                    outputs,
                });
            }
        }
    }
}

/// Each URL, and whether it has been live.
fn destinations(mut egress: lk::EgressInfo) -> Vec<(StreamUrl, bool)> {
    let urls = stream_urls(&egress).unwrap_or_default().into_iter();
    urls.map(|url| (url.clone(), stream_result(&mut egress, &url).is_some_and(|it| it.started_at > 0))).collect()
}

/// The living nodes with the role `transcode`. Those without participants come first.
pub(crate) fn transcoders(shared: &Dependencies, id: &str) -> Vec<MemberId> {
    let reach = shared.reach.get();
    let view = reach.view();
    let mut nodes = reach.possible_owners(&TRANSCODING, id);
    nodes.sort_by_key(|node| {
        view.alive(node).and_then(|it| it.metadata.as_ref()).map(|it| it.load.participants > 0 || *node == view.me)
    });
    nodes
}

/// Ends a stream on whichever node has it.
pub(crate) async fn stop_everywhere(shared: Arc<Dependencies>, composer: Arc<Composer>, id: String) {
    let nodes = transcoders(&shared, &id);
    call_all(&nodes, |node| call_node(&shared, &composer, node, &id, StreamCall::Stop)).await;
}

/// Ends a stream with segments or images, and waits for their last uploads. Returns their status, if a node has them.
pub(crate) async fn finish_everywhere(shared: &Dependencies, composer: &Composer, id: &str) -> Option<Box<CutsStatus>> {
    let mut nodes = transcoders(shared, id);
    let mut status = None;
    let deadline = clock::now() + FINISH_MAX;
    while !nodes.is_empty() && clock::now() < deadline {
        let answers = call_all(&nodes, |node| call_node(shared, composer, node, id, StreamCall::Finish)).await;
        nodes = answers.silent;
        nodes.retain(|node| shared.cluster.view().borrow().alive(node).is_some());

        for (node, answer) in answers.answered {
            match answer {
                StreamAnswer::Finishing(cuts) if cuts.is_finished => return Some(cuts),
                StreamAnswer::Finishing(cuts) => status = Some(cuts),
                _ => continue,
            }
            nodes.push(node);
        }

        tokio::time::sleep(FINISH_INTERVAL).await;
    }

    status
}

/// `None` if the node does not answer in time, or dies.
pub(crate) async fn call_node(
    shared: &Dependencies,
    composer: &Composer,
    node: &MemberId,
    id: &str,
    call: StreamCall,
) -> Option<StreamAnswer> {
    if *node == shared.me {
        return Some(composer.answer(shared, id, call).await);
    }
    call_other_node(&*shared.cluster, node, id, call).await
}

pub(super) async fn call_other_node(
    cluster: &dyn ClusterHandle,
    node: &MemberId,
    id: &str,
    call: StreamCall,
) -> Option<StreamAnswer> {
    let request = Stream { id: id.to_owned(), call };
    let mut view = cluster.view();
    tokio::select! {
        answer = node_calls::call_node(cluster, node, &request, CALL_TIMEOUT) => answer.ok(),
        true = async { view.wait_for(|view| view.alive(node).is_none()).await.is_ok() } => None,
    }
}
