//! The host's side of relayed sessions: this node has the room, another one has the WebSocket.

use crate::joins::OpenError;
use crate::relay::join_route::RetryReason;
use crate::relay::pump::{PumpEnd, QueueItem, pump};
use crate::relay::session_table::Arrival;
use crate::relay::wire::{Attach, Cast, HostCloseReason, Open, OpenAnswer};
use crate::relay::{HostKey, Relay, Served};
use crate::rooms::Rooms;
use starling_cluster::member::MemberId;
use starling_placement::Located;
use starling_protocol::livekit as lk;
use starling_room_logic::JoinError;
use starling_rooms::{Opened, Session, SessionOutput};
use starling_runtime::blob::Blob;
use std::sync::Arc;

/// Opens a session for a WebSocket at the node `entry`.
pub(crate) async fn open(rooms: &Rooms, entry: MemberId, Open { session, epoch, join, routing }: Open) -> OpenAnswer {
    let mut join = match join.decode() {
        Ok(join) => join,
        Err(error) => {
            tracing::warn!(%entry, %error, "cannot decode a join from another node");
            let reason = "the host cannot decode the join".into();
            return OpenAnswer::Refused(JoinError::Unavailable { reason });
        }
    };

    let relay = &rooms.relay;
    let key = (entry, session);
    if relay.tables().host_sessions.open(key.clone(), key.0.clone()).is_err() {
        return OpenAnswer::Refused(JoinError::Unavailable {
            reason: "too many sessions cross links between nodes".into(),
        });
    }

    join.routing = routing;
    match rooms.open_session(&join, Some(epoch), key.0.node_id.clone()).await {
        Ok(Opened::Session(session)) => admit(relay, key, session),
        Ok(Opened::Subroom(ticket)) => {
            relay.close_at_host(&key);
            OpenAnswer::Subroom(ticket)
        }
        Err(refusal) => {
            relay.close_at_host(&key);
            match refusal {
                OpenError::Join(error) => OpenAnswer::Refused(error),
                OpenError::Retry(RetryReason::Moved(Located { host, epoch })) => {
                    OpenAnswer::Moved { winner: host, epoch }
                }
                OpenError::Retry(_) => OpenAnswer::NotHere,
            }
        }
    }
}

/// Attaches a WebSocket at the node `entry` to a session.
pub(crate) async fn attach(
    rooms: &Rooms,
    entry: MemberId,
    Attach { session, room, sid, ticket }: Attach,
) -> OpenAnswer {
    let relay = &rooms.relay;
    let key = (entry, session);
    if relay.tables().host_sessions.open(key.clone(), key.0.clone()).is_err() {
        return OpenAnswer::NotHere;
    }

    match rooms.attach_websocket(&room, &sid, ticket, key.0.node_id.clone()).await {
        Some(session) => admit(relay, key, session),
        None => {
            relay.close_at_host(&key);
            OpenAnswer::NotHere
        }
    }
}

/// Starts forwarding the session's responses. If the signal node has closed the session meanwhile, dropping `input`
/// informs the participant.
fn admit(relay: &Arc<Relay>, key: HostKey, session: Session) -> OpenAnswer {
    let first = Blob::from(session.first.0.clone());
    let Session { requests: input, mut responses, .. } = session;
    if input.is_over() {
        relay.close_at_host(&key);
        return OpenAnswer::Opened { first, serves: false };
    }

    let mut tables = relay.tables();
    if !tables.host_sessions.contains(&key) {
        drop(tables);
        drop(input);
        return OpenAnswer::NotHere;
    }

    let task_relay = Arc::clone(relay);
    let task_key = key.clone();
    let pump = tokio::spawn(async move {
        let relay = task_relay;
        let (entry, session) = &task_key;
        let session = *session;
        let cast = |first, frames| Cast::Responses { session, first, frames };

        let read = |output| match output {
            SessionOutput::Signal(response) => QueueItem::Frame(response.0.into()),
            SessionOutput::HandedOver(successor) => QueueItem::Migrated(successor),
            SessionOutput::Close => QueueItem::Close,
        };

        let end = pump(&relay, entry, &mut responses, read, cast).await;
        let (frames, reason) = match end {
            PumpEnd::Closed { frames } => (frames, HostCloseReason::Close),
            PumpEnd::Migrated { frames, successor } => {
                relay.send_or_retry(entry.clone(), Cast::HandedOver { session, frames, successor });
                relay.close_at_host(&task_key);
                return;
            }
            PumpEnd::QueueDropped { frames } => (frames, HostCloseReason::Over),
            PumpEnd::LinkFailed { frames, error } => {
                count_ended("stuck");
                tracing::info!(%entry, session, %error, "the link accepts no responses, the relayed session ends");
                (frames, HostCloseReason::Broken)
            }
        };
        relay.send_or_retry(entry.clone(), Cast::HostClosed { session, frames, end: reason });
        relay.close_at_host(&task_key);
    });
    tables.served.insert(key, Served { input, pump: pump.abort_handle() });

    OpenAnswer::Opened { first, serves: true }
}

fn count_ended(reason: &'static str) {
    metrics::counter!("starling_relay_sessions_ended_total", "side" => "host", "reason" => reason).increment(1);
}

impl Relay {
    /// Forwards requests from a WebSocket at another node to the participant.
    pub(crate) fn receive_requests(&self, from: &MemberId, session: u64, first: u64, frames: &[Blob]) {
        let key = (from.clone(), session);
        let mut tables = self.tables();
        let arrival = tables.host_sessions.check_frames(&key, from, first, frames.len() as u64);
        let broken = match arrival {
            Arrival::InOrder => {
                let served = tables.served.get(&key);
                let broken =
                    served.and_then(|served| frames.iter().find_map(|frame| forward_request(served, frame).err()));
                broken.map(|reason| (reason, HostCloseReason::Broken))
            }
            Arrival::Gap { due, came } => {
                tracing::warn!(entry = %from, session, due, came, "requests are missing, the relayed session ends");
                Some(("gap", HostCloseReason::Broken))
            }
            Arrival::Unknown => Some(("unknown", HostCloseReason::Unknown)),
        };

        drop(tables);
        if let Some((reason, end)) = broken {
            count_ended(reason);
            self.close_at_host(&key);
            self.send_or_retry(from.clone(), Cast::HostClosed { session, frames: 0, end });
        }
    }

    /// Detaches a session from its WebSocket at another node.
    pub(crate) fn detach_session(&self, from: &MemberId, session: u64) {
        if let Some(served) = self.tables().served.get(&(from.clone(), session)) {
            served.input.detach();
        }
    }

    /// Closes a session whose WebSocket at another node is closed.
    pub(crate) fn websocket_closed(&self, from: &MemberId, session: u64) {
        self.close_at_host(&(from.clone(), session));
    }
}

/// Forwards a request to the participant. A full queue closes the session, as it does for a WebSocket of this node.
fn forward_request(served: &Served, frame: &Blob) -> Result<(), &'static str> {
    let request: lk::SignalRequest = frame.read().map_err(|_| "unreadable")?;
    served.input.send(request).map_err(|_| "overflow")
}
