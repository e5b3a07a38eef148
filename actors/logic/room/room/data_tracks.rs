//! Data tracks: streams of frames, such as positions of a robot, which participants subscribe to; and data blobs, such as the schemas
//! of these frames.
//!
//! Each packet begins with a header whose bytes 2 and 3 are the handle of its track. Publishers choose their handles; subscribers
//! receive packets under a handle that is unique in the room.

use crate::config::RoomsConfig;
use crate::continuity::document::DataRecord;
use crate::effect::RoomEffect;
use crate::endpoint::message::ToEndpoint;
use crate::permission::locks;
use crate::room::RoomState;
use crate::room::data::DropReason;
use crate::room::info::over;
use crate::room::subscription::is_allowed;
use crate::session_limit::SessionLimit;
use crate::signal;
use crate::signal::Message;
use crate::state::member::Member;
use crate::subjects::privacy::shows_person;
use bytes::{Bytes, BytesMut};
use prost::Message as _;
use starling_actor_types::blob::Blob;
use starling_media_types::codec::Channel;
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::data_track_subscriber_handles::PublishedDataTrack;
use starling_protocol::livekit::request_response::{Reason, Request};
use std::collections::BTreeSet;
use std::time::Instant;

/// Length of a packet's fixed header.
const HEADER_BYTES: usize = 12;
/// Position of the handle in the header.
const HANDLE: std::ops::Range<usize> = 2..4;
/// Longest name of a data track: LiveKit's limit.
const NAME_BYTES_MAX: usize = 256;
/// Data tracks of one participant.
const DATA_TRACKS_MAX: usize = 256;
const LONG_ENCODING: &str = "the name of the encoding exceeds limit.max_data_track_custom_encoding_length";

impl RoomState {
    /// Handles a client's request to publish a data track.
    pub(crate) fn publish_data_track(&mut self, sid: &str, request: lk::PublishDataTrackRequest, now: Instant) {
        let Some(member) = self.members.get_mut(sid) else { return };
        if let Err((reason, text)) = check(member, &request, &self.config) {
            if reason == Reason::LimitExceeded {
                member.report_limit(SessionLimit::DataTracks, &text);
            }
            let response = signal::answer_request(0, reason, text, Some(Request::PublishDataTrack(request)));
            return self.to(sid, ToEndpoint::Signal(response));
        }

        let info = lk::DataTrackInfo {
            pub_handle: request.pub_handle,
            sid: self.ids.sid("DTR_"),
            name: request.name,
            encryption: request.encryption,
            frame_encoding: request.frame_encoding,
            schema: request.schema,
        };

        let response = lk::PublishDataTrackResponse { info: Some(info.clone()) };
        self.to(sid, ToEndpoint::Signal(Message::PublishDataTrackResponse(response)));
        self.add_data_track(sid, info);
        self.announce(sid, false, now);
        self.count_participants(now);
        self.reconcile_data_tracks();
    }

    /// Takes a handle for subscribers; `None` if all are in use.
    pub(super) fn next_data_handle(&mut self) -> Option<u16> {
        let is_free =
            |handle: &u16| self.members.publishers().all(|member| !member.data.handles.values().any(|it| it == handle));
        let last = self.last_data_handle;
        // A handle is reused as late as possible, because packets of its former track may still arrive.
        self.last_data_handle = (last..u16::MAX).chain(0..last).map(|handle| handle + 1).find(is_free)?;
        Some(self.last_data_handle)
    }

    fn add_data_track(&mut self, sid: &str, info: lk::DataTrackInfo) {
        let Some(handle) = self.next_data_handle() else { return };
        if let (Some(member), Ok(published)) = (self.members.get_mut(sid), u16::try_from(info.pub_handle)) {
            member.data.handles.insert(published, handle);
            member.info.data_tracks.push(info);
            member.info.is_publisher = true;
        }
    }

    /// Restores the data tracks that a resuming client has published and the room does not know.
    pub(crate) fn restore_data_tracks(&mut self, sid: &str, tracks: Vec<lk::DataTrackInfo>, now: Instant) {
        let Some(member) = self.members.get(sid).filter(|member| member.permission.can_publish_data) else { return };
        if !self.config.room.enable_data_tracks {
            return;
        }

        let is_known = |info: &lk::DataTrackInfo| member.info.data_tracks.iter().any(|known| known.sid == info.sid);
        let missing: Vec<_> = tracks.into_iter().filter(|info| !is_known(info)).take(DATA_TRACKS_MAX).collect();
        if !missing.is_empty() {
            missing.into_iter().for_each(|info| self.add_data_track(sid, info));
            self.announce(sid, false, now);
            self.reconcile_data_tracks();
        }
    }

    /// Handles a client's request to unpublish a data track.
    pub(crate) fn unpublish_data_track(&mut self, sid: &str, request: lk::UnpublishDataTrackRequest, now: Instant) {
        let Some(member) = self.members.get_mut(sid) else { return };
        let tracks = &mut member.info.data_tracks;
        let Some(at) = tracks.iter().position(|info| info.pub_handle == request.pub_handle) else {
            let request = Some(Request::UnpublishDataTrack(request));
            let response = signal::answer_request(0, Reason::NotFound, "no data track has this handle", request);
            return self.to(sid, ToEndpoint::Signal(response));
        };

        let info = tracks.remove(at);
        member.data.handles.retain(|published, _| u32::from(*published) != info.pub_handle);
        self.drop_data_subscribers(std::slice::from_ref(&info));

        let response = lk::UnpublishDataTrackResponse { info: Some(info) };
        self.to(sid, ToEndpoint::Signal(Message::UnpublishDataTrackResponse(response)));
        self.announce(sid, false, now);
    }

    /// Ends the data tracks of a participant that may not publish data any more. The caller announces the change.
    pub(crate) fn enforce_data_permission(&mut self, sid: &str) {
        let Some(member) = self.members.get_mut(sid).filter(|member| !member.permission.can_publish_data) else {
            return;
        };
        member.data.handles.clear();
        let ended = std::mem::take(&mut member.info.data_tracks);
        self.drop_data_subscribers(&ended);
    }

    /// Ends the subscriptions of data tracks that do not exist any more.
    pub(crate) fn drop_data_subscribers(&mut self, ended: &[lk::DataTrackInfo]) {
        for track in ended.iter().map(|info| &info.sid) {
            for sid in self.members.select(|member| member.data.choices.contains_key(track)) {
                self.members.get_mut(&sid).map(|member| member.data.choices.remove(track));
            }
        }

        let is_ended = |track: &String| ended.iter().any(|info| info.sid == *track);
        let subscribers =
            (!ended.is_empty()).then(|| self.members.select(|it| it.data.subscriptions.iter().any(is_ended)));
        for sid in subscribers.unwrap_or_default() {
            if let Some(member) = self.members.get_mut(&sid) {
                member.data.subscriptions.retain(|track| !is_ended(track));
            }
            self.send_data_handles(&sid);
        }
    }

    /// Subscribes a client to data tracks, or unsubscribes it.
    pub(crate) fn update_data_subscription(&mut self, sid: &str, request: lk::UpdateDataSubscription) {
        let mut updates = request.updates;
        updates.retain(|update| self.data_track(&update.track_sid).is_some());
        let Some(member) = self.members.get_mut(sid) else { return };
        member.data.choices.extend(updates.into_iter().map(|update| (update.track_sid, update.subscribe)));
        if !self.set_data_subscriptions(sid, &self.data_publishers()) {
            // Clients wait for the handles after each request.
            self.send_data_handles(sid);
        }
    }

    /// Updates the data subscriptions of one participant.
    pub(crate) fn reconcile_data_subscriber(&mut self, sid: &str) {
        self.set_data_subscriptions(sid, &self.data_publishers());
    }

    /// Updates the data subscriptions of all participants.
    pub(crate) fn reconcile_data_tracks(&mut self) {
        let publishers = self.data_publishers();
        if !publishers.is_empty() {
            for sid in self.members.sids() {
                self.set_data_subscriptions(&sid, &publishers);
            }
        }
    }

    /// Sids of the visible participants with data tracks.
    fn data_publishers(&self) -> Vec<String> {
        let publishers =
            self.members.publishers().filter(|member| member.visible() && !member.info.data_tracks.is_empty());
        publishers.map(|member| member.info.sid.clone()).collect()
    }

    /// Subscribes a participant to the data tracks that it wants and may receive, and to no others. Returns whether this
    /// changed its subscriptions, whose handles it then receives.
    fn set_data_subscriptions(&mut self, sid: &str, publishers: &[String]) -> bool {
        let Some(member) = self.members.get(sid) else { return false };
        let mut subscriptions = BTreeSet::new();
        for publisher in publishers.iter().filter_map(|sid| self.members.get(sid)) {
            let tracks = publisher.info.data_tracks.iter().map(|info| &info.sid);
            let received = |track: &&String| {
                wants(member, publisher, track)
                    && is_allowed(publisher, member, track)
                    && shows_person(locks(&member.info), publisher)
            };
            subscriptions.extend(tracks.filter(received).cloned());
        }

        if member.data.subscriptions == subscriptions {
            return false;
        }
        let Some(member) = self.members.get_mut(sid) else { return false };
        member.data.subscriptions = subscriptions;
        self.send_data_handles(sid);

        true
    }

    /// Sends a subscriber the handles of all data tracks that it receives.
    fn send_data_handles(&mut self, sid: &str) {
        let Some(member) = self.members.get(sid) else { return };
        let handle = |track_sid: &String| {
            let (publisher, handle) = self.data_track(track_sid)?;
            let lk::ParticipantInfo { identity, sid, .. } = &publisher.info;
            let publisher_identity = identity.clone();
            let publisher_sid = sid.clone();
            let track = PublishedDataTrack { publisher_identity, publisher_sid, track_sid: track_sid.clone() };
            Some((handle.into(), track))
        };

        let sub_handles = member.data.subscriptions.iter().filter_map(handle).collect();
        let handles = Message::DataTrackSubscriberHandles(lk::DataTrackSubscriberHandles { sub_handles });
        self.to(sid, ToEndpoint::Signal(handles));
    }

    /// Publisher of a data track, and the handle for subscribers.
    fn data_track(&self, track_sid: &str) -> Option<(&Member, u16)> {
        self.members.publishers().find_map(|member| {
            let info = member.info.data_tracks.iter().find(|info| info.sid == track_sid)?;
            let handle = member.data.handles.get(&u16::try_from(info.pub_handle).ok()?)?;
            Some((member, *handle))
        })
    }

    /// Forwards a packet of a data track to its subscribers.
    pub(crate) fn forward_data_track(&mut self, sid: &str, packet: &Bytes) -> Result<(), DropReason> {
        if packet.len() < HEADER_BYTES {
            return Err(DropReason::Malformed);
        }

        let handle = packet.get(HANDLE).ok_or(DropReason::Malformed)?;
        let published = u16::from_be_bytes([handle[0], handle[1]]);
        let member = self.members.get(sid).ok_or(DropReason::NotAllowed)?;
        let info = member.info.data_tracks.iter().find(|info| info.pub_handle == u32::from(published));
        let (Some(info), Some(handle)) = (info, member.data.handles.get(&published)) else {
            return Err(DropReason::NotAllowed);
        };

        let subscribers = self.members.participants().filter(|other| other.data.subscriptions.contains(&info.sid));
        let peers: Vec<_> = subscribers.filter_map(|other| other.data_peer(Channel::DataTrack)).collect();
        if !peers.is_empty() {
            let mut payload = BytesMut::from(&packet[..]);
            payload[HANDLE].copy_from_slice(&handle.to_be_bytes());
            self.effects.push_back(RoomEffect::SendData {
                peers,
                channel: Channel::DataTrack,
                payload: payload.freeze(),
            });
        }

        self.share_frame(sid, packet);
        Ok(())
    }

    /// Stores a data blob of a participant. It replaces the one with the same key.
    pub(crate) fn store_blob(&mut self, sid: &str, request: lk::StoreDataBlobRequest) {
        let Some(member) = self.members.get_mut(sid) else { return };
        let lk::StoreDataBlobRequest { request_id, blob } = request;
        let blob = blob.unwrap_or_default();
        let others = member.data.blobs.iter().filter(|known| key_of(known) != blob.key);
        let (others, size): (Vec<Blob>, usize) = others.fold((Vec::new(), 0), |(mut list, size), known| {
            list.push(known.clone());
            (list, size + known.len())
        });

        let response = match check_blob(member, &blob, size, &self.config).err() {
            Some((reason, text)) => {
                if reason == Reason::LimitExceeded {
                    member.report_limit(SessionLimit::DataBlobs, &text);
                }
                signal::answer_request(request_id, reason, text, None)
            }
            None => {
                member.data.blobs = others;
                member.data.blobs.push(Blob::of(&blob));
                Message::StoreDataBlobResponse(lk::StoreDataBlobResponse { request_id, key: blob.key })
            }
        };
        self.to(sid, ToEndpoint::Signal(response));
    }

    /// Sends a client a participant's data blob.
    pub(crate) fn get_blob(&mut self, sid: &str, request: lk::GetDataBlobRequest) {
        let lk::GetDataBlobRequest { request_id, participant_identity, key } = request;
        let owner = self.members.by_identity(ParticipantIdentity::from_ref(&participant_identity));
        let blob = owner.and_then(|owner| owner.data.blobs.iter().find(|blob| key_of(blob) == key));
        let response = match blob.and_then(|blob| blob.read().ok()) {
            Some(blob) => Message::GetDataBlobResponse(lk::GetDataBlobResponse { request_id, blob: Some(blob) }),
            None => signal::answer_request(request_id, Reason::NotFound, "the data blob does not exist", None),
        };
        self.to(sid, ToEndpoint::Signal(response));
    }
}

fn wants(member: &Member, publisher: &Member, track_sid: &str) -> bool {
    let DataRecord { auto_subscribe, choices, .. } = &member.data;
    let by_default = *auto_subscribe && publisher.info.sid != member.info.sid;
    member.permission.can_subscribe && choices.get(track_sid).copied().unwrap_or(by_default)
}

fn key_of(blob: &Blob) -> Option<lk::DataBlobKey> {
    blob.read::<lk::DataBlob>().ok()?.key
}

/// Length of the name of a schema's custom encoding; 0 for a well-known one.
fn schema_encoding_bytes(schema: &lk::DataTrackSchemaId) -> usize {
    match schema.encoding.as_ref().and_then(|encoding| encoding.value.as_ref()) {
        Some(lk::data_track_schema_encoding::Value::Custom(name)) => name.len(),
        _ => 0,
    }
}

/// Reason to refuse a data blob of a participant whose other blobs have `stored_bytes`.
fn check_blob(
    member: &Member,
    blob: &lk::DataBlob,
    stored_bytes: usize,
    config: &RoomsConfig,
) -> Result<(), (Reason, &'static str)> {
    let limits = config.limits.get();
    let key = blob.key.as_ref().and_then(|key| key.key.as_ref());
    let (key_bytes, encoding_bytes) = match key {
        Some(lk::data_blob_key::Key::Generic(name)) => (name.len(), 0),
        Some(lk::data_blob_key::Key::SchemaId(schema)) => (schema.name.len(), schema_encoding_bytes(schema)),
        None => (0, 0),
    };

    let is_too_large = over(stored_bytes + blob.encoded_len(), limits.data_blobs_bytes);
    let refusals = [
        (!config.data_blobs, Reason::NotAllowed, "data blobs are not enabled"),
        (!member.permission.can_publish_data, Reason::NotAllowed, "does not have permission to publish data"),
        (key.is_none(), Reason::InvalidRequest, "the data blob has no key"),
        (
            over(key_bytes, limits.data_blob_key_bytes),
            Reason::InvalidRequest,
            "the key exceeds limit.max_data_blob_key_length",
        ),
        (over(encoding_bytes, limits.custom_encoding_bytes), Reason::InvalidRequest, LONG_ENCODING),
        (is_too_large, Reason::LimitExceeded, "the participant's data blobs exceed limit.max_data_blobs_size"),
    ];
    refusals.into_iter().find(|(applies, ..)| *applies).map_or(Ok(()), |(_, reason, text)| Err((reason, text)))
}

/// Reason to refuse a data track.
fn check(
    member: &Member,
    request: &lk::PublishDataTrackRequest,
    config: &RoomsConfig,
) -> Result<(), (Reason, &'static str)> {
    let known = &member.info.data_tracks;
    let frame_encoding_bytes = match request.frame_encoding.as_ref().and_then(|encoding| encoding.value.as_ref()) {
        Some(lk::data_track_frame_encoding::Value::Custom(name)) => name.len(),
        _ => 0,
    };
    let encoding_bytes = frame_encoding_bytes.max(request.schema.as_ref().map_or(0, schema_encoding_bytes));

    let refusals = [
        (!config.room.enable_data_tracks, Reason::NotAllowed, "data tracks are not enabled"),
        (over(encoding_bytes, config.limits.get().custom_encoding_bytes), Reason::InvalidRequest, LONG_ENCODING),
        (!member.permission.can_publish_data, Reason::NotAllowed, "does not have permission to publish data"),
        (
            !(1..=u32::from(u16::MAX)).contains(&request.pub_handle),
            Reason::InvalidHandle,
            "handle should be > 0 AND < 65536",
        ),
        (
            request.name.is_empty() || request.name.len() > NAME_BYTES_MAX,
            Reason::InvalidName,
            "name should not be empty and should not exceed 256 characters",
        ),
        (
            known.iter().any(|info| info.pub_handle == request.pub_handle),
            Reason::DuplicateHandle,
            "a data track with same handle already exists",
        ),
        (
            known.iter().any(|info| info.name == request.name),
            Reason::DuplicateName,
            "a data track with same name already exists",
        ),
        (known.len() >= DATA_TRACKS_MAX, Reason::LimitExceeded, "the participant has too many data tracks"),
    ];
    refusals.into_iter().find(|(applies, ..)| *applies).map_or(Ok(()), |(_, reason, text)| Err((reason, text)))
}
