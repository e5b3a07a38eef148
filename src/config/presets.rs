//! The setting `room.room_configurations`: LiveKit's `RoomConfiguration` by name, with the field names of its protobuf
//! definition or of its JSON.

use prost_reflect::{DescriptorPool, DynamicMessage};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use starling_protocol::SERVER_API;
use std::collections::BTreeMap;

/// One preset as protobuf's JSON, the form that tokens have too.
struct Preset(Value);

impl<'de> Deserialize<'de> for Preset {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let definitions = DescriptorPool::decode(SERVER_API).map_err(D::Error::custom)?;
        let definition = definitions.get_message_by_name("livekit.RoomConfiguration");
        let definition = definition.ok_or_else(|| D::Error::custom("RoomConfiguration is not defined"))?;
        let preset = DynamicMessage::deserialize(definition, deserializer)?;
        serde_json::to_value(preset).map(Self).map_err(D::Error::custom)
    }
}

/// Reads the presets. Unknown fields and values of the wrong type are errors; a name without fields is an empty preset.
pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<BTreeMap<String, Value>, D::Error> {
    let presets = BTreeMap::<String, Option<Preset>>::deserialize(deserializer)?;
    let json = |preset: Option<Preset>| preset.map_or_else(|| serde_json::json!({}), |Preset(json)| json);
    Ok(presets.into_iter().map(|(name, preset)| (name, json(preset))).collect())
}
