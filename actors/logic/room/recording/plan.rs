//! Translation of LiveKit's egress requests into a [`Plan`]: tracks, composition and file name.

use crate::recording::cuts::Cuts;
use crate::recording::encoding;
use crate::recording::encoding::Format;
use crate::recording::media_source;
use crate::recording::output::{self, Content, FileOutput, Outputs};
use crate::recording::plan_error::{FILEPATH_BYTES_MAX, PlanError, WEBHOOKS_MAX};
use crate::recording::selection::{Selection, VideoSource};
use crate::recording::streams;
use starling_actor_types::bucket::Bucket;
use starling_actor_types::stream_url::StreamUrl;
use starling_protocol::RoomName;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::egress_info::Request;
use starling_protocol::livekit::start_egress_request::Source;
use starling_recording::compose::{AudioMixing, Composition, FileType, Layout};

/// Settings of a recording.
#[derive(Clone, Debug, PartialEq)]
pub struct Plan {
    /// The room's name.
    pub room: RoomName,
    /// Tracks of the recording.
    pub selection: Selection,
    /// How the first file is composed; `None`: the file of a single track, without composition.
    pub composition: Option<Composition>,
    /// The files, at least one unless it is a live stream. The cluster keeps the first.
    pub files: Vec<FileOutput>,
    /// The destinations, if it is a live stream.
    pub streams: Option<Vec<StreamUrl>>,
    /// The segment and image outputs, which make it a live stream too.
    pub cuts: Cuts,
    /// The URLs of the request's own webhooks.
    pub webhook_urls: Vec<String>,
    /// The first option that Starling does not serve. A new request is refused for it. Recordings that earlier versions have started in
    /// spite of it are composed without it.
    pub refused: Option<PlanError>,
}

/// The webhooks that a request names for the events of its recording.
#[must_use]
pub fn requested_webhooks(request: &Request) -> &[lk::WebhookConfig] {
    match request {
        Request::RoomComposite(request) => &request.webhooks,
        Request::Participant(request) => &request.webhooks,
        Request::TrackComposite(request) => &request.webhooks,
        Request::Track(request) => &request.webhooks,
        Request::Egress(request) => &request.webhooks,
        // Such requests are refused.
        Request::Web(_) | Request::Replay(_) => &[],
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
    let current = match &mut info.request {
        Some(Request::RoomComposite(request)) if !request.audio_only => &mut request.layout,
        Some(Request::Egress(lk::StartEgressRequest { source: Some(Source::Template(template)), .. }))
            if !template.audio_only =>
        {
            &mut template.layout
        }
        _ => return Err(PlanError::NoLayout),
    };

    if layout(name)? == Layout::AudioOnly {
        return Err(PlanError::NoLayout);
    }
    name.clone_into(current);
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
            files: $request.file_outputs.iter().map(Into::into).collect(),
            streams: $request.stream_outputs.len(),
            segments: $request.segment_outputs.iter().map(output::segments).collect(),
            images: $request.image_outputs.iter().map(output::images).collect(),
            is_unified: false,
        };
        match &$request.output {
            // LiveKit's SDKs repeat a single output here for older servers.
            Some(Output::File(file)) if $request.file_outputs.contains(file) => {}
            Some(Output::File(file)) => outputs.files.push(file.into()),
            Some(Output::Stream(_)) => outputs.streams += 1,
            Some(Output::Segments(it)) if $request.segment_outputs.contains(it) => {}
            Some(Output::Segments(it)) => outputs.segments.push(output::segments(it)),
            None => {}
        }
        outputs
    }};
}

impl Plan {
    /// The layout at the start; a grid for a single track.
    pub fn layout(&self) -> Layout {
        self.composition.as_ref().map_or(Layout::Grid, |composition| composition.layout)
    }

    /// Whether a node composes it while it runs.
    pub const fn is_live(&self) -> bool {
        self.streams.is_some() || !self.cuts.is_empty()
    }

    /// The buckets that the request names.
    pub fn buckets(&self) -> Vec<&Bucket> {
        self.files.iter().filter_map(|file| file.bucket.as_ref()).chain(self.cuts.buckets()).collect()
    }

    /// Translates a request.
    ///
    /// # Errors
    /// [`PlanError`] for unsupported, missing and invalid options.
    pub fn of_request(request: Option<&Request>) -> Result<Self, PlanError> {
        let request = request.ok_or(PlanError::Missing("the request"))?;
        let mut plan = match request {
            Request::RoomComposite(request) => room_plan(request)?,
            Request::Participant(request) => participant_plan(request)?,
            Request::TrackComposite(request) => track_composite_plan(request)?,
            Request::Track(request) => track_plan(request)?,
            Request::Web(_) => return Err(PlanError::Unsupported("a web page")),
            Request::Egress(request) => unified_plan(request)?,
            Request::Replay(_) => return Err(PlanError::Unsupported("a replay")),
        };
        plan.streams = streams::destinations(request)?;

        let webhooks = requested_webhooks(request);
        if webhooks.len() > WEBHOOKS_MAX {
            plan.refused = Some(PlanError::TooManyWebhooks(webhooks.len()));
        }

        plan.webhook_urls = webhooks.iter().take(WEBHOOKS_MAX).map(|webhook| webhook.url.clone()).collect();
        if plan.streams.is_some() && plan.composition.is_none() {
            return Err(PlanError::Unsupported("a stream output with PASSTHROUGH"));
        }
        if plan.room.is_empty() {
            return Err(PlanError::Missing("room_name"));
        }

        if let Some(file) = plan.files.iter().find(|file| file.filepath.len() > FILEPATH_BYTES_MAX) {
            plan.refused = Some(PlanError::FilepathTooLong(file.filepath.len()));
        }
        Ok(plan)
    }

    /// How one of the files is composed; `None`: it is the copy of a single track.
    pub fn composition_of(&self, file: &FileOutput) -> Option<Composition> {
        let first = self.composition.clone()?;
        let layout = if file.file_type == FileType::Mp4 { first.layout } else { Layout::AudioOnly };
        Some(Composition { layout, file_type: file.file_type, ..first })
    }

    /// A plan with composition.
    fn composed(
        room: &RoomName,
        selection: Selection,
        layout: Layout,
        audio_mixing: AudioMixing,
        format: Format,
        outputs: Outputs,
    ) -> Result<Self, PlanError> {
        let Format { canvas, encoding, audio_codec, refused } = format;
        let has_audio = match &selection {
            Selection::Room { audio, .. } => *audio,
            Selection::Media { audio, .. } => audio.as_ref().is_none_or(|sources| !sources.is_empty()),
            Selection::Participant { .. } | Selection::Tracks(_) => true,
        };

        let cuts = Cuts::new(&outputs.segments, &outputs.images)?;
        let is_of_track = matches!(selection, Selection::Tracks(_) | Selection::Media { video: Some(_), .. })
            && !matches!(selection, Selection::Media { video: Some(VideoSource::Participant { .. }), .. });
        if is_of_track && cuts.templates().any(|template| template.contains("{publisher_identity}")) {
            return Err(PlanError::Unsupported("{publisher_identity} in the names of a track's segments or images"));
        }

        let files = outputs.files(Content { has_audio, has_video: layout != Layout::AudioOnly, audio_codec })?;
        let has_names = matches!(selection, Selection::Room { .. });
        let file_type = files.first().map_or(FileType::Mp4, |file| file.file_type);
        let composition = Some(Composition { layout, canvas, has_names, encoding, audio_mixing, file_type });
        Ok(Self {
            room: room.to_owned(),
            selection,
            composition,
            files,
            streams: None,
            cuts,
            webhook_urls: Vec::new(),
            refused: refused.map(PlanError::Unsupported),
        })
    }

    /// A plan for the copy of one track.
    fn copied(room: &RoomName, track: String, outputs: Outputs) -> Result<Self, PlanError> {
        if !outputs.segments.is_empty() || !outputs.images.is_empty() {
            return Err(PlanError::Unsupported("a segment or image output with PASSTHROUGH"));
        }
        if outputs.files.iter().any(|requested| requested.file.file_type != 0) {
            return Err(PlanError::Conflict("with PASSTHROUGH the track's codec decides the file_type"));
        }

        let files =
            outputs.files(Content { has_audio: true, has_video: true, audio_codec: lk::AudioCodec::DefaultAc })?;
        let selection = Selection::Tracks(vec![track]);
        Ok(Self {
            room: room.to_owned(),
            selection,
            composition: None,
            files,
            streams: None,
            cuts: Cuts::default(),
            webhook_urls: Vec::new(),
            refused: None,
        })
    }
}

/// The tracks and the layout of a whole room.
fn room_source(template: &lk::TemplateSource) -> Result<(Selection, Layout), PlanError> {
    if !template.custom_base_url.is_empty() {
        return Err(PlanError::Unsupported("custom_base_url"));
    }
    if template.audio_only && template.video_only {
        return Err(PlanError::Unsupported("audio_only together with video_only"));
    }
    let layout = if template.audio_only { Layout::AudioOnly } else { layout(&template.layout)? };
    Ok((Selection::Room { audio: !template.video_only, video: !template.audio_only }, layout))
}

#[expect(deprecated, reason = "older clients name the output there")]
fn room_plan(request: &lk::RoomCompositeEgressRequest) -> Result<Plan, PlanError> {
    let (selection, layout) = room_source(&lk::TemplateSource {
        layout: request.layout.clone(),
        audio_only: request.audio_only,
        video_only: request.video_only,
        custom_base_url: request.custom_base_url.clone(),
    })?;

    let outputs = outputs_of!(request, room_composite_egress_request);
    let format = format_of!(&request.options, room_composite_egress_request)?;
    Plan::composed(
        RoomName::from_ref(&request.room_name),
        selection,
        layout,
        encoding::audio_mixing(request.audio_mixing()),
        format,
        outputs,
    )
}

fn unified_plan(request: &lk::StartEgressRequest) -> Result<Plan, PlanError> {
    use lk::start_egress_request::Encoding;

    let is_passthrough = request.encoding == Some(Encoding::Preset(lk::EncodingOptionsPreset::Passthrough as i32));
    let (selection, layout, mixing) = match request.source.as_ref().ok_or(PlanError::Missing("template or media"))? {
        Source::Web(_) => return Err(PlanError::Unsupported("a web page")),
        Source::Template(template) => {
            room_source(template).map(|(selection, layout)| (selection, layout, AudioMixing::Both))?
        }
        Source::Media(media) if is_passthrough => {
            return Plan::copied(
                RoomName::from_ref(&request.room_name),
                media_source::single_track(media)?,
                Outputs::of_unified(request)?,
            );
        }
        Source::Media(media) => {
            let (selection, routes) = media_source::read(media)?;
            (
                selection,
                if media.video.is_some() { Layout::Grid } else { Layout::AudioOnly },
                AudioMixing::Routes(routes),
            )
        }
    };

    let format = match &request.encoding {
        Some(Encoding::Preset(preset)) => encoding::of_preset(*preset),
        Some(Encoding::Advanced(options)) => encoding::of_options(options),
        None => encoding::of_preset(0),
    }?;
    Plan::composed(
        RoomName::from_ref(&request.room_name),
        selection,
        layout,
        mixing,
        format,
        Outputs::of_unified(request)?,
    )
}

fn participant_plan(request: &lk::ParticipantEgressRequest) -> Result<Plan, PlanError> {
    if request.identity.is_empty() {
        return Err(PlanError::Missing("identity"));
    }

    let outputs = Outputs {
        files: request.file_outputs.iter().map(Into::into).collect(),
        streams: request.stream_outputs.len(),
        segments: request.segment_outputs.iter().map(output::segments).collect(),
        images: request.image_outputs.iter().map(output::images).collect(),
        is_unified: false,
    };

    let selection = Selection::Participant { identity: request.identity.as_str().into(), screen: request.screen_share };
    let format = format_of!(&request.options, participant_egress_request)?;
    Plan::composed(RoomName::from_ref(&request.room_name), selection, Layout::Grid, AudioMixing::Both, format, outputs)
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
    Plan::composed(
        RoomName::from_ref(&request.room_name),
        Selection::Tracks(sids),
        layout,
        AudioMixing::Both,
        format,
        outputs,
    )
}

fn track_plan(request: &lk::TrackEgressRequest) -> Result<Plan, PlanError> {
    use lk::track_egress_request::Output;

    if request.track_id.is_empty() {
        return Err(PlanError::Missing("track_id"));
    }

    let files = match &request.output {
        Some(Output::File(file)) => vec![file.into()],
        Some(Output::WebsocketUrl(_)) => return Err(PlanError::Unsupported("a WebSocket output")),
        None => Vec::new(),
    };
    Plan::copied(
        RoomName::from_ref(&request.room_name),
        request.track_id.clone(),
        Outputs { files, ..Outputs::default() },
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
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

        let stream = room(&|request| request.stream_outputs.push(lk::StreamOutput::default())).expect("plan");
        assert_eq!((stream.files, stream.streams), (vec![], Some(vec![])));
        assert_eq!(Plan::of_request(None), Err(PlanError::Missing("the request")));
    }

    fn plan(info: serde_json::Value) -> Result<Plan, String> {
        let info: lk::EgressInfo = serde_json::from_value(info).map_err(|error| error.to_string())?;
        Plan::of_request(info.request.as_ref()).map_err(|error| error.to_string())
    }

    #[test]
    fn the_type_of_a_file_follows_the_request() {
        let s3 = json!({"bucket": "b"});
        for (audio_only, file, expected) in [
            (true, json!({}), FileType::Mp4),
            (true, json!({"s3": s3}), FileType::Ogg),
            (true, json!({"s3": s3, "filepath": "a.mp4"}), FileType::Mp4),
            (true, json!({"filepath": "a.MP3"}), FileType::Mp3),
            (true, json!({"filepath": "a.mp4", "fileType": "OGG"}), FileType::Ogg),
            (false, json!({"s3": s3, "filepath": "a.ogg"}), FileType::Mp4),
        ] {
            // The JavaScript SDK names a single output twice.
            let request = json!({"roomName": "r", "audioOnly": audio_only, "file": file, "fileOutputs": [file]});
            let files = plan(json!({"roomComposite": request})).unwrap().files;
            assert_eq!(files.iter().map(|file| file.file_type).collect::<Vec<_>>(), [expected], "{file}");
        }
    }

    #[test]
    fn a_further_file_of_a_video_follows_its_ending() {
        let files = json!([{"filepath": "a.mp3"}, {"filepath": "a.mp3"}, {"filepath": "a"}]);
        let files = plan(json!({"roomComposite": {"roomName": "r", "fileOutputs": files}})).unwrap().files;
        let types: Vec<_> = files.iter().map(|file| file.file_type).collect();
        assert_eq!(types, [FileType::Mp4, FileType::Mp3, FileType::Mp4]);
    }

    #[test]
    fn outputs_and_sources_that_do_not_fit_are_refused() {
        let file = json!({"file": {}});
        let ogg = json!({"file": {"fileType": "OGG"}});
        let uploaded = json!({"file": {"fileType": "OGG"}, "storage": {"s3": {"bucket": "b"}}});
        for (mut request, cause) in [
            (json!({"outputs": [file]}), "template or media is missing"),
            (json!({"template": {}}), "outputs is missing"),
            (json!({"web": {}, "outputs": [file]}), "a web page is not supported"),
            (json!({"template": {}, "outputs": [ogg]}), "record only audio"),
            (json!({"template": {"videoOnly": true}, "outputs": [file, uploaded]}), "need a recording with audio"),
            (json!({"template": {}, "outputs": [file, uploaded, uploaded, uploaded, uploaded]}), "at most 4"),
            (json!({"template": {}, "outputs": [file], "storage": {"s3": {}}}), "s3.bucket must be"),
            (
                json!({"template": {}, "outputs": [file], "advanced": {"audioCodec": "AC_MP3"}}),
                "needs the file type MP3",
            ),
            (json!({"template": {}, "outputs": [file], "preset": "PASSTHROUGH"}), "with the source media"),
            (json!({"media": {}, "outputs": [file]}), "the video or the audio of media is missing"),
            (
                json!({"media": {"audio": {"captureAll": true}}, "outputs": [file], "preset": "PASSTHROUGH"}),
                "needs one track",
            ),
        ] {
            request["roomName"] = "r".into();
            let error = plan(json!({"egress": request})).unwrap_err();
            assert!(error.contains(cause), "{request}: {error}");
        }
    }

    #[test]
    #[expect(deprecated, reason = "options that have no effect are refused")]
    fn encoding_options_are_served_or_refused_by_name() {
        let plan = |options: lk::EncodingOptions, filepath: &str| {
            let options = Some(lk::participant_egress_request::Options::Advanced(options));
            let file_outputs = vec![lk::EncodedFileOutput { filepath: filepath.into(), ..Default::default() }];
            let room_name = "room".into();
            let identity = "ada".into();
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
