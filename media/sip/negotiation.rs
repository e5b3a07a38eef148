//! Offers and answers for one audio stream (RFC 3264), with keys for SRTP (RFC 4568).

use crate::sdp::{self, Codec, SUITE, Section};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use std::fmt::Write as _;
use std::net::SocketAddr;

/// Payload types and clock rates of key presses in offers.
const EVENTS: [(u8, u32); 2] = [(101, 8_000), (110, 48_000)];

/// Use of SRTP.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Encryption {
    /// Never.
    #[default]
    Disable,
    /// If the other side has it.
    Allow,
    /// Calls without it fail.
    Require,
}

/// The media that a call may use.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MediaPolicy {
    /// The codecs, the preferred one first.
    pub codecs: Vec<Codec>,
    /// Use of SRTP.
    pub encryption: Encryption,
}

/// The result of an offer and its answer.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Agreement {
    /// The phone's address for RTP.
    pub remote: SocketAddr,
    /// Payload type and codec to send.
    pub codec: (u8, Codec),
    /// Payload type and clock rate of key presses to send.
    pub event: Option<(u8, u32)>,
    /// The payload types that may arrive; `None` for key presses.
    pub received: Vec<(u8, Option<Codec>)>,
    /// The phone has put the call on hold.
    pub is_held: bool,
    /// The local and the remote SRTP key.
    pub keys: Option<([u8; 30], [u8; 30])>,
}

impl std::fmt::Debug for Agreement {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{:?} to {}", self.codec, self.remote)
    }
}

/// All offers and answers of a call.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Negotiation {
    pub(crate) local: SocketAddr,
    pub(crate) agreement: Option<Agreement>,
    policy: MediaPolicy,
    session_id: u32,
    pub(crate) version: u32,
    /// The local SRTP key. A successor keeps it, because some phones ignore a new key.
    key: [u8; 30],
    crypto_tag: u32,
    is_savp: bool,
    /// The lines of rejected sections before and after the audio, which every later description repeats.
    rejected: (String, String),
    /// The last description after its origin line. The version rises only when this changes.
    last: String,
}

impl std::fmt::Debug for Negotiation {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.agreement.fmt(formatter)
    }
}

impl Negotiation {
    /// For a call that receives RTP at `local`.
    #[must_use]
    pub fn new(local: SocketAddr, policy: MediaPolicy) -> Self {
        Self {
            local,
            agreement: None,
            is_savp: policy.encryption == Encryption::Require,
            policy,
            session_id: rand::random::<u32>() >> 1,
            version: 0,
            key: rand::random(),
            crypto_tag: 1,
            rejected: Default::default(),
            last: String::new(),
        }
    }

    fn formats(&self) -> Vec<(u8, Option<Codec>, u32)> {
        let (codecs, events): (Vec<_>, Vec<_>) = match &self.agreement {
            Some(agreed) => (vec![agreed.codec], agreed.event.into_iter().collect()),
            None => (self.policy.codecs.iter().map(|codec| (*codec as u8, *codec)).collect(), EVENTS.into()),
        };
        let codecs = codecs.into_iter().map(|(number, codec)| (number, Some(codec), codec.clock_rate()));
        codecs.chain(events.into_iter().map(|(number, rate)| (number, None, rate))).collect()
    }

    pub(crate) fn offer(&mut self) -> String {
        self.describe("sendrecv")
    }

    /// `None` for an offer without usable audio, which changes nothing.
    pub(crate) fn answer(&mut self, offer: &str) -> Option<String> {
        let sections = sdp::parse(offer)?;
        let (at, agreement) = sections.iter().enumerate().find_map(|(at, section)| Some((at, self.agree(section)?)))?;
        let reject =
            |it: &Section<'_>| format!("m={} 0 {} {}\r\n", it.kind, it.protocol, it.formats.first().unwrap_or(&"0"));
        self.rejected = (sections[..at].iter().map(reject).collect(), sections[at + 1..].iter().map(reject).collect());
        self.agreement = Some(agreement);
        self.is_savp = sections[at].protocol == "RTP/SAVP";
        self.crypto_tag = sections[at].crypto.map_or(1, |(tag, _)| tag);

        Some(self.describe(match sections[at].direction {
            "sendonly" => "recvonly",
            "recvonly" => "sendonly",
            "inactive" => "inactive",
            _ => "sendrecv",
        }))
    }

    /// Applies the answer to the last offer. Returns whether it is usable.
    pub(crate) fn accept(&mut self, answer: &str) -> bool {
        let Some(mut agreement) = sdp::parse(answer).and_then(|all| all.iter().find_map(|it| self.agree(it))) else {
            return false;
        };
        // The phone should send with the numbers of the offer, but some use those of their answer.
        agreement.received.splice(..0, self.formats().into_iter().map(|(number, codec, _)| (number, codec)));
        self.agreement = Some(agreement);
        true
    }

    fn agree(&self, section: &Section<'_>) -> Option<Agreement> {
        let crypto = if self.policy.encryption != Encryption::Disable { section.crypto } else { None };
        let is_usable = match section.protocol {
            "RTP/AVP" => crypto.is_some() || self.policy.encryption != Encryption::Require,
            "RTP/SAVP" => crypto.is_some(),
            _ => false,
        };

        let ip = section.ip?;
        if !is_usable || section.kind != "audio" || section.port == 0 {
            return None;
        }

        let codec = section.codecs().find(|(_, codec)| self.policy.codecs.contains(codec))?;
        let codecs = section.codecs().map(|(number, codec)| (number, Some(codec)));
        Some(Agreement {
            remote: SocketAddr::new(ip, section.port),
            codec,
            event: section.events().min_by_key(|(_, rate)| *rate != codec.1.clock_rate()),
            received: codecs.chain(section.events().map(|(number, _)| (number, None))).collect(),
            is_held: ip.is_unspecified() || matches!(section.direction, "sendonly" | "inactive"),
            keys: crypto.map(|(_, key)| (self.key, key)),
        })
    }

    fn describe(&mut self, direction: &str) -> String {
        let formats = self.formats();
        let family = if self.local.is_ipv4() { "IP4" } else { "IP6" };
        let ip = self.local.ip();
        let port = self.local.port();
        let protocol = if self.is_savp { "SAVP" } else { "AVP" };
        let mut text =
            format!("s=-\r\nc=IN {family} {ip}\r\nt=0 0\r\n{}m=audio {port} RTP/{protocol}", self.rejected.0);
        text.extend(formats.iter().map(|(number, ..)| format!(" {number}")));

        text.extend(formats.iter().map(|(number, codec, rate)| match codec {
            Some(Codec::Opus) => format!("\r\na=rtpmap:{number} opus/48000/2"),
            Some(codec) => format!("\r\na=rtpmap:{number} {}/{rate}", codec.name()),
            None => format!("\r\na=rtpmap:{number} telephone-event/{rate}\r\na=fmtp:{number} 0-15"),
        }));

        if self.agreement.as_ref().map_or(self.policy.encryption != Encryption::Disable, |it| it.keys.is_some()) {
            let _ = write!(text, "\r\na=crypto:{} {SUITE} inline:{}", self.crypto_tag, STANDARD.encode(self.key));
        }

        let _ = write!(text, "\r\na=ptime:20\r\na={direction}\r\n{}", self.rejected.1);
        self.version += u32::from(text != self.last);
        self.last = text;

        // The origin must stay the same at another node (RFC 3264 §8).
        format!("v=0\r\no=- {} {} IN IP4 0.0.0.0\r\n{}", self.session_id, self.version, self.last)
    }
}
