//! Inputs of the audio mix, and the channels on which they are heard.

use super::composition::{AudioMixing, Channel};
use crate::manifest::{Manifest, Participant, Track};
use crate::remux::TRACKS_FOLDER;

/// An input of a mix.
#[derive(Clone, Debug)]
pub(super) struct AudioInput {
    pub(super) path: String,
    pub(super) from_us: i64,
    /// Sid of the track; empty if the input is itself a mix.
    pub(super) track: String,
    pub(super) channel: Channel,
}

/// All audio tracks of a recording.
pub(super) fn audio_inputs(manifest: &Manifest, mixing: &AudioMixing) -> Vec<AudioInput> {
    let mut heard = Vec::new();
    let tracks = manifest.tracks.iter().filter(|track| !track.codec.is_video());
    tracks
        .map(|track: &Track| AudioInput {
            path: format!("{TRACKS_FOLDER}/{}", track.file_name()),
            from_us: track.span.from_us,
            track: track.sid.clone(),
            channel: channel(manifest, track, mixing, &mut heard),
        })
        .collect()
}

/// `heard` has the identities so far: a participant who joins again stays on the same channel.
fn channel<'a>(manifest: &'a Manifest, track: &Track, mixing: &AudioMixing, heard: &mut Vec<&'a str>) -> Channel {
    let publisher = manifest.participants.iter().find(|participant| participant.sid == track.participant);
    let is_left = match mixing {
        AudioMixing::Both => return Channel::Both,
        AudioMixing::Routes(routes) => {
            let (identity, kind) = publisher.map_or(("", 0), |participant| (&participant.identity, participant.kind));
            let route = routes.iter().find(|(source, _)| source.includes(&track.sid, identity, kind));
            return route.map_or(Channel::Both, |(_, channel)| *channel);
        }
        AudioMixing::AgentsLeft => publisher.is_some_and(|participant| participant.is_agent),
        AudioMixing::Alternate => {
            let identity = publisher.map_or("", |Participant { identity, .. }| identity);
            let index = heard.iter().position(|known| *known == identity).unwrap_or_else(|| {
                heard.push(identity);
                heard.len() - 1
            });
            index.is_multiple_of(2)
        }
    };
    if is_left { Channel::Left } else { Channel::Right }
}
