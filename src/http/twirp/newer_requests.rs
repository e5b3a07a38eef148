//! Parts of a request that a node would drop in decoding, so that the call would do something else than its caller
//! wants. Stream destinations become URLs; unknown enum values, and fields that select what is recorded, are refused.

use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, MessageDescriptor, ReflectMessage, Value};
use serde_json::Value as Json;

/// A message, its list of destinations, and the field that takes their URLs.
const DESTINATIONS: [(&str, &str, &str); 2] =
    [("StreamOutput", "destinations", "urls"), ("UpdateStreamRequest", "add_destinations", "add_output_urls")];

/// A message and its field.
const REFUSED: [(&str, &str); 4] =
    [("MediaSource", "data"), ("MediaSource", "videos"), ("AudioRoute", "track_name"), ("AudioRoute", "exclude")];

fn unknown_value(field: &FieldDescriptor, value: impl std::fmt::Display) -> String {
    let known: Vec<String> =
        field.kind().as_enum().iter().flat_map(|it| it.values()).map(|it| it.name().to_owned()).collect();
    format!("{} is {value:.64}, but must be one of {}", field.name(), known.join(", "))
}

/// Checks a request in JSON before it is decoded, which drops unknown names.
pub(super) fn check_enums(json: &Json, message: &MessageDescriptor) -> Result<(), String> {
    let Json::Object(object) = json else { return Ok(()) };
    for (name, value) in object {
        let Some(field) = message.get_field_by_name(name).or_else(|| message.get_field_by_json_name(name)) else {
            continue;
        };

        for item in if let Json::Array(items) = value { &items[..] } else { std::slice::from_ref(value) } {
            match (field.kind(), item) {
                (Kind::Enum(known), Json::String(name)) if known.get_value_by_name(name).is_none() => {
                    return Err(unknown_value(&field, name));
                }
                (Kind::Message(inner), item) if !field.is_map() => check_enums(item, &inner)?,
                _ => {}
            }
        }
    }

    Ok(())
}

/// Adapts a decoded request, which has kept unknown numbers of enum values.
pub(super) fn adapt(message: &mut DynamicMessage) -> Result<(), String> {
    let descriptor = message.descriptor();
    let is_set = |name: &str, field: &str| name == descriptor.name() && message.has_field_by_name(field);
    if let Some((name, field)) = REFUSED.iter().find(|(name, field)| is_set(name, field)) {
        return Err(format!("{name}.{field} is not supported"));
    }
    if let Some((_, destinations, urls)) = DESTINATIONS.iter().find(|(name, field, _)| is_set(name, field)) {
        move_urls(message, destinations, urls)?;
    }

    for (field, value) in message.fields_mut() {
        for item in if let Value::List(items) = value { &mut items[..] } else { std::slice::from_mut(value) } {
            match (field.kind(), item) {
                (Kind::Enum(known), Value::EnumNumber(number)) if known.get_value(*number).is_none() => {
                    return Err(unknown_value(&field, number));
                }
                (_, Value::Message(inner)) => adapt(inner)?,
                _ => {}
            }
        }
    }

    Ok(())
}

fn move_urls(message: &mut DynamicMessage, destinations: &str, urls: &str) -> Result<(), String> {
    let Some(Value::List(list)) = message.take_field_by_name(destinations) else { return Ok(()) };
    for mut destination in list {
        let url = destination.as_message_mut().and_then(|destination| destination.take_field_by_name("url"));
        let url = url.ok_or_else(|| format!("{destinations} is a list of objects with a url"))?;
        if let Some(Value::List(urls)) = message.get_field_by_name_mut(urls) {
            urls.push(url);
        }
    }
    Ok(())
}
