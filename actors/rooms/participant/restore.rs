//! Restores a session from its record at a host without its connections. When the client returns, new peers continue the sections,
//! tracks and data channels that the client describes in its SyncState.

use crate::participant::description::{published_track, track_info};
use crate::participant::leave::JOIN_TIMEOUT;
use crate::participant::negotiate::{next_generation, ufrag_of};
use crate::participant::publish::truncate;
use crate::participant::state::client_return::ClientReturn;
use crate::participant::state::{OwnTrack, ParticipantState, WebSocketState};
use starling_media::codec::{Channel, Channels, Codec, Kind};
use starling_media::command::MediaCommand;
use starling_media::id::TrackKey;
use starling_media::sdp::{LocalTransport, highest_local_preference, next_local_preference};
use starling_protocol::livekit as lk;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::client_info::Sdk;
use starling_protocol::livekit::leave_request::Action;
use starling_room_logic::{
    FromEndpoint, SessionOrigin, SessionStart, TRACK_CHOICES_MAX, TrackFacts, TrackRecord, legacy,
};
use starling_runtime::ids;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Time for which a restored session waits for its client's SyncState. Then it continues without it.
pub(crate) const SYNC_STATE_WAIT: Duration = Duration::from_secs(2);

impl ParticipantState {
    /// Takes tracks and settings from the session's record. It has no WebSocket and no peers yet.
    pub(super) fn restore(&mut self, start: &SessionStart) {
        let SessionStart { record, tracks, origin, .. } = start;
        self.client_return = Some(ClientReturn::new(*origin == SessionOrigin::Rebuilt, !record.is_dual));
        let settings = record.settings.iter().take(TRACK_CHOICES_MAX);
        self.settings = settings.filter_map(|(sid, blob)| Some((sid.clone(), blob.read().ok()?))).collect();
        record.tracks.iter().for_each(|track| self.restore_track(track, tracks));
        self.outrank_candidates(record.local_preference);
    }

    /// Restores a track. Its section follows with the client's offer.
    fn restore_track(&mut self, record: &TrackRecord, keys: &BTreeMap<String, TrackKey>) {
        let read = record.info.read::<lk::TrackInfo>().ok().zip(record.request.read::<lk::AddTrackRequest>().ok());
        let Some((info, request)) = read.filter(|(info, _)| !info.sid.is_empty()) else { return };
        let key = keys.get(&info.sid).copied();
        // A track that the room does not list as announced is not announced here either.
        let announced = record.is_announced && key.is_some();
        let key = key.unwrap_or_else(|| self.numbers.track());
        self.insert_track(key, record.kind, request, info, announced, record.codecs.clone());
    }

    fn insert_track(
        &mut self,
        key: TrackKey,
        kind: Kind,
        request: lk::AddTrackRequest,
        info: lk::TrackInfo,
        announced: bool,
        codecs: Vec<(Codec, String)>,
    ) {
        let mut published = published_track(key, kind, &request, &info);
        for codec in info.codecs.iter().filter(|codec| !codec.sdp_cid.is_empty()) {
            published.codec_cids.extend(Codec::parse(&codec.mime_type).map(|known| (known, codec.sdp_cid.clone())));
        }
        self.answerer.publish(published.clone());
        let sections = BTreeMap::new();
        let layers = BTreeMap::new();
        let sid = info.sid.clone();
        self.tracks.insert(sid, OwnTrack { key, request, published, info, sections, announced, layers, codecs });
    }

    /// Gives this host's candidates a higher priority than `local_preference`, and its offers greater ids than all earlier
    /// ones.
    fn outrank_candidates(&mut self, local_preference: u16) {
        let next = next_local_preference(Some(local_preference));
        let subscriber = self.subscriber.as_mut().map(|subscriber| &mut subscriber.transport);
        for transport in std::iter::once(&mut self.publisher).chain(subscriber) {
            transport.local.local_preference = transport.local.local_preference.max(next);
            transport.has_unsent_credentials = true;
        }

        if let Some(subscriber) = &mut self.subscriber {
            // The next host has the next generation of candidates, and no host makes a thousand offers in one generation.
            subscriber.offer_id = subscriber.offer_id.max(u32::from(next).saturating_mul(1_000));
        }
    }

    /// The client has resumed. Returns whether its peers will be opened later, after its SyncState.
    pub(crate) fn client_returned(&mut self, now: Instant) -> bool {
        let Some(client_return) = self.client_return.as_mut().filter(|client_return| !client_return.is_synced) else {
            return false;
        };
        client_return.sync_by = Some(now + SYNC_STATE_WAIT);
        true
    }

    /// Whether the server's next offer has to wait for SyncState.
    pub(crate) fn awaits_sync_state(&self) -> bool {
        self.client_return.as_ref().is_some_and(|client_return| !client_return.is_synced)
    }

    pub(crate) fn sync_deadline(&self) -> Option<Instant> {
        let is_open = matches!(self.websocket, WebSocketState::Open(_));
        if is_open { self.client_return.as_ref().and_then(|client_return| client_return.sync_by) } else { None }
    }

    /// Continues with the sections, tracks and channels that the client has.
    pub(crate) fn apply_sync_state(&mut self, sync: &lk::SyncState, now: Instant) {
        if self.client_return.as_ref().is_none_or(|client_return| client_return.is_synced && !client_return.is_late) {
            self.replace_stale_transports(sync);
        }

        let Some(client_return) =
            self.client_return.as_mut().filter(|client_return| !client_return.is_synced || client_return.is_late)
        else {
            return;
        };

        let was_late = std::mem::take(&mut client_return.is_late);
        client_return.is_synced = true;
        client_return.sync_by = None;
        let is_rebuilt = client_return.is_rebuilt;

        let is_dual = self.subscriber.is_some();
        let ours = if is_dual { &sync.offer } else { &sync.answer };
        let ours = ours.as_ref().map(|description| description.sdp.as_str()).filter(|sdp| !sdp.is_empty());
        let publisher = channels_of(sync, self.sdk, |target| !is_dual || target == lk::SignalTarget::Publisher as i32);
        let subscriber = self.subscriber_channels(sync, is_rebuilt && ours.is_some());
        if was_late {
            // The peers were opened without SyncState already; only the data channels are missing.
            self.open_publisher(Channels::Existing(publisher));
            self.open_subscriber(subscriber);
            return;
        }

        if let Some(highest) = ours.and_then(highest_local_preference) {
            self.outrank_candidates(highest);
        }

        let adopted = self.adopt_tracks(&sync.publish_tracks, now);
        if is_rebuilt || !adopted.is_empty() {
            self.room(FromEndpoint::Rebuilt { tracks: adopted });
        }

        if let Some(sdp) = ours
            && !self.seed_sections(sdp)
        {
            return;
        }

        self.open_publisher(if publisher.is_empty() { self.first_channels() } else { Channels::Existing(publisher) });
        self.open_subscriber(subscriber);

        self.peers_reopened(ours.is_some(), now);
        let theirs = if is_dual { None } else { sync.offer.as_ref().and_then(|offer| ufrag_of(&offer.sdp)) };
        self.answer_held_offer(theirs.as_deref(), now);
    }

    /// The data channels of the client's subscriber connection.
    fn subscriber_channels(&self, sync: &lk::SyncState, has_negotiated: bool) -> Channels {
        let listed = channels_of(sync, self.sdk, |target| target == lk::SignalTarget::Subscriber as i32);
        if listed.is_empty() { self.unlisted_subscriber_channels(has_negotiated) } else { Channels::Existing(listed) }
    }

    /// The mobile SDKs list only their publisher's channels. They keep those that the former host has opened, and send no new INIT.
    fn unlisted_subscriber_channels(&self, has_negotiated: bool) -> Channels {
        let is_mobile = [Sdk::Swift, Sdk::Android, Sdk::Flutter].iter().any(|sdk| *sdk as i32 == self.sdk);
        if is_mobile && self.primary_is_subscriber && (self.was_connected || has_negotiated) {
            Channels::Existing(Channels::SERVER_STREAMS.into_iter().zip(Channel::ALL).collect())
        } else {
            Channels::OpenedByServer
        }
    }

    /// Without SyncState, the peers continue what the session's record has.
    pub(crate) fn sync_state_missed(&mut self, now: Instant) {
        let Some(client_return) = self.client_return.as_mut().filter(|client_return| !client_return.is_synced) else {
            return;
        };

        client_return.is_synced = true;
        client_return.is_late = true;
        client_return.sync_by = None;
        metrics::counter!("starling_actors_sync_states_missed_total").increment(1);

        if client_return.is_rebuilt {
            self.room(FromEndpoint::Rebuilt { tracks: Vec::new() });
        }

        let is_known = !self.offered_sections.is_empty();
        if is_known && !self.seed_sections(&self.offered_sections.clone()) {
            return;
        }

        self.open_publisher(self.first_channels());
        self.open_subscriber(self.unlisted_subscriber_channels(false));
        self.peers_reopened(is_known, now);
        self.answer_held_offer(None, now);
    }

    fn peers_reopened(&mut self, is_known: bool, now: Instant) {
        if let Some(client_return) = &mut self.client_return {
            client_return.reopened_at = Some(now);
        }

        let is_due = is_known || self.primary_is_subscriber;
        if let Some(subscriber) = self.subscriber.as_mut()
            && is_due
        {
            subscriber.offerer.request_offer();
        }

        self.negotiate_soon(now);
    }

    /// The new peers are connected.
    pub(crate) fn reconnected(&mut self) {
        if let Some(client_return) = &mut self.client_return {
            client_return.reopened_at = None;
        }
    }

    /// A restored client whose new peers never connect has to rejoin.
    pub(crate) fn reopened_deadline(&self) -> Option<Instant> {
        let must_connect = self.subscriber.is_none() || self.primary_is_subscriber;
        if !must_connect {
            return None;
        }
        let at = self.client_return.as_ref()?.reopened_at?;
        Some(at + JOIN_TIMEOUT)
    }

    /// Restores the sections and their tracks from the client's description. Returns whether the session can continue.
    fn seed_sections(&mut self, sdp: &str) -> bool {
        let keys = |sid: &str| self.subscriptions.get(sid).map(|subscription| subscription.facts.key);
        let seeded = match &mut self.subscriber {
            Some(subscriber) => subscriber.offerer.resume(sdp, &keys),
            None => self.answerer.resume(sdp, &keys),
        };
        let Err(error) = seeded else { return true };

        metrics::counter!("starling_actors_resumes_unseeded_total").increment(1);
        tracing::info!(sid = %self.sid, %error, "description of a resuming client cannot be continued");
        self.end(DisconnectReason::StateMismatch, Some(Action::Reconnect), true);
        false
    }

    pub(crate) fn open_publisher(&mut self, channels: Channels) {
        if let Some(client_return) = &mut self.client_return
            && std::mem::replace(&mut client_return.publisher_open, true)
        {
            return self.restore_channels(self.publisher.peer, channels);
        }

        let ids = &mut self.ids;
        if self.publisher.ufrag_prefix.is_some() {
            next_generation(&mut self.publisher, || ids.sid(""));
        }

        let peer = self.publisher.peer;
        let local = self.publisher.local.clone();
        self.open(peer, local, channels);
    }

    pub(crate) fn open_subscriber(&mut self, channels: Channels) {
        let Some(subscriber) = &mut self.subscriber else { return };
        let peer = subscriber.transport.peer;
        if let Some(client_return) = &mut self.client_return
            && std::mem::replace(&mut client_return.subscriber_open, true)
        {
            return self.restore_channels(peer, channels);
        }

        let ids = &mut self.ids;
        if subscriber.transport.ufrag_prefix.is_some() {
            next_generation(&mut subscriber.transport, || ids.sid(""));
        }

        let local = subscriber.transport.local.clone();
        self.open(peer, local, channels);
    }

    /// Tells an open peer which channels the client has kept. It would otherwise wait for a new association, which the client never
    /// begins.
    fn restore_channels(&mut self, peer: starling_media::id::PeerId, channels: Channels) {
        if let Channels::Existing(channels) = channels
            && !channels.is_empty()
        {
            self.media(MediaCommand::SetChannels { peer, channels });
        }
    }

    fn open(&mut self, peer: starling_media::id::PeerId, local: LocalTransport, channels: Channels) {
        let room = self.room_key;
        let allow_pause = self.allow_pause;
        let generation = local.local_preference;
        let local = local.ice;
        let certificate = Arc::clone(&self.certificate);
        self.media(MediaCommand::OpenPeer { peer, room, local, generation, certificate, channels, allow_pause });
    }

    /// Adds published tracks that are in no record, as far as the participant may publish them.
    fn adopt_tracks(&mut self, published: &[lk::TrackPublishedResponse], now: Instant) -> Vec<TrackFacts> {
        let mut adopted = BTreeSet::new();
        for lk::TrackPublishedResponse { cid, track } in published {
            let Some(known) = track.as_ref().filter(|known| !self.tracks.contains_key(&known.sid)) else { continue };
            let mut request = request_of(cid, known);
            let is_refused = self.refusal_of(&request).is_some() || self.limit_exceeded_by(&request).is_some();
            if is_refused || !ids::is_sid(&known.sid, "TR_") {
                metrics::counter!("starling_actors_tracks_not_rebuilt_total").increment(1);
                continue;
            }

            truncate(&mut request);
            let kind = if request.r#type == lk::TrackType::Video as i32 { Kind::Video } else { Kind::Audio };
            let mut info = track_info(&known.sid, &request);
            let unix_micro = self.calendar.unix_ms(now).saturating_mul(1_000);
            info.version = Some(lk::TimedVersion { unix_micro, ticks: 0 });

            let codecs = info.codecs.iter().filter_map(|codec| Some((Codec::parse(&codec.mime_type)?, String::new())));
            let codecs = codecs.collect();
            self.insert_track(self.numbers.track(), kind, request, info, true, codecs);
            adopted.insert(known.sid.clone());
        }

        let tracks = self.tracks.iter().filter(|(sid, _)| adopted.contains(*sid));
        let facts = tracks.map(|(_, track)| TrackFacts {
            key: track.key,
            kind: track.published.kind,
            publisher_sid: self.sid.clone(),
            info: track.info.clone(),
            codecs: track.codecs.clone(),
        });
        facts.collect()
    }
}

/// The AddTrack request that would create this track.
fn request_of(cid: &str, info: &lk::TrackInfo) -> lk::AddTrackRequest {
    let codecs = info.codecs.iter().filter(|codec| !codec.mime_type.is_empty());
    let mut request = lk::AddTrackRequest {
        cid: cid.into(),
        name: info.name.clone(),
        r#type: info.r#type,
        width: info.width,
        height: info.height,
        muted: info.muted,
        source: info.source,
        layers: legacy::layers(info).to_vec(),
        simulcast_codecs: codecs
            .map(|codec| lk::SimulcastCodec {
                codec: codec.mime_type.rsplit('/').next().unwrap_or_default().to_ascii_lowercase(),
                cid: codec.cid.clone(),
                layers: codec.layers.clone(),
                video_layer_mode: codec.video_layer_mode,
            })
            .collect(),
        disable_red: info.disable_red,
        encryption: info.encryption,
        stream: info.stream.clone(),
        audio_features: info.audio_features.clone(),
        backup_codec_policy: info.backup_codec_policy,
        packet_trailer_features: info.packet_trailer_features.clone(),
        ..Default::default()
    };
    legacy::ask_audio(&mut request, info);

    request
}

/// The client's data channels on one of its connections, by stream id.
fn channels_of(sync: &lk::SyncState, sdk: i32, is_meant: impl Fn(i32) -> bool) -> Vec<(u16, Channel)> {
    let mut channels: Vec<(u16, Channel)> = Vec::new();
    for info in sync.data_channels.iter().filter(|info| is_meant(info.target)) {
        // 65535 is no valid stream id. Browsers report it for channels that never opened.
        let id = u16::try_from(info.id).ok().filter(|id| *id < u16::MAX);
        let Some((id, channel)) = id.zip(Channel::from_label(&info.label)) else { continue };
        if !channels.iter().any(|(known, other)| *known == id || *other == channel) {
            channels.push((id, channel));
        }
    }

    // The SDKs that are built on the Rust SDK do not list their channel for data tracks. It was opened after the other two, at the
    // same distance: every second stream (RFC 8832 §6), or the next one if the channels are negotiated.
    let is_rust = [Sdk::Rust, Sdk::Python, Sdk::Node, Sdk::Cpp, Sdk::Unity].iter().any(|known| *known as i32 == sdk);
    if is_rust
        && let [(one, Channel::Reliable | Channel::Lossy), (other, Channel::Reliable | Channel::Lossy)] = channels[..]
        && let Some(id) = one.max(other).checked_add(one.abs_diff(other)).filter(|id| *id < u16::MAX)
    {
        channels.push((id, Channel::DataTrack));
    }

    channels
}
