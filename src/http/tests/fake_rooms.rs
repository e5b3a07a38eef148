//! Fake of the rooms.

use super::pong;
use crate::room_backend::{AcceptedSession, BoxFuture, RequestSink, RoomBackend};
use futures_util::StreamExt;
use serde_json::json;
use starling_actor_types::standing::{Participation, Standing};
use starling_cluster::messaging::ClusterHandle;
use starling_egress::{EgressError, EgressFilter, PAUSED, RecordingWork};
use starling_media::id::PeerId;
use starling_media::worker::Relocation;
use starling_meeting::method::InternalMethod;
use starling_node::{
    MovedRoom, OperatorError, ParticipantQuality, RoomAnswer, RoomCall, Transfer, TransferError, Unavailable,
};
use starling_objects::{ChatFile, FileBody, FileError, NewFile, Report};
use starling_placement::{BalanceReport, MoveRefusal};
use starling_protocol::id::NodeId;
use starling_protocol::livekit as lk;
use starling_protocol::token::Claims;
use starling_protocol::{ParticipantIdentity, RoomName};
use starling_revocation::{MeetingDates, Revocation, TooManyLinks};
use starling_room_logic::{Join, JoinError, ParticipantSnapshot, Plan, RecordingControl, RoomSnapshot, RoomsSnapshot};
use starling_rooms::{RelocateError, SessionError, SessionOutput, Successor};
use starling_runtime::blob::Blob;
use starling_runtime::journal::{EventFacts, EventKind};
use starling_storage::ObjectPart;
use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::sync::mpsc;

/// Accepts every join except for the rooms `missing` and `full`. Answers each request with a pong, but `Leave` with the
/// end of the session, `Simulate` with a session that continues elsewhere, and `SyncState` with a detached session.
#[derive(Debug, Default)]
pub(super) struct FakeRooms {
    pub(super) joins: Mutex<Vec<Join>>,
    /// The requests of operators, as their debug texts.
    pub(super) calls: Mutex<Vec<String>>,
    pub(super) room_calls: Mutex<Vec<RoomCall>>,
    pub(super) events: Mutex<Vec<EventFacts>>,
    pub(super) withdrawn: Mutex<Vec<Revocation>>,
    /// Whether detached sessions cannot be continued.
    pub(super) loses_sessions: AtomicBool,
}

#[derive(Debug)]
struct EchoSession(mpsc::Sender<SessionOutput>);

impl RequestSink for EchoSession {
    fn send(&self, request: lk::SignalRequest) -> Result<(), SessionError> {
        let output = match request.message {
            Some(lk::signal_request::Message::Leave(_)) => SessionOutput::Close,
            Some(lk::signal_request::Message::Simulate(_)) => {
                self.0
                    .try_send(SessionOutput::Signal(resume().message.unwrap().into()))
                    .map_err(|_| SessionError::Busy)?;
                SessionOutput::Close
            }
            Some(lk::signal_request::Message::SyncState(_)) => SessionOutput::HandedOver(Box::new(successor())),
            _ => SessionOutput::Signal(pong(7).message.unwrap().into()),
        };
        self.0.try_send(output).map_err(|_| SessionError::Busy)
    }
}

/// A session that was continued.
#[derive(Debug)]
struct ReattachedSession(mpsc::Sender<SessionOutput>);

impl RequestSink for ReattachedSession {
    fn send(&self, _: lk::SignalRequest) -> Result<(), SessionError> {
        self.0.try_send(SessionOutput::Signal(pong(7).message.unwrap().into())).map_err(|_| SessionError::Busy)
    }
}

/// A detached session that has handled one request.
fn successor() -> Successor {
    let host = super::alone().view().borrow().me.clone();
    let successor = json!({ "host": host, "room": "r", "sid": "PA_1", "ticket": 1, "taken": 1 });
    serde_json::from_value(successor).expect("a successor")
}

fn resume() -> lk::SignalResponse {
    let action = lk::leave_request::Action::Resume as i32;
    let leave = lk::LeaveRequest { can_reconnect: true, action, ..Default::default() };
    lk::SignalResponse { message: Some(lk::signal_response::Message::Leave(leave)) }
}

fn check_join(join: &Join) -> Result<(), JoinError> {
    match join.claims.video.room.as_str() {
        "missing" => Err(JoinError::RoomNotFound),
        "full" => Err(JoinError::RoomFull { limit: 2 }),
        _ => Ok(()),
    }
}

/// The host of the room `silent` does not answer.
fn answers(room: &RoomName) -> Result<(), Unavailable> {
    if room == "silent" { Err(Unavailable::new("the node does not answer")) } else { Ok(()) }
}

impl RoomBackend for FakeRooms {
    fn validate<'a>(&'a self, join: &'a Join) -> BoxFuture<'a, Result<(), JoinError>> {
        Box::pin(async move { check_join(join) })
    }

    fn join(&self, join: Join) -> BoxFuture<'_, Result<AcceptedSession, JoinError>> {
        Box::pin(async move {
            check_join(&join)?;
            self.joins.lock().expect("joins").push(join);
            let (sender, responses) = mpsc::channel(2_000);
            Ok(AcceptedSession {
                first: pong(1).message.unwrap().into(),
                requests: Box::new(EchoSession(sender)),
                responses,
            })
        })
    }

    fn follow_session<'a>(&'a self, _: &'a Successor) -> BoxFuture<'a, Option<AcceptedSession>> {
        Box::pin(async { None })
    }

    fn reattach_session<'a>(&'a self, _: &'a Successor) -> BoxFuture<'a, Option<AcceptedSession>> {
        let (sender, responses) = mpsc::channel(2_000);
        let admitted = AcceptedSession {
            first: pong(1).message.unwrap().into(),
            requests: Box::new(ReattachedSession(sender)),
            responses,
        };
        Box::pin(async { (!self.loses_sessions.load(Ordering::Relaxed)).then_some(admitted) })
    }

    fn node_snapshot(&self) -> BoxFuture<'_, serde_json::Value> {
        Box::pin(async { json!({"rooms": []}) })
    }

    fn cluster_rooms(&self) -> BoxFuture<'_, RoomsSnapshot> {
        Box::pin(async {
            let id = |name: &str| NodeId::try_from(name.to_owned()).expect("node id");
            let ada = ParticipantSnapshot {
                sid: "PA_1".into(),
                identity: "ada".into(),
                name: "Ada".into(),
                state: "ACTIVE".into(),
                signal_node: id("two"),
                connected: true,
                hidden: false,
                tracks: Vec::new(),
                subscriptions: Vec::new(),
                joined_at_ms: 7,
            };

            let room = RoomSnapshot {
                name: "r".into(),
                sid: "RM_1".into(),
                host: id("one"),
                epoch: 3,
                standby: None,
                exceeds_standby: false,
                worker: 0,
                participants: vec![ada],
                recordings: vec!["EG_1".into()],
            };
            RoomsSnapshot { rooms: vec![room], missing: vec![id("three")] }
        })
    }

    fn crash_room<'a>(&'a self, _: &'a RoomName) -> BoxFuture<'a, ()> {
        Box::pin(async {})
    }

    fn move_room<'a>(
        &'a self,
        room: &'a RoomName,
        to: Option<&'a str>,
    ) -> BoxFuture<'a, Result<MovedRoom, OperatorError>> {
        Box::pin(async move {
            match room.as_str() {
                "a b" => Ok(MovedRoom {
                    host: NodeId::try_from(to.unwrap_or("best").to_owned()).expect("node id"),
                    epoch: 7,
                }),
                _ => Err(MoveRefusal::NoSuchRoom.into()),
            }
        })
    }

    fn rebalance(&self, _: bool) -> BoxFuture<'_, Result<BalanceReport, Unavailable>> {
        Box::pin(async { Ok(BalanceReport { limit_percent: 15, waits: None, nodes: Vec::new(), moves: Vec::new() }) })
    }

    fn room_quality<'a>(
        &'a self,
        room: &'a RoomName,
    ) -> BoxFuture<'a, Result<Option<Vec<ParticipantQuality>>, Unavailable>> {
        Box::pin(async move { Ok((room == "r").then(Vec::new)) })
    }

    fn close_room<'a>(&'a self, room: &'a RoomName) -> BoxFuture<'a, Result<bool, Unavailable>> {
        Box::pin(async move { answers(room).map(|()| room == "a b") })
    }

    fn remove_participant<'a>(
        &'a self,
        _: &'a RoomName,
        identity: &'a ParticipantIdentity,
    ) -> BoxFuture<'a, Result<bool, Unavailable>> {
        Box::pin(async move { Ok(identity == "ada") })
    }

    fn create_room(&self, request: lk::CreateRoomRequest) -> BoxFuture<'_, Result<lk::Room, JoinError>> {
        Box::pin(async move {
            match request.name.as_str() {
                "full" => Err(JoinError::NoCapacity { why: "all nodes are full".into() }),
                _ if !request.room_preset.is_empty() => Err(JoinError::UnknownPreset { name: request.room_preset }),
                _ => Ok(lk::Room { name: request.name, metadata: request.metadata, ..Default::default() }),
            }
        })
    }

    fn list_rooms(&self, names: Vec<RoomName>) -> BoxFuture<'_, Result<Vec<lk::Room>, Unavailable>> {
        let room = |name: String| lk::Room { num_participants: u32::from(name == "busy"), name, ..Default::default() };
        Box::pin(async move { names.into_iter().map(|name| answers(&name).map(|()| room(name.into()))).collect() })
    }

    fn transfer<'a>(
        &'a self,
        from: &'a RoomName,
        _: &'a ParticipantIdentity,
        _: &'a RoomName,
        _: Transfer,
    ) -> BoxFuture<'a, Result<(), TransferError>> {
        Box::pin(async move { Ok(answers(from)?) })
    }

    fn revoke_tokens(&self, tokens: Revocation) -> BoxFuture<'_, ()> {
        self.withdrawn.lock().expect("revocations").push(tokens);
        Box::pin(async {})
    }

    fn complete_rooms(&self) -> BoxFuture<'_, Result<RoomsSnapshot, Unavailable>> {
        Box::pin(async { Ok(self.cluster_rooms().await) })
    }

    fn agents(&self) -> Option<starling_agents::Agents> {
        None
    }

    fn call_room<'a>(&'a self, room: &'a RoomName, call: RoomCall) -> BoxFuture<'a, Result<RoomAnswer, Unavailable>> {
        Box::pin(async move {
            self.room_calls.lock().expect("calls").push(call.clone());
            answers(room)?;
            Ok(match (room.as_str(), call) {
                ("r", RoomCall::MuteTrack(request)) if request.track_sid == "TR_x" => RoomAnswer::Nothing,
                ("r", RoomCall::Participant { identity }) if identity != "ada" => RoomAnswer::Nothing,
                ("class", RoomCall::Meeting { method, .. }) if method == InternalMethod::Standing => {
                    let standing = Standing { participation: Participation::Present, ..Standing::default() };
                    RoomAnswer::Meeting(starling_meeting::Reply::json(&standing))
                }
                ("class", RoomCall::Meeting { from, .. }) => RoomAnswer::Meeting(starling_meeting::Reply {
                    status: if from.is_host { 200 } else { 403 },
                    body: b"{}".to_vec().into(),
                }),
                ("r", _) => RoomAnswer::Is(Blob::from(Vec::new())),
                _ => RoomAnswer::Nothing,
            })
        })
    }

    fn record_once(&self, request: lk::egress_info::Request) -> BoxFuture<'_, Result<lk::EgressInfo, EgressError>> {
        self.record(request)
    }

    fn check_destinations(&self, _: Plan) -> BoxFuture<'_, Result<(), EgressError>> {
        Box::pin(async { Ok(()) })
    }

    fn record(&self, request: lk::egress_info::Request) -> BoxFuture<'_, Result<lk::EgressInfo, EgressError>> {
        Box::pin(async move {
            let info = lk::EgressInfo { egress_id: "EG_new".into(), request: Some(request), ..Default::default() };
            Ok(info)
        })
    }

    fn control_recording<'a>(
        &'a self,
        id: &'a str,
        order: RecordingControl,
    ) -> BoxFuture<'a, Result<lk::EgressInfo, EgressError>> {
        Box::pin(async move {
            let details = match order {
                RecordingControl::Pause => PAUSED.to_owned(),
                RecordingControl::UpdateLayout { layout } => layout,
                RecordingControl::UpdateStream(change) => format!("{change:?}"),
                RecordingControl::Resume | RecordingControl::Stop => String::new(),
            };

            match id {
                "EG_new" => Ok(lk::EgressInfo { egress_id: id.into(), details, ..Default::default() }),
                "EG_old" => Err(EgressError::Over { status: "EGRESS_COMPLETE", action: "stopped" }),
                _ => Err(EgressError::Unknown),
            }
        })
    }

    fn recording_work(&self) -> BoxFuture<'_, BTreeMap<String, Vec<(RecordingWork, String)>>> {
        let work = vec![
            (RecordingWork::Records, "one".to_owned()),
            (RecordingWork::Composes { percent: 40, left_s: Some(7) }, "two".to_owned()),
        ];
        Box::pin(async move { BTreeMap::from([("EG_old".to_owned(), work)]) })
    }

    fn retry_recording<'a>(&'a self, id: &'a str) -> BoxFuture<'a, Result<(), EgressError>> {
        Box::pin(async move { if id == "EG_old" { Ok(()) } else { Err(EgressError::Unknown) } })
    }

    fn delete_recording<'a>(&'a self, id: &'a str) -> BoxFuture<'a, Result<(), EgressError>> {
        Box::pin(async move {
            match id {
                "EG_old" => Ok(()),
                "EG_new" => Err(EgressError::Running("EGRESS_ACTIVE")),
                _ => Err(EgressError::Unknown),
            }
        })
    }

    fn recordings(&self, filter: EgressFilter) -> BoxFuture<'_, Result<Vec<lk::EgressInfo>, Unavailable>> {
        let room_name = if filter.room.is_empty() && !filter.id.is_empty() { "r".into() } else { filter.room };
        let status = if room_name == "ended" { lk::EgressStatus::EgressEnding } else { lk::EgressStatus::EgressActive };
        let request = matches!(room_name.as_str(), "recorded" | "ended").then(|| {
            let request = lk::RoomCompositeEgressRequest { room_name: room_name.to_string(), ..Default::default() };
            lk::egress_info::Request::RoomComposite(request)
        });

        let info = lk::EgressInfo {
            egress_id: "EG_old".into(),
            room_name: room_name.into(),
            request,
            status: status.into(),
            ..Default::default()
        };

        Box::pin(async move {
            answers(RoomName::from_ref(&info.room_name))
                .map(|()| if filter.id == "EG_unknown" { vec![] } else { vec![info] })
        })
    }

    fn hls_file<'a>(&'a self, _: &'a str, _: starling_egress::HlsRequest) -> BoxFuture<'a, starling_egress::HlsFile> {
        Box::pin(async { starling_egress::HlsFile::NoStream })
    }

    fn is_hls_public(&self) -> bool {
        false
    }

    fn read_recording<'a>(&'a self, id: &'a str, _: u64, from: u64) -> BoxFuture<'a, Option<ObjectPart>> {
        let rest = usize::try_from(from).ok().and_then(|from| FILE.get(from..)).unwrap_or_default();
        // Like a disk that returns few bytes at a time.
        let bytes = rest[..rest.len().min(4)].into();
        Box::pin(async move { (id == "EG_old").then_some(ObjectPart { bytes, length: FILE.len() as u64 }) })
    }

    fn store_file<'a>(&'a self, new: NewFile, body: &'a mut FileBody) -> BoxFuture<'a, Result<ChatFile, FileError>> {
        Box::pin(async move {
            let mut bytes = 0;
            while let Some(Ok(part)) = body.next().await {
                bytes += part.len() as u64;
            }
            if new.identity == "stranger" { Err(FileError::NotPermitted) } else { Ok(chat_file(&new.name, bytes)) }
        })
    }

    fn find_file<'a>(
        &'a self,
        room: &'a RoomName,
        id: &'a str,
    ) -> BoxFuture<'a, Result<Option<ChatFile>, Unavailable>> {
        Box::pin(async move { Ok((room == "r" && id == "FI_a").then(|| chat_file("Übung.html", FILE.len() as u64))) })
    }

    fn read_file<'a>(&'a self, _: &'a ChatFile, from: u64) -> BoxFuture<'a, Option<ObjectPart>> {
        self.read_recording("EG_old", 0, from)
    }

    fn node(&self) -> Option<&starling_node::Rooms> {
        None
    }

    fn report<'a>(&'a self, sid: &'a str) -> BoxFuture<'a, Result<Option<Report>, Unavailable>> {
        Box::pin(async move { Ok((sid == "RM_a").then(Report::default)) })
    }

    fn is_link_withdrawn(&self, room: &RoomName, link: &str, created_at: i64) -> bool {
        let withdrawn = self.withdrawn.lock().expect("links");
        let matches =
            |it: &Revocation| it.room == *room && (it.link == link && !link.is_empty() || created_at <= it.links_until);
        withdrawn.iter().any(matches)
    }

    fn is_token_revoked(&self, room: &RoomName, claims: &Claims) -> bool {
        let withdrawn = self.withdrawn.lock().expect("revocations");
        withdrawn.iter().any(|it| it.room == *room && it.identity == claims.sub && it.refuses(claims))
    }

    fn meeting_dates(&self, _: &RoomName) -> MeetingDates {
        MeetingDates::default()
    }

    fn links_withdrawn_until(&self, room: &RoomName) -> i64 {
        let withdrawn = self.withdrawn.lock().expect("links");
        withdrawn.iter().filter(|it| it.room == *room).map(|it| it.links_until).max().unwrap_or_default()
    }

    fn withdraw_links(&self, links: Revocation) -> BoxFuture<'_, Result<(), TooManyLinks>> {
        self.withdrawn.lock().expect("links").push(links);
        Box::pin(async { Ok(()) })
    }

    fn complete_revocations(&self) -> BoxFuture<'_, Result<(), Unavailable>> {
        Box::pin(async { Ok(()) })
    }

    fn note_link<'a>(&'a self, _: &'a RoomName, _: i64) -> BoxFuture<'a, ()> {
        Box::pin(async {})
    }

    fn store_withdrawn_links(&self) -> BoxFuture<'_, Result<(), Unavailable>> {
        Box::pin(async { Ok(()) })
    }

    fn record_event(&self, _: EventKind, facts: EventFacts) {
        self.events.lock().expect("notes").push(facts);
    }

    fn relocate<'a>(&'a self, room: &'a RoomName, worker: usize) -> BoxFuture<'a, Result<Relocation, RelocateError>> {
        Box::pin(async move {
            match (room.as_str(), worker) {
                ("r", 0) => Ok(Relocation { moved: vec![PeerId(1)], lost: Vec::new() }),
                ("r", worker) => Err(RelocateError::NoWorker { worker }),
                _ => Err(RelocateError::NoRoom),
            }
        })
    }
}

const FILE: &[u8] = b"0123456789";

fn chat_file(name: &str, bytes: u64) -> ChatFile {
    ChatFile { id: "FI_a".into(), name: name.into(), bytes }
}
