//! The server side of one WebRTC connection: ICE, DTLS, SRTP and data channels.
//!
//! Datagrams and the time go in; datagrams and events come out. The transport has no sockets, no clock, and no notion
//! of tracks or rooms. [`Transport::export`] returns its whole state, and [`Transport::import`] continues the
//! connection in another process or on another node.

mod certificate;
mod classify;
pub mod client;
mod dcep;
mod dtls;
mod dtls_client_hello;
mod dtls_handshake;
mod dtls_record;
mod dtls_server_hello;
mod error;
mod event;
mod handover;
mod ice;
pub mod limits;
pub(crate) mod replay_window;
mod sctp;
mod sctp_filter;
mod sctp_previous_association;
pub mod sdes;
mod srtp;
mod srtp_cipher;
mod standby_check;
mod state;
mod stun;
pub mod stun_client;
mod stun_server;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;

pub use certificate::Certificate;
pub use classify::{DatagramClass, classify, is_for_turn_server, local_ufrag};
pub use error::{CertificateError, ImportError, SendDataError, SrtpError};
pub use event::TransportEvent;
pub use srtp::{RtpEncryptor, SrtpProfile};
pub use standby_check::{StandbyCheck, read_standby_check};
#[cfg(test)]
pub(crate) use standby_check::{controlled_check, controlling_check};
pub use state::{STATE_VERSION, TransportState};
pub(crate) use stun::{MessageType, ice_transaction};
pub use stun_server::binding_response;

use crate::codec::{Channel, Channels, IceCredentials, RemoteTransport, Setup};
use crate::command::PeerEnd;
use crate::id::Path;
use dtls::{Dtls, DtlsEvent};
use ice::Ice;
use sctp::{Sctp, SctpEvent};
use srtp::{Keys, Srtp};

/// Label of the DTLS exporter for SRTP (RFC 5764 §4.2).
const SRTP_LABEL: &str = "EXTRACTOR-dtls_srtp";

/// Parameters of a new transport.
#[derive(Clone, Debug)]
pub struct TransportConfig {
    /// Certificate of the DTLS server.
    pub certificate: Arc<Certificate>,
    /// ICE credentials of the server.
    pub local: IceCredentials,
    /// Which side opens the data channels, or which ones exist already.
    pub channels: Channels,
    /// Use AEAD_AES_128_GCM if the client offers it; `false` forces AES_CM_128_HMAC_SHA1_80.
    pub gcm: bool,
}

/// Numbers of dropped datagrams and packets.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TransportDrops {
    /// STUN messages that were malformed, not authenticated or not expected.
    pub stun: u64,
    /// DTLS datagrams and records that were malformed, not authenticated or not expected.
    pub dtls: u64,
    /// SCTP packets and messages that were malformed or not expected.
    pub sctp: u64,
    /// Outgoing datagrams dropped because there was no path or the queue was full.
    pub transmit: u64,
}

/// One WebRTC connection, server side.
#[derive(Debug)]
pub struct Transport {
    ice: Ice,
    dtls: Dtls,
    srtp: Option<Srtp>,
    sctp: Sctp,
    channels: Channels,
    /// Time at which the connection ends unless it is established; `None` once it is.
    connect_by: Option<Instant>,
    ended: bool,
    out: VecDeque<(Path, Vec<u8>)>,
    events: VecDeque<TransportEvent>,
    dtls_events: VecDeque<DtlsEvent>,
    packets: Vec<Bytes>,
    transmit_dropped: u64,
}

impl Transport {
    /// Sets the generation of the server's ICE candidates. Nominations of a later generation have higher numbers.
    pub fn set_generation(&mut self, generation: u16) {
        self.ice.set_generation(generation);
    }

    /// Generation of the server's ICE candidates.
    #[must_use]
    pub fn generation(&self) -> u16 {
        self.ice.generation()
    }

    /// Creates a transport that waits for the client's first datagram.
    #[must_use]
    pub fn new(config: TransportConfig, now: Instant) -> Self {
        Self::assemble(
            Ice::new(config.local),
            Dtls::new(config.certificate, config.gcm),
            Sctp::new(&config.channels),
            config.channels,
            Some(now + limits::CONNECT_TIMEOUT),
        )
    }

    fn assemble(ice: Ice, dtls: Dtls, sctp: Sctp, channels: Channels, connect_by: Option<Instant>) -> Self {
        Self {
            ice,
            dtls,
            srtp: None,
            sctp,
            channels,
            connect_by,
            ended: false,
            out: VecDeque::new(),
            events: VecDeque::new(),
            dtls_events: VecDeque::new(),
            packets: Vec::new(),
            transmit_dropped: 0,
        }
    }

    /// Applies the transport attributes of the remote description. Early DTLS datagrams wait for it. The transport ends
    /// if the description makes the server the DTLS client of data channels, or changes the certificate of an established connection.
    pub fn set_remote(&mut self, remote: RemoteTransport) {
        if self.ended {
            return;
        }

        self.ice.set_remote(remote.ice);
        let is_client = remote.setup == Setup::Passive;
        if is_client && remote.sctp_port.is_some() {
            self.end(PeerEnd::HandshakeFailed);
        } else if let Some(event) = self.dtls.set_remote(&remote.fingerprint, is_client) {
            self.dtls_events.push_back(event);
            self.handle_dtls_events(None);
        }
    }

    /// Starts an ICE restart: sets new local credentials. The old ones stay valid until the client nominates a path
    /// with the new ones.
    pub fn restart_ice(&mut self, local: IceCredentials) {
        self.ice.restart(local);
    }

    /// Handles a STUN message: answers checks, follows nominations, and matches responses to the server's own checks.
    pub fn handle_stun(&mut self, now: Instant, path: Path, datagram: &[u8]) {
        if !self.ended {
            self.ice.handle(now, path, datagram);
            if self.path().is_some() {
                // Every endpoint has this profile.
                self.dtls.connect(now, SrtpProfile::Aes128CmSha1_80, &mut self.dtls_events);
                self.handle_dtls_events(None);
            }
            self.flush(now);
        }
    }

    /// Handles a DTLS datagram. The path does not matter: DTLS authenticates its records.
    pub fn handle_dtls(&mut self, now: Instant, _path: Path, datagram: &[u8]) {
        if !self.ended {
            self.dtls.handle(now, datagram, &mut self.dtls_events);
            self.handle_dtls_events(Some(now));
            self.flush(now);
        }
    }

    /// Decrypts an SRTP packet in place and returns its length without the tag. `header_length` covers CSRCs and
    /// extensions.
    pub fn decrypt_rtp(&mut self, datagram: &mut [u8], header_length: usize) -> Result<usize, SrtpError> {
        self.srtp.as_mut().ok_or(SrtpError::NotConnected)?.decrypt_rtp(datagram, header_length)
    }

    /// Starts loading the state that a received datagram needs.
    pub(crate) fn prefetch_inbound(&self, class: DatagramClass) {
        crate::prefetch::prefetch(&self.ice);
        if let Some(srtp) = &self.srtp {
            srtp.prefetch_inbound(class == DatagramClass::Rtp);
        }
    }

    /// Decrypts an SRTCP packet in place and returns its length without index and tag.
    pub fn decrypt_rtcp(&mut self, datagram: &mut [u8]) -> Result<usize, SrtpError> {
        self.srtp.as_mut().ok_or(SrtpError::NotConnected)?.decrypt_rtcp(datagram)
    }

    /// Encrypts a compound RTCP packet in place, with the next SRTCP index.
    pub fn encrypt_rtcp(&mut self, packet: &mut Vec<u8>) -> Result<(), SrtpError> {
        self.srtp.as_mut().ok_or(SrtpError::NotConnected)?.encrypt_rtcp(packet)
    }

    /// Encryptor for outgoing RTP; `None` before the connection is established.
    #[must_use]
    pub fn rtp_encryptor(&self) -> Option<RtpEncryptor> {
        self.srtp.as_ref().map(Srtp::encryptor)
    }

    /// Whether the client may send an SRTP packet again with changed header extensions, as libwebrtc does without RTX. With
    /// AES-GCM, two packets with one index reveal the authentication key (RFC 7714 §8.4).
    #[must_use]
    pub fn allows_repeated_indices(&self) -> bool {
        self.dtls.session().is_some_and(|session| session.profile != SrtpProfile::AeadAes128Gcm)
    }

    /// Selects a cipher for which [`Self::allows_repeated_indices`] is true, if the client offers one. Has no effect after the
    /// client's first DTLS message.
    pub fn prefer_repeated_indices(&mut self) {
        self.dtls.avoid_gcm();
    }

    /// Returns the next datagram to send.
    pub fn poll_transmit(&mut self) -> Option<(Path, Vec<u8>)> {
        self.out.pop_front()
    }

    /// Returns the next event.
    pub fn poll_event(&mut self) -> Option<TransportEvent> {
        self.events.pop_front()
    }

    /// Time of the next call of [`Transport::handle_timeout`].
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        if self.ended {
            return None;
        }
        let parts = [self.ice.poll_timeout(), self.dtls.poll_timeout(), self.sctp.poll_timeout(), self.connect_by];
        parts.into_iter().flatten().min()
    }

    /// Handles everything that is due: retransmissions, expiries, timeouts.
    pub fn handle_timeout(&mut self, now: Instant) {
        if self.ended {
            return;
        }

        if self.connect_by.is_some() && !self.ice.has_remote_credentials() {
            // The v0 publisher connection is negotiated once the client publishes, which may be never. Its timeout
            // starts with the remote description; until then the session's end closes it.
            self.connect_by = Some(now + limits::CONNECT_TIMEOUT);
        }

        if self.connect_by.is_some_and(|at| at <= now) {
            self.end(PeerEnd::ConsentExpired);
            return;
        }

        self.ice.handle_timeout(now);
        self.dtls.handle_timeout(now, &mut self.dtls_events);
        self.handle_dtls_events(Some(now));
        self.sctp.handle_timeout(now);
        self.flush(now);
    }

    /// Sends a binary message on a data channel. A message that exceeds the channel's buffer is refused; on an
    /// unreliable channel that counts as packet loss.
    pub fn send_data(&mut self, now: Instant, channel: Channel, payload: &[u8]) -> Result<(), SendDataError> {
        if self.ended {
            return Err(SendDataError::NotOpen(channel));
        }
        let result = self.sctp.send(now, channel, payload);
        self.flush(now);
        result
    }

    /// Bytes of a data channel that the client has not acknowledged; `None` if the channel is not open.
    pub fn buffered_amount(&mut self, channel: Channel) -> Option<usize> {
        if self.ended { None } else { self.sctp.buffered_amount(channel) }
    }

    /// Whether the client has acknowledged data that follow lost ones, so that the buffered bytes are not the latest.
    #[must_use]
    pub fn has_data_gaps(&self) -> bool {
        self.sctp.has_gaps
    }

    /// Limits the SCTP receive window that the client is sent from now on. With `None`, its messages are not accepted at all.
    pub fn limit_receive_window(&mut self, bytes: Option<usize>) {
        self.sctp.receive_window = bytes;
    }

    /// Restores data channels that the client opened on an earlier connection, with their SCTP streams. They need no
    /// DCEP handshake. Unless an association is up, a new INIT restarts the client's association after the DTLS
    /// handshake (RFC 9260 §5.2).
    pub fn restore_channels(&mut self, now: Instant, channels: Vec<(u16, Channel)>) {
        if !self.ended {
            self.sctp.restore_channels(&channels);
            self.channels = Channels::Existing(channels);
            self.flush(now);
        }
    }

    /// Path of outgoing datagrams.
    #[must_use]
    pub fn selected_path(&self) -> Option<Path> {
        self.ice.selected()
    }

    /// The server's current ICE user name fragment.
    #[must_use]
    pub fn local_ufrag(&self) -> &str {
        self.ice.local_ufrag()
    }

    /// All valid local user name fragments: the current one and, during an ICE restart, the previous one.
    pub fn local_ufrags(&self) -> impl Iterator<Item = &str> {
        self.ice.local_ufrags()
    }

    /// Records that the client sends media on this path. This may end the use of the datagram relay. Returns whether
    /// datagrams or events are pending.
    pub fn media_received_on(&mut self, now: Instant, path: Path) -> bool {
        let is_eventful = !self.ended && self.ice.selected() != Some(path) && self.ice.media_received_on(now, path);
        if is_eventful {
            self.flush(now);
        }
        is_eventful
    }

    /// Whether the client has sent checks on this path, not just responses.
    #[must_use]
    pub fn is_used_by_peer(&self, path: Path) -> bool {
        self.ice.is_used_by_peer(path)
    }

    /// Time of the last authenticated STUN message on a path.
    #[must_use]
    pub fn last_received_on(&self, path: Path) -> Option<Instant> {
        self.ice.last_received_on(path)
    }

    /// Whether media can flow.
    #[must_use]
    pub fn is_connected(&self) -> bool {
        self.srtp.is_some()
    }

    /// Numbers of dropped datagrams and packets.
    #[must_use]
    pub fn drops(&self) -> TransportDrops {
        TransportDrops {
            stun: self.ice.dropped,
            dtls: self.dtls.dropped,
            sctp: self.sctp.dropped,
            transmit: self.transmit_dropped,
        }
    }

    /// Removes a path whose TCP connection has closed.
    pub fn close_path(&mut self, path: Path) {
        self.ice.close_path(path);
        self.events.append(&mut self.ice.events);
    }

    /// Closes the connection with a DTLS `close_notify`. No event follows.
    pub fn close(&mut self) {
        if !self.ended {
            self.dtls.close();
            self.send_dtls();
            self.ended = true;
            self.srtp = None;
        }
    }

    fn end(&mut self, reason: PeerEnd) {
        if !std::mem::replace(&mut self.ended, true) {
            self.srtp = None;
            self.events.push_back(TransportEvent::Closed(reason));
        }
    }

    /// `now` is only needed for application data; callers pass `None` where there can be none.
    fn handle_dtls_events(&mut self, now: Option<Instant>) {
        while let Some(event) = self.dtls_events.pop_front() {
            match event {
                DtlsEvent::Connected => {
                    let keys = self.dtls.session().and_then(|session| srtp_keys(&session.secrets, session.profile));
                    let Some(keys) = keys else { return self.end(PeerEnd::HandshakeFailed) };
                    self.srtp = Some(Srtp::new(keys));
                    self.connect_by = None;
                    self.events.push_back(TransportEvent::Connected);
                }
                DtlsEvent::Data(packet) => {
                    if let Some(now) = now {
                        self.sctp.handle(now, packet);
                    }
                }
                DtlsEvent::Ended(reason) => {
                    self.send_dtls();
                    self.end(reason);
                }
            }
        }
    }

    /// Collects the datagrams and events of ICE, SCTP and DTLS.
    fn flush(&mut self, now: Instant) {
        for (path, datagram) in std::mem::take(&mut self.ice.out) {
            self.transmit(path, datagram);
        }

        while let Some(event) = self.ice.events.pop_front() {
            match event {
                TransportEvent::Closed(reason) => self.end(reason),
                event => self.events.push_back(event),
            }
        }

        if self.is_connected() {
            self.sctp.restart_kept_association(now);
        }

        while let Some(event) = self.sctp.poll_event() {
            match event {
                SctpEvent::Open(channel) => self.events.push_back(TransportEvent::ChannelOpen(channel)),
                SctpEvent::Closed(channel) => self.events.push_back(TransportEvent::ChannelClosed(channel)),
                SctpEvent::Data(channel, payload) => {
                    self.events.push_back(TransportEvent::Data { channel, payload });
                }
                SctpEvent::Fault => self.end(PeerEnd::Fault),
            }
        }

        // SCTP keeps its packets while there is no path: after an import the INIT would be lost.
        if self.is_connected() && self.path().is_some() {
            self.sctp.poll_transmit(now, &mut self.packets);
            for packet in self.packets.drain(..) {
                self.dtls.send(&packet);
            }
        }

        self.send_dtls();
    }

    fn path(&self) -> Option<Path> {
        self.ice.selected().or_else(|| self.ice.latest_path())
    }

    fn send_dtls(&mut self) {
        let path = self.path();
        while let Some(datagram) = self.dtls.poll_transmit() {
            match path {
                Some(path) => self.transmit(path, datagram),
                None => self.transmit_dropped += 1,
            }
        }
    }

    fn transmit(&mut self, path: Path, datagram: Vec<u8>) {
        if self.out.len() >= limits::MAX_QUEUED_DATAGRAMS {
            self.transmit_dropped += 1;
        } else {
            self.out.push_back((path, datagram));
        }
    }
}

/// The keys of the remote side, and those of this one.
fn srtp_keys(secrets: &dtls_record::Secrets, profile: SrtpProfile) -> Option<(Keys, Keys)> {
    let material = secrets.export_keying_material(SRTP_LABEL, profile.keying_material_length());
    let (client, server) = Keys::from_keying_material(profile, &material)?;
    Some(if secrets.is_client { (server, client) } else { (client, server) })
}

#[cfg(test)]
mod test_client;
#[cfg(test)]
pub(crate) mod testing;

#[cfg(test)]
mod tests;
