//! Received tracks, and the quality in which they are sent.

use crate::participant::state::{ParticipantState, Subscription};
use starling_media::codec::{Codec, ExtensionIds, Kind, SendSection};
use starling_media::command::{MediaCommand, Preference, VideoLimit};
use starling_media::id::{PeerId, TrackKey};
use starling_media::sdp::SubscribedTrack;
use starling_protocol::livekit as lk;
use starling_room_logic::signal::Message;
use starling_room_logic::{FromEndpoint, TrackFacts, legacy, sync_streams, temporal_layer};
use std::time::Instant;

/// Ended subscriptions whose settings are kept. SDKs do not repeat them when a publisher allows a subscription again.
const ENDED_SUBSCRIPTIONS_KEPT: usize = 64;

impl ParticipantState {
    /// The room subscribes the participant to a track.
    pub(crate) fn subscribe(&mut self, facts: TrackFacts, now: Instant) {
        let track_sid = facts.info.sid.clone();
        let ssrc = self.ids.ssrc();
        let rtx_ssrc = self.ids.ssrc();
        let track = subscribed_track(&facts, ssrc, rtx_ssrc, self.syncs_streams());
        self.add_to_sdp(track);

        let subscription = Subscription {
            preference: self.preference(&facts),
            codec: facts.codec_names().first().cloned().unwrap_or_default(),
            ssrcs: (ssrc, rtx_ssrc),
            facts,
            has_section: false,
            is_unsupported: false,
            wanted: None,
            limit: VideoLimit::NONE,
        };
        self.subscriptions.insert(track_sid.clone(), Box::new(subscription));
        self.send_wanted_quality(&track_sid);
        self.negotiate_soon(now);
    }

    /// Layers or codecs of a subscribed track have changed.
    pub(crate) fn subscribed_track_changed(&mut self, facts: TrackFacts, now: Instant) {
        let track_sid = facts.info.sid.clone();
        let preference = self.preference(&facts);
        let syncs_streams = self.syncs_streams();
        let Some(subscription) = self.subscriptions.get_mut(&track_sid) else {
            self.update_deferred(facts);
            return;
        };

        let codecs_changed = subscription.facts.sent_codecs() != facts.sent_codecs();
        let (ssrc, rtx_ssrc) = subscription.ssrcs;
        subscription.facts = facts;
        subscription.preference = preference;

        let facts = &subscription.facts;
        if !subscription.has_section && !subscription.is_unsupported {
            subscription.codec = facts.codec_names().first().cloned().unwrap_or_default();
        }

        if codecs_changed {
            subscription.is_unsupported = false;
            let track = subscribed_track(facts, ssrc, rtx_ssrc, syncs_streams);
            self.add_to_sdp(track);
            self.negotiate_soon(now);
        }

        self.update_preference(&track_sid);
    }

    /// The room ends a subscription.
    pub(crate) fn unsubscribe(&mut self, track_sid: &str, now: Instant) {
        self.cancel_deferred(track_sid);
        self.retire_settings(track_sid);
        let Some(subscription) = self.subscriptions.remove(track_sid) else { return };
        let track = subscription.facts.key;
        self.senders.remove(&track);

        match &mut self.subscriber {
            Some(subscriber) => subscriber.offerer.unsubscribe(track),
            None => self.answerer.unsubscribe(track),
        }

        if subscription.facts.kind == Kind::Video {
            let message =
                FromEndpoint::RequestQuality { track_sid: track_sid.into(), codec: subscription.codec, quality: None };
            self.room(message);
        }

        self.stop_sending(track);
        self.negotiate_soon(now);
    }

    /// Keeps the settings of an ending subscription for a while, and forgets those of the oldest ended one.
    fn retire_settings(&mut self, track_sid: &str) {
        if !self.settings.contains_key(track_sid) {
            return;
        }

        self.ended_subscriptions.retain(|ended| ended != track_sid);
        self.ended_subscriptions.push_back(track_sid.to_owned());
        if self.ended_subscriptions.len() > ENDED_SUBSCRIPTIONS_KEPT
            && let Some(oldest) = self.ended_subscriptions.pop_front()
            && !self.subscriptions.contains_key(&oldest)
        {
            self.settings.remove(&oldest);
        }
    }

    /// Stops a track's packets before the client has negotiated the end of its section.
    fn stop_sending(&mut self, track: TrackKey) {
        let before = self.sections.1.len();
        self.sections.1.retain(|section| section.track != track);
        if self.sections.1.len() != before {
            let (extensions, sections) = self.sections.clone();
            let peer = self.sending_peer();
            self.media(MediaCommand::SetSenders { peer, extensions, sections });
        }
    }

    /// Whether tracks of one publisher share a stream id, which LiveKit's room setting `syncStreams` requests in the token.
    /// livekit-client finds no tracks by such ids in Firefox, which is the other browser than Safari that resumes after a
    /// migration.
    pub(crate) fn syncs_streams(&self) -> bool {
        let is_requested =
            self.media_settings.sync_streams || self.claims.room_config.as_ref().is_some_and(sync_streams);
        is_requested && (self.supports_migration || self.is_safari || self.sdk != lk::client_info::Sdk::Js as i32)
    }

    pub(crate) fn add_to_sdp(&mut self, track: SubscribedTrack) {
        match &mut self.subscriber {
            Some(subscriber) => subscriber.offerer.subscribe(track),
            None => self.answerer.subscribe(track),
        }
    }

    pub(crate) fn sending_peer(&self) -> PeerId {
        self.subscriber.as_ref().map_or(self.publisher.peer, |subscriber| subscriber.transport.peer)
    }

    /// Sends the media worker the table of senders, and records which subscriptions have a section.
    pub(crate) fn set_senders(&mut self, extensions: ExtensionIds, sections: Vec<SendSection>) {
        let peer = self.sending_peer();
        // Subscriptions may have ended since the offer.
        let live = |section: &SendSection| {
            self.subscriptions.values().any(|subscription| subscription.facts.key == section.track)
        };

        let mut sections: Vec<SendSection> = sections.into_iter().filter(live).collect();
        for section in sections.iter_mut().filter(|section| section.kind == Kind::Video) {
            section.playout_delay = self.media_settings.playout_delay;
            section.strips_trailers = self.must_strip_trailers(section.track);
        }

        self.sections = (extensions, sections.clone());
        self.media(MediaCommand::SetSenders { peer, extensions, sections: sections.clone() });
        let mut has_section = Vec::new();
        for (track_sid, subscription) in &mut self.subscriptions {
            let Some(section) = sections.iter().find(|section| section.track == subscription.facts.key) else {
                subscription.has_section = false;
                continue;
            };

            let names = subscription.facts.codec_names();
            let receivable: Vec<String> =
                section.payloads.iter().map(|payload| payload.codec.name().to_ascii_lowercase()).collect();
            let codec = names.iter().find(|name| receivable.contains(name)).or(receivable.first());
            if let Some(codec) = codec {
                subscription.codec.clone_from(codec);
            }
            if !std::mem::replace(&mut subscription.has_section, true) {
                has_section.push(track_sid.clone());
            }
        }

        self.senders = sections.iter().map(|section| section.track).collect();
        for track_sid in has_section {
            self.room(FromEndpoint::Subscribed { track_sid: track_sid.clone() });
            self.update_preference(&track_sid);
        }
    }

    /// Whether a subscribed track has packet trailers that this client cannot read.
    fn must_strip_trailers(&self, track: TrackKey) -> bool {
        let has_trailers =
            |it: &Subscription| it.facts.key == track && !it.facts.info.packet_trailer_features.is_empty();
        let reads_trailers = self.info.capabilities.contains(&(lk::client_info::Capability::CapPacketTrailer as i32));
        !reads_trailers && self.subscriptions.values().any(|it| has_trailers(it))
    }

    /// Marks tracks whose codecs the client does not support.
    pub(crate) fn refuse_incompatible(&mut self, tracks: &[TrackKey]) {
        let mut is_unsupported = Vec::new();
        for (track_sid, subscription) in &mut self.subscriptions {
            if tracks.contains(&subscription.facts.key) && !subscription.is_unsupported {
                subscription.is_unsupported = true;
                // The client may support a backup codec, if the publisher has announced one.
                if let Some(backup) = subscription.facts.codec_names().get(1) {
                    subscription.codec.clone_from(backup);
                }
                is_unsupported.push(track_sid.clone());
            }
        }

        for track_sid in is_unsupported {
            self.send_wanted_quality(&track_sid);
            let err = lk::SubscriptionError::SeCodecUnsupported as i32;
            self.send(Message::SubscriptionResponse(lk::SubscriptionResponse { track_sid, err }));
        }
    }

    /// Applies the client's current settings to a track.
    pub(crate) fn update_preference(&mut self, track_sid: &str) {
        let Some(facts) = self.subscriptions.get(track_sid).map(|subscription| subscription.facts.clone()) else {
            return;
        };

        let preference = self.preference(&facts);
        if let Some(subscription) = self.subscriptions.get_mut(track_sid) {
            subscription.preference = preference;
        }

        if self.senders.contains(&facts.key) {
            let peer = self.sending_peer();
            self.media(MediaCommand::SetPreference { peer, track: facts.key, preference });
        }
        self.send_wanted_quality(track_sid);
    }

    /// Requests no more of a track than load shedding lets the client receive, so that the publisher can stop the other layers.
    pub(crate) fn limit_video(&mut self, track: TrackKey, limit: VideoLimit) {
        let Some(subscription) = self.subscriptions.values_mut().find(|it| it.facts.key == track) else { return };
        let before = std::mem::replace(&mut subscription.limit, limit).layers;
        if before == limit.layers {
            return;
        }

        let is_reduced = limit.layers < before && limit.layers <= subscription.preference.spatial_max;
        let track_sid = subscription.facts.info.sid.clone();
        self.send_wanted_quality(&track_sid);
        if is_reduced {
            self.room(FromEndpoint::VideoShed { track_sid });
        }
    }

    fn send_wanted_quality(&mut self, track_sid: &str) {
        let Some(subscription) = self.subscriptions.get_mut(track_sid) else { return };
        if subscription.facts.kind != Kind::Video {
            return;
        }

        let allowed = subscription.limit.apply(subscription.preference);
        let quality = allowed.enabled.then_some(allowed.spatial_max);
        let want = (subscription.codec.clone(), quality);
        if subscription.wanted.as_ref() != Some(&want) {
            subscription.wanted = Some(want.clone());
            let message = FromEndpoint::RequestQuality { track_sid: track_sid.into(), codec: want.0, quality };
            self.room(message);
        }
    }

    /// The layers, frame rate and priority that follow from the client's settings.
    fn preference(&self, facts: &TrackFacts) -> Preference {
        let is_screen = facts.info.source == lk::TrackSource::ScreenShare as i32;
        let Some(settings) = self.settings.get(&facts.info.sid) else {
            let is_provisional = self.adaptive_stream && facts.kind == Kind::Video;
            let spatial_max = if is_provisional { 0 } else { 2 };
            return Preference { spatial_max, is_screen, is_provisional, ..Preference::default() };
        };

        let spatial_max = if settings.width > 0 && settings.height > 0 {
            facts.layer_for_size(settings.width, settings.height)
        } else {
            u8::try_from(settings.quality.clamp(0, 2)).unwrap_or(2)
        };

        Preference {
            enabled: !settings.disabled && settings.quality != lk::VideoQuality::Off as i32,
            spatial_max,
            temporal_max: temporal_layer(settings.fps),
            priority: settings.priority,
            is_screen,
            is_provisional: false,
        }
    }
}

pub(crate) fn subscribed_track(facts: &TrackFacts, ssrc: u32, rtx_ssrc: u32, sync_streams: bool) -> SubscribedTrack {
    let stereo = legacy::is_stereo(&facts.info);
    let codecs = facts.sent_codecs();
    let is_other = |other: &Codec| facts.kind == Kind::Video && codecs.iter().all(|(codec, _)| codec != other);
    let other_codecs =
        [Codec::Vp8, Codec::H264, Codec::Vp9, Codec::Av1, Codec::H265].into_iter().filter(is_other).collect();

    SubscribedTrack {
        track: facts.key,
        track_sid: facts.info.sid.clone(),
        stream_id: facts.stream_id(sync_streams),
        kind: facts.kind,
        codecs,
        other_codecs,
        ssrc,
        rtx_ssrc,
        stereo,
        may_build_red: facts.kind == Kind::Audio && !facts.is_encrypted(),
    }
}
