//! The signal node's side of relayed sessions: this node has the WebSocket, another one has the room.

use crate::joins::OpenError;
use crate::relay::join_route::RetryReason;
use crate::relay::pump::{PumpEnd, QueueItem, pump};
use crate::relay::session_table::Arrival;
use crate::relay::wire::{Attach, Cast, Open, OpenAnswer, Validate};
use crate::relay::wire_join::WireJoin;
use crate::relay::{Client, Relay};
use starling_cluster::member::MemberId;
use starling_cluster::messaging::{CallError, CastError};
use starling_placement::Located;
use starling_protocol::RoomName;
use starling_protocol::livekit as lk;
use starling_protocol::response::EncodedResponse;
use starling_protocol::subroom::is_subroom;
use starling_room_logic::{Join, JoinError, supports_migration};
use starling_rooms::{
    Opened, SESSION_REQUESTS_MAX, SESSION_RESPONSES_MAX, Session, SessionInput, SessionOutput, Successor,
};
use starling_runtime::blob::Blob;
use starling_runtime::node_calls::call_node;
use starling_runtime::service::Request;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;

/// Time limit for a host's answer to a join: longer than the timeouts of the host's own actors.
pub(crate) const RELAY_OPEN_TIMEOUT: Duration = Duration::from_secs(6);

/// Joins a room on another node, or resumes a session there.
///
/// # Errors
/// [`OpenError`] if the host refuses the join, does not have the room, or does not answer.
pub(crate) async fn join_remote(
    relay: &Arc<Relay>,
    located: &Located,
    join: &Join,
    mobile_handover: bool,
) -> Result<Opened, OpenError> {
    let client = |output| Client {
        room: join.destination().clone(),
        sid: join.parameters.participant_sid.clone(),
        supports_migration: supports_migration(&join.parameters.client, mobile_handover),
        is_redirected: false,
        is_detached: false,
        output,
    };

    let wire = WireJoin::new(join).map_err(|error| unavailable(error.to_string()))?;
    let (output, responses) = mpsc::channel(SESSION_RESPONSES_MAX);
    let session = relay.next_session();
    let opened = OpenedSession::new(relay, session, &located.host, client(output))?;
    let request = Open { session, epoch: located.epoch.clone(), join: wire, routing: join.routing.clone() };
    match ask(relay, &located.host, &request).await? {
        OpenAnswer::Opened { first, serves } => {
            let first = EncodedResponse(first.bytes());
            opened.store_sid(&first);
            let requests = if serves {
                opened.forward_requests(located.host.clone(), join.destination())
            } else {
                SessionInput::ended()
            };
            Ok(Opened::Session(Session { first, requests, responses }))
        }
        OpenAnswer::Subroom(ticket) => Ok(Opened::Subroom(ticket)),
        OpenAnswer::Refused(error) => Err(OpenError::Join(error)),
        OpenAnswer::Moved { winner, epoch } => {
            Err(OpenError::Retry(RetryReason::Moved(Located { host: winner, epoch })))
        }
        OpenAnswer::NotHere => Err(OpenError::Retry(RetryReason::NotHere)),
    }
}

/// Attaches a WebSocket of this node to a migrated or detached session at its current host.
///
/// # Errors
/// [`OpenError`] if the host does not have the session, or does not answer.
pub(crate) async fn attach_remote(relay: &Arc<Relay>, successor: &Successor) -> Result<Session, OpenError> {
    let Successor { host, room, sid, ticket, .. } = successor.clone();
    let (output, responses) = mpsc::channel(SESSION_RESPONSES_MAX);
    let session = relay.next_session();

    // Only clients that support migration have a session to attach to.
    let room_name = room.clone();
    let own_sid = sid.clone();
    let client = Client {
        room: room_name,
        sid: own_sid,
        supports_migration: true,
        is_redirected: false,
        is_detached: false,
        output,
    };

    let opened = OpenedSession::new(relay, session, &host, client)?;
    let answer = ask(relay, &host, &Attach { session, room: room.clone(), sid, ticket }).await?;
    let OpenAnswer::Opened { first, serves: true } = answer else { return Err(OpenError::Retry(RetryReason::NotHere)) };
    let first = EncodedResponse(first.bytes());
    Ok(Session { first, requests: opened.forward_requests(host, &room), responses })
}

/// Asks the host whether it would refuse a join.
///
/// # Errors
/// [`OpenError`] if the host would refuse the join, or does not answer.
pub(crate) async fn validate_remote(relay: &Relay, host: &MemberId, join: &Join) -> Result<(), OpenError> {
    let join = WireJoin::new(join).map_err(|error| unavailable(error.to_string()))?;
    ask(relay, host, &Validate { join }).await?.map_err(OpenError::Join)
}

/// Calls another node. [`OpenError::Retry`] means that another node may be able to answer.
async fn ask<R: Request>(relay: &Relay, host: &MemberId, request: &R) -> Result<R::Answer, OpenError> {
    call_node(&*relay.cluster, host, request, RELAY_OPEN_TIMEOUT).await.map_err(|error| match error {
        CallError::Busy(_) => OpenError::Retry(RetryReason::Congested),
        CallError::Unreachable { .. } | CallError::TimedOut { .. } => OpenError::Retry(RetryReason::Unreachable),
        CallError::TooLarge { .. } | CallError::Unsupported { .. } => unavailable(error.to_string()),
    })
}

fn unavailable(reason: String) -> OpenError {
    tracing::warn!(%reason, "cannot forward a join to another node");
    OpenError::Join(JoinError::Unavailable { reason: reason.into() })
}

/// Entry of a session in the signal node's tables. Dropping it closes the session here and at the host, which may have
/// opened it although its answer was lost.
#[derive(Debug)]
struct OpenedSession {
    relay: Arc<Relay>,
    session: u64,
    /// The link to the host is lost. The failover of all clients of that host then decides about this session.
    is_lost: bool,
}

impl OpenedSession {
    fn new(relay: &Arc<Relay>, session: u64, host: &MemberId, client: Client) -> Result<Self, OpenError> {
        let mut tables = relay.tables();
        if tables.signal_sessions.open(session, host.clone()).is_err() {
            drop(tables);
            return Err(unavailable("too many sessions cross links between nodes".into()));
        }
        tables.clients.insert(session, client);
        drop(tables);
        Ok(Self { relay: Arc::clone(relay), session, is_lost: false })
    }

    /// Stores the participant's sid from the `JoinResponse`. A client that resumes has sent it with its join.
    fn store_sid(&self, first: &EncodedResponse) {
        if let Some(sid) = first.joined_sid()
            && let Some(client) = self.relay.tables().clients.get_mut(&self.session)
        {
            client.sid = sid;
        }
    }

    /// Starts forwarding the client's requests to the host.
    fn forward_requests(self, host: MemberId, room: &RoomName) -> SessionInput {
        let (requests, mut queue) = mpsc::channel::<Box<lk::SignalRequest>>(SESSION_REQUESTS_MAX);
        let subroom_host = is_subroom(room).then(|| (host.clone(), self.relay.cluster.view()));
        let mut opened = self;
        tokio::spawn(async move {
            let session = opened.session;
            let cast = |first, frames| Cast::Requests { session, first, frames };
            let read = |request: Box<lk::SignalRequest>| QueueItem::Frame(Blob::of(&*request));
            if let PumpEnd::LinkFailed { error, .. } = pump(&opened.relay, &host, &mut queue, read, cast).await {
                count_ended("stuck");
                tracing::info!(%host, session, %error, "the link accepts no requests, the relayed session ends");
                // The failover of all clients of the lost host decides about the session.
                opened.is_lost = matches!(error, CastError::NoLink(_));
            }

            // Dropping `opened` closes the session.
            drop(opened);
        });

        SessionInput::relayed(requests, subroom_host)
    }
}

impl Drop for OpenedSession {
    fn drop(&mut self) {
        if !self.is_lost {
            self.relay.close_at_signal_node(self.session);
        }
    }
}

fn count_ended(reason: &'static str) {
    metrics::counter!("starling_relay_sessions_ended_total", "side" => "entry", "reason" => reason).increment(1);
}

impl Relay {
    /// Forwards a host's responses to the client's WebSocket.
    pub(crate) fn receive_responses(&self, from: &MemberId, session: u64, first: u64, frames: &[Blob]) {
        let mut tables = self.tables();
        let arrival = tables.signal_sessions.check_frames(&session, from, first, frames.len() as u64);
        let broken = match arrival {
            Arrival::InOrder => {
                let client = tables.clients.get(&session);
                client.and_then(|client| frames.iter().find_map(|frame| forward_response(&client.output, frame).err()))
            }
            Arrival::Gap { due, came } => {
                tracing::warn!(%from, session, due, came, "responses are missing, the relayed session ends");
                tables.clients.remove(&session);
                Some("gap")
            }
            Arrival::Unknown => Some("unknown"),
        };

        drop(tables);
        if let Some(reason) = broken {
            count_ended(reason);
            self.close_at_signal_node(session);
            // The table no longer has the session, so that `close_at_signal_node` has not informed the host.
            if arrival != Arrival::InOrder {
                self.send_or_retry(from.clone(), Cast::WebSocketClosed { session });
            }
        }
    }

    /// Ends a session at the host's request. Its WebSocket receives `last` if all `frames` responses have arrived.
    pub(crate) fn session_ended(&self, from: &MemberId, session: u64, frames: u64, last: Option<SessionOutput>) {
        let mut tables = self.tables();
        let arrival = tables.signal_sessions.check_frames(&session, from, frames, 0);
        if arrival == Arrival::Unknown {
            return;
        }

        tables.signal_sessions.ended(&session, from);
        let client = tables.clients.remove(&session);
        drop(tables);

        if let (Some(client), Some(last), Arrival::InOrder) = (client, last, arrival) {
            // If the WebSocket's queue is full, the WebSocket closes once the queue is empty, and the client resumes.
            let _ = client.output.try_send(last);
        }
    }
}

/// Queues a response for the WebSocket. A full queue closes the session.
fn forward_response(output: &mpsc::Sender<SessionOutput>, frame: &Blob) -> Result<(), &'static str> {
    match output.try_send(SessionOutput::Signal(EncodedResponse(frame.bytes()))) {
        Err(mpsc::error::TrySendError::Full(_)) => Err("overflow"),
        // The session of a closed WebSocket ends after its last requests, of which one may be a `Leave`.
        Ok(()) | Err(mpsc::error::TrySendError::Closed(_)) => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_response_to_a_closed_websocket_does_not_end_its_session() {
        let (output, responses) = mpsc::channel(1);
        let forward = || forward_response(&output, &Blob::default());
        assert_eq!([forward(), forward()], [Ok(()), Err("overflow")]);
        drop(responses);
        assert_eq!(forward(), Ok(()));
    }
}
