//! The outputs of an egress request: files with their types and buckets, and the others as requested.

use crate::recording::file_name::media_ending;
use crate::recording::plan_error::{FILES_MAX, PlanError};
use starling_actor_types::bucket::Bucket;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::storage_config::Provider;
use starling_recording::compose::FileType;

/// A file of a recording.
#[derive(Clone, Debug, PartialEq)]
pub struct FileOutput {
    /// Template of its name, with LiveKit's placeholders.
    pub filepath: String,
    /// Its type, unless it is the copy of a single track.
    pub file_type: FileType,
    /// The bucket that the request names for it.
    pub bucket: Option<Bucket>,
    /// Whether LiveKit's manifest is uploaded beside it.
    pub has_manifest: bool,
}

/// A file as requested, in the same form for all kinds of requests.
#[derive(Clone, Default)]
pub(super) struct RequestedFile {
    pub file: lk::FileOutput,
    pub provider: Option<Provider>,
}

/// Converts a bucket: each kind of output defines the choice of providers anew.
macro_rules! provider_of {
    ($output:expr, $module:ident) => {
        $output.clone().map(|output| match output {
            lk::$module::Output::S3(upload) => Provider::S3(upload),
            lk::$module::Output::Gcp(upload) => Provider::Gcp(upload),
            lk::$module::Output::Azure(upload) => Provider::Azure(upload),
            lk::$module::Output::AliOss(upload) => Provider::AliOss(upload),
        })
    };
}

impl From<&lk::EncodedFileOutput> for RequestedFile {
    fn from(output: &lk::EncodedFileOutput) -> Self {
        let lk::EncodedFileOutput { file_type, disable_manifest, .. } = *output;
        let file = lk::FileOutput { file_type, filepath: output.filepath.clone(), disable_manifest };
        Self { file, provider: provider_of!(output.output, encoded_file_output) }
    }
}

impl From<&lk::DirectFileOutput> for RequestedFile {
    fn from(output: &lk::DirectFileOutput) -> Self {
        let filepath = output.filepath.clone();
        let disable_manifest = output.disable_manifest;
        let file = lk::FileOutput { filepath, disable_manifest, ..Default::default() };
        Self { file, provider: provider_of!(output.output, direct_file_output) }
    }
}

/// A segment output with its own bucket.
pub(super) fn segments(output: &lk::SegmentedFileOutput) -> (lk::SegmentedFileOutput, Option<Provider>) {
    (output.clone(), provider_of!(output.output, segmented_file_output))
}

/// An image output with its own bucket.
pub(super) fn images(output: &lk::ImageOutput) -> (lk::ImageOutput, Option<Provider>) {
    (output.clone(), provider_of!(output.output, image_output))
}

/// Outputs of a request.
#[derive(Default)]
pub(super) struct Outputs {
    pub files: Vec<RequestedFile>,
    pub streams: usize,
    pub segments: Vec<(lk::SegmentedFileOutput, Option<Provider>)>,
    pub images: Vec<(lk::ImageOutput, Option<Provider>)>,
    /// Whether they are those of `StartEgress`.
    pub is_unified: bool,
}

/// The content of a recording, from which the types of its files follow.
#[derive(Clone, Copy)]
pub(super) struct Content {
    pub has_audio: bool,
    pub has_video: bool,
    pub audio_codec: lk::AudioCodec,
}

impl Outputs {
    /// The outputs of `StartEgress`. The storage of an output replaces that of the request.
    pub(super) fn of_unified(request: &lk::StartEgressRequest) -> Result<Self, PlanError> {
        let mut outputs = Self { is_unified: true, ..Self::default() };
        for output in &request.outputs {
            let storage = output.storage.as_ref().or(request.storage.as_ref());
            let provider = storage.and_then(|storage| storage.provider.clone());
            match output.config.as_ref().ok_or(PlanError::Missing("the kind of an output"))? {
                lk::output::Config::File(file) => outputs.files.push(RequestedFile { file: file.clone(), provider }),
                lk::output::Config::Stream(_) => outputs.streams += 1,
                lk::output::Config::Segments(it) => outputs.segments.push((it.clone(), segments(it).1.or(provider))),
                lk::output::Config::Images(it) => outputs.images.push((it.clone(), images(it).1.or(provider))),
            }
        }

        if request.outputs.is_empty() { Err(PlanError::Missing("outputs")) } else { Ok(outputs) }
    }

    /// The files, at least one unless there is a stream. The cluster keeps only the first.
    pub(super) fn files(mut self, content: Content) -> Result<Vec<FileOutput>, PlanError> {
        if !self.images.is_empty() && !content.has_video {
            return Err(PlanError::Conflict("an image output needs video"));
        }

        let is_live = self.streams + self.segments.len() + self.images.len() > 0;
        if self.files.len() > FILES_MAX {
            return Err(PlanError::TooManyFiles(self.files.len()));
        }

        if self.files.is_empty() && !is_live {
            self.files.push(RequestedFile::default());
        }

        let file = |(index, requested): (usize, &RequestedFile)| {
            let file_type = self.file_type(requested, content, index == 0)?;
            let bucket = requested.provider.clone().map(Bucket::new).transpose()?;
            match (index, file_type) {
                (_, FileType::Ogg | FileType::Mp3) if !content.has_audio => {
                    Err("OGG and MP3 need a recording with audio")
                }
                (0, FileType::Ogg | FileType::Mp3) if content.has_video => {
                    Err("OGG and MP3 have no video: record only audio, or name an MP4 file first")
                }

                _ => Ok(()),
            }
            .map_err(PlanError::Conflict)?;

            let filepath = requested.file.filepath.clone();
            let has_manifest = !requested.file.disable_manifest;
            Ok(FileOutput { filepath, file_type, bucket, has_manifest })
        };

        let files = self.files.iter().enumerate().map(file).collect::<Result<Vec<_>, PlanError>>()?;
        let lacks_mp3 = files.iter().all(|file| file.file_type != FileType::Mp3);
        let lacks_aac = !is_live && files.iter().all(|file| file.file_type != FileType::Mp4);
        match content.audio_codec {
            lk::AudioCodec::AcMp3 if lacks_mp3 => {
                Err(PlanError::Conflict("the audio codec MP3 needs the file type MP3"))
            }
            lk::AudioCodec::Aac if lacks_aac => Err(PlanError::Conflict("the audio codec AAC needs the file type MP4")),
            lk::AudioCodec::Opus if files.is_empty() => Err(PlanError::Conflict("a stream has the audio codec AAC")),
            _ => Ok(files),
        }
    }

    /// Without a type, audio alone follows the codec or the name's ending. LiveKit's default for it is Ogg, but requests that earlier
    /// versions served keep their MP4.
    fn file_type(&self, requested: &RequestedFile, content: Content, is_first: bool) -> Result<FileType, PlanError> {
        let named = lk::EncodedFileType::try_from(requested.file.file_type);
        Ok(match named.map_err(|_| PlanError::Unsupported("this file_type"))? {
            lk::EncodedFileType::Mp4 => FileType::Mp4,
            lk::EncodedFileType::Ogg => FileType::Ogg,
            lk::EncodedFileType::Mp3 => FileType::Mp3,
            lk::EncodedFileType::Mcap => return Err(PlanError::Unsupported("the file_type MCAP")),
            lk::EncodedFileType::DefaultFiletype => {
                match (content.audio_codec, &*media_ending(&requested.file.filepath)) {
                    (_, "mp3") if !is_first => FileType::Mp3,
                    (_, "ogg" | "oga" | "opus") if !is_first => FileType::Ogg,
                    _ if content.has_video => FileType::Mp4,
                    (lk::AudioCodec::AcMp3, _) => FileType::Mp3,
                    (lk::AudioCodec::Aac, _) | (_, "mp4" | "m4a") => FileType::Mp4,
                    (_, "mp3") => FileType::Mp3,
                    (_, "ogg" | "oga" | "opus") => FileType::Ogg,
                    _ if self.is_unified || requested.provider.is_some() => FileType::Ogg,
                    _ => FileType::Mp4,
                }
            }
        })
    }
}
