//! Settings that a node gives its rooms at start: limits, identity and the signer of refresh tokens.

use crate::settings::RoomSettings;
use starling_actor_types::live_setting::LiveSetting;
use starling_media_types::codec::{Codec, Kind};
use starling_protocol::livekit as lk;
use starling_protocol::token::Claims;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// Configuration of a node's rooms.
#[derive(Clone, Debug)]
pub struct RoomsConfig {
    /// Rules and default settings of rooms (`room.*`).
    pub room: RoomRules,
    /// Sizes and counts (`limit.*`).
    pub limits: LiveSetting<Limits>,
    /// Enabled codecs in order of preference within each kind (`room.enabled_codecs`).
    pub codecs: Vec<Codec>,
    /// Seconds between a client's pings (`JoinResponse.ping_interval`); never 0. Mobile clients ping less often.
    pub ping_interval_s: u32,
    /// Seconds of silence after which a client resumes (`JoinResponse.ping_timeout`).
    pub ping_timeout_s: u32,
    /// Seconds for which a session without WebSocket is kept for a resume.
    pub reconnect_grace_s: u32,
    /// Delay before dynacast pauses a layer without viewers (LiveKit's 5 s).
    pub dynacast_pause_delay: Duration,
    /// Whether SDP contains `a=ice-lite`, for clients that do not disable it.
    pub ice_lite: bool,
    /// Whether the node has an endpoint for transcripts and captions.
    pub transcribes: bool,
    /// Whether participants may store data blobs.
    pub data_blobs: bool,
    /// Peers of one room on its home media worker after which new peers go to other workers.
    pub spread_peers: usize,
    /// Identity of this node in join responses.
    pub node: NodeIdentity,
    /// STUN and TURN servers that clients receive.
    pub ice_servers: Vec<Arc<dyn IceServer>>,
    /// URLs that receive webhooks; empty = none are sent.
    pub webhook_urls: LiveSetting<Vec<String>>,
    /// Signs refresh tokens.
    pub token_signer: Arc<dyn TokenSigner>,
    /// Difference of loads after which rooms are moved, percent of capacity; 0 = never.
    pub rebalance_percent: u8,
    /// Whether connections migrate with a room that moves to another node. Without it, clients resume there.
    pub handover: bool,
    /// Whether the SDKs for Swift, Android, Flutter and React Native keep their connections too, as Chromium does.
    pub mobile_handover: bool,
    /// Whether a room's standby stores session checkpoints, keys included, to continue the connections when the host
    /// fails. Without it, clients resume.
    pub takeover: bool,
    /// Accepts messages that cause faults on purpose, for tests and chaos runs only.
    pub test_faults: bool,
}

impl RoomsConfig {
    /// Default settings with the given signer.
    #[must_use]
    pub fn new(token_signer: Arc<dyn TokenSigner>) -> Self {
        Self {
            room: RoomRules::default(),
            limits: LiveSetting::new(Limits::default()),
            codecs: vec![
                Codec::Vp8,
                Codec::H264,
                Codec::Vp9,
                Codec::Av1,
                Codec::H265,
                Codec::Opus,
                Codec::Red,
                Codec::Pcmu,
                Codec::Pcma,
            ],
            ping_interval_s: 2,
            ping_timeout_s: 5,
            reconnect_grace_s: 20,
            dynacast_pause_delay: Duration::from_secs(5),
            ice_lite: false,
            transcribes: false,
            data_blobs: true,
            spread_peers: SPREAD_PEERS,
            node: NodeIdentity::default(),
            ice_servers: Vec::new(),

            webhook_urls: LiveSetting::new(Vec::new()),
            token_signer,
            rebalance_percent: starling_placement::limits::REBALANCE_PERCENT,
            handover: true,
            mobile_handover: false,
            takeover: true,
            test_faults: false,
        }
    }
}

impl RoomsConfig {
    /// STUN and TURN servers for a participant who joins or resumes now.
    pub(crate) fn ice_servers_for_client(&self, participant_sid: &str, unix_s: i64) -> Vec<lk::IceServer> {
        self.ice_servers.iter().map(|server| server.for_participant(participant_sid, unix_s)).collect()
    }
}

/// Rules for all rooms of a node, and the settings with which they start.
#[derive(Clone, Debug, PartialEq)]
pub struct RoomRules {
    /// Whether a join creates a missing room.
    pub auto_create: bool,
    /// Whether applications also enter the rooms that users and Jitsi applications have opened.
    pub admits_applications: bool,
    /// Whether the server API may unmute a track.
    pub enable_remote_unmute: bool,
    /// Whether participants may publish data tracks.
    pub enable_data_tracks: bool,
    /// Whether webhooks about tracks have the whole room.
    pub full_room_in_webhooks: bool,
    /// Viewers that are listed to other clients. Further ones are the audience.
    pub listed_max: usize,
    /// Microphones that automatic subscription covers; 0 = all.
    pub microphones_max: usize,
    /// Sessions from which a room grows by subrooms, and that each of them takes; 0 = a room stays on one node.
    pub subroom_size: usize,
    /// Settings of new rooms.
    pub defaults: RoomSettings,
    /// Settings that tokens and `CreateRoom` select by name.
    pub presets: BTreeMap<String, RoomSettings>,
}

impl Default for RoomRules {
    fn default() -> Self {
        Self {
            auto_create: true,
            admits_applications: false,
            enable_remote_unmute: false,
            enable_data_tracks: true,
            full_room_in_webhooks: false,
            listed_max: 1_000,
            microphones_max: 100,
            subroom_size: 250,
            defaults: RoomSettings { empty_timeout_s: 300, departure_timeout_s: 20, ..RoomSettings::default() },
            presets: BTreeMap::new(),
        }
    }
}

/// A STUN or TURN server. The node implements it for servers whose credentials expire.
pub trait IceServer: fmt::Debug + Send + Sync {
    /// The server with credentials for a participant who joins or resumes now.
    fn for_participant(&self, sid: &str, unix_s: i64) -> lk::IceServer;
}

impl IceServer for lk::IceServer {
    fn for_participant(&self, _: &str, _: i64) -> lk::IceServer {
        self.clone()
    }
}

/// Limits for one client, room or node; 0 = no limit. Sizes are in bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Room name.
    pub room_name_bytes: usize,
    /// Participant identity.
    pub identity_bytes: usize,
    /// Participant display name.
    pub name_bytes: usize,
    /// Metadata of a participant or a room.
    pub metadata_bytes: usize,
    /// Sum of all keys and values of a participant's attributes.
    pub attributes_bytes: usize,
    /// All data blobs of one participant.
    pub data_blobs_bytes: usize,
    /// Key of a data blob.
    pub data_blob_key_bytes: usize,
    /// Name of a data track's custom encoding.
    pub custom_encoding_bytes: usize,
    /// Published tracks of one participant.
    pub tracks_per_participant: usize,
    /// Subscribed tracks of one participant.
    pub subscriptions_per_participant: usize,
    /// Subscribed video tracks of one participant (`limit.subscription_limit_video`). Further tracks wait until one is
    /// unsubscribed.
    pub video_subscriptions: usize,
    /// Subscribed audio tracks of one participant (`limit.subscription_limit_audio`). Further tracks wait until one is
    /// unsubscribed.
    pub audio_subscriptions: usize,
    /// Published and subscribed tracks on this node (`limit.num_tracks`). At the limit, joins are refused.
    pub tracks: usize,
    /// Rooms on this node.
    pub rooms: usize,
    /// Participants on this node.
    pub participants: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            room_name_bytes: 256,
            identity_bytes: 256,
            name_bytes: 256,
            metadata_bytes: 512 * 1024,
            attributes_bytes: 64 * 1024,
            data_blobs_bytes: 250_000,
            data_blob_key_bytes: 0,
            custom_encoding_bytes: 0,
            tracks_per_participant: 64,
            subscriptions_per_participant: 1_000,
            video_subscriptions: 0,
            audio_subscriptions: 0,
            tracks: 0,
            rooms: 0,
            participants: 0,
        }
    }
}

/// `JoinResponse.server_info` of this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeIdentity {
    /// Node id.
    pub node_id: String,
    /// Region; may be empty.
    pub region: String,
    /// LiveKit version reported to clients. Above `1.13.6`, livekit-client publishes VP9 and AV1 as simulcast by rid.
    pub version: String,
}

impl Default for NodeIdentity {
    fn default() -> Self {
        Self { node_id: "ND_starling".into(), region: String::new(), version: "1.13.0".into() }
    }
}

/// Signs access tokens. The node implements it with its first API key.
pub trait TokenSigner: fmt::Debug + Send + Sync {
    /// Signs claims. The signer sets an empty `iss`. An empty result means that signing failed.
    fn sign(&self, claims: &Claims) -> String;
}

/// Enabled codecs: video before audio, in order of preference. Clients use the first one as fallback.
pub(crate) fn enabled_codecs(codecs: &[Codec]) -> Vec<lk::Codec> {
    let of = |kind: Kind| codecs.iter().filter(move |codec| codec.kind() == kind);
    of(Kind::Video).chain(of(Kind::Audio)).map(|codec| lk::Codec { mime: codec.mime(), ..Default::default() }).collect()
}

/// Peers of a room on its home worker from which on new peers may go to other workers. 100 peers are 50 participants with
/// two connections each. If all of them are audible and 25 are visible, the worker forwards about 250,000 packets/s, half
/// of its capacity. For smaller rooms, forwarding between workers costs more than it saves.
pub(crate) const SPREAD_PEERS: usize = 100;

/// Track sids with settings or subscription choices of one client, whether their tracks exist or not. Further ones are refused.
pub const TRACK_CHOICES_MAX: usize = 4_096;
