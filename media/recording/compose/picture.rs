//! Pictures that a composition can show: the videos, and plates in place of participants whose camera is off.

use super::scene::to_frame;
use crate::codec::Source;
use crate::manifest::{Manifest, Participant, Track};
use crate::rotation::Rotation;

/// When a picture ends at most this long before the recording, it stays until the end. Participants do not all leave at once.
const HELD_PICTURE_US_MAX: i64 = 1_000_000;

/// A picture and the frame ranges in which it is visible.
#[derive(Debug)]
pub(super) struct Picture<'a> {
    /// Index of the participant in the manifest.
    pub(super) participant: Option<usize>,
    /// Sid of the participant.
    pub(super) participant_sid: &'a str,
    /// Index of the video track in the manifest; `None`: a plate with the participant's initials.
    pub(super) track: Option<usize>,
    pub(super) is_screen: bool,
    visible_ranges: Vec<(i64, i64)>,
    /// Each rotation with its first frame.
    rotations: Vec<(i64, Rotation)>,
}

impl Picture<'_> {
    pub(super) fn is_visible(&self, frame: i64) -> bool {
        self.visible_ranges.iter().any(|(from, to)| (*from..*to).contains(&frame))
    }

    pub(super) fn rotation_at(&self, frame: i64) -> Rotation {
        let earlier = self.rotations.iter().take_while(|(from, _)| *from <= frame);
        earlier.last().map_or(Rotation::None, |(_, rotation)| *rotation)
    }

    /// Frames at which the picture appears, turns or disappears.
    pub(super) fn changes(&self) -> impl Iterator<Item = i64> + '_ {
        let turns = self.rotations.iter().map(|(from, _)| *from);
        self.visible_ranges.iter().flat_map(|&(from, to)| [from, to]).chain(turns)
    }
}

/// All pictures in the order in which their participants joined. This order keeps tiles in place when a new epoch starts.
pub(super) fn pictures(manifest: &Manifest, has_plates: bool) -> Vec<Picture<'_>> {
    let tracks = manifest.tracks.iter().enumerate().filter(|(_, track)| track.codec.is_video());
    let mut pictures: Vec<Picture<'_>> = tracks.map(|(index, track)| video(manifest, index, track)).collect();
    if has_plates {
        let people = manifest.participants.iter().enumerate();
        let plates: Vec<Picture<'_>> =
            people.filter_map(|(index, participant)| plate(manifest, index, participant, &pictures)).collect();
        pictures.extend(plates);
    }

    let sid = |picture: &Picture<'_>| picture.track.map(|index| manifest.tracks[index].sid.as_str());
    pictures.sort_by(|a, b| (a.participant, sid(a), a.track).cmp(&(b.participant, sid(b), b.track)));
    pictures
}

fn video<'a>(manifest: &Manifest, index: usize, track: &'a Track) -> Picture<'a> {
    let end = held(track.span.to_us, manifest.duration_us);
    let muted = track.muted.iter().map(|muted| (muted.from_us, muted.to_us)).collect();
    Picture {
        participant: manifest.participants.iter().position(|participant| participant.sid == track.participant),
        participant_sid: &track.participant,
        track: Some(index),
        is_screen: track.source == Source::ScreenShare,
        visible_ranges: to_frames(without((track.span.from_us, end), muted)),
        rotations: track.rotations.iter().map(|change| (to_frame(change.from_us), change.rotation)).collect(),
    }
}

/// The plate of a participant, visible from the first track on while no camera of the participant is.
fn plate<'a>(
    manifest: &Manifest,
    index: usize,
    participant: &'a Participant,
    videos: &[Picture<'_>],
) -> Option<Picture<'a>> {
    let from_us = first_sent_us(manifest, participant)?.max(participant.span.from_us);
    let cameras = videos.iter().filter(|video| video.participant == Some(index) && !video.is_screen);
    let filmed = cameras.flat_map(|camera| camera.visible_ranges.iter().copied()).collect();
    let present = (from_us, held(participant.span.to_us, manifest.duration_us));
    Some(Picture {
        participant: Some(index),
        participant_sid: &participant.sid,
        track: None,
        is_screen: false,
        rotations: Vec::new(),
        visible_ranges: to_frames(vec![present])
            .into_iter()
            .flat_map(|present| without(present, Vec::clone(&filmed)))
            .collect(),
    })
}

/// When the participant first sent sound or pictures, also encrypted ones. The others only watch, and there may be hundreds of them.
fn first_sent_us(manifest: &Manifest, participant: &Participant) -> Option<i64> {
    let tracks = manifest.tracks.iter().filter(|track| track.participant == participant.sid);
    let encrypts = manifest.encrypted_by.values().any(|sid| *sid == participant.sid);
    tracks.map(|track| track.span.from_us).chain(encrypts.then_some(participant.span.from_us)).min()
}

/// End of a picture that would end at `to_us`.
const fn held(to_us: i64, duration_us: i64) -> i64 {
    if duration_us - to_us < HELD_PICTURE_US_MAX { duration_us } else { to_us }
}

/// The parts of a range that no range of `covered` covers.
fn without((mut from, to): (i64, i64), mut covered: Vec<(i64, i64)>) -> Vec<(i64, i64)> {
    covered.sort_unstable();
    let mut free = Vec::new();
    for (start, end) in covered {
        free.push((from, start.min(to)));
        from = from.max(end);
    }
    free.push((from, to));
    free.retain(|(from, to)| from < to);
    free
}

fn to_frames(ranges: Vec<(i64, i64)>) -> Vec<(i64, i64)> {
    let frames = ranges.into_iter().map(|(from_us, to_us)| (to_frame(from_us), to_frame(to_us)));
    frames.filter(|(from, to)| from < to).collect()
}

#[cfg(test)]
mod tests {
    use super::without;

    #[test]
    fn covered_parts_of_a_range_are_removed() {
        assert_eq!(without((0, 10), vec![]), [(0, 10)]);
        assert_eq!(without((0, 10), vec![(6, 20), (1, 3), (2, 4)]), [(0, 1), (4, 6)]);
        assert_eq!(without((5, 10), vec![(0, 2), (12, 14)]), [(5, 10)]);
        assert_eq!(without((5, 10), vec![(0, 12)]), []);
    }
}
