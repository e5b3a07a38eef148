//! The configuration of the rooms, made from that of the node.

use crate::config;
use crate::config::{Config, ConfigError};
use crate::turn::credentials::{TurnCredentials, TurnServer};
use starling_cluster::member::NodeMetadata;
use starling_egress::{CaptureLimits, CompositionConfig, EgressConfig, Retention};
use starling_media::codec::PlayoutDelay;
use starling_node::NodeConfig;
use starling_objects::{ObjectsConfig, UploadLimits};
use starling_protocol::keys::KeyRing;
use starling_protocol::livekit as lk;
use starling_protocol::token::{Claims, sign};
use starling_room_logic::{
    IceServer, Limits, MediaSettings, NodeIdentity, RoomRules, RoomSettings, RoomsConfig, TokenSigner,
};
use starling_runtime::live_setting::LiveSetting;
use starling_storage::StorageConfig;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// LiveKit version that clients see. Above `1.13.6`, livekit-client publishes VP9 and AV1 as simulcast with rids.
const CLAIMED_VERSION: &str = "1.13.0";

/// Signs refresh tokens with the key of the client's current token, or with the first key.
#[derive(Debug)]
struct KeyRingSigner(LiveSetting<KeyRing>);

impl TokenSigner for KeyRingSigner {
    fn sign(&self, claims: &Claims) -> String {
        // Refreshing must not extend the permission to administer the cluster.
        let claims = &Claims { admin: String::new(), ..claims.clone() };
        let keys = self.0.get();
        let same = keys.secret(&claims.iss).map(|secret| (claims.iss.as_str(), secret));
        let signed = same.or_else(|| keys.first()).map(|(key, secret)| sign(claims, key, secret));
        match signed {
            Some(Ok(token)) => token,
            Some(Err(error)) => {
                tracing::warn!(%error, "refresh token not signed");
                String::new()
            }
            None => String::new(),
        }
    }
}

fn playout_delay(room: &config::Room) -> Option<PlayoutDelay> {
    let config::PlayoutDelay { enabled, min, max } = room.playout_delay.clone();
    enabled.then_some(PlayoutDelay { min_ms: min, max_ms: max.max(min) })
}

/// Applies the section `limit` to the limits of the rooms.
pub(crate) fn set_limits(limits: &mut Limits, config: &starling_protocol::limits::Limits) {
    let limit = |value: u32| usize::try_from(value).unwrap_or(usize::MAX);
    *limits = Limits {
        room_name_bytes: limit(config.max_room_name_length),
        identity_bytes: limit(config.max_participant_identity_length),
        name_bytes: limit(config.max_participant_name_length),
        metadata_bytes: limit(config.max_metadata_size),
        attributes_bytes: limit(config.max_attributes_size),
        data_blobs_bytes: config.data_blobs_bytes(),
        data_blob_key_bytes: limit(config.max_data_blob_key_length),
        custom_encoding_bytes: limit(config.max_data_track_custom_encoding_length),
        tracks_per_participant: limit(config.max_tracks_per_participant),
        // In LiveKit's files, 0 and negative numbers mean "no limit".
        tracks: usize::try_from(config.num_tracks).unwrap_or(0),
        video_subscriptions: usize::try_from(config.subscription_limit_video).unwrap_or(0),
        audio_subscriptions: usize::try_from(config.subscription_limit_audio).unwrap_or(0),
        ..limits.clone()
    };
}

/// Configuration of the rooms, from a validated configuration.
///
/// # Errors
/// [`ConfigError::Bounds`] for an unknown codec.
pub fn rooms_config(
    config: &Config,
    keys: LiveSetting<KeyRing>,
    metadata: &NodeMetadata,
) -> Result<NodeConfig, ConfigError> {
    let codecs = config.room.enabled_codecs.iter().filter_map(|spec| spec.codec().transpose());
    let limit = |value: u32| usize::try_from(value).unwrap_or(usize::MAX);
    let mut rooms = RoomsConfig::new(Arc::new(KeyRingSigner(keys)));
    let presets =
        config.room.room_configurations.iter().map(|(name, json)| (name.clone(), RoomSettings::from_json(json)));

    rooms.room = RoomRules {
        auto_create: config.room.auto_create,
        admits_applications: config.meetings.admit_applications || config.is_open_to_all(),
        enable_remote_unmute: config.room.enable_remote_unmute,
        enable_data_tracks: config.enable_data_tracks,
        full_room_in_webhooks: config.room.enable_full_room_in_webhooks,
        listed_max: limit(config.room.listed_max),
        microphones_max: limit(config.room.microphones_max),
        subroom_size: limit(config.room.subroom_size),
        defaults: RoomSettings {
            empty_timeout_s: config.room.empty_timeout,
            departure_timeout_s: config.room.departure_timeout,
            max_participants: config.room.max_participants,
            media: MediaSettings { sync_streams: config.room.sync_streams, playout_delay: playout_delay(&config.room) },
            ..RoomSettings::default()
        },
        presets: presets.collect(),
    };

    rooms.limits.change(|limits| set_limits(limits, &config.limit));
    rooms.codecs = codecs.collect::<Result<_, _>>()?;
    rooms.ping_interval_s = config.signal.ping_interval;
    rooms.ping_timeout_s = config.signal.ping_timeout;
    rooms.dynacast_pause_delay = config.video.dynacast_pause_delay;
    rooms.ice_lite = config.rtc.use_ice_lite;
    rooms.data_blobs = config.enable_participant_data_blob;
    rooms.spread_peers = match config.rtc.spread_peers {
        0 => usize::MAX,
        peers => limit(peers),
    };
    rooms.ice_servers = ice_servers(&config.rtc.stun_servers);
    rooms.ice_servers.extend(config.rtc.turn_servers.iter().map(|server| Arc::new(turn_server(server)) as _));
    rooms.webhook_urls.set(config.webhook.urls.clone());

    rooms.node = NodeIdentity {
        node_id: metadata.member.node_id.to_string(),
        region: metadata.region.clone(),
        version: CLAIMED_VERSION.to_owned(),
    };

    rooms.rebalance_percent = config.cluster.rebalance_percent;
    rooms.handover = config.cluster.handover;
    rooms.takeover = config.cluster.takeover;
    rooms.mobile_handover = config.cluster.mobile_handover;

    let directory = storage_directory(config);
    let egress = egress_config(config, directory.as_deref());
    rooms.transcribes = egress.transcription.is_some();
    rooms.test_faults = config.test_switches;

    let data_dir = crate::cluster::data_dir(config);
    let bucket = Some(config.storage.clone()).filter(|url| !url.is_empty());
    let storage = StorageConfig { bucket, data_dir, directory, ..StorageConfig::default() };

    Ok(NodeConfig { rooms, egress, storage, objects: objects_config(config) })
}

fn egress_config(config: &Config, directory: Option<&Path>) -> EgressConfig {
    let folder = directory.map(|directory| directory.join("recordings"));
    let capture = CaptureLimits {
        recordings: config.recording.max_captures as usize,
        free_bytes: u64::from(config.recording.min_free_mb) * 1_000_000,
    };

    let retention = Retention {
        capture: config.recording.keep_capture,
        recording: config.recording.keep,
        // Recordings in shared storage do not fill this node's disk.
        bytes: if config.storage.is_empty() { u64::from(config.recording.max_disk_mb) * 1_000_000 } else { 0 },
    };

    EgressConfig {
        transcription: config.transcription.endpoint(),
        folder,
        capture,
        composition: CompositionConfig {
            cores: crate::machine::capacity::cores(config.capacity),
            starts_early: config.recording.compose_early,
            captures_tile_layers: config.recording.tile_layers,
        },
        retention,
        delivery: config.egress.delivery(config.is_open_to_all()),
        video_encoder: config.egress.video_encoder,
        is_hls_public: config.egress.public_hls,
    }
}

fn objects_config(config: &Config) -> ObjectsConfig {
    let ending = |text: &String| text.trim_start_matches('.').to_lowercase();
    let uploads = UploadLimits {
        bytes_max: u64::from(config.upload.max_size_mb) * 1_000_000,
        room_bytes_max: u64::from(config.upload.max_room_mb) * 1_000_000,
        types: config.upload.types.iter().map(ending).collect(),
        keep: config.upload.keep,
    };

    ObjectsConfig {
        uploads,
        keep_reports: config.report.keep,
        keep_content: config.report.content_retention(),
        keep_recordings: config.recording.keep,
        has_disk_limit: config.recording.max_disk_mb > 0,
        ..ObjectsConfig::default()
    }
}

/// Directory for recordings and objects: the data directory, or a temporary one for a node with the development key.
pub(crate) fn storage_directory(config: &Config) -> Option<PathBuf> {
    let directory = crate::cluster::data_dir(config);
    let is_temporary = config.is_open_to_all() && !config.declines_data_dir();
    directory.or_else(|| is_temporary.then(|| std::env::temp_dir().join("starling-development")))
}

fn turn_server(server: &config::TurnServer) -> TurnServer {
    let config::TurnServer { host, port, protocol, username, credential, secret, ttl, secret_file: _ } = server.clone();
    let (scheme, transport) = match protocol {
        config::TurnProtocol::Tls => ("turns", "tcp"),
        config::TurnProtocol::Tcp => ("turn", "tcp"),
        config::TurnProtocol::Udp => ("turn", "udp"),
    };

    // URLs need brackets around IPv6 addresses.
    let host = if host.contains(':') && !host.starts_with('[') { format!("[{host}]") } else { host };
    let credentials = if secret.is_empty() {
        TurnCredentials::Static { username, credential }
    } else {
        TurnCredentials::Shared { secret, ttl_s: if ttl == 0 { config::TurnServer::default().ttl } else { ttl } }
    };
    TurnServer { url: format!("{scheme}:{host}:{port}?transport={transport}"), credentials }
}

fn ice_servers(stun_servers: &[String]) -> Vec<Arc<dyn IceServer>> {
    if stun_servers.is_empty() {
        return Vec::new();
    }
    let urls = stun_servers.iter().map(|server| format!("stun:{server}")).collect();
    vec![Arc::new(lk::IceServer { urls, ..lk::IceServer::default() })]
}

/// The URLs of the webhooks that the presets of rooms have for their automatic recordings.
pub(crate) fn preset_webhook_urls(config: &Config) -> std::collections::BTreeSet<String> {
    let presets = config.room.room_configurations.values().map(starling_room_logic::RoomSettings::from_json);
    let recordings = presets.filter_map(|settings| settings.egress.room);
    recordings.flat_map(|request| request.webhooks).map(|webhook| webhook.url).collect()
}
