//! This node's copy of the table, and the agreement on the open meeting of a `meetingID`.

use super::download::{Download, Order};
use super::failure::Failure;
use super::meeting::{Added, Meeting, Stage, key};
use super::request::Request;
use super::signer::Signer;
use super::table::{ApplicationMeetingTable, Row};
use futures_util::future::try_join_all;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use starling_audit::AuditTrail;
use starling_backoff::Backoff;
use starling_cluster::Isolation;
use starling_cluster::member::MemberId;
use starling_jobs::policy::MEETINGS;
use starling_node::Rooms;
use starling_protocol::keys::KeyRing;
use starling_protocol::limits::Limits;
use starling_runtime::calls::Unavailable;
use starling_runtime::clock;
use starling_runtime::live_setting::LiveSetting;
use starling_runtime::node_calls::call_any_node;
use starling_runtime::requests;
use starling_runtime::service::{CallError, CallRejection, Handler, Routes, Service, Topic};
use starling_storage::GuardedClient;
use starling_tables::{ExportedTable, Registry, Version};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

const COORDINATION: Service = Service::new("coordination of BigBlueButton's meetings", Topic(0x1101)).in_json();
const CALL_TIMEOUT: Duration = Duration::from_secs(1);
/// Time in which a lost coordinator has to be replaced. Greenlight waits 10 s for an answer.
const DECISION_TIMEOUT: Duration = Duration::from_secs(8);
const BACKOFF: Backoff = Backoff::from_millis(50, 400);
/// Time for which a meeting waits for the storage. After it, the meeting goes on with the copies in all nodes' memory.
const STORAGE_WAIT: Duration = Duration::from_secs(1);

/// Settings of the service.
#[derive(Debug)]
pub struct Options {
    /// Shared secrets by application.
    pub secrets: KeyRing,
    /// API keys, the first of which signs the participants' tokens.
    pub keys: LiveSetting<KeyRing>,
    /// Limits of names.
    pub limits: LiveSetting<Limits>,
    /// `room.auto_create`.
    pub auto_create: bool,
    /// The number for dial-in, if there is one.
    pub dial_number: Option<String>,
    /// The client for addresses that applications name.
    pub client: GuardedClient,
    /// Whether the node has started without the others.
    pub isolation: Option<Isolation>,
    /// The audit trail.
    pub audit_trail: Arc<AuditTrail>,
    /// Signs the links to previews, captions and protected recordings.
    pub signer: Arc<dyn Signer>,
    /// `integrations.protect_recordings`.
    pub protects_recordings: bool,
}

/// A request to another node.
#[derive(Debug, Serialize, Deserialize)]
enum Call {
    Decide(Box<Question>),
    Download(Order),
}

requests! {
    COORDINATION;
    Call() -> Option<Meeting>;
}

/// Asks for the open meeting with a key. If there is none, the candidate becomes it.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Question {
    key: String,
    candidate: Option<Meeting>,
}

/// The meetings of all applications. Every node runs the service, also without secrets.
#[derive(Debug)]
pub struct BigBlueButton {
    pub(super) registry: Arc<Registry<ApplicationMeetingTable>>,
    pub(super) rooms: Rooms,
    pub(super) options: Options,
    /// This node's downloads, by their source.
    pub(super) downloads: Mutex<BTreeMap<String, Download>>,
    pub(super) has_new_download: Notify,
    deciding: Mutex<()>,
}

impl BigBlueButton {
    /// Starts the service, which runs for as long as its tasks.
    pub fn start(rooms: Rooms, options: Options, routes: &mut Routes, tasks: &mut JoinSet<()>) -> Arc<Self> {
        let registry = Registry::new(Arc::clone(&rooms.node().cluster), rooms.storage());
        let service = Arc::new(Self {
            registry,
            rooms,
            options,
            downloads: Mutex::default(),
            has_new_download: Notify::new(),
            deciding: Mutex::default(),
        });
        service.registry.register(routes);
        routes.add::<Call>(&service);

        let registry = Arc::clone(&service.registry);
        tasks.spawn(async move { registry.run().await });
        tasks.spawn(Arc::clone(&service).coordinate_all());
        tasks.spawn(Arc::clone(&service).download_all());
        tasks.spawn(Arc::clone(&service).forget_deleted_recordings());
        service
    }

    /// The table, for backups.
    pub fn table(&self) -> &dyn ExportedTable {
        &*self.registry
    }

    /// The node that decides about the meetings with a key.
    pub(super) fn coordinator(&self, key: &str) -> MemberId {
        let node = self.rooms.node();
        node.reach.get().first(&MEETINGS, key).unwrap_or_else(|| node.me.clone())
    }

    /// Whether this node may be on the smaller side of a partition.
    pub(super) fn may_be_cut_off(&self) -> bool {
        self.rooms.node().reach.get().in_doubt_since().is_some()
    }

    /// The protection with which a recording is first listed. Any call of `updateRecordings` has a later version.
    pub(super) fn first_protection(&self) -> Added<(Version, bool)> {
        Added(((0, 0), self.options.protects_recordings))
    }

    pub(super) fn coordinates(&self, meeting: &Meeting) -> bool {
        self.coordinator(meeting.key()) == self.rooms.node().me
    }

    pub(super) fn get(&self, id: &str) -> Option<Meeting> {
        self.registry.table().get(id).cloned()
    }

    /// The open meeting that a call names. Its creation may not have reached this node yet.
    pub(super) async fn find(&self, request: &Request) -> Result<Option<Meeting>, Failure> {
        let key = key(&request.application, request.required("meetingID")?);
        if let Some(meeting) = self.registry.table().open(&key) {
            return Ok(Some(meeting));
        }
        if let Some(meeting) = in_time(self.decision(&Question { key: key.clone(), candidate: None })).await? {
            self.registry.publish(Row::Meeting(meeting.into())).await;
        }
        Ok(self.registry.table().open(&key))
    }

    pub(super) async fn require(&self, request: &Request) -> Result<Meeting, Failure> {
        self.find(request).await?.ok_or_else(|| Failure::new("notFound", "no meeting with this meetingID is open"))
    }

    /// Opens a meeting on all nodes, unless one with its key is open. Returns the open one.
    pub(super) async fn open(&self, candidate: Meeting) -> Result<Meeting, Unavailable> {
        let question = Question { key: candidate.key().into(), candidate: Some(candidate) };
        let opening = async {
            loop {
                if let Some(mut meeting) = self.decision(&question).await {
                    // The coordinator may have missed its end.
                    self.get(&meeting.id).into_iter().for_each(|known| meeting.merge(known));
                    self.save(meeting.clone()).await;
                    if meeting.stage == Stage::Open {
                        return meeting;
                    }
                }
                sleep(BACKOFF.next(Duration::ZERO)).await;
            }
        };
        in_time(opening).await
    }

    /// Asks until the coordinator or its successor answers.
    async fn decision(&self, question: &Question) -> Option<Meeting> {
        let mut pause = Duration::ZERO;
        loop {
            if let Ok(decision) =
                self.send(&self.coordinator(&question.key), Call::Decide(question.clone().into())).await
            {
                return decision;
            }
            pause = BACKOFF.next(pause);
            sleep(pause).await;
        }
    }

    /// Returns whether a node has refused an order. One that is silent may have accepted it.
    pub(super) async fn refuses_order(&self, node: &MemberId, order: &Order) -> bool {
        let answer = self.send(node, Call::Download(order.clone())).await;
        matches!(answer, Err(CallError::Busy(_) | CallError::Unsupported { .. }))
    }

    async fn send(&self, node: &MemberId, call: Call) -> Result<Option<Meeting>, CallError> {
        call_any_node(&*self.rooms.node().cluster, self, node, call, CALL_TIMEOUT).await
    }

    fn decide(&self, question: &Question) -> Option<Meeting> {
        let _deciding = self.deciding.lock();
        let open = self.registry.table().open(&question.key);
        let add = |candidate: &Meeting| _ = self.registry.merge(vec![Row::Meeting(candidate.clone().into())]);
        open.or_else(|| question.candidate.clone().inspect(add))
    }

    /// Changes a meeting on all nodes. A failing storage does not stop a lesson.
    pub(super) async fn save(&self, meeting: Meeting) {
        let id = meeting.id.clone();
        self.registry.publish(Row::Meeting(meeting.into())).await;
        if timeout(STORAGE_WAIT, self.registry.store()).await != Ok(true) {
            tracing::warn!(meeting = id, "a change of a meeting is not stored yet");
        }
    }

    /// Changes rows on all nodes, and fails unless they are stored.
    pub(super) async fn store(&self, rows: &[Row]) -> Result<(), Unavailable> {
        self.registry.publish_all(rows).await;
        let reason = "the change is not stored yet, because the storage fails";
        self.registry.store().await.then_some(()).ok_or_else(|| Unavailable::new(reason))
    }

    /// Refuses addresses to which nodes must not connect.
    pub(super) async fn check_addresses(&self, urls: Vec<String>) -> Result<(), Failure> {
        let checks = urls.into_iter().map(|url| async move {
            let url = url::Url::parse(&url).map_err(Failure::invalid)?;
            let refused =
                |error| Failure::new("addressRefused", format!("{}: {error}", url.host_str().unwrap_or_default()));
            self.options.client.check(&url).await.map_err(refused)
        });
        try_join_all(checks).await.map(drop)
    }
}

impl Handler<Call> for BigBlueButton {
    async fn handle(&self, _: &MemberId, call: Call) -> Result<Option<Meeting>, CallRejection> {
        match call {
            Call::Decide(question) if self.registry.is_complete() => Ok(self.decide(&question)),
            Call::Decide(_) => Err(CallRejection::Busy),
            Call::Download(order) => {
                let refusal = || CallRejection::Unsupported("this node cannot store the document".into());
                self.accept_order(order).then_some(None).ok_or_else(refusal)
            }
        }
    }
}

async fn in_time<T>(decision: impl Future<Output = T>) -> Result<T, Unavailable> {
    timeout(DECISION_TIMEOUT, decision).await.map_err(|_| Unavailable::new("the meeting's node does not answer"))
}

pub(super) fn now_ms() -> i64 {
    clock::calendar().unix_ms
}
