//! Users' text in the headers of files. A header carries only ASCII.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use percent_encoding::{AsciiSet, CONTROLS, NON_ALPHANUMERIC, utf8_percent_encode};

/// Characters to encode in a header's file name: all but `attr-char` (RFC 8187 §3.2.1).
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
const FILENAME: &str = "filename=";

/// `Content-Disposition` for the last part of a path, with an ASCII name for clients that do not support `filename*` (RFC 6266 §4.3).
#[must_use]
pub fn disposition(kind: &str, path: &str) -> String {
    let name = path.rsplit('/').next().unwrap_or_default();
    let is_plain = |letter: char| letter.is_ascii_graphic() && !"\"\\%".contains(letter);
    let plain: String = name.chars().map(|letter| if is_plain(letter) { letter } else { '_' }).collect();
    format!("{kind}; filename=\"{plain}\"; filename*=UTF-8''{}", utf8_percent_encode(name, ENCODED))
}

/// A `Content-Disposition` that an application has written, in ASCII.
pub(crate) fn ascii_disposition(text: &str) -> String {
    let kind = text.split(';').next().unwrap_or_default();
    let text = match file_name(text) {
        Some(name) if !name.is_ascii() => &disposition(kind, &name),
        _ => text,
    };
    utf8_percent_encode(text, CONTROLS).to_string()
}

fn file_name(disposition: &str) -> Option<String> {
    let value = &disposition[disposition.to_ascii_lowercase().find(FILENAME)? + FILENAME.len()..];
    let Some(quoted) = value.strip_prefix('"') else { return Some(value.split(';').next()?.trim().into()) };

    let mut name = String::new();
    let mut letters = quoted.chars();
    while let Some(letter) = letters.next().filter(|letter| *letter != '"') {
        name.push(if letter == '\\' { letters.next()? } else { letter });
    }
    Some(name)
}

/// A value of an object's metadata. S3 decodes the encoded words of RFC 2047.
pub(crate) fn ascii_metadata(value: &str) -> String {
    if value.is_ascii() { value.into() } else { format!("=?UTF-8?B?{}?=", STANDARD.encode(value)) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn special_characters_in_a_file_name_are_encoded() {
        let value = disposition("attachment", "a/b\"c\r\nd é.mp4");
        assert_eq!(value, "attachment; filename=\"b_c__d__.mp4\"; filename*=UTF-8''b%22c%0D%0Ad%20%C3%A9.mp4");
    }

    #[test]
    fn the_disposition_of_an_application_keeps_its_file_name() {
        for (written, sent) in [
            (r#"attachment; filename="a b.ogg""#, r#"attachment; filename="a b.ogg""#),
            (
                r#"attachment; filename="é; \"1\"""#,
                r#"attachment; filename="_;__1_"; filename*=UTF-8''%C3%A9%3B%20%221%22"#,
            ),
            ("inline;FileName=é.ogg ;size=1", r#"inline; filename="_.ogg"; filename*=UTF-8''%C3%A9.ogg"#),
            ("attachment; filename*=UTF-8''é.ogg", "attachment; filename*=UTF-8''%C3%A9.ogg"),
        ] {
            assert_eq!(ascii_disposition(written), sent);
        }
    }
}
