//! The task of one WebSocket. Once that is open, the task has no timer and runs only for messages.

use super::entrances::Entrances;
use starling_client::{Dial, SignalError};
use starling_protocol::livekit::signal_request::Message as Request;
use starling_protocol::livekit::signal_response::Message as Response;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender};
use tokio::time::{sleep, timeout};

/// Time limit for sending a request.
const SEND_TIMEOUT: Duration = Duration::from_secs(15);
/// Time limit for a leave request and the close after it.
pub(super) const LEAVE_TIMEOUT: Duration = Duration::from_secs(2);

/// A message or the end of a WebSocket.
#[derive(Debug)]
pub(super) struct Signalled {
    /// The person's position in its thread, and the number of the WebSocket.
    pub(super) to: (usize, u64),
    pub(super) message: Result<Box<Response>, SignalError>,
}

/// One WebSocket of a person.
pub(super) struct SignalTask {
    pub(super) to: (usize, u64),
    pub(super) entrances: Arc<Entrances>,
    pub(super) token: Arc<str>,
    pub(super) requests: UnboundedReceiver<Box<Request>>,
    pub(super) events: UnboundedSender<Signalled>,
}

impl SignalTask {
    /// Runs until the WebSocket fails, the sender of the requests is dropped, or a leave request is sent.
    pub(super) async fn run(mut self, dial: Dial) {
        if let Err(error) = self.serve(dial).await {
            self.report(Err(error));
        }
    }

    fn report(&self, message: Result<Box<Response>, SignalError>) {
        // Fails only after the thread has stopped its people.
        let _ = self.events.send(Signalled { to: self.to, message });
    }

    async fn serve(&mut self, dial: Dial) -> Result<(), SignalError> {
        let entrances = &self.entrances;
        let token = &self.token;

        // Boxed, so that the task does not keep the memory of the handshake.
        let opening = Box::pin(async move {
            sleep(dial.delay).await;
            entrances.open(token, &dial.request).await
        });
        let (mut connection, first) = tokio::select! {
            opened = opening => opened?,
            _ = self.requests.recv() => return Ok(()),
        };

        self.report(Ok(first));
        loop {
            tokio::select! {
                message = connection.receive() => self.report(Ok(Box::new(message?))),
                request = self.requests.recv() => match request.map(|request| *request) {
                    None => return Ok(()),
                    Some(Request::Leave(_)) => return Box::pin(timeout(LEAVE_TIMEOUT, connection.leave())).await.unwrap_or(Ok(())),
                    Some(request) => Box::pin(timeout(SEND_TIMEOUT, connection.send(request))).await.map_err(|_| SignalError::Timeout)??,
                },
            }
        }
    }
}
