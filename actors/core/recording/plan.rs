//! Translation of LiveKit's egress requests into a [`Plan`]: tracks, composition and file name.

use crate::recording::encoding;
use crate::recording::encoding::Format;
use crate::recording::selection::Selection;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::egress_info::Request;
use starling_recording::compose::{Composition, Layout, LayoutError};

/// Longest template of a file's name: the limit for names in S3.
const FILEPATH_BYTES_MAX: usize = 1_024;

/// Errors in a request.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PlanError {
    /// An option of LiveKit that Starling does not have.
    #[error("{0} is not supported: recordings are MP4 files that the cluster keeps")]
    Unsupported(&'static str),
    /// The template of the file's name is too long.
    #[error("filepath has {0} bytes, at most {FILEPATH_BYTES_MAX} are allowed")]
    FilepathTooLong(usize),
    /// A required field is empty.
    #[error("{0} is missing")]
    Missing(&'static str),
    /// The layout of a recording without one was to be changed.
    #[error("only recordings of whole rooms with video have a layout")]
    NoLayout,
    /// Unknown layout, or an invalid size.
    #[error(transparent)]
    Layout(#[from] LayoutError),
}

/// Settings of a recording.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plan {
    /// The room's name.
    pub room: String,
    /// Tracks of the recording.
    pub selection: Selection,
    /// How the file is composed; `None`: the file of a single track, without composition.
    pub composition: Option<Composition>,
    /// Template of the file's name, with LiveKit's placeholders.
    pub filepath: String,
    /// The first option that Starling does not serve. A new request is refused for it. Recordings that earlier versions have started in
    /// spite of it are composed without it.
    pub refused: Option<PlanError>,
}

/// Outputs of a request. Only a single file is supported.
struct Outputs {
    files: Vec<lk::EncodedFileOutput>,
    streams: usize,
    segments: usize,
    images: usize,
}

impl Outputs {
    /// The path of the file; empty = default.
    fn file(&self) -> Result<String, PlanError> {
        let others = [
            (self.streams, "a stream output"),
            (self.segments, "a segment output"),
            (self.images, "an image output"),
            (self.files.len().saturating_sub(1), "more than one file output"),
        ];
        if let Some((_, what)) = others.into_iter().find(|(count, _)| *count > 0) {
            return Err(PlanError::Unsupported(what));
        }
        self.files.first().map_or(Ok(String::new()), file_path)
    }
}

fn file_path(file: &lk::EncodedFileOutput) -> Result<String, PlanError> {
    if file.output.is_some() {
        return Err(PlanError::Unsupported("an upload to a cloud"));
    }
    match file.file_type() {
        lk::EncodedFileType::DefaultFiletype | lk::EncodedFileType::Mp4 => Ok(file.filepath.clone()),
        lk::EncodedFileType::Ogg => Err(PlanError::Unsupported("the file type OGG")),
        lk::EncodedFileType::Mp3 => Err(PlanError::Unsupported("the file type MP3")),
    }
}

/// Parses LiveKit's name of a layout. Its colour scheme is ignored.
fn layout(name: &str) -> Result<Layout, PlanError> {
    let bare = name.strip_suffix("-light").or_else(|| name.strip_suffix("-dark")).unwrap_or(name);
    match bare {
        "" => Ok(Layout::Grid),
        "single-speaker" => Ok(Layout::Single),
        name => Ok(name.parse()?),
    }
}

/// Changes the layout of a room's recording.
///
/// # Errors
/// [`PlanError`] for an unknown layout, and a recording without one.
pub fn set_layout(info: &mut lk::EgressInfo, name: &str) -> Result<(), PlanError> {
    let request = match &mut info.request {
        Some(Request::RoomComposite(request)) if !request.audio_only => request,
        _ => return Err(PlanError::NoLayout),
    };
    if layout(name)? == Layout::AudioOnly {
        return Err(PlanError::NoLayout);
    }
    request.layout = name.to_owned();
    Ok(())
}

/// Size and encoding of a request: each kind of request has its own type of options.
macro_rules! format_of {
    ($options:expr, $module:ident) => {
        match $options {
            Some(lk::$module::Options::Preset(preset)) => encoding::of_preset(*preset),
            Some(lk::$module::Options::Advanced(options)) => encoding::of_options(options),
            None => encoding::of_preset(0),
        }
    };
}

/// Outputs of a composite request. Older clients name a single one in `output`, whose type each kind of request defines anew.
macro_rules! outputs_of {
    ($request:expr, $module:ident) => {{
        use lk::$module::Output;
        let mut outputs = Outputs {
            files: $request.file_outputs.clone(),
            streams: $request.stream_outputs.len(),
            segments: $request.segment_outputs.len(),
            images: $request.image_outputs.len(),
        };
        match &$request.output {
            Some(Output::File(file)) => outputs.files.push(file.clone()),
            Some(Output::Stream(_)) => outputs.streams += 1,
            Some(Output::Segments(_)) => outputs.segments += 1,
            None => {}
        }
        outputs
    }};
}

impl Plan {
    /// The layout at the start; a grid for a single track.
    pub fn layout(&self) -> Layout {
        self.composition.map_or(Layout::Grid, |composition| composition.layout)
    }

    /// Translates a request.
    ///
    /// # Errors
    /// [`PlanError`] for unsupported, missing and invalid options.
    pub fn of_request(request: Option<&Request>) -> Result<Self, PlanError> {
        let mut plan = match request.ok_or(PlanError::Missing("the request"))? {
            Request::RoomComposite(request) => room_plan(request)?,
            Request::Participant(request) => participant_plan(request)?,
            Request::TrackComposite(request) => track_composite_plan(request)?,
            Request::Track(request) => track_plan(request)?,
            Request::Web(_) => return Err(PlanError::Unsupported("a web page")),
            Request::Egress(_) => return Err(PlanError::Unsupported("StartEgress")),
            Request::Replay(_) => return Err(PlanError::Unsupported("a replay")),
        };
        if plan.room.is_empty() {
            return Err(PlanError::Missing("room_name"));
        }
        if plan.filepath.len() > FILEPATH_BYTES_MAX {
            plan.refused = Some(PlanError::FilepathTooLong(plan.filepath.len()));
        }
        Ok(plan)
    }

    /// A plan with composition.
    fn composed(room: &str, selection: Selection, layout: Layout, format: Format, filepath: String) -> Self {
        let (canvas, encoding, refused) = format;
        let has_names = matches!(selection, Selection::Room { .. });
        let composition = Composition { encoding, has_names, ..Composition::new(layout, canvas) };
        let refused = refused.map(PlanError::Unsupported);
        Self { room: room.to_owned(), selection, composition: Some(composition), filepath, refused }
    }
}

#[expect(deprecated, reason = "older clients name the output there")]
fn room_plan(request: &lk::RoomCompositeEgressRequest) -> Result<Plan, PlanError> {
    if !request.custom_base_url.is_empty() {
        return Err(PlanError::Unsupported("custom_base_url"));
    }
    if request.audio_only && request.video_only {
        return Err(PlanError::Unsupported("audio_only together with video_only"));
    }
    let outputs = outputs_of!(request, room_composite_egress_request);
    let layout = if request.audio_only { Layout::AudioOnly } else { layout(&request.layout)? };
    let selection = Selection::Room { audio: !request.video_only, video: !request.audio_only };
    let format = format_of!(&request.options, room_composite_egress_request)?;
    let mut plan = Plan::composed(&request.room_name, selection, layout, format, outputs.file()?);
    if let Some(composition) = &mut plan.composition {
        composition.audio_mixing = encoding::audio_mixing(request.audio_mixing());
    }
    Ok(plan)
}

fn participant_plan(request: &lk::ParticipantEgressRequest) -> Result<Plan, PlanError> {
    if request.identity.is_empty() {
        return Err(PlanError::Missing("identity"));
    }
    let outputs = Outputs {
        files: request.file_outputs.clone(),
        streams: request.stream_outputs.len(),
        segments: request.segment_outputs.len(),
        images: request.image_outputs.len(),
    };
    let selection = Selection::Participant { identity: request.identity.clone(), screen: request.screen_share };
    let format = format_of!(&request.options, participant_egress_request)?;
    Ok(Plan::composed(&request.room_name, selection, Layout::Grid, format, outputs.file()?))
}

#[expect(deprecated, reason = "older clients name the output there")]
fn track_composite_plan(request: &lk::TrackCompositeEgressRequest) -> Result<Plan, PlanError> {
    let sids = [&request.audio_track_id, &request.video_track_id].into_iter().filter(|sid| !sid.is_empty());
    let sids: Vec<String> = sids.cloned().collect();
    if sids.is_empty() {
        return Err(PlanError::Missing("audio_track_id or video_track_id"));
    }
    let outputs = outputs_of!(request, track_composite_egress_request);
    let layout = if request.video_track_id.is_empty() { Layout::AudioOnly } else { Layout::Grid };
    let format = format_of!(&request.options, track_composite_egress_request)?;
    Ok(Plan::composed(&request.room_name, Selection::Tracks(sids), layout, format, outputs.file()?))
}

fn track_plan(request: &lk::TrackEgressRequest) -> Result<Plan, PlanError> {
    use lk::track_egress_request::Output;
    if request.track_id.is_empty() {
        return Err(PlanError::Missing("track_id"));
    }
    let filepath = match &request.output {
        Some(Output::File(file)) if file.output.is_some() => {
            return Err(PlanError::Unsupported("an upload to a cloud"));
        }
        Some(Output::File(file)) => file.filepath.clone(),
        Some(Output::WebsocketUrl(_)) => return Err(PlanError::Unsupported("a WebSocket output")),
        None => String::new(),
    };
    let selection = Selection::Tracks(vec![request.track_id.clone()]);
    Ok(Plan { room: request.room_name.clone(), selection, composition: None, filepath, refused: None })
}

#[cfg(test)]
mod tests {
    use super::*;
    use starling_recording::compose::Encoding;

    #[test]
    fn unsupported_requests_are_refused_with_the_reason() {
        let room = |change: &dyn Fn(&mut lk::RoomCompositeEgressRequest)| {
            let mut request = lk::RoomCompositeEgressRequest { room_name: "room".into(), ..Default::default() };
            change(&mut request);
            Plan::of_request(Some(&Request::RoomComposite(request)))
        };
        let plan = room(&|request| request.layout = "speaker-light".into()).expect("plan");
        assert_eq!(plan.selection, Selection::Room { audio: true, video: true });
        assert_eq!(plan.layout(), Layout::Speaker);
        assert_eq!(
            room(&|request| request.audio_only = true).expect("plan").selection,
            Selection::Room { audio: true, video: false }
        );
        assert_eq!(room(&|request| request.room_name.clear()), Err(PlanError::Missing("room_name")));
        assert!(matches!(room(&|request| request.layout = "mosaic".into()), Err(PlanError::Layout(_))));
        let stream = room(&|request| request.stream_outputs.push(lk::StreamOutput::default()));
        assert_eq!(stream, Err(PlanError::Unsupported("a stream output")));
        assert_eq!(Plan::of_request(None), Err(PlanError::Missing("the request")));
    }

    #[test]
    #[expect(deprecated, reason = "options that have no effect are refused")]
    fn encoding_options_are_served_or_refused_by_name() {
        let plan = |options: lk::EncodingOptions, filepath: &str| {
            let options = Some(lk::participant_egress_request::Options::Advanced(options));
            let file_outputs = vec![lk::EncodedFileOutput { filepath: filepath.into(), ..Default::default() }];
            let (room_name, identity) = ("room".into(), "ada".into());
            let request =
                lk::ParticipantEgressRequest { room_name, identity, options, file_outputs, ..Default::default() };
            Plan::of_request(Some(&Request::Participant(request))).expect("a plan")
        };
        let common = lk::EncodingOptions {
            framerate: 60,
            video_codec: lk::VideoCodec::H264Main as i32,
            video_bitrate: 3_000,
            audio_codec: lk::AudioCodec::Opus as i32,
            audio_bitrate: 1_000_000,
            audio_frequency: 44_100,
            key_frame_interval: 0.5,
            ..Default::default()
        };
        let served = plan(common, "x");
        let encoding = Encoding {
            is_60_fps: true,
            profile: Some("main"),
            video_kbps_max: Some(3_000),
            key_frame_ms: Some(500),
            audio_kbps: Some(512),
            audio_hz: Some(44_100),
        };
        assert_eq!((served.composition.expect("composed").encoding, served.refused), (encoding, None));
        assert_eq!(plan(lk::EncodingOptions { depth: 24, ..common }, "x").refused, None);
        for (options, refused) in [
            (lk::EncodingOptions { video_codec: lk::VideoCodec::Vp8 as i32, ..common }, "the video codec VP8"),
            (lk::EncodingOptions { audio_codec: lk::AudioCodec::AcMp3 as i32, ..common }, "the audio codec MP3"),
            (lk::EncodingOptions { audio_frequency: 7, ..common }, "this audio_frequency"),
            (lk::EncodingOptions { depth: 30, ..common }, "this depth"),
            (lk::EncodingOptions { audio_quality: 80, ..common }, "audio_quality"),
            (lk::EncodingOptions { video_quality: 80, ..common }, "video_quality"),
        ] {
            assert_eq!(plan(options, "x").refused, Some(PlanError::Unsupported(refused)));
        }
        assert_eq!(plan(common, &"x".repeat(1_025)).refused, Some(PlanError::FilepathTooLong(1_025)));
    }
}
