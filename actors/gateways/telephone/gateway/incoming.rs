//! Messages that belong to no call yet, and PINs. Nothing is stored for a sender before its trunk has authenticated it.
#![expect(deprecated, reason = "applications still set media_encryption")]

use super::Gateway;
use super::wrong_pins::Attempt;
use crate::call::actor::CallActor;
use crate::call::message::Input;
use crate::call::record::Options;
use crate::call::state::Call;
use crate::call_table::CallStage;
use crate::routing::dispatch::{Party, hex, room_and_pin};
use crate::routing::fields::{duration, media};
use crate::routing::numbers::{covers, lists};
use aws_lc_rs::hmac;
use starling_protocol::livekit as lk;
use starling_protocol::token::Claims;
use starling_runtime::clock;
use starling_runtime::ids::Ids;
use starling_sip::digest::{Credentials, challenge};
use starling_sip::{ALLOW, Dialog, Message, Negotiation, Peer, Uri};
use std::net::IpAddr;
use std::sync::Arc;

/// A nonce is valid in its period and the next one.
const NONCE_PERIOD_S: u64 = 30;
const NUMBER_CHARS_MAX: usize = 48;

enum Refusal {
    Challenge { realm: String, nonce: String },
    Status(u16, String),
}

impl Gateway {
    fn sign(&self, text: &str) -> String {
        hex(&hmac::sign(&self.secret, text.as_bytes()).as_ref()[..12])
    }

    /// Whether a provider or a trunk names this address.
    pub(super) fn is_known(&self, ip: IpAddr) -> bool {
        self.providers_at(ip).next().is_some()
            || self.shared.routing.registry.table().inbound().any(|it| covers(&it.allowed_addresses, ip))
    }

    /// Handles a message. Returns whether it belongs to a call or a registration.
    pub(super) fn receive(self: &Arc<Self>, from: Peer, mut message: Message) -> bool {
        tracing::debug!(source = %from.source, ?message, "SIP message received");
        message.mark_source(from.source);
        let own = message.tag(if message.status.is_some() { "From" } else { "To" });

        // A repeated INVITE and its CANCEL lead to the same tag.
        let derive = || {
            self.sign(&format!(
                "tag {} {:?} {} {}",
                from.source.ip(),
                message.tag("From"),
                message.sequence,
                message.call_id()
            ))
        };

        let is_new = own.is_none();
        let tag = own.map_or_else(derive, String::from);
        if let Some(route) = self.routes.lock().get(&tag) {
            let _ = route.inputs.try_send(Input::Sip(from, message.into()));
            return true;
        }

        let response = match (message.method.as_str(), is_new) {
            (method, _) if method == "ACK" || message.status.is_some() => return false,
            ("INVITE", true) => match self.accept(&from, &message, &tag) {
                Ok(()) => return true,
                Err(Refusal::Challenge { realm, nonce }) => challenge(&message, &tag, &realm, &nonce),
                Err(Refusal::Status(code, reason)) => {
                    metrics::counter!("starling_telephone_refusals_total", "status" => code.to_string()).increment(1);
                    *self.last_refusal.lock() =
                        Some((clock::calendar().unix_ms, format!("{code} to {}: {reason}", from.source.ip())));
                    message.response(code, &tag)
                }
            },
            ("OPTIONS", true) => message.response(self.check_capacity().map_or(503, |()| 200), &tag),
            ("CANCEL" | "BYE", _) | (_, false) => message.response(481, &tag),
            _ => message.response(405, &tag).with("Allow", ALLOW),
        };
        self.send(&from, &response);

        false
    }

    fn party_of(&self, invite: &Message) -> Option<Party> {
        let from = invite.address("From")?.parts();
        let to = invite.address("To")?.parts();
        let target = Uri::parse(&invite.uri)?;

        // `To` has the first number of a forwarded call, and the request URI has the account of a registered one.
        let is_listed = self.shared.routing.registry.table().inbound().any(|trunk| lists(&trunk.numbers, &target.user));
        let called = if is_listed || to.user.is_empty() { target.user } else { to.user };
        let [number, trunk_number] = [from.user, called].map(|user| user.chars().take(NUMBER_CHARS_MAX).collect());
        let is_private = invite.header("Privacy").is_some_and(|value| value.contains("id") || value.contains("user"));
        Some(Party {
            call_id: Ids::random().sid("SCL_"),
            number,
            trunk_number,
            is_private,
            host: from.host,
            ..Party::default()
        })
    }

    /// The trunk of an INVITE, with the credentials for our own requests in its call.
    fn authenticate(
        &self,
        source: IpAddr,
        invite: &Message,
        party: &mut Party,
    ) -> Result<(lk::SipInboundTrunkInfo, Credentials), Refusal> {
        let provider = self
            .providers_at(source)
            .min_by_key(|it| !lists(&[it.number.clone(), it.username.clone()], &party.trunk_number));
        let as_trunk = provider.map(|it| lk::SipInboundTrunkInfo {
            sip_trunk_id: it.name.clone(),
            media_encryption: it.encryption as i32,
            ..Default::default()
        });

        let Some(trunk) = self.shared.routing.registry.table().trunk_for(party, source, as_trunk) else {
            return Err(Refusal::Status(
                403,
                format!("no provider or trunk allows this address and caller for {:?}", party.trunk_number),
            ));
        };

        let credentials = Credentials { username: trunk.auth_username.clone(), password: trunk.auth_password.clone() };
        if !credentials.username.is_empty() {
            let period = (clock::now() - self.started).as_secs() / NONCE_PERIOD_S;
            let nonces =
                [period + 1, period].map(|period| self.sign(&format!("nonce {period} {source} {}", invite.call_id())));
            let realm = if trunk.auth_realm.is_empty() { "starling" } else { &trunk.auth_realm }.into();
            if !credentials.verify(invite, &nonces).ok_or(Refusal::Challenge { realm, nonce: nonces[0].clone() })? {
                return Err(Refusal::Status(403, format!("wrong user name or password for {}", trunk.sip_trunk_id)));
            }
        }

        party.trunk_id = trunk.sip_trunk_id.clone();
        party.may_enter_meetings = provider.is_some();
        Ok((trunk, provider.map_or(credentials, |provider| provider.credentials())))
    }

    fn accept(self: &Arc<Self>, from: &Peer, invite: &Message, tag: &str) -> Result<(), Refusal> {
        let unavailable = |reason| Refusal::Status(503, reason);
        if !self.shared.routing.registry.is_complete() {
            return Err(unavailable("the node has not read the trunks yet".into()));
        }

        let mut party = self
            .party_of(invite)
            .ok_or_else(|| Refusal::Status(400, "From, To or the request URI is invalid".into()))?;
        let (trunk, credentials) = self.authenticate(from.source.ip(), invite, &mut party)?;

        let rule = self.shared.routing.registry.table().rule_for(&party, None);
        if rule.is_none() && !party.may_enter_meetings {
            return Err(Refusal::Status(
                404,
                format!("no dispatch rule matches {:?} on {}", party.trunk_number, party.trunk_id),
            ));
        }

        let mut layers = vec![(&trunk.media, trunk.media_encryption)];
        layers.extend(rule.as_ref().map(|rule| (&rule.media, rule.media_encryption)));
        let (policy, media_timeout) = media(&layers).map_err(|error| Refusal::Status(500, error.to_string()))?;
        let sockets = self.check_capacity().and_then(|()| self.open_media()).map_err(unavailable)?;

        let options = Options {
            headers: trunk.headers.into_iter().collect(),
            headers_to_attributes: trunk.headers_to_attributes,
            attributes_to_headers: trunk.attributes_to_headers,
            include_headers: trunk.include_headers,
            ringing_timeout: duration(trunk.ringing_timeout),
            ringing_status: u16::try_from(trunk.ringing_timeout_status).ok().filter(|code| *code > 0),
            duration_max: duration(trunk.max_call_duration),
            media_timeout,
            ..Options::default()
        };
        party.attributes = options.attributes(&invite.headers);

        party.attributes.insert("sip.callIDFull".into(), invite.call_id().into());
        let claims = rule.filter(|rule| room_and_pin(rule).1.is_empty()).map(|rule| party.claims_by_rule(&rule));
        let now = clock::now();

        let mut dialog = Dialog::idle(
            tag.into(),
            self.local(from.transport),
            from.clone(),
            credentials,
            Negotiation::new(sockets.public, policy),
        );
        dialog.ring(invite.clone(), now);

        let mut call = Call::new(dialog, party, options, Arc::clone(&self.equipment), clock::calendar());
        match claims {
            Some(claims) => call.enter(claims, CallStage::Ringing, now),
            None => call.ask_for_pin(now),
        }
        CallActor::new(self, call, sockets).spawn();

        Ok(())
    }

    pub(crate) async fn check_pin(&self, party: &Party, pin: &str) -> Result<Option<Box<Claims>>, String> {
        let rule = self.shared.routing.registry.table().rule_for(party, Some(pin));
        let claims = match &rule {
            Some(rule) => Some(party.claims_by_rule(rule)),
            None if party.may_enter_meetings => self
                .meetings
                .room_of(pin)
                .await
                .map_err(|it| it.to_string())?
                .map(|room| party.claims_of_guest(room.into())),
            None => None,
        };
        let attempt =
            Attempt { trunk: &party.trunk_id, number: &party.number, digits: pin.len(), is_wrong: claims.is_none() };
        self.wrong_pins.lock().attempt(&attempt, clock::now())?;

        Ok(claims.map(Box::new))
    }
}
