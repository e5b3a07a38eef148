//! The client's side of a WebRTC connection, with the server's DTLS, SRTP and STUN. Like a browser it can continue with another server:
//! with a new ICE generation and a new DTLS session, but the same SSRCs and data channels.

mod data_channels;
mod ice;
#[cfg(test)]
mod tests;

pub use data_channels::CHANNELS;

use super::certificate::Certificate;
use super::dtls::{Dtls, DtlsEvent};
use super::dtls_record::{HANDSHAKE, records};
use super::srtp::{RtpEncryptor, Srtp, SrtpProfile};
use super::srtp_keys;
use crate::codec::IceCredentials;
use crate::command::PeerEnd;
use crate::packet::rtp::{self, RtpHeader};
use crate::packet::{EncryptRtp, sequence};
use bytes::Bytes;
use data_channels::DataChannels;
use ice::Ice;
use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// SSRCs that a client receives.
const SOURCES_MAX: usize = 4_096;

/// The server's part of an SDP answer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RemoteDescription {
    /// ICE user name fragment.
    pub ufrag: String,
    /// ICE password.
    pub pwd: String,
    /// SHA-256 of the certificate.
    pub fingerprint: String,
    /// Priorities and addresses.
    pub candidates: Vec<(u32, SocketAddr)>,
}

/// Event of a connection.
#[derive(Debug, PartialEq, Eq)]
pub enum ClientEvent {
    /// DTLS is connected; sent again for each new server.
    Connected,
    /// ICE selected another server address.
    AddressChanged(SocketAddr),
    /// The data channels are open; sent again when a new server restarts the association.
    DataOpen,
    /// A message on a data channel.
    Data(Bytes),
    /// The server closed the connection.
    Closed,
    /// The DTLS handshake failed.
    Failed,
}

/// A decrypted packet.
#[derive(Debug)]
pub enum MediaPacket<'a> {
    /// The header, and the whole RTP packet.
    Rtp(RtpHeader, &'a [u8]),
    /// A compound RTCP packet.
    Rtcp(&'a [u8]),
}

/// SRTP with one server.
struct Media {
    srtp: Srtp,
    encryptor: RtpEncryptor,
    /// Highest index that was sent, by SSRC.
    indices: BTreeMap<u32, u64>,
}

/// One WebRTC connection, client side.
pub struct ClientTransport {
    certificate: Arc<Certificate>,
    ice: Ice,
    dtls: Dtls,
    dtls_events: VecDeque<DtlsEvent>,
    server_fingerprint: String,
    media: Option<Box<Media>>,
    data_channels: DataChannels,
    events: VecDeque<ClientEvent>,
}

impl std::fmt::Debug for ClientTransport {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("ClientTransport").field("server", &self.ice.selected()).finish_non_exhaustive()
    }
}

impl ClientTransport {
    /// A connection that has no answer yet. Clients may share a certificate.
    #[must_use]
    pub fn new(certificate: Arc<Certificate>) -> Self {
        Self {
            dtls: Dtls::new(Arc::clone(&certificate), true),
            certificate,
            ice: Ice::new(),
            dtls_events: VecDeque::new(),
            server_fingerprint: String::new(),
            media: None,
            data_channels: DataChannels::new(),
            events: VecDeque::new(),
        }
    }

    /// ICE credentials and certificate fingerprint for the next offer.
    #[must_use]
    pub fn local(&self) -> (&IceCredentials, String) {
        (self.ice.offered(), self.certificate.fingerprint())
    }

    /// Makes the next offer restart ICE.
    pub fn restart(&mut self) {
        self.ice.restart();
    }

    /// Applies the answer to the last offer; returns true if the DTLS session stays.
    pub fn handle_answer(&mut self, remote: &RemoteDescription, now: Instant) -> bool {
        let is_same_server = remote.fingerprint == self.server_fingerprint;
        if !is_same_server {
            // Browsers send close_notify to the previous server too.
            self.dtls.close();
            self.flush(now);
            self.dtls = Dtls::new(Arc::clone(&self.certificate), true);
            self.dtls.set_remote(&remote.fingerprint, true);
            self.server_fingerprint.clone_from(&remote.fingerprint);
        }

        let credentials = IceCredentials { ufrag: remote.ufrag.clone(), pwd: remote.pwd.clone() };
        self.ice.handle_answer(credentials, &remote.candidates, now);
        self.flush(now);
        is_same_server
    }

    /// Adds a trickled candidate of the server.
    pub fn add_candidate(&mut self, priority: u32, address: SocketAddr, now: Instant) {
        self.ice.add(address, priority, now);
        self.ice.handle_timeout(now);
    }

    /// The server's addresses.
    #[must_use]
    pub fn candidates(&self) -> Vec<SocketAddr> {
        self.ice.addresses()
    }

    /// Whether media can be sent.
    #[must_use]
    pub fn is_connected(&self) -> bool {
        self.dtls.session().is_some()
    }

    /// Time since the last datagram of the server.
    #[must_use]
    pub fn silence(&self, now: Instant) -> Option<Duration> {
        self.ice.silence(now)
    }

    /// When the server last answered an ICE check at the address in use.
    #[must_use]
    pub fn last_consent(&self) -> Option<Instant> {
        self.ice.last_consent
    }

    /// Handles a datagram; its first byte identifies the protocol (RFC 7983). Media are decrypted in place.
    pub fn handle<'a>(&mut self, from: SocketAddr, datagram: &'a mut [u8], now: Instant) -> Option<MediaPacket<'a>> {
        match datagram {
            [0..=3, ..] => self.handle_stun(from, datagram, now),
            [20..=63, ..] => {
                self.ice.touch(from, now);
                // The previous server's data would count as errors of the handshake.
                if self.is_connected() || records(datagram).any(|it| it.epoch == 0 || it.content_type == HANDSHAKE) {
                    self.dtls.handle(now, datagram, &mut self.dtls_events);
                }
            }
            [128..=191, 192..=223, ..] => {
                let length = self.media.as_mut()?.srtp.decrypt_rtcp(datagram).ok()?;
                return Some(MediaPacket::Rtcp(&datagram[..length]));
            }
            [128..=191, ..] => {
                self.ice.touch(from, now);
                let header = rtp::parse(datagram).ok()?;
                let length = self.media.as_mut()?.srtp.decrypt_rtp(datagram, header.length).ok()?;
                return Some(MediaPacket::Rtp(header, &datagram[..length]));
            }
            _ => {}
        }

        self.flush(now);
        None
    }

    fn handle_stun(&mut self, from: SocketAddr, datagram: &[u8], now: Instant) {
        if self.ice.handle(from, datagram, now) {
            self.events.push_back(ClientEvent::AddressChanged(from));
            self.dtls.repeat_flight(now);
        }
    }

    fn handle_dtls_event(&mut self, event: DtlsEvent, now: Instant) {
        match event {
            DtlsEvent::Connected => {
                let keys = self.dtls.session().and_then(|session| srtp_keys(&session.secrets, session.profile));
                let Some(mut srtp) = keys.map(Srtp::new) else { return self.events.push_back(ClientEvent::Failed) };
                srtp.max_sources = SOURCES_MAX;
                self.media = Some(Box::new(Media { encryptor: srtp.encryptor(), srtp, indices: BTreeMap::new() }));
                self.data_channels.start(now);
                self.events.push_back(ClientEvent::Connected);
            }
            DtlsEvent::Data(packet) => {
                let messages = self.data_channels.handle(now, packet.into());
                self.handle_messages(messages);
            }
            DtlsEvent::Ended(reason) => {
                self.server_fingerprint.clear();
                self.events.push_back(if reason == PeerEnd::Closed {
                    ClientEvent::Closed
                } else {
                    ClientEvent::Failed
                });
            }
        }
    }

    /// Appends an encrypted RTP or RTCP packet to `out`, and returns its destination; `None` without a connection.
    pub fn encrypt(&mut self, packet: &[u8], out: &mut Vec<u8>) -> Option<SocketAddr> {
        let to = self.ice.selected()?;
        if !self.is_connected() {
            return None;
        }

        let media = self.media.as_mut()?;
        if let [_, 192..=223, ..] = packet {
            let mut compound = packet.to_vec();
            media.srtp.encrypt_rtcp(&mut compound).ok()?;
            out.append(&mut compound);
        } else {
            let header = rtp::parse(packet).ok()?;
            let start = out.len();
            let highest = media.indices.entry(header.ssrc).or_insert(header.sequence.into());
            let index = sequence::unwrap(*highest, header.sequence);
            *highest = index.max(*highest);
            out.extend_from_slice(packet);
            out.resize(out.len() + media.encryptor.overhead(), 0);
            media.encryptor.encrypt(&mut out[start..], header.length, index);
        }

        Some(to)
    }

    /// Sends a message on the reliable data channel.
    pub fn send(&mut self, message: Vec<u8>, now: Instant) {
        self.data_channels.send(now, message);
        self.flush(now);
    }

    /// Runs the timers, whose shortest interval is 100 ms.
    pub fn handle_timeout(&mut self, now: Instant) {
        self.ice.handle_timeout(now);
        self.dtls.handle_timeout(now, &mut self.dtls_events);
        let messages = self.data_channels.handle_timeout(now);
        self.handle_messages(messages);
        self.flush(now);
    }

    fn handle_messages(&mut self, messages: Vec<Bytes>) {
        if std::mem::take(&mut self.data_channels.has_opened) {
            self.events.push_back(ClientEvent::DataOpen);
        }
        self.events.extend(messages.into_iter().map(ClientEvent::Data));
    }

    /// DTLS begins once ICE has selected an address.
    fn flush(&mut self, now: Instant) {
        let Some(to) = self.ice.selected() else { return };
        self.dtls.connect(now, SrtpProfile::AeadAes128Gcm, &mut self.dtls_events);
        while let Some(event) = self.dtls_events.pop_front() {
            self.handle_dtls_event(event, now);
        }
        if self.is_connected() {
            self.data_channels.out.drain(..).for_each(|packet| self.dtls.send(&packet));
        }
        self.ice.out.extend(std::iter::from_fn(|| Some((to, self.dtls.poll_transmit()?))));
    }

    /// The next event.
    pub fn poll_event(&mut self) -> Option<ClientEvent> {
        self.events.pop_front()
    }

    /// The next datagram of ICE or DTLS.
    pub fn poll_transmit(&mut self) -> Option<(SocketAddr, Vec<u8>)> {
        self.ice.out.pop_front()
    }
}
