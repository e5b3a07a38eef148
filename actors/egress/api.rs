//! Interface of the egress service: recordings on any node, for the server API and operators.

use crate::actor::{EgressActor, EgressArguments};
use crate::assist::Assistant;
use crate::composition::progress::RecordingWork;
use crate::config::{DeliveryConfig, EgressConfig};
use crate::dependencies::Dependencies;
use crate::hls::Followed;
use crate::live::Composer;
use crate::message::{EgressMessage, EgressQuery};
use crate::nodes::wire::{FilePart, ListQueue, ListWork, MarkStopped, ReadResult, Retry};
use crate::recorder::RecorderMessage;
use crate::speech::Endpoint;
use crate::speech::queue::{Claim, Queue};
use crate::speech::sessions::CaptionSessions;
use crate::store::disk::DiskStore;
use crate::store::shared::{FirstScan, read_result};
use futures_util::FutureExt;
use ractor::{Actor, ActorRef, SpawnErr};
use starling_cluster::member::RecordingLoad;
use starling_cluster::member::{Member, MemberId};
use starling_objects::Objects;
use starling_objects::{Entry, NODE_CALL_TIMEOUT};
use starling_protocol::RoomName;
use starling_protocol::livekit::EgressStatus;
use starling_room_logic::{CallRefusal, Plan, PlanError};
use starling_rooms::LocalRooms;
use starling_runtime::ThisNode;
use starling_runtime::address::AddressRefused;
use starling_runtime::calls::{Unavailable, ask, ask_within};
use starling_runtime::inspection::{ACTOR_ANSWER_TIMEOUT, InspectedActor};
use starling_runtime::live_setting::LiveSetting;
use starling_runtime::node_calls::{call_all, call_any_node, ids, other_nodes, silent};
use starling_runtime::service::{CallError, Confirmation, Handler, Request};
use starling_storage::{ObjectPart, check_host, check_url};
use starling_streams::{Streams, StreamsConfig};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use tokio::sync::watch;

/// Filter of a list; a recording must match all fields.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EgressFilter {
    /// The room's name; empty = any.
    pub room: RoomName,
    /// The recording's id.
    pub id: Option<String>,
    /// Only recordings that have not ended.
    pub active: bool,
    /// Only recordings that the catalog of objects may lack.
    pub skips_archive: bool,
}

/// Reasons for which a request is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EgressError {
    /// The request has an invalid or unsupported option.
    #[error(transparent)]
    Plan(#[from] PlanError),
    /// All tracks that the request includes are encrypted end to end.
    #[error("{0}")]
    Encrypted(String),
    /// The request names a server to which nodes must not connect.
    #[error("{destination}: {source}")]
    Address {
        /// The bucket, or the server of a stream or webhook.
        destination: String,
        /// The server's address.
        source: AddressRefused,
    },
    /// No such room.
    #[error("requested room does not exist")]
    NoRoom,
    /// No such recording.
    #[error("egress does not exist")]
    Unknown,
    /// The recording has ended.
    #[error("egress with status {status} cannot be {action}")]
    Over {
        /// LiveKit's name of the status.
        status: &'static str,
        /// Participle of the requested change, such as `paused`.
        action: &'static str,
    },
    /// The recording has not ended.
    #[error("egress with status {0} cannot be deleted")]
    Running(&'static str),
    /// The room has too many recordings.
    #[error("the room has too many recordings")]
    TooMany,
    /// The room has refused a change.
    #[error(transparent)]
    Refused(CallRefusal),
    /// The room or a node did not answer.
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
}

/// The egress service of this node, and the recordings of all nodes. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Egress {
    pub(crate) shared: Arc<Dependencies>,
    pub(crate) service: ActorRef<EgressMessage>,
    pub(crate) disk_store: Option<DiskStore>,
    /// `None` without a disk store.
    pub(crate) assistant: Option<Arc<Assistant>>,
    pub(crate) composer: Arc<Composer>,
    pub(crate) followed: Arc<Followed>,
    /// `None` without an endpoint for transcriptions.
    pub(crate) captions: Option<Arc<CaptionSessions>>,
    pub(crate) transcript_claim: Claim,
    is_hls_public: bool,
    delivery: Arc<DeliveryConfig>,
    pub(crate) first_scan: watch::Receiver<FirstScan>,
}

impl Egress {
    /// Starts the service, and connects the rooms of this node with it.
    ///
    /// # Errors
    /// [`SpawnErr`] if the recordings on the disk cannot be read.
    pub async fn start(
        config: EgressConfig,
        node: ThisNode,
        objects: Arc<Objects>,
        rooms: Arc<LocalRooms>,
        webhook_urls: LiveSetting<Vec<String>>,
    ) -> Result<Self, SpawnErr> {
        let shared = Arc::new(Dependencies::new(node, objects, rooms, webhook_urls));
        let disk_store = config.folder.clone().map(DiskStore::new);
        let delivery = Arc::new(config.delivery.clone());
        let progress = if shared.storage.shared().is_some() { FirstScan::Running } else { FirstScan::Complete };
        let (sender, first_scan) = watch::channel(progress);
        let folder = config.folder.clone().unwrap_or_else(std::env::temp_dir).join(".streams");
        let streams = StreamsConfig { allowed: delivery.allowed.clone(), video_encoder: config.video_encoder, folder };
        let composer = Arc::new(Composer::new(Streams::new(streams), Arc::clone(&delivery)));
        let is_hls_public = config.is_hls_public;
        let endpoint = config.transcription.clone().map(Endpoint::new).transpose();
        let endpoint = endpoint.map_err(|error| SpawnErr::StartupFailed(error.into()))?.map(Arc::new);
        let captions = endpoint.clone().map(CaptionSessions::new).map(Arc::new);
        let transcript_claim = Claim::default();

        if let Some((endpoint, disk)) = endpoint.zip(disk_store.clone()) {
            tokio::spawn(Queue { endpoint, disk, claim: Arc::clone(&transcript_claim) }.run(Arc::downgrade(&shared)));
        }

        let assistant = match disk_store.clone() {
            Some(disk) => Some(Assistant::new(disk, config.composition.cores, config.capture.free_bytes).await),
            None => None,
        };

        let arguments = EgressArguments {
            assistant: assistant.clone(),
            captions: captions.clone(),
            shared: Arc::clone(&shared),
            config,
            composer: Arc::clone(&composer),
            first_scan: sender,
            disk_store: disk_store.clone(),
        };

        let (service, _) = Actor::spawn(None, EgressActor, arguments).await?;
        shared.rooms.connect_egress(service.get_derived());
        Ok(Self {
            shared,
            service,
            disk_store,
            assistant,
            composer,
            followed: Arc::default(),
            captions,
            transcript_claim,
            is_hls_public,
            delivery,
            first_scan,
        })
    }

    /// Recording load of this node.
    #[must_use]
    pub fn load(&self) -> RecordingLoad {
        *self.shared.load.borrow()
    }

    /// Number of recorders that have failed since the process started.
    #[must_use]
    pub fn failed_recorders(&self) -> u64 {
        self.shared.failed_recorders.load(Ordering::Relaxed)
    }

    /// Whether viewers of HLS need no link.
    #[must_use]
    pub const fn is_hls_public(&self) -> bool {
        self.is_hls_public
    }

    /// Checks the servers that a request names, so that an application learns of a refusal before the meeting and not after it.
    ///
    /// # Errors
    /// [`EgressError::Address`], and [`EgressError::Plan`] for a file without a bucket.
    pub async fn check_destinations(&self, plan: &Plan) -> Result<(), EgressError> {
        self.delivery.check(plan)?;
        for bucket in plan.buckets() {
            let refused = |source| EgressError::Address { destination: bucket.to_string(), source };
            check_host(bucket, &self.delivery.allowed).await.map_err(refused)?;
        }

        for url in plan.streams.iter().flatten() {
            let refused = |source| EgressError::Address { destination: url.host.clone(), source };
            starling_streams::resolve(url, &self.delivery.allowed).await.map_err(refused)?;
        }

        let configured = self.shared.webhook_urls.get();
        let named = plan.webhook_urls.iter().filter(|url| !configured.contains(url));
        for url in named.filter_map(|url| reqwest::Url::parse(url).ok()).collect::<Vec<_>>() {
            let destination = format!("the webhook at {}", url.host_str().unwrap_or_default());
            let refused = |source| EgressError::Address { destination, source };
            check_url(&url, &self.delivery.allowed).await.map_err(refused)?;
        }

        Ok(())
    }

    /// Ends all recorders; returns once their logs are written.
    pub async fn shutdown(&self) {
        ask(&self.service, |reply| EgressMessage::Shutdown { reply }).await;
    }

    /// The service's actor, for operators.
    #[must_use]
    pub fn inspect(&self) -> InspectedActor {
        InspectedActor::new(&self.service, |reply| EgressMessage::Query(EgressQuery::Describe { reply }))
    }

    /// The recorders of this node by recording, for operators.
    pub async fn inspect_recorders(&self) -> Vec<(String, InspectedActor)> {
        let query = |reply| EgressMessage::Query(EgressQuery::Recorders { reply });
        let recorders = ask_within(&self.service, ACTOR_ANSWER_TIMEOUT, query).await;
        let inspect = |actor| InspectedActor::new(&actor, |reply| RecorderMessage::Describe { reply });
        recorders.unwrap_or_default().into_iter().map(|(id, actor)| (id, inspect(actor))).collect()
    }

    /// Repeats the composition or the uploads of a recording that has failed.
    ///
    /// # Errors
    /// [`EgressError`] for an unknown recording, and one that has not failed.
    pub async fn retry_recording(&self, id: &str) -> Result<(), EgressError> {
        // A node may still have the failure of a recording that another one has retried.
        let filter = EgressFilter::of_id(id);
        let status = self.recordings(&filter).await?.pop().ok_or(EgressError::Unknown)?.status();
        if status != EgressStatus::EgressFailed {
            return Err(EgressError::Over { status: status.as_str_name(), action: "retried" });
        }
        let done = self.first_answer(Retry { id: id.into() }, |answer| *answer == Confirmation::Yes);
        done.await?.map(drop).ok_or(EgressError::Unknown)
    }

    /// Marks the copies of a recording that its room has stopped, so that no node lists it as running after the host's death. A node
    /// that does not answer gets the status from the host, or ends its copy once the host is lost.
    pub async fn stop_copies(&self, id: &str) {
        let nodes = ids(self.shared.cluster.view().borrow().living());
        call_all(&nodes, |node| self.call(node, MarkStopped { id: id.into() }).map(Result::ok)).await;
    }

    /// Sends a request to any node.
    async fn call<R: Request>(&self, node: &MemberId, request: R) -> Result<R::Answer, CallError>
    where
        Self: Handler<R>,
    {
        call_any_node(&*self.shared.cluster, self, node, request, NODE_CALL_TIMEOUT).await
    }

    /// Sends a request to this node, then to one node after the other, until one can answer it.
    async fn first_answer<R: Request + Clone>(
        &self,
        request: R,
        is_good: impl Fn(&R::Answer) -> bool,
    ) -> Result<Option<R::Answer>, Unavailable>
    where
        Self: Handler<R>,
    {
        let mut failure = None;
        for node in std::iter::once(self.shared.me.clone()).chain(other_nodes(&*self.shared.cluster)) {
            match self.call(&node, request.clone()).await {
                Ok(answer) if is_good(&answer) => return Ok(Some(answer)),
                Ok(_) => {}
                Err(_) => failure = Some(silent(&node)),
            }
        }
        failure.map_or(Ok(None), Err)
    }

    /// Deletes a recording that has ended, on all living nodes. Others receive a tombstone once they return.
    ///
    /// # Errors
    /// [`EgressError`] for an unknown recording and one that has not ended, and if the bucket or a living node has not deleted it.
    pub async fn delete_recording(&self, id: &str) -> Result<(), EgressError> {
        let filter = EgressFilter::of_id(id);
        let info = self.recordings(&filter).await?.pop().ok_or(EgressError::Unknown)?;
        if info.status() < EgressStatus::EgressComplete {
            return Err(EgressError::Running(info.status().as_str_name()));
        }

        Ok(self.shared.objects.delete(vec![Entry::of_recording(&info)]).await?)
    }

    /// Reads a part of a composed file, beginning at byte `from`, from the shared store or a node. Copies with less than `size` bytes
    /// are skipped: they are damaged, or still being made.
    pub async fn read_recording(&self, id: &str, size: u64, from: u64) -> Option<ObjectPart> {
        if let Some(entry) = self.shared.objects.entry(id).filter(|entry| entry.bytes() == size && size > 0)
            && let Ok(part) = self.shared.objects.read(&entry, from).await
        {
            return Some(part);
        }

        // The file has just been composed.
        if let Some(part) = read_result(&self.shared, id, from).await.filter(|part| part.length >= size) {
            return Some(part);
        }

        let is_whole = |part: &Option<FilePart>| part.as_ref().is_some_and(|part| part.length >= size);
        let found = self.first_answer(ReadResult { id: id.into(), from }, is_whole).await;
        let FilePart { bytes, length } = found.ok().flatten().flatten()?;
        Some(ObjectPart { bytes: bytes.bytes(), length })
    }

    /// The nodes that capture or compose each recording at present, or at which it waits, by its id.
    pub async fn recording_work(&self) -> BTreeMap<String, Vec<(RecordingWork, String)>> {
        let view = Arc::clone(&self.shared.cluster.view().borrow());
        let has_queue =
            |member: &&Member| member.metadata.as_ref().is_some_and(|it| it.load.recordings.work_minutes > 0);
        let queues = ids(view.living().filter(has_queue));
        let nodes = ids(view.living());
        let (work, queued) = tokio::join!(
            call_all(&nodes, |node| self.call(node, ListWork).map(Result::ok)),
            call_all(&queues, |node| self.call(node, ListQueue).map(Result::ok)),
        );

        let mut by_recording: BTreeMap<String, Vec<(RecordingWork, String)>> = BTreeMap::new();
        for (member, recordings) in work.answered.into_iter().chain(queued.answered) {
            for (id, work) in recordings {
                by_recording.entry(id).or_default().push((work, member.node_id.to_string()));
            }
        }

        by_recording
    }
}
