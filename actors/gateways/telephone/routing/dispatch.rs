//! The trunk and the rule for an incoming call, and the participant that follows from them.

use super::numbers::{allows, covers, last_digits, lists, masked};
use super::table::RoutingTable;
use aws_lc_rs::digest;
use serde::{Deserialize, Serialize};
use starling_protocol::RoomName;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::sip_dispatch_rule::Rule;
use starling_protocol::token::{Claims, VideoGrants};
use starling_runtime::clock;
use starling_runtime::ids::Ids;
use std::collections::BTreeMap;
use std::net::IpAddr;

/// Validity of a caller's claims, seconds. The room's host prolongs them.
const CLAIMS_SECONDS: i64 = 600;

/// The other party of a call, and the way by which it is reached.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Party {
    pub(crate) call_id: String,
    pub(crate) trunk_id: String,
    pub(crate) number: String,
    /// The caller withholds the number, which the provider has sent anyway (RFC 3323).
    pub(crate) is_private: bool,
    pub(crate) host: String,
    pub(crate) trunk_number: String,
    /// The call comes from one of the operator's providers, so the PINs of meetings apply.
    pub(crate) may_enter_meetings: bool,
    pub(crate) attributes: BTreeMap<String, String>,
}

impl RoutingTable {
    /// The trunk for a call. A trunk that names the called number decides alone, so that its restrictions cannot be bypassed.
    pub(crate) fn trunk_for(
        &self,
        party: &Party,
        source: IpAddr,
        provider: Option<lk::SipInboundTrunkInfo>,
    ) -> Option<lk::SipInboundTrunkInfo> {
        let is_named = self.inbound().any(|trunk| lists(&trunk.numbers, &party.trunk_number));
        let fits = |trunk: &&lk::SipInboundTrunkInfo| {
            let has_source = match (trunk.allowed_addresses.is_empty(), trunk.auth_username.is_empty()) {
                (false, _) => covers(&trunk.allowed_addresses, source),
                (true, true) => provider.is_some(),
                (true, false) => is_named || provider.is_none(),
            };
            has_source && if is_named { lists(&trunk.numbers, &party.trunk_number) } else { trunk.numbers.is_empty() }
        };
        if !is_named && self.inbound().find(fits).is_none() {
            return provider;
        }

        let allowed = self.inbound().filter(fits).filter(|trunk| allows(&trunk.allowed_numbers, &party.number));
        allowed.min_by_key(|trunk| (trunk.allowed_numbers.is_empty(), age(trunk.created_at))).cloned()
    }

    /// The rule for a call, in LiveKit's order. Of duplicates that two nodes have accepted, the older one applies.
    pub(crate) fn rule_for(&self, party: &Party, pin: Option<&str>) -> Option<lk::SipDispatchRuleInfo> {
        let fitting = self.rules().filter(|rule| {
            pin.is_none_or(|pin| !pin.is_empty() && pin == room_and_pin(rule).1)
                && (rule.trunk_ids.is_empty() || rule.trunk_ids.contains(&party.trunk_id))
                && allows(&rule.inbound_numbers, &party.number)
                && allows(&rule.numbers, &party.trunk_number)
        });

        let rank = |rule: &&lk::SipDispatchRuleInfo| {
            let kind = match kind(rule) {
                Some(Rule::DispatchRuleDirect(_)) => 0,
                Some(Rule::DispatchRuleIndividual(_)) => 1,
                _ => 2,
            };
            let wildcards = u8::from(rule.numbers.is_empty()) + u8::from(rule.inbound_numbers.is_empty());
            (rule.trunk_ids.is_empty(), wildcards, room_and_pin(rule).1.is_empty(), kind, age(rule.created_at))
        };
        fitting.min_by_key(rank).cloned()
    }
}

fn age(created: Option<pbjson_types::Timestamp>) -> Option<(i64, i32)> {
    created.map(|it| (it.seconds, it.nanos))
}

fn kind(rule: &lk::SipDispatchRuleInfo) -> Option<&Rule> {
    rule.rule.as_ref()?.rule.as_ref()
}

/// The room or its prefix, and the PIN.
pub(crate) fn room_and_pin(rule: &lk::SipDispatchRuleInfo) -> (&str, &str) {
    match kind(rule) {
        Some(Rule::DispatchRuleDirect(it)) => (&it.room_name, &it.pin),
        Some(Rule::DispatchRuleIndividual(it)) => (&it.room_prefix, &it.pin),
        Some(Rule::DispatchRuleCallee(it)) => (&it.room_prefix, &it.pin),
        None => ("", ""),
    }
}

impl Party {
    /// The participant as LiveKit names it.
    pub(crate) fn claims(&self, room: RoomName, hides_number: bool) -> Claims {
        let mut attributes = self.attributes.clone();
        let now_s = clock::calendar().unix_ms / 1_000;
        let known = [
            ("callID", &self.call_id),
            ("trunkID", &self.trunk_id),
            ("phoneNumber", &self.number),
            ("trunkPhoneNumber", &self.trunk_number),
            ("hostname", &self.host),
        ];

        let known = known.into_iter().take(if hides_number { 2 } else { 5 }).filter(|(_, value)| !value.is_empty());
        attributes.extend(known.map(|(name, value)| (format!("sip.{name}"), value.clone())));
        let is_anonymous = ["", "anonymous", "unknown", "restricted", "unavailable", "+266696687"]
            .contains(&&*self.number.to_lowercase());
        let identity = match (is_anonymous, hides_number) {
            // With one identity, each such caller would replace the one before.
            (true, _) => format!("anonymous_{}", self.call_id),
            (false, true) => hex(&digest::digest(&digest::SHA256, self.number.as_bytes()).as_ref()[..8]),
            (false, false) => self.number.clone(),
        };

        Claims {
            sub: format!("sip_{identity}").into(),
            name: format!("Phone {}", self.shown_number(hides_number)).trim_end().into(),
            kind: "sip".into(),
            attributes,
            nbf: Some(now_s),
            exp: now_s + CLAIMS_SECONDS,
            video: VideoGrants { room_join: true, room, can_update_own_metadata: Some(true), ..VideoGrants::default() },
            ..Claims::default()
        }
    }

    pub(crate) fn masked_number(&self) -> String {
        masked(if self.is_private { "" } else { &self.number })
    }

    fn shown_number(&self, is_hidden: bool) -> String {
        if is_hidden { last_digits(&self.number) } else { self.number.clone() }
    }

    pub(crate) fn claims_by_rule(&self, rule: &lk::SipDispatchRuleInfo) -> Claims {
        let (number, is_random) = match kind(rule) {
            Some(Rule::DispatchRuleIndividual(it)) => (self.shown_number(rule.hide_phone_number), !it.no_randomness),
            Some(Rule::DispatchRuleCallee(it)) => (self.trunk_number.clone(), it.randomize),
            _ => (String::new(), false),
        };

        let mut parts = vec![room_and_pin(rule).0.to_owned(), number];
        parts.retain(|part| !part.is_empty());
        parts.extend(is_random.then(|| Ids::random().sid("")));

        let claims = self.claims(parts.join("_").into(), rule.hide_phone_number);
        let rule_id = ("sip.ruleID".into(), rule.sip_dispatch_rule_id.clone());
        Claims {
            attributes: rule.attributes.clone().into_iter().chain(claims.attributes).chain([rule_id]).collect(),
            metadata: rule.metadata.clone(),
            room_preset: rule.room_preset.clone(),
            room_config: rule.room_config.as_ref().and_then(|config| serde_json::to_value(config).ok()),
            ..claims
        }
    }

    /// A guest of the meeting page. Its identity is that of the call: numbers can be forged, and a hash would reveal them.
    pub(crate) fn claims_of_guest(&self, room: RoomName) -> Claims {
        let claims = Self { attributes: BTreeMap::new(), ..self.clone() }.claims(RoomName::default(), true);
        Claims {
            sub: format!("sip_{}", self.call_id).into(),
            name: self.masked_number(),
            video: VideoGrants::of_meeting_page(room, false),
            ..claims
        }
    }
}

pub(crate) fn hex(bytes: &[u8]) -> String {
    bytes
        .iter()
        .flat_map(|byte| [byte >> 4, byte & 15])
        .filter_map(|digit| char::from_digit(digit.into(), 16))
        .collect()
}
