//! The cluster key: 32 bytes that all nodes share, and a second key during a key rotation. This module parses and
//! formats the text form and derives further keys; it never prints a key.

use crate::limits::{KEY_DERIVED_INFO_BYTES_MAX, KEY_TEXT_BYTES_MAX};
use aws_lc_rs::{hkdf, rand};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use starling_protocol::text_file::{EncodingError, decode, without_mark};
use std::fmt::Write as _;
use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};

/// Length of a cluster key, bytes.
pub const KEY_BYTES: usize = 32;

/// The accepted cluster keys. To rotate a key without an interruption, give every node the new key first as its second
/// one, then as its first, then alone.
#[derive(Clone, Debug)]
pub struct ClusterKeys {
    /// Encrypts datagrams and authenticates links.
    pub primary: ClusterKey,
    /// Also accepted from other nodes during a rotation.
    pub secondary: Option<ClusterKey>,
}

/// One cluster key. `Debug` does not print it.
#[derive(Clone)]
pub struct ClusterKey([u8; KEY_BYTES]);

impl std::fmt::Debug for ClusterKey {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("ClusterKey(…)")
    }
}

/// Source of the keys. Every error names it, and none names the key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeySource {
    /// A file.
    File(PathBuf),
    /// An environment variable.
    Variable(&'static str),
}

impl std::fmt::Display for KeySource {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::File(path) => write!(formatter, "cluster key file {}", path.display()),
            Self::Variable(name) => write!(formatter, "cluster key variable {name}"),
        }
    }
}

/// Reasons why the keys cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum KeyError {
    /// The file could not be read.
    #[error("{from} cannot be read: {error}")]
    Unreadable {
        /// The source of the keys.
        from: KeySource,
        /// The error.
        error: std::io::Error,
    },
    /// Other users than its owner can read the file.
    #[error("{from} can be read by others (mode {mode:03o}): chmod 600 it")]
    Exposed {
        /// The source of the keys.
        from: KeySource,
        /// The file's permission bits.
        mode: u32,
    },
    /// The file has an encoding that is not supported.
    #[error("{from} cannot be read: {error}")]
    Encoding {
        /// The source of the keys.
        from: KeySource,
        /// The error.
        error: EncodingError,
    },
    /// The text is longer than two keys and some comments.
    #[error("{from} has more than {KEY_TEXT_BYTES_MAX} bytes")]
    TooLong {
        /// The source of the keys.
        from: KeySource,
    },
    /// The text has no key.
    #[error("{from} holds no key: generate one with `starling cluster-key`")]
    Empty {
        /// The source of the keys.
        from: KeySource,
    },
    /// A line is not a key.
    #[error("{from} line {line}: a key is {KEY_BYTES} bytes in base64")]
    Malformed {
        /// The source of the keys.
        from: KeySource,
        /// The line number, from 1.
        line: usize,
    },
    /// A key whose bytes are all equal.
    #[error("{from} line {line}: all bytes of the key are equal")]
    Guessable {
        /// The source of the keys.
        from: KeySource,
        /// The line number, from 1.
        line: usize,
    },
    /// More than two keys.
    #[error("{from} line {line}: more than two keys")]
    TooMany {
        /// The source of the keys.
        from: KeySource,
        /// The line number, from 1.
        line: usize,
    },
    /// The operating system returned no random bytes.
    #[error("no random bytes for a key")]
    NoRandomness,
}

impl ClusterKey {
    /// Creates a key from 32 random bytes.
    #[must_use]
    pub fn from_bytes(bytes: [u8; KEY_BYTES]) -> Self {
        Self(bytes)
    }

    /// The key's bytes, for deriving other keys.
    #[must_use]
    pub fn bytes(&self) -> &[u8; KEY_BYTES] {
        &self.0
    }

    /// Generates a random key.
    ///
    /// # Errors
    /// [`KeyError::NoRandomness`].
    pub fn generate() -> Result<Self, KeyError> {
        let mut bytes = [0; KEY_BYTES];
        rand::fill(&mut bytes).map_err(|_| KeyError::NoRandomness)?;
        Ok(Self(bytes))
    }

    /// The key as a line of a key file. Secret.
    #[must_use]
    pub fn to_base64(&self) -> String {
        STANDARD.encode(self.0)
    }

    /// Derives 32 bytes from the key, the cluster's name and `info`, by HKDF-SHA256 with the name as salt. So clusters
    /// with the same key and different names share no derived keys.
    ///
    /// # Panics
    /// When `info` is longer than [`KEY_DERIVED_INFO_BYTES_MAX`] in total, which is a bug of the caller.
    #[must_use]
    pub fn derive(&self, cluster_name: &str, info: &[&[u8]]) -> [u8; KEY_BYTES] {
        let salt = hkdf::Salt::new(hkdf::HKDF_SHA256, cluster_name.as_bytes());
        expand(&salt.extract(&self.0), info)
    }
}

/// Expands a secret to 32 bytes by HKDF.
pub(crate) fn expand(secret: &hkdf::Prk, info: &[&[u8]]) -> [u8; KEY_BYTES] {
    let length: usize = info.iter().map(|part| part.len()).sum();
    assert!(length <= KEY_DERIVED_INFO_BYTES_MAX, "info of {length} bytes");
    let mut bytes = [0; KEY_BYTES];
    secret
        .expand(info, hkdf::HKDF_SHA256)
        .and_then(|okm| okm.fill(&mut bytes))
        .expect("32 bytes are one block of HKDF-SHA256, and the info is bounded");
    bytes
}

impl ClusterKeys {
    /// A single key, outside of a rotation.
    #[must_use]
    pub fn only(primary: ClusterKey) -> Self {
        Self { primary, secondary: None }
    }

    /// All accepted keys, the primary one first.
    pub fn iter(&self) -> impl Iterator<Item = &ClusterKey> {
        std::iter::once(&self.primary).chain(&self.secondary)
    }

    /// Parses a text with one key per line, the primary one first; `#` begins a comment.
    ///
    /// # Errors
    /// [`KeyError`], which names `source` and the line, but not the line's content.
    pub fn parse(text: &str, source: &KeySource) -> Result<Self, KeyError> {
        if text.len() > KEY_TEXT_BYTES_MAX {
            return Err(KeyError::TooLong { from: source.clone() });
        }

        let mut keys = Vec::with_capacity(2);
        for (line, text) in (1..).zip(without_mark(text).lines()) {
            let text = text.split('#').next().unwrap_or_default().trim();
            if text.is_empty() {
                continue;
            }
            if keys.len() == 2 {
                return Err(KeyError::TooMany { from: source.clone(), line });
            }
            keys.push(parse_key(text, source, line)?);
        }

        let mut keys = keys.into_iter();
        let primary = keys.next().ok_or_else(|| KeyError::Empty { from: source.clone() })?;
        Ok(Self { primary, secondary: keys.next() })
    }

    /// Formats the keys as [`Self::parse`] reads them. Secret.
    #[must_use]
    pub fn format(&self) -> String {
        let mut text =
            String::from("# Starling cluster key: the same file on every node, readable by its owner only.\n");
        for key in self.iter() {
            // Writing to a String cannot fail.
            let _ = writeln!(text, "{}", key.to_base64());
        }
        text
    }

    /// Reads a key file. A file that other users can read is refused, as ssh does with private keys.
    ///
    /// # Errors
    /// [`KeyError`], which names the file.
    pub fn read_file(path: &Path) -> Result<Self, KeyError> {
        let source = KeySource::File(path.to_owned());
        let unreadable = |error| KeyError::Unreadable { from: source.clone(), error };
        let file = File::open(path).map_err(unreadable)?;
        check_mode(permission_bits(&file.metadata().map_err(unreadable)?), &source)?;

        let mut bytes = Vec::new();
        // UTF-16 has two bytes for each character of a key.
        let limit = 2 * KEY_TEXT_BYTES_MAX as u64 + 2;
        file.take(limit).read_to_end(&mut bytes).map_err(unreadable)?;
        let text = decode(&bytes).map_err(|error| KeyError::Encoding { from: source.clone(), error })?;
        Self::parse(&text, &source)
    }
}

fn parse_key(text: &str, source: &KeySource, line: usize) -> Result<ClusterKey, KeyError> {
    let malformed = || KeyError::Malformed { from: source.clone(), line };
    let bytes: [u8; KEY_BYTES] = STANDARD.decode(text).map_err(|_| malformed())?.try_into().map_err(|_| malformed())?;
    if bytes.iter().all(|byte| *byte == bytes[0]) {
        return Err(KeyError::Guessable { from: source.clone(), line });
    }
    Ok(ClusterKey(bytes))
}

#[cfg(unix)]
fn permission_bits(metadata: &std::fs::Metadata) -> u32 {
    use std::os::unix::fs::PermissionsExt as _;
    metadata.permissions().mode() & 0o777
}

#[cfg(not(unix))]
fn permission_bits(_metadata: &std::fs::Metadata) -> u32 {
    0o600
}

/// Refuses a key file that other users can read or its group can write. The group may read it: systemd's credentials and
/// Kubernetes' secrets have mode 440.
fn check_mode(mode: u32, source: &KeySource) -> Result<(), KeyError> {
    if mode & 0o027 == 0 { Ok(()) } else { Err(KeyError::Exposed { from: source.clone(), mode }) }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOURCE: KeySource = KeySource::Variable("STARLING_CLUSTER_KEY");

    fn key(first: u8) -> ClusterKey {
        ClusterKey(std::array::from_fn(|index| first.wrapping_add(index as u8)))
    }

    #[test]
    fn formatted_keys_are_parsed_again() {
        let keys = ClusterKeys { primary: key(1), secondary: Some(key(2)) };
        let read = ClusterKeys::parse(&keys.format(), &SOURCE).unwrap();
        assert_eq!(read.primary.bytes(), keys.primary.bytes());
        assert_eq!(read.secondary.unwrap().bytes(), key(2).bytes());
    }

    #[test]
    fn comments_and_empty_lines_are_ignored() {
        let text = format!("# old one\n\n  {}  # since May\n", key(7).to_base64());
        let read = ClusterKeys::parse(&text, &SOURCE).unwrap();
        assert_eq!(read.primary.bytes(), key(7).bytes());
        assert!(read.secondary.is_none());
    }

    #[test]
    fn key_file_is_read_with_byte_order_mark_and_in_utf_16() {
        let folder = crate::identity::scratch_folder("key-encoding");
        let path = folder.join("cluster.key");
        let text = ClusterKeys::only(key(5)).format().replace('\n', "\r\n");
        let utf16 = [0xff, 0xfe].into_iter().chain(text.encode_utf16().flat_map(u16::to_le_bytes)).collect();
        for content in [format!("\u{feff}{text}").into_bytes(), utf16] {
            std::fs::write(&path, content).unwrap();
            #[cfg(unix)]
            std::fs::set_permissions(&path, std::os::unix::fs::PermissionsExt::from_mode(0o600)).unwrap();
            assert_eq!(ClusterKeys::read_file(&path).unwrap().primary.bytes(), key(5).bytes());
        }

        std::fs::remove_dir_all(folder).unwrap();
    }

    #[test]
    fn generated_keys_differ() {
        assert_ne!(ClusterKey::generate().unwrap().bytes(), ClusterKey::generate().unwrap().bytes());
    }

    #[test]
    fn errors_name_the_source_and_line_but_not_the_secret() {
        let good = key(3).to_base64();
        let cases = [
            (String::new(), "STARLING_CLUSTER_KEY holds no key"),
            ("hunter2".to_owned(), "STARLING_CLUSTER_KEY line 1: a key is 32 bytes in base64"),
            (format!("{good}\n{}", STANDARD.encode([1; 31])), "line 2: a key is 32 bytes"),
            (STANDARD.encode([9; 32]), "line 1: all bytes of the key are equal"),
            (format!("{good}\n{good}\n{good}"), "line 3: more than two keys"),
            ("#".repeat(KEY_TEXT_BYTES_MAX + 1), "more than 4096 bytes"),
        ];

        for (text, expected) in cases {
            let error = ClusterKeys::parse(&text, &SOURCE).unwrap_err();
            assert!(error.to_string().contains(expected), "{error}");
            assert!(text.is_empty() || !format!("{error} {error:?}").contains(&text), "{error} contains the secret");
        }

        assert_eq!(format!("{:?}", key(1)), "ClusterKey(…)");
    }

    #[test]
    fn derived_keys_depend_on_key_cluster_name_and_info() {
        let base = key(1).derive("blue", &[b"gossip", &[1]]);
        assert_eq!(base, key(1).derive("blue", &[b"gossip", &[1]]));
        assert_ne!(base, key(2).derive("blue", &[b"gossip", &[1]]));
        assert_ne!(base, key(1).derive("green", &[b"gossip", &[1]]));
        assert_ne!(base, key(1).derive("blue", &[b"gossip", &[2]]));
    }

    #[cfg(unix)]
    #[test]
    fn a_key_file_readable_by_other_users_is_refused() {
        use std::os::unix::fs::PermissionsExt as _;

        let folder = crate::identity::scratch_folder("key-mode");
        let path = folder.join("cluster.key");
        std::fs::write(&path, ClusterKeys::only(key(5)).format()).unwrap();

        for (mode, fine) in [(0o600, true), (0o400, true), (0o440, true), (0o604, false), (0o620, false)] {
            std::fs::set_permissions(&path, std::fs::Permissions::from_mode(mode)).unwrap();
            match ClusterKeys::read_file(&path) {
                Ok(keys) => assert!(fine && keys.primary.bytes() == key(5).bytes(), "{mode:o} was taken"),
                Err(error) => assert!(
                    !fine && error.to_string().contains("cluster.key can be read by others"),
                    "{mode:o}: {error}"
                ),
            }
        }

        let missing = ClusterKeys::read_file(&folder.join("absent")).unwrap_err();
        assert!(missing.to_string().contains("absent cannot be read"), "{missing}");
        std::fs::remove_dir_all(folder).unwrap();
    }
}
