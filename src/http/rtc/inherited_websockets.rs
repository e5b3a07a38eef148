//! Continues the WebSockets that the node's previous process has left.

use super::session::{SignalSession, prompt_to_resume};
use super::socket;
use super::websocket_handoff::{DetachedSession, DetachedWebSockets};
use crate::http::state::HttpState;
use starling_protocol::livekit::SignalRequest;
use starling_runtime::span;
use std::net::TcpStream;
use std::sync::Arc;
use tokio_util::either::Either;
use tracing::Instrument;

impl DetachedWebSockets {
    /// Continues all sessions.
    pub(crate) fn continue_all(self, state: &Arc<HttpState>) {
        for (stream, session) in self.sessions {
            let (room, identity) = &session.client.participant;
            let span = span::participant(room, identity);
            let state = Arc::clone(state);
            tokio::spawn(async move { continue_session(&state, stream, session).await }.instrument(span));
        }
    }
}

async fn continue_session(state: &HttpState, stream: TcpStream, session: DetachedSession) {
    let DetachedSession { client, successor, unhandled_requests, partial_message } = session;
    let registration = state.register_websocket(&client.participant);
    let tcp = stream.set_nonblocking(true).and_then(|()| tokio::net::TcpStream::from_std(stream));
    let (Ok(services), Some(_registration), Ok(tcp)) = (state.services(), registration, tcp) else { return };

    let message_bytes = state.limits.get().signal_message_bytes();
    let socket = socket::open(Either::Left(tcp), partial_message, message_bytes).await;
    let admitted = services.rooms.reattach_session(&successor).await;
    let result = if admitted.is_some() { "served" } else { "resumes" };
    metrics::counter!("starling_http_websockets_returned_total", "result" => result).increment(1);

    let Some(admitted) = admitted else { return prompt_to_resume(socket, &client).await };
    let unhandled_requests =
        unhandled_requests.iter().filter_map(|bytes| <SignalRequest as prost::Message>::decode(bytes.as_slice()).ok());
    SignalSession::new(state, &services.rooms, socket, client, admitted)
        .continue_session(unhandled_requests.collect())
        .await;
}
