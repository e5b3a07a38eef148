//! The signal channel between a call and its room, over all resumes.

use super::seat::Seat;
use crate::gateway::Gateway;
use starling_client::SignalError;
use starling_node::LocalSession;
use starling_protocol::livekit::signal_response::Message as Response;
use starling_room_logic::JoinError;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

/// Wait for the room's reason after the media connection has ended. A caller who was removed must not return.
const REASON_WAIT: Duration = Duration::from_secs(2);
/// Least time between two joins, in case a room sends each one away.
const JOIN_PAUSE: Duration = Duration::from_millis(100);

pub(super) enum LinkEvent {
    Message(Box<Response>),
    Closed,
    Refused(JoinError),
}

#[derive(Default)]
pub(super) struct RoomLink {
    channel: Option<LocalSession>,
    opening: JoinSet<Result<LocalSession, JoinError>>,
    opened_at: Option<Instant>,
    /// Time since which the client has wanted to replace the open channel.
    given_up_at: Option<Instant>,
}

impl RoomLink {
    /// The future may be dropped at any time.
    pub(super) async fn next(&mut self) -> LinkEvent {
        let message = match &mut self.channel {
            Some(channel) => channel.next().await,
            None => match self.opening.join_next().await {
                Some(Ok(Ok(channel))) => self.channel.insert(channel).first(),
                Some(Ok(Err(error))) => return LinkEvent::Refused(error),
                Some(Err(_)) => None,
                None => std::future::pending().await,
            },
        };
        self.channel.take_if(|_| matches!(message, None | Some(Response::Leave(_))));

        message.map_or(LinkEvent::Closed, |message| LinkEvent::Message(message.into()))
    }

    /// Passes an event to the client. Fails if the room refuses the participant for good.
    pub(super) fn apply(&self, event: LinkEvent, seat: &mut Seat, now: Instant) -> Result<(), JoinError> {
        match event {
            LinkEvent::Message(message) if self.given_up_at.is_some() && !matches!(*message, Response::Leave(_)) => {}
            LinkEvent::Message(message) => seat.handle_signal(&message, now),
            LinkEvent::Refused(error)
                if !matches!(error, JoinError::Unavailable { .. }) && seat.record.sid.is_empty() =>
            {
                return Err(error);
            }
            LinkEvent::Refused(error) if error.status() != 503 => return Err(error),
            LinkEvent::Closed | LinkEvent::Refused(_) => seat.session.handle_signal_error(SignalError::Closed, now),
        }

        Ok(())
    }

    pub(super) fn send_requests(&self, seat: &mut Seat) {
        while let Some((channel, request)) = self.channel.as_ref().zip(seat.session.client.poll_request()) {
            channel.send(request);
        }
    }

    /// Opens a channel if the client wants one.
    pub(super) fn connect(&mut self, gateway: &Gateway, seat: &mut Seat, remote: SocketAddr, now: Instant) {
        if self.channel.is_some()
            && (seat.session.client.has_signal() || now < *self.given_up_at.get_or_insert(now) + REASON_WAIT)
        {
            return;
        }
        let Some(dial) = seat.session.poll_dial() else { return };

        let at = self.opened_at.map_or(now, |last| last + JOIN_PAUSE).max(now + dial.delay);
        *self = Self { opened_at: Some(at), ..Self::default() };
        let meetings = Arc::clone(&gateway.meetings);
        let join = LocalSession::join_of(seat.record.claims.clone(), remote, *dial.request);
        let open = async move {
            tokio::time::sleep_until(at.into()).await;
            meetings.join(join).await
        };

        self.opening.spawn_on(open, &gateway.shared.control);
    }

    /// Leaves through a channel that was still opening when the call ended.
    pub(super) async fn close(mut self) {
        if let Some(Ok(Ok(channel))) = self.opening.join_next().await {
            channel.send(starling_protocol::livekit::signal_request::Message::Leave(Default::default()));
        }
    }
}
