//! Encodes one part. If ffmpeg fails, the tracks are tested one by one, and those that it cannot decode are left out.

use super::audio_input::AudioInput;
use super::composition::{Channel, Composition, OUTPUTS_FOLDER};
use super::error::{ComposeError, make_folder};
use super::ffmpeg_process::{self, FfmpegError, FfmpegVersion};
use super::ffmpeg_task::{self, FfmpegTask};
use super::parts::{Content, Part};
use super::scene::{Scene, Tile};
use super::scene_task::{encode_scene, render_scene};
use super::sound::{MIX_INPUTS_MAX, encode_mix, mix_group, render_mix};
use crate::layout::Layout;
use crate::manifest::{Manifest, Span};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// The file of a part.
#[derive(Debug, Default)]
pub(super) struct PartFile {
    /// Name in the folder of parts. If tracks are left out, it is not the part's name, so that no other run takes the part for whole.
    pub(super) name: String,
    /// Sids of tracks that ffmpeg cannot decode.
    pub(super) undecodable_tracks: BTreeSet<String>,
}

/// Encodes the parts of one composition, on any number of threads.
#[derive(Debug)]
pub(super) struct PartEncoder<'a> {
    pub(super) folder: &'a Path,
    /// Folder of the parts, relative to the recording's folder.
    pub(super) parts_folder: String,
    pub(super) manifest: &'a Manifest,
    /// The requested composition, without names if ffmpeg cannot draw them.
    pub(super) composition: Composition,
    pub(super) version: FfmpegVersion,
}

/// The folder for the parts of a composition, relative to the recording's folder.
#[must_use]
pub fn parts_folder(layout: Layout) -> String {
    format!("{OUTPUTS_FOLDER}/parts-{layout}")
}

impl<'a> PartEncoder<'a> {
    pub(super) fn new(folder: &'a Path, manifest: &'a Manifest, requested: &Composition) -> Result<Self, ComposeError> {
        let parts_folder = parts_folder(requested.layout);
        make_folder(&folder.join(&parts_folder))?;

        let version = FfmpegVersion::installed()?;
        let has_names = requested.has_names
            && requested.layout != Layout::AudioOnly
            && ffmpeg_process::can_decode(folder, &ffmpeg_task::render_name(&parts_folder));
        let composition = Composition { has_names, ..requested.clone() };
        Ok(Self { folder, parts_folder, manifest, composition, version })
    }

    /// The path of a file in the folder of parts.
    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.folder.join(self.relative_path(name))
    }

    pub(super) fn relative_path(&self, name: &str) -> String {
        format!("{}/{name}", self.parts_folder)
    }

    /// Whether the part was encoded without some of its tracks.
    pub(super) fn has_reduced(&self, part: &Part) -> bool {
        self.path(&reduced(&part.name)).exists()
    }

    pub(super) fn encode(&self, part: &Part) -> Result<PartFile, FfmpegError> {
        let mut file = PartFile { name: part.name.clone(), ..PartFile::default() };
        match &part.content {
            Content::Scene(scene) => self.scene(scene, &mut file)?,
            Content::Sound(piece, inputs) => self.sound(inputs.clone(), piece.span, &mut file)?,
        }
        Ok(file)
    }

    pub(super) fn run(&self, task: &FfmpegTask, name: &str) -> Result<(), FfmpegError> {
        ffmpeg_process::run(self.folder, &self.parts_folder, task, &self.relative_path(name))
    }

    /// Encodes a scene, with a plate in place of each video that cannot be decoded.
    fn scene(&self, scene: &Scene, file: &mut PartFile) -> Result<(), FfmpegError> {
        let path = self.relative_path(&file.name);
        let task = |scene: &Scene| encode_scene(self.manifest, scene, &self.composition, &path, &self.version);
        match self.run(&task(scene), &file.name) {
            Err(error) if error.may_be_caused_by_input() => ffmpeg_process::check_version(self.folder)?,
            result => return result,
        }

        let can_decode = |tile: &Tile| {
            let scene = Scene { tiles: vec![*tile], ..*scene };
            ffmpeg_process::can_decode(self.folder, &render_scene(self.manifest, &scene, &self.composition, &path))
        };

        let mut tiles = scene.tiles.clone();
        for tile in tiles.iter_mut().filter(|tile| tile.track.is_some() && !can_decode(tile)) {
            file.undecodable_tracks.extend(tile.track.take().map(|track| self.manifest.tracks[track].sid.clone()));
        }

        file.name = reduced(&file.name);
        self.run(&task(&Scene { tiles, ..*scene }), &file.name)
    }

    /// Mixes a piece of the sound, without the inputs that cannot be decoded.
    fn sound(&self, inputs: Vec<AudioInput>, span: Span, file: &mut PartFile) -> Result<(), FfmpegError> {
        match self.mix(inputs.clone(), span, &file.name) {
            Err(error) if error.may_be_caused_by_input() => ffmpeg_process::check_version(self.folder)?,
            result => return result,
        }

        let can_decode = |input: &AudioInput| {
            ffmpeg_process::can_decode(self.folder, &render_mix(std::slice::from_ref(input), span))
        };
        let (decodable, undecodable): (Vec<AudioInput>, Vec<AudioInput>) = inputs.into_iter().partition(can_decode);
        file.undecodable_tracks.extend(undecodable.into_iter().map(|input| input.track));

        file.name = reduced(&file.name);
        self.mix(decodable, span, &file.name)
    }

    /// Mixes inputs, in groups first if there are more than [`MIX_INPUTS_MAX`].
    fn mix(&self, mut inputs: Vec<AudioInput>, span: Span, name: &str) -> Result<(), FfmpegError> {
        let mut groups = Vec::new();
        while inputs.len() > MIX_INPUTS_MAX {
            let group_name = format!("{name}.{}.flac", groups.len());
            self.run(&mix_group(&inputs[..MIX_INPUTS_MAX], span), &group_name)?;

            let path = self.relative_path(&group_name);
            inputs.drain(..MIX_INPUTS_MAX);
            inputs.push(AudioInput { path, span, muted: Vec::new(), track: String::new(), channel: Channel::Both });
            groups.push(group_name);
        }

        self.run(&encode_mix(&inputs, span, &self.composition), name)?;
        Ok(groups.iter().try_for_each(|group| std::fs::remove_file(self.path(group)))?)
    }
}

fn reduced(name: &str) -> String {
    format!("reduced-{name}")
}
