//! AMF0, the values of commands and metadata.

use crate::{RtmpError, take, take_number, within};

/// Objects and arrays inside each other. Encoders use two levels.
pub(crate) const NESTING_MAX: usize = 8;
const TRUNCATED: RtmpError = RtmpError::Malformed("an AMF value is cut off");

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Value {
    Number(f64),
    Text(String),
    Object(Vec<(String, Value)>),
    /// Also stands for the types that no command needs.
    Null,
}

impl Value {
    pub(crate) fn text(text: &str) -> Self {
        Self::Text(text.to_owned())
    }

    pub(crate) fn field(&self, name: &str) -> Option<&Self> {
        let Self::Object(fields) = self else { return None };
        fields.iter().find(|(key, _)| key == name).map(|(_, value)| value)
    }

    pub(crate) fn number_of(&self, name: &str) -> Option<f64> {
        if let Self::Number(number) = self.field(name)? { Some(*number) } else { None }
    }

    /// Texts are the server's own, and shorter than 64 KiB.
    pub(crate) fn write(&self, out: &mut Vec<u8>) {
        let write_text = |text: &str, out: &mut Vec<u8>| {
            out.extend((text.len() as u16).to_be_bytes());
            out.extend(text.as_bytes());
        };
        match self {
            Self::Number(number) => out.extend([0].into_iter().chain(number.to_be_bytes())),
            Self::Text(text) => {
                out.push(2);
                write_text(text, out);
            }
            Self::Object(fields) => {
                out.push(3);
                for (key, value) in fields {
                    write_text(key, out);
                    value.write(out);
                }
                out.extend([0, 0, 9]);
            }
            Self::Null => out.push(5),
        }
    }
}

/// All values of a message.
pub(crate) fn read_all(mut bytes: &[u8]) -> Result<Vec<Value>, RtmpError> {
    let mut values = Vec::new();
    while !bytes.is_empty() {
        values.push(read(&mut bytes, 0)?);
    }
    Ok(values)
}

fn read(bytes: &mut &[u8], depth: usize) -> Result<Value, RtmpError> {
    within("AMF nesting", depth, NESTING_MAX)?;
    let skip = |bytes: &mut &[u8], count| take(bytes, count).map(|_| Value::Null).ok_or(TRUNCATED);
    match take_number(bytes, 1).ok_or(TRUNCATED)? {
        0 => {
            take(bytes, 8).and_then(|it| it.try_into().ok()).map(f64::from_be_bytes).map(Value::Number).ok_or(TRUNCATED)
        }
        1 => skip(bytes, 1),
        2 => read_text(bytes, 2).map(Value::Text),
        3 => read_fields(bytes, depth),
        5 | 6 => Ok(Value::Null),
        // The count of an ECMA array is only a hint.
        8 => skip(bytes, 4).and_then(|_| read_fields(bytes, depth)),
        10 => (0..take_number(bytes, 4).ok_or(TRUNCATED)?)
            .try_fold(Value::Null, |null, _| read(bytes, depth + 1).and(Ok(null))),
        11 => skip(bytes, 10),
        12 => read_text(bytes, 4).map(Value::Text),
        _ => Err(RtmpError::Malformed("an AMF value has an unknown type")),
    }
}

fn read_text(bytes: &mut &[u8], length_bytes: usize) -> Result<String, RtmpError> {
    let text = take_number(bytes, length_bytes).and_then(|length| take(bytes, length as usize));
    Ok(String::from_utf8_lossy(text.ok_or(TRUNCATED)?).into_owned())
}

/// Some encoders leave out the end marker of the last object.
fn read_fields(bytes: &mut &[u8], depth: usize) -> Result<Value, RtmpError> {
    let mut fields = Vec::new();
    while !bytes.is_empty() && !bytes.starts_with(&[0, 0, 9]) {
        fields.push((read_text(bytes, 2)?, read(bytes, depth + 1)?));
    }
    take(bytes, 3);
    Ok(Value::Object(fields))
}
