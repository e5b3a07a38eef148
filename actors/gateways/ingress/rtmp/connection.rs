//! The RTMP port and its connections.

use super::publisher::{self, Input};
use crate::running::End;
use crate::service::Ingress;
use starling_protocol::livekit as lk;
use starling_rtmp::{Event, Session};
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::JoinSet;
use tokio::time::timeout;

/// Connections of one port whose key has not been accepted yet. Further ones wait in the kernel's queue.
const STRANGERS_MAX: usize = 256;
/// Time until the key, and longest silence afterwards.
const TIMEOUT: Duration = Duration::from_secs(10);
const LAST_CHANCE: Duration = Duration::from_millis(200);
/// Messages that wait for the publisher. Beyond them the socket is not read.
const INPUTS_MAX: usize = 16;
const READ_BYTES: usize = 16 << 10;

impl Ingress {
    /// Accepts senders until the future is dropped, which disconnects them.
    pub async fn serve_rtmp(self: Arc<Self>, listener: TcpListener) {
        let strangers = Arc::new(Semaphore::new(STRANGERS_MAX));
        let mut connections = JoinSet::new();
        while let Ok(place) = Arc::clone(&strangers).acquire_owned().await {
            match listener.accept().await {
                Ok((socket, remote)) => drop(connections.spawn(Arc::clone(&self).serve_sender(socket, remote, place))),
                // The process may have no file descriptor left.
                Err(_) => tokio::time::sleep(Duration::from_millis(100)).await,
            }
            while connections.try_join_next().is_some() {}
        }
    }

    async fn serve_sender(self: Arc<Self>, socket: TcpStream, remote: SocketAddr, place: OwnedSemaphorePermit) {
        let _ = socket.set_nodelay(true);
        let mut connection = Connection { socket, session: Session::default(), buffer: vec![0; READ_BYTES] };
        let admitted = match timeout(TIMEOUT, connection.next()).await {
            Ok(Ok(Event::Publish(key))) => {
                self.admit(&key, lk::IngressInput::RtmpInput).await.map_err(|error| error.to_string())
            }
            Ok(Err(error)) => Err(error),
            Ok(Ok(_)) | Err(_) => return,
        };

        let mut running = match admitted {
            Ok(running) => running,
            Err(reason) => {
                tracing::debug!(%remote, reason, "RTMP sender refused");
                return connection.refuse(&reason).await;
            }
        };

        drop(place);
        connection.session.accept();
        let (inputs, received) = mpsc::channel(INPUTS_MAX);
        let end = {
            let mut publishing = std::pin::pin!(publisher::run(&mut running, received, remote));
            tokio::select! {
                end = &mut publishing => end,
                result = connection.read_media(inputs) => {
                    let end = publishing.await;
                    result.map_or_else(End::Failed, |()| end)
                }
            }
        };
        running.end(&end).await;

        if let End::Stopped(reason) | End::Failed(reason) = end {
            connection.refuse(&reason).await;
        }
    }
}

struct Connection {
    socket: TcpStream,
    session: Session,
    buffer: Vec<u8>,
}

impl Connection {
    async fn next(&mut self) -> Result<Event, String> {
        loop {
            if let Some(event) = self.session.poll_event().map_err(|error| error.to_string())? {
                return Ok(event);
            }

            match self.exchange().await? {
                Ok(0) | Err(_) => return Ok(Event::Finished),
                Ok(count) => self.session.receive(&self.buffer[..count]),
            }
        }
    }

    /// Sends the pending bytes, and reads.
    async fn exchange(&mut self) -> Result<std::io::Result<usize>, &'static str> {
        let mut exchange = pin!(async {
            // A sender that has closed the connection takes no acknowledgement, but the end of its stream may still be unread.
            let _ = self.socket.write_all(&self.session.take_output()).await;
            self.socket.read(&mut self.buffer).await
        });

        // After a pause of this process, the timer fires before the socket's data are noticed.
        match timeout(TIMEOUT, &mut exchange).await {
            Ok(result) => Ok(result),
            Err(_) => timeout(LAST_CHANCE, &mut exchange).await.map_err(|_| "the sender has sent nothing for 10 s"),
        }
    }

    async fn read_media(&mut self, inputs: mpsc::Sender<Input>) -> Result<(), String> {
        loop {
            let input = match self.next().await? {
                Event::Media(media) => Input::Media(media),
                Event::Metadata(metadata) => Input::Metadata(metadata),
                Event::Publish(_) | Event::Finished => return Ok(()),
            };
            if inputs.send(input).await.is_err() {
                return Ok(());
            }
        }
    }

    /// Reads on for a moment: with unread bytes the kernel would reset the connection, and the sender could lose the reason.
    async fn refuse(mut self, reason: &str) {
        self.session.refuse(reason);
        let closing = async {
            self.socket.write_all(&self.session.take_output()).await?;
            self.socket.shutdown().await?;
            tokio::io::copy(&mut self.socket, &mut tokio::io::sink()).await
        };
        let _ = timeout(Duration::from_secs(1), closing).await;
    }
}
