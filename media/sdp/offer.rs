//! Negotiation of the v0 subscriber connection, on which the server makes the offers.

use crate::codec::{ExtensionIds, Kind, Payload, RemoteTransport, SendSection};
use crate::id::TrackKey;
use crate::sdp::answer::MAX_TRACKS;
use crate::sdp::codec_selection::{self, UsablePayload};
use crate::sdp::local_description::{
    LocalBody, LocalPayload, LocalSection, LocalSource, SessionHeader, session_id, token, write_description,
};
use crate::sdp::parse::{MAX_SECTIONS, parse};
use crate::sdp::remote_description::{Description, Direction, Media, Section};
use crate::sdp::{
    CodecPolicy, LocalTransport, Negotiated, SdpError, SubscribedTrack, extensions, import, offered_payloads,
    previous_description,
};
use std::collections::BTreeMap;

/// One section of the server's offers. Sections are never removed and keep their kind.
#[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize)]
struct OfferedSection {
    mid: String,
    media: Media,
    track: Option<SubscribedTrack>,
    /// Payload types of the last offer.
    payloads: Vec<LocalPayload>,
    /// The section must be `inactive` in one answered offer before it carries another track: browsers raise no `track`
    /// event if a section changes from one track to another. Set once an offer sends here.
    #[serde(rename = "busy")]
    needs_inactive: bool,
    /// The last offer sends in this section.
    #[serde(rename = "said")]
    offered_sending: bool,
    /// The last offer contains the current track.
    #[serde(rename = "carried")]
    offered_track: bool,
    /// Payload types that the client has accepted for the current track.
    #[serde(rename = "answered")]
    accepted: Vec<Payload>,
    /// The client has rejected the section (port 0), which is final.
    #[serde(rename = "dead")]
    rejected: bool,
    /// The section has carried another track before.
    #[serde(rename = "used_before")]
    reused: bool,
    /// The section's track in the offer before a resume, with its stream id.
    #[serde(rename = "kept_for")]
    previous_track: Option<(TrackKey, String)>,
}

/// Negotiation state of the v0 subscriber connection, on which the server makes the offers.
#[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct Offerer {
    #[serde(skip)]
    policy: CodecPolicy,
    sections: Vec<OfferedSection>,
    /// Subscriptions without a section, oldest first.
    waiting: Vec<SubscribedTrack>,
    /// Subscriptions that the client has rejected.
    refused: Vec<SubscribedTrack>,
    remote: Option<RemoteTransport>,
    /// The last offer has no answer yet.
    outstanding: bool,
    /// Another offer is needed.
    changed: bool,
    /// The next offer is the first one after a resume: the client still has an offer of the previous server.
    resumed: bool,
    session_id: Option<u64>,
    version: u64,
    /// See [`Self::avoid_section_reuse`].
    #[serde(default)]
    avoids_section_reuse: bool,
}

impl Offerer {
    /// Creates the state for a new connection. The first offer has a data section and all tracks that are subscribed by
    /// then.
    #[must_use]
    pub fn new(policy: CodecPolicy) -> Self {
        Self { policy, version: 1, ..Self::default() }
    }

    /// Gives each track a section of its own until the connection has [`MAX_SECTIONS`]. Safari loses tracks in sections that
    /// have carried another track, if the page uses insertable streams.
    #[must_use]
    pub const fn avoid_section_reuse(mut self, is_avoided: bool) -> Self {
        self.avoids_section_reuse = is_avoided;
        self
    }

    /// Continues from the last offer that another server made this client. The client returns it when it resumes.
    ///
    /// The next offer keeps the sections with their mids, payload types and extension ids. Tracks that are subscribed
    /// by then, also before this call, keep their section and msid. Other sections become inactive and free. `tracks`
    /// finds a track by its sid.
    ///
    /// # Errors
    ///
    /// [`SdpError`] if the text is not an offer of a Starling server, or if this value has made an offer already. The
    /// state does not change.
    pub fn resume(&mut self, last_offer: &str, tracks: &dyn Fn(&str) -> Option<TrackKey>) -> Result<(), SdpError> {
        if !self.sections.is_empty() {
            return Err(SdpError::Mismatch { reason: "an offer has already been made" });
        }

        let read = previous_description::read(last_offer, tracks)?;
        for (index, (section, _)) in read.iter().enumerate() {
            let is_ours = section.mid == index.to_string() || (section.rejected && section.mid.is_empty());
            if !is_ours || section.media == Media::Other || (section.media == Media::Application) != (index == 0) {
                return Err(SdpError::Mismatch { reason: "the previous offer was not made by a Starling server" });
            }
        }

        let sections = read.into_iter().enumerate();
        self.sections =
            sections.map(|(index, (old, track))| OfferedSection::resumed(index, &old, track, &self.policy)).collect();
        self.resumed = true;
        self.changed = true;
        Ok(())
    }

    /// Continues a negotiation that another node has exported. `tracks` maps that node's track keys to those of this
    /// node; tracks without a key are removed.
    ///
    /// # Errors
    ///
    /// [`SdpError::TooMany`] if a list exceeds its limit.
    pub fn import(
        mut self,
        policy: CodecPolicy,
        tracks: &dyn Fn(TrackKey) -> Option<TrackKey>,
    ) -> Result<Self, SdpError> {
        import::check(&[
            ("sections", self.sections.len(), MAX_SECTIONS),
            ("waiting subscriptions", self.waiting.len(), MAX_TRACKS),
            ("refused subscriptions", self.refused.len(), MAX_TRACKS),
            ("versions", usize::try_from(self.version).unwrap_or(usize::MAX), import::MAX_VERSION),
        ])?;

        self.policy = policy;
        self.waiting.retain_mut(|known| import::renumber(&mut known.track, tracks));
        self.refused.retain_mut(|known| import::renumber(&mut known.track, tracks));

        for section in &mut self.sections {
            if section.track.take_if(|known| !import::renumber(&mut known.track, tracks)).is_some() {
                section.accepted.clear();
                section.reused |= section.offered_track;
                section.offered_track = false;
                self.changed = true;
            }
            section.previous_track.take_if(|(track, _)| !import::renumber(track, tracks));
        }

        Ok(self)
    }

    /// Adds a subscription. One with the same [`TrackKey`] is replaced and keeps its section and stream id. If
    /// [`MAX_TRACKS`] subscriptions wait for a section, it is ignored.
    pub fn subscribe(&mut self, track: SubscribedTrack) {
        self.refused.retain(|known| known.track != track.track);
        if offered_payloads::for_track(&track, &self.policy).is_empty() {
            self.unsubscribe(track.track);
            self.refused.push(track);
            return;
        }

        let held = self.sections.iter_mut().filter_map(|section| section.track.as_mut());
        if let Some(known) = held.chain(&mut self.waiting).find(|known| known.track == track.track) {
            known.replace_with(track);
        } else if self.waiting.len() < MAX_TRACKS {
            self.waiting.push(track);
        }

        self.changed = true;
    }

    /// Removes a subscription. Its section becomes inactive, and is used again for the same kind of media.
    pub fn unsubscribe(&mut self, track: TrackKey) {
        self.waiting.retain(|known| known.track != track);
        self.refused.retain(|known| known.track != track);
        for section in &mut self.sections {
            if section.track.take_if(|known| known.track == track).is_some() {
                section.accepted.clear();
                section.reused |= section.offered_track;
                section.offered_track = false;
                self.changed = true;
            }
        }
    }

    /// Requests an offer even if nothing has changed: the first offer, or an ICE restart.
    pub const fn request_offer(&mut self) {
        self.changed = true;
    }

    /// Allows a new offer although the last one has no answer. After a resume, one of the two messages may be lost.
    pub const fn forget_unanswered_offer(&mut self) {
        self.changed = self.changed || self.outstanding;
        self.outstanding = false;
    }

    /// Subscriptions that the client has rejected because it supports none of their codecs.
    #[must_use]
    pub fn incompatible(&self) -> Vec<TrackKey> {
        self.refused.iter().map(|track| track.track).collect()
    }

    /// Creates the next offer. `None` if the last one has no answer yet, or if nothing has changed.
    pub fn create_offer(&mut self, local: &LocalTransport) -> Option<String> {
        if self.outstanding || !self.changed {
            return None;
        }

        if self.sections.is_empty() {
            self.sections.push(OfferedSection::new(0, Media::Application));
        }

        let waiting = std::mem::take(&mut self.waiting);
        for track in waiting {
            self.assign(track);
        }

        let sections: Vec<LocalSection> = self.sections.iter_mut().map(|s| s.compose(&self.policy)).collect();
        self.resumed = false;
        self.changed = false;
        self.outstanding = true;
        self.version += 1;

        let head = SessionHeader {
            local,
            setup: "actpass",
            session_id: *self.session_id.get_or_insert_with(|| session_id(&local.ice.ufrag)),
            version: self.version,
            allow_mixed: true,
            bundle: true,
        };
        Some(write_description(&head, &sections))
    }

    fn assign(&mut self, mut track: SubscribedTrack) {
        let media = Media::of(track.kind);
        let count = self.sections.len();
        let resumed = self.resumed;
        if let Some(section) = self.sections.iter_mut().find(|section| section.can_restore(&track, resumed)) {
            section.accepted.clear();
            if resumed && let Some((_, stream)) = &section.previous_track {
                track.keep_stream_id(stream);
                section.reused = *stream != token(&track.stream_id);
            }
            section.track = Some(track);
            return;
        }

        let may_reuse = !self.avoids_section_reuse || count >= MAX_SECTIONS;
        let is_free = |section: &&mut OfferedSection| section.is_free(media) && (may_reuse || !section.reused);
        let section = match self.sections.iter_mut().find(is_free) {
            Some(section) => section,
            None if count < MAX_SECTIONS => {
                self.sections.push(OfferedSection::new(count, media));
                &mut self.sections[count]
            }
            None => {
                self.waiting.push(track);
                return;
            }
        };
        section.accepted.clear();
        section.track = Some(track);
    }

    /// Whether subscriptions wait because the connection has [`MAX_SECTIONS`].
    #[must_use]
    pub const fn lacks_sections(&self) -> bool {
        !self.waiting.is_empty() && self.sections.len() >= MAX_SECTIONS
    }

    /// Returns `SessionDescription.mid_to_track_id` of the last offer: the track sid in each section. Clients need it
    /// where a section is used again, because the browser's track keeps its old id.
    #[must_use]
    pub fn mid_to_track_id(&self) -> BTreeMap<String, String> {
        let carried = self.sections.iter().filter(|section| section.offered_track);
        carried.filter_map(|section| Some((section.mid.clone(), section.track.as_ref()?.track_sid.clone()))).collect()
    }

    /// Applies the answer to the last offer.
    ///
    /// # Errors
    ///
    /// [`SdpError`]; the offer remains without an answer.
    pub fn apply_answer(&mut self, sdp: &str) -> Result<Negotiated, SdpError> {
        if !self.outstanding {
            return Err(SdpError::Mismatch { reason: "no offer awaits an answer" });
        }

        let answer = parse(sdp)?;
        if answer.sections.len() != self.sections.len() {
            return Err(SdpError::Mismatch { reason: "the number of sections differs" });
        }

        for (theirs, ours) in answer.sections.iter().zip(&self.sections) {
            if theirs.media != ours.media {
                return Err(SdpError::Mismatch { reason: "the media type of a section differs" });
            }
            if theirs.mid != ours.mid && !(theirs.rejected && theirs.mid.is_empty()) {
                return Err(SdpError::Mismatch { reason: "the a=mid of a section differs" });
            }
        }

        let remote = answer.remote()?;
        let ice_restart = self.remote.as_ref().is_some_and(|before| before.ice != remote.ice);
        self.outstanding = false;
        for index in 0..self.sections.len() {
            self.apply_section(&answer, index);
        }

        // Sections that have become free can carry waiting subscriptions in the next offer.
        let free = |kind| self.sections.iter().any(|section| section.is_free(Media::of(kind)));
        self.changed |= self.waiting.iter().any(|track| free(track.kind));
        self.remote = Some(remote.clone());
        Ok(self.negotiated(&answer, remote, ice_restart))
    }

    fn apply_section(&mut self, answer: &Description, index: usize) {
        let theirs = &answer.sections[index];
        let ours = &mut self.sections[index];
        let refused = theirs.rejected || (theirs.media.kind().is_some() && !answer.bundled(index));
        ours.needs_inactive = ours.offered_sending;
        ours.rejected |= refused;

        if !ours.offered_track {
            return;
        }

        ours.accepted.clear();
        if !refused && theirs.direction.receives() {
            let usable = codec_selection::usable(theirs, &self.policy);
            for payload in ours.payloads.iter().filter_map(|offered| answered_payload(offered, &usable)) {
                // Of several H264 formats, the first is the nearest to the publisher's.
                if !ours.accepted.iter().any(|known| known.codec == payload.codec) {
                    ours.accepted.push(payload);
                }
            }
        }

        let accepted = ours.accepted.iter().map(|payload| payload.codec);
        if !ours.track.as_ref().is_some_and(|track| track.is_receivable(accepted)) {
            ours.accepted.clear();
            // The client cannot decode the track, or has rejected it: do not offer it again.
            self.refused.extend(ours.track.take());
            ours.offered_track = false;
            self.changed |= !refused;
        }
    }

    fn negotiated(&self, answer: &Description, remote: RemoteTransport, ice_restart: bool) -> Negotiated {
        let live = |index: usize| self.sections.get(index).is_some_and(|section| !section.rejected);
        let placed =
            || self.sections.iter().filter(|s| !s.accepted.is_empty()).filter_map(|s| Some((s, s.track.as_ref()?)));
        let waiting = |kind| {
            let count = self.waiting.iter().filter(|track| track.kind == kind).count();
            u32::try_from(count).unwrap_or(u32::MAX)
        };

        Negotiated {
            remote,
            ice_restart,
            extensions: offered_ids(extensions::bundle_map(answer, live)),
            receivers: Vec::new(),
            senders: placed().map(|(section, track)| sender(section, track)).collect(),
            published: Vec::new(),
            mid_to_track_id: placed().map(|(s, t)| (s.mid.clone(), t.track_sid.clone())).collect::<BTreeMap<_, _>>(),
            unplaced: (waiting(Kind::Audio), waiting(Kind::Video)),
            data: answer.sections.iter().any(|section| section.is_data() && !section.rejected),
        }
    }
}

/// Removes extensions that the server never offers; an answer must not add any.
fn offered_ids(ids: ExtensionIds) -> ExtensionIds {
    ExtensionIds { rid: None, repaired_rid: None, audio_level: None, ..ids }
}

fn sender(section: &OfferedSection, track: &SubscribedTrack) -> SendSection {
    SendSection {
        mid: section.mid.clone(),
        track: track.track,
        kind: track.kind,
        ssrc: track.ssrc,
        rtx_ssrc: track.rtx_ssrc,
        payloads: section.accepted.clone(),
        may_build_red: track.may_build_red,
        playout_delay: None,
        strips_trailers: false,
    }
}

/// Returns the client's payload type for an offered format. The numbers may differ (RFC 3264 §6.1).
fn answered_payload(offered: &LocalPayload, usable: &[UsablePayload]) -> Option<Payload> {
    let of_codec = || usable.iter().filter(|accepted| accepted.payload.codec == offered.codec);
    let found = of_codec().find(|accepted| accepted.payload.pt == offered.pt).or_else(|| of_codec().next())?;
    let rtx_pt = if offered.rtx_pt.is_some() { found.payload.rtx_pt } else { None };
    Some(Payload { rtx_pt, ..found.payload.clone() })
}

/// Returns the stream id of a track in a reused section, `PA_…|TR_…`. The browser's track keeps its old id there, so
/// that clients take the track's sid from the stream id.
fn reused_stream_id(track: &SubscribedTrack) -> String {
    let publisher = track.stream_id.split('|').next().unwrap_or_default();
    format!("{publisher}|{}", track.track_sid)
}

impl OfferedSection {
    fn new(index: usize, media: Media) -> Self {
        Self { mid: index.to_string(), media, ..Self::default() }
    }

    /// A section of the offer before a resume.
    fn resumed(index: usize, old: &Section, track: Option<TrackKey>, policy: &CodecPolicy) -> Self {
        let payloads = offered_payloads::for_previous_section(old, policy);
        let is_rtp = old.media.kind().is_some();
        let stream = || old.msids.first().map(|(stream, _)| stream.clone()).unwrap_or_default();
        Self {
            needs_inactive: is_rtp && old.direction.sends(),
            rejected: old.rejected || (is_rtp && payloads.is_empty()),
            payloads,
            reused: true,
            previous_track: track.map(|track| (track, stream())),
            ..Self::new(index, old.media)
        }
    }

    /// Whether this section carried the track before a resume, and can carry it again.
    fn can_restore(&self, track: &SubscribedTrack, resumed: bool) -> bool {
        let kept = self.previous_track.as_ref().is_some_and(|(key, _)| *key == track.track);
        kept && self.media == Media::of(track.kind)
            && self.track.is_none()
            && !self.rejected
            && (resumed || !self.needs_inactive)
    }

    /// Whether another track of this media type can use the section.
    fn is_free(&self, media: Media) -> bool {
        self.media == media && self.track.is_none() && !self.needs_inactive && !self.rejected
    }

    fn compose(&mut self, policy: &CodecPolicy) -> LocalSection {
        let body = match self.media.kind() {
            Some(kind) if !self.rejected => {
                if let Some(track) = &self.track {
                    self.payloads = offered_payloads::for_track(track, policy);
                }

                self.offered_track = self.track.is_some();
                self.offered_sending = self.offered_track;
                self.needs_inactive = self.needs_inactive || self.offered_sending;

                LocalBody::Rtp {
                    kind,
                    direction: if self.offered_track { Direction::SendOnly } else { Direction::Inactive },
                    extensions: extensions::offered(
                        kind,
                        self.payloads.iter().any(|p| offered_payloads::has_descriptor(p.codec)),
                    ),
                    payloads: self.payloads.clone(),
                    rids: Vec::new(),
                    simulcast: false,
                    flexfec_pt: None,
                    source: self.track.as_ref().map(|track| LocalSource {
                        stream_id: if self.reused { reused_stream_id(track) } else { track.stream_id.clone() },
                        track_sid: track.track_sid.clone(),
                        ssrc: track.ssrc,
                        rtx_ssrc: track.rtx_ssrc,
                    }),
                }
            }
            None if !self.rejected => LocalBody::Data,
            kind => LocalBody::Rejected {
                media: match kind {
                    Some(Kind::Audio) => "audio",
                    Some(Kind::Video) => "video",
                    None => "application",
                }
                .to_owned(),
            },
        };

        let protocol = if self.media == Media::Application { "UDP/DTLS/SCTP" } else { "UDP/TLS/RTP/SAVPF" };
        LocalSection { mid: self.mid.clone(), protocol: protocol.to_owned(), body }
    }
}
