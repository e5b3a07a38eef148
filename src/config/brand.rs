//! The name, logo, colour and links in the section `meetings`, with which the pages appear as the operator's.

use super::error::ConfigError;
use bytes::Bytes;
use std::fs::File;
use std::io::Read;

const NAME_CHARS_MAX: usize = 64;
const LINK_BYTES_MAX: usize = 2_000;
/// Largest logo, bytes. Every visitor loads it.
const LOGO_BYTES_MAX: usize = 1_000_000;

/// The file of `meetings.logo`.
#[derive(Clone, Debug)]
pub(crate) struct Logo {
    pub(crate) content_type: &'static str,
    pub(crate) content: Bytes,
}

impl Logo {
    /// Reads the file; `None` for an empty path.
    pub(crate) fn read(path: &str) -> Result<Option<Self>, ConfigError> {
        if path.is_empty() {
            return Ok(None);
        }

        let error = |problem: &str| ConfigError::Bounds {
            name: "meetings.logo",
            value: format!("{path:?} ({problem})"),
            bounds: "a PNG, JPEG, WebP or SVG file of up to 1 MB",
        };

        let mut content = Vec::new();
        let read = File::open(path).and_then(|file| file.take(LOGO_BYTES_MAX as u64 + 1).read_to_end(&mut content));
        if read.map_err(|cause| error(&cause.to_string()))? > LOGO_BYTES_MAX {
            return Err(error("too large"));
        }
        let content_type = content_type(&content).ok_or_else(|| error("another format"))?;

        Ok(Some(Self { content_type, content: content.into() }))
    }
}

fn content_type(content: &[u8]) -> Option<&'static str> {
    match content {
        [0x89, b'P', b'N', b'G', ..] => Some("image/png"),
        [0xff, 0xd8, 0xff, ..] => Some("image/jpeg"),
        [b'R', b'I', b'F', b'F', _, _, _, _, b'W', b'E', b'B', b'P', ..] => Some("image/webp"),
        _ => {
            // Declarations and comments may come before the root element.
            let text = String::from_utf8_lossy(content);
            let (before, _) = text.trim_start_matches('\u{feff}').trim_start().split_once("<svg")?;
            let is_prologue = before.is_empty() || before.starts_with("<?xml") || before.starts_with("<!");
            (is_prologue && !before.contains("<html")).then_some("image/svg+xml")
        }
    }
}

/// Errors of the name and the colour. The logo is checked with the other files of the machine.
pub(super) fn errors(name: &str, color: &str) -> impl Iterator<Item = ConfigError> {
    let is_name = !name.trim().is_empty() && name.chars().count() <= NAME_CHARS_MAX && !name.contains(char::is_control);
    let is_hex = |digits: &str| digits.len() == 6 && digits.bytes().all(|digit| digit.is_ascii_hexdigit());
    let is_color = color.is_empty() || color.strip_prefix('#').is_some_and(is_hex);
    let error = |name, value: &str, bounds| ConfigError::Bounds { name, value: format!("{value:?}"), bounds };
    let errors = [
        (!is_name).then(|| error("meetings.name", name, "one line of 1 to 64 characters")),
        (!is_color).then(|| error("meetings.color", color, "six hexadecimal digits after #, such as \"#1a73e8\"")),
    ];
    errors.into_iter().flatten()
}

/// The error of a link on the pages. Other schemes, such as `javascript:`, could run in them.
pub(super) fn link_error(name: &'static str, url: &str) -> Option<ConfigError> {
    let rest = ["https://", "http://", "mailto:"].into_iter().find_map(|scheme| url.strip_prefix(scheme));
    let is_plain =
        url.len() <= LINK_BYTES_MAX && !url.contains(|letter: char| letter.is_whitespace() || letter.is_control());
    let is_link = is_plain && rest.is_some_and(|rest| !rest.is_empty());
    let bounds = "an address of up to 2,000 bytes that begins with https://, http:// or mailto:";
    (!url.is_empty() && !is_link).then(|| ConfigError::Bounds { name, value: format!("{url:?}"), bounds })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logo_is_recognized_by_its_content() {
        for (content, expected) in [
            (&b"\x89PNG\r\n"[..], Some("image/png")),
            (b"\xff\xd8\xff\xe0", Some("image/jpeg")),
            (b"RIFF\0\0\0\0WEBPVP8", Some("image/webp")),
            (b"\xef\xbb\xbf<?xml version=\"1.0\"?>\n<!-- a -->\n<svg/>", Some("image/svg+xml")),
            (b"<!doctype html><html><svg/>", None),
            (b"GIF89a", None),
            (b"", None),
        ] {
            assert_eq!(content_type(content), expected);
        }
    }

    #[test]
    fn links_are_web_or_mail_addresses() {
        for right in ["", "https://example.org/datenschutz#für-gäste", "mailto:help@example.org"] {
            assert!(link_error("meetings.help_url", right).is_none(), "{right}");
        }
        for wrong in ["javascript:alert(1)", "example.org/privacy", "https://", "https://a.org/b c"] {
            assert!(link_error("meetings.help_url", wrong).is_some(), "{wrong}");
        }
    }

    #[test]
    fn invalid_values_are_named() {
        let texts = |name, color| errors(name, color).map(|error| error.to_string()).collect::<Vec<_>>();
        assert!(texts("École <7>", "#1A73e8").is_empty() && texts("a", "").is_empty());
        for color in ["red", "1a73e8", "#123", "#12345g", "#123456;"] {
            assert!(texts("a", color)[0].starts_with("meetings.color is"), "{color}");
        }

        let long = "a".repeat(65);
        for name in ["", " ", "a\nb", &long] {
            assert!(texts(name, "")[0].ends_with("1 to 64 characters"), "{name}");
        }

        let logo_error = |path| Logo::read(path).unwrap_err().to_string();
        assert!(logo_error("no-such-logo.png").contains("No such file"));
        let expected =
            "meetings.logo is \"Cargo.toml\" (another format), but must be a PNG, JPEG, WebP or SVG file of up to 1 MB";
        assert_eq!(logo_error("Cargo.toml"), expected);
    }
}
