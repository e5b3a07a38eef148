//! Publishes the media of an RTMP sender. It resumes like any client, and joins again when the room has lost the session.

use super::source::{Shape, Source};
use super::tracks::Tracks;
use super::transcoder::TOO_SLOW;
use crate::error::IngressError;
use crate::running::{End, Running};
use crate::signalling::{Ended, Signalling};
use starling_client::{Certificate, ClientOptions, Event, Feedback, MediaPacket, Outbox, Session, SignalError};
use starling_protocol::livekit as lk;
use starling_protocol::livekit::signal_request::Message as Request;
use starling_protocol::livekit::signal_response::Message as Response;
use starling_rtmp::{Media, Metadata};
use starling_runtime::clock;
use std::collections::VecDeque;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::net::UdpSocket;
use tokio::sync::mpsc;
use tokio::time::{sleep_until, timeout};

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
/// Wait for the room's reason after the connection has ended. A sender that was removed must not return.
const REASON_WAIT: Duration = Duration::from_secs(2);
/// Time after the end of the stream for which a transcoder may deliver nothing, before its backlog is lost.
const BACKLOG_WAIT: Duration = Duration::from_secs(10);
/// Time between the last packet and leaving the room, in which the host receives it and asks for lost ones.
const LEAVE_DELAY: Duration = Duration::from_millis(200);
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
    let mut feed = Feed { inputs, source: Source::default(), waiting: VecDeque::new() };
    let mut attempts = 0;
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
    has_channel: bool,
    session: Session,
    /// Time of the join or the last resume.
    began: Instant,
    socket: UdpSocket,
    outbox: Outbox,
    tracks: Tracks,
    /// The first tag of a new track, until the room has answered the offer with that track.
    held: Option<(Media, Instant)>,
    /// Time at which that tag is sent, once the answer has arrived.
    release_at: Option<Instant>,
    /// The latest time of the sender, and when it was taken.
    latest: Option<(u32, Instant)>,
    /// Time of the stream's end, or of the latest output of a transcoder since then.
    finishing_at: Option<Instant>,
}

impl Publisher {
    async fn join(running: &mut Running, feed: &mut Feed, remote: SocketAddr) -> Result<Self, Exit> {
        feed.probe().await?;
        let mut tracks = Tracks::new(&running.info).map_err(failed)?;
        let identity = running.info.participant_identity.clone();
        let options = ClientOptions {
            identity,
            tracks: Vec::new(),
            subscribes: false,
            feedback: Feedback::Nack,
            is_migratable: true,
        };

        let mut session = Session::new(options, Arc::new(Certificate::generate().map_err(failed)?), clock::now());
        tracks.follow(&feed.source, running, &mut session.client).map_err(failed)?;
        let request = session.poll_dial().map(|dial| *dial.request).unwrap_or_default();
        let mut signalling = Signalling::join(&running.service, running.claims(), remote, request).await?;
        session.handle_signal(&Response::Join(signalling.joined.clone()), clock::now());
        signalling.answer(|message| session.handle_signal(message, clock::now())).await?;

        let addresses = session.client.transport().candidates();
        let socket = UdpSocket::bind((local_address(&addresses), 0)).await.map_err(failed)?;
        running.state.room_id = signalling.room_sid();
        feed.source.describe(&mut running.state);

        Ok(Self {
            signalling,
            has_channel: true,
            session,
            began: clock::now(),
            socket,
            outbox: Outbox::default(),
            tracks,
            held: None,
            release_at: None,
            latest: None,
            finishing_at: None,
        })
    }

    async fn run(mut self, running: &mut Running, feed: &mut Feed) -> Exit {
        let mut datagram = vec![0; 2_048];
        let mut ticks = tokio::time::interval(TICK);
        let mut count = 0_u32;
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);

        loop {
            let takes_media =
                self.session.client.transport().is_connected() && self.held.is_none() && self.finishing_at.is_none();
            let step = tokio::select! {
                end = running.superseded() => Err(Exit::Ended(end)),
                message = self.signalling.next() => match message {
                    Ok(message) => {
                        self.session.handle_signal(&message, clock::now());
                        running.seen(self.signalling.own(&message)).await.map_err(Exit::Ended)
                    }
                    Err(ended) => self.handle_end(ended),
                },
                received = self.socket.recv_from(&mut datagram) => {
                    if let Ok((length, from)) = received
                        && let Some(MediaPacket::Rtcp(compound)) = self.session.client.handle_datagram(from, &mut datagram[..length], clock::now())
                    {
                        self.tracks.streams.feedback(compound, sender(&mut self.session, &mut self.outbox));
                    }
                    Ok(())
                }
                media = feed.next(), if takes_media => match media {
                    Ok(media) => self.handle_media(media, &feed.source, running),
                    Err(Exit::Ended(End::Finished)) => {
                        self.tracks.finish();
                        self.finishing_at = Some(clock::now());
                        Ok(())
                    }
                    Err(exit) => Err(exit),
                },
                () = sleep_until(self.release_at.unwrap_or(self.began).into()), if self.release_at.is_some() => {
                    self.release_at = None;
                    self.held.take().map_or(Ok(()), |(media, _)| self.handle_media(media, &feed.source, running))
                }
                encoded = self.tracks.encoded() => {
                    self.finishing_at = self.finishing_at.map(|_| clock::now());
                    self.tracks.send_encoded(encoded, sender(&mut self.session, &mut self.outbox)).map_err(failed)
                }
                _ = ticks.tick() => {
                    count = count.wrapping_add(1);
                    if count % 600 == 50 {
                        feed.source.describe(&mut running.state);
                        running.report().await;
                    }
                    self.tick(clock::now() < self.began + FIRST_REPORT_TICKS * TICK || count.is_multiple_of(10))
                }
            };
            if let Err(exit) = step {
                return exit;
            }
            if let Err(exit) = self.flush(running).await {
                return exit;
            }
        }
    }

    fn handle_end(&mut self, ended: Ended) -> Result<(), Exit> {
        if !ended.may_resume {
            return Err(if ended.may_return { Exit::Lost(ended.to_string()) } else { Exit::Ended(ended.into()) });
        }
        self.has_channel = false;
        self.session.handle_signal_error(SignalError::Closed, clock::now());
        Ok(())
    }

    /// Handles the client's events, and sends its requests and datagrams.
    async fn flush(&mut self, running: &Running) -> Result<(), Exit> {
        while let Some(event) = self.session.poll_event(clock::now()) {
            match (event, self.session.client.accepts_tracks()) {
                (Event::Negotiated, Some(false)) => return Err(failed(NO_CODEC)),
                (Event::Negotiated, Some(true)) if self.held.is_some() => {
                    self.release_at = Some(clock::now() + LATE_TRACK_DELAY)
                }
                (Event::SignalLost(_), _) => self.resume(running).await?,
                (Event::Reconnecting(reason), _) => return Err(Exit::Lost(reason)),
                _ => {}
            }
        }

        while let Some(request) = self.session.client.poll_request() {
            self.signalling.send(request);
        }

        self.session.client.transmit(&mut self.outbox);
        for (to, datagram) in self.outbox.iter() {
            // The host may have addresses that this socket cannot reach.
            let _ = self.socket.send_to(datagram, to).await;
        }
        self.outbox.clear();

        Ok(())
    }

    async fn resume(&mut self, running: &Running) -> Result<(), Exit> {
        if self.has_channel
            && let Ok(ended) = timeout(REASON_WAIT, self.signalling.ended()).await
        {
            self.handle_end(ended)?;
        }

        let request = self.session.poll_dial().map(|dial| *dial.request).unwrap_or_default();
        let first = self.signalling.resume(running.claims(), request).await;
        let first = first.ok_or_else(|| Exit::Lost("a node that carried the stream has stopped".into()))?;
        self.has_channel = true;
        self.began = clock::now();
        self.session.handle_signal(&first, self.began);

        Ok(())
    }

    fn tick(&mut self, is_report_due: bool) -> Result<(), Exit> {
        let now = clock::now();
        self.session.client.handle_timeout(now);
        if let Some((at_ms, since)) = self.latest
            && is_report_due
        {
            let at_ms = at_ms.wrapping_add((now - since).as_millis() as u32);
            self.tracks.streams.report(at_ms, sender(&mut self.session, &mut self.outbox));
        }

        match self.finishing_at {
            Some(at) if !self.tracks.is_transcoding() && now > at + LEAVE_DELAY => {
                return Err(Exit::Ended(End::Finished));
            }
            Some(at) if now > at + BACKLOG_WAIT => return Err(failed(TOO_SLOW)),
            _ => {}
        }

        if self.held.as_ref().is_some_and(|(_, since)| now > *since + SILENCE_MAX) {
            return Err(Exit::Lost("the room does not answer the offer".into()));
        }

        let transport = self.session.client.transport();
        let silence = match transport.silence(now) {
            Some(silence) if transport.is_connected() => silence,
            _ => Duration::MAX,
        };
        if silence.min(now - self.began) > SILENCE_MAX {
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
            let has_new = self.tracks.follow(source, running, &mut self.session.client).map_err(failed)?;
            source.describe(&mut running.state);
            let (width, height) = self.tracks.sizes(source).pop().unwrap_or_default();
            let videos = running.state.tracks.iter().filter(|track| track.r#type() == lk::TrackType::Video);
            for track_sid in videos.map(|track| track.sid.clone()) {
                self.signalling.send(Request::UpdateVideoTrack(lk::UpdateLocalVideoTrack { track_sid, width, height }));
            }

            if has_new {
                self.held = Some((media, clock::now()));
                return Ok(());
            }
        }

        self.latest = Some((media.at_ms, clock::now()));
        self.tracks.take(&media, source, sender(&mut self.session, &mut self.outbox)).map_err(failed)
    }
}

/// Without a connection, packets are lost.
fn sender(session: &mut Session, outbox: &mut Outbox) -> impl FnMut(&[u8]) {
    |packet| _ = session.client.send_media(packet, outbox)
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
