//! Offers and answers for one audio stream (RFC 3264), with keys for SRTP (RFC 4568).

use crate::crypto::{Crypto, SrtpFormat};
use crate::sdp::{self, Codec, Section};
use serde::{Deserialize, Serialize};
use std::fmt::Write as _;
use std::net::SocketAddr;

/// Payload types and clock rates of key presses in offers.
const EVENTS: [(u8, u32); 2] = [(101, 8_000), (110, 48_000)];

/// Payload type, codec and clock rate. Key presses have no codec.
type Format = (u8, Option<Codec>, u32);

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

impl std::fmt::Display for MediaPolicy {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let codecs: Vec<&str> = self.codecs.iter().map(|codec| codec.name()).collect();
        let encryption = match self.encryption {
            Encryption::Disable => "without",
            Encryption::Allow => "with or without",
            Encryption::Require => "with",
        };
        write!(formatter, "{} {encryption} SRTP", codecs.join(", "))
    }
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
    /// The layout of packets with these keys.
    #[serde(default)]
    pub srtp_format: SrtpFormat,
}

impl Agreement {
    /// Adds payload types that have no other meaning. Phones go on sending with numbers from an earlier offer or answer.
    fn keep_receiving(&mut self, earlier: impl IntoIterator<Item = (u8, Option<Codec>)>) {
        for (number, codec) in earlier {
            if self.received.iter().all(|(known, _)| *known != number) {
                self.received.push((number, codec));
            }
        }
    }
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
    pub(crate) policy: MediaPolicy,
    session_id: u32,
    pub(crate) version: u32,
    /// The local SRTP key. A successor keeps it, because some phones ignore a new key.
    key: [u8; 30],
    crypto_tag: u32,
    is_savp: bool,
    #[serde(default)]
    has_given_up_srtp: bool,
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
            has_given_up_srtp: false,
            policy,
            session_id: rand::random::<u32>() >> 1,
            version: 0,
            key: rand::random(),
            crypto_tag: 1,
            rejected: Default::default(),
            last: String::new(),
        }
    }

    /// The formats in use; all allowed ones before the first answer.
    fn agreed_formats(&self) -> Vec<Format> {
        let Some(Agreement { codec: (number, codec), event, .. }) = self.agreement else { return self.all_formats() };
        let event = event.map(|(number, rate)| (number, None, rate));
        [(number, Some(codec), codec.clock_rate())].into_iter().chain(event).collect()
    }

    /// All allowed formats, beginning with those in use. A dynamic payload type keeps its meaning (RFC 3264 §8.3.2).
    fn all_formats(&self) -> Vec<Format> {
        let mut formats = if self.agreement.is_some() { self.agreed_formats() } else { Vec::new() };
        let known = self.agreement.as_ref().map_or(&[][..], |agreed| &agreed.received);
        let codecs = self.policy.codecs.iter().map(|codec| (*codec as u8, Some(*codec), codec.clock_rate()));

        for (usual, codec, rate) in codecs.chain(EVENTS.map(|(number, rate)| (number, None, rate))) {
            let is_free = |number: &u8| {
                formats.iter().all(|(other, ..)| other != number)
                    && known.iter().all(|(other, meaning)| other != number || *meaning == codec)
            };
            if formats.iter().all(|format| (format.1, format.2) != (codec, rate))
                && let Some(number) = [usual].into_iter().chain(96..128).find(is_free)
            {
                formats.push((number, codec, rate));
            }
        }

        formats.sort_by_key(|(_, codec, _)| codec.is_none());
        formats
    }

    /// An offer that changes no codec.
    pub(crate) fn offer(&mut self) -> String {
        self.describe(&self.agreed_formats(), "sendrecv")
    }

    /// The offer for an INVITE without one, which may come from another device than the call did (RFC 3261 §14.2).
    pub(crate) fn full_offer(&mut self) -> String {
        self.describe(&self.all_formats(), "sendrecv")
    }

    /// Makes the first offer `RTP/SAVP` if SRTP is allowed. Many providers refuse a key in `RTP/AVP`.
    pub(crate) fn prefer_srtp(&mut self) {
        self.is_savp = self.policy.encryption != Encryption::Disable;
    }

    /// Starts again without SRTP. Returns false if that is not allowed, or was offered already.
    pub(crate) fn give_up_srtp(&mut self) -> bool {
        let is_optional = self.policy.encryption == Encryption::Allow && self.is_savp;
        if is_optional {
            self.is_savp = false;
            self.has_given_up_srtp = true;
            self.agreement = None;
        }
        is_optional
    }

    /// `None` for an offer without usable audio, which changes nothing.
    pub(crate) fn answer(&mut self, offer: &str) -> Option<String> {
        let sections = sdp::parse(offer)?;
        let (at, agreement) = sections.iter().enumerate().find_map(|(at, section)| Some((at, self.agree(section)?)))?;
        let reject =
            |it: &Section<'_>| format!("m={} 0 {} {}\r\n", it.kind, it.protocol, it.formats.first().unwrap_or(&"0"));
        self.rejected = (sections[..at].iter().map(reject).collect(), sections[at + 1..].iter().map(reject).collect());
        self.adopt(agreement, &sections[at]);

        let direction = match sections[at].direction {
            "sendonly" => "recvonly",
            "recvonly" => "sendonly",
            "inactive" => "inactive",
            _ => "sendrecv",
        };
        Some(self.describe(&self.agreed_formats(), direction))
    }

    /// Applies the answer to the last offer. Returns whether it is usable.
    pub(crate) fn accept(&mut self, answer: &str) -> bool {
        let sections = sdp::parse(answer).unwrap_or_default();
        let Some((section, mut agreement)) = sections.iter().find_map(|it| Some((it, self.agree(it)?))) else {
            return false;
        };

        // The phone should send with the numbers of the offer, but some use those of their answer.
        let offered = sdp::parse(&self.last).unwrap_or_default();
        let answered = std::mem::replace(&mut agreement.received, offered.iter().flat_map(Section::formats).collect());
        agreement.keep_receiving(answered);
        self.adopt(agreement, section);
        true
    }

    /// Like [`Self::accept`], for the answer in a response. With `sendonly`, that is an announcement and starts no hold.
    pub(crate) fn accept_response(&mut self, answer: &str) -> bool {
        let was_held = self.agreement.as_ref().is_some_and(|agreed| agreed.is_held);
        let is_usable = self.accept(answer);
        if let Some(agreed) = &mut self.agreement {
            agreed.is_held &= was_held || agreed.remote.ip().is_unspecified();
        }
        is_usable
    }

    fn adopt(&mut self, mut agreement: Agreement, section: &Section<'_>) {
        agreement.keep_receiving(self.agreement.take().into_iter().flat_map(|earlier| earlier.received));
        self.agreement = Some(agreement);
        self.is_savp = section.protocol == "RTP/SAVP";
        self.crypto_tag = section.crypto().map_or(1, |crypto| crypto.tag);
    }

    fn agree(&self, section: &Section<'_>) -> Option<Agreement> {
        let crypto = if self.policy.encryption != Encryption::Disable { section.crypto() } else { None };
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
        Some(Agreement {
            remote: SocketAddr::new(ip, section.port),
            codec,
            event: section.events().min_by_key(|(_, rate)| *rate != codec.1.clock_rate()),
            received: section.formats().collect(),
            is_held: ip.is_unspecified() || matches!(section.direction, "sendonly" | "inactive"),
            keys: crypto.map(|it| (Crypto::local(it.tag, self.key, it.format.has_short_tag).key, it.key)),
            srtp_format: crypto.map(|it| it.format).unwrap_or_default(),
        })
    }

    fn cryptos(&self) -> Vec<Crypto> {
        match &self.agreement {
            Some(Agreement { keys: None, .. }) => Vec::new(),
            Some(agreed) => vec![Crypto::local(self.crypto_tag, self.key, agreed.srtp_format.has_short_tag)],
            None if self.policy.encryption == Encryption::Disable || self.has_given_up_srtp => Vec::new(),
            None => vec![Crypto::local(1, self.key, false), Crypto::local(2, self.key, true)],
        }
    }

    fn describe(&mut self, formats: &[Format], direction: &str) -> String {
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

        text.extend(self.cryptos().iter().map(|crypto| format!("\r\n{}", crypto.attribute())));
        let _ = write!(text, "\r\na=ptime:20\r\na={direction}\r\n{}", self.rejected.1);
        self.version += u32::from(text != self.last);
        self.last = text;

        // The origin must stay the same at another node (RFC 3264 §8).
        format!("v=0\r\no=- {} {} IN IP4 0.0.0.0\r\n{}", self.session_id, self.version, self.last)
    }
}
