//! Published tracks: announced by AddTrack, bound to media sections by SDP, and then announced to the room.

use crate::participant::description::{
    codecs_of, layer_mode, layers_of_section, mime_of, published_track, record_codec, record_section, set_ssrc,
    track_info,
};
use crate::participant::state::client_return::ClientReturn;
use crate::participant::state::{OwnTrack, ParticipantState};
use starling_media::codec::{Codec, Kind, ReceiveSection};
use starling_media::command::MediaCommand;
use starling_media::id::TrackKey;
use starling_media::sdp::Negotiated;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::request_response::{Reason, Request};
use starling_room_logic::signal::Message;
use starling_room_logic::{
    FromEndpoint, SessionLimit, TrackFacts, TrackLabel, legacy, permission, replace_disabled_codecs,
};
use std::collections::BTreeMap;
use std::time::Instant;

/// Tracks of one client that wait for their media section, as many as in LiveKit. Further ones are refused with LIMIT_EXCEEDED.
pub(crate) const PENDING_TRACKS_MAX: usize = 20;
/// Layers, codecs or features in one AddTrack. Further ones are cut off.
pub(crate) const TRACK_LIST_MAX: usize = 8;
/// Bytes of a cid or track name. Longer ones are refused.
pub(crate) const TRACK_NAME_BYTES_MAX: usize = 1_024;

impl ParticipantState {
    /// The client announces a track, or another codec of one.
    pub(crate) fn add_track(&mut self, mut request: lk::AddTrackRequest, now: Instant) {
        if let Some((reason, text)) = self.refusal_of(&request) {
            self.refuse(reason, text, Some(Request::AddTrack(request)));
            return;
        }
        if let Some((limit, text)) = self.limit_exceeded_by(&request) {
            self.refuse_at_limit(limit, &text, Some(Request::AddTrack(request)));
            return;
        }
        if !request.sid.is_empty() {
            self.add_codec(&request, now);
            return;
        }

        replace_disabled_codecs(&mut request, &self.disabled_codecs.publishable(&self.config.codecs));
        let known = self.tracks.iter().find(|(_, track)| track.request.cid == request.cid);
        match known {
            // A resumed client repeats its request, because the answer was lost.
            Some((_, track)) if track.sections.is_empty() && track.request == request => {
                let info = track.info.clone();
                self.send(Message::TrackPublished(lk::TrackPublishedResponse { cid: request.cid, track: Some(info) }));
            }
            Some(_) => {
                self.queued_tracks.push_back(request.clone());
                self.refuse(Reason::Queued, "a track with this cid is published", Some(Request::AddTrack(request)));
            }
            None => self.publish(request, now),
        }
    }

    /// Why the participant may not publish a track, or `None`.
    pub(crate) fn refusal_of(&self, request: &lk::AddTrackRequest) -> Option<(Reason, &'static str)> {
        let kind = lk::TrackType::try_from(request.r#type);
        if !matches!(kind, Ok(lk::TrackType::Audio | lk::TrackType::Video)) {
            Some((Reason::UnsupportedType, "track type is neither audio nor video"))
        } else if !permission::may_publish(&self.permission, request.source) {
            Some((Reason::NotAllowed, "does not have permission to publish this source"))
        } else if !permission::fits_type(request.source, request.r#type) {
            Some((Reason::InvalidRequest, "track source does not match the track's type"))
        } else if request.sid.is_empty() && self.is_locked(request) {
            Some((Reason::NotAllowed, "a host has locked this source"))
        } else if request.sid.is_empty() && permission::lacks_encryption(&self.info, request.encryption) {
            Some((Reason::NotAllowed, "the meeting is end-to-end encrypted, but this track is not"))
        } else {
            None
        }
    }

    /// The limit that a track would exceed, with a text that names it.
    pub(crate) fn limit_exceeded_by(&self, request: &lk::AddTrackRequest) -> Option<(SessionLimit, String)> {
        let pending = self.tracks.values().filter(|track| track.sections.is_empty() && !track.announced).count();
        let limit = self.config.limits.get().tracks_per_participant;
        if let Some((what, bytes)) = oversized_name(request) {
            let text = format!("track {what} of {bytes} bytes exceeds the limit of {TRACK_NAME_BYTES_MAX}");
            Some((SessionLimit::TrackName, text))
        } else if pending + self.queued_tracks.len() >= PENDING_TRACKS_MAX {
            let text = format!("{PENDING_TRACKS_MAX} tracks are pending, which is the limit");
            Some((SessionLimit::PendingTracks, text))
        } else if request.sid.is_empty() && limit > 0 && self.tracks.len() >= limit {
            let text = format!("{limit} tracks are published, which is the limit of a participant");
            Some((SessionLimit::PublishedTracks, text))
        } else {
            None
        }
    }

    fn publish(&mut self, mut request: lk::AddTrackRequest, now: Instant) {
        truncate(&mut request);
        let kind = if request.r#type == lk::TrackType::Video as i32 { Kind::Video } else { Kind::Audio };
        let key = self.numbers.track();
        let sid = self.ids.track_sid(
            lk::TrackType::try_from(request.r#type).unwrap_or_default(),
            lk::TrackSource::try_from(request.source).unwrap_or_default(),
        );
        let info = track_info(&sid, &request);
        let published = published_track(key, kind, &request, &info);

        self.answerer.publish(published.clone());
        let sections = BTreeMap::new();
        let layers = BTreeMap::new();
        let cid = request.cid.clone();

        let track = OwnTrack {
            key,
            request,
            published,
            info: info.clone(),
            sections,
            announced: false,
            layers,
            codecs: Vec::new(),
        };
        self.tracks.insert(sid.clone(), track);
        self.send(Message::TrackPublished(lk::TrackPublishedResponse { cid, track: Some(info) }));
        self.inherit_mute(&sid, now);
        self.mute_forbidden_tracks(now);
        self.apply_late_publish(now);
    }

    /// Adds a backup codec to a published track.
    fn add_codec(&mut self, request: &lk::AddTrackRequest, now: Instant) {
        let Some(track) = self.tracks.get_mut(&request.sid) else {
            self.refuse(Reason::NotFound, "no such track", Some(Request::AddTrack(request.clone())));
            return;
        };

        for codec in request.simulcast_codecs.iter().take(TRACK_LIST_MAX) {
            let mime_type = mime_of(&codec.codec, track.published.kind);
            let mut layers = if codec.layers.is_empty() { request.layers.clone() } else { codec.layers.clone() };
            layers.truncate(TRACK_LIST_MAX);

            let video_layer_mode = layer_mode(codec, track.published.kind, &layers);
            let count = track.info.codecs.len();
            let known = track.info.codecs.iter_mut().find(|known| known.mime_type.eq_ignore_ascii_case(&mime_type));
            match known {
                Some(known) => {
                    known.cid.clone_from(&codec.cid);
                    known.video_layer_mode = video_layer_mode;
                    if !layers.is_empty() {
                        known.layers = layers;
                    }
                }
                None if count < TRACK_LIST_MAX => {
                    track.info.codecs.push(lk::SimulcastCodecInfo {
                        mime_type,
                        cid: codec.cid.clone(),
                        layers,
                        video_layer_mode,
                        ..Default::default()
                    });
                }
                None => {}
            }

            if let Some(parsed) = Codec::parse(&codec.codec) {
                track.published.codec_cids.retain(|(known, _)| *known != parsed);
                track.published.codec_cids.push((parsed, codec.cid.clone()));
            }
        }

        let published = track.published.clone();
        let info = track.info.clone();
        self.answerer.publish(published);
        self.send(Message::TrackPublished(lk::TrackPublishedResponse { cid: request.cid.clone(), track: Some(info) }));
        self.announce_track(&request.sid, now);
        self.apply_late_publish(now);
    }

    /// If the offer arrived before its AddTrack, its section is bound to the track now.
    fn apply_late_publish(&mut self, now: Instant) {
        if let Some(negotiated) = self.answerer.current() {
            let known: usize = self.tracks.values().map(|track| track.sections.len()).sum();
            if negotiated.published.len() > known {
                self.set_receivers(&negotiated, now);
            }
        }
    }

    /// Sends the media worker the table of receivers, and records the sections of each track.
    pub(crate) fn set_receivers(&mut self, negotiated: &Negotiated, now: Instant) {
        self.media(MediaCommand::SetReceivers {
            peer: self.publisher.peer,
            extensions: negotiated.extensions,
            sections: self.with_known_ssrcs(negotiated.receivers.clone()),
        });

        // A track that was announced at the former host, but is not in the client's first offer here, has ended.
        let is_first_offer = self.client_return.as_mut().is_some_and(ClientReturn::take_first_offer);
        let mut changed = Vec::new();
        let mut ended = Vec::new();
        for (sid, track) in &mut self.tracks {
            let before = std::mem::take(&mut track.sections);
            let key = track.key;
            for section in negotiated.published.iter().filter(|section| section.track == key) {
                let payloads = negotiated.receivers.iter().find(|receiver| receiver.mid == section.mid);
                let fmtp = |codec: Codec| {
                    let payload = payloads?.payloads.iter().find(|payload| payload.codec == codec)?;
                    Some(payload.fmtp.clone())
                };
                let codecs = section.codecs.iter().map(|codec| (*codec, fmtp(*codec).unwrap_or_default()));
                track.sections.insert(section.mid.clone(), codecs.collect());
                record_section(track, &section.mid, &section.sdp_cid, &section.codecs, &section.rids);
            }

            let was_promised = is_first_offer && track.announced;
            if track.sections.is_empty() && (!before.is_empty() || was_promised) {
                ended.push(sid.clone());
            } else if track.sections != before {
                changed.push((sid.clone(), before.is_empty()));
            }
        }

        for sid in ended {
            self.unpublish(&sid);
        }

        for (sid, is_new) in changed {
            let muted = self.tracks.get(&sid).filter(|track| track.info.muted && is_new).map(|track| track.key);
            if let Some(track) = muted {
                self.media(MediaCommand::SetMuted { peer: self.publisher.peer, track, muted: true });
            }
            self.announce_track(&sid, now);
        }

        let queued = std::mem::take(&mut self.queued_tracks);
        for request in queued {
            if self.tracks.values().any(|track| track.request.cid == request.cid) {
                self.queued_tracks.push_back(request);
            } else {
                self.add_track(request, now);
            }
        }
    }

    /// Adds the SSRCs that simulcast layers had on an earlier connection. They are in no SDP, and libwebrtc stops sending MID and RID once
    /// an SSRC has been reported, so that a new peer could not bind its packets.
    fn with_known_ssrcs(&self, mut sections: Vec<ReceiveSection>) -> Vec<ReceiveSection> {
        for section in sections.iter_mut().filter(|section| !section.rids.is_empty() && section.ssrcs.is_empty()) {
            let Some(track) = self.tracks.values().find(|track| track.key == section.track) else { continue };
            let layers = layers_of_section(&track.info, &section.mid);
            let ssrc_of = |rid: &String| layers.iter().find(|layer| layer.rid == *rid).map_or(0, |layer| layer.ssrc);
            if section.rids.iter().any(|rid| ssrc_of(rid) != 0) {
                section.ssrcs = section.rids.iter().map(|rid| (ssrc_of(rid), None)).collect();
            }
        }
        sections
    }

    /// Sends the media worker the receivers of the last negotiation, for the current tracks and their SSRCs.
    pub(crate) fn repeat_receivers(&mut self) {
        if let Some(current) = self.answerer.current() {
            self.media(MediaCommand::SetReceivers {
                peer: self.publisher.peer,
                extensions: current.extensions,
                sections: self.with_known_ssrcs(current.receivers),
            });
        }
    }

    /// Ends a track: its section has ended, or the participant may not publish it any more.
    pub(crate) fn unpublish(&mut self, track_sid: &str) {
        let Some(track) = self.tracks.remove(track_sid) else { return };
        self.unconfirmed_mutes.remove(&TrackLabel::of(&track.info));
        self.answerer.unpublish(track.key);
        self.repeat_receivers();
        if track.announced {
            self.room(FromEndpoint::TrackUnpublished { track_sid: track_sid.into() });
        }
    }

    /// The first packet of a layer has arrived.
    pub(crate) fn layer_started(&mut self, key: TrackKey, codec: Codec, layer: u8, ssrc: u32, now: Instant) {
        let Some((sid, track)) = self.tracks.iter_mut().find(|(_, track)| track.key == key) else { return };
        let mime = codec.mime();
        let before = track.announced.then(|| track.info.clone());
        record_codec(track, codec);
        track.layers.insert(layer, ssrc);
        track.announced = true;

        let of_codec = track.info.codecs.iter_mut().find(|known| known.mime_type.eq_ignore_ascii_case(&mime));
        if let Some(known) = of_codec {
            set_ssrc(&mut known.layers, layer, ssrc);
        }
        if track.info.mime_type == mime {
            set_ssrc(legacy::layers_mut(&mut track.info), layer, ssrc);
        }

        let sid = sid.clone();
        let has_changed = before.as_ref() != Some(&track.info);
        self.repeat_early_mute(&sid, now);

        if has_changed {
            self.announce_track(&sid, now);
        }
    }

    /// Announces the tracks that were negotiated before the publisher's connection was established.
    pub(crate) fn announce_negotiated_tracks(&mut self, now: Instant) {
        let waiting: Vec<String> =
            self.tracks.iter().filter(|(_, track)| !track.announced).map(|(sid, _)| sid.clone()).collect();
        for sid in waiting {
            self.announce_track(&sid, now);
        }
    }

    /// Sends the room the track's current description, unless the track still waits for its section, its connection or its
    /// first packet.
    pub(crate) fn announce_track(&mut self, track_sid: &str, now: Instant) {
        let unix_micro = self.calendar.unix_ms(now).saturating_mul(1_000);
        let publisher_sid = self.sid.clone();
        let Some(track) = self.tracks.get_mut(track_sid) else { return };

        track.announced |= self.publisher.connected && !track.sections.is_empty() && !awaits_packet(track, self.sdk);
        if !track.announced {
            return;
        }

        let ticks = match &track.info.version {
            Some(version) if version.unix_micro == unix_micro => version.ticks + 1,
            _ => 0,
        };
        track.info.version = Some(lk::TimedVersion { unix_micro, ticks });

        let facts = TrackFacts {
            key: track.key,
            kind: track.published.kind,
            publisher_sid,
            info: track.info.clone(),
            codecs: codecs_of(track),
        };
        self.room(FromEndpoint::TrackChanged(Box::new(facts)));
    }

    pub(crate) fn update_audio_track(&mut self, mut request: lk::UpdateLocalAudioTrack, now: Instant) {
        request.features.truncate(TRACK_LIST_MAX);
        match self.tracks.get_mut(&request.track_sid) {
            Some(track) => {
                legacy::set_features(&mut track.info, request.features);
                self.announce_track(&request.track_sid, now);
            }
            None => self.refuse(Reason::NotFound, "no such track", Some(Request::UpdateAudioTrack(request))),
        }
    }

    pub(crate) fn update_video_track(&mut self, request: lk::UpdateLocalVideoTrack, now: Instant) {
        match self.tracks.get_mut(&request.track_sid) {
            Some(track) => {
                track.info.width = request.width;
                track.info.height = request.height;
                self.announce_track(&request.track_sid, now);
            }
            None => self.refuse(Reason::NotFound, "no such track", Some(Request::UpdateVideoTrack(request))),
        }
    }
}

/// Whether a negotiated track is announced only with its first packet. As in LiveKit, this applies to simulcast, whose streams are
/// unknown until then, and to video of Go's SDK, which may send any negotiated codec. A muted track may never send a packet.
fn awaits_packet(track: &OwnTrack, sdk: i32) -> bool {
    let has_rids = legacy::layers(&track.info).iter().any(|layer| !layer.rid.is_empty());
    let is_go = sdk == lk::client_info::Sdk::Go as i32;
    track.published.kind == Kind::Video && !track.info.muted && (has_rids || is_go)
}

/// Cuts off list entries beyond `TRACK_LIST_MAX`.
pub(crate) fn truncate(request: &mut lk::AddTrackRequest) {
    request.layers.truncate(TRACK_LIST_MAX);
    request.simulcast_codecs.truncate(TRACK_LIST_MAX);
    for codec in &mut request.simulcast_codecs {
        codec.layers.truncate(TRACK_LIST_MAX);
    }
    request.audio_features.truncate(TRACK_LIST_MAX);
}

/// The first name beyond `TRACK_NAME_BYTES_MAX`, and its bytes.
fn oversized_name(request: &lk::AddTrackRequest) -> Option<(&'static str, usize)> {
    let codec_cids = request.simulcast_codecs.iter().map(|codec| ("codec cid", codec.cid.len()));
    let names = [("cid", request.cid.len()), ("name", request.name.len()), ("stream", request.stream.len())];
    names.into_iter().chain(codec_cids).find(|(_, bytes)| *bytes > TRACK_NAME_BYTES_MAX)
}
