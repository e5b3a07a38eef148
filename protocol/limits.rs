//! Limits for size and frequency of client requests: fixed ones as constants, configurable ones in [`Limits`].

use serde::{Deserialize, Serialize};

/// Largest signalling frame in either direction, whatever the `limit` settings say, bytes. It fits into one message
/// between nodes. A larger frame ends the session.
pub const SIGNAL_FRAME_BYTES_MAX: usize = 7 * 1024 * 1024;
/// Largest body of a call of the server API, whatever `limit.max_api_request_body_size` says, bytes.
pub const API_BODY_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Size of a participant's data blobs, whatever `limit.max_data_blobs_size` says, bytes. They are part of the room's replica.
pub const DATA_BLOBS_BYTES_MAX: usize = 1024 * 1024;
/// Largest `join_request` after decompression, bytes (LiveKit's limit); a larger one is refused with 400.
pub const JOIN_REQUEST_BYTES_MAX: usize = 1024 * 1024;
/// Largest access token, bytes. Its attributes and metadata may reach their own limits, and base64 adds a third. A
/// larger token is refused with 401.
pub const TOKEN_BYTES_MAX: usize = 1024 * 1024;
/// Allowed difference between the clocks of token issuer and node, seconds (LiveKit's leeway).
pub const TOKEN_LEEWAY_SECONDS: i64 = 60;
/// Tracks that one join may announce; more are refused with 400 (LiveKit queues 20 per session).
pub const JOIN_ADD_TRACKS_MAX: usize = 20;
/// API keys of one node; more are a configuration error.
pub const API_KEYS_MAX: usize = 1_000;

const _: () = assert!(JOIN_REQUEST_BYTES_MAX <= SIGNAL_FRAME_BYTES_MAX);

/// Configurable limits: the `limit` section of the configuration, with LiveKit's names where they exist. 0 = no limit;
/// so is -1 where LiveKit uses it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Limits {
    /// Published and subscribed tracks on this node; beyond it no further participant can join.
    pub num_tracks: i32,
    /// Video subscriptions of one participant.
    pub subscription_limit_video: i32,
    /// Audio subscriptions of one participant.
    pub subscription_limit_audio: i32,
    /// Bytes of participant and room metadata.
    pub max_metadata_size: u32,
    /// Bytes of a participant's attributes, keys and values together.
    pub max_attributes_size: u32,
    /// Bytes of a room name.
    pub max_room_name_length: u32,
    /// Bytes of a participant identity.
    pub max_participant_identity_length: u32,
    /// Bytes of a participant's display name.
    pub max_participant_name_length: u32,
    /// Bytes of a participant's data blobs, keys and contents together.
    pub max_data_blobs_size: u32,
    /// Bytes of the key of a data blob.
    pub max_data_blob_key_length: u32,
    /// Bytes of the name of a data track's custom encoding.
    pub max_data_track_custom_encoding_length: u32,
    /// Bytes of a client's signalling message; a larger one closes its WebSocket.
    pub signal_message_size_limit: i64,
    /// Bytes of an agent worker's message; a larger one closes its WebSocket.
    pub agent_signal_message_size_limit: i64,
    /// Bytes of the body of a call of the server API.
    pub max_api_request_body_size: i64,
    /// Tracks that one participant may publish at the same time (no LiveKit counterpart).
    pub max_tracks_per_participant: u32,
    /// Average signalling messages per second of one session; up to ten times as many may arrive at once (no LiveKit
    /// counterpart).
    pub max_messages_per_second: u32,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            num_tracks: 0,
            subscription_limit_video: 0,
            subscription_limit_audio: 0,
            max_metadata_size: 512 * 1024,
            max_attributes_size: 64 * 1024,
            max_room_name_length: 256,
            max_participant_identity_length: 256,
            max_participant_name_length: 256,
            max_data_blobs_size: 250_000,
            max_data_blob_key_length: 0,
            max_data_track_custom_encoding_length: 0,
            signal_message_size_limit: 2 * 1024 * 1024,
            agent_signal_message_size_limit: 2 * 1024 * 1024,
            max_api_request_body_size: 10 * 1024 * 1024,
            max_tracks_per_participant: 64,
            max_messages_per_second: 100,
        }
    }
}

/// A client's value exceeds its configured limit.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{what} exceeds limits (max {limit} bytes, got {length})")]
pub struct LimitError {
    /// Name of the value.
    pub what: &'static str,
    /// The limit, bytes.
    pub limit: u32,
    /// Length found, bytes.
    pub length: usize,
}

impl Limits {
    /// Largest signalling message of a client, bytes.
    #[must_use]
    pub fn signal_message_bytes(&self) -> usize {
        capped(self.signal_message_size_limit, SIGNAL_FRAME_BYTES_MAX)
    }

    /// Size of all data blobs of a participant, bytes.
    #[must_use]
    pub fn data_blobs_bytes(&self) -> usize {
        capped(self.max_data_blobs_size.into(), DATA_BLOBS_BYTES_MAX)
    }

    /// Largest message of an agent worker, bytes.
    #[must_use]
    pub fn agent_message_bytes(&self) -> usize {
        capped(self.agent_signal_message_size_limit, SIGNAL_FRAME_BYTES_MAX)
    }

    /// Largest body of a call of the server API, bytes.
    #[must_use]
    pub fn api_body_bytes(&self) -> usize {
        capped(self.max_api_request_body_size, API_BODY_BYTES_MAX)
    }

    /// Checks a room name.
    ///
    /// # Errors
    /// [`LimitError`] when it is too long.
    pub fn check_room_name(&self, name: &str) -> Result<(), LimitError> {
        check("room name length", name.len(), self.max_room_name_length)
    }

    /// Checks a participant identity.
    ///
    /// # Errors
    /// [`LimitError`] when it is too long.
    pub fn check_identity(&self, identity: &str) -> Result<(), LimitError> {
        check("participant identity length", identity.len(), self.max_participant_identity_length)
    }

    /// Checks a participant's display name.
    ///
    /// # Errors
    /// [`LimitError`] when it is too long.
    pub fn check_name(&self, name: &str) -> Result<(), LimitError> {
        check("participant name length", name.len(), self.max_participant_name_length)
    }

    /// Checks the metadata of a room or participant.
    ///
    /// # Errors
    /// [`LimitError`] when it is too long.
    pub fn check_metadata(&self, metadata: &str) -> Result<(), LimitError> {
        check("metadata size", metadata.len(), self.max_metadata_size)
    }

    /// Checks attributes, keys and values together.
    ///
    /// # Errors
    /// [`LimitError`] when they are too long.
    pub fn check_attributes<'a>(
        &self,
        attributes: impl IntoIterator<Item = (&'a String, &'a String)>,
    ) -> Result<(), LimitError> {
        let length = attributes.into_iter().map(|(key, value)| key.len() + value.len()).sum();
        check("attributes size", length, self.max_attributes_size)
    }
}

/// A configured size, or the ceiling if the setting is off or above it.
fn capped(setting: i64, ceiling: usize) -> usize {
    usize::try_from(setting).ok().filter(|bytes| *bytes > 0).map_or(ceiling, |bytes| bytes.min(ceiling))
}

fn check(what: &'static str, length: usize, limit: u32) -> Result<(), LimitError> {
    let within = limit == 0 || u32::try_from(length).is_ok_and(|length| length <= limit);
    if within { Ok(()) } else { Err(LimitError { what, limit, length }) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_above_the_limit_are_refused() {
        let limits = Limits::default();
        assert_eq!(limits.check_room_name(&"r".repeat(256)), Ok(()));
        let error = limits.check_room_name(&"r".repeat(257)).unwrap_err();
        assert_eq!(error.to_string(), "room name length exceeds limits (max 256 bytes, got 257)");
    }

    #[test]
    fn zero_disables_a_limit() {
        let limits = Limits { max_metadata_size: 0, ..Limits::default() };
        assert_eq!(limits.check_metadata(&"m".repeat(1 << 20)), Ok(()));
    }

    #[test]
    fn the_attributes_limit_counts_keys_and_values() {
        let limits = Limits { max_attributes_size: 5, ..Limits::default() };
        let pair = |key: &str, value: &str| std::collections::BTreeMap::from([(key.to_owned(), value.to_owned())]);
        assert_eq!(limits.check_attributes(&pair("ab", "cde")), Ok(()));
        assert!(limits.check_attributes(&pair("abc", "def")).is_err());
    }
}
