//! Signalling over one WebSocket: forwards the client's requests to its session, and the session's responses to the
//! client.
#![expect(clippy::disallowed_methods, reason = "the rate limit gets the system time")]

use super::client::Client;
use super::message_rate::{MessageRate, RateError};
use super::resume_prompt::{ResumeBy, ResumePrompt, is_resume_prompt, resume_request};
use super::socket::Socket;
use super::unacked_requests::UnackedRequests;
use super::websocket_handoff::DetachedSession;
use crate::http::state::HttpState;
use futures_util::{FutureExt, SinkExt, StreamExt};
use starling_node::Rooms;
use starling_protocol::frame::{Encoding, FrameError, decode_binary, decode_text};
use starling_protocol::livekit::SignalRequest;
use starling_protocol::livekit::signal_request::Message as Request;
use starling_protocol::response::EncodedResponse;
use starling_room_logic::signal;
use starling_rooms::Session;
use starling_rooms::{SessionError, SessionOutput, Successor};
use starling_runtime::clock::{calendar, due};
use std::time::{Duration, Instant};
use tokio::io::AsyncWriteExt;
use tokio::time::{Interval, MissedTickBehavior, interval, sleep_until, timeout};
use tokio_tungstenite::tungstenite::protocol::CloseFrame;
use tokio_tungstenite::tungstenite::{Error as SocketError, Message};

/// Interval of WebSocket pings to the client, as in LiveKit's server. A client that sends LiveKit's own pings more
/// often gets none.
const PING_INTERVAL: Duration = Duration::from_secs(10);
/// Clients from which a host answers their pings without asking their sessions. On a full node, each further task delays the pong,
/// and a client whose pong is late resumes.
const MANY_CLIENTS: usize = 100;
/// Time without any frame after which the client counts as disconnected; its session then waits for a resume.
const IDLE_TIMEOUT: Duration = Duration::from_secs(45);
/// Time limit for a client to read a frame.
const SEND_TIMEOUT: Duration = Duration::from_secs(10);
/// Time limit for the client's part of the closing handshake.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
/// Time limit for a client that was prompted to resume to close the WebSocket itself, as in LiveKit.
const RESUME_CLOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// Time limit for a session to handle the Leave of a client that has disconnected. A migration pauses requests for 4 s at most.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(4);
/// Size after which no further response is added to a write, bytes.
const BATCH_BYTES: usize = 8 * 1024;
/// Longest reason of a close frame, bytes (RFC 6455 §5.5).
const CLOSE_REASON_BYTES_MAX: usize = 123;

/// Reason why a WebSocket closes.
#[derive(Debug, thiserror::Error)]
enum End {
    #[error("session is over")]
    Finished,
    #[error("session continues at another node")]
    Moved,
    #[error("session continues in the node's next process")]
    Handoff(Box<Successor>),
    #[error("client has disconnected")]
    Disconnected,
    #[error("client is silent")]
    Silent,
    #[error("client does not read its messages")]
    NotReading,
    #[error(transparent)]
    Frame(#[from] FrameError),
    #[error(transparent)]
    Rate(#[from] RateError),
    #[error(transparent)]
    Session(#[from] SessionError),
    #[error("signalling frame is larger than {0} bytes")]
    TooLarge(usize),
}

impl End {
    /// Close code (RFC 6455 §7.4.1); `None` if the client cannot receive it.
    fn code(&self) -> Option<u16> {
        match self {
            Self::Finished | Self::Session(SessionError::Ended) => Some(1000),
            Self::Frame(FrameError::TooLong { .. }) | Self::TooLarge(_) => Some(1009),
            Self::Frame(_) => Some(1007),
            Self::Rate(_) | Self::Session(SessionError::Busy) => Some(1008),
            Self::Moved | Self::Handoff(_) => Some(1012),
            Self::Disconnected | Self::Silent | Self::NotReading => None,
        }
    }
}

/// A WebSocket and its session.
#[derive(Debug)]
pub(super) struct SignalSession<'a> {
    state: &'a HttpState,
    rooms: &'a Rooms,
    socket: Socket,
    client: Client,
    admitted: Session,
    unacked: UnackedRequests,
    /// Whether the client was prompted to resume, and closes the WebSocket itself.
    resumes: bool,
    /// Whether the client has sent Leave.
    has_left: bool,
}

impl<'a> SignalSession<'a> {
    pub(super) fn new(
        state: &'a HttpState,
        rooms: &'a Rooms,
        socket: Socket,
        client: Client,
        admitted: Session,
    ) -> Self {
        Self {
            state,
            rooms,
            socket,
            client,
            admitted,
            unacked: UnackedRequests::default(),
            resumes: false,
            has_left: false,
        }
    }

    /// Serves a client that has just joined or resumed.
    pub(super) async fn start(mut self) {
        metrics::gauge!("starling_http_websockets").increment(1);
        metrics::counter!("livekit_participant_join_total", "state" => "signal_connected").increment(1);
        let first = std::mem::take(&mut self.admitted.first);
        let sent = self.respond(&first).await;

        // The join response of a large room is large.
        drop(first);
        let end = match sent {
            Ok(()) => self.run().await,
            Err(end) => end,
        };
        Box::pin(self.end(end)).await;
    }

    /// Serves a client of the previous process. Its session has not handled the given requests.
    pub(super) async fn continue_session(mut self, unhandled_requests: Vec<SignalRequest>) {
        metrics::gauge!("starling_http_websockets").increment(1);
        let sent = unhandled_requests.into_iter().try_for_each(|request| {
            let bytes = prost::Message::encoded_len(&request);
            self.forward(request, bytes)
        });
        let end = match sent {
            Ok(()) => self.run().await,
            Err(end) => end,
        };

        Box::pin(self.end(end)).await;
    }

    async fn run(&mut self) -> End {
        let resume_by = self.client.resume_by;
        let mut rate = MessageRate::new(self.state.limits.get().max_messages_per_second, Instant::now());
        let mut received_at = Instant::now();
        let settled_at = received_at + resume_by.settle_time();
        let mut prompt = ResumePrompt::default();
        let mut pings = interval(PING_INTERVAL);
        pings.set_missed_tick_behavior(MissedTickBehavior::Delay);
        pings.reset();

        let mut taken = None;
        loop {
            let step = tokio::select! {
                output = next_output(&mut taken, &mut self.admitted) => match output {
                    Some(SessionOutput::Signal(response)) if is_resume_prompt(&response) => {
                        prompt.schedule(response, settled_at);
                        Ok(())
                    }
                    Some(SessionOutput::Signal(response)) => {
                        self.respond_in_batch(response, &mut pings).await.map(|next| taken = next)
                    }
                    Some(SessionOutput::HandedOver(_)) if self.must_resume_after_restart() => {
                        // The responses of the detached session end next.
                        prompt.schedule(resume_request(), settled_at);
                        Ok(())
                    }
                    Some(SessionOutput::HandedOver(successor)) if self.state.handoff.reserve() => {
                        Err(End::Handoff(successor))
                    }
                    Some(SessionOutput::HandedOver(successor)) => {
                        if Box::pin(self.follow_session(&successor)).await.is_none() {
                            // The responses of the old session end next.
                            prompt.schedule(resume_request(), settled_at);
                        }
                        Ok(())
                    }
                    Some(SessionOutput::Close) | None => match prompt.leave.take() {
                        None => Err(End::Finished),
                        Some(leave) => {
                            // Requests are not read meanwhile, because no session would handle them.
                            sleep_until(prompt.send_at(&leave, resume_by, Instant::now()).into()).await;
                            if resume_by == ResumeBy::Close {
                                Err(End::Moved)
                            } else {
                                self.respond(&leave).await.and(Err(End::Finished))
                            }
                        }
                    },
                },
                () = due(prompt.at) => match prompt.leave.take() {
                    Some(leave) if resume_by == ResumeBy::Leave => {
                        prompt.at = Some(Instant::now() + RESUME_CLOSE_TIMEOUT);
                        self.respond(&leave).await
                    }
                    Some(leave) if resume_by == ResumeBy::LeaveAndHangUp => {
                        self.respond(&leave).await.and(Err(End::Moved))
                    }
                    _ => Err(End::Moved),
                },
                message = self.socket.next() => {
                    received_at = Instant::now();
                    let paced = if matches!(message, Some(Ok(_))) { rate.take(received_at) } else { Ok(()) };
                    match paced.map_err(End::from).and_then(|()| self.receive(message)) {
                        Ok(Some(pong)) => {
                            pings.reset();
                            self.respond(&pong).await
                        }
                        result => result.map(drop),
                    }
                }
                _ = pings.tick() => {
                    if received_at.elapsed() > IDLE_TIMEOUT {
                        Err(End::Silent)
                    } else {
                        self.send([Message::Ping(Vec::new().into())]).await
                    }
                }
            };
            if let Err(end) = step {
                return end;
            }
        }
    }

    /// Whether the node stops, and the next process cannot continue with this WebSocket.
    fn must_resume_after_restart(&self) -> bool {
        !self.socket.get_ref().can_be_handed_over() && self.state.handoff.is_open()
    }

    /// Decodes a WebSocket message; returns the request, if it has one, and its size in bytes.
    fn decode(&mut self, message: Option<Result<Message, SocketError>>) -> Result<Option<(SignalRequest, usize)>, End> {
        match message {
            Some(Ok(Message::Binary(bytes))) => {
                self.client.encoding = Encoding::Binary;
                Ok(Some((decode_binary(&bytes)?, bytes.len())))
            }
            Some(Ok(Message::Text(text))) => {
                self.client.encoding = Encoding::Text;
                Ok(Some((decode_text(&text)?, text.len())))
            }
            Some(Ok(Message::Ping(_) | Message::Pong(_) | Message::Frame(_))) => Ok(None),
            Some(Err(SocketError::Capacity(_))) => {
                Err(End::TooLarge(self.socket.get_config().max_message_size.unwrap_or_default()))
            }
            Some(Ok(Message::Close(_)) | Err(_)) | None => Err(End::Disconnected),
        }
    }

    /// Passes a WebSocket message on to the session. Returns the pong if it is a ping that this node answers.
    fn receive(&mut self, message: Option<Result<Message, SocketError>>) -> Result<Option<EncodedResponse>, End> {
        let Some((request, bytes)) = self.decode(message)? else { return Ok(None) };
        let ping = if self.answers_pings() { request.message.as_ref() } else { None };
        let Some(pong) = ping.and_then(|ping| signal::pong(ping, calendar().unix_ms)) else {
            return self.forward(request, bytes).map(|()| None);
        };
        count_messages("request", 1, true);
        Ok(Some(pong.into()))
    }

    fn answers_pings(&self) -> bool {
        let session = &self.admitted.requests;
        session.is_answered_locally() || (session.is_on_this_node() && self.state.connected.count() >= MANY_CLIENTS)
    }

    fn forward(&mut self, request: SignalRequest, bytes: usize) -> Result<(), End> {
        self.has_left |= matches!(request.message, Some(Request::Leave(_)));
        self.unacked.push(&request, bytes);
        let sent = self.admitted.requests.send(request);
        count_messages("request", 1, sent.is_ok());
        match sent {
            // The session may continue elsewhere and handle the request there. Otherwise its responses end next.
            Err(SessionError::Ended) => Ok(()),
            sent => Ok(sent?),
        }
    }

    /// Continues the session at its new host, and sends it the requests that the old host did not handle.
    async fn follow_session(&mut self, successor: &Successor) -> Option<()> {
        let again = self.unacked.after(successor.taken)?;
        self.admitted = self.rooms.follow_session(successor).await?;
        self.unacked = UnackedRequests::default();
        for (request, bytes) in again {
            self.unacked.push(&request, bytes);
            self.admitted.requests.send(request).ok()?;
        }
        Some(())
    }

    /// Waits for the end of a session whose client has left. If its room is moving, the next host gets the Leave: it would keep the
    /// participant until the time for a resume is over.
    async fn deliver_leave(&mut self) {
        while let Some(output) = self.admitted.responses.recv().await {
            match output {
                SessionOutput::Signal(_) => {}
                SessionOutput::HandedOver(successor) if self.follow_session(&successor).await.is_some() => {}
                SessionOutput::HandedOver(_) | SessionOutput::Close => return,
            }
        }
    }

    async fn respond(&mut self, response: &EncodedResponse) -> Result<(), End> {
        self.resumes |= is_resume_prompt(response);
        self.state.record_pending_rejoin(response, &self.client.participant);
        let sent = self.send([self.client.message(response)?]).await;
        count_messages("response", 1, sent.is_ok());
        sent
    }

    /// Sends a response and the ordinary ones that wait behind it in one write. Returns the output that ended the batch.
    async fn respond_in_batch(
        &mut self,
        mut response: EncodedResponse,
        pings: &mut Interval,
    ) -> Result<Option<SessionOutput>, End> {
        let mut batch = Vec::new();
        let mut bytes = 0;
        let next = loop {
            if response.is_pong() {
                pings.reset();
            }

            self.state.record_pending_rejoin(&response, &self.client.participant);
            let message = self.client.message(&response)?;
            bytes += message.len();
            batch.push(message);

            match self.admitted.responses.try_recv().ok() {
                Some(SessionOutput::Signal(next)) if bytes < BATCH_BYTES && !is_resume_prompt(&next) => response = next,
                other => break other,
            }
        };

        let count = batch.len();
        let sent = self.send(batch).await;
        count_messages("response", count, sent.is_ok());
        sent.map(|()| next)
    }

    async fn send(&mut self, messages: impl IntoIterator<Item = Message>) -> Result<(), End> {
        match timeout(SEND_TIMEOUT, super::socket::send(&mut self.socket, messages)).await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(_)) => Err(End::Disconnected),
            Err(_) => Err(End::NotReading),
        }
    }

    /// Closes the WebSocket, or leaves it to the node's next process.
    async fn end(mut self, mut end: End) {
        metrics::gauge!("starling_http_websockets").decrement(1);
        if let End::Handoff(successor) = end {
            match self.store_for_next_process(*successor).await {
                Some(failed) => (self, end) = failed,
                None => return,
            }
        }

        if self.has_left && matches!(end, End::Disconnected) {
            let _ = timeout(LEAVE_TIMEOUT, self.deliver_leave()).await;
        }
        if matches!(end, End::Frame(_) | End::Rate(_) | End::TooLarge(_) | End::Session(SessionError::Busy)) {
            metrics::counter!("starling_http_bad_frames_total").increment(1);
        }

        tracing::debug!(reason = %end, "websocket ended");
        let code = end.code();
        if matches!(end, End::TooLarge(_)) {
            drop(self.admitted);
            return refuse_large_message(self.socket, end.to_string()).await;
        }

        let Self { mut socket, client, admitted, resumes, .. } = self;
        drop(admitted);
        if code.is_some() && client.resume_by == ResumeBy::LeaveAndHangUp {
            return hang_up(socket).await;
        }

        if resumes && code == Some(1000) {
            let closed = timeout(RESUME_CLOSE_TIMEOUT, async { while let Some(Ok(_)) = socket.next().await {} });
            if closed.await.is_ok() {
                return;
            }
        }

        if let Some(code) = code {
            let reason = if code == 1000 { String::new() } else { end.to_string() };
            close(&mut socket, code, reason).await;
        } else if matches!(end, End::Disconnected) {
            // One more read answers a closing handshake that the client began.
            let _ = timeout(CLOSE_TIMEOUT, socket.next()).await;
        }
    }

    /// Stores the WebSocket for the node's next process. Returns it with the reason to close it if that is impossible.
    async fn store_for_next_process(mut self, successor: Successor) -> Option<(Self, End)> {
        // Drain buffered frames before the handoff: the next process cannot read them. `unconstrained` keeps Tokio's
        // task budget from reporting an empty socket.
        while let Some(message) = tokio::task::unconstrained(self.socket.next()).now_or_never() {
            match self.decode(message) {
                Ok(decoded) => decoded.iter().for_each(|(request, bytes)| self.unacked.push(request, *bytes)),
                Err(end) => return Some((self, end)),
            }
        }

        let is_flushed = timeout(SEND_TIMEOUT, self.socket.flush()).await.is_ok_and(|flushed| flushed.is_ok());
        if !is_flushed {
            return Some((self, End::Moved));
        }
        let Some(unhandled_requests) = self.unacked.after(successor.taken) else {
            return Some((self, End::Moved));
        };

        let unhandled_requests =
            unhandled_requests.iter().map(|(request, _)| prost::Message::encode_to_vec(request)).collect();
        let Self { state, socket, client, .. } = self;

        // If the stream cannot be left to the next process, it closes here and its client resumes.
        let (tcp, partial_message) = socket.into_inner().into_parts()?;
        state.handoff.put(tcp, DetachedSession { client, successor, unhandled_requests, partial_message });
        None
    }
}

/// Counts a message of a client or to a client, as LiveKit does.
fn count_messages(direction: &'static str, count: usize, is_sent: bool) {
    let status = if is_sent { "success" } else { "failure" };
    metrics::counter!("livekit_node_messages", "type" => "signal", "status" => status, "direction" => direction)
        .increment(count as u64);
}

/// The output that was `taken` from the session already, or else its next one.
async fn next_output(taken: &mut Option<SessionOutput>, session: &mut Session) -> Option<SessionOutput> {
    if taken.is_some() { taken.take() } else { session.responses.recv().await }
}

/// Prompts the client to resume, because its session cannot continue on this WebSocket.
pub(super) async fn prompt_to_resume(mut socket: Socket, client: &Client) {
    if client.resume_by != ResumeBy::Close
        && let Ok(message) = client.message(&resume_request())
    {
        let _ = timeout(SEND_TIMEOUT, socket.send(message)).await;
    }
    if client.resume_by == ResumeBy::LeaveAndHangUp {
        return hang_up(socket).await;
    }
    close(&mut socket, 1012, End::Moved.to_string()).await;
}

/// Ends the TCP connection without a Close frame.
async fn hang_up(mut socket: Socket) {
    // If unread requests were left when the socket is dropped, the kernel would reset the connection, and the client could
    // lose the last messages.
    if socket.get_mut().shutdown().await.is_ok() {
        let _ = timeout(CLOSE_TIMEOUT, async { while let Some(Ok(_)) = socket.next().await {} }).await;
    }
}

/// Closes a WebSocket in the middle of a message. The rest of it is discarded: with unread bytes the kernel would reset the
/// connection, and the client could lose the close code.
async fn refuse_large_message(mut socket: Socket, reason: String) {
    close(&mut socket, 1009, reason).await;
    let mut connection = socket.into_inner().into_connection();
    if connection.shutdown().await.is_ok() {
        let _ = timeout(CLOSE_TIMEOUT, tokio::io::copy(&mut connection, &mut tokio::io::sink())).await;
    }
}

async fn close(socket: &mut Socket, code: u16, mut reason: String) {
    reason.truncate(reason.floor_char_boundary(CLOSE_REASON_BYTES_MAX));
    let frame = CloseFrame { code: code.into(), reason: reason.into() };
    if timeout(SEND_TIMEOUT, socket.send(Message::Close(Some(frame)))).await.is_ok_and(|sent| sent.is_ok()) {
        let _ = timeout(CLOSE_TIMEOUT, async { while let Some(Ok(_)) = socket.next().await {} }).await;
    }
}
