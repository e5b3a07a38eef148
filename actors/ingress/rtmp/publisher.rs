//! Publishes the media of an RTMP sender. It joins the room again when that has lost the session.

use super::source::{Shape, Source};
use super::tracks::Tracks;
use crate::error::IngressError;
use crate::running::{End, Running};
use crate::signalling::Signalling;
use starling_client::{DtlsIdentity, MediaPacket, Outbox, Uplink};
use starling_protocol::livekit as lk;
use starling_protocol::livekit::signal_request::Message as Request;
use starling_protocol::livekit::signal_response::Message as Response;
use starling_rtmp::{Media, Metadata};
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
const PROBE_MS: u64 = 500;
const PROBE_TAGS_MAX: usize = 128;
const TICK: Duration = Duration::from_millis(100);
/// Ticks that each send sender reports, before one follows each second. Receivers cannot align picture and sound without one.
const FIRST_REPORT_TICKS: u32 = 30;
/// Time without a datagram of the host after which the publisher joins again.
const SILENCE_MAX: Duration = Duration::from_secs(8);
/// Attempts to join in a row, a second apart.
const ATTEMPTS_MAX: u32 = 10;
/// Time between the answer and the first packet of a late track. A media worker reads its sockets before its commands, so it would drop a
/// key frame that follows the answer at once, and no NACK asks for packets before the first one.
const LATE_TRACK_DELAY: Duration = Duration::from_millis(200);
const NO_CODEC: &str = "room.enabled_codecs lacks H.264 or Opus";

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
            Input::Media(mut media) => {
                self.waiting.push_back((self.source.take(&mut media, clock::now()).map_err(failed)?, media))
            }
        }
        Ok(())
    }

    /// Reads until the tracks are known.
    async fn probe(&mut self) -> Result<(), Exit> {
        loop {
            let Shape { has_audio, has_video, .. } = self.source.shape;
            let is_long = self.source.timeline.length_ms() >= PROBE_MS || self.waiting.len() >= PROBE_TAGS_MAX;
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

/// One session in the room.
struct Publisher {
    signalling: Signalling,
    uplink: Uplink,
    socket: UdpSocket,
    outbox: Outbox,
    tracks: Tracks,
    /// The first tag of a new track, until the room has answered the offer with that track.
    held: Option<(Media, Instant)>,
    /// Time at which that tag is sent, once the answer has arrived.
    release_at: Option<Instant>,
    /// The latest time of the sender, and when it was taken.
    latest: Option<(u32, Instant)>,
}

impl Publisher {
    async fn join(running: &mut Running, feed: &mut Feed, remote: SocketAddr) -> Result<Self, Exit> {
        feed.probe().await?;
        let mut tracks = Tracks::new(&running.info).map_err(failed)?;
        let mut added = tracks.follow(&feed.source, &running.info, &running.service).map_err(failed)?;
        added.iter_mut().for_each(|track| track.muted = running.is_muted(track.r#type()));
        let mut uplink = Uplink::new(Arc::new(DtlsIdentity::generate().map_err(failed)?));
        let mut signalling = Signalling::join(&running.service, running.claims(), remote, true).await?;
        let answer = signalling.negotiate(added, &tracks.streams.offer(uplink.local())).await?.sdp;
        if !tracks.streams.is_accepted(&answer) {
            return Err(failed(NO_CODEC));
        }
        let addresses = uplink.handle_answer(&answer, clock::now());
        let addresses =
            addresses.ok_or_else(|| IngressError::from(Unavailable::new("the room's answer cannot be read")))?;
        let socket = UdpSocket::bind((local_address(&addresses), 0)).await.map_err(failed)?;
        running.state.room_id = signalling.room_sid();
        feed.source.describe(&mut running.state);
        Ok(Self {
            signalling,
            uplink,
            socket,
            outbox: Outbox::default(),
            tracks,
            held: None,
            release_at: None,
            latest: None,
        })
    }

    async fn run(mut self, running: &mut Running, feed: &mut Feed) -> Exit {
        let mut datagram = vec![0; 2_048];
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
                        self.tracks.streams.feedback(compound, |packet| self.uplink.send_media(packet, &mut self.outbox));
                    }
                    Ok(())
                }
                media = feed.next(), if self.uplink.is_connected() && self.held.is_none() => {
                    media.and_then(|media| self.handle_media(media, &feed.source, running))
                }
                () = sleep_until(self.release_at.unwrap_or(began).into()), if self.release_at.is_some() => {
                    self.release_at = None;
                    self.held.take().map_or(Ok(()), |(media, _)| self.handle_media(media, &feed.source, running))
                }
                encoded = self.tracks.encoded() => {
                    self.tracks.send_encoded(encoded, |packet| self.uplink.send_media(packet, &mut self.outbox)).map_err(failed)
                }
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
        match message {
            Response::Trickle(trickle) => self.uplink.handle_trickle(trickle, clock::now()),
            Response::Answer(answer) if self.held.is_some() => {
                if !self.tracks.streams.is_accepted(&answer.sdp) {
                    return Err(failed(NO_CODEC));
                }
                self.release_at = Some(clock::now() + LATE_TRACK_DELAY);
            }
            _ => {}
        }
        running.seen(self.signalling.own(message)).await.map_err(Exit::Ended)
    }

    fn tick(&mut self, is_report_due: bool, began: Instant) -> Result<(), Exit> {
        let now = clock::now();
        self.uplink.handle_timeout(now);
        if let Some((at_ms, since)) = self.latest.filter(|_| is_report_due) {
            let at_ms = at_ms.wrapping_add((now - since).as_millis() as u32);
            self.tracks.streams.report(at_ms, |packet| self.uplink.send_media(packet, &mut self.outbox));
        }
        if self.held.as_ref().is_some_and(|(_, since)| now > *since + SILENCE_MAX) {
            return Err(Exit::Lost("the room does not answer the offer".into()));
        }
        let is_silent =
            self.uplink.silence(now).filter(|_| self.uplink.is_connected()).unwrap_or(now - began) > SILENCE_MAX;
        if is_silent {
            Err(Exit::Lost("this node does not reach the media port of the room's host".into()))
        } else {
            Ok(())
        }
    }

    fn handle_media(&mut self, media: Media, source: &Source, running: &mut Running) -> Result<(), Exit> {
        if media.is_config() {
            return Ok(());
        }
        if source.shape != self.tracks.shape {
            let added = self.tracks.follow(source, &running.info, &running.service).map_err(failed)?;
            source.describe(&mut running.state);
            let (width, height) = self.tracks.sizes(source).pop().unwrap_or_default();
            let videos = running.state.tracks.iter().filter(|track| track.r#type() == lk::TrackType::Video);
            for track_sid in videos.map(|track| track.sid.clone()) {
                self.signalling.send(Request::UpdateVideoTrack(lk::UpdateLocalVideoTrack { track_sid, width, height }));
            }
            if !added.is_empty() {
                self.signalling.offer(added, &self.tracks.streams.offer(self.uplink.local()));
                self.held = Some((media, clock::now()));
                return Ok(());
            }
        }
        self.latest = Some((media.at_ms, clock::now()));
        self.tracks.take(&media, source, |packet| self.uplink.send_media(packet, &mut self.outbox)).map_err(failed)
    }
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
