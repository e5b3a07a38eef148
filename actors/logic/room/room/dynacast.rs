//! Dynacast: publishers send only the video qualities that subscribers need. Higher qualities are requested at once,
//! lower ones after a delay.

use crate::endpoint::message::ToEndpoint;
use crate::legacy;
use crate::room::RoomState;
use crate::signal::Message;
use crate::state::dynacast::Wanted;
use crate::state::member::{Member, RoomTrack};
use starling_media_types::codec::Kind;
use starling_protocol::livekit as lk;
use std::time::Instant;

impl RoomTrack {
    /// The last requested qualities, for a publisher that resumes.
    pub(crate) fn wanted_update(&self, track_sid: &str) -> Option<Message> {
        let sent = self.dynacast.sent.as_ref()?;
        if self.facts.kind != Kind::Video {
            return None;
        }
        Some(quality_update(track_sid, &self.facts.codec_names(), sent))
    }
}

impl RoomState {
    /// Changes the quality that a subscriber needs of a video track.
    pub(crate) fn request_quality(
        &mut self,
        sid: &str,
        track_sid: &str,
        codec: String,
        quality: Option<u8>,
        now: Instant,
    ) {
        let Some(owner) = self.members.publisher_of(track_sid).cloned() else { return };
        let Some(track) = self
            .members
            .get_mut(&owner)
            .and_then(|member| member.track_mut(track_sid))
            .filter(|track| track.facts.kind == Kind::Video)
        else {
            return;
        };

        if track.dynacast.set(sid, quality.map(|quality| (codec, quality)), now) {
            let wanted = track.dynacast.raise(now);
            let message = quality_update(track_sid, &track.facts.codec_names(), &wanted);

            self.to(&owner, ToEndpoint::Signal(message));
        }
    }

    /// Sends the pending reduction of a track at once.
    pub(super) fn lower_quality_now(&mut self, track_sid: &str, now: Instant) {
        let Some(owner) = self.members.publisher_of(track_sid).cloned() else { return };
        if let Some(track) = self.members.get_mut(&owner).and_then(|member| member.track_mut(track_sid)) {
            track.dynacast.skip_delay(now);
        }
        self.lower_qualities(&owner, now);
    }

    /// Removes the requests of a subscriber that left.
    pub(crate) fn remove_quality_requests(&mut self, sid: &str, now: Instant) {
        let tracks = self.members.publishers().flat_map(Member::tracks);
        let requested = tracks.filter(|(_, track)| track.dynacast.has_request(sid));
        for track_sid in requested.map(|(track_sid, _)| track_sid.clone()).collect::<Vec<_>>() {
            self.request_quality(sid, &track_sid, String::new(), None, now);
        }
    }

    /// Sends a publisher the reductions whose delay has passed.
    pub(super) fn lower_qualities(&mut self, sid: &str, now: Instant) {
        let Some(member) = self.members.get_mut(sid) else { return };
        let lowered = member.tracks_mut().filter_map(|track| {
            let wanted = track.dynacast.lower(now)?;
            if track.facts.kind != Kind::Video {
                return None;
            }
            Some(quality_update(&track.facts.info.sid, &track.facts.codec_names(), &wanted))
        });

        for message in lowered.collect::<Vec<_>>() {
            self.to(sid, ToEndpoint::Signal(message));
        }
    }
}

fn qualities(highest: Option<u8>) -> Vec<lk::SubscribedQuality> {
    let all = [lk::VideoQuality::Low, lk::VideoQuality::Medium, lk::VideoQuality::High];
    all.into_iter()
        .map(|quality| lk::SubscribedQuality {
            quality: quality as i32,
            enabled: highest.is_some_and(|highest| quality as i32 <= i32::from(highest)),
        })
        .collect()
}

fn quality_update(track_sid: &str, codecs: &[String], wanted: &Wanted) -> Message {
    let mut names: Vec<&String> = codecs.iter().collect();
    names.extend(wanted.keys().filter(|codec| !codecs.contains(codec)));
    let first = names.first().and_then(|codec| wanted.get(*codec)).copied();
    let codec = |name: &&String| lk::SubscribedCodec {
        codec: (*name).clone(),
        qualities: qualities(wanted.get(*name).copied()),
    };
    let codecs = names.iter().map(codec).collect();
    Message::SubscribedQualityUpdate(legacy::quality_update(track_sid, qualities(first), codecs))
}
