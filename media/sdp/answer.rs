//! Negotiation of a peer connection on which the client makes the offers: the v0 publisher connection, or the single
//! connection of v1.

use crate::codec::{ExtensionIds, Kind, Payload, RemoteTransport, SendSection, Setup};
use crate::id::TrackKey;
use crate::sdp::answered_section::AnsweredSection;
use crate::sdp::codec_selection::{self, UsablePayload};
use crate::sdp::local_description::{
    LocalBody, LocalPayload, LocalSection, LocalSource, SessionHeader, session_id, write_description,
};
use crate::sdp::offer_size::OfferSize;
use crate::sdp::parse::{MAX_SECTIONS, parse};
use crate::sdp::published_tracks::{Announced, MAX_ACCEPTED_LAYERS, MAX_LAYERS, Publishing, bind, lowest_first};
use crate::sdp::remote_description::{Description, Direction, Section};
use crate::sdp::subscribed_tracks::{Receiving, Subscription, assign_sections, missing_sections};
use crate::sdp::{
    CodecPolicy, LocalTransport, Negotiated, PublishedTrack, SdpError, SubscribedTrack, extensions, import,
    previous_description,
};
use std::collections::BTreeMap;

/// Published tracks of one client, and its subscriptions, each: twice as many as sections. Further ones are ignored.
pub const MAX_TRACKS: usize = 2 * MAX_SECTIONS;
/// Offers without new sections after which requested sections are requested again.
const MAX_OFFERS_WITHOUT_SECTIONS: u8 = 3;
/// Sections of ended publications that stay in the description. The first section of a bundle must not be rejected, and most
/// sessions never end more.
const ENDED_SECTIONS_KEPT: usize = 8;

/// Negotiation state of a peer connection on which the client makes the offers: the v0 publisher connection, or the
/// single connection of v1.
#[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct Answerer {
    #[serde(skip)]
    policy: CodecPolicy,
    single: bool,
    tracks: Vec<Announced>,
    subscriptions: Vec<Subscription>,
    sections: Vec<AnsweredSection>,
    remote: Option<RemoteTransport>,
    extensions: ExtensionIds,
    data: bool,
    /// Number of requested sections, audio and video, that the client has not offered yet.
    requested: (u32, u32),
    /// The client was asked for an offer that has not arrived yet.
    #[serde(rename = "asked")]
    offer_requested: bool,
    #[serde(rename = "barren_offers")]
    offers_without_sections: u8,
    /// Sections (mids) that tracks had in the answer before a resume.
    resumed: BTreeMap<TrackKey, String>,
    /// Stream ids that tracks had in the answer before a resume.
    #[serde(default)]
    previous_streams: BTreeMap<TrackKey, String>,
    session_id: Option<u64>,
    version: u64,
    /// See [`Self::avoid_section_reuse`].
    #[serde(default)]
    avoids_section_reuse: bool,
    #[serde(default)]
    offer_size: OfferSize,
}

impl Answerer {
    /// `single`: one peer connection for both directions (v1), so that subscriptions use the client's receiving
    /// sections.
    #[must_use]
    pub fn new(policy: CodecPolicy, single: bool) -> Self {
        Self { policy, single, version: 1, ..Self::default() }
    }

    /// Gives each subscription a section of its own until the client's offer has room for no more. Safari loses tracks in sections
    /// that have carried another track, if the page uses insertable streams.
    #[must_use]
    pub const fn avoid_section_reuse(mut self, is_avoided: bool) -> Self {
        self.avoids_section_reuse = is_avoided;
        self
    }

    fn may_reuse_sections(&self) -> bool {
        !self.avoids_section_reuse || self.offer_size.room_for(Kind::Video, self.sections.len(), (0, 0)) == 0
    }

    /// Continues from the last answer that another server gave this client. The client returns it when it resumes.
    ///
    /// Tracks that are subscribed before the next offer, also before this call, keep their sections. The sections of
    /// other tracks become `inactive` in the next answer, and free after it. Tracks that are subscribed later return to
    /// their old sections if these are still free. `tracks` finds a track by its sid.
    ///
    /// # Errors
    ///
    /// [`SdpError`] if the answer is invalid, or if this value has answered an offer already. The state does not
    /// change.
    pub fn resume(&mut self, last_answer: &str, tracks: &dyn Fn(&str) -> Option<TrackKey>) -> Result<(), SdpError> {
        if self.remote.is_some() {
            return Err(SdpError::Mismatch { reason: "an offer has already been answered" });
        }

        let read = previous_description::read(last_answer, tracks)?;
        let of = |(section, track): &(Section, Option<TrackKey>)| Some(((*track)?, section.mid.clone()));
        self.resumed = read.iter().filter_map(of).collect();

        let stream_of = |(section, track): &(Section, Option<TrackKey>)| {
            Some(((*track)?, section.msids.first().map(|(stream, _)| stream.clone())?))
        };
        self.previous_streams = read.iter().filter_map(stream_of).collect();
        self.sections = read.into_iter().map(|(section, _)| AnsweredSection::resumed(section)).collect();

        for subscription in &mut self.subscriptions {
            subscription.mid = self.resumed.get(&subscription.track.track).cloned();
            if let Some(stream) = self.previous_streams.get(&subscription.track.track) {
                subscription.track.keep_stream_id(stream);
            }
        }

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
        let requested = usize::try_from(self.requested.0.saturating_add(self.requested.1)).unwrap_or(usize::MAX);
        import::check(&[
            ("sections", self.sections.len(), MAX_SECTIONS),
            ("tracks", self.tracks.len(), MAX_TRACKS),
            ("subscriptions", self.subscriptions.len(), MAX_TRACKS),
            ("old sections", self.resumed.len(), MAX_SECTIONS),
            ("old streams", self.previous_streams.len(), MAX_SECTIONS),
            ("requested sections", requested, MAX_SECTIONS),
            ("offers without sections", self.offers_without_sections.into(), MAX_OFFERS_WITHOUT_SECTIONS.into()),
            ("versions", usize::try_from(self.version).unwrap_or(usize::MAX), import::MAX_VERSION),
        ])?;

        self.policy = policy;
        self.tracks.retain_mut(|known| import::renumber(&mut known.track.track, tracks));
        self.subscriptions.retain_mut(|known| import::renumber(&mut known.track.track, tracks));
        for section in &mut self.sections {
            section.publishing.binding.take_if(|binding| !import::renumber(&mut binding.track, tracks));
        }

        let resumed = std::mem::take(&mut self.resumed).into_iter();
        self.resumed = resumed.filter_map(|(track, mid)| Some((tracks(track)?, mid))).collect();
        let streams = std::mem::take(&mut self.previous_streams).into_iter();
        self.previous_streams = streams.filter_map(|(track, stream)| Some((tracks(track)?, stream))).collect();
        Ok(self)
    }

    /// Mid of the first section in the client's last offer.
    #[must_use]
    pub fn first_mid(&self) -> Option<&str> {
        self.sections.first().map(|section| section.mid.as_str())
    }

    /// Adds a published track, which the client will offer or has offered already; [`Self::current`] includes it then.
    /// A track with the same [`TrackKey`] is replaced, for example when the client adds a backup codec.
    pub fn publish(&mut self, track: PublishedTrack) {
        if let Some(known) = self.tracks.iter_mut().find(|known| known.track.track == track.track) {
            known.track = track;
        } else if self.tracks.len() < MAX_TRACKS {
            self.tracks.push(Announced { track, had_section: false });
        }
        bind_all(&mut self.sections, &mut self.tracks);
    }

    /// Removes a published track. Its section is `inactive` from the next answer on.
    pub fn unpublish(&mut self, track: TrackKey) {
        self.tracks.retain(|known| known.track.track != track);
        for section in &mut self.sections {
            if section.publishing.binding.take_if(|binding| binding.track == track).is_some() {
                section.publishing.retired = true;
            }
        }
    }

    /// Adds a subscription, which gets a section in the answer to a later offer. A subscription with the same
    /// [`TrackKey`] is replaced and keeps its section and stream id.
    pub fn subscribe(&mut self, mut track: SubscribedTrack) {
        if let Some(known) = self.subscriptions.iter_mut().find(|known| known.track.track == track.track) {
            known.has_new_codecs |= known.mid.is_some() && known.track.codecs != track.codecs;
            known.track.replace_with(track);
            known.incompatible = false;
        } else if self.subscriptions.len() < MAX_TRACKS {
            let mid = if self.remote.is_none() { self.resumed.get(&track.track).cloned() } else { None };
            if let Some(stream) = self.previous_streams.get(&track.track) {
                track.keep_stream_id(stream);
            }
            self.subscriptions.push(Subscription { track, mid, incompatible: false, has_new_codecs: false });
        }
    }

    /// Removes a subscription and frees its section.
    pub fn unsubscribe(&mut self, track: TrackKey) {
        self.subscriptions.retain(|known| known.track.track != track);
    }

    /// Returns the content of the next `MediaSectionsRequirement`: the numbers of audio and video sections that are
    /// missing and not requested yet. (0, 0) only asks for another offer. `None` if nothing has changed since the last
    /// answer or request. The returned sections count as requested.
    pub fn sections_requirement(&mut self) -> Option<(u32, u32)> {
        if !self.single || self.remote.is_none() {
            return None;
        }

        let wanted = missing_sections(&self.subscriptions, &self.sections, self.may_reuse_sections());
        let room = self.offer_size.room_for(Kind::Audio, self.sections.len(), self.requested);
        let audios = wanted.audios.saturating_sub(self.requested.0).min(room);
        let with_audios = (self.requested.0 + audios, self.requested.1);
        let room = self.offer_size.room_for(Kind::Video, self.sections.len(), with_audios);
        let videos = wanted.videos.saturating_sub(self.requested.1).min(room);
        if audios + videos == 0 && (self.offer_requested || !wanted.offer) {
            return None;
        }

        self.requested = (self.requested.0 + audios, self.requested.1 + videos);
        self.offer_requested = true;
        Some((audios, videos))
    }

    /// Whether subscriptions wait for a section that cannot be requested, because the client's offer would become too large.
    /// Ask after [`Self::sections_requirement`].
    #[must_use]
    pub fn lacks_sections(&self) -> bool {
        if !self.single || self.remote.is_none() {
            return false;
        }
        let wanted = missing_sections(&self.subscriptions, &self.sections, self.may_reuse_sections());
        wanted.audios > self.requested.0 || wanted.videos > self.requested.1
    }

    /// Subscriptions without a section because the client supports none of their codecs. No sections are requested for
    /// them.
    #[must_use]
    pub fn incompatible(&self) -> Vec<TrackKey> {
        self.subscriptions.iter().filter(|s| s.incompatible && s.mid.is_none()).map(|s| s.track.track).collect()
    }

    /// Returns the tables of the last offer and answer, with the tracks published since. `None` before the first offer.
    #[must_use]
    pub fn current(&self) -> Option<Negotiated> {
        let remote = self.remote.clone()?;
        let unplaced = |kind| self.subscriptions.iter().filter(|s| s.waits_for(kind)).count();
        let count = |kind| u32::try_from(unplaced(kind)).unwrap_or(u32::MAX);
        let placed = || self.subscriptions.iter().filter_map(|s| Some((s.mid.clone()?, s)));
        Some(Negotiated {
            remote,
            ice_restart: false,
            extensions: self.extensions,
            receivers: self.sections.iter().filter_map(AnsweredSection::receiver).collect(),
            senders: self.sections.iter().filter_map(|section| self.sender(section)).collect(),
            published: self.sections.iter().filter_map(AnsweredSection::published).collect(),
            mid_to_track_id: placed().map(|(mid, s)| (mid, s.track.track_sid.clone())).collect(),
            unplaced: (count(Kind::Audio), count(Kind::Video)),
            data: self.data,
        })
    }

    fn sender(&self, section: &AnsweredSection) -> Option<SendSection> {
        let subscription = self.subscriptions.iter().find(|s| s.mid.as_ref() == Some(&section.mid))?;
        let SubscribedTrack { track, kind, ssrc, rtx_ssrc, may_build_red, .. } = subscription.track;
        let mid = section.mid.clone();
        let payloads = section.sent_payloads(&subscription.track);
        Some(SendSection {
            mid,
            track,
            kind,
            ssrc,
            rtx_ssrc,
            payloads,
            may_build_red,
            playout_delay: None,
            strips_trailers: false,
        })
    }

    /// Answers an offer.
    ///
    /// # Errors
    ///
    /// [`SdpError`]; the state does not change.
    pub fn apply_offer(&mut self, local: &LocalTransport, sdp: &str) -> Result<(String, Negotiated), SdpError> {
        let offer = parse(sdp)?;
        if offer.sections.is_empty() {
            return Err(SdpError::Missing { what: "an m= section" });
        }

        let remote = offer.remote()?;
        let ice_restart = self.remote.as_ref().is_some_and(|before| before.ice != remote.ice);

        let before: BTreeMap<String, AnsweredSection> = self.sections.drain(..).map(|s| (s.mid.clone(), s)).collect();
        self.sections = (0..offer.sections.len()).map(|index| self.update_section(&offer, index, &before)).collect();
        self.offer_size = OfferSize::of(sdp);
        self.subtract_new_sections(&before);
        bind_all(&mut self.sections, &mut self.tracks);

        let may_reuse = self.may_reuse_sections();
        assign_sections(&mut self.subscriptions, &self.sections, &self.resumed, may_reuse);
        self.reject_ended_sections(&offer);

        let data = offer.sections.iter().enumerate().position(|(i, s)| s.is_data() && !s.rejected && offer.bundled(i));
        self.data = data.is_some();
        let taken: Vec<bool> = self.sections.iter().map(|section| section.kind.is_some()).collect();
        self.extensions = extensions::bundle_map(&offer, |index| taken.get(index) == Some(&true));

        let mut sections = Vec::with_capacity(offer.sections.len());
        for (index, section) in offer.sections.iter().enumerate() {
            let body = if data == Some(index) { LocalBody::Data } else { self.answer_section(index, section) };
            sections.push(LocalSection { mid: section.mid.clone(), protocol: section.protocol.clone(), body });
        }

        self.version += 1;
        let head = SessionHeader {
            local,
            setup: if remote.setup == Setup::Passive { "active" } else { "passive" },
            session_id: *self.session_id.get_or_insert_with(|| session_id(&local.ice.ufrag)),
            version: self.version,
            allow_mixed: offer.allow_mixed,
            bundle: offer.bundle.is_some(),
        };

        let text = write_description(&head, &sections);
        self.remote = Some(remote);
        let negotiated = self.current().map(|tables| Negotiated { ice_restart, ..tables });
        Ok((text, negotiated.expect("the remote transport is set above")))
    }

    /// Updates the state of one section from the client's new offer.
    fn update_section(
        &self,
        offer: &Description,
        index: usize,
        before: &BTreeMap<String, AnsweredSection>,
    ) -> AnsweredSection {
        let section = &offer.sections[index];
        let before = before.get(&section.mid);
        let wanted = !section.rejected && section.is_rtp() && offer.bundled(index);

        let mut usable = if wanted { codec_selection::usable(section, &self.policy) } else { Vec::new() };
        if section.direction.sends() {
            usable.retain(|accepted| !self.policy.receive_only.contains(&accepted.payload.codec));
        }

        let receivable = !codec_selection::for_publisher(usable.clone(), None, None).is_empty();
        let active = section.direction.sends() && receivable;
        let sdp_cid = section.msid_track().to_owned();
        let same = before.filter(|b| active && b.publishing.active && b.publishing.sdp_cid == sdp_cid);
        let publishing = Publishing {
            active,
            binding: same.and_then(|b| b.publishing.binding.clone()),
            retired: same.is_some_and(|b| b.publishing.retired),
            sdp_cid,
        };

        // `addTrack` takes over a receiving section, which then carries its subscription and the new track.
        let is_shared = section.direction == Direction::SendRecv && before.is_some_and(|b| b.receiving.needs_inactive);
        AnsweredSection {
            mid: section.mid.clone(),
            kind: if receivable { section.media.kind() } else { None },
            receiving: Receiving {
                available: self.single && receivable && (section.direction == Direction::RecvOnly || is_shared),
                needs_inactive: before.is_some_and(|b| b.receiving.needs_inactive),
                was_used: before.is_some_and(|b| b.receiving.was_used),
            },
            usable,
            publishing,
            payloads: Vec::new(),
            rids: Vec::new(),
            ssrcs: section.media_ssrcs().into_iter().take(MAX_LAYERS).collect(),
            flexfec: if active { codec_selection::flexfec(section) } else { None },
            was_published: active || before.is_some_and(|b| b.was_published),
        }
    }

    /// Rejects the sections of ended publications. Clients add a section for each track that they publish, and use one again
    /// only after its rejection (RFC 8829 §5.2.2), so their offers would grow for as long as the session lasts.
    fn reject_ended_sections(&mut self, offer: &Description) {
        let subscriptions = &self.subscriptions;
        let has_ended = |(section, offered): &(&mut AnsweredSection, &Section)| {
            section.was_published
                && section.kind.is_some()
                && !offered.direction.sends()
                && !section.receiving.needs_inactive
                && subscriptions.iter().all(|subscription| subscription.mid.as_ref() != Some(&section.mid))
        };

        for (section, _) in self.sections.iter_mut().zip(&offer.sections).filter(has_ended).skip(ENDED_SECTIONS_KEPT) {
            section.kind = None;
            section.receiving.available = false;
        }
    }

    /// Subtracts the new sections of an offer from the requested ones.
    fn subtract_new_sections(&mut self, before: &BTreeMap<String, AnsweredSection>) {
        let new = |kind| {
            let fresh =
                |s: &&AnsweredSection| s.receiving.available && s.kind == Some(kind) && !before.contains_key(&s.mid);
            u32::try_from(self.sections.iter().filter(fresh).count()).unwrap_or(u32::MAX)
        };

        let audios = new(Kind::Audio);
        let videos = new(Kind::Video);
        self.offer_requested = false;
        self.requested = (self.requested.0.saturating_sub(audios), self.requested.1.saturating_sub(videos));
        self.offers_without_sections =
            if audios + videos > 0 || self.requested == (0, 0) { 0 } else { self.offers_without_sections + 1 };

        if self.offers_without_sections >= MAX_OFFERS_WITHOUT_SECTIONS {
            self.requested = (0, 0);
            self.offers_without_sections = 0;
        }
    }

    /// Composes the answer of one section, and records its content.
    fn answer_section(&mut self, index: usize, offered: &Section) -> LocalBody {
        let ids = self.extensions;
        let answered = &mut self.sections[index];
        let Some(kind) = answered.kind else {
            answered.receiving.needs_inactive = false;
            return LocalBody::Rejected { media: offered.media_name.clone() };
        };

        let subscription = self.subscriptions.iter().find(|s| s.mid.as_ref() == Some(&answered.mid)).map(|s| &s.track);
        let binding = answered.publishing.binding.clone();
        let track = binding.as_ref().and_then(|b| self.tracks.iter().find(|known| known.track.track == b.track));
        let track = track.map(|announced| &announced.track);
        let publishes = answered.publishing.active && !answered.publishing.retired;
        let sent = if publishes { None } else { subscription };

        let list = match sent {
            Some(subscription) => codec_selection::for_subscriber(&answered.usable, subscription),
            None => codec_selection::for_publisher(
                answered.usable.clone(),
                track,
                binding.and_then(|binding| binding.codec),
            ),
        };

        let direction = match (subscription, publishes) {
            (Some(_), true) => Direction::SendRecv,
            (Some(_), false) => Direction::SendOnly,
            (None, true) => Direction::RecvOnly,
            (None, false) => Direction::Inactive,
        };

        let rids: Vec<String> =
            if publishes { offered.streams().into_iter().take(MAX_ACCEPTED_LAYERS).collect() } else { Vec::new() };
        answered.receiving.needs_inactive = subscription.is_some();
        answered.receiving.was_used |= subscription.is_some();
        answered.rids = lowest_first(rids.clone());
        answered.payloads = list.iter().map(|accepted| accepted.payload.clone()).collect();

        let single = self.single;
        LocalBody::Rtp {
            kind,
            direction,
            payloads: list.into_iter().map(|accepted| local_payload(kind, accepted, track, sent, single)).collect(),
            flexfec_pt: answered.flexfec.map(|flexfec| flexfec.pt),
            extensions: extensions::answered(offered, ids),
            rids,
            simulcast: !offered.simulcast.is_empty(),
            source: subscription.map(|track| LocalSource {
                stream_id: track.stream_id.clone(),
                track_sid: track.track_sid.clone(),
                ssrc: track.ssrc,
                rtx_ssrc: track.rtx_ssrc,
            }),
        }
    }
}

fn local_payload(
    kind: Kind,
    accepted: UsablePayload,
    track: Option<&PublishedTrack>,
    subscription: Option<&SubscribedTrack>,
    single: bool,
) -> LocalPayload {
    let Payload { pt, rtx_pt, codec, fmtp, .. } = accepted.payload;
    let fmtp = match (codec, subscription) {
        (crate::codec::Codec::Opus, Some(subscription)) => {
            codec_selection::opus_sending_fmtp(&fmtp, subscription.stereo)
        }
        (crate::codec::Codec::Opus, None) => {
            codec_selection::opus_fmtp(&fmtp, track.is_some_and(|t| t.dtx), track.is_some_and(|t| t.stereo))
        }
        _ => fmtp,
    };
    LocalPayload { pt, codec, fmtp, feedback: codec_selection::feedback(kind, &accepted.feedback, single), rtx_pt }
}

fn bind_all(sections: &mut [AnsweredSection], tracks: &mut [Announced]) {
    let mut list: Vec<(Kind, &mut Publishing)> =
        sections.iter_mut().filter_map(|section| Some((section.kind?, &mut section.publishing))).collect();
    bind(&mut list, tracks);
}
