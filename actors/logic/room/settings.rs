//! The settings of a room. The configuration, presets, tokens and `CreateRoom` all provide a [`RoomSettings`].
//!
//! Each conversion names every field, so that a new setting, or a new field of the protocol, does not compile until it is handled.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use starling_media_types::codec::PlayoutDelay;
use starling_protocol::livekit as lk;
use starling_protocol::token::Claims;
use std::collections::{BTreeMap, HashMap};

/// The settings of a room. Zero and empty values are not set, as in LiveKit's messages.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RoomSettings {
    /// Seconds for which a room waits for its first participant.
    pub empty_timeout_s: u32,
    /// Seconds for which a room lingers after its last participant left.
    pub departure_timeout_s: u32,
    /// Maximum number of participants.
    pub max_participants: u32,
    /// Metadata for clients.
    pub metadata: String,
    /// How clients receive media.
    pub media: MediaSettings,
    /// Recordings that start automatically.
    pub egress: lk::RoomEgress,
    /// Agents to dispatch. A room keeps their dispatches in place of this list.
    pub agents: Vec<lk::RoomAgentDispatch>,
    /// Tags, some of which configure the meeting. A room keeps that effect in place of the tags.
    pub tags: HashMap<String, String>,
}

/// How clients receive the media of a room.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MediaSettings {
    /// Tracks of one publisher share a stream id.
    pub sync_streams: bool,
    /// Delay with which clients play videos.
    pub playout_delay: Option<PlayoutDelay>,
}

impl RoomSettings {
    /// These settings, completed by `fallback`.
    #[must_use]
    pub fn or(self, fallback: Self) -> Self {
        Self {
            empty_timeout_s: or(self.empty_timeout_s, fallback.empty_timeout_s),
            departure_timeout_s: or(self.departure_timeout_s, fallback.departure_timeout_s),
            max_participants: or(self.max_participants, fallback.max_participants),
            metadata: or(self.metadata, fallback.metadata),
            media: MediaSettings {
                sync_streams: self.media.sync_streams || fallback.media.sync_streams,
                playout_delay: self.media.playout_delay.or(fallback.media.playout_delay),
            },
            egress: or(self.egress, fallback.egress),
            agents: or(self.agents, fallback.agents),
            tags: fallback.tags.into_iter().chain(self.tags).collect(),
        }
    }

    /// The settings of a token or a request, completed by its preset. Each bound of the playout delay is a setting of its own here.
    #[must_use]
    pub fn with_preset(mut self, preset: Self) -> Self {
        if let (Some(own), Some(named)) = (&mut self.media.playout_delay, preset.media.playout_delay) {
            *own = PlayoutDelay { min_ms: or(own.min_ms, named.min_ms), max_ms: or(own.max_ms, named.max_ms) };
        }
        self.or(preset)
    }

    /// The settings of the token that creates a room, with its preset.
    pub(crate) fn of_token(claims: &Claims, presets: &BTreeMap<String, Self>) -> Self {
        let own = claims.room_config.as_ref().map(Self::from_json).unwrap_or_default();
        own.with_preset(presets.get(&claims.room_preset).cloned().unwrap_or_default())
    }

    /// A token's settings without the limits and metadata that the server API has changed from their defaults before: the
    /// application's backend has the last word.
    pub(crate) fn except_chosen(self, current: &Self, defaults: &Self) -> Self {
        fn unless<T: Default>(is_chosen: bool, value: T) -> T {
            if is_chosen { T::default() } else { value }
        }

        Self {
            empty_timeout_s: unless(current.empty_timeout_s != defaults.empty_timeout_s, self.empty_timeout_s),
            departure_timeout_s: unless(
                current.departure_timeout_s != defaults.departure_timeout_s,
                self.departure_timeout_s,
            ),
            max_participants: unless(current.max_participants != defaults.max_participants, self.max_participants),
            metadata: unless(current.metadata != defaults.metadata, self.metadata),
            ..self
        }
    }

    /// Reads a preset or the `roomConfig` of a token. Unknown and malformed fields are ignored, so that tokens for newer servers
    /// still work.
    #[must_use]
    pub fn from_json(value: &Value) -> Self {
        let number = |camel: &str, snake: &str| -> u32 {
            let field = value.get(camel).or_else(|| value.get(snake));
            // Protobuf's JSON encodes some numbers as strings.
            let number = field.and_then(|field| field.as_u64().or_else(|| field.as_str()?.parse().ok()));
            number.and_then(|number| u32::try_from(number).ok()).unwrap_or(0)
        };

        let min_ms = number("minPlayoutDelay", "min_playout_delay");
        let max_ms = number("maxPlayoutDelay", "max_playout_delay");
        Self {
            empty_timeout_s: number("emptyTimeout", "empty_timeout"),
            departure_timeout_s: number("departureTimeout", "departure_timeout"),
            max_participants: number("maxParticipants", "max_participants"),
            metadata: value.get("metadata").and_then(Value::as_str).unwrap_or_default().to_owned(),
            media: MediaSettings { sync_streams: sync_streams(value), playout_delay: playout_delay(min_ms, max_ms) },
            egress: value.get("egress").map(egress).unwrap_or_default(),
            agents: value
                .get("agents")
                .and_then(Value::as_array)
                .map(|agents| agent_dispatches(agents))
                .unwrap_or_default(),
            tags: value.get("tags").and_then(|tags| serde_json::from_value(tags.clone()).ok()).unwrap_or_default(),
        }
    }

    /// The settings of a `CreateRoom` request.
    #[must_use]
    pub fn of_request(request: &lk::CreateRoomRequest) -> Self {
        let playout_delay = playout_delay(request.min_playout_delay, request.max_playout_delay);
        Self {
            empty_timeout_s: request.empty_timeout,
            departure_timeout_s: request.departure_timeout,
            max_participants: request.max_participants,
            metadata: request.metadata.clone(),
            media: MediaSettings { sync_streams: request.sync_streams, playout_delay },
            egress: request.egress.clone().unwrap_or_default(),
            agents: request.agents.clone(),
            tags: request.tags.clone(),
        }
    }

    /// The request with these settings in place of its own and its preset.
    #[must_use]
    pub fn into_request(self, request: lk::CreateRoomRequest) -> lk::CreateRoomRequest {
        let Self { empty_timeout_s, departure_timeout_s, max_participants, metadata, media, egress, agents, tags } =
            self;
        lk::CreateRoomRequest {
            name: request.name,
            node_id: request.node_id,
            replay_enabled: request.replay_enabled,
            room_preset: String::new(),
            empty_timeout: empty_timeout_s,
            departure_timeout: departure_timeout_s,
            max_participants,
            min_playout_delay: media.playout_delay.map_or(0, |delay| delay.min_ms.into()),
            max_playout_delay: media.playout_delay.map_or(0, |delay| delay.max_ms.into()),
            metadata,
            sync_streams: media.sync_streams,
            egress: (egress != lk::RoomEgress::default()).then_some(egress),
            agents,
            tags,
        }
    }

    /// The part that clients see of a room with these settings. With `media` and `egress`, it is also the form of the room document.
    pub(crate) fn to_room(&self) -> lk::Room {
        let Self {
            empty_timeout_s,
            departure_timeout_s,
            max_participants,
            metadata,
            media: _,
            egress: _,
            agents: _,
            tags: _,
        } = self;

        lk::Room {
            empty_timeout: *empty_timeout_s,
            departure_timeout: *departure_timeout_s,
            max_participants: *max_participants,
            metadata: metadata.clone(),
            ..Default::default()
        }
    }

    /// The settings in a room document.
    pub(crate) fn of_room(room: &lk::Room, media: MediaSettings, egress: lk::RoomEgress) -> Self {
        Self {
            empty_timeout_s: room.empty_timeout,
            departure_timeout_s: room.departure_timeout,
            max_participants: room.max_participants,
            metadata: room.metadata.clone(),
            media,
            egress,
            agents: Vec::new(),
            tags: HashMap::new(),
        }
    }
}

fn or<T: Default + PartialEq>(value: T, fallback: T) -> T {
    if value == T::default() { fallback } else { value }
}

fn playout_delay(min_ms: u32, max_ms: u32) -> Option<PlayoutDelay> {
    let ms = |ms: u32| u16::try_from(ms).unwrap_or(u16::MAX);
    (min_ms > 0 || max_ms > 0).then(|| PlayoutDelay { min_ms: ms(min_ms), max_ms: ms(max_ms) })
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
fn egress(value: &Value) -> lk::RoomEgress {
    lk::RoomEgress { room: part(value, "room"), participant: part(value, "participant"), tracks: part(value, "tracks") }
}

fn part<M: DeserializeOwned>(egress: &Value, name: &str) -> Option<M> {
    let asked = egress.get(name).filter(|asked| !asked.is_null())?;
    let part = serde_json::from_value(asked.clone());
    let part = part.inspect_err(
        |error| tracing::warn!(%error, "roomConfig.egress.{name} is unreadable, its recordings do not start"),
    );
    part.ok()
}
