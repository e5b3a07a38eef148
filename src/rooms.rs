//! Interface between HTTP and the rooms, so that HTTP can be tested without rooms; and the configuration of the rooms.

use crate::config;
use crate::config::{Config, ConfigError};
use crate::turn_credentials::{TurnCredentials, TurnServer};
use starling_agents::Agents;
use starling_cluster::member::NodeMetadata;
use starling_core::{
    IceServer, Join, JoinError, Limits, MediaSettings, NodeIdentity, RecordingControl, RoomRules, RoomSettings,
    RoomsConfig, RoomsSnapshot, TokenSigner,
};
use starling_egress::{CaptureLimits, EgressConfig, EgressError, EgressFilter, RecordingWork, Retention};
use starling_media::codec::PlayoutDelay;
use starling_media::worker::Relocation;
use starling_node::{
    MovedRoom, NodeAnswer, NodeCall, NodeConfig, OperatorError, ParticipantQuality, RoomAnswer, RoomCall, Rooms,
    Transfer, TransferError, Unavailable,
};
use starling_protocol::keys::KeyRing;
use starling_protocol::livekit as lk;
use starling_protocol::response::EncodedResponse;
use starling_protocol::token::{Claims, sign};
use starling_revocation::{Revocation, TooManyLinks};
use starling_rooms::{RelocateError, Session, SessionError, SessionInput, SessionOutput, Successor};
use starling_runtime::journal::{EventFacts, EventKind};
use starling_runtime::live_setting::LiveSetting;
use starling_storage::{
    ChatFile, FileBody, FileError, NewFile, ObjectPart, Report, StorageConfig, StorageLocation, UploadLimits,
};
use std::collections::BTreeMap;
use std::future::Future;
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::Arc;
use tokio::sync::mpsc;

/// Boxed future, which methods of trait objects return.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// LiveKit version that clients see. Above `1.13.6`, livekit-client publishes VP9 and AV1 as simulcast with rids.
const CLAIMED_VERSION: &str = "1.13.0";

/// Receives the requests of one session. Dropping it reports that the WebSocket has closed.
pub trait RequestSink: std::fmt::Debug + Send {
    /// Sends one request to the session.
    ///
    /// # Errors
    /// [`SessionError`] if too many requests wait, or the session has ended.
    fn send(&self, request: lk::SignalRequest) -> Result<(), SessionError>;
}

impl RequestSink for SessionInput {
    fn send(&self, request: lk::SignalRequest) -> Result<(), SessionError> {
        Self::send(self, request)
    }
}

/// An accepted session.
#[derive(Debug)]
pub struct AcceptedSession {
    /// First response to the client.
    pub first: EncodedResponse,
    /// Receives the requests of the client.
    pub requests: Box<dyn RequestSink>,
    /// Responses to the client.
    pub responses: mpsc::Receiver<SessionOutput>,
}

impl From<Session> for AcceptedSession {
    fn from(session: Session) -> Self {
        Self { first: session.first, requests: Box::new(session.requests), responses: session.responses }
    }
}

/// Operations on rooms and nodes that HTTP needs.
pub trait RoomBackend: std::fmt::Debug + Send + Sync {
    /// Checks a join without starting a session.
    fn validate<'a>(&'a self, join: &'a Join) -> BoxFuture<'a, Result<(), JoinError>>;
    /// Starts or resumes a session.
    fn join(&self, join: Join) -> BoxFuture<'_, Result<AcceptedSession, JoinError>>;
    /// Continues a session whose room has moved to another node; `None` if its client has to resume.
    fn follow_session<'a>(&'a self, successor: &'a Successor) -> BoxFuture<'a, Option<AcceptedSession>>;
    /// Continues a session that was detached from the previous process of this node; `None` if its client has to
    /// resume.
    fn reattach_session<'a>(&'a self, successor: &'a Successor) -> BoxFuture<'a, Option<AcceptedSession>>;
    /// State of this node, as JSON.
    fn node_snapshot(&self) -> BoxFuture<'_, serde_json::Value>;
    /// Rooms of the whole cluster at this moment, for a view that is refreshed.
    fn cluster_rooms(&self) -> BoxFuture<'_, RoomsSnapshot>;
    /// Rooms of the whole cluster, after waiting for those that are moving or have lost their host.
    fn complete_rooms(&self) -> BoxFuture<'_, Result<RoomsSnapshot, Unavailable>>;
    /// Makes the actor of a room panic, if test switches are on.
    fn crash_room<'a>(&'a self, room: &'a str) -> BoxFuture<'a, ()>;
    /// Sends a request of an operator to any node of the cluster.
    fn call_node<'a>(&'a self, node: &'a str, call: NodeCall) -> BoxFuture<'a, Result<NodeAnswer, OperatorError>>;
    /// Moves a room to the given node, or to the best one.
    fn move_room<'a>(&'a self, room: &'a str, to: Option<&'a str>) -> BoxFuture<'a, Result<MovedRoom, OperatorError>>;
    /// Media quality of the participants of a room.
    fn room_quality<'a>(&'a self, room: &'a str)
    -> BoxFuture<'a, Result<Option<Vec<ParticipantQuality>>, Unavailable>>;
    /// Closes a room; returns whether it existed.
    fn close_room<'a>(&'a self, room: &'a str) -> BoxFuture<'a, Result<bool, Unavailable>>;
    /// Removes a participant from a room; returns whether the participant was there.
    fn remove_participant<'a>(&'a self, room: &'a str, identity: &'a str) -> BoxFuture<'a, Result<bool, Unavailable>>;
    /// Creates a room, or changes the settings of an existing one.
    fn create_room(&self, request: lk::CreateRoomRequest) -> BoxFuture<'_, Result<lk::Room, JoinError>>;
    /// Rooms of the cluster with these names, or all.
    fn list_rooms(&self, names: Vec<String>) -> BoxFuture<'_, Result<Vec<lk::Room>, Unavailable>>;
    /// Makes a call of the server API at the host of a room.
    fn call_room<'a>(&'a self, room: &'a str, call: RoomCall) -> BoxFuture<'a, Result<RoomAnswer, Unavailable>>;
    /// Moves or forwards a participant to another room.
    fn transfer<'a>(
        &'a self,
        from: &'a str,
        identity: &'a str,
        to: &'a str,
        how: Transfer,
    ) -> BoxFuture<'a, Result<(), TransferError>>;
    /// Revokes tokens on every node.
    fn revoke_tokens(&self, tokens: Revocation) -> BoxFuture<'_, ()>;
    /// The agent service of this node.
    fn agents(&self) -> Option<Agents>;
    /// Starts a recording.
    fn record(&self, request: lk::egress_info::Request) -> BoxFuture<'_, Result<lk::EgressInfo, EgressError>>;
    /// Starts a recording, unless one of the same request is running.
    fn record_once(&self, request: lk::egress_info::Request) -> BoxFuture<'_, Result<lk::EgressInfo, EgressError>>;
    /// Stops, pauses, resumes or rearranges a recording.
    fn control_recording<'a>(
        &'a self,
        id: &'a str,
        order: RecordingControl,
    ) -> BoxFuture<'a, Result<lk::EgressInfo, EgressError>>;
    /// Nodes that capture and compose each recording.
    fn recording_work(&self) -> BoxFuture<'_, BTreeMap<String, Vec<(RecordingWork, String)>>>;
    /// Composes a recording again after its composition has failed.
    fn retry_recording<'a>(&'a self, id: &'a str) -> BoxFuture<'a, Result<(), EgressError>>;
    /// Deletes a finished recording.
    fn delete_recording<'a>(&'a self, id: &'a str) -> BoxFuture<'a, Result<(), EgressError>>;
    /// Recordings of the cluster.
    fn recordings(&self, filter: EgressFilter) -> BoxFuture<'_, Result<Vec<lk::EgressInfo>, Unavailable>>;
    /// Part of the file of a recording, from an offset on.
    fn read_recording<'a>(&'a self, id: &'a str, from: u64) -> BoxFuture<'a, Option<ObjectPart>>;
    /// Stores a chat file for a room.
    fn store_file<'a>(&'a self, new: NewFile, body: &'a mut FileBody) -> BoxFuture<'a, Result<ChatFile, FileError>>;
    /// Finds a chat file of a room.
    fn find_file<'a>(&'a self, room: &'a str, id: &'a str) -> BoxFuture<'a, Result<Option<ChatFile>, Unavailable>>;
    /// Part of a chat file, from an offset on.
    fn read_file<'a>(&'a self, file: &'a ChatFile, from: u64) -> BoxFuture<'a, Option<ObjectPart>>;
    /// Reports of the rooms that ended last.
    fn reports(&self) -> BoxFuture<'_, Result<Vec<Report>, Unavailable>>;
    /// Report of one room.
    fn report<'a>(&'a self, sid: &'a str) -> BoxFuture<'a, Result<Option<Report>, Unavailable>>;
    /// Whether a meeting link was withdrawn: this one, or those of its room that were created by that time.
    fn is_link_withdrawn(&self, room: &str, link: &str, created_at: i64) -> bool;
    /// Unix time up to which the meeting links of a room are withdrawn; 0 = none.
    fn links_withdrawn_until(&self, room: &str) -> i64;
    /// Withdraws meeting links on every node.
    fn withdraw_links(&self, links: Revocation) -> BoxFuture<'_, Result<(), TooManyLinks>>;
    /// Waits until the withdrawn links are stored.
    fn store_withdrawn_links(&self) -> BoxFuture<'_, Result<(), Unavailable>>;
    /// Records an event in this node's journal.
    fn record_event(&self, kind: EventKind, facts: EventFacts);
    /// Moves the media of a room to another worker.
    fn relocate<'a>(&'a self, room: &'a str, worker: usize) -> BoxFuture<'a, Result<Relocation, RelocateError>>;
}

impl RoomBackend for Rooms {
    fn validate<'a>(&'a self, join: &'a Join) -> BoxFuture<'a, Result<(), JoinError>> {
        Box::pin(Self::validate(self, join))
    }

    fn join(&self, join: Join) -> BoxFuture<'_, Result<AcceptedSession, JoinError>> {
        Box::pin(async move { Ok(Self::join(self, join).await?.into()) })
    }

    fn follow_session<'a>(&'a self, successor: &'a Successor) -> BoxFuture<'a, Option<AcceptedSession>> {
        Box::pin(async move { Some(Self::follow_session(self, successor).await?.into()) })
    }

    fn reattach_session<'a>(&'a self, successor: &'a Successor) -> BoxFuture<'a, Option<AcceptedSession>> {
        Box::pin(async move { Some(Self::reattach_session(self, successor).await?.into()) })
    }

    fn node_snapshot(&self) -> BoxFuture<'_, serde_json::Value> {
        Box::pin(async move { serde_json::to_value(Self::snapshot(self).await).unwrap_or_default() })
    }

    fn cluster_rooms(&self) -> BoxFuture<'_, RoomsSnapshot> {
        Box::pin(Self::cluster_rooms(self))
    }

    fn crash_room<'a>(&'a self, room: &'a str) -> BoxFuture<'a, ()> {
        Box::pin(self.crash_room(room))
    }

    fn call_node<'a>(&'a self, node: &'a str, call: NodeCall) -> BoxFuture<'a, Result<NodeAnswer, OperatorError>> {
        Box::pin(Self::call_node(self, node, call))
    }

    fn move_room<'a>(&'a self, room: &'a str, to: Option<&'a str>) -> BoxFuture<'a, Result<MovedRoom, OperatorError>> {
        Box::pin(Self::move_room(self, room, to))
    }

    fn room_quality<'a>(
        &'a self,
        room: &'a str,
    ) -> BoxFuture<'a, Result<Option<Vec<ParticipantQuality>>, Unavailable>> {
        Box::pin(async move {
            Ok(match self.call(room, RoomCall::Quality).await? {
                RoomAnswer::Quality(participants) => Some(participants),
                _ => None,
            })
        })
    }

    fn close_room<'a>(&'a self, room: &'a str) -> BoxFuture<'a, Result<bool, Unavailable>> {
        Box::pin(Self::delete_room(self, room))
    }

    fn remove_participant<'a>(&'a self, room: &'a str, identity: &'a str) -> BoxFuture<'a, Result<bool, Unavailable>> {
        Box::pin(Self::remove_participant(self, room, identity))
    }

    fn create_room(&self, request: lk::CreateRoomRequest) -> BoxFuture<'_, Result<lk::Room, JoinError>> {
        Box::pin(Self::create_room(self, request))
    }

    fn list_rooms(&self, names: Vec<String>) -> BoxFuture<'_, Result<Vec<lk::Room>, Unavailable>> {
        Box::pin(Self::list_rooms(self, names))
    }

    fn call_room<'a>(&'a self, room: &'a str, call: RoomCall) -> BoxFuture<'a, Result<RoomAnswer, Unavailable>> {
        Box::pin(self.call(room, call))
    }

    fn transfer<'a>(
        &'a self,
        from: &'a str,
        identity: &'a str,
        to: &'a str,
        how: Transfer,
    ) -> BoxFuture<'a, Result<(), TransferError>> {
        Box::pin(Self::transfer(self, from, identity, to, how))
    }

    fn revoke_tokens(&self, tokens: Revocation) -> BoxFuture<'_, ()> {
        Box::pin(self.revocations().revoke(vec![tokens]))
    }

    fn complete_rooms(&self) -> BoxFuture<'_, Result<RoomsSnapshot, Unavailable>> {
        Box::pin(Self::complete_rooms(self))
    }

    fn agents(&self) -> Option<Agents> {
        Some(Self::agents(self).clone())
    }

    fn record(&self, request: lk::egress_info::Request) -> BoxFuture<'_, Result<lk::EgressInfo, EgressError>> {
        Box::pin(Self::record(self, request))
    }

    fn record_once(&self, request: lk::egress_info::Request) -> BoxFuture<'_, Result<lk::EgressInfo, EgressError>> {
        Box::pin(Self::record_once(self, request))
    }

    fn control_recording<'a>(
        &'a self,
        id: &'a str,
        order: RecordingControl,
    ) -> BoxFuture<'a, Result<lk::EgressInfo, EgressError>> {
        Box::pin(Self::control_recording(self, id, order))
    }

    fn recording_work(&self) -> BoxFuture<'_, BTreeMap<String, Vec<(RecordingWork, String)>>> {
        Box::pin(self.egress().recording_work())
    }

    fn retry_recording<'a>(&'a self, id: &'a str) -> BoxFuture<'a, Result<(), EgressError>> {
        Box::pin(self.egress().retry_recording(id))
    }

    fn delete_recording<'a>(&'a self, id: &'a str) -> BoxFuture<'a, Result<(), EgressError>> {
        Box::pin(self.egress().delete_recording(id))
    }

    fn recordings(&self, filter: EgressFilter) -> BoxFuture<'_, Result<Vec<lk::EgressInfo>, Unavailable>> {
        Box::pin(async move { Self::recordings(self, &filter).await })
    }

    fn read_recording<'a>(&'a self, id: &'a str, from: u64) -> BoxFuture<'a, Option<ObjectPart>> {
        Box::pin(self.egress().read_recording(id, from))
    }

    fn store_file<'a>(&'a self, new: NewFile, body: &'a mut FileBody) -> BoxFuture<'a, Result<ChatFile, FileError>> {
        Box::pin(Self::store_file(self, new, body))
    }

    fn find_file<'a>(&'a self, room: &'a str, id: &'a str) -> BoxFuture<'a, Result<Option<ChatFile>, Unavailable>> {
        Box::pin(self.storage().find_file(room, id))
    }

    fn read_file<'a>(&'a self, file: &'a ChatFile, from: u64) -> BoxFuture<'a, Option<ObjectPart>> {
        Box::pin(self.storage().read_file(file, from))
    }

    fn reports(&self) -> BoxFuture<'_, Result<Vec<Report>, Unavailable>> {
        Box::pin(self.storage().reports())
    }

    fn report<'a>(&'a self, sid: &'a str) -> BoxFuture<'a, Result<Option<Report>, Unavailable>> {
        Box::pin(self.storage().report(sid))
    }

    fn is_link_withdrawn(&self, room: &str, link: &str, created_at: i64) -> bool {
        self.revocations().withdraws(room, link, created_at)
    }

    fn links_withdrawn_until(&self, room: &str) -> i64 {
        self.revocations().links_until(room)
    }

    fn withdraw_links(&self, links: Revocation) -> BoxFuture<'_, Result<(), TooManyLinks>> {
        Box::pin(self.revocations().withdraw(links))
    }

    fn store_withdrawn_links(&self) -> BoxFuture<'_, Result<(), Unavailable>> {
        Box::pin(Self::store_withdrawn_links(self))
    }

    fn record_event(&self, kind: EventKind, facts: EventFacts) {
        self.journal().record(kind, facts);
    }

    fn relocate<'a>(&'a self, room: &'a str, worker: usize) -> BoxFuture<'a, Result<Relocation, RelocateError>> {
        Box::pin(Self::relocate(self, room, worker))
    }
}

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

/// URLs that receive every event. Without its API key, the node sends none.
pub(crate) fn webhook_urls(config: &Config) -> Vec<String> {
    let can_sign = config.keys.secret(&config.webhook.api_key).is_some();
    if can_sign { config.webhook.urls.clone() } else { Vec::new() }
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
        enable_remote_unmute: config.room.enable_remote_unmute,
        enable_data_tracks: config.enable_data_tracks,
        full_room_in_webhooks: config.room.enable_full_room_in_webhooks,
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
    rooms.webhook_urls.set(webhook_urls(config));
    rooms.node = NodeIdentity {
        node_id: metadata.member.node_id.to_string(),
        region: metadata.region.clone(),
        version: CLAIMED_VERSION.to_owned(),
    };
    rooms.rebalance_percent = config.cluster.rebalance_percent;
    (rooms.handover, rooms.takeover) = (config.cluster.handover, config.cluster.takeover);
    let directory = storage_directory(config);
    let location = match (config.storage.as_str(), &directory) {
        ("", Some(directory)) => StorageLocation::Folder(directory.join("storage")),
        ("", None) => StorageLocation::None,
        (url, _) => StorageLocation::Bucket(url.to_owned()),
    };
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
    let ending = |text: &String| text.trim_start_matches('.').to_lowercase();
    let uploads = UploadLimits {
        bytes_max: u64::from(config.upload.max_size_mb) * 1_000_000,
        room_bytes_max: u64::from(config.upload.max_room_mb) * 1_000_000,
        types: config.upload.types.iter().map(ending).collect(),
        keep: config.upload.keep,
    };
    rooms.test_faults = config.test_switches;
    let egress = EgressConfig { folder, capture, retention };
    let storage = StorageConfig { location, uploads, keep_reports: config.report.keep };
    Ok(NodeConfig { rooms, egress, storage, issuer: None })
}

/// Directory for recordings and objects: the data directory, or a temporary one in development mode.
fn storage_directory(config: &Config) -> Option<PathBuf> {
    let directory = crate::cluster::data_dir(config);
    directory.or_else(|| config.development.then(|| std::env::temp_dir().join("starling-development")))
}

fn turn_server(server: &config::TurnServer) -> TurnServer {
    let config::TurnServer { host, port, protocol, username, credential, secret, ttl, secret_file: _ } = server.clone();
    let (scheme, transport) = match protocol.as_str() {
        "tls" => ("turns", "tcp"),
        "tcp" => ("turn", "tcp"),
        _ => ("turn", "udp"),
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
