//! Room settings from presets, from `CreateRoom`, and from `roomConfig` in the token that creates a room.
//!
//! The conversions name every field, so that a new field of the protocol does not compile until it is handled.

use serde::de::DeserializeOwned;
use serde_json::Value;
use starling_protocol::livekit as lk;
use starling_protocol::token::Claims;
use std::collections::BTreeMap;

/// The room settings of a token: those of its preset, replaced by its own where it has any.
pub(crate) fn of_token(claims: &Claims, presets: &BTreeMap<String, Value>) -> Option<Box<lk::RoomConfiguration>> {
    let own = claims.room_config.as_ref().and_then(preset);
    let named = presets.get(&claims.room_preset).and_then(preset);
    match (named, own) {
        (Some(named), Some(own)) => Some(Box::new(merge(*named, *own))),
        (named, own) => own.or(named),
    }
}

/// The room settings of a `CreateRoom` request.
pub fn settings_of(request: &lk::CreateRoomRequest) -> lk::RoomConfiguration {
    lk::RoomConfiguration {
        empty_timeout: request.empty_timeout,
        departure_timeout: request.departure_timeout,
        max_participants: request.max_participants,
        min_playout_delay: request.min_playout_delay,
        max_playout_delay: request.max_playout_delay,
        metadata: request.metadata.clone(),
        sync_streams: request.sync_streams,
        egress: request.egress.clone(),
        agents: request.agents.clone(),
        tags: request.tags.clone(),
        name: String::new(),
    }
}

/// Completes a `CreateRoom` request with the settings of its preset that it does not have.
pub fn with_preset(request: lk::CreateRoomRequest, preset: lk::RoomConfiguration) -> lk::CreateRoomRequest {
    let merged = merge(preset, settings_of(&request));
    lk::CreateRoomRequest {
        name: request.name,
        node_id: request.node_id,
        replay_enabled: request.replay_enabled,
        room_preset: String::new(),
        empty_timeout: merged.empty_timeout,
        departure_timeout: merged.departure_timeout,
        max_participants: merged.max_participants,
        min_playout_delay: merged.min_playout_delay,
        max_playout_delay: merged.max_playout_delay,
        metadata: merged.metadata,
        sync_streams: merged.sync_streams,
        egress: merged.egress,
        agents: merged.agents,
        tags: merged.tags,
    }
}

/// Replaces settings where `own` has a value.
pub fn merge(named: lk::RoomConfiguration, own: lk::RoomConfiguration) -> lk::RoomConfiguration {
    let number = |own: u32, named: u32| if own > 0 { own } else { named };
    lk::RoomConfiguration {
        empty_timeout: number(own.empty_timeout, named.empty_timeout),
        departure_timeout: number(own.departure_timeout, named.departure_timeout),
        max_participants: number(own.max_participants, named.max_participants),
        min_playout_delay: number(own.min_playout_delay, named.min_playout_delay),
        max_playout_delay: number(own.max_playout_delay, named.max_playout_delay),
        metadata: if own.metadata.is_empty() { named.metadata } else { own.metadata },
        sync_streams: own.sync_streams || named.sync_streams,
        egress: own.egress.or(named.egress),
        agents: if own.agents.is_empty() { named.agents } else { own.agents },
        tags: named.tags.into_iter().chain(own.tags).collect(),
        name: named.name,
    }
}

/// Reads the room settings of a token. Unknown and malformed fields are ignored, so that tokens for newer servers still
/// work.
pub fn preset(value: &Value) -> Option<Box<lk::RoomConfiguration>> {
    let number = |camel: &str, snake: &str| -> u32 {
        let field = value.get(camel).or_else(|| value.get(snake));
        // Protobuf's JSON encodes some numbers as strings.
        let number = field.and_then(|field| field.as_u64().or_else(|| field.as_str()?.parse().ok()));
        number.and_then(|number| u32::try_from(number).ok()).unwrap_or(0)
    };
    let metadata = value.get("metadata").and_then(Value::as_str).unwrap_or_default().to_owned();
    value.as_object()?;
    Some(Box::new(lk::RoomConfiguration {
        empty_timeout: number("emptyTimeout", "empty_timeout"),
        departure_timeout: number("departureTimeout", "departure_timeout"),
        max_participants: number("maxParticipants", "max_participants"),
        metadata,
        min_playout_delay: number("minPlayoutDelay", "min_playout_delay"),
        max_playout_delay: number("maxPlayoutDelay", "max_playout_delay"),
        sync_streams: sync_streams(value),
        egress: value.get("egress").and_then(egress),
        tags: value.get("tags").and_then(|tags| serde_json::from_value(tags.clone()).ok()).unwrap_or_default(),
        agents: value
            .get("agents")
            .and_then(Value::as_array)
            .map(|agents| agent_dispatches(agents))
            .unwrap_or_default(),
        name: String::new(),
    }))
}

/// Whether the token asks for one stream id for all tracks of a publisher.
pub fn sync_streams(value: &Value) -> bool {
    let field = value.get("syncStreams").or_else(|| value.get("sync_streams"));
    field.and_then(Value::as_bool).unwrap_or(false)
}

/// Reads the agents that join the room. Unreadable ones are logged, as for recordings.
fn agent_dispatches(values: &[Value]) -> Vec<lk::RoomAgentDispatch> {
    let agents = values.iter().filter_map(|agent| {
        let agent = serde_json::from_value(agent.clone());
        agent
            .inspect_err(
                |error| tracing::warn!(%error, "an entry of roomConfig.agents is unreadable, this agent does not join"),
            )
            .ok()
    });
    agents.collect()
}

/// Reads the configuration of automatic recordings. Unreadable parts are logged, because no request fails that could
/// report them.
fn egress(value: &Value) -> Option<lk::RoomEgress> {
    let egress = lk::RoomEgress {
        room: part(value, "room"),
        participant: part(value, "participant"),
        tracks: part(value, "tracks"),
    };
    (egress != lk::RoomEgress::default()).then_some(egress)
}

fn part<M: DeserializeOwned>(egress: &Value, name: &str) -> Option<M> {
    let asked = egress.get(name).filter(|asked| !asked.is_null())?;
    let part = serde_json::from_value(asked.clone());
    let part = part.inspect_err(
        |error| tracing::warn!(%error, "roomConfig.egress.{name} is unreadable, its recordings do not start"),
    );
    part.ok()
}
