//! RTP to and from one phone.

use crate::codec::Encoder;
use crate::key_events::KeyEvents;
use crate::key_tones::KeyTones;
use crate::keypad::Keypad;
use crate::playout::Playout;
use crate::sources::Sources;
use crate::{FRAME, Frame};
use ipnet::IpNet;
use starling_media::packet::rtp;
use starling_media::transport::sdes::SdesSrtp;
use starling_sip::{Agreement, Peer};
use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;
use std::time::Duration;

/// Frames without a packet after which the phone may send from another port.
const RELEARN_FRAMES: u32 = 25;
/// Dropped packets in a row that are reported. Fewer are late ones of a previous source or key, or those of a port scanner.
const DROPS_REPORTED: u32 = 50;
/// Payload types that phones send unasked: comfort noise, and RTCP at the port of RTP (RFC 5761 §4).
const COMFORT_NOISE: u8 = 13;
const RTCP: RangeInclusive<u8> = 64..=95;

/// Reason why the phone's packets are not used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dropped {
    /// They come from an address that does not belong to the call.
    Stranger(IpAddr),
    /// The session descriptions do not have this payload type.
    PayloadType(u8),
    /// The key in the phone's description does not fit them.
    Undecryptable,
}

impl std::fmt::Display for Dropped {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Stranger(ip) => write!(formatter, "RTP from {ip} is dropped: add it to the trunk's addresses"),
            Self::PayloadType(number) => write!(formatter, "RTP with the unknown payload type {number} is dropped"),
            Self::Undecryptable => formatter.write_str("RTP is dropped, because it cannot be decrypted"),
        }
    }
}

/// The media of a call on the phone's side.
#[derive(Debug)]
pub struct Line {
    pub(crate) agreement: Agreement,
    sources: Sources,
    srtp: Option<SdesSrtp>,
    playout: Option<Playout>,
    key_events: KeyEvents,
    /// `None` once the phone has sent an event: it then needs no tones, and an echo could be taken for one.
    key_tones: Option<KeyTones>,
    tone_keys: Vec<char>,
    silent_frames: u32,
    drops: u32,
    dropped: Option<Dropped>,
    encoder: Encoder,
    keypad: Keypad,
    /// New at each node, so that no SRTP index is used twice with the call's key.
    ssrc: u32,
    index: u64,
    timestamp: u32,
    has_sent: bool,
}

impl Line {
    /// A line to the phone behind a signalling peer, whose provider has these networks. `received` is [`Self::received`] of the call's previous node.
    #[must_use]
    pub fn new(agreement: Agreement, peer: Peer, networks: Vec<IpNet>, received: Option<(u32, u64)>) -> Self {
        let mut srtp = srtp_of(&agreement);
        if let Some((srtp, (ssrc, index))) = srtp.as_mut().zip(received) {
            srtp.continue_after(ssrc, index);
        }

        Self {
            encoder: Encoder::new(agreement.codec.1),
            agreement,
            sources: Sources::new(peer, networks),
            srtp,
            playout: None,
            key_events: KeyEvents::default(),
            key_tones: Some(KeyTones::default()),
            tone_keys: Vec::new(),
            silent_frames: 0,
            drops: 0,
            dropped: None,
            keypad: Keypad::default(),
            ssrc: rand::random(),
            index: rand::random_range(1..30_000),
            timestamp: rand::random::<u32>() >> 1,
            has_sent: false,
        }
    }

    /// Applies a later negotiation.
    pub fn update(&mut self, agreement: Agreement, peer: Peer) {
        if (agreement.keys, agreement.srtp_format) != (self.agreement.keys, self.agreement.srtp_format) {
            self.srtp = srtp_of(&agreement);
        }
        if agreement.codec.1 != self.encoder.codec {
            self.encoder = Encoder::new(agreement.codec.1);
        }

        self.sources.last.take_if(|_| agreement.remote != self.agreement.remote);
        self.agreement = agreement;
        self.sources.peer = peer;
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

    /// The latest reason for which many packets were dropped.
    #[must_use]
    pub const fn dropped(&self) -> Option<Dropped> {
        self.dropped
    }

    /// Handles a datagram, and returns a newly pressed key.
    pub fn handle(&mut self, from: SocketAddr, datagram: &mut [u8]) -> Option<char> {
        self.receive(from, datagram).unwrap_or_else(|reason| {
            self.drops = self.drops.saturating_add(1);
            // Keys with an unknown number are a few packets between others.
            if self.drops >= DROPS_REPORTED || matches!(reason, Dropped::PayloadType(_)) && self.dropped.is_none() {
                self.dropped = Some(reason);
                self.drops = 0;
            }
            None
        })
    }

    fn receive(&mut self, from: SocketAddr, datagram: &mut [u8]) -> Result<Option<char>, Dropped> {
        let header = match rtp::parse(datagram) {
            Ok(header) if !RTCP.contains(&header.payload_type) => header,
            _ => return Ok(None),
        };
        if !self.sources.admits(from, &self.agreement, self.silent_frames >= RELEARN_FRAMES) {
            return Err(Dropped::Stranger(from.ip()));
        }

        let length = match &mut self.srtp {
            Some(srtp) => srtp.decrypt(datagram, header.length).ok_or(Dropped::Undecryptable)?,
            None => datagram.len(),
        };
        let payload = &datagram[header.payload(&datagram[..length]).unwrap_or_default()];
        // Empty packets keep a NAT open, and have an unknown type on purpose (RFC 6263 §4.6).
        if payload.is_empty() || header.payload_type == COMFORT_NOISE {
            return Ok(None);
        }
        let format = self.agreement.received.iter().find(|(number, _)| *number == header.payload_type);
        let (_, codec) = *format.ok_or(Dropped::PayloadType(header.payload_type))?;

        self.sources.last = Some(from);
        self.silent_frames = 0;
        self.drops = 0;
        if let Some(codec) = codec {
            self.playout.take_if(|playout| playout.ssrc != header.ssrc || playout.decoder.codec != codec);
            self.playout.get_or_insert_with(|| Playout::new(header.ssrc, codec)).push(header.timestamp, payload);
            return Ok(None);
        }

        self.key_tones = None;
        let rate = self.agreement.event.map_or(self.agreement.codec.1.clock_rate(), |(_, rate)| rate);
        Ok(self.key_events.handle(header.timestamp, header.marker, payload, rate))
    }

    /// The caller's next frame. Music on hold and the tones of keys are not passed on.
    pub fn pull(&mut self) -> Frame {
        self.silent_frames = self.silent_frames.saturating_add(1);
        self.tone_keys.clear();
        let Some(playout) = &mut self.playout else { return [0; FRAME] };
        let frame = playout.pull();
        if self.agreement.is_held {
            return [0; FRAME];
        }

        // The jitter buffer would split a tone where it stalls, and lose one where it catches up.
        let Some(tones) = &mut self.key_tones else { return frame };
        let keys = tones.push(&playout.original);
        // A line may echo the tones that it receives.
        if !self.keypad.is_busy() {
            self.tone_keys = keys;
        }
        if tones.is_pressed() { [0; FRAME] } else { frame }
    }

    /// The keys whose tones have started in the last [`Self::pull`].
    pub fn take_tone_keys(&mut self) -> Vec<char> {
        std::mem::take(&mut self.tone_keys)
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
        let to = self.sources.destination(&self.agreement)?;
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

fn srtp_of(agreement: &Agreement) -> Option<SdesSrtp> {
    let (local, remote) = agreement.keys?;
    let mut srtp = SdesSrtp::new(&local, &remote);
    srtp.expect_mki(agreement.srtp_format.mki_bytes.into());
    if agreement.srtp_format.has_short_tag {
        srtp.shorten_tags();
    }
    Some(srtp)
}
