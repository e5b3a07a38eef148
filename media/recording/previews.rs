//! Small pictures of a finished video, for the lists of applications.

use crate::ffmpeg::{command, last_lines};
use std::io;
use std::path::Path;
use std::process::Stdio;

/// Pictures of one video.
pub const COUNT: usize = 3;
/// Their width and height, pixels.
pub const SIZE: (u32, u32) = (240, 136);
/// The containers of recordings. ffmpeg would also follow a playlist that has the name of a video.
pub const CONTAINERS: &str = "mov,mp4,matroska,webm,ogg,wav,mp3";
/// CPU seconds after which ffmpeg is stopped.
const CPU_SECONDS_MAX: &str = "60";
/// The marker with which a JPEG file ends. Its coded data cannot contain it (ITU-T T.81, B.1.1.5).
const END_OF_IMAGE: [u8; 2] = [0xff, 0xd9];

/// [`COUNT`] JPEG files from evenly spread times of a video.
///
/// # Errors
/// If ffmpeg fails, as it does for a file without pictures.
pub fn previews(video: &Path, duration_ms: u64) -> io::Result<Vec<Vec<u8>>> {
    let (width, height) = SIZE;
    let mut ffmpeg = command()?;
    ffmpeg.args(["-v", "error", "-timelimit", CPU_SECONDS_MAX]);

    let mut graph = String::new();
    let mut inputs = String::new();
    for index in 0..COUNT {
        let at_ms = duration_ms * (index as u64 + 1) / (COUNT as u64 + 1);
        // The key frame before that time needs no other frame, and exists even where a slide has stood still for minutes.
        ffmpeg.args(["-format_whitelist", CONTAINERS, "-threads", "1", "-noaccurate_seek", "-ss"]);
        ffmpeg.arg(format!("{at_ms}ms")).arg("-i").arg(std::path::absolute(video)?);
        graph += &format!(
            "[{index}:v:0]trim=end_frame=1,scale={width}:{height}:force_original_aspect_ratio=decrease:force_divisible_by=2,\
             pad={width}:{height}:-1:-1,setsar=1,format=yuvj420p[p{index}];"
        );
        inputs += &format!("[p{index}]");
    }

    ffmpeg.arg("-filter_complex").arg(format!("{graph}{inputs}concat=n={COUNT},settb=1,setpts=N"));
    let output = ffmpeg.args("-r 1 -c:v mjpeg -q:v 4 -f image2pipe -".split(' ')).stdin(Stdio::null()).output()?;
    let images = split_images(&output.stdout);
    if !output.status.success() || images.len() != COUNT {
        return Err(io::Error::other(format!("ffmpeg made no previews: {}", last_lines(&output.stderr))));
    }

    Ok(images)
}

fn split_images(mut bytes: &[u8]) -> Vec<Vec<u8>> {
    let mut images = Vec::new();
    while let Some(at) = bytes.windows(END_OF_IMAGE.len()).position(|it| it == END_OF_IMAGE) {
        let (image, rest) = bytes.split_at(at + END_OF_IMAGE.len());
        images.push(image.to_vec());
        bytes = rest;
    }
    images
}
