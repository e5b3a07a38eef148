//! A join as the signal node sends it to the host: the verified claims as JSON, the parameters as LiveKit's
//! `JoinRequest`.

use serde::{Deserialize, Serialize};
use starling_protocol::join::{Dialect, JoinParameters};
use starling_protocol::limits::{JOIN_ADD_TRACKS_MAX, JOIN_REQUEST_BYTES_MAX, TOKEN_BYTES_MAX};
use starling_protocol::livekit as lk;
use starling_room_logic::{Join, Routing};
use starling_runtime::blob::Blob;
use std::net::SocketAddr;

/// Serializable form of a [`Join`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct WireJoin {
    /// Claims in LiveKit's JSON, which distinguishes an absent grant from `false`.
    claims: String,
    /// The client uses signalling v0, with two peer connections.
    dual_peer: bool,
    parameters: Blob,
    remote: SocketAddr,
    /// The client was sent `Leave{RECONNECT}` shortly before.
    rejoins: bool,
    /// The parameter that a `JoinRequest` lacks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    auto_subscribe_cameras: Option<usize>,
}

/// A join cannot be encoded or decoded.
#[derive(Debug, thiserror::Error)]
pub(crate) enum WireJoinError {
    /// The claims are not valid JSON.
    #[error("claims of a join: {0}")]
    Claims(#[from] serde_json::Error),
    /// The parameters are not a valid `JoinRequest`.
    #[error("parameters of a join: {0}")]
    Parameters(#[from] prost::DecodeError),
    /// A part is larger than a client may send.
    #[error("{what} of a join: {count} exceeds the limit of {limit}")]
    TooLarge {
        /// Name of the part.
        what: &'static str,
        /// Size in bytes, or number of tracks.
        count: usize,
        /// Limit in the same unit.
        limit: usize,
    },
}

impl WireJoin {
    /// Encodes a join.
    pub(crate) fn new(join: &Join) -> Result<Self, WireJoinError> {
        let wire = Self {
            claims: serde_json::to_string(&join.claims)?,
            dual_peer: join.parameters.dialect == Dialect::DualPeer,
            parameters: Blob::of(&request(&join.parameters)),
            remote: join.remote,
            rejoins: join.rejoins,
            auto_subscribe_cameras: join.parameters.auto_subscribe_cameras,
        };
        wire.check()?;
        Ok(wire)
    }

    /// Decodes a join whose token the signal node has verified.
    pub(crate) fn decode(&self) -> Result<Join, WireJoinError> {
        self.check()?;
        let request: lk::JoinRequest = self.parameters.read()?;
        let tracks = request.add_track_requests.len();
        if tracks > JOIN_ADD_TRACKS_MAX {
            return Err(WireJoinError::TooLarge { what: "tracks", count: tracks, limit: JOIN_ADD_TRACKS_MAX });
        }

        let dialect = if self.dual_peer { Dialect::DualPeer } else { Dialect::SinglePeer };
        let mut parameters = JoinParameters::from_request(dialect, request);
        parameters.auto_subscribe_cameras = self.auto_subscribe_cameras;
        let claims = serde_json::from_str(&self.claims)?;
        Ok(Join { claims, parameters, remote: self.remote, rejoins: self.rejoins, routing: Routing::default() })
    }

    fn check(&self) -> Result<(), WireJoinError> {
        let parts = [
            ("claims", self.claims.len(), TOKEN_BYTES_MAX),
            ("parameters", self.parameters.len(), 2 * JOIN_REQUEST_BYTES_MAX),
        ];
        match parts.into_iter().find(|(_, bytes, limit)| bytes > limit) {
            Some((what, count, limit)) => Err(WireJoinError::TooLarge { what, count, limit }),
            None => Ok(()),
        }
    }
}

fn request(parameters: &JoinParameters) -> lk::JoinRequest {
    let parameters = parameters.clone();
    lk::JoinRequest {
        client_info: Some(parameters.client),
        connection_settings: Some(lk::ConnectionSettings {
            auto_subscribe: parameters.auto_subscribe,
            adaptive_stream: parameters.adaptive_stream,
            subscriber_allow_pause: parameters.subscriber_allow_pause,
            disable_ice_lite: parameters.disable_ice_lite,
            auto_subscribe_data_track: parameters.auto_subscribe_data_track.then_some(true),
        }),
        metadata: parameters.metadata,
        participant_attributes: parameters.attributes,
        add_track_requests: parameters.add_tracks,
        publisher_offer: parameters.publisher_offer,
        reconnect: parameters.reconnect,
        reconnect_reason: parameters.reconnect_reason,
        participant_sid: parameters.participant_sid,
        sync_state: parameters.sync_state,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use starling_runtime::encoding::{decode, encode};

    fn full() -> Join {
        let mut join = crate::tests::join("room", "alice");
        join.claims.video.can_publish = Some(false);
        join.claims.attributes = [("k".to_owned(), "v".to_owned())].into();
        join.claims.room_config = Some(serde_json::json!({ "maxParticipants": 3 }));
        join.parameters.dialect = Dialect::SinglePeer;
        join.parameters.adaptive_stream = true;
        join.parameters.auto_subscribe_cameras = Some(25);
        join.parameters.auto_subscribe_data_track = true;
        join.parameters.subscriber_allow_pause = Some(true);
        join.parameters.disable_ice_lite = true;
        join.parameters.metadata = "m".into();
        join.parameters.attributes = [("a".to_owned(), "b".to_owned())].into();
        join.parameters.reconnect = true;
        join.parameters.reconnect_reason = 2;
        join.parameters.participant_sid = "PA_1".into();
        join.parameters.add_tracks = vec![lk::AddTrackRequest { cid: "c".into(), ..Default::default() }];
        join.parameters.publisher_offer = Some(lk::SessionDescription { sdp: "v=0".into(), ..Default::default() });
        join.parameters.sync_state = Some(lk::SyncState::default());
        join.remote = "[2001:db8::1]:9".parse().unwrap();
        join.rejoins = true;

        join
    }

    #[test]
    fn join_round_trips_for_both_signalling_versions() {
        for join in [full(), crate::tests::join("room", "bob")] {
            let wire: WireJoin = decode(&encode(&WireJoin::new(&join).unwrap()).unwrap()).unwrap();
            let back = wire.decode().unwrap();
            assert_eq!(back.claims, join.claims);
            assert_eq!(format!("{:?}", back.parameters), format!("{:?}", join.parameters));
            assert_eq!((back.remote, back.rejoins), (join.remote, join.rejoins));
        }
    }

    #[test]
    fn oversized_or_malformed_join_is_refused() {
        let mut many = full();
        many.parameters.add_tracks = vec![lk::AddTrackRequest::default(); JOIN_ADD_TRACKS_MAX + 1];
        let error = WireJoin::new(&many).unwrap().decode().unwrap_err();
        assert_eq!(error.to_string(), "tracks of a join: 21 exceeds the limit of 20");

        let mut large = full();
        large.claims.metadata = "m".repeat(TOKEN_BYTES_MAX);
        assert!(matches!(WireJoin::new(&large), Err(WireJoinError::TooLarge { what: "claims", .. })));

        let mut broken = WireJoin::new(&full()).unwrap();
        broken.parameters = Blob::from(vec![0xff; 9]);
        assert!(matches!(broken.decode(), Err(WireJoinError::Parameters(_))));
    }
}
