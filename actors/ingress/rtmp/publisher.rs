//! Publishes the media of an RTMP sender. It joins the room again when that has lost the session, or the stream has got other tracks.

use super::source::{Shape, Source};
use super::streams::Streams;
use super::transcoder::{Encoded, Transcoder};
use crate::encoding::{self, AudioEncoding, VideoEncoding, track_request};
use crate::error::IngressError;
use crate::reservations::Reservation;
use crate::running::{End, Running};
use crate::service::Ingress;
use crate::signalling::Signalling;
use starling_client::{DtlsIdentity, MediaPacket, Outbox, Uplink};
use starling_protocol::livekit as lk;
use starling_protocol::livekit::signal_response::Message as Response;
use starling_rtmp::h264::display_delay_ms;
use starling_rtmp::{Media, MediaKind, Metadata};
use starling_runtime::calls::Unavailable;
use starling_runtime::clock;
use std::collections::VecDeque;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::net::UdpSocket;
use tokio::sync::mpsc;
use tokio::time::sleep_until;

/// Length of the stream, and number of tags, after which a missing track is no longer waited for.
const PROBE_MS: u32 = 500;
const PROBE_TAGS_MAX: usize = 128;
const TICK: Duration = Duration::from_millis(100);
/// Ticks that each send sender reports, before one follows each second. Receivers cannot align picture and sound without one.
const FIRST_REPORT_TICKS: u32 = 30;
/// Time without a datagram of the host after which the publisher joins again.
const SILENCE_MAX: Duration = Duration::from_secs(8);
/// Attempts to join in a row, a second apart.
const ATTEMPTS_MAX: u32 = 10;
const AUDIO_MILLICORES: u32 = 30;
const ENCODED_MAX: usize = 64;

pub(super) enum Input {
    Metadata(Metadata),
    Media(Media),
}

/// Why a session has ended.
enum Exit {
    Ended(End),
    /// Another attempt may work.
    Lost(String),
}

impl From<IngressError> for Exit {
    fn from(error: IngressError) -> Self {
        match &error {
            IngressError::Unavailable(_) => Self::Lost(error.to_string()),
            IngressError::Join(refusal) if refusal.status() == 503 => Self::Lost(error.to_string()),
            _ => failed(error),
        }
    }
}

fn failed(error: impl ToString) -> Exit {
    Exit::Ended(End::Failed(error.to_string()))
}

/// The sender's tags, each with the time at which it is due.
struct Feed {
    inputs: mpsc::Receiver<Input>,
    source: Source,
    waiting: VecDeque<(Instant, Media)>,
}

impl Feed {
    async fn read(&mut self) -> Result<(), Exit> {
        match self.inputs.recv().await.ok_or(Exit::Ended(End::Finished))? {
            Input::Metadata(metadata) => self.source.metadata = metadata,
            Input::Media(media) => {
                self.waiting.push_back((self.source.take(&media, clock::now()).map_err(failed)?, media))
            }
        }
        Ok(())
    }

    /// Reads until the tracks are known.
    async fn probe(&mut self) -> Result<(), Exit> {
        loop {
            let Shape { has_audio, has_video, .. } = self.source.shape;
            let is_long = self.source.length_ms >= PROBE_MS || self.waiting.len() >= PROBE_TAGS_MAX;
            match (has_audio, has_video) {
                (false, false) if is_long => return Err(failed("the stream has neither sound nor pictures")),
                _ if is_long || has_audio && has_video => return Ok(()),
                _ => self.read().await?,
            }
        }
    }

    /// The future may be dropped at any time.
    async fn next(&mut self) -> Result<Media, Exit> {
        loop {
            match self.waiting.front() {
                Some((due, _)) if *due > clock::now() => sleep_until((*due).into()).await,
                Some(_) => return self.waiting.pop_front().map(|(_, media)| media).ok_or(Exit::Ended(End::Finished)),
                None => self.read().await?,
            }
        }
    }
}

/// Runs until the inputs end, or the stream cannot continue.
pub(super) async fn run(running: &mut Running, inputs: mpsc::Receiver<Input>, remote: SocketAddr) -> End {
    let (mut feed, mut attempts) = (Feed { inputs, source: Source::default(), waiting: VecDeque::new() }, 0);
    loop {
        let began = clock::now();
        let exit = match Publisher::join(running, &mut feed, remote).await {
            Ok(publisher) => publisher.run(running, &mut feed).await,
            Err(exit) => exit,
        };
        attempts = if clock::now() > began + 2 * SILENCE_MAX { 1 } else { attempts + 1 };
        match exit {
            Exit::Ended(end) => return end,
            Exit::Lost(reason) if attempts < ATTEMPTS_MAX => {
                tracing::info!(ingress = running.info.ingress_id, reason, "ingress joins again")
            }
            Exit::Lost(reason) => return End::Failed(reason),
        }
        sleep_until((began + Duration::from_secs(1)).into()).await;
    }
}

fn reserve(service: &Ingress, millicores: u32) -> Result<Reservation, Exit> {
    let view = Arc::clone(&service.rooms.view().borrow());
    let own = view.members.get(&view.me.node_id).and_then(|member| member.metadata.as_ref());
    let (capacity, load) = own.map_or((u32::MAX, 0), |it| (it.capacity.cpu_millicores, it.load.cpu_millicores));
    service.reservations.take(millicores, capacity, load).map_err(failed)
}

/// One session in the room.
struct Publisher {
    signalling: Signalling,
    uplink: Uplink,
    socket: UdpSocket,
    outbox: Outbox,
    streams: Streams,
    shape: Shape,
    audio: AudioEncoding,
    /// `None` if the pictures are passed on as they are.
    video: Option<VideoEncoding>,
    /// Of audio and video, each from its first usable tag on.
    transcoders: [Option<Transcoder>; 2],
    /// The latest time of the sender, and when it was taken.
    latest: Option<(u32, Instant)>,
    _reservation: Reservation,
}

impl Publisher {
    async fn join(running: &mut Running, feed: &mut Feed, remote: SocketAddr) -> Result<Self, Exit> {
        feed.probe().await?;
        let (shape, Metadata { width, height, frame_rate }) = (feed.source.shape, feed.source.metadata);
        let audio = encoding::audio(running.info.audio.as_ref())?;
        let video = encoding::video(running.info.video.as_ref())?
            .or_else(|| shape.needs_transcoding.then(|| VideoEncoding::like_source(frame_rate)));
        let video = video.filter(|_| shape.has_video).map(|video| video.fitted((width, height)));
        let millicores =
            video.as_ref().map_or(0, VideoEncoding::millicores) + u32::from(shape.has_audio) * AUDIO_MILLICORES;
        let reservation = reserve(&running.service, millicores)?;
        let sizes: Vec<(u32, u32)> = match &video {
            Some(video) => video.layers.iter().map(|layer| (layer.width, layer.height)).collect(),
            None => Vec::from_iter(shape.has_video.then_some(if width > 0 { (width, height) } else { (1_280, 720) })),
        };
        let mut streams = Streams::new(shape.has_audio, sizes.len(), rand::random_range(1..1 << 31));
        if let Some(config) = feed.source.configs[1].as_ref().filter(|_| video.is_none()) {
            streams.picture(0, 0, &config.body, |_| {}).map_err(failed)?;
        }
        let mut uplink = Uplink::new(Arc::new(DtlsIdentity::generate().map_err(failed)?));
        let mut signalling = Signalling::join(&running.service, running.claims(), remote, true).await?;
        let tracks = tracks(&running.info, shape.has_audio.then_some(audio), &sizes);
        let answer = signalling.negotiate(tracks, &streams.offer(uplink.local())).await?.sdp;
        if answer.matches("\na=recvonly").count() < usize::from(shape.has_audio) + usize::from(shape.has_video) {
            return Err(failed("room.enabled_codecs lacks H.264 or Opus"));
        }
        let addresses = uplink.handle_answer(&answer, clock::now());
        let addresses =
            addresses.ok_or_else(|| IngressError::from(Unavailable::new("the room's answer cannot be read")))?;
        let socket = UdpSocket::bind((local_address(&addresses), 0)).await.map_err(failed)?;
        running.state.room_id = signalling.room_sid();
        feed.source.describe(&mut running.state);
        let (outbox, transcoders) = Default::default();
        Ok(Self {
            signalling,
            uplink,
            socket,
            outbox,
            streams,
            shape,
            audio,
            video,
            transcoders,
            latest: None,
            _reservation: reservation,
        })
    }

    async fn run(mut self, running: &mut Running, feed: &mut Feed) -> Exit {
        let ((output, mut encoded), mut datagram) = (mpsc::channel(ENCODED_MAX), vec![0; 2_048]);
        let (mut ticks, mut count, began) = (tokio::time::interval(TICK), 0_u32, clock::now());
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            let step = tokio::select! {
                end = running.superseded() => Err(Exit::Ended(end)),
                message = self.signalling.next() => match message {
                    Ok(message) => self.handle_signal(&message, running).await,
                    Err(ended) if ended.may_return => Err(Exit::Lost(ended.to_string())),
                    Err(ended) => Err(Exit::Ended(ended.into())),
                },
                received = self.socket.recv_from(&mut datagram) => {
                    if let Ok((length, from)) = received
                        && let Some(MediaPacket::Rtcp(compound)) = self.uplink.handle_datagram(from, &mut datagram[..length], clock::now())
                    {
                        self.streams.feedback(compound, |packet| self.uplink.send_media(packet, &mut self.outbox));
                    }
                    Ok(())
                }
                media = feed.next(), if self.uplink.is_connected() => media.and_then(|media| self.handle_media(&media, &feed.source, &output)),
                Some(encoded) = encoded.recv() => self.handle_encoded(encoded),
                _ = ticks.tick() => {
                    count = count.wrapping_add(1);
                    if count % 600 == 50 {
                        feed.source.describe(&mut running.state);
                        running.report().await;
                    }
                    self.tick(count < FIRST_REPORT_TICKS || count.is_multiple_of(10), began)
                }
            };
            if let Err(exit) = step {
                return exit;
            }
            self.uplink.transmit(&mut self.outbox);
            for (to, datagram) in self.outbox.iter() {
                // The host may have addresses that this socket cannot reach.
                let _ = self.socket.send_to(datagram, to).await;
            }
            self.outbox.clear();
        }
    }

    async fn handle_signal(&mut self, message: &Response, running: &mut Running) -> Result<(), Exit> {
        if let Response::Trickle(trickle) = message {
            self.uplink.handle_trickle(trickle, clock::now());
        }
        running.seen(self.signalling.own(message)).await.map_err(Exit::Ended)
    }

    fn tick(&mut self, is_report_due: bool, began: Instant) -> Result<(), Exit> {
        let now = clock::now();
        self.uplink.handle_timeout(now);
        if let Some((at_ms, since)) = self.latest.filter(|_| is_report_due) {
            let at_ms = at_ms.wrapping_add((now - since).as_millis() as u32);
            self.streams.report(at_ms, |packet| self.uplink.send_media(packet, &mut self.outbox));
        }
        let is_silent =
            self.uplink.silence(now).filter(|_| self.uplink.is_connected()).unwrap_or(now - began) > SILENCE_MAX;
        if is_silent {
            Err(Exit::Lost("this node does not reach the media port of the room's host".into()))
        } else {
            Ok(())
        }
    }

    fn handle_media(&mut self, media: &Media, source: &Source, output: &mpsc::Sender<Encoded>) -> Result<(), Exit> {
        let needs_transcoding =
            if self.video.is_some() { self.shape.needs_transcoding } else { source.shape.needs_transcoding };
        if (Shape { needs_transcoding, ..source.shape }) != self.shape {
            return Err(Exit::Lost("the stream has changed its tracks".into()));
        }
        if !media.is_config() {
            self.latest = Some((media.at_ms, clock::now()));
        }
        let index = usize::from(media.kind == MediaKind::Video);
        if self.transcoders[index].is_none() {
            let started = match (media.kind, &self.video) {
                (MediaKind::Video, None) => {
                    return self.handle_encoded(Encoded::Picture {
                        layer: 0,
                        at_ms: media.at_ms,
                        tag: media.body.clone(),
                    });
                }
                (MediaKind::Video, Some(video)) if media.body.starts_with(&[0x17, 1]) => Transcoder::video(
                    video,
                    (media.at_ms, display_delay_ms(&media.body).ok().flatten().unwrap_or(0)),
                    output,
                ),
                (MediaKind::Audio, _) if !media.is_config() => Transcoder::audio(self.audio, media.at_ms, output),
                _ => return Ok(()),
            };
            let transcoder =
                started.map_err(|error| failed(format!("cannot run ffmpeg, which RTMP needs: {error}")))?;
            source.configs[index].iter().for_each(|config| _ = transcoder.write(config));
            self.transcoders[index] = Some(transcoder);
        }
        let is_taken = self.transcoders[index].as_ref().is_some_and(|transcoder| transcoder.write(media));
        if is_taken { Ok(()) } else { Err(failed("this node is too slow to transcode the stream")) }
    }

    fn handle_encoded(&mut self, encoded: Encoded) -> Result<(), Exit> {
        let send = |packet: &[u8]| self.uplink.send_media(packet, &mut self.outbox);
        match encoded {
            Encoded::Opus { at_ms, packet } => self.streams.opus(at_ms, &packet, send),
            Encoded::Level(level) => self.streams.level = level,
            Encoded::Picture { layer, at_ms, tag } => self.streams.picture(layer, at_ms, &tag, send).map_err(failed)?,
            Encoded::Ended(MediaKind::Audio) => return Err(failed("ffmpeg cannot turn the sound into Opus; send AAC")),
            Encoded::Ended(MediaKind::Video) => return Err(failed("ffmpeg cannot transcode the pictures")),
        }
        Ok(())
    }
}

fn tracks(info: &lk::IngressInfo, audio: Option<AudioEncoding>, sizes: &[(u32, u32)]) -> Vec<lk::AddTrackRequest> {
    let audio = audio.map(|audio| {
        let features = [lk::AudioTrackFeature::TfNoDtx]
            .into_iter()
            .chain((audio.channels == 2).then_some(lk::AudioTrackFeature::TfStereo));
        lk::AddTrackRequest {
            audio_features: features.map(Into::into).collect(),
            ..track_request(info, lk::TrackType::Audio, "audio")
        }
    });
    let first_quality = if sizes.len() == 1 { lk::VideoQuality::High as i32 } else { 0 };
    let layers = sizes.iter().zip(first_quality..).map(|(&(width, height), quality)| lk::VideoLayer {
        quality,
        width,
        height,
        ..Default::default()
    });
    let video = sizes.last().map(|&(width, height)| lk::AddTrackRequest {
        width,
        height,
        layers: layers.collect(),
        ..track_request(info, lk::TrackType::Video, "video")
    });
    audio.into_iter().chain(video).collect()
}

/// An address from which the host's can be reached, with IPv4 if the host has that.
fn local_address(host: &[SocketAddr]) -> IpAddr {
    match (host.iter().any(SocketAddr::is_ipv4), host.iter().all(|address| address.ip().is_loopback())) {
        (true, true) => Ipv4Addr::LOCALHOST.into(),
        (true, false) => Ipv4Addr::UNSPECIFIED.into(),
        (false, true) => Ipv6Addr::LOCALHOST.into(),
        (false, false) => Ipv6Addr::UNSPECIFIED.into(),
    }
}
