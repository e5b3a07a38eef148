//! Interface between HTTP and the rooms, so that HTTP can be tested with rooms that fail on demand.

use starling_agents::Agents;
use starling_egress::{EgressError, EgressFilter, HlsFile, HlsRequest, RecordingWork};
use starling_media::worker::Relocation;
use starling_node::{
    MovedRoom, OperatorError, ParticipantQuality, RoomAnswer, RoomCall, Rooms, Transfer, TransferError, Unavailable,
};
use starling_objects::{ChatFile, FileBody, FileError, NewFile, Report};
use starling_placement::BalanceReport;
use starling_protocol::livekit as lk;
use starling_protocol::response::EncodedResponse;
use starling_protocol::token::Claims;
use starling_protocol::{ParticipantIdentity, RoomName};
use starling_revocation::{MeetingDates, Revocation, TooManyLinks};
use starling_room_logic::{Join, JoinError, Plan, RecordingControl, RoomsSnapshot};
use starling_rooms::{RelocateError, Session, SessionError, SessionInput, SessionOutput, Successor};
use starling_runtime::journal::{EventFacts, EventKind};
use starling_storage::ObjectPart;
use std::collections::BTreeMap;
use std::pin::Pin;
use tokio::sync::mpsc;

/// Boxed future, which methods of trait objects return.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Receives the requests of one session. Dropping it reports that the WebSocket has closed.
pub trait RequestSink: std::fmt::Debug + Send {
    /// Sends one request to the session.
    ///
    /// # Errors
    /// [`SessionError`] if too many requests wait, or the session has ended.
    fn send(&self, request: lk::SignalRequest) -> Result<(), SessionError>;

    /// Whether this node answers pings in place of the session's host.
    fn is_answered_locally(&self) -> bool {
        false
    }

    /// Whether this node is the session's host.
    fn is_on_this_node(&self) -> bool {
        false
    }
}

impl RequestSink for SessionInput {
    fn send(&self, request: lk::SignalRequest) -> Result<(), SessionError> {
        Self::send(self, request)
    }

    fn is_answered_locally(&self) -> bool {
        Self::is_answered_locally(self)
    }

    fn is_on_this_node(&self) -> bool {
        Self::is_on_this_node(self)
    }
}

/// An accepted session.
#[derive(Debug)]
pub struct AcceptedSession {
    /// First response to the client.
    pub first: EncodedResponse,
    /// Receives the requests of the client.
    pub requests: Box<dyn RequestSink>,
    /// Responses to the client.
    pub responses: mpsc::Receiver<SessionOutput>,
}

impl From<Session> for AcceptedSession {
    fn from(session: Session) -> Self {
        Self { first: session.first, requests: Box::new(session.requests), responses: session.responses }
    }
}

/// Declares each method of [`RoomBackend`] together with its implementation for [`Rooms`].
macro_rules! room_backend {
    (
        $rooms:ident;
        async { $($(#[$doc:meta])* fn $name:ident($($arg:ident: $type:ty),*) -> $output:ty = $body:expr;)* }
        $($(#[$sync_doc:meta])* fn $sync_name:ident($($sync_arg:ident: $sync_type:ty),*) -> $sync_output:ty = $sync_body:expr;)*
    ) => {
        /// Operations on rooms and nodes that HTTP needs.
        pub trait RoomBackend: std::fmt::Debug + Send + Sync {
            $($(#[$doc])* fn $name<'a>(&'a self, $($arg: $type),*) -> BoxFuture<'a, $output>;)*
            $($(#[$sync_doc])* fn $sync_name(&self, $($sync_arg: $sync_type),*) -> $sync_output;)*
        }

        impl RoomBackend for Rooms {
            $(fn $name<'a>(&'a self, $($arg: $type),*) -> BoxFuture<'a, $output> {
                let $rooms = self;
                Box::pin(async move { $body })
            })*
            $(fn $sync_name(&self, $($sync_arg: $sync_type),*) -> $sync_output {
                let $rooms = self;
                $sync_body
            })*
        }
    };
}

room_backend! {
    rooms;
    async {
        /// Checks a join without starting a session.
        fn validate(join: &'a Join) -> Result<(), JoinError> = rooms.validate(join).await;
        /// Starts or resumes a session.
        fn join(join: Join) -> Result<AcceptedSession, JoinError> = Ok(rooms.join(join).await?.into());
        /// Continues a session whose room has moved to another node; `None` if its client has to resume.
        fn follow_session(successor: &'a Successor) -> Option<AcceptedSession> =
            Some(rooms.follow_session(successor).await?.into());
        /// Continues a session that was detached from the previous process of this node; `None` if its client has to
        /// resume.
        fn reattach_session(successor: &'a Successor) -> Option<AcceptedSession> =
            Some(rooms.reattach_session(successor).await?.into());
        /// State of this node, as JSON.
        fn node_snapshot() -> serde_json::Value = serde_json::to_value(rooms.snapshot().await).unwrap_or_default();
        /// Rooms of the whole cluster at this moment, for a view that is refreshed.
        fn cluster_rooms() -> RoomsSnapshot = rooms.cluster_rooms().await;
        /// Rooms of the whole cluster, after waiting for those that are moving or have lost their host.
        fn complete_rooms() -> Result<RoomsSnapshot, Unavailable> = rooms.complete_rooms().await;
        /// Makes the actor of a room panic, if test switches are on.
        fn crash_room(room: &'a RoomName) -> () = rooms.crash_room(room).await;
        /// Moves a room to the given node, or to the best one.
        fn move_room(room: &'a RoomName, to: Option<&'a str>) -> Result<MovedRoom, OperatorError> =
            rooms.move_room(room, to).await;
        /// Evens out the loads of the nodes, or lists the moves that would.
        fn rebalance(is_preview: bool) -> Result<BalanceReport, Unavailable> = rooms.rebalance(is_preview).await;
        /// Media quality of the participants of a room.
        fn room_quality(room: &'a RoomName) -> Result<Option<Vec<ParticipantQuality>>, Unavailable> =
            Ok(match rooms.call(room, RoomCall::Quality).await? {
                RoomAnswer::Quality(participants) => Some(participants),
                _ => None,
            });
        /// Closes a room; returns whether it existed.
        fn close_room(room: &'a RoomName) -> Result<bool, Unavailable> = rooms.delete_room(room).await;
        /// Removes a participant from a room; returns whether the participant was there.
        fn remove_participant(room: &'a RoomName, identity: &'a ParticipantIdentity) -> Result<bool, Unavailable> =
            rooms.remove_participant(room, identity).await;
        /// Creates a room, or changes the settings of an existing one.
        fn create_room(request: lk::CreateRoomRequest) -> Result<lk::Room, JoinError> =
            rooms.create_room(request).await;
        /// Rooms of the cluster with these names, or all.
        fn list_rooms(names: Vec<RoomName>) -> Result<Vec<lk::Room>, Unavailable> = rooms.list_rooms(names).await;
        /// Makes a call of the server API at the host of a room.
        fn call_room(room: &'a RoomName, call: RoomCall) -> Result<RoomAnswer, Unavailable> = rooms.call(room, call).await;
        /// Moves or forwards a participant to another room.
        fn transfer(from: &'a RoomName, identity: &'a ParticipantIdentity, to: &'a RoomName, how: Transfer) -> Result<(), TransferError> =
            rooms.transfer(from, identity, to, how).await;
        /// Revokes tokens on every node.
        fn revoke_tokens(tokens: Revocation) -> () = rooms.revocations().revoke(vec![tokens]).await;
        /// Checks the servers and buckets that a recording would use.
        fn check_destinations(plan: Plan) -> Result<(), EgressError> = rooms.egress().check_destinations(&plan).await;
        /// Starts a recording.
        fn record(request: lk::egress_info::Request) -> Result<lk::EgressInfo, EgressError> =
            rooms.record(request).await;
        /// Starts a recording, unless one of the same request is running.
        fn record_once(request: lk::egress_info::Request) -> Result<lk::EgressInfo, EgressError> =
            rooms.record_once(request).await;
        /// Stops, pauses, resumes or rearranges a recording.
        fn control_recording(id: &'a str, order: RecordingControl) -> Result<lk::EgressInfo, EgressError> =
            rooms.control_recording(id, order).await;
        /// Nodes that capture and compose each recording.
        fn recording_work() -> BTreeMap<String, Vec<(RecordingWork, String)>> = rooms.egress().recording_work().await;
        /// Composes a recording again after its composition has failed.
        fn retry_recording(id: &'a str) -> Result<(), EgressError> = rooms.egress().retry_recording(id).await;
        /// Deletes a finished recording.
        fn delete_recording(id: &'a str) -> Result<(), EgressError> = rooms.egress().delete_recording(id).await;
        /// Recordings of the cluster.
        fn recordings(filter: EgressFilter) -> Result<Vec<lk::EgressInfo>, Unavailable> =
            rooms.recordings(&filter).await;
        /// Part of the file of a recording, from an offset on.
        fn read_recording(id: &'a str, size: u64, from: u64) -> Option<ObjectPart> =
            rooms.egress().read_recording(id, size, from).await;
        /// A playlist or a media file of a live stream.
        fn hls_file(id: &'a str, request: HlsRequest) -> HlsFile = rooms.egress().hls_file(id, request).await;
        /// Stores a chat file for a room.
        fn store_file(new: NewFile, body: &'a mut FileBody) -> Result<ChatFile, FileError> =
            rooms.store_file(new, body).await;
        /// Finds a chat file of a room.
        fn find_file(room: &'a RoomName, id: &'a str) -> Result<Option<ChatFile>, Unavailable> =
            rooms.objects().find_file(room, id).await;
        /// Part of a chat file, from an offset on.
        fn read_file(file: &'a ChatFile, from: u64) -> Option<ObjectPart> = rooms.objects().read_file(file, from).await;
        /// Report of one room.
        fn report(sid: &'a str) -> Result<Option<Report>, Unavailable> = rooms.objects().report(sid).await;
        /// Withdraws meeting links on every node.
        fn withdraw_links(links: Revocation) -> Result<(), TooManyLinks> = rooms.revocations().withdraw(links).await;
        /// Waits until this node knows all withdrawn links.
        fn complete_revocations() -> Result<(), Unavailable> = rooms.revocations().complete().await;
        /// Tells every node the date of a new meeting link.
        fn note_link(room: &'a RoomName, created_at: i64) -> () =
            rooms.revocations().revoke(vec![Revocation::noting_link(room, created_at)]).await;
        /// Waits until the withdrawn links are stored.
        fn store_withdrawn_links() -> Result<(), Unavailable> = rooms.store_withdrawn_links().await;
        /// Moves the media of a room to another worker.
        fn relocate(room: &'a RoomName, worker: usize) -> Result<Relocation, RelocateError> =
            rooms.relocate(room, worker).await;
    }
    /// Whether viewers of HLS need no link.
    fn is_hls_public() -> bool = rooms.egress().is_hls_public();
    /// All services of this node, for its stored data.
    fn node() -> Option<&Rooms> = Some(rooms);
    /// The agent service of this node.
    fn agents() -> Option<Agents> = Some(rooms.agents().clone());
    /// Whether a meeting link was withdrawn: this one, or those of its room that were created by that time.
    fn is_link_withdrawn(room: &RoomName, link: &str, created_at: i64) -> bool =
        rooms.revocations().withdraws(room, link, created_at);
    /// Whether a token is revoked in this room: its own, or the main room of its breakout room.
    fn is_token_revoked(room: &RoomName, claims: &Claims) -> bool = rooms.revocations().refuses_in(room, claims);
    /// The issue times up to which a room's tokens of the meeting page have ended.
    fn meeting_dates(room: &RoomName) -> MeetingDates = rooms.revocations().meeting_dates(room);
    /// Unix time up to which the meeting links of a room are withdrawn; 0 = none.
    fn links_withdrawn_until(room: &RoomName) -> i64 = rooms.revocations().links_until(room);
    /// Records an event in this node's journal.
    fn record_event(kind: EventKind, facts: EventFacts) -> () = rooms.journal().record(kind, facts);
}
