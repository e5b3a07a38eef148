//! Earlier local descriptions that a client returns when it resumes (LiveKit's SyncState).
//!
//! The client may have changed them, so they only determine the sections and the track of each.

use crate::id::TrackKey;
use crate::sdp::SdpError;
use crate::sdp::parse::parse;
use crate::sdp::remote_description::Section;
use std::collections::BTreeSet;

/// Parses a description into its sections, each with the track that the server sent there. If two sections name the
/// same track, the first one has it.
pub(super) fn read(
    sdp: &str,
    tracks: &dyn Fn(&str) -> Option<TrackKey>,
) -> Result<Vec<(Section, Option<TrackKey>)>, SdpError> {
    let sections = parse(sdp)?.sections;
    if sections.is_empty() {
        return Err(SdpError::Missing { what: "an m= section" });
    }

    let mut claimed = BTreeSet::new();
    let track_of = |section: &Section| {
        let carried = section.is_rtp() && !section.rejected && section.direction.sends();
        let sid = Some(section.msid_track()).filter(|sid| carried && !sid.is_empty())?;
        tracks(sid)
    };

    let with_track = |section: Section| {
        let track = track_of(&section).filter(|track| claimed.insert(*track));
        (section, track)
    };
    Ok(sections.into_iter().map(with_track).collect())
}

/// The lines of a local description from which a negotiation can be resumed: about a quarter of it.
#[must_use]
pub fn sections_of(sdp: &str) -> String {
    const NEEDED: [&str; 6] = ["a=mid:", "a=msid:", "a=rtpmap:", "a=fmtp:", "a=sendonly", "a=inactive"];
    sdp.split_inclusive('\n')
        .filter(|line| !line.starts_with("a=") || NEEDED.iter().any(|it| line.starts_with(it)))
        .collect()
}
