//! Text files as editors and shells save them: UTF-8 with or without a byte-order mark, and UTF-16 with one, which
//! PowerShell writes for `>`.

/// The file is not a text in a supported encoding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EncodingError {
    /// Bytes that are not UTF-8, such as letters with accents in Latin-1.
    #[error("line {line} is not UTF-8 text: save the file as UTF-8")]
    NotUtf8 {
        /// Line number, from 1.
        line: usize,
    },
    /// Zero bytes: UTF-16 or UTF-32 without a byte-order mark, or no text at all.
    #[error("it is not a UTF-8 text: save the file as UTF-8")]
    NotText,
}

/// Decodes the content of a text file and removes its byte-order mark.
///
/// # Errors
/// [`EncodingError`], which never has a part of the content.
pub fn decode(bytes: &[u8]) -> Result<String, EncodingError> {
    let (text, _, has_errors) = encoding_rs::UTF_8.decode(bytes);
    if text.contains('\0') {
        return Err(EncodingError::NotText);
    }
    if has_errors {
        let lines_before = text.lines().take_while(|line| !line.contains(char::REPLACEMENT_CHARACTER)).count();
        return Err(EncodingError::NotUtf8 { line: lines_before + 1 });
    }
    Ok(text.into_owned())
}

/// The text without a leading byte-order mark, which variables and flags have if they were filled from a file.
#[must_use]
pub fn without_mark(text: &str) -> &str {
    text.strip_prefix('\u{feff}').unwrap_or(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_the_same_in_every_supported_encoding() {
        let text = "k\u{e9}y: 1\r\n";
        let utf16 = |mark: [u8; 2], unit: fn(u16) -> [u8; 2]| -> Vec<u8> {
            mark.into_iter().chain(text.encode_utf16().flat_map(unit)).collect()
        };
        let files = [
            text.as_bytes().to_vec(),
            [b"\xef\xbb\xbf", text.as_bytes()].concat(),
            utf16([0xff, 0xfe], u16::to_le_bytes),
            utf16([0xfe, 0xff], u16::to_be_bytes),
        ];

        for file in files {
            assert_eq!(decode(&file).as_deref(), Ok(text), "{file:?}");
        }
    }

    #[test]
    fn other_encodings_are_refused_with_the_line() {
        assert_eq!(decode(b"a: 1\n# M\xfcller\n"), Err(EncodingError::NotUtf8 { line: 2 }));
        assert_eq!(decode(b"a\0:\0"), Err(EncodingError::NotText));
        assert_eq!(decode(b"\xff\xfea\0:"), Err(EncodingError::NotUtf8 { line: 1 }));
    }
}
