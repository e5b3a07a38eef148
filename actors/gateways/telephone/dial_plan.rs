//! The INVITE, participant and settings that follow from the request for an outgoing call.
#![expect(deprecated, reason = "applications still send these fields")]

use crate::call::record::Options;
use crate::error::{Result, invalid, require};
use crate::routing::checks::check_outbound;
use crate::routing::dispatch::Party;
use crate::routing::fields::{check_durations, check_headers, duration, media};
use crate::routing::numbers::plain;
use crate::settings::Provider;
use serde::{Deserialize, Serialize};
use starling_protocol::livekit as lk;
use starling_protocol::token::Claims;
use starling_runtime::ids::Ids;
use starling_sip::digest::Credentials;
use starling_sip::{Invitation, KEYS, MediaPolicy, NameAddr, Transport, Uri};
use std::time::Duration;

const RINGING_TIME: Duration = Duration::from_secs(60);
const TEXT_BYTES_MAX: usize = 256;

/// An outgoing call, for the node that makes it.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct DialPlan {
    pub(crate) party: Party,
    pub(crate) claims: Claims,
    pub(crate) invitation: Invitation,
    pub(crate) keys: String,
    pub(crate) next_hop: Uri,
    pub(crate) transport: Transport,
    pub(crate) credentials: Credentials,
    pub(crate) policy: MediaPolicy,
    pub(crate) options: Options,
    pub(crate) page_calls_max: Option<u16>,
}

pub(crate) fn checked_uri(uri: String, field: &str) -> Result<String> {
    let is_valid = uri.len() <= TEXT_BYTES_MAX && Uri::parse(&uri).is_some();
    require(is_valid, &format!("{field} must be a sip: or tel: URI of up to {TEXT_BYTES_MAX} bytes")).map(|()| uri)
}

fn uri_of(values: &lk::SipUri) -> String {
    let host = if values.host.is_empty() { &values.ip } else { &values.host };
    let uri = Uri {
        user: values.user.clone(),
        host: host.clone(),
        port: u16::try_from(values.port).ok().filter(|port| *port > 0),
    };
    with_transport(&uri, transport_of(values.transport()))
}

fn with_transport(uri: &Uri, transport: Transport) -> String {
    if transport == Transport::Udp { uri.to_string() } else { format!("{uri};transport={}", transport.name()) }
}

fn transport_of(transport: lk::SipTransport) -> Transport {
    match transport {
        lk::SipTransport::Tcp => Transport::Tcp,
        lk::SipTransport::Tls => Transport::Tls,
        _ => Transport::Udp,
    }
}

fn address_of(given: Option<&lk::SipNamedDest>, name: &str, uri: &Uri, field: &str) -> Result<NameAddr> {
    let uri = match given.and_then(|it| it.uri.as_ref()) {
        Some(lk::sip_named_dest::Uri::Raw(raw)) => raw.clone(),
        Some(lk::sip_named_dest::Uri::Values(values)) => uri_of(values),
        None => uri.to_string(),
    };

    let name = given.map_or(name, |it| &it.display_name);
    require(
        name.len() <= TEXT_BYTES_MAX && !name.contains(char::is_control),
        "display_name must have up to 256 bytes, and no control characters",
    )?;
    Ok(NameAddr { name: name.into(), uri: checked_uri(uri, field)? })
}

pub(crate) fn inline_trunk(it: lk::SipOutboundConfig) -> lk::SipOutboundTrunkInfo {
    lk::SipOutboundTrunkInfo {
        address: it.hostname,
        transport: it.transport,
        numbers: vec!["*".into()],
        auth_username: it.auth_username,
        auth_password: it.auth_password,
        headers_to_attributes: it.headers_to_attributes,
        attributes_to_headers: it.attributes_to_headers,
        from_host: it.from_host,
        ..Default::default()
    }
}

pub(crate) fn plan_by_provider(provider: &Provider, request: lk::CreateSipParticipantRequest) -> Result<DialPlan> {
    require(!provider.server.is_empty(), &format!("the provider {} needs a server for outgoing calls", provider.name))?;
    let transport = match provider.transport {
        Transport::Udp => lk::SipTransport::Udp,
        Transport::Tcp => lk::SipTransport::Tcp,
        Transport::Tls => lk::SipTransport::Tls,
    };

    let trunk = lk::SipOutboundTrunkInfo {
        sip_trunk_id: provider.name.clone(),
        address: provider.server.clone(),
        transport: transport.into(),
        numbers: vec![provider.number.clone()],
        headers: provider.headers.clone().into_iter().collect(),
        media_encryption: provider.encryption as i32,
        ..Default::default()
    };

    let mut plan = plan(trunk, request)?;
    // Registrars expect the account in `From`.
    if provider.register {
        let Invitation { from, headers, .. } = &mut plan.invitation;
        let number = std::mem::replace(&mut from.uri, plan.next_hop.with_user(&provider.username).to_string());
        if !headers.iter().any(|(name, _)| name.eq_ignore_ascii_case("P-Preferred-Identity")) {
            headers.push(("P-Preferred-Identity".into(), format!("<{number}>")));
        }
    }

    Ok(DialPlan { next_hop: provider.next_hop().unwrap_or_default(), credentials: provider.credentials(), ..plan })
}

fn invitation(
    trunk: &lk::SipOutboundTrunkInfo,
    request: &lk::CreateSipParticipantRequest,
    server: &Uri,
) -> Result<Invitation> {
    let own = plain(if request.sip_number.is_empty() { &trunk.numbers[0] } else { &request.sip_number });
    require(request.sip_from_header.is_some() || !matches!(&*own, "" | "*"), "sip_number is missing")?;
    require(
        !request.sip_call_to.contains(|it: char| it == '@' || it.is_control()),
        "sip_call_to must be a number or a user, without a host",
    )?;

    let uri = match request.sip_request_uri.as_ref().and_then(|it| it.uri.as_ref()) {
        Some(lk::sip_request_dest::Uri::Raw(raw)) => raw.clone(),
        Some(lk::sip_request_dest::Uri::Values(values)) => uri_of(values),
        None if request.sip_call_to.is_empty() => return Err(invalid("sip_call_to is missing")),
        None => with_transport(&server.with_user(&plain(&request.sip_call_to)), transport_of(trunk.transport())),
    };

    let uri = checked_uri(uri, "the request URI")?;
    let callee = if request.to_user_override.is_empty() {
        Uri::parse(&uri).unwrap_or_default().user
    } else {
        request.to_user_override.clone()
    };

    let from = Uri::of_server(&trunk.from_host).as_ref().unwrap_or(server).with_user(&own);
    let headers = trunk.headers.clone().into_iter().chain(request.headers.clone()).collect();
    check_headers(&headers, &trunk.attributes_to_headers)?;

    Ok(Invitation {
        uri,
        from: address_of(
            request.sip_from_header.as_ref(),
            request.display_name.as_ref().unwrap_or(&own),
            &from,
            "the From header",
        )?,
        to: address_of(request.sip_to_header.as_ref(), "", &server.with_user(&callee), "the To header")?,
        headers: headers.into_iter().collect(),
    })
}

pub(crate) fn plan(trunk: lk::SipOutboundTrunkInfo, request: lk::CreateSipParticipantRequest) -> Result<DialPlan> {
    check_outbound(&trunk).and(check_durations(&[request.ringing_timeout, request.max_call_duration]))?;
    require(!request.room_name.is_empty(), "room_name is missing")?;
    let are_keys = request.dtmf.len() <= TEXT_BYTES_MAX
        && request.dtmf.to_uppercase().chars().all(|key| key == 'W' || KEYS.contains(key));
    require(are_keys, "dtmf must have up to 256 of the keys 0-9, *, #, A-D, and w for a pause")?;

    let next_hop = Uri::of_server(&trunk.address).unwrap_or_default();
    let transport = transport_of(trunk.transport());
    let invitation = invitation(&trunk, &request, &next_hop)?;
    let (policy, media_timeout) =
        media(&[(&trunk.media, trunk.media_encryption), (&request.media, request.media_encryption)])?;

    let party = Party {
        call_id: Ids::random().sid("SCL_"),
        trunk_id: trunk.sip_trunk_id,
        number: Uri::parse(&invitation.uri).unwrap_or_default().user,
        host: trunk.address,
        trunk_number: invitation.from.parts().user,
        may_enter_meetings: false,
        is_private: false,
        attributes: request.participant_attributes.into_iter().collect(),
    };

    let claims = party.claims(request.room_name.into(), request.hide_phone_number);
    let or = |given: String, default| if given.is_empty() { default } else { given };
    let sub = or(request.participant_identity, claims.sub.into());
    let name = or(request.participant_name, claims.name);

    let options = Options {
        headers_to_attributes: trunk.headers_to_attributes,
        attributes_to_headers: trunk.attributes_to_headers,
        include_headers: trunk.include_headers.max(request.include_headers),
        ringing_timeout: duration(request.ringing_timeout).or(Some(RINGING_TIME)),
        duration_max: duration(request.max_call_duration),
        media_timeout,
        plays_ringback: request.play_dialtone
            || request.play_ringtone
            || request.dialtone != lk::SipDialtone::Disabled as i32,
        ..Options::default()
    };

    Ok(DialPlan {
        party,
        claims: Claims { sub: sub.into(), name, metadata: request.participant_metadata, ..claims },
        invitation,
        keys: request.dtmf,
        next_hop,
        transport,
        credentials: Credentials { username: trunk.auth_username, password: trunk.auth_password },
        policy,
        options,
        page_calls_max: None,
    })
}
