//! Inputs of the audio mix, and the channels on which they are heard.

use super::composition::{AudioMixing, Channel};
use crate::manifest::{Manifest, Participant, Span, Track};
use crate::remux::TRACKS_FOLDER;

/// An input of a mix.
#[derive(Clone, Debug)]
pub(super) struct AudioInput {
    pub(super) path: String,
    /// The interval of the recording that the file covers.
    pub(super) span: Span,
    pub(super) muted: Vec<Span>,
    /// Sid of the track; empty if the input is itself a mix.
    pub(super) track: String,
    pub(super) channel: Channel,
}

impl AudioInput {
    /// Whether the input may have sound during `span`. Most microphones of a class are muted, and need no decoder.
    pub(super) fn is_audible(&self, span: Span) -> bool {
        /// Longest time by which the notice of a mute and the sound differ.
        const NOTICE_US_MAX: i64 = 2_000_000;

        let covers =
            |muted: &Span| muted.from_us + NOTICE_US_MAX <= span.from_us && span.to_us + NOTICE_US_MAX <= muted.to_us;
        self.span.overlaps(span) && !self.muted.iter().any(covers)
    }
}

/// All audio tracks of a recording.
pub(super) fn audio_inputs(manifest: &Manifest, mixing: &AudioMixing) -> Vec<AudioInput> {
    let mut heard = Vec::new();
    let tracks = manifest.tracks.iter().filter(|track| !track.codec.is_video());
    tracks
        .map(|track: &Track| AudioInput {
            path: format!("{TRACKS_FOLDER}/{}", track.file_name()),
            span: track.span,
            muted: track.muted.clone(),
            track: track.sid.clone(),
            channel: mixing.channel(&track.sid, publisher(manifest, track), &mut heard),
        })
        .collect()
}

impl AudioMixing {
    /// The channels of a track, whose publisher has this identity and kind. `heard` has the identities so far: a participant who
    /// joins again stays on the same channel.
    pub fn channel(
        &self,
        track: &str,
        (identity, kind, is_agent): (&str, i32, bool),
        heard: &mut Vec<String>,
    ) -> Channel {
        let is_left = match self {
            Self::Both => return Channel::Both,
            Self::Routes(routes) => {
                let route = routes.iter().find(|(source, _)| source.includes(track, identity, kind));
                return route.map_or(Channel::Both, |(_, channel)| *channel);
            }
            Self::AgentsLeft => is_agent,
            Self::Alternate => {
                let index = heard.iter().position(|known| known == identity).unwrap_or_else(|| {
                    heard.push(identity.to_owned());
                    heard.len() - 1
                });
                index.is_multiple_of(2)
            }
        };
        if is_left { Channel::Left } else { Channel::Right }
    }
}

/// Identity and kind of a track's publisher, and whether it is an agent.
fn publisher<'a>(manifest: &'a Manifest, track: &Track) -> (&'a str, i32, bool) {
    let publisher = manifest.participants.iter().find(|participant| participant.sid == track.participant);
    publisher.map_or(("", 0, false), |Participant { identity, kind, is_agent, .. }| (identity, *kind, *is_agent))
}
