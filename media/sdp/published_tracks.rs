//! Assignment of published tracks to the sections in which the client sends.

use crate::codec::{Codec, Kind};
use crate::id::TrackKey;
use crate::sdp::PublishedTrack;

/// The track of a section, and how it was found.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(super) struct Binding {
    pub(super) track: TrackKey,
    /// Codec that AddTrack assigned to this section's track id.
    pub(super) codec: Option<Codec>,
    /// Found by the client's track id. Otherwise the first waiting track of the same kind was assumed.
    #[serde(rename = "exact")]
    pub(super) by_cid: bool,
}

/// Publishing state of one section.
#[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize)]
pub(super) struct Publishing {
    /// The client sends here, and the server accepts at least one codec.
    #[serde(rename = "on")]
    pub(super) active: bool,
    /// Track id in `a=msid`.
    pub(super) sdp_cid: String,
    pub(super) binding: Option<Binding>,
    /// The track was unpublished. No other track is assigned until the client changes the section.
    pub(super) retired: bool,
}

/// A track announced with AddTrack.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub(super) struct Announced {
    pub(super) track: PublishedTrack,
    /// The track has had a section. A new section with an unknown track id is not assigned to it.
    #[serde(rename = "placed")]
    pub(super) had_section: bool,
}

fn find_by_cid(tracks: &[Announced], kind: Kind, cid: &str) -> Option<Binding> {
    let of_kind = || tracks.iter().map(|announced| &announced.track).filter(|track| track.kind == kind);
    let by_codec = of_kind().find_map(|track| {
        let (codec, _) = track.codec_cids.iter().find(|(_, codec_cid)| codec_cid == cid)?;
        Some(Binding { track: track.track, codec: Some(*codec), by_cid: true })
    });
    let by_track = || of_kind().find(|track| track.cid == cid).map(|track| track.track);

    if cid.is_empty() {
        return None;
    }
    by_codec.or_else(|| Some(Binding { track: by_track()?, codec: None, by_cid: true }))
}

fn set_had_section(tracks: &mut [Announced], track: TrackKey, had_section: bool) {
    if let Some(announced) = tracks.iter_mut().find(|announced| announced.track.track == track) {
        announced.had_section = had_section;
    }
}

/// Assigns sections to tracks: by the client's track id, then as before, then to the first track of the same kind that
/// has never had a section.
pub(super) fn bind(sections: &mut [(Kind, &mut Publishing)], tracks: &mut [Announced]) {
    for (kind, section) in sections.iter_mut() {
        if !section.active {
            section.binding = None;
            section.retired = false;
        } else if let Some(found) = find_by_cid(tracks, *kind, &section.sdp_cid) {
            // The section's track id belongs to another track than the assumed one, which waits for its own section
            // again.
            if let Some(guessed) = section.binding.take().filter(|old| !old.by_cid && old.track != found.track) {
                set_had_section(tracks, guessed.track, false);
            }
            section.retired = false;
            section.binding = Some(found);
        } else if section.binding.as_ref().is_some_and(|old| !tracks.iter().any(|t| t.track.track == old.track)) {
            section.binding = None;
        }
    }

    let known: Vec<TrackKey> =
        sections.iter().filter_map(|(_, s)| s.binding.as_ref().filter(|b| b.by_cid).map(|b| b.track)).collect();
    for (_, section) in sections.iter_mut() {
        if section.binding.as_ref().is_some_and(|guess| !guess.by_cid && known.contains(&guess.track)) {
            section.binding = None;
        }
    }

    let mut taken: Vec<TrackKey> = sections.iter().filter_map(|(_, s)| s.binding.as_ref().map(|b| b.track)).collect();
    for (kind, section) in sections.iter_mut() {
        if !section.active || section.retired || section.binding.is_some() {
            continue;
        }
        let waits = |t: &&Announced| t.track.kind == *kind && !t.had_section && !taken.contains(&t.track.track);
        if let Some(announced) = tracks.iter().find(waits) {
            taken.push(announced.track.track);
            section.binding = Some(Binding { track: announced.track.track, codec: None, by_cid: false });
        }
    }

    for track in taken {
        set_had_section(tracks, track, true);
    }
}

/// Rids, lowest layer first: LiveKit's names, and the numbers of OBS and of older SDKs.
const LADDERS: [&[&str]; 2] = [&["q", "h", "f"], &["3", "2", "1", "0"]];
/// Simulcast streams accepted in one section. OBS has up to four, and does not start unless all are accepted.
pub(super) const MAX_ACCEPTED_LAYERS: usize = 4;
/// Simulcast streams forwarded of one section.
pub(super) const MAX_LAYERS: usize = 3;

/// Sorts simulcast streams, lowest layer first. Streams with other names keep the client's order, which by convention
/// is the same. Of too many, the lowest ones and the highest stay.
pub(super) fn lowest_first(mut rids: Vec<String>) -> Vec<String> {
    let rank = |ladder: &[&str], rid: &str| ladder.iter().position(|name| *name == rid);
    if let Some(ladder) = LADDERS.iter().find(|ladder| rids.iter().all(|rid| rank(ladder, rid).is_some())) {
        rids.sort_by_key(|rid| rank(ladder, rid));
    }
    if rids.len() > MAX_LAYERS {
        rids.drain(MAX_LAYERS - 1..rids.len() - 1);
    }
    rids
}
