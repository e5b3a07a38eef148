//! The tracks of one session. They follow the stream: a track may begin late, and its size, codec and need of transcoding may change.

use super::source::{Shape, Source};
use super::streams::Streams;
use super::transcoder::{Encoded, Transcoder};
use crate::encoding::{self, AudioEncoding, VideoEncoding, track_request};
use crate::reservations::Reservation;
use crate::running::Running;
use crate::service::Ingress;
use starling_client::{Client, Codec, Publication};
use starling_protocol::livekit as lk;
use starling_rtmp::{Media, MediaKind};
use std::future::pending;
use std::sync::Arc;

const AUDIO_MILLICORES: u32 = 30;
/// The size of pictures whose configuration cannot be read, in a stream without metadata.
const ASSUMED_SIZE: (u32, u32) = (1_280, 720);

pub(super) struct Tracks {
    pub(super) streams: Streams,
    pub(super) shape: Shape,
    audio: AudioEncoding,
    requested_video: Option<VideoEncoding>,
    /// `None` if the pictures are passed on as they are.
    video: Option<VideoEncoding>,
    /// Of audio and video.
    transcoders: [Transcoders; 2],
    reservation: Option<(u32, Reservation)>,
}

/// The transcoders of one track.
#[derive(Default)]
struct Transcoders {
    /// That of the present format, from its first usable tag on.
    current: Option<Transcoder>,
    /// That of the format before, until it has delivered its backlog.
    previous: Option<Transcoder>,
}

impl Transcoders {
    fn change_format(&mut self) {
        if let Some(mut transcoder) = self.current.take() {
            transcoder.finish();
            self.previous = Some(transcoder);
        }
    }

    async fn next(&mut self) -> Encoded {
        if let Some(previous) = &mut self.previous {
            match previous.next().await {
                Encoded::Finished => {}
                // The stream continues in its new format.
                Encoded::Ended(reason) => tracing::warn!(reason, "RTMP media before a change of the format are lost"),
                encoded => return encoded,
            }
            self.previous = None;
            return Encoded::Finished;
        }

        let Some(current) = &mut self.current else { return pending().await };
        let encoded = current.next().await;
        if matches!(encoded, Encoded::Finished) {
            self.current = None;
        }
        encoded
    }
}

impl Tracks {
    /// No tracks yet.
    pub(super) fn new(info: &lk::IngressInfo) -> Result<Self, String> {
        Ok(Self {
            streams: Streams::new(),
            shape: Shape::default(),
            audio: encoding::audio(info.audio.as_ref()).map_err(|error| error.to_string())?,
            requested_video: encoding::video(info.video.as_ref()).map_err(|error| error.to_string())?,
            video: None,
            transcoders: Default::default(),
            reservation: None,
        })
    }

    /// Adopts the shape of the stream, and publishes new tracks. Returns whether there are any.
    pub(super) fn follow(&mut self, source: &Source, running: &Running, client: &mut Client) -> Result<bool, String> {
        let before = std::mem::replace(&mut self.shape, source.shape);
        let shape = source.shape;
        let like_source = || shape.needs_transcoding.then(|| VideoEncoding::like_source(source.metadata.frame_rate));
        let video = if shape.has_video { self.requested_video.clone().or_else(like_source) } else { None };
        self.video = video.map(|video| video.fitted(source.size()));

        for (index, transcoders) in self.transcoders.iter_mut().enumerate() {
            if before.formats[index] != shape.formats[index] {
                transcoders.change_format();
            }
        }

        self.reserve(&running.service)?;
        let added = [
            (shape.has_audio && !before.has_audio).then(|| (Codec::Opus, audio_track(&running.info, self.audio))),
            (shape.has_video && !before.has_video)
                .then(|| (Codec::H264, video_track(&running.info, &self.sizes(source)))),
        ];

        for (codec, mut request) in added.iter().flatten().cloned() {
            request.muted = running.is_muted(request.r#type());
            self.streams.add(&client.publish(Publication { codec, request }).ok_or("the stream has too many tracks")?);
        }

        if let Some(config) = source.configs[1].as_ref()
            && self.video.is_none()
        {
            self.streams.picture(0, 0, &config.body, |_| {}).map_err(|error| error.to_string())?;
        }

        Ok(added.iter().any(Option::is_some))
    }

    /// The sizes of the video's layers, from the lowest.
    pub(super) fn sizes(&self, source: &Source) -> Vec<(u32, u32)> {
        match &self.video {
            Some(video) => video.layers.iter().map(|layer| (layer.width, layer.height)).collect(),
            None => vec![Some(source.size()).filter(|(width, _)| *width > 0).unwrap_or(ASSUMED_SIZE)],
        }
    }

    fn reserve(&mut self, service: &Ingress) -> Result<(), String> {
        let needed = self.video.as_ref().map_or(0, VideoEncoding::millicores)
            + u32::from(self.shape.has_audio) * AUDIO_MILLICORES;

        // A running stream keeps what it has, even on a node that has filled up since.
        if self.reservation.as_ref().is_some_and(|(held, _)| needed <= held + AUDIO_MILLICORES) {
            return Ok(());
        }

        self.reservation = None;
        let view = Arc::clone(&service.rooms.view().borrow());
        let own = view.members.get(&view.me.node_id).and_then(|member| member.metadata.as_ref());
        let (capacity, load) = own.map_or((u32::MAX, 0), |it| (it.capacity.cpu_millicores, it.load.cpu_millicores));
        self.reservation = Some((needed, service.reservations.take(needed, capacity, load)?));
        Ok(())
    }

    /// Sends a tag, or passes it to its transcoder.
    pub(super) fn take(&mut self, media: &Media, source: &Source, send: impl FnMut(&[u8])) -> Result<(), String> {
        let index = usize::from(media.kind == MediaKind::Video);
        if let Some(transcoder) = &mut self.transcoders[index].current {
            return transcoder.write(media);
        }

        let (started, earlier) = match (media.kind, &self.video) {
            (MediaKind::Audio, _) => (Transcoder::audio(self.audio, media.at_ms), &[][..]),
            (MediaKind::Video, None) => {
                return self.streams.picture(0, media.at_ms, &media.body, send).map_err(|error| error.to_string());
            }
            (MediaKind::Video, Some(video)) => {
                let earlier = source.since_key_frame(media);
                let Some(first) = earlier.first().or(media.is_key_frame().then_some(media)) else { return Ok(()) };
                (Transcoder::video(video, first), earlier)
            }
        };

        let transcoder = self.transcoders[index]
            .current
            .insert(started.map_err(|error| format!("cannot run ffmpeg, which RTMP needs: {error}"))?);
        source.configs[index].iter().chain(earlier).chain([media]).try_for_each(|tag| transcoder.write(tag))
    }

    /// The stream has ended. The transcoders still deliver their backlog.
    pub(super) fn finish(&mut self) {
        self.transcoders.iter_mut().filter_map(|it| it.current.as_mut()).for_each(Transcoder::finish);
    }

    pub(super) fn is_transcoding(&self) -> bool {
        self.transcoders.iter().any(|it| it.current.is_some() || it.previous.is_some())
    }

    /// The next output of a transcoder. The future may be dropped at any time.
    pub(super) async fn encoded(&mut self) -> Encoded {
        let [audio, video] = self.transcoders.each_mut().map(Transcoders::next);
        tokio::select! {
            encoded = audio => encoded,
            encoded = video => encoded,
        }
    }

    pub(super) fn send_encoded(&mut self, encoded: Encoded, send: impl FnMut(&[u8])) -> Result<(), String> {
        match encoded {
            Encoded::Opus { at_ms, packet } => self.streams.opus(at_ms, &packet, send),
            Encoded::Level(level) => self.streams.level = level,
            Encoded::Picture { layer, at_ms, tag } => {
                self.streams.picture(layer, at_ms, &tag, send).map_err(|error| error.to_string())?
            }
            Encoded::Ended(reason) => return Err(reason),
            Encoded::Finished => {}
        }
        Ok(())
    }
}

fn audio_track(info: &lk::IngressInfo, audio: AudioEncoding) -> lk::AddTrackRequest {
    let features = [lk::AudioTrackFeature::TfNoDtx]
        .into_iter()
        .chain((audio.channels == 2).then_some(lk::AudioTrackFeature::TfStereo));
    lk::AddTrackRequest {
        audio_features: features.map(Into::into).collect(),
        ..track_request(info, lk::TrackType::Audio, "audio")
    }
}

fn video_track(info: &lk::IngressInfo, sizes: &[(u32, u32)]) -> lk::AddTrackRequest {
    let first_quality = if sizes.len() == 1 { lk::VideoQuality::High as i32 } else { 0 };
    let layers = sizes.iter().zip(first_quality..).map(|(&(width, height), quality)| lk::VideoLayer {
        quality,
        width,
        height,
        ..Default::default()
    });

    let (width, height) = sizes.last().copied().unwrap_or_default();
    lk::AddTrackRequest {
        width,
        height,
        layers: layers.collect(),
        ..track_request(info, lk::TrackType::Video, "video")
    }
}
