//! WebRTC connection of a client, without sockets or a clock: ICE, DTLS, SRTP and data channels, on the protocol
//! crates of webrtc-rs. Like a browser it can continue with another server: with a new ICE generation and a new DTLS
//! session, but the same SSRCs and data channels.

mod data_channels;
mod dtls;
mod ice;
mod srtp;
mod stun;

pub(super) use data_channels::CHANNELS;
pub use dtls::DtlsIdentity;

use crate::outbox::Outbox;
use bytes::Bytes;
use data_channels::DataChannels;
use dtls::{Dtls, DtlsEvent};
use ice::{Credentials, Ice};
use srtp::Srtp;
use starling_media::packet::rtp::RtpHeader;
use std::collections::VecDeque;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Server address that DTLS and SCTP use. It is constant, so that ICE can change the real address at any time.
const VIRTUAL_PEER: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 9);

/// The server's part of an SDP answer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct RemoteDescription {
    pub(super) ufrag: String,
    pub(super) pwd: String,
    pub(super) fingerprint: String,
    /// Priorities and addresses.
    pub(super) candidates: Vec<(u32, SocketAddr)>,
}

/// Event of a connection.
#[derive(Debug)]
pub(super) enum PeerEvent {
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
}

/// A decrypted packet.
#[derive(Debug)]
pub enum MediaPacket<'a> {
    /// The header, and the whole RTP packet.
    Rtp(RtpHeader, &'a [u8]),
    /// A compound RTCP packet.
    Rtcp(&'a [u8]),
}

/// One connection.
pub(super) struct Peer {
    identity: Arc<DtlsIdentity>,
    ice: Ice,
    dtls: Option<Dtls>,
    server_fingerprint: String,
    srtp: Option<Box<Srtp>>,
    data_channels: DataChannels,
    events: VecDeque<PeerEvent>,
}

impl Peer {
    pub(super) fn new(identity: Arc<DtlsIdentity>) -> Self {
        let ice = Ice::new(Arc::clone(&identity.crypto));
        let (server_fingerprint, events) = (String::new(), VecDeque::new());
        Self { identity, ice, dtls: None, server_fingerprint, srtp: None, data_channels: DataChannels::new(), events }
    }

    /// ICE user name fragment, password and certificate fingerprint for the next offer.
    pub(super) fn local(&self) -> (&str, &str, &str) {
        let Credentials { ufrag, pwd } = self.ice.offered();
        (ufrag, pwd, &self.identity.fingerprint)
    }

    /// Makes the next offer restart ICE.
    pub(super) fn restart(&mut self) {
        self.ice.restart();
    }

    /// Applies the answer to the last offer; returns true if the server has the same certificate as before.
    pub(super) fn handle_answer(
        &mut self,
        remote: &RemoteDescription,
        now: Instant,
    ) -> rtc_shared::error::Result<bool> {
        let is_same_server = remote.fingerprint == self.server_fingerprint;
        if !is_same_server {
            let previous = self.dtls.replace(Dtls::connect(&self.identity, &remote.fingerprint, now)?);
            // Browsers send close_notify to the previous server too.
            if let Some((previous, to)) = previous.zip(self.ice.selected()) {
                self.ice.out.extend(previous.close(now).into_iter().map(|datagram| (to, datagram)));
            }
            self.server_fingerprint.clone_from(&remote.fingerprint);
        }
        let credentials = Credentials { ufrag: remote.ufrag.clone(), pwd: remote.pwd.clone() };
        self.ice.handle_answer(credentials, &remote.candidates, now);
        Ok(is_same_server)
    }

    /// Adds a trickled candidate of the server.
    pub(super) fn add_candidate(&mut self, priority: u32, address: SocketAddr, now: Instant) {
        self.ice.add(address, priority, now);
        self.ice.handle_timeout(now);
    }

    /// Time since the last authenticated datagram of the server.
    pub(super) fn silence(&self, now: Instant) -> Option<Duration> {
        self.ice.silence(now)
    }

    /// Handles a datagram; its first byte identifies the protocol (RFC 7983). Media are decrypted in place.
    pub(super) fn handle<'a>(
        &mut self,
        from: SocketAddr,
        datagram: &'a mut [u8],
        now: Instant,
    ) -> Option<MediaPacket<'a>> {
        match datagram {
            [0..=3, ..] => self.handle_stun(from, datagram, now),
            [20..=63, ..] => {
                self.ice.touch(from, now);
                let events = self.dtls.as_mut().map(|dtls| dtls.handle(now, datagram)).unwrap_or_default();
                events.into_iter().for_each(|event| self.handle_dtls(event, now));
                self.flush(now);
            }
            [128..=191, 192..=223, ..] => {
                let length = self.srtp.as_ref()?.decrypt_rtcp(datagram)?;
                return Some(MediaPacket::Rtcp(&datagram[..length]));
            }
            [128..=191, ..] => {
                self.ice.touch(from, now);
                let (header, length) = self.srtp.as_mut()?.decrypt_rtp(datagram)?;
                return Some(MediaPacket::Rtp(header, &datagram[..length]));
            }
            _ => {}
        }
        None
    }

    fn handle_stun(&mut self, from: SocketAddr, datagram: &[u8], now: Instant) {
        if !self.ice.handle(from, datagram, now) {
            return;
        }
        self.events.push_back(PeerEvent::AddressChanged(from));
        if let Some(dtls) = &mut self.dtls {
            dtls.retransmit(now);
        }
    }

    fn handle_dtls(&mut self, event: DtlsEvent, now: Instant) {
        match event {
            DtlsEvent::Connected(srtp) => {
                self.srtp = Some(srtp);
                self.data_channels.start(now);
                self.events.push_back(PeerEvent::Connected);
            }
            DtlsEvent::Data(packet) => {
                let messages = self.data_channels.handle(now, packet);
                self.handle_messages(messages);
            }
            DtlsEvent::Closed => self.events.push_back(PeerEvent::Closed),
        }
    }

    /// Encrypts an RTP or RTCP packet into the outbox; `None` before ICE and DTLS are connected.
    pub(super) fn send_media(&mut self, packet: &[u8], outbox: &mut Outbox) -> Option<()> {
        let to = self.ice.selected()?;
        self.dtls.as_ref().filter(|dtls| dtls.is_up())?;
        let srtp = self.srtp.as_mut()?;
        outbox.write(to, |out| match packet {
            [_, 192..=223, ..] => srtp.encrypt_rtcp(packet, out),
            _ => srtp.encrypt_rtp(packet, out),
        })
    }

    /// Sends a message on the reliable data channel.
    pub(super) fn send(&mut self, message: Vec<u8>, now: Instant) {
        self.data_channels.send(now, message);
        self.flush(now);
    }

    /// Runs the timers.
    pub(super) fn handle_timeout(&mut self, now: Instant) {
        self.ice.handle_timeout(now);
        if let Some(dtls) = self.dtls.as_mut().filter(|dtls| !dtls.is_up()) {
            dtls.handle_timeout(now);
        }
        let messages = self.data_channels.handle_timeout(now);
        self.handle_messages(messages);
        self.flush(now);
    }

    fn handle_messages(&mut self, messages: Vec<Bytes>) {
        if std::mem::take(&mut self.data_channels.has_opened) {
            self.events.push_back(PeerEvent::DataOpen);
        }
        self.events.extend(messages.into_iter().map(PeerEvent::Data));
    }

    fn flush(&mut self, now: Instant) {
        let Some(dtls) = self.dtls.as_mut().filter(|dtls| dtls.is_up()) else { return };
        for packet in self.data_channels.out.drain(..) {
            dtls.send(now, &packet);
        }
    }

    pub(super) fn poll_event(&mut self) -> Option<PeerEvent> {
        self.events.pop_front()
    }

    /// The next datagram to send. DTLS datagrams wait until ICE has selected an address.
    pub(super) fn poll_transmit(&mut self) -> Option<(SocketAddr, Vec<u8>)> {
        let check = self.ice.out.pop_front();
        check.or_else(|| {
            let to = self.ice.selected()?;
            Some((to, self.dtls.as_mut()?.out.pop_front()?))
        })
    }
}
