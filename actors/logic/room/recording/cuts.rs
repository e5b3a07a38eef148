//! Cuts: the outputs that are cut from a live stream, which are HLS segments and images.

use crate::recording::file_name::{filled, media_ending, timestamp};
use crate::recording::plan_error::PlanError;
use starling_actor_types::bucket::Bucket;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::egress_info::Request;
use starling_protocol::livekit::storage_config::Provider;

/// Longest segment in a bucket, and longest one that nodes keep in memory, seconds.
const SEGMENT_S_MAX: (u32, u32) = (60, 10);
const IMAGE_OUTPUTS_MAX: usize = 4;
const IMAGE_INTERVAL_S_MAX: u32 = 86_400;
const IMAGE_SIDE_MAX: u32 = 4_096;
/// Longest template of a name, which leaves room for a suffix within the limit of S3.
const NAME_BYTES_MAX: usize = 900;

/// The segment and image outputs of a request.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Cuts {
    /// HLS.
    pub segments: Option<SegmentOutput>,
    /// Snapshots, in the order of `image_results`.
    pub images: Vec<ImageOutput>,
}

/// A segment output. Every node serves one that names no bucket.
#[derive(Clone, Debug, PartialEq)]
pub struct SegmentOutput {
    /// The bucket that the request names.
    pub bucket: Option<Bucket>,
    /// Requested length of a segment, seconds.
    pub duration_s: Option<u32>,
    /// Whether LiveKit's manifest is uploaded beside the playlist.
    pub has_manifest: bool,
    prefix: String,
    playlist: String,
    live_playlist: String,
    has_timestamps: bool,
}

/// An image output.
#[derive(Clone, Debug, PartialEq)]
pub struct ImageOutput {
    /// The bucket that the request names.
    pub bucket: Option<Bucket>,
    /// Time between two images, seconds.
    pub interval_s: u32,
    /// Width and height; 0 follows from the other one, or from the stream.
    pub size: (u32, u32),
    /// Whether LiveKit's manifest is uploaded beside the images.
    pub has_manifest: bool,
    prefix: String,
    suffix: lk::ImageFileSuffix,
}

/// The names of a segment output's objects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SegmentNames {
    /// The folder of the playlists, empty or with a slash at its end. The other names are relative to it.
    pub folder: String,
    /// The playlist with all segments.
    pub playlist: String,
    /// The playlist with the latest segments, if it is requested.
    pub live_playlist: Option<String>,
    prefix: String,
    /// The start of the egress, if names have times.
    start_ns: Option<i64>,
}

impl Cuts {
    pub(super) fn new(
        segments: &[(lk::SegmentedFileOutput, Option<Provider>)],
        images: &[(lk::ImageOutput, Option<Provider>)],
    ) -> Result<Self, PlanError> {
        if segments.len() > 1 || images.len() > IMAGE_OUTPUTS_MAX {
            return Err(PlanError::Conflict("an egress has at most 1 segment output and 4 image outputs"));
        }

        let cuts = Self {
            segments: segments
                .first()
                .map(|(output, provider)| SegmentOutput::new(output, provider.clone()))
                .transpose()?,
            images: images
                .iter()
                .map(|(output, provider)| ImageOutput::new(output, provider.clone()))
                .collect::<Result<_, _>>()?,
        };
        if cuts.templates().any(|template| template.len() > NAME_BYTES_MAX) {
            return Err(PlanError::Conflict("a name of a segment or image output has more than 900 bytes"));
        }

        Ok(cuts)
    }

    /// Whether the request has none.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.segments.is_none() && self.images.is_empty()
    }

    /// Whether every node serves the stream as HLS.
    #[must_use]
    pub fn is_served(&self) -> bool {
        self.segments.as_ref().is_some_and(|output| output.bucket.is_none())
    }

    /// Whether an output has no use without a bucket, and names none.
    #[must_use]
    pub fn needs_default_bucket(&self) -> bool {
        let has_names = |it: &SegmentOutput| it.has_timestamps || it.templates().iter().any(|name| !name.is_empty());
        self.is_served() && self.segments.as_ref().is_some_and(has_names)
            || self.images.iter().any(|it| it.bucket.is_none())
    }

    /// Whether key frames every two seconds would miss the start of a segment or an image.
    #[must_use]
    pub fn has_odd_interval(&self) -> bool {
        let segment = self.segments.as_ref().and_then(|output| output.duration_s);
        self.images.iter().map(|output| output.interval_s).chain(segment).any(|seconds| seconds % 2 == 1)
    }

    pub(super) fn buckets(&self) -> impl Iterator<Item = &Bucket> {
        self.segments.iter().map(|it| &it.bucket).chain(self.images.iter().map(|it| &it.bucket)).flatten()
    }

    pub(super) fn templates(&self) -> impl Iterator<Item = &String> {
        self.segments.iter().flat_map(SegmentOutput::templates).chain(self.images.iter().map(|it| &it.prefix))
    }

    /// Adds the results of an egress that starts now.
    pub(crate) fn add_results(&self, info: &mut lk::EgressInfo) {
        if let Some(names) = self.segments.as_ref().map(|output| output.names(info)) {
            let served = if self.is_served() { format!("/hls/{}/index.m3u8", info.egress_id) } else { String::new() };
            info.segment_results = vec![lk::SegmentsInfo {
                playlist_name: format!("{}{}", names.folder, names.playlist),
                live_playlist_name: names.live_playlist.map(|name| names.folder + &name).unwrap_or_default(),
                playlist_location: served.clone(),
                live_playlist_location: served,
                ..Default::default()
            }];
        }

        let result = |filename_prefix| lk::ImagesInfo { filename_prefix, ..Default::default() };
        info.image_results = self.image_prefixes(info).into_iter().map(result).collect();
    }

    /// The prefixes of the image outputs. One whose images would replace those of an earlier output gets `-2`, `-3` or `-4`.
    fn image_prefixes(&self, egress: &lk::EgressInfo) -> Vec<String> {
        let mut prefixes: Vec<String> = Vec::new();
        for output in &self.images {
            let is_taken = |prefix: &str| {
                let mut earlier = self.images.iter().zip(&prefixes);
                earlier.any(|(other, taken)| other.series(taken) == output.series(prefix))
            };

            let requested = output.prefix(egress);
            let mut prefix = requested.clone();
            let mut number = 1;
            while is_taken(&prefix) {
                number += 1;
                prefix = format!("{requested}-{number}");
            }
            prefixes.push(prefix);
        }

        prefixes
    }
}

impl SegmentOutput {
    fn new(output: &lk::SegmentedFileOutput, provider: Option<Provider>) -> Result<Self, PlanError> {
        match lk::SegmentedFileProtocol::try_from(output.protocol) {
            Ok(lk::SegmentedFileProtocol::DefaultSegmentedFileProtocol | lk::SegmentedFileProtocol::HlsProtocol) => {}
            Ok(lk::SegmentedFileProtocol::HlsFmp4Protocol) | Err(_) => {
                return Err(PlanError::Unsupported("this protocol"));
            }
        }
        let suffix = lk::SegmentedFileSuffix::try_from(output.filename_suffix);
        if output.segment_duration > if provider.is_some() { SEGMENT_S_MAX.0 } else { SEGMENT_S_MAX.1 } {
            return Err(PlanError::Conflict(
                "segment_duration is at most 60 s, and 10 s if the output names no bucket",
            ));
        }

        let this = Self {
            bucket: provider.map(Bucket::new).transpose()?,
            duration_s: Some(output.segment_duration).filter(|seconds| *seconds > 0),
            has_manifest: !output.disable_manifest,
            prefix: output.filename_prefix.clone(),
            playlist: output.playlist_name.clone(),
            live_playlist: output.live_playlist_name.clone(),
            has_timestamps: suffix.map_err(|_| PlanError::Unsupported("this filename_suffix"))?
                == lk::SegmentedFileSuffix::Timestamp,
        };

        let names = this.names_with(str::to_owned, "{room_name}-{time}");
        let (live_folder, _) = split(&this.live_playlist);
        if !live_folder.is_empty() && live_folder != names.folder {
            return Err(PlanError::Conflict("live_playlist_name must be in the folder of playlist_name"));
        }
        if names.live_playlist == Some(names.playlist) {
            return Err(PlanError::Conflict("live_playlist_name must differ from playlist_name"));
        }

        Ok(this)
    }

    const fn templates(&self) -> [&String; 3] {
        [&self.prefix, &self.playlist, &self.live_playlist]
    }

    /// The names in a bucket, as LiveKit forms them.
    #[must_use]
    pub fn names(&self, egress: &lk::EgressInfo) -> SegmentNames {
        let names = self.names_with(|template| filled(template, egress), &default_name(egress));
        SegmentNames { start_ns: self.has_timestamps.then_some(egress.started_at), ..names }
    }

    fn names_with(&self, fill: impl Fn(&str) -> String, default: &str) -> SegmentNames {
        let [prefix, playlist, live] = self.templates().map(|template| fill(template));
        let (prefix_folder, prefix) = split(&prefix);
        let (folder, playlist) = split(&playlist);
        let (folder, subfolder) =
            if folder.is_empty() || folder == prefix_folder { (prefix_folder, "") } else { (folder, prefix_folder) };
        let playlist = [stem(playlist), prefix].into_iter().find(|name| !name.is_empty()).unwrap_or(default);

        SegmentNames {
            folder: folder.to_owned(),
            playlist: format!("{playlist}.m3u8"),
            live_playlist: Some(stem(split(&live).1))
                .filter(|name| !name.is_empty())
                .map(|name| format!("{name}.m3u8")),
            prefix: format!(
                "{}{}",
                subfolder.trim_start_matches('/'),
                if prefix.is_empty() { playlist } else { prefix }
            ),
            start_ns: None,
        }
    }
}

impl SegmentNames {
    /// The name of a segment. Its time is the start of the egress plus its place in the playlist, so any node can list all segments.
    #[must_use]
    pub fn segment(&self, number: u64, segment_ms: u32) -> String {
        let offset_ns = i64::try_from(number * u64::from(segment_ms)).unwrap_or(0).saturating_mul(1_000_000);
        let suffix = self.start_ns.map_or_else(|| format!("{number:05}"), |ns| timestamp(ns.saturating_add(offset_ns)));
        format!("{}_{suffix}.ts", self.prefix)
    }
}

impl ImageOutput {
    fn new(output: &lk::ImageOutput, provider: Option<Provider>) -> Result<Self, PlanError> {
        lk::ImageCodec::try_from(output.image_codec).map_err(|_| PlanError::Unsupported("this image_codec"))?;
        let side = |pixels: i32| u32::try_from(pixels).ok().filter(|pixels| *pixels <= IMAGE_SIDE_MAX);
        let size = side(output.width).zip(side(output.height));
        if output.capture_interval > IMAGE_INTERVAL_S_MAX {
            return Err(PlanError::Conflict("capture_interval is at most 86400 s"));
        }

        Ok(Self {
            bucket: provider.map(Bucket::new).transpose()?,
            interval_s: if output.capture_interval == 0 { 10 } else { output.capture_interval },
            size: size.ok_or(PlanError::Conflict("width and height of an image are from 0 to 4096"))?,
            has_manifest: !output.disable_manifest,
            prefix: output.filename_prefix.clone(),
            suffix: output.filename_suffix.try_into().map_err(|_| PlanError::Unsupported("this filename_suffix"))?,
        })
    }

    /// The values that are equal for two outputs whose images have the same names.
    fn series<'a>(&self, prefix: &'a str) -> (Option<String>, &'a str, lk::ImageFileSuffix) {
        (self.bucket.as_ref().map(|bucket| bucket.location("")), prefix.trim_start_matches('/'), self.suffix)
    }

    /// The requested start of all names, with their folder.
    fn prefix(&self, egress: &lk::EgressInfo) -> String {
        let prefix = filled(&self.prefix, egress);
        if split(&prefix).1.is_empty() { prefix + &default_name(egress) } else { prefix }
    }

    /// The name of an image in a bucket. `prefix` is that of the output's result.
    #[must_use]
    pub fn name(&self, prefix: &str, number: u64, taken_at_ns: i64) -> String {
        let suffix = match self.suffix {
            lk::ImageFileSuffix::ImageSuffixIndex => format!("_{number:05}"),
            lk::ImageFileSuffix::ImageSuffixTimestamp => format!("_{}", timestamp(taken_at_ns)),
            lk::ImageFileSuffix::ImageSuffixNoneOverwrite => String::new(),
        };
        format!("{prefix}{suffix}.jpeg")
    }
}

fn default_name(egress: &lk::EgressInfo) -> String {
    let is_participant = matches!(egress.request, Some(Request::Participant(_)));
    filled(if is_participant { "{publisher_identity}-{time}" } else { "{room_name}-{time}" }, egress)
}

/// The folder of a path with its slash, and the rest.
#[must_use]
pub fn split(path: &str) -> (&str, &str) {
    path.split_at(path.rfind('/').map_or(0, |slash| slash + 1))
}

fn stem(name: &str) -> &str {
    match name.rsplit_once('.') {
        Some((stem, _)) if !media_ending(name).is_empty() => stem,
        _ => name,
    }
}

/// Whether an egress has a segment or an image output.
#[must_use]
pub const fn has_cuts(info: &lk::EgressInfo) -> bool {
    !info.segment_results.is_empty() || !info.image_results.is_empty()
}

#[cfg(test)]
mod tests {
    use crate::Plan;
    use serde_json::{Value, json};
    use starling_protocol::livekit as lk;

    fn plan(mut request: Value) -> (lk::EgressInfo, Result<Plan, String>) {
        request["roomName"] = "r".into();
        let info: lk::EgressInfo = serde_json::from_value(json!({"roomName": "r", "roomComposite": request})).unwrap();
        let plan = Plan::of_request(info.request.as_ref()).map_err(|error| error.to_string());
        (info, plan)
    }

    #[test]
    fn segments_have_the_names_of_livekit() {
        for (output, expected) in [
            (json!({}), "r-1970-01-01T000000.m3u8 r-1970-01-01T000000_00003.ts"),
            (json!({"filenamePrefix": "a/{room_name}"}), "a/r.m3u8 r_00003.ts"),
            (json!({"filenamePrefix": "a/s", "playlistName": "a/p.m3u8"}), "a/p.m3u8 s_00003.ts"),
            (json!({"filenamePrefix": "b/s", "playlistName": "../a/p"}), "a/p.m3u8 b/s_00003.ts"),
            (json!({"playlistName": "p", "filenameSuffix": "TIMESTAMP"}), "p.m3u8 p_19700101000012000.ts"),
        ] {
            // The JavaScript SDK names a single output twice.
            let (info, plan) = plan(json!({"segments": output, "segmentOutputs": [output]}));
            let names = plan.unwrap().cuts.segments.unwrap().names(&info);
            assert_eq!(format!("{}{} {}", names.folder, names.playlist, names.segment(3, 4_000)), expected);
        }
    }

    #[test]
    fn image_outputs_with_the_same_names_get_numbers() {
        let elsewhere = json!({"filenamePrefix": "r", "s3": {"bucket": "other"}});
        let outputs =
            json!([{"filenamePrefix": "r"}, {"filenamePrefix": "/{room_name}"}, elsewhere, {"filenamePrefix": "r"}]);
        let (info, plan) = plan(json!({"imageOutputs": outputs}));
        assert_eq!(plan.unwrap().cuts.image_prefixes(&info), ["r", "/r-2", "r", "r-3"]);
    }

    #[test]
    fn wrong_segment_and_image_outputs_are_refused() {
        for (request, cause) in [
            (json!({"segmentOutputs": [{}, {}]}), "at most 1 segment output"),
            (json!({"segmentOutputs": [{"segmentDuration": 11}]}), "segment_duration"),
            (json!({"segmentOutputs": [{"playlistName": "a", "livePlaylistName": "a.m3u8"}]}), "must differ"),
            (json!({"segmentOutputs": [{"playlistName": "a/b", "livePlaylistName": "c/d"}]}), "in the folder"),
            (json!({"segmentOutputs": [{"s3": {}}]}), "s3.bucket must be"),
            (json!({"imageOutputs": [{"width": -1}]}), "width and height"),
            (json!({"imageOutputs": [{}], "audioOnly": true}), "needs video"),
        ] {
            assert!(plan(request).1.unwrap_err().contains(cause), "{cause}");
        }
    }
}
