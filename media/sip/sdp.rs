//! The parts of a telephone's session description that a call uses (RFC 8866).

use crate::crypto::Crypto;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

const SECTIONS_MAX: usize = 16;
/// Length of the summary of a description, which goes into a call's entry and into a response.
const SUMMARY_CHARS_MAX: usize = 200;

/// Codec of a call. Its value is its payload type in offers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Codec {
    /// Opus.
    Opus = 111,
    /// G.722.
    G722 = 9,
    /// G.711, µ-law.
    Pcmu = 0,
    /// G.711, A-law.
    Pcma = 8,
}

impl Codec {
    /// All codecs, the preferred one first.
    pub const ALL: [Self; 4] = [Self::G722, Self::Opus, Self::Pcmu, Self::Pcma];

    /// Its name in SDP.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Opus => "opus",
            Self::G722 => "G722",
            Self::Pcmu => "PCMU",
            Self::Pcma => "PCMA",
        }
    }

    /// RTP ticks per second. G.722 has 8,000 although it carries twice as many samples (RFC 3551 §4.5.2).
    #[must_use]
    pub const fn clock_rate(self) -> u32 {
        if matches!(self, Self::Opus) { 48_000 } else { 8_000 }
    }
}

/// One `m=` section, with the values that it inherits from the session.
#[derive(Clone, Default)]
pub(crate) struct Section<'a> {
    pub(crate) kind: &'a str,
    pub(crate) port: u16,
    pub(crate) protocol: &'a str,
    pub(crate) formats: Vec<&'a str>,
    pub(crate) ip: Option<IpAddr>,
    pub(crate) direction: &'a str,
    /// The values of `a=crypto`.
    cryptos: Vec<&'a str>,
    rtpmaps: Vec<(u8, &'a str, u32)>,
}

impl Section<'_> {
    fn payload_types(&self) -> impl Iterator<Item = u8> {
        self.formats.iter().filter_map(|format| format.parse().ok()).filter(|number| *number < 128).take(64)
    }

    /// The supported codecs with their payload types, in the sender's order.
    pub(crate) fn codecs(&self) -> impl Iterator<Item = (u8, Codec)> {
        self.payload_types().filter_map(|number| {
            let is_meant = |codec: &Codec| match self.rtpmaps.iter().find(|map| map.0 == number) {
                Some((_, name, rate)) => name.eq_ignore_ascii_case(codec.name()) && *rate == codec.clock_rate(),
                None => number < 96 && number == *codec as u8,
            };
            Some((number, Codec::ALL.into_iter().find(is_meant)?))
        })
    }

    /// Payload types and clock rates of key presses.
    pub(crate) fn events(&self) -> impl Iterator<Item = (u8, u32)> {
        let maps = self.payload_types().filter_map(|number| self.rtpmaps.iter().find(|map| map.0 == number));
        maps.filter(|map| map.1.eq_ignore_ascii_case("telephone-event")).map(|map| (map.0, map.2))
    }

    /// The supported payload types; `None` for key presses.
    pub(crate) fn formats(&self) -> impl Iterator<Item = (u8, Option<Codec>)> {
        let codecs = self.codecs().map(|(number, codec)| (number, Some(codec)));
        codecs.chain(self.events().map(|(number, _)| (number, None)))
    }

    /// The first supported key, with the longer tag if there is a choice.
    pub(crate) fn crypto(&self) -> Option<Crypto> {
        self.cryptos.iter().filter_map(|value| Crypto::parse(value)).min_by_key(|crypto| crypto.format.has_short_tag)
    }

    fn summary(&self) -> String {
        let name = |number: u8| match self.rtpmaps.iter().find(|map| map.0 == number) {
            Some((_, name, _)) => (*name).to_owned(),
            None => self.codecs().find(|it| it.0 == number).map_or_else(|| number.to_string(), |it| it.1.name().into()),
        };
        let suites = self.cryptos.iter().filter_map(|value| value.split_whitespace().nth(1));
        let names: Vec<String> = self.payload_types().map(name).chain(suites.map(String::from)).collect();
        format!("{} over {} with {}", self.kind, self.protocol, names.join(", "))
    }
}

/// The protocols, codecs and suites of a description, without its keys.
pub(crate) fn summary(text: &str) -> String {
    let sections: Vec<String> = parse(text).iter().flatten().map(Section::summary).collect();
    if sections.is_empty() {
        return "no media".into();
    }
    sections.join("; ").chars().filter(|it| !it.is_control()).take(SUMMARY_CHARS_MAX).collect()
}

pub(crate) fn parse(text: &str) -> Option<Vec<Section<'_>>> {
    let mut session = Section::default();
    let mut sections = Vec::new();
    for line in text.lines().map(str::trim) {
        if let Some(media) = line.strip_prefix("m=") {
            let mut words = media.split_whitespace();
            let kind = words.next()?;
            if sections.len() >= SECTIONS_MAX {
                return None;
            }
            let port = words.next()?.split('/').next()?.parse().ok()?;
            let protocol = words.next()?;
            sections.push(Section { kind, port, protocol, formats: words.collect(), ..session.clone() });
        }

        let section = sections.last_mut().unwrap_or(&mut session);
        if let Some(connection) = line.strip_prefix("c=") {
            section.ip = connection.split_whitespace().nth(2).and_then(|ip| ip.parse().ok());
        } else if let Some(map) = line.strip_prefix("a=rtpmap:") {
            section.rtpmaps.extend(rtpmap(map));
        } else if let Some(value) = line.strip_prefix("a=crypto:") {
            section.cryptos.push(value);
        } else if let Some(direction @ ("sendrecv" | "sendonly" | "recvonly" | "inactive")) = line.strip_prefix("a=") {
            section.direction = direction;
        }
    }

    Some(sections)
}

fn rtpmap(value: &str) -> Option<(u8, &str, u32)> {
    let mut words = value.split([' ', '/']).filter(|word| !word.is_empty());
    Some((words.next()?.parse().ok()?, words.next()?, words.next()?.parse().ok()?))
}
