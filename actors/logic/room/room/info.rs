//! Information for clients about the node, the room and its participants, and changes to it.

use crate::calls::wire::CallRefusal;
use crate::client::Join;
use crate::client_codecs::DisabledCodecs;
use crate::config::{Limits, RoomsConfig, enabled_codecs};
use crate::continuity::document::Listing;
use crate::endpoint::message::ToEndpoint;
use crate::error::JoinError;
use crate::room::RoomState;
use crate::room::entry::ENTRY_ATTRIBUTE;
use crate::session_limit::SessionLimit;
use crate::subjects::rules;
use crate::{legacy, permission, signal};
use starling_actor_types::blob::Blob;
use starling_protocol::ParticipantIdentity;
use starling_protocol::join::{Dialect, JoinParameters};
use starling_protocol::livekit as lk;
use starling_protocol::livekit::client_info::Sdk;
use starling_protocol::livekit::participant_info::State;
use starling_protocol::livekit::request_response::{Reason, Request};
use starling_protocol::response::EncodedResponse;
use std::collections::HashMap;
use std::time::{Duration, Instant};

/// Version of LiveKit's protocol for clients without negotiated data channels, and for those with them.
const PROTOCOL: i32 = 17;
const PROTOCOL_WITH_NEGOTIATED_CHANNELS: i32 = 18;
/// With this version, clients stop the transceiver of an unpublished track, and use its section again.
const PROTOCOL_WITH_STOPPED_TRANSCEIVERS: i32 = 19;
/// Delay of the room update with a changed number of participants, as in LiveKit, so that many joins cause one update.
pub(crate) const ROOM_UPDATE_THROTTLE: Duration = Duration::from_secs(5);
/// The delay for each participant, where that is longer. A room then sends its clients at most 1,000 such updates per second.
const ROOM_UPDATE_SHARE: Duration = Duration::from_millis(1);
/// Version of the protocol between the server and workers of agents.
const AGENT_PROTOCOL: i32 = 1;

/// Whether client and server open the data channels without messages: protocol 18, with one peer connection.
pub(crate) fn negotiates_channels(parameters: &JoinParameters) -> bool {
    parameters.client.protocol >= PROTOCOL_WITH_NEGOTIATED_CHANNELS && parameters.dialect == Dialect::SinglePeer
}

/// Whether a client may be told the newest protocol, which includes negotiated channels. livekit-client uses none with two connections.
pub(crate) fn takes_newest_protocol(parameters: &JoinParameters) -> bool {
    let is_livekit_client = matches!(parameters.client.sdk(), Sdk::Js | Sdk::ReactNative);
    negotiates_channels(parameters)
        || is_livekit_client && parameters.client.protocol >= PROTOCOL_WITH_NEGOTIATED_CHANNELS
}

/// Information about this node for clients.
pub fn server_info(config: &RoomsConfig, is_newest: bool) -> lk::ServerInfo {
    lk::ServerInfo {
        edition: lk::server_info::Edition::Standard as i32,
        version: config.node.version.clone(),
        protocol: if is_newest { PROTOCOL_WITH_STOPPED_TRANSCEIVERS } else { PROTOCOL },
        region: config.node.region.clone(),
        node_id: config.node.node_id.clone(),
        agent_protocol: AGENT_PROTOCOL,
        ..Default::default()
    }
}

/// Shortest `ping_interval` and `ping_timeout` of mobile clients, in seconds: LiveKit's values. With shorter ones they resume after
/// each short gap in their network.
const MOBILE_PINGS: (u32, u32) = (5, 15);

fn is_mobile(client: &lk::ClientInfo) -> bool {
    matches!(client.sdk(), Sdk::Android | Sdk::Swift | Sdk::Flutter | Sdk::ReactNative)
        || ["android", "ios"].iter().any(|os| client.os.eq_ignore_ascii_case(os))
}

/// Interval and timeout of a client's pings in seconds, from the node's settings.
fn ping_times((interval, timeout): (u32, u32), client: &lk::ClientInfo) -> (i32, i32) {
    let (shortest_interval, shortest_timeout) = if is_mobile(client) { MOBILE_PINGS } else { (1, 1) };
    let seconds = |seconds: u32| i32::try_from(seconds).unwrap_or(i32::MAX);
    (seconds(interval.max(shortest_interval)), seconds(timeout.max(shortest_timeout)))
}

/// The node's part of a join response.
pub(crate) fn join_response(config: &RoomsConfig, parameters: &JoinParameters) -> lk::JoinResponse {
    let client = &parameters.client;
    let (ping_interval, ping_timeout) = ping_times((config.ping_interval_s, config.ping_timeout_s), client);
    let disabled_codecs = DisabledCodecs::of(client);
    lk::JoinResponse {
        server_version: config.node.version.clone(),
        server_region: config.node.region.clone(),
        server_info: Some(server_info(config, takes_newest_protocol(parameters))),
        ping_interval,
        ping_timeout,
        enabled_publish_codecs: enabled_codecs(&disabled_codecs.publishable(&config.codecs)),
        client_configuration: disabled_codecs.client_configuration(),
        ..Default::default()
    }
}

/// The first `ParticipantInfo` of a session.
pub(crate) fn participant(
    sid: &str,
    join: &Join,
    permission: &lk::ParticipantPermission,
    config: &RoomsConfig,
    unix_ms: i64,
) -> lk::ParticipantInfo {
    let claims = &join.claims;
    let (metadata, attributes) = initial_metadata(join);
    lk::ParticipantInfo {
        sid: sid.into(),
        identity: claims.sub.to_string(),
        name: claims.name.clone(),
        state: State::Joined as i32,
        metadata,
        attributes,
        joined_at: unix_ms / 1_000,
        joined_at_ms: unix_ms,
        version: 1,
        permission: Some(permission.clone()),
        region: config.node.region.clone(),
        kind: permission::kind(claims) as i32,
        kind_details: permission::kind_details(claims),
        client_protocol: join.parameters.client.client_protocol,
        capabilities: join.parameters.client.capabilities.clone(),
        ..Default::default()
    }
}

/// Metadata and attributes of a new participant: those of the token, overridden by the client's if the token permits
/// it. An empty value of the client deletes nothing.
pub fn initial_metadata(join: &Join) -> (String, HashMap<String, String>) {
    let claims = &join.claims;
    let told = &join.parameters;
    let mut attributes: HashMap<String, String> = claims.attributes.clone().into_iter().collect();
    let mut metadata = claims.metadata.clone();
    if claims.video.can_update_own_metadata == Some(true) {
        attributes
            .extend(told.attributes.clone().into_iter().filter(|(key, value)| !is_for_hosts(key) && !value.is_empty()));
        if !told.metadata.is_empty() {
            metadata.clone_from(&told.metadata);
        }
    }

    attributes.retain(|_, value| !value.is_empty());
    (metadata, attributes)
}

/// Whether participants may not set this attribute of their own: they choose neither their role, nor the rules for them, nor the
/// spotlight of the meeting page.
fn is_for_hosts(attribute: &str) -> bool {
    [
        "starling.spotlight",
        "starling.ask_unmute",
        // Every page would load the address.
        "starling.avatar",
        permission::MUTED_ATTRIBUTE,
        permission::LOCKS_ATTRIBUTE,
        permission::HOST_ATTRIBUTE,
        permission::COHOST_ATTRIBUTE,
        permission::VIEWER_ATTRIBUTE,
        permission::KEY_CHECK_ATTRIBUTE,
    ]
    .contains(&attribute)
}

/// Total size of attributes in bytes.
pub fn attributes_bytes<'a>(attributes: impl IntoIterator<Item = (&'a String, &'a String)>) -> usize {
    attributes.into_iter().map(|(key, value)| key.len() + value.len()).sum()
}

/// The size of the attributes after an update, if that makes them grow beyond the limit. The room's own attributes, or a lowered
/// limit, can have put them beyond it before.
fn excess<'a>(
    current: impl IntoIterator<Item = (&'a String, &'a String)> + Copy,
    update: &'a HashMap<String, String>,
    limit: usize,
) -> Option<usize> {
    let kept = current.into_iter().filter(|(key, _)| !update.contains_key(*key));
    let added = update.iter().filter(|(_, value)| !value.is_empty());
    let bytes = attributes_bytes(kept.chain(added));
    (over(bytes, limit) && bytes > attributes_bytes(current)).then_some(bytes)
}

pub(super) fn over(bytes: usize, limit: usize) -> bool {
    limit > 0 && bytes > limit
}

/// Error text for the first limit that the new values exceed.
fn exceeded(limits: &Limits, name: &str, metadata: &str, attributes: &HashMap<String, String>) -> Option<String> {
    let attributes = attributes_bytes(attributes);
    let checks = [
        ("name", name.len(), limits.name_bytes),
        ("metadata", metadata.len(), limits.metadata_bytes),
        ("attributes", attributes, limits.attributes_bytes),
    ];
    let (what, bytes, limit) = checks.into_iter().find(|(_, bytes, limit)| over(*bytes, *limit))?;
    Some(format!("{what} of {bytes} bytes exceeds the limit of {limit}"))
}

impl RoomState {
    /// The room as clients and the server API see it.
    pub(crate) fn info(&self) -> lk::Room {
        let (participants, publishers, active_recording) = self.counted;
        let [num_participants, num_publishers] =
            [participants, publishers].map(|count| u32::try_from(count).unwrap_or(u32::MAX));
        lk::Room { num_participants, num_publishers, active_recording, ..self.room.info() }
    }

    /// Updates the numbers in the room's info. Clients receive changed numbers after a delay, and a changed recording status at once.
    pub(super) fn count_participants(&mut self, now: Instant) {
        if !self.part.decides() {
            return;
        }

        let counts = self.members.counts();
        let counted = (
            counts.visible,
            counts.publishers,
            counts.recorders > 0 || self.room.recordings.at_work().next().is_some(),
        );

        let before = std::mem::replace(&mut self.counted, counted);
        if (counted.0, counted.1) != (before.0, before.1) {
            let delay = ROOM_UPDATE_SHARE.saturating_mul(u32::try_from(counts.participants).unwrap_or(u32::MAX));
            self.room_update_at.get_or_insert(now + delay.max(ROOM_UPDATE_THROTTLE));
        }

        if counted.2 != before.2 {
            self.broadcast_room();
        }
    }

    /// Handles a client's change of its own name, metadata or attributes.
    pub(crate) fn update_own_metadata(&mut self, sid: &str, request: lk::UpdateParticipantMetadata, now: Instant) {
        let Some(member) = self.members.get_mut(sid) else { return };
        let mut attributes = member.info.attributes.clone();
        attributes.extend(request.attributes.clone());
        attributes.remove(ENTRY_ATTRIBUTE);
        attributes.retain(|_, value| !value.is_empty());

        // Some SDKs send all attributes with each change.
        let is_forbidden =
            |key: &&String| is_for_hosts(key) && attributes.get(*key) != member.info.attributes.get(*key);
        let (reason, text) = if !member.permission.can_update_metadata {
            (Reason::NotAllowed, "does not have permission to update own metadata".to_owned())
        } else if let Some(attribute) = request.attributes.keys().find(is_forbidden) {
            (Reason::NotAllowed, format!("only hosts change the attribute {attribute}"))
        } else if let Some(text) = exceeded(&self.config.limits.get(), &request.name, &request.metadata, &attributes) {
            member.report_limit(SessionLimit::Metadata, &text);
            (Reason::LimitExceeded, text)
        } else {
            (Reason::Ok, String::new())
        };

        let accepted = reason == Reason::Ok;
        if accepted {
            member.info.attributes = attributes;
            if !request.name.is_empty() {
                member.info.name.clone_from(&request.name);
            }
            if !request.metadata.is_empty() {
                member.info.metadata.clone_from(&request.metadata);
            }
        }

        let request_id = request.request_id;
        let answer = signal::answer_request(request_id, reason, &text, Some(Request::UpdateMetadata(request)));
        self.to(sid, ToEndpoint::Signal(answer));

        if accepted {
            self.announce(sid, false, now);
            self.list_active(sid, Listing::Attributes, now);
            self.send_own_info(sid);
        }
    }

    /// Changes a participant for the server API. Returns its new info. An empty name or metadata changes nothing.
    pub(super) fn update_participant(
        &mut self,
        request: lk::UpdateParticipantRequest,
        now: Instant,
    ) -> Result<lk::ParticipantInfo, CallRefusal> {
        let lk::UpdateParticipantRequest { identity, metadata, permission, name, attributes, room: _ } = request;
        let sid = self.sid(ParticipantIdentity::from_ref(&identity))?;
        self.check_attribute_update(&sid, &attributes)?;

        let enters = permission.is_some() && self.end_waiting(&sid, now);
        let member = self.members.get_mut(&sid).ok_or(CallRefusal::NoParticipant)?;
        if !name.is_empty() {
            member.info.name = name;
        }
        if !metadata.is_empty() {
            member.info.metadata = metadata;
        }

        member.info.attributes.extend(attributes);
        member.info.attributes.retain(|_, value| !value.is_empty());
        rules::mark_role(&self.meeting, member);

        let was_visible = member.visible();
        let was_listed = member.is_listed();
        if let Some(permission) = permission {
            self.set_permission(&sid, permission, now);
        }

        self.enforce_data_permission(&sid);
        self.announce(&sid, false, now);
        self.send_own_info(&sid);
        self.reconcile_subscriber(&sid);
        self.count_participants(now);

        if enters {
            self.entered(&sid, now);
        }

        let member = self.members.get(&sid).ok_or(CallRefusal::NoParticipant)?;
        let info = member.info.clone();
        if was_listed && !member.visible() {
            let gone = lk::ParticipantInfo { state: State::Disconnected as i32, ..member.info.clone() };
            self.updates.forget(&sid);
            self.update_private_lists(&sid);
            self.broadcast(&EncodedResponse::update(&[Blob::of(&gone).as_ref()]), Some(&sid));
            self.drop_client_subscribers(&sid);
        } else if !was_visible && member.visible() {
            self.reconcile_publisher(&sid);
        }

        Ok(info)
    }

    /// Refuses new attributes with which those of a participant would grow beyond their limit.
    fn check_attribute_update(&self, sid: &str, update: &HashMap<String, String>) -> Result<(), CallRefusal> {
        let current = &self.members.get(sid).ok_or(CallRefusal::NoParticipant)?.info.attributes;
        let limit = self.config.limits.get().attributes_bytes;
        match excess(current, update, limit) {
            Some(bytes) => Err(CallRefusal::AttributesTooLarge { bytes, limit }),
            None => Ok(()),
        }
    }

    /// Refuses a join whose attributes exceed their limit together with those that the room gives back from the previous session.
    pub(super) fn check_returned_attributes(&self, join: &Join) -> Result<(), JoinError> {
        if !join.claims.omits_values {
            return Ok(());
        }

        let identity = &join.claims.sub;
        let limit = self.config.limits.get().attributes_bytes;
        let (_, brought) = initial_metadata(join);
        let of_session = self.members.by_identity(identity).and_then(|it| excess(&it.info.attributes, &brought, limit));
        match of_session.or_else(|| excess(self.room.omitted_values.attributes_of(identity)?, &brought, limit)) {
            Some(bytes) => Err(JoinError::ParticipantFieldTooLong { what: "attributes".into(), bytes, limit }),
            None => Ok(()),
        }
    }

    /// Gives a participant another permission, if it is in the room.
    pub(super) fn grant(
        &mut self,
        identity: &ParticipantIdentity,
        permission: lk::ParticipantPermission,
        now: Instant,
    ) {
        let request = lk::UpdateParticipantRequest {
            identity: identity.to_string(),
            permission: Some(permission),
            ..Default::default()
        };
        let _ = self.update_participant(request, now);
    }

    /// Replaces a participant's permission, and removes the tracks that it no longer allows.
    fn set_permission(&mut self, sid: &str, permission: lk::ParticipantPermission, now: Instant) {
        let Some(member) = self.members.get_mut(sid) else { return };
        let is_recorder = legacy::is_recorder(&permission);
        if is_recorder != legacy::is_recorder(&member.permission)
            && let Some(session) = member.session_mut()
        {
            session.record.claims.video.recorder = is_recorder;
            member.dependent = permission::is_dependent(member.claims());
        }

        member.permission = permission.clone();
        member.info.permission = Some(permission.clone());
        member.info.is_publisher &= permission.can_publish;

        let is_forbidden = |track: &&lk::TrackInfo| !permission::may_publish(&permission, track.source);
        let forbidden: Vec<String> =
            member.info.tracks.iter().filter(is_forbidden).map(|track| track.sid.clone()).collect();
        self.to(sid, ToEndpoint::PermissionChanged(Box::new(permission)));
        self.unpublish_tracks(sid, &forbidden, now);
        self.update_closing_time(now);
    }

    pub(crate) fn send_own_info(&mut self, sid: &str) {
        if let Some(member) = self.members.get(sid) {
            let info = Box::new(member.info.clone());
            self.to(sid, ToEndpoint::InfoChanged(info));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mobile_clients_ping_less_often() {
        let computer = lk::ClientInfo::default();
        let phone = lk::ClientInfo { os: "Android".into(), ..Default::default() };
        assert_eq!((ping_times((2, 5), &computer), ping_times((2, 5), &phone)), ((2, 5), (5, 15)));
        assert_eq!(ping_times((10, 30), &phone), (10, 30), "the setting counts if it is longer");
    }
}
