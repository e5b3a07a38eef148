//! Migration of one session, participant state: packs everything that the session's record lacks, and continues from it.

use crate::continuity::migration::wire::{
    PeerTransfer, SessionTransfer, SubscriberTransfer, SubscriptionTransfer, TrackTransfer,
};
use crate::participant::negotiate::codec_policy;
use crate::participant::publish::PENDING_TRACKS_MAX;
use crate::participant::stale_transports::GENERATIONS_KEPT_MAX;
use crate::participant::state::client_return::ClientReturn;
use crate::participant::state::{
    OwnTrack, ParticipantState, Subscriber, Subscription, TOKEN_REFRESH_INTERVAL, Transport, WebSocketState,
};
use starling_media::command::MediaCommand;
use starling_media::id::{PeerId, TrackKey};
use starling_media::sdp::{SdpError, next_local_preference};
use starling_protocol::livekit as lk;
use starling_room_logic::signal::Message;
use starling_runtime::blob::Blob;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

impl ParticipantState {
    /// Whether the client's connections continue at another host, after a migration or from a checkpoint.
    pub(crate) fn has_movable_connections(&self) -> bool {
        self.supports_migration || self.keeps_dtls_session
    }

    /// Everything that the target needs besides the session's record. `None` if the client has to resume. The session must not
    /// change afterwards.
    pub(crate) fn pack(&self, ticket: u64) -> Option<SessionTransfer> {
        // A client without a WebSocket resumes in any case. It takes its connections along only if it cannot do without them.
        let is_reachable = matches!(self.websocket, WebSocketState::Open(_)) || self.keeps_dtls_session;
        if !is_reachable {
            return None;
        }

        self.checkpoint().map(|session| SessionTransfer { ticket, ..session })
    }

    /// The same for a standby. It needs no WebSocket, which may still be at a paused former host when this one fails too.
    pub(crate) fn checkpoint(&self) -> Option<SessionTransfer> {
        let is_settled = self.client_return.as_ref().is_none_or(ClientReturn::is_settled);
        let is_here = !self.ended && self.departs_at.is_none();
        let is_plain = (self.has_movable_connections() || self.has_fixed_address)
            && self.deferred.is_none()
            && !self.disconnect_on_resume;
        let publishes = can_migrate(&self.publisher, self.remote_ufrag.is_some());
        let subscriber = self.subscriber.as_ref();
        let subscribes = subscriber.is_none_or(|one| can_migrate(&one.transport, one.offer_id > 0));
        if !(is_settled && is_here && is_plain && publishes && subscribes && self.was_connected) {
            return None;
        }

        Some(SessionTransfer {
            sid: self.sid.clone(),
            ticket: 0,
            open_channels: Vec::new(),
            publisher: peer_transfer(&self.publisher),
            answerer: self.answerer.clone(),
            remote_ufrag: self.remote_ufrag.clone(),
            subscriber: subscriber.map(|one| SubscriberTransfer {
                peer: peer_transfer(&one.transport),
                offerer: one.offerer.clone(),
                offer_id: one.offer_id,
                is_offer_pending: one.offered_at.is_some(),
            }),
            tracks: self.tracks.values().map(track_transfer).collect(),
            queued_tracks: self.queued_tracks.iter().map(Blob::of).collect(),
            subscriptions: self
                .subscriptions
                .iter()
                .map(|(sid, it)| (sid.clone(), subscription_transfer(it)))
                .collect(),
            sections: self.sections.clone(),
            is_negotiation_due: self.negotiate_at.is_some(),
            negotiations: self.negotiations,
            checkpoint_age: None,
            has_fixed_address: self.has_fixed_address,
        })
    }

    /// Continues a packed session. This state was restored from the session's record; `tracks` maps the former host's track
    /// keys to this node's. After an error the state is unusable.
    ///
    /// # Errors
    /// [`SdpError`] if the negotiation cannot be continued.
    pub(crate) fn import(
        &mut self,
        transfer: SessionTransfer,
        tracks: &BTreeMap<TrackKey, TrackKey>,
        now: Instant,
    ) -> Result<(), SdpError> {
        if !transfer.peers().all(|peer| peer.local.is_valid()) {
            return Err(SdpError::Mismatch { reason: "transferred ICE credentials are invalid" });
        }
        if transfer.checkpoint_age.is_some() && transfer.negotiations != self.negotiations {
            return Err(SdpError::Mismatch { reason: "the client has negotiated since the checkpoint" });
        }

        let number = |track: TrackKey| tracks.get(&track).copied();
        let policy = codec_policy(&self.disabled_codecs, &self.config.codecs);
        self.answerer = transfer.answerer.import(policy.clone(), &number)?;
        self.remote_ufrag = transfer.remote_ufrag;
        import_transport(&mut self.publisher, transfer.publisher);

        match (&mut self.subscriber, transfer.subscriber) {
            (Some(ours), Some(theirs)) => {
                import_transport(&mut ours.transport, theirs.peer);
                ours.offerer = theirs.offerer.import(policy, &number)?;
                ours.offer_id = theirs.offer_id;
                ours.offered_at = theirs.is_offer_pending.then_some(now);
            }
            (None, None) => {}
            _ => return Err(SdpError::Mismatch { reason: "transferred session has another number of connections" }),
        }

        self.client_return = None;
        self.was_connected = true;
        self.begin_relays(now);

        let recorded = std::mem::take(&mut self.tracks);
        self.tracks = transfer.tracks.into_iter().filter_map(|track| imported_track(track, &number)).collect();
        if transfer.checkpoint_age.is_some() {
            self.apply_recorded_tracks(&recorded);
        }

        let queued = transfer.queued_tracks.iter().take(PENDING_TRACKS_MAX);
        self.queued_tracks = queued.filter_map(|request| request.read().ok()).collect();
        let (extensions, sections) = transfer.sections;
        let sections = sections.into_iter().filter_map(|mut section| {
            section.track = number(section.track)?;
            Some(section)
        });
        self.sections = (extensions, sections.collect());
        self.senders = self.sections.1.iter().map(|section| section.track).collect();
        self.import_subscriptions(transfer.subscriptions, now);

        let changed: Vec<String> = self
            .tracks
            .iter()
            .filter(|(sid, track)| {
                track.announced && recorded.get(*sid).is_none_or(|recorded| recorded.info != track.info)
            })
            .map(|(sid, _)| sid.clone())
            .collect();

        for track_sid in changed {
            self.announce_track(&track_sid, now);
        }
        if transfer.is_negotiation_due {
            self.negotiate_soon(now);
        }

        Ok(())
    }

    /// Updates the tracks of a checkpoint. Without a negotiation, they may have been requested, muted or ended since, or have got layers.
    fn apply_recorded_tracks(&mut self, recorded: &BTreeMap<String, OwnTrack>) {
        for (_, ended) in self.tracks.extract_if(.., |sid, _| !recorded.contains_key(sid)) {
            self.answerer.unpublish(ended.key);
        }

        for (sid, recorded) in recorded {
            match self.tracks.get_mut(sid) {
                // The host was lost between this checkpoint and the record.
                Some(track) if track.announced && !recorded.announced => {}
                Some(track) => {
                    track.info = recorded.info.clone();
                    track.announced = recorded.announced;
                }
                None => {
                    self.answerer.publish(recorded.published.clone());
                    self.tracks.insert(sid.clone(), recorded.clone());
                }
            }
        }
    }

    /// Keeps sections and SSRCs of tracks that the room still lets the participant receive, ends the others, and adds new ones.
    fn import_subscriptions(&mut self, mut transfer: BTreeMap<String, SubscriptionTransfer>, now: Instant) {
        let wanted = std::mem::take(&mut self.subscriptions);
        let mut new = Vec::new();
        for (track_sid, mut subscription) in wanted {
            match transfer.remove(&track_sid) {
                Some(known) => {
                    let SubscriptionTransfer { has_section, codec, ssrcs, is_unsupported } = known;
                    *subscription =
                        Subscription { has_section, codec, ssrcs, is_unsupported, wanted: None, ..*subscription };
                    self.subscriptions.insert(track_sid, subscription);
                }
                None => new.push(subscription.facts),
            }
        }

        // Tracks without a subscription here free their section in the next negotiation.
        let live: BTreeSet<TrackKey> = self.subscriptions.values().map(|subscription| subscription.facts.key).collect();
        let ended: Vec<TrackKey> = self.senders.iter().filter(|track| !live.contains(track)).copied().collect();
        for track in ended {
            self.senders.remove(&track);
            match &mut self.subscriber {
                Some(subscriber) => subscriber.offerer.unsubscribe(track),
                None => self.answerer.unsubscribe(track),
            }
            self.negotiate_soon(now);
        }

        for facts in new {
            self.subscribe(facts, now);
        }

        let sids: Vec<String> = self.subscriptions.keys().cloned().collect();
        for track_sid in sids {
            self.update_preference(&track_sid);
        }
    }

    /// The session's record is newer than its checkpoint: repeats changes to the workers and the client.
    pub(crate) fn reapply_changes(&mut self) {
        self.repeat_receivers();
        let peer = self.publisher.peer;
        let muted: Vec<_> = self.tracks.values().map(|track| (track.key, track.info.muted)).collect();
        for (track, muted) in muted {
            self.media(MediaCommand::SetMuted { peer, track, muted });
        }

        // The lost host may not have delivered its answer.
        let pending = self.tracks.values().filter(|track| !track.announced);
        let pending: Vec<_> = pending.map(|track| (track.request.cid.clone(), track.info.clone())).collect();
        for (cid, info) in pending {
            self.send(Message::TrackPublished(lk::TrackPublishedResponse { cid, track: Some(info) }));
        }
        for track_sid in self.subscriptions.keys().cloned().collect::<Vec<_>>() {
            self.update_preference(&track_sid);
        }
    }

    /// The client's WebSocket is attached.
    pub(crate) fn websocket_attached(&mut self, websocket: u64, now: Instant) {
        self.websocket = WebSocketState::Open(websocket);
        if let Some(subscriber) = self.subscriber.as_mut().filter(|subscriber| subscriber.offered_at.is_some()) {
            subscriber.offered_at = Some(now);
        }
        self.refresh_at = now + TOKEN_REFRESH_INTERVAL;
        self.repeat_unconfirmed_mutes(now);
        self.negotiate_soon(now);
    }
}

/// Whether a connection is established, or not yet begun.
fn can_migrate(transport: &Transport, is_described: bool) -> bool {
    transport.closed_at.is_none() && (transport.connected || !is_described)
}

fn peer_transfer(transport: &Transport) -> PeerTransfer {
    let Transport { peer, local, connected, earlier_ufrags, .. } = transport;
    let local = local.clone();
    let earlier_ufrags = earlier_ufrags.clone();
    PeerTransfer { peer: *peer, local, connected: *connected, earlier_ufrags, state: Blob::default() }
}

fn track_transfer(track: &OwnTrack) -> TrackTransfer {
    TrackTransfer {
        key: track.key,
        info: Blob::of(&track.info),
        request: Blob::of(&track.request),
        published: track.published.clone(),
        sections: track.sections.clone(),
        announced: track.announced,
        layers: track.layers.clone(),
        codecs: track.codecs.clone(),
    }
}

fn imported_track(track: TrackTransfer, number: &impl Fn(TrackKey) -> Option<TrackKey>) -> Option<(String, OwnTrack)> {
    let TrackTransfer { key, info, request, mut published, sections, announced, layers, codecs } = track;
    let info = info.read::<lk::TrackInfo>().ok()?;
    let request = request.read::<lk::AddTrackRequest>().ok()?;
    let key = number(key)?;
    published.track = key;
    let sid = info.sid.clone();
    (!sid.is_empty()).then_some((sid, OwnTrack { key, request, published, info, sections, announced, layers, codecs }))
}

fn subscription_transfer(subscription: &Subscription) -> SubscriptionTransfer {
    let Subscription { has_section, codec, ssrcs, is_unsupported, .. } = subscription;
    SubscriptionTransfer {
        has_section: *has_section,
        codec: codec.clone(),
        ssrcs: *ssrcs,
        is_unsupported: *is_unsupported,
    }
}

/// Continues a connection. Credentials and certificate fingerprint stay; the candidates are this node's, with a higher priority
/// than all earlier ones.
fn import_transport(ours: &mut Transport, theirs: PeerTransfer) {
    let PeerTransfer { local, connected, earlier_ufrags, .. } = theirs;
    ours.earlier_ufrags = earlier_ufrags.into_iter().take(GENERATIONS_KEPT_MAX).collect();
    ours.ufrag_prefix = ours.local.ice.ufrag.chars().next();
    ours.connected = connected;
    ours.has_unsent_credentials = false;
    let candidates = std::mem::take(&mut ours.local.candidates);
    let local_preference = next_local_preference(Some(local.local_preference)).max(ours.local.local_preference);
    ours.local = starling_media::sdp::LocalTransport { candidates, local_preference, ..local };
}

impl Subscriber {
    pub(crate) fn peer(&self) -> PeerId {
        self.transport.peer
    }
}
