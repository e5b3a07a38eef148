//! Converts a tree of YAML values to settings. Texts are taken as written; numbers and truth values are parsed where a
//! setting has that type, in the notations of Go's parser, which LiveKit uses.

use super::yaml::{Node, Place, Section, Value};
use serde::de::value::{MapAccessDeserializer, StrDeserializer};
use serde::de::{DeserializeOwned, DeserializeSeed, Deserializer, IntoDeserializer, MapAccess, SeqAccess, Visitor};

/// A value does not fit its setting.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{place}: {path}: {message}")]
pub struct ValueError {
    /// Dotted path of the setting.
    pub path: String,
    /// Place of the value.
    pub place: Place,
    message: String,
}

impl ValueError {
    fn new(node: &Node, message: impl Into<String>) -> Self {
        Self { path: String::new(), place: node.place.clone(), message: message.into() }
    }

    /// Completes an error of a value under `key`.
    fn within(mut self, key: &str, node: &Node) -> Self {
        if self.path.is_empty() {
            self.place = node.place.clone();
        }
        let separator = if self.path.is_empty() || self.path.starts_with('[') { "" } else { "." };
        self.path = format!("{key}{separator}{}", self.path);
        self
    }
}

impl serde::de::Error for ValueError {
    fn custom<T: std::fmt::Display>(message: T) -> Self {
        Self { path: String::new(), place: Place::default(), message: message.to_string() }
    }

    fn invalid_type(_: serde::de::Unexpected<'_>, expected: &dyn serde::de::Expected) -> Self {
        // The value could be a secret.
        Self::custom(format!("must be {expected}"))
    }
}

/// Converts a tree.
///
/// # Errors
/// [`ValueError`] for the first value of the wrong type.
pub(super) fn from_node<T: DeserializeOwned>(node: &Node) -> Result<T, ValueError> {
    T::deserialize(node)
}

/// Parses an integer in Go's notations: `1_000`, `0x1f`, `0o17`, `0b11`.
fn integer(text: &str) -> Option<i64> {
    let digits = text.replace('_', "");
    let (sign, digits) = digits.strip_prefix('-').map_or((1, digits.as_str()), |rest| (-1, rest));
    let radixes = [("0x", 16), ("0o", 8), ("0b", 2)];
    let special = radixes.iter().find_map(|(prefix, radix)| Some((digits.strip_prefix(prefix)?, *radix)));
    let (digits, radix) = special.unwrap_or((digits, 10));
    let is_number = digits.starts_with(|first: char| first.is_digit(radix));
    if !is_number {
        return None;
    }

    i64::from_str_radix(digits, radix).ok()?.checked_mul(sign)
}

fn truth(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "yes" | "on" | "y" => Some(true),
        "false" | "no" | "off" | "n" => Some(false),
        _ => None,
    }
}

impl Node {
    fn text(&self) -> Option<&str> {
        match &self.value {
            Value::Plain(text) | Value::Quoted(text) => Some(text),
            Value::List(_) | Value::Section(_) => None,
        }
    }

    fn integer(&self, first: i64, last: i64) -> Result<i64, ValueError> {
        let text = self.text().ok_or_else(|| ValueError::new(self, "must be a number"))?;
        let number = integer(text).filter(|number| (first..=last).contains(number));
        number.ok_or_else(|| ValueError::new(self, format!("{text:?} is not a number from {first} to {last}")))
    }
}

/// Methods for integers, with the limits of each type in the error.
macro_rules! integers {
    ($($method:ident $visit:ident $type:ty: $last:expr;)*) => {
        $(fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ValueError> {
            visitor.$visit(self.integer(<$type>::MIN.into(), $last)?)
        })*
    };
}

impl<'de> Deserializer<'de> for &'de Node {
    type Error = ValueError;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ValueError> {
        match &self.value {
            Value::Section(_) => self.deserialize_map(visitor),
            Value::List(_) => self.deserialize_seq(visitor),
            Value::Quoted(text) => visitor.visit_str(text),
            Value::Plain(_) if self.is_null() => visitor.visit_unit(),
            Value::Plain(text) if ["true", "false"].contains(&&*text.to_ascii_lowercase()) => {
                self.deserialize_bool(visitor)
            }
            Value::Plain(text) => match (integer(text), text.parse::<f64>()) {
                (Some(number), _) => visitor.visit_i64(number),
                (None, Ok(number)) => visitor.visit_f64(number),
                _ => visitor.visit_str(text),
            },
        }
    }

    integers! {
        deserialize_u8 visit_i64 u8: u8::MAX.into();
        deserialize_u16 visit_i64 u16: u16::MAX.into();
        deserialize_u32 visit_i64 u32: u32::MAX.into();
        deserialize_i32 visit_i64 i32: i32::MAX.into();
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ValueError> {
        let value = self.text().and_then(truth);
        visitor.visit_bool(value.ok_or_else(|| ValueError::new(self, "must be true or false"))?)
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ValueError> {
        visitor.visit_str(self.text().ok_or_else(|| ValueError::new(self, "must be a text"))?)
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ValueError> {
        self.deserialize_str(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ValueError> {
        if self.is_null() { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ValueError> {
        match &self.value {
            Value::List(entries) => visitor.visit_seq(Entries(entries.iter().enumerate())),
            _ => Err(ValueError::new(self, "must be a list")),
        }
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ValueError> {
        match &self.value {
            Value::Section(section) => visitor.visit_map(Keys { entries: section.iter(), current: None }),
            _ => Err(ValueError::new(self, "must be a section with one \"key: value\" per line")),
        }
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, ValueError> {
        self.deserialize_map(visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, ValueError> {
        match (&self.value, self.text()) {
            (_, Some(text)) => {
                let variant = variants.iter().copied().find(|variant| variant.eq_ignore_ascii_case(text));
                visitor.visit_enum(variant.unwrap_or(text).into_deserializer())
            }
            (Value::Section(section), _) => {
                visitor.visit_enum(MapAccessDeserializer::new(Keys { entries: section.iter(), current: None }))
            }
            _ => Err(ValueError::new(self, "must be a text")),
        }
    }

    serde::forward_to_deserialize_any! {
        i8 i16 i64 i128 u64 u128 f32 f64 char bytes byte_buf unit unit_struct newtype_struct tuple tuple_struct identifier ignored_any
    }
}

/// Entries of a list.
struct Entries<'de>(std::iter::Enumerate<std::slice::Iter<'de, Node>>);

impl<'de> SeqAccess<'de> for Entries<'de> {
    type Error = ValueError;

    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>, ValueError> {
        let Some((index, node)) = self.0.next() else { return Ok(None) };
        seed.deserialize(node).map(Some).map_err(|error| error.within(&format!("[{index}]"), node))
    }
}

/// Keys and values of a section.
struct Keys<'de> {
    entries: std::collections::btree_map::Iter<'de, String, Node>,
    current: Option<(&'de String, &'de Node)>,
}

impl<'de> MapAccess<'de> for Keys<'de> {
    type Error = ValueError;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, ValueError> {
        self.current = self.entries.next();
        let Some((key, node)) = self.current else { return Ok(None) };
        let key_text: StrDeserializer<'_, ValueError> = key.as_str().into_deserializer();
        seed.deserialize(key_text).map(Some).map_err(|error| error.within(key, node))
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, ValueError> {
        let (key, node) = self.current.ok_or_else(|| serde::de::Error::custom("a value without a key"))?;
        seed.deserialize(node).map_err(|error| error.within(key, node))
    }
}

/// Removes the value to which an error refers, so that the other settings can be read; false if nothing was removed.
pub(super) fn remove(section: &mut Section, path: &str) -> bool {
    let path = path.split('[').next().unwrap_or_default();
    match path.split_once('.') {
        None => section.remove(path).is_some(),
        Some((key, rest)) => match section.get_mut(key).map(|node| &mut node.value) {
            Some(Value::Section(inner)) => remove(inner, rest),
            _ => section.remove(key).is_some(),
        },
    }
}
