//! The ffmpeg processes of a composition. No text of a user is among their arguments, and each ends when its input does.

use crate::picture::Fitting;
use serde::{Deserialize, Serialize};
use starling_recording::compose::Composition;
use starling_recording::ffmpeg::{Log, command, start_error, urgent_command};
use starling_recording::layout::{Canvas, TileRect};
use std::io;
use std::path::Path;
use std::process::{Child, Command};

/// With these options a frame comes out before the next one goes in.
const INPUT: &str = "-probesize 32 -analyzeduration 0 -fpsprobesize 0 -threads 1";
/// Largest picture that is decoded, so that a forged size cannot exhaust the memory.
const PIXELS_MAX: u32 = 4_096 * 4_096;
const BACKGROUND: &str = "0x101010";
/// Bit rate of 1280x720 with 30 pictures per second, which YouTube, Twitch and Facebook all accept.
const DEFAULT_KBPS: f64 = 3_000.0;
/// The highest that Twitch accepts.
const DEFAULT_KBPS_MAX: f64 = 6_000.0;

/// The encoder of H.264.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum VideoEncoder {
    /// In software.
    #[default]
    X264,
    /// NVIDIA's.
    Nvenc,
    /// Intel's Quick Sync.
    Qsv,
    /// Intel's or AMD's, by VA-API.
    Vaapi,
}

impl VideoEncoder {
    const fn arguments(self) -> &'static str {
        match self {
            Self::X264 => "-c:v libx264 -preset superfast -tune zerolatency -sc_threshold 0 -nal-hrd cbr",
            Self::Nvenc => "-c:v h264_nvenc -rc cbr -tune ll -no-scenecut 1",
            Self::Qsv => "-vf format=nv12 -c:v h264_qsv",
            Self::Vaapi => "-vaapi_device /dev/dri/renderD128 -vf format=nv12,hwupload -c:v h264_vaapi -rc_mode CBR",
        }
    }

    /// Encodes one picture, with the newest option that streams need.
    ///
    /// # Errors
    /// The reason why this machine cannot.
    pub fn try_out(self) -> Result<(), String> {
        let arguments =
            format!("-f lavfi -i color=s=320x180 -frames:v 1 -fps_mode cfr {} -b:v 1M -f null -", self.arguments());
        let output = command().and_then(|command| ffmpeg(command, &arguments).output());
        let output = output.map_err(|error| start_error(&error))?;
        let log = String::from_utf8_lossy(&output.stderr);

        output
            .status
            .success()
            .then_some(())
            .ok_or_else(|| format!("ffmpeg: {}", log.lines().next().unwrap_or("failed")))
    }
}

fn ffmpeg(mut command: Command, arguments: &str) -> Command {
    command.args(["-v", "error", "-filter_threads", "1"]).args(arguments.split(' '));
    command
}

fn start(command: Command, arguments: &str) -> io::Result<(Child, Log)> {
    let mut command = ffmpeg(command, arguments);
    let log = Log::of(&mut command)?;
    Ok((command.spawn()?, log))
}

/// Decodes Matroska into NUT: pictures of one size, or stereo samples.
pub(crate) fn decoder(fitting: Option<Fitting>) -> io::Result<(Child, Log)> {
    let output = match fitting {
        None => "-c:a pcm_s16le -ac 2 -ar 48000".to_owned(),
        Some(Fitting { size, rotation }) => {
            let filters = rotation.fitting_filters(size.width, size.height, "flags=bilinear:", BACKGROUND);
            format!("-fps_mode passthrough -vf {filters} -pix_fmt yuv420p -threads 1 -c:v rawvideo")
        }
    };

    let arguments = format!(
        "{INPUT} -flags low_delay -max_pixels {PIXELS_MAX} -copyts -f matroska -i - {output} -write_index 0 -flush_packets 1 -f nut -"
    );

    // A late picture is still shown, but late sound is lost.
    start(if fitting.is_some() { command()? } else { urgent_command()? }, &arguments)
}

/// Encodes raw Matroska into FLV, at a constant bit rate.
pub(crate) fn encoder(composition: &Composition, encoder: VideoEncoder) -> io::Result<(Child, Log)> {
    let Composition { canvas, encoding, .. } = composition;
    let rate = encoding.frame_rate();
    let pixels = f64::from(canvas.width() * canvas.height()) / (1280.0 * 720.0) * f64::from(rate) / 30.0;
    let kbps = encoding.video_kbps_max.unwrap_or((DEFAULT_KBPS * pixels.sqrt()).min(DEFAULT_KBPS_MAX) as u32);
    let key_frames = (encoding.key_frame_ms.unwrap_or(2_000) * rate / 1_000).max(1);
    let profile = encoding.profile.unwrap_or("main");
    let threads = pixels.ceil();
    let audio_kbps = encoding.audio_kbps.unwrap_or(128);
    let audio_hz = encoding.audio_hz.unwrap_or(48_000);

    let arguments = format!(
        "{INPUT} -f matroska -i - -fps_mode cfr -r {rate} -af aresample=async=1 {} -threads {threads} -profile:v {profile} -bf 0 -g {key_frames} \
         -b:v {kbps}k -minrate {kbps}k -maxrate {kbps}k -bufsize {kbps}k -c:a aac -aac_coder fast -b:a {audio_kbps}k -ar {audio_hz} \
         -flvflags no_duration_filesize+no_sequence_end -flush_packets 1 -f flv -",
        encoder.arguments()
    );
    start(command()?, &arguments)
}

/// The file from which [`card`] reads its subtitles.
pub(crate) const CARD_FILE: &str = "card.ass";

/// Draws subtitles on the background, or else on a transparent picture, and returns one area of it.
pub(crate) fn card(folder: &Path, canvas: Canvas, area: TileRect, is_opaque: bool) -> io::Result<Command> {
    let (colour, format, alpha) = if is_opaque { (BACKGROUND, "yuv420p", 0) } else { ("black@0", "yuva420p", 1) };
    let TileRect { x, y, width, height } = area;
    let arguments = format!(
        "-f lavfi -i color=c={colour}:s={}x{},format={format},ass={CARD_FILE}:alpha={alpha},crop={width}:{height}:{x}:{y} \
         -frames:v 1 -pix_fmt {format} -f rawvideo -",
        canvas.width(),
        canvas.height()
    );
    let mut command = ffmpeg(command()?, &arguments);
    command.current_dir(folder);

    Ok(command)
}
