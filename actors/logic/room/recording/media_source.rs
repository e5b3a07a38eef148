//! The source `media` of `StartEgress`: at most one video, and audio by routes.

use crate::recording::plan_error::PlanError;
use crate::recording::selection::{Selection, VideoSource};
use starling_protocol::livekit as lk;
use starling_protocol::livekit::audio_route::Match;
use starling_protocol::livekit::media_source::Video;
use starling_recording::compose::{AudioSource, Channel};

/// Routes of one request; each track of the room is compared with them.
const ROUTES_MAX: usize = 100;

/// The tracks of a source, and the channels of its audio.
pub(super) fn read(source: &lk::MediaSource) -> Result<(Selection, Vec<(AudioSource, Channel)>), PlanError> {
    let video = source.video.as_ref().map(video_source).transpose()?;
    let lk::AudioConfig { capture_all, routes } = source.audio.clone().unwrap_or_default();
    if routes.len() > ROUTES_MAX {
        return Err(PlanError::Conflict("audio.routes has more than 100 routes"));
    }
    if video.is_none() && !capture_all && routes.is_empty() {
        return Err(PlanError::Missing("the video or the audio of media"));
    }

    let routes = routes.iter().map(route).collect::<Result<Vec<_>, _>>()?;
    let audio = (!capture_all).then(|| routes.iter().map(|(source, _)| source.clone()).collect());
    Ok((Selection::Media { video, audio }, routes))
}

/// The sid of the one track that the preset `PASSTHROUGH` copies.
pub(super) fn single_track(source: &lk::MediaSource) -> Result<String, PlanError> {
    let (selection, routes) = read(source)?;
    match (selection, &routes[..]) {
        (Selection::Media { video: Some(VideoSource::Track(sid)), audio: Some(_) }, []) => Ok(sid),
        (Selection::Media { video: None, audio: Some(_) }, [(AudioSource::Track(sid), Channel::Both)]) => {
            Ok(sid.clone())
        }
        _ => Err(PlanError::Conflict("PASSTHROUGH needs one track: a video_track_id, or one route with a track_id")),
    }
}

fn filled(text: &str, field: &'static str) -> Result<String, PlanError> {
    if text.is_empty() { Err(PlanError::Missing(field)) } else { Ok(text.to_owned()) }
}

fn video_source(video: &Video) -> Result<VideoSource, PlanError> {
    Ok(match video {
        Video::VideoTrackId(sid) => VideoSource::Track(filled(sid, "video_track_id")?),
        Video::ParticipantVideo(video) => VideoSource::Participant {
            identity: filled(&video.identity, "participant_video.identity")?.into(),
            screen: video.prefer_screen_share,
        },
        Video::Videos(_) => return Err(PlanError::Unsupported("MediaSource.videos")),
    })
}

fn route(route: &lk::AudioRoute) -> Result<(AudioSource, Channel), PlanError> {
    let source = match route.r#match.as_ref().ok_or(PlanError::Missing("the track, identity or kind of a route"))? {
        Match::TrackId(sid) => AudioSource::Track(filled(sid, "track_id of a route")?),
        Match::ParticipantIdentity(identity) => {
            AudioSource::Identity(filled(identity, "participant_identity of a route")?)
        }
        Match::ParticipantKind(kind) => AudioSource::Kind(*kind),
    };

    let channel = match lk::AudioChannel::try_from(route.channel).map_err(|_| PlanError::Unsupported("this channel"))? {
        lk::AudioChannel::Both => Channel::Both,
        lk::AudioChannel::Left => Channel::Left,
        lk::AudioChannel::Right => Channel::Right,
    };
    Ok((source, channel))
}
