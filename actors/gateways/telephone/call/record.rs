//! The settings of a call, and the state from which a successor continues it.

use crate::routing::dispatch::Party;
use serde::{Deserialize, Serialize};
use starling_protocol::livekit::{SipHeaderOptions, TrackInfo};
use starling_protocol::token::Claims;
use starling_sip::{DialogState, Headers};
use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Options {
    /// Headers of the answer to an incoming call.
    pub(crate) headers: Headers,
    pub(crate) headers_to_attributes: HashMap<String, String>,
    pub(crate) attributes_to_headers: HashMap<String, String>,
    pub(crate) include_headers: i32,
    pub(crate) ringing_timeout: Option<Duration>,
    pub(crate) ringing_status: Option<u16>,
    pub(crate) duration_max: Option<Duration>,
    pub(crate) media_timeout: Option<Duration>,
    pub(crate) plays_ringback: bool,
    /// The caller hears prompts, and has `*6` and `*9`. Agents want neither.
    pub(crate) has_menu: bool,
}

impl Options {
    /// The attributes for the headers of the other side.
    pub(crate) fn attributes(&self, headers: &Headers) -> BTreeMap<String, String> {
        let mut attributes = BTreeMap::new();
        for (name, value) in headers.iter().map(|(name, value)| (name.to_lowercase(), value)) {
            let is_included = match SipHeaderOptions::try_from(self.include_headers) {
                Ok(SipHeaderOptions::SipXHeaders) => name.starts_with("x-"),
                Ok(SipHeaderOptions::SipAllHeaders) => !name.ends_with("authorization"),
                _ => false,
            };

            let known = match name.as_str() {
                "x-twilio-callsid" => Some("sip.twilio.callSid".into()),
                "x-twilio-accountsid" => Some("sip.twilio.accountSid".into()),
                _ => None,
            };

            let mapped = self.headers_to_attributes.iter().filter(|(header, _)| header.eq_ignore_ascii_case(&name));
            let keys =
                mapped.map(|(_, key)| key.clone()).chain(known).chain(is_included.then(|| format!("sip.h.{name}")));
            attributes.extend(keys.map(|key| (key, value.clone())));
        }

        attributes
    }
}

/// The facts about the participant that prompts announce.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Situation {
    pub(crate) waits: bool,
    pub(crate) has_entered: bool,
    pub(crate) is_muted: bool,
    pub(crate) is_silenced: bool,
    pub(crate) has_hand: bool,
    pub(crate) is_recorded: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct SeatRecord {
    pub(crate) claims: Claims,
    pub(crate) sid: String,
    /// The client's id of the microphone's track.
    pub(crate) cid: Option<String>,
    /// That track, for a room that has lost it.
    pub(crate) track: Option<TrackInfo>,
    pub(crate) is_muted: bool,
    pub(crate) is_recorded: bool,
    /// The data messages up to the last key, which a successor must not press again.
    pub(crate) last_received: BTreeMap<String, u32>,
    pub(crate) announced: Situation,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Record {
    pub(crate) party: Party,
    pub(crate) options: Options,
    pub(crate) dialog: DialogState,
    /// `None` before a PIN.
    pub(crate) seat: Option<SeatRecord>,
    /// The phone's SSRC with a recent SRTP index.
    pub(crate) received: Option<(u32, u64)>,
}
