//! Assignment of subscriptions to the sections in which the client only receives, on the single connection of v1.

use crate::codec::Kind;
use crate::id::TrackKey;
use crate::sdp::SubscribedTrack;
use crate::sdp::answered_section::AnsweredSection;
use crate::sdp::codec_selection;
use std::collections::{BTreeMap, BTreeSet};

/// State of one section as a place for a subscription.
#[derive(Clone, Copy, Debug, Default, serde::Serialize, serde::Deserialize)]
pub(super) struct Receiving {
    /// The client only receives here, so the server may send.
    #[serde(rename = "on")]
    pub(super) available: bool,
    /// The last answer sends in this section. It must be `inactive` in one answer before it carries another track:
    /// browsers raise no `track` event if a section changes from one track to another.
    #[serde(rename = "busy")]
    pub(super) needs_inactive: bool,
    /// An answer has sent in this section.
    #[serde(default)]
    pub(super) was_used: bool,
}

/// A subscription and its section.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub(super) struct Subscription {
    pub(super) track: SubscribedTrack,
    /// Mid of the section.
    pub(super) mid: Option<String>,
    /// A section of the same kind is free, but the client supports none of the track's codecs.
    pub(super) incompatible: bool,
    /// The track's codecs have changed since the last answer.
    #[serde(default)]
    pub(super) has_new_codecs: bool,
}

impl Subscription {
    pub(super) fn waits_for(&self, kind: Kind) -> bool {
        self.mid.is_none() && !self.incompatible && self.track.kind == kind
    }
}

fn fits(section: &AnsweredSection, subscription: &Subscription) -> bool {
    section.receiving.available
        && section.kind == Some(subscription.track.kind)
        && !codec_selection::for_subscriber(&section.usable, &subscription.track).is_empty()
}

/// Assigns a section to each subscription: its current one, or else a free one that can carry the track. Among the free
/// ones, the section in `previous` comes first. Without `may_reuse`, other sections that have carried a track are not free.
pub(super) fn assign_sections(
    subscriptions: &mut [Subscription],
    sections: &[AnsweredSection],
    previous: &BTreeMap<TrackKey, String>,
    may_reuse: bool,
) {
    let mut taken: BTreeSet<String> = BTreeSet::new();
    for subscription in subscriptions.iter_mut() {
        subscription.has_new_codecs = false;
        let has = subscription.mid.take();
        let keeps = |section: &&AnsweredSection| Some(&section.mid) == has.as_ref() && fits(section, subscription);
        subscription.mid = sections.iter().find(keeps).map(|section| section.mid.clone());
        taken.extend(subscription.mid.clone());
    }

    for subscription in subscriptions.iter_mut().filter(|subscription| subscription.mid.is_none()) {
        let kind = subscription.track.kind;
        let had = previous.get(&subscription.track.track);
        let free = |s: &&AnsweredSection| {
            let Receiving { available, needs_inactive, was_used } = s.receiving;
            let is_usable = available && !needs_inactive && (may_reuse || !was_used || Some(&s.mid) == had);
            is_usable && s.kind == Some(kind) && !taken.contains(&s.mid)
        };

        let can = || sections.iter().filter(free).filter(|section| fits(section, subscription));
        let chosen = can().find(|section| Some(&section.mid) == had).or_else(|| can().next());
        subscription.mid = chosen.map(|section| section.mid.clone());

        // Further sections of this kind could not carry the track either: do not request any.
        subscription.incompatible = subscription.mid.is_none() && sections.iter().any(|section| free(&section));
        taken.extend(subscription.mid.clone());
    }
}

/// Sections that the client must offer.
#[derive(Clone, Copy, Debug)]
pub(super) struct MissingSections {
    /// Number of missing audio sections.
    pub(super) audios: u32,
    /// Number of missing video sections.
    pub(super) videos: u32,
    /// Whether another offer is needed, even with the same sections.
    pub(super) offer: bool,
}

/// Compares the subscriptions with the sections of the last offer.
pub(super) fn missing_sections(
    subscriptions: &[Subscription],
    sections: &[AnsweredSection],
    may_reuse: bool,
) -> MissingSections {
    let taken: BTreeSet<&String> = subscriptions.iter().filter_map(|subscription| subscription.mid.as_ref()).collect();
    let is_usable = |receiving: &Receiving| receiving.available && (may_reuse || !receiving.was_used);
    let free = || sections.iter().filter(|section| is_usable(&section.receiving) && !taken.contains(&section.mid));
    let of = |kind: Kind| {
        let waiting = subscriptions.iter().filter(|subscription| subscription.waits_for(kind)).count();
        let unused = free().filter(|section| section.kind == Some(kind)).count();
        (u32::try_from(waiting.saturating_sub(unused)).unwrap_or(u32::MAX), waiting > 0 && unused > 0)
    };

    let (audios, audio_offer) = of(Kind::Audio);
    let (videos, video_offer) = of(Kind::Video);
    let leaving = sections.iter().any(|section| section.receiving.needs_inactive && !taken.contains(&section.mid));
    let has_new_codecs = subscriptions.iter().any(|subscription| subscription.has_new_codecs);
    MissingSections { audios, videos, offer: audio_offer || video_offer || leaving || has_new_codecs }
}
