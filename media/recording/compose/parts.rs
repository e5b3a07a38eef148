//! Creates the parts of a composition, or reuses those of an earlier run. Tracks that ffmpeg cannot decode are left out.

use super::audio_input::AudioInput;
use super::composition::{Channel, Composition};
use super::ffmpeg_process::{self, FfmpegError};
use super::ffmpeg_task::{self, FfmpegTask, MIX_INPUTS_MAX};
use super::scene::{Scene, Tile};
use super::{ComposeError, Progress};
use crate::manifest::Manifest;
use std::collections::BTreeSet;
use std::path::Path;

/// Shares of the total work for mixing the audio and for joining all parts; the rest is encoding scenes.
const MIX_SHARE: f64 = 0.04;
const JOIN_SHARE: f64 = 0.01;

pub(super) struct PartEncoder<'a, P> {
    folder: &'a Path,
    /// Folder of the parts, relative to the recording's folder.
    parts_folder: &'a str,
    composition: &'a Composition,
    duration_us: i64,
    /// Whether the composition has video.
    has_video: bool,
    share: f64,
    progress: P,
    /// Sids of tracks that ffmpeg cannot decode.
    pub(super) undecodable_tracks: BTreeSet<String>,
}

impl<'a, P: FnMut(Progress<'_>)> PartEncoder<'a, P> {
    pub(super) const fn new(
        folder: &'a Path,
        parts_folder: &'a str,
        composition: &'a Composition,
        duration_us: i64,
        has_video: bool,
        progress: P,
    ) -> Self {
        let undecodable_tracks = BTreeSet::new();
        Self { folder, parts_folder, composition, duration_us, has_video, share: 0.0, progress, undecodable_tracks }
    }

    fn create(&mut self, task: &FfmpegTask, share: f64) -> Result<String, FfmpegError> {
        let (path, is_reused) = ffmpeg_process::create_part(self.folder, self.parts_folder, task)?;
        self.share += share;
        (self.progress)(Progress { title: &task.title, share: self.share.min(1.0), is_reused });
        Ok(path)
    }

    /// Encodes a scene. If ffmpeg fails, the videos are tested one by one; those that fail are replaced by a plate.
    pub(super) fn scene(&mut self, manifest: &Manifest, scene: &Scene) -> Result<String, ComposeError> {
        let composition = self.composition;
        let parts_folder = self.parts_folder;
        let encode = |scene: &Scene| ffmpeg_task::encode_scene(manifest, scene, composition, parts_folder);
        let task = encode(scene);
        let length_us = task.length_us.min(self.duration_us) as f64;
        let share = (1.0 - MIX_SHARE - JOIN_SHARE) * length_us / self.duration_us.max(1) as f64;
        let result = self.create(&task, share);
        if !result.as_ref().is_err_and(FfmpegError::may_be_caused_by_input) {
            return Ok(result?);
        }

        ffmpeg_process::check_version(self.folder)?;
        let can_decode = |tile: &Tile| {
            let scene = Scene { tiles: vec![*tile], ..*scene };
            let task = ffmpeg_task::render_scene(manifest, &scene, composition, parts_folder);
            ffmpeg_process::can_decode(self.folder, &task)
        };

        let mut tiles = scene.tiles.clone();
        for tile in &mut tiles {
            let Some(track) = tile.track else { continue };
            if can_decode(tile) {
                continue;
            }
            self.undecodable_tracks.insert(manifest.tracks[track].sid.clone());
            tile.track = None;
        }

        Ok(self.create(&encode(&Scene { tiles, ..*scene }), share)?)
    }

    /// Mixes all audio inputs, in groups first if there are more than [`MIX_INPUTS_MAX`].
    pub(super) fn mix(&mut self, mut inputs: Vec<AudioInput>) -> Result<Option<String>, ComposeError> {
        let share = (if self.has_video { MIX_SHARE } else { 1.0 - JOIN_SHARE }) / mix_count(inputs.len()).max(1) as f64;
        while inputs.len() > MIX_INPUTS_MAX {
            let mut mixed = Vec::new();
            for group in inputs.chunks(MIX_INPUTS_MAX) {
                let path = self.mix_once(group, share, false)?;
                mixed.extend(path.map(|path| AudioInput {
                    path,
                    from_us: 0,
                    track: String::new(),
                    channel: Channel::Both,
                }));
            }

            inputs = mixed;
        }

        self.mix_once(&inputs, share, true)
    }

    /// Mixes at most [`MIX_INPUTS_MAX`] inputs, without those that ffmpeg cannot decode.
    fn mix_once(&mut self, inputs: &[AudioInput], share: f64, is_last: bool) -> Result<Option<String>, ComposeError> {
        if inputs.is_empty() {
            return Ok(None);
        }

        let duration_us = self.duration_us;
        let composition = self.composition;
        let task = |inputs: &[AudioInput]| match is_last {
            true => ffmpeg_task::encode_mix(inputs, duration_us, composition),
            false => ffmpeg_task::mix_group(inputs, duration_us),
        };
        let result = self.create(&task(inputs), share);
        if !result.as_ref().is_err_and(FfmpegError::may_be_caused_by_input) {
            return Ok(Some(result?));
        }

        ffmpeg_process::check_version(self.folder)?;
        let can_decode = |input: &AudioInput| {
            ffmpeg_process::can_decode(
                self.folder,
                &ffmpeg_task::render_mix(std::slice::from_ref(input), self.duration_us),
            )
        };

        let (decodable, undecodable): (Vec<AudioInput>, Vec<AudioInput>) = inputs.iter().cloned().partition(can_decode);
        self.undecodable_tracks.extend(undecodable.into_iter().map(|input| input.track));
        if decodable.is_empty() {
            return Ok(None);
        }
        Ok(Some(self.create(&task(&decodable), share)?))
    }

    /// Joins all parts.
    pub(super) fn join(&mut self, task: &FfmpegTask) -> Result<String, ComposeError> {
        Ok(self.create(task, JOIN_SHARE)?)
    }
}

/// Number of ffmpeg runs that mix this number of inputs.
fn mix_count(inputs: usize) -> usize {
    let groups = inputs.div_ceil(MIX_INPUTS_MAX);
    if groups > 1 { groups + mix_count(groups) } else { groups }
}
