//! Answers calls about streams, also those of this node's own recorders and viewers.

use super::handover::handover;
use crate::config::DeliveryConfig;
use crate::cuts::{Ending, RunningCuts};
use crate::dependencies::Dependencies;
use parking_lot::Mutex;
use starling_cluster::member::Role;
use starling_protocol::livekit as lk;
use starling_room_logic::Plan;
use starling_runtime::clock;
use starling_streams::{StreamAnswer, StreamCall, Streams};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Time after the end of an egress in which its last uploads may succeed, and viewers can fetch its last parts.
pub(super) const FINISH_MAX: Duration = Duration::from_secs(90);
/// Longest wait for the next part, well within the timeout of a call.
const PART_WAIT: Duration = Duration::from_secs(1);
/// Time without a call of the next composing node after which the uploads of a handover end. That node is lost then, and a third one
/// uses the same names.
const HANDOVER_SILENCE_MAX: Duration = Duration::from_secs(10);

/// The streams that this node composes, and their cuts.
#[derive(Debug)]
pub(crate) struct Composer {
    pub streams: Streams,
    delivery: Arc<DeliveryConfig>,
    /// By the id of the egress.
    cuts: Mutex<BTreeMap<String, RunningCuts>>,
    /// The cuts of streams that another node continues, each with the time of that node's latest call.
    handovers: Mutex<BTreeMap<String, (RunningCuts, Instant)>>,
}

impl Composer {
    pub(crate) fn new(streams: Streams, delivery: Arc<DeliveryConfig>) -> Self {
        Self { streams, delivery, cuts: Mutex::default(), handovers: Mutex::default() }
    }

    /// Ends the streams that nobody feeds, and drops the cuts of streams that have ended.
    pub(crate) fn expire(&self) {
        self.streams.stop_unfed();
        let is_running = |id: &str| self.streams.find(id) == StreamAnswer::Running;
        self.cuts
            .lock()
            .retain(|id, cuts| cuts.ended_at().map_or_else(|| is_running(id), |at| clock::now() < at + FINISH_MAX));
        self.handovers.lock().retain(|_, (_, called_at)| clock::now() < *called_at + HANDOVER_SILENCE_MAX);
    }

    /// The number of streams that have ended here, and whose last uploads another node waits for.
    pub(crate) fn ending_streams(&self) -> usize {
        let finishing = self.cuts.lock().values().filter(|cuts| cuts.is_ending()).count();
        finishing + self.handovers.lock().values().filter(|(cuts, _)| cuts.is_ending()).count()
    }

    pub(crate) async fn answer(&self, shared: &Dependencies, id: &str, call: StreamCall) -> StreamAnswer {
        let window = || self.cuts.lock().get(id).and_then(|cuts| cuts.window.clone());
        match call {
            StreamCall::Find => self.streams.find(id),
            StreamCall::Feed { feed, urls } => {
                let mut answer = self.streams.feed(id, feed, urls);
                if let StreamAnswer::Fed { cuts, .. } = &mut answer {
                    *cuts = self.cuts.lock().get(id).map(|cuts| Box::new(cuts.status()));
                }
                answer
            }
            StreamCall::Stop => {
                self.cuts.lock().remove(id);
                self.streams.stop(id)
            }
            StreamCall::Finish => {
                let status = self.cuts.lock().get_mut(id).map(|cuts| cuts.end(Ending::Finish));
                self.streams.stop(id);
                status.map_or(StreamAnswer::Unknown, |status| StreamAnswer::Finishing(Box::new(status)))
            }
            StreamCall::CanContinue => StreamAnswer::Running,
            StreamCall::HandOver => self.hand_over(id),
            StreamCall::FindParts => window().map_or(StreamAnswer::Unknown, |_| StreamAnswer::Running),
            StreamCall::Parts { run, from } => {
                let Some(mut window) = window() else { return StreamAnswer::Unknown };
                let news = async { window.wait_for(|window| window.has_news(run, from)).await.is_ok() };
                if tokio::time::timeout(PART_WAIT, news).await == Ok(false) {
                    return StreamAnswer::Unknown;
                }
                StreamAnswer::Parts(window.borrow().update(run, from))
            }
            StreamCall::Start(egress) => self.start(shared, id, egress.read().unwrap_or_default(), None).await,
            StreamCall::Continue { egress, from } => {
                self.start(shared, id, egress.read().unwrap_or_default(), Some(&from)).await
            }
        }
    }

    fn hand_over(&self, id: &str) -> StreamAnswer {
        let running = self.cuts.lock().remove(id);
        let mut handovers = self.handovers.lock();
        handovers.extend(running.map(|cuts| (id.to_owned(), (cuts, clock::now()))));
        let answer = handovers.get_mut(id).map_or(StreamAnswer::Unknown, |(cuts, called_at)| {
            *called_at = clock::now();
            StreamAnswer::Finishing(Box::new(cuts.end(Ending::HandOver)))
        });

        self.streams.stop(id);
        answer
    }

    /// `from` is the id of the node that hands the stream over.
    async fn start(&self, shared: &Dependencies, id: &str, egress: lk::EgressInfo, from: Option<&str>) -> StreamAnswer {
        if self.handovers.lock().get(id).is_some_and(|(cuts, _)| cuts.is_ending()) {
            return StreamAnswer::Refused("it still uploads the earlier part of the stream".to_owned());
        }

        let plan = Plan::of_request(egress.request.as_ref());
        let Ok(plan @ Plan { composition: Some(composition), cuts, .. }) = &plan else {
            return StreamAnswer::Refused("this version cannot read the request".to_owned());
        };
        let Some(free) = free_millicores(shared) else {
            return StreamAnswer::Refused("it drains, or lacks the role transcode".to_owned());
        };
        if cuts.needs_default_bucket() && self.delivery.bucket.is_none() {
            return StreamAnswer::Refused("it has no bucket in egress.storage".to_owned());
        }

        let handover = from.and_then(|from| handover(shared, from, id));
        if let (Some(from), None) = (from, &handover) {
            return StreamAnswer::Refused(format!("it does not reach node {from}, which has the stream"));
        }

        let mut composition = composition.clone();
        if cuts.has_odd_interval() {
            composition.encoding.key_frame_ms.get_or_insert(1_000);
        }

        let encoding = composition.encoding;
        let is_new = self.streams.find(id) == StreamAnswer::Unknown;
        let answer = self.streams.start(id, composition, free).await;
        if answer == StreamAnswer::Running && is_new && !cuts.is_empty() {
            let cuts =
                RunningCuts::start(egress, plan, &encoding, &self.delivery, handover, || self.streams.cutter(id));
            self.cuts.lock().insert(id.to_owned(), cuts);
        }

        answer
    }
}

/// The CPU that this node's meetings leave; `None` if it takes no streams.
fn free_millicores(shared: &Dependencies) -> Option<u32> {
    let view = shared.cluster.view();
    let view = view.borrow();
    let metadata = view.members.get(&view.me.node_id)?.metadata.as_ref()?;
    let meetings = metadata.load.cpu_millicores.saturating_sub(metadata.load.recordings.stream_millicores);
    let free = metadata.capacity.cpu_millicores.saturating_sub(meetings);
    (metadata.roles.contains(&Role::Transcode) && !metadata.draining).then_some(free)
}
