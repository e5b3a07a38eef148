//! RTP to and from one phone.

use crate::codec::Encoder;
use crate::keypad::Keypad;
use crate::playout::Playout;
use crate::{FRAME, Frame};
use starling_media::packet::rtp;
use starling_media::transport::sdes::SdesSrtp;
use starling_sip::{Agreement, KEYS, Peer};
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::Duration;

/// Frames without a packet after which the phone may send from another port.
const RELEARN_FRAMES: u32 = 25;
/// Presses that are remembered, because their packets repeat and may be reordered.
const PRESSES_MAX: usize = 8;

/// The media of a call on the phone's side.
#[derive(Debug)]
pub struct Line {
    pub(crate) agreement: Agreement,
    peer: Peer,
    /// The source of the phone's packets, which differs from its description behind a NAT.
    source: Option<SocketAddr>,
    srtp: Option<SdesSrtp>,
    playout: Option<Playout>,
    presses: VecDeque<(u32, u8)>,
    silent_frames: u32,
    encoder: Encoder,
    keypad: Keypad,
    /// New at each node, so that no SRTP index is used twice with the call's key.
    ssrc: u32,
    index: u64,
    timestamp: u32,
    has_sent: bool,
}

impl Line {
    /// A line to the phone behind a signalling peer. `received` is [`Self::received`] of the call's previous node.
    #[must_use]
    pub fn new(agreement: Agreement, peer: Peer, received: Option<(u32, u64)>) -> Self {
        let mut srtp = agreement.keys.map(|(local, remote)| SdesSrtp::new(&local, &remote));
        if let Some((srtp, (ssrc, index))) = srtp.as_mut().zip(received) {
            srtp.continue_after(ssrc, index);
        }

        Self {
            encoder: Encoder::new(agreement.codec.1),
            agreement,
            peer,
            source: None,
            srtp,
            playout: None,
            presses: VecDeque::new(),
            silent_frames: 0,
            keypad: Keypad::default(),
            ssrc: rand::random(),
            index: rand::random_range(1..30_000),
            timestamp: rand::random::<u32>() >> 1,
            has_sent: false,
        }
    }

    /// Applies a later negotiation.
    pub fn update(&mut self, agreement: Agreement, peer: Peer) {
        if agreement.keys != self.agreement.keys {
            self.srtp = agreement.keys.map(|(local, remote)| SdesSrtp::new(&local, &remote));
        }
        if agreement.codec.1 != self.encoder.codec {
            self.encoder = Encoder::new(agreement.codec.1);
        }

        self.source.take_if(|_| agreement.remote != self.agreement.remote);
        self.agreement = agreement;
        self.peer = peer;
        self.silent_frames = 0;
    }

    /// The phone's SSRC with its SRTP index.
    #[must_use]
    pub fn received(&self) -> Option<(u32, u64)> {
        let ssrc = self.playout.as_ref()?.ssrc;
        Some((ssrc, self.srtp.as_ref()?.index_of(ssrc)?))
    }

    /// The time since the phone's last packet.
    #[must_use]
    pub fn silence(&self) -> Duration {
        self.silent_frames * Duration::from_millis(20)
    }

    /// Handles a datagram, and returns a newly pressed key. Only the call's own addresses are heard, or a stranger could divert its sound.
    pub fn handle(&mut self, from: SocketAddr, datagram: &mut [u8]) -> Option<char> {
        // A phone behind a NAT and a proxy shows its address only by its first packet.
        let is_hidden = !self.peer.may_name(self.agreement.remote.ip()) && !self.agreement.is_held;
        let is_related = self.srtp.is_some()
            || [self.agreement.remote.ip(), self.peer.source.ip()].contains(&from.ip())
            || self.source.map_or(is_hidden, |source| source.ip() == from.ip());
        let is_free = self.source.is_none_or(|source| source == from || self.silent_frames >= RELEARN_FRAMES);
        let header = rtp::parse(datagram).ok()?;

        if from != self.agreement.remote && !(is_related && is_free) {
            return None;
        }

        let (_, codec) = *self.agreement.received.iter().find(|(number, _)| *number == header.payload_type)?;
        let length = match &mut self.srtp {
            Some(srtp) => srtp.decrypt(datagram, header.length)?,
            None => datagram.len(),
        };
        let payload = &datagram[header.payload(&datagram[..length]).ok().filter(|range| !range.is_empty())?];

        self.source = Some(from);
        self.silent_frames = 0;
        if let Some(codec) = codec {
            self.playout.take_if(|playout| playout.ssrc != header.ssrc || playout.decoder.codec != codec);
            self.playout.get_or_insert_with(|| Playout::new(header.ssrc, codec)).push(header.timestamp, payload);
            return None;
        }

        let press = Some((header.timestamp, payload[0])).filter(|press| !self.presses.contains(press))?;
        self.presses.truncate(PRESSES_MAX - 1);
        self.presses.push_front(press);
        KEYS.chars().nth(press.1.into())
    }

    /// The caller's next frame. Music on hold is not passed on.
    pub fn pull(&mut self) -> Frame {
        self.silent_frames = self.silent_frames.saturating_add(1);
        match self.playout.as_mut().map(Playout::pull) {
            Some(frame) if !self.agreement.is_held => frame,
            _ => [0; FRAME],
        }
    }

    /// Queues keys for the phone; `w` waits half a second.
    pub fn press(&mut self, keys: &str) {
        self.keypad.press(keys);
    }

    /// Whether keys are being sent.
    #[must_use]
    pub fn is_pressing(&self) -> bool {
        self.keypad.is_busy()
    }

    /// Writes the next packet, and returns its destination. On hold it has silence, because providers end calls without RTP.
    pub fn send(&mut self, frame: &Frame, packet: &mut Vec<u8>) -> Option<SocketAddr> {
        let ticks = self.encoder.codec.clock_rate() / 50;
        self.timestamp = self.timestamp.wrapping_add(ticks);
        let press = self.keypad.advance();
        let to =
            self.source.or_else(|| Some(self.agreement.remote).filter(|remote| self.peer.may_name(remote.ip())))?;
        let event = press.as_ref().zip(self.agreement.event);
        let (is_first, number, timestamp) = match event {
            Some((press, (number, _))) => (press.age == 0, number, self.timestamp.wrapping_sub(press.age * ticks)),
            None => (!self.has_sent, self.agreement.codec.0, self.timestamp),
        };

        self.index += 1;
        self.has_sent = true;
        packet.clear();
        packet.extend([0x80, u8::from(is_first) << 7 | number]);
        packet.extend(
            (self.index as u16).to_be_bytes().into_iter().chain(timestamp.to_be_bytes()).chain(self.ssrc.to_be_bytes()),
        );

        match (event, &press) {
            (Some((press, (_, rate))), _) => packet.extend(press.event(rate / 50)),
            (None, Some(press)) => self.encoder.encode(&press.tone(), packet),
            (None, None) => self.encoder.encode(if self.agreement.is_held { &[0; FRAME] } else { frame }, packet),
        }

        if let Some(srtp) = &self.srtp {
            srtp.encrypt(packet, self.index);
        }
        Some(to)
    }
}
