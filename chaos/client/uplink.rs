//! A WebRTC connection for a caller that has its own offer and its own RTP packets.

use crate::outbox::Outbox;
use crate::peer::{DtlsIdentity, MediaPacket, Peer, PeerEvent};
use crate::sdp::{read_answer, read_candidate};
use crate::signal::candidate_of;
use starling_protocol::livekit::TrickleRequest;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The client's side of one connection, without sockets or a clock. It follows a room that moves.
pub struct Uplink {
    peer: Peer,
    is_connected: bool,
}

impl std::fmt::Debug for Uplink {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Uplink").field("is_connected", &self.is_connected).finish_non_exhaustive()
    }
}

impl Uplink {
    /// A connection that has no answer yet.
    #[must_use]
    pub fn new(identity: Arc<DtlsIdentity>) -> Self {
        Self { peer: Peer::new(identity), is_connected: false }
    }

    /// ICE user name fragment, password and certificate fingerprint for the offer.
    #[must_use]
    pub fn local(&self) -> (&str, &str, &str) {
        self.peer.local()
    }

    /// Applies the answer, and returns the server's addresses; `None` if it is invalid.
    pub fn handle_answer(&mut self, sdp: &str, now: Instant) -> Option<Vec<SocketAddr>> {
        let remote = read_answer(sdp, |_| None)?.remote;
        self.peer.handle_answer(&remote, now).ok()?;
        Some(remote.candidates.into_iter().map(|(_, address)| address).collect())
    }

    /// Adds a candidate of the server.
    pub fn handle_trickle(&mut self, trickle: &TrickleRequest, now: Instant) {
        if let Some((priority, address)) = candidate_of(trickle).as_deref().and_then(read_candidate) {
            self.peer.add_candidate(priority, address, now);
        }
    }

    /// Handles a datagram. Returns its RTP or RTCP packet, decrypted in place.
    pub fn handle_datagram<'a>(
        &mut self,
        from: SocketAddr,
        datagram: &'a mut [u8],
        now: Instant,
    ) -> Option<MediaPacket<'a>> {
        let packet = self.peer.handle(from, datagram, now);
        while let Some(event) = self.peer.poll_event() {
            self.is_connected |= matches!(event, PeerEvent::Connected);
        }
        packet
    }

    /// Runs the timers, whose shortest interval is 100 ms.
    pub fn handle_timeout(&mut self, now: Instant) {
        self.peer.handle_timeout(now);
    }

    /// Whether DTLS has connected.
    #[must_use]
    pub const fn is_connected(&self) -> bool {
        self.is_connected
    }

    /// Time since the last authenticated datagram of the server.
    #[must_use]
    pub fn silence(&self, now: Instant) -> Option<Duration> {
        self.peer.silence(now)
    }

    /// Encrypts an RTP or RTCP packet into the outbox. Without a connection it is lost.
    pub fn send_media(&mut self, packet: &[u8], outbox: &mut Outbox) {
        self.peer.send_media(packet, outbox);
    }

    /// Moves the datagrams of ICE and DTLS into the outbox.
    pub fn transmit(&mut self, outbox: &mut Outbox) {
        while let Some((to, datagram)) = self.peer.poll_transmit() {
            outbox.push(to, &datagram);
        }
    }
}
