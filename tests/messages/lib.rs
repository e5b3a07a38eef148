//! Compares the messages that the latest release sends with what the current code reads and writes.

use serde::de::{DeserializeOwned, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;
use starling_runtime::encoding::{WireError, decode, encode};
use starling_runtime::service::{Request, decode_answer, decode_request, encode_answer, encode_request};
use std::collections::BTreeMap;
use std::fmt;

/// Decodes and encodes a body; returns what was lost.
pub type Check = fn(&[u8]) -> Option<String>;

/// Checks each line of `released`, which has the type and the body of a message.
///
/// # Panics
/// If a part of a message is lost.
pub fn assert_read_and_written_whole(released: &str, checks: &BTreeMap<&str, Check>) {
    let failures = released.lines().filter_map(|line| {
        let (kind, digits) = line.split_once(' ').expect("a type and a body");
        let lost = checks[kind](&hex::decode(digits).expect("hexadecimal digits"))?;
        Some(format!("{kind}: {lost}\n"))
    });
    let failures: String = failures.collect();
    assert!(failures.is_empty(), "{failures}");
}

/// What is missing or different after a message was decoded and encoded again.
pub fn lost<T: DeserializeOwned + Serialize>(released: &[u8]) -> Option<String> {
    compare(released, decode::<T>(released).and_then(|message| encode(&message)))
}

/// The same for a request.
pub fn lost_of_request<R: Request>(released: &[u8]) -> Option<String> {
    compare(released, decode_request::<R>(released).and_then(|request| encode_request(&request)))
}

/// The same for the answer to a request.
pub fn lost_of_answer<R: Request>(released: &[u8]) -> Option<String> {
    compare(released, decode_answer::<R>(released).and_then(|answer| encode_answer::<R>(&answer)))
}

fn compare(released: &[u8], today: Result<impl AsRef<[u8]>, WireError>) -> Option<String> {
    match today {
        Ok(today) => missing(&tree(released), &tree(today.as_ref()), ""),
        Err(error) => Some(error.to_string()),
    }
}

/// Finds the first value of the released message that is missing or different today. Additional fields are allowed.
fn missing(released: &Value, today: &Value, path: &str) -> Option<String> {
    match (released, today) {
        (Value::Object(released), Value::Object(today)) => released.iter().find_map(|(name, value)| {
            let path = format!("{path}.{name}");
            today.get(name).map_or(Some(path.clone()), |today| missing(value, today, &path))
        }),
        (Value::Array(released), Value::Array(today)) if released.len() == today.len() => {
            released.iter().zip(today).find_map(|(released, today)| missing(released, today, &format!("{path}[]")))
        }
        _ => (released != today).then(|| format!("{path}: {released} became {today}")),
    }
}

fn tree(body: &[u8]) -> Value {
    rmp_serde::from_slice::<Tree>(&body[1..]).expect("MessagePack after the version").0
}

/// MessagePack of any type, converted to JSON; bytes become a list of numbers.
struct Tree(Value);

impl<'de> Deserialize<'de> for Tree {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(TreeVisitor)
    }
}

struct TreeVisitor;

impl<'de> Visitor<'de> for TreeVisitor {
    type Value = Tree;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("MessagePack")
    }

    fn visit_bool<E>(self, value: bool) -> Result<Tree, E> {
        Ok(Tree(value.into()))
    }

    fn visit_u64<E>(self, value: u64) -> Result<Tree, E> {
        Ok(Tree(value.into()))
    }

    fn visit_i64<E>(self, value: i64) -> Result<Tree, E> {
        Ok(Tree(value.into()))
    }

    fn visit_f64<E>(self, value: f64) -> Result<Tree, E> {
        Ok(Tree(value.into()))
    }

    fn visit_str<E>(self, value: &str) -> Result<Tree, E> {
        Ok(Tree(value.into()))
    }

    fn visit_bytes<E>(self, value: &[u8]) -> Result<Tree, E> {
        Ok(Tree(value.into()))
    }

    fn visit_unit<E>(self) -> Result<Tree, E> {
        Ok(Tree(Value::Null))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut sequence: A) -> Result<Tree, A::Error> {
        let mut list = Vec::new();
        while let Some(Tree(value)) = sequence.next_element()? {
            list.push(value);
        }
        Ok(Tree(list.into()))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Tree, A::Error> {
        let mut object = serde_json::Map::new();
        while let Some((Tree(key), Tree(value))) = map.next_entry()? {
            object.insert(key.as_str().map_or_else(|| key.to_string(), str::to_owned), value);
        }
        Ok(Tree(object.into()))
    }
}
