//! Validation of trunks and rules, by themselves and against the others.
#![expect(deprecated, reason = "applications still send these fields")]

use super::dispatch::room_and_pin;
use super::fields::{check_durations, check_headers, media};
use super::numbers::compete;
use super::table::{Item, RoutingTable};
use crate::error::{Result, TelephoneError, invalid, require};
use crate::settings::Settings;
use prost::Message as _;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::sip_dispatch_rule::Rule;
use starling_runtime::address::parse_block;
use starling_sip::Uri;

const TRUNKS_MAX: usize = 1_000;
const RULES_MAX: usize = 20_000;
const ITEM_BYTES_MAX: usize = 32 * 1_024;
pub(crate) const PIN_DIGITS_MAX: usize = 16;

impl RoutingTable {
    pub(super) fn check(&self, item: &Item, is_new: bool, settings: &Settings) -> Result<()> {
        let (bytes, count, limit, what) = match item {
            Item::Inbound(trunk) => (trunk.encoded_len(), self.trunks().count(), TRUNKS_MAX, "trunks"),
            Item::Outbound(trunk) => (trunk.encoded_len(), self.trunks().count(), TRUNKS_MAX, "trunks"),
            Item::Rule(rule) => (rule.encoded_len(), self.rules().count(), RULES_MAX, "dispatch rules"),
        };

        require(
            bytes <= ITEM_BYTES_MAX,
            &format!("{what} may have {ITEM_BYTES_MAX} bytes each, and this one has {bytes}"),
        )?;

        if is_new && count >= limit {
            return Err(TelephoneError::Full(format!("the limit of {limit} {what} is reached")));
        }

        match item {
            Item::Inbound(trunk) => self.check_inbound(trunk, settings),
            Item::Outbound(trunk) => {
                check_outbound(trunk)?;
                settings.check_server(&Uri::of_server(&trunk.address).unwrap_or_default(), "address")
            }
            Item::Rule(rule) => self.check_rule(rule, settings),
        }
    }

    fn check_inbound(&self, trunk: &lk::SipInboundTrunkInfo, settings: &Settings) -> Result<()> {
        require(
            trunk.auth_username.is_empty() == trunk.auth_password.is_empty(),
            "auth_username and auth_password belong together",
        )?;

        let has_source =
            !trunk.auth_username.is_empty() || !trunk.allowed_addresses.is_empty() || !settings.providers.is_empty();
        require(
            has_source,
            "the trunk needs allowed_addresses or auth_username, unless telephone.providers names the source of its calls",
        )?;

        let are_networks = trunk.allowed_addresses.iter().all(|it| parse_block(it).is_some());
        require(are_networks, "allowed_addresses must be IP addresses or networks such as 192.0.2.0/24")?;
        require(
            matches!(trunk.ringing_timeout_status, 0 | 400..700),
            "ringing_timeout_status must be from 400 to 699",
        )?;
        check_headers(&trunk.headers, &trunk.attributes_to_headers)?;
        check_durations(&[trunk.ringing_timeout, trunk.max_call_duration])?;
        media(&[(&trunk.media, trunk.media_encryption)])?;

        let mut others = self.inbound().filter(|other| other.sip_trunk_id != trunk.sip_trunk_id);
        match others.find(|other| {
            compete(&other.numbers, &trunk.numbers) && compete(&other.allowed_numbers, &trunk.allowed_numbers)
        }) {
            Some(other) => {
                Err(invalid(format!("conflicting inbound trunks: {} has the same numbers", other.sip_trunk_id)))
            }
            None => Ok(()),
        }
    }

    fn check_rule(&self, rule: &lk::SipDispatchRuleInfo, settings: &Settings) -> Result<()> {
        let kind = rule.rule.as_ref().and_then(|it| it.rule.as_ref()).ok_or_else(|| invalid("rule is missing"))?;
        let (room, pin) = room_and_pin(rule);
        let limits = settings.limits.get();
        require(!room.is_empty() || !matches!(kind, Rule::DispatchRuleDirect(_)), "room_name is missing")?;
        require(
            pin.len() <= PIN_DIGITS_MAX && pin.bytes().all(|it| it.is_ascii_digit()),
            "pin must have up to 16 digits",
        )?;

        limits
            .check_room_name(room)
            .and(limits.check_metadata(&rule.metadata))
            .and(limits.check_attributes(&rule.attributes))
            .map_err(invalid)?;

        media(&[(&rule.media, rule.media_encryption)])?;
        let has_media = rule.media_encryption != 0 || rule.media.as_ref().is_some_and(|media| media.encoded_len() > 0);
        require(
            pin.is_empty() || !has_media,
            "a call is answered before its PIN, so set media and media_encryption on the trunk",
        )?;

        let rival = self.rules().find(|other| {
            room_and_pin(other).1 == pin
                && other.sip_dispatch_rule_id != rule.sip_dispatch_rule_id
                && compete(&other.trunk_ids, &rule.trunk_ids)
                && compete(&other.numbers, &rule.numbers)
                && compete(&other.inbound_numbers, &rule.inbound_numbers)
        });

        match rival {
            // La Suite Meet creates the rule of a room from two places, and expects this code.
            Some(other) if other.rule == rule.rule => Err(TelephoneError::Exists(other.sip_dispatch_rule_id.clone())),
            Some(other) => Err(invalid(format!(
                "conflicting dispatch rules: {} has the same trunk, numbers and PIN",
                other.sip_dispatch_rule_id
            ))),
            None => Ok(()),
        }
    }
}

pub(crate) fn check_outbound(trunk: &lk::SipOutboundTrunkInfo) -> Result<()> {
    require(
        Uri::of_server(&trunk.address).is_some(),
        "the trunk's address must be a host or host:port, without \"sip:\"",
    )?;
    require(
        trunk.from_host.is_empty() || Uri::of_server(&trunk.from_host).is_some(),
        "from_host must be a host or host:port",
    )?;
    require(!trunk.numbers.is_empty(), "numbers is missing")?;
    check_headers(&trunk.headers, &trunk.attributes_to_headers)?;

    media(&[(&trunk.media, trunk.media_encryption)]).map(drop)
}
