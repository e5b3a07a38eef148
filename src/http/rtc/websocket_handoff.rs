//! Handoff of WebSockets from a stopping process to the node's next process.

use super::client::Client;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use starling_rooms::Successor;
use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};

/// Longest accepted record of all WebSockets, bytes. A longer one is read in part and refused as damaged; its clients
/// resume.
const RECORD_BYTES_MAX: u64 = 1 << 30;

/// State of a WebSocket besides its TCP stream.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct DetachedSession {
    pub(super) client: Client,
    /// Host, sid and ticket with which the next process reattaches the session.
    pub(super) successor: Successor,
    /// Requests that the session has not handled, as protobuf.
    #[serde(rename = "unheard")]
    pub(super) unhandled_requests: Vec<Vec<u8>>,
    /// Received part of an incomplete message.
    #[serde(rename = "unread")]
    pub(super) partial_message: Vec<u8>,
}

/// Remote and local address of a TCP connection, which identify it.
type Ends = (SocketAddr, SocketAddr);

/// WebSockets with the state of their sessions.
#[derive(Debug, Default)]
pub(crate) struct DetachedWebSockets {
    pub(super) sessions: Vec<(TcpStream, DetachedSession)>,
}

/// Reason why WebSockets cannot continue in another process.
#[derive(Debug, thiserror::Error)]
pub(crate) enum HandoffError {
    /// The record cannot be read or written.
    #[error("record of WebSockets: {0}")]
    File(#[from] std::io::Error),
    /// The record is damaged, or another version wrote it.
    #[error("record of WebSockets is damaged or of another version: {0}")]
    Unreadable(#[from] rmp_serde::decode::Error),
    /// The record cannot be encoded.
    #[error("record of WebSockets: {0}")]
    Unwritable(#[from] rmp_serde::encode::Error),
}

impl DetachedWebSockets {
    pub(crate) fn len(&self) -> usize {
        self.sessions.len()
    }

    /// Writes the record of all sessions and returns their streams.
    ///
    /// # Errors
    /// [`HandoffError`] if the record cannot be written; all streams close.
    pub(crate) fn write(self, mut file: impl Write) -> Result<Vec<TcpStream>, HandoffError> {
        let mut record: Vec<(Ends, DetachedSession)> = Vec::new();
        let mut streams = Vec::new();
        for (stream, session) in self.sessions {
            // The stream has no addresses if its client has disconnected.
            if let Ok(ends) = ends(&stream) {
                record.push((ends, session));
                streams.push(stream);
            }
        }

        file.write_all(&rmp_serde::to_vec_named(&record)?)?;
        Ok(streams)
    }

    /// Combines streams with their record. Streams without an entry close.
    ///
    /// # Errors
    /// [`HandoffError`] if the record cannot be read; all streams close.
    pub(crate) fn read(file: impl Read, streams: Vec<TcpStream>) -> Result<Self, HandoffError> {
        let mut bytes = Vec::new();
        file.take(RECORD_BYTES_MAX).read_to_end(&mut bytes)?;
        let record: Vec<(Ends, DetachedSession)> = rmp_serde::from_slice(&bytes)?;
        let mut record: BTreeMap<Ends, DetachedSession> = record.into_iter().collect();
        let mut find = |stream: TcpStream| {
            let session = record.remove(&ends(&stream).ok()?)?;
            Some((stream, session))
        };
        Ok(Self { sessions: streams.into_iter().filter_map(&mut find).collect() })
    }
}

fn ends(stream: &TcpStream) -> std::io::Result<Ends> {
    Ok((stream.peer_addr()?, stream.local_addr()?))
}

/// Collects the WebSockets that the next process continues with. Accepts none while the node serves.
#[derive(Debug, Default)]
pub(crate) struct HandoffQueue(Mutex<Collected>);

#[derive(Debug, Default)]
struct Collected {
    free: usize,
    websockets: DetachedWebSockets,
}

impl HandoffQueue {
    /// Accepts this number of WebSockets from now on.
    pub(crate) fn open(&self, places: usize) {
        self.0.lock().free = places;
    }

    /// Whether the node stops and collects WebSockets.
    pub(super) fn is_open(&self) -> bool {
        !self.is_full()
    }

    /// Reserves a place for one WebSocket; false if there is none.
    pub(super) fn reserve(&self) -> bool {
        let mut collected = self.0.lock();
        let has_room = collected.free > 0;
        collected.free = collected.free.saturating_sub(1);
        has_room
    }

    pub(super) fn put(&self, tcp: tokio::net::TcpStream, session: DetachedSession) {
        match tcp.into_std() {
            Ok(stream) => self.0.lock().websockets.sessions.push((stream, session)),
            Err(error) => tracing::warn!(%error, "cannot leave a WebSocket to the next process, its client resumes"),
        }
    }

    /// Stops accepting WebSockets and returns the collected ones.
    pub(crate) fn close(&self) -> DetachedWebSockets {
        std::mem::take(&mut *self.0.lock()).websockets
    }

    /// Whether all places are reserved.
    pub(crate) fn is_full(&self) -> bool {
        self.0.lock().free == 0
    }
}
