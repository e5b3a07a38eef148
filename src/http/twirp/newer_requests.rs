//! Parts of a request that a newer version of LiveKit's protocol defines. Decoding would drop them, and the call would do something else
//! than its caller wants. Stream destinations become URLs; unknown enum values, and fields that select what is recorded, are refused.

use prost::Message;
use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, MessageDescriptor, ReflectMessage, UnknownField, Value};
use serde_json::Value as Json;

/// A field that the definitions of this version lack.
struct NewerField {
    message: &'static str,
    number: u32,
    /// Its name in the definitions, and in JSON.
    names: [&'static str; 2],
    /// For a list of destinations, the names of the field that takes their URLs.
    urls: Option<[&'static str; 2]>,
}

const NEWER_FIELDS: [NewerField; 6] = [
    NewerField { message: "StreamOutput", number: 3, names: ["destinations"; 2], urls: Some(["urls"; 2]) },
    NewerField {
        message: "UpdateStreamRequest",
        number: 4,
        names: ["add_destinations", "addDestinations"],
        urls: Some(["add_output_urls", "addOutputUrls"]),
    },
    NewerField { message: "MediaSource", number: 4, names: ["data"; 2], urls: None },
    NewerField { message: "MediaSource", number: 5, names: ["videos"; 2], urls: None },
    NewerField { message: "AudioRoute", number: 5, names: ["track_name", "trackName"], urls: None },
    NewerField { message: "AudioRoute", number: 6, names: ["exclude"; 2], urls: None },
];

#[derive(Message)]
struct StreamDestination {
    #[prost(string, tag = 2)]
    url: String,
}

impl NewerField {
    fn of(message: &MessageDescriptor) -> impl Iterator<Item = &'static Self> {
        NEWER_FIELDS.iter().filter(|field| field.message == message.name())
    }

    fn urls(&self) -> Result<[&'static str; 2], String> {
        self.urls.ok_or_else(|| format!("{}.{} is not supported", self.message, self.names[0]))
    }

    fn lacks_url(&self) -> String {
        format!("{} is a list of objects with a url", self.names[0])
    }
}

fn unknown_value(field: &FieldDescriptor, value: impl std::fmt::Display) -> String {
    let known: Vec<String> =
        field.kind().as_enum().iter().flat_map(|it| it.values()).map(|it| it.name().to_owned()).collect();
    format!("{} is {value:.64}, but must be one of {}", field.name(), known.join(", "))
}

/// Adapts a request in JSON before it is decoded, which drops unknown names.
pub(super) fn adapt_json(json: &mut Json, message: &MessageDescriptor) -> Result<(), String> {
    let Json::Object(object) = json else { return Ok(()) };
    for newer in NewerField::of(message) {
        let is_set = |value: &Json| !value.is_null() && value != false && value != "";
        let Some(value) = newer.names.iter().find_map(|name| object.remove(*name).filter(is_set)) else { continue };
        let [name, json_name] = newer.urls()?;
        let url = |destination: &Json| destination.get("url").cloned();
        let added: Vec<Json> =
            value.as_array().and_then(|list| list.iter().map(url).collect()).ok_or_else(|| newer.lacks_url())?;

        match object.entry(if object.contains_key(name) { name } else { json_name }).or_insert(Json::Null) {
            Json::Array(urls) => urls.extend(added),
            urls @ Json::Null => *urls = added.into(),
            // Decoding refuses it.
            _ => {}
        }
    }

    for (name, value) in object {
        let Some(field) = message.get_field_by_name(name).or_else(|| message.get_field_by_json_name(name)) else {
            continue;
        };

        for item in if let Json::Array(items) = value { &mut items[..] } else { std::slice::from_mut(value) } {
            match (field.kind(), item) {
                (Kind::Enum(known), Json::String(name)) if known.get_value_by_name(name).is_none() => {
                    return Err(unknown_value(&field, name));
                }
                (Kind::Message(inner), item) if !field.is_map() => adapt_json(item, &inner)?,
                _ => {}
            }
        }
    }

    Ok(())
}

/// Adapts a decoded request, which has kept unknown numbers of fields and of enum values.
pub(super) fn adapt(message: &mut DynamicMessage) -> Result<(), String> {
    for unknown in message.take_unknown_fields().collect::<Vec<_>>() {
        let Some(newer) = NewerField::of(&message.descriptor()).find(|it| it.number == unknown.number()) else {
            continue;
        };
        let [name, _] = newer.urls()?;
        let url = url_of(&unknown).ok_or_else(|| newer.lacks_url())?;
        if let Some(Value::List(urls)) = message.get_field_by_name_mut(name) {
            urls.push(Value::String(url));
        }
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

fn url_of(destination: &UnknownField) -> Option<String> {
    let mut bytes = Vec::new();
    destination.encode(&mut bytes);
    // The first byte has the field's number.
    StreamDestination::decode_length_delimited(bytes.get(1..)?).ok().map(|it| it.url)
}
