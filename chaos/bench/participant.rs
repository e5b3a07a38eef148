//! A participant of the benchmarks that measure a complete node: a str0m connection with its own socket, which publishes
//! tracks and receives those of the others.
#![expect(clippy::disallowed_methods, reason = "the participant sends packets at real times")]

use crate::light_receiver::LightReceiver;
use crate::published_track::{
    AUDIO_INTERVAL, AUDIO_TICKS, FRAME_INTERVAL, FRAME_PACKETS, FRAME_TICKS, PublishedTrack, Publishes,
    add_track_requests, opus_payload, vp8_payload,
};
use crate::srtp_keys::SrtpKeys;
use crate::udp_batch::{GsoBatch, ReceiveBatch, enlarge_buffers};
use rtc::srtp::context::Context;
use starling_chaos::bot::{SignalConnection, candidate_of};
use starling_protocol::livekit::{self as proto, signal_request, signal_response};
use std::error::Error;
use std::net::{SocketAddr, UdpSocket};
use std::time::{Duration, Instant};
use str0m::change::{SdpAnswer, SdpPendingOffer};
use str0m::format::Codec;
use str0m::media::{Direction, MediaKind};
use str0m::net::{DatagramSend, Protocol, Receive};
use str0m::rtp::{Extension, ExtensionMap, RtpWrite};
use str0m::{Candidate, Event, Input, Output, Rtc};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

type Failure = Box<dyn Error + Send + Sync>;

/// Most frames, and most audio packets, that are sent at once after the benchmark itself was delayed.
const LATE_MAX: u32 = 10;
/// Bit of the first byte of an RTP packet that has padding (RFC 3550 §5.1). Media of these benchmarks has none.
const PADDING: u8 = 0x20;

/// How a participant receives media.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Receives {
    /// With str0m, which decrypts every packet.
    Completely,
    /// With a [`LightReceiver`], behind a simulated line of this many bits per second if one is given.
    Headers { line_bps: Option<u32> },
}

/// The participant.
pub(crate) struct Participant {
    rtc: Rtc,
    light_receiver: Option<LightReceiver>,
    keys: SrtpKeys,
    /// The server's address and the encryption for the light receiver's RTCP, once media has arrived.
    rtcp_path: Option<(SocketAddr, Box<Context>)>,
    pub(crate) socket: UdpSocket,
    local: SocketAddr,
    out: GsoBatch<DatagramSend>,
    camera: Option<PublishedTrack>,
    microphone: Option<PublishedTrack>,
    due: Instant,
    pub(crate) is_connected: bool,
    wants_key: bool,
    /// Packets sent.
    pub(crate) sent: u64,
    /// Media packets received, without retransmissions and padding.
    pub(crate) received: u64,
    /// Payload types of media.
    media_types: Vec<u8>,
    responses: UnboundedReceiver<signal_response::Message>,
    /// Requests to the node. The session ends when this is dropped.
    requests: Option<UnboundedSender<signal_request::Message>>,
    /// Sections for tracks of others that the next offer must add: audio and video.
    missing_sections: (u32, u32),
    pending_offer: Option<SdpPendingOffer>,
    last_offer_id: u32,
}

impl Participant {
    /// Joins a room. The connection is established later, while the caller drives it. The WebSocket runs in a task.
    pub(crate) async fn join(
        url: &str,
        token: &str,
        publishes: Publishes,
        receives: Receives,
    ) -> Result<Self, Failure> {
        let socket = UdpSocket::bind("127.0.0.1:0")?;
        enlarge_buffers(&socket);
        let (local, now) = (socket.local_addr()?, Instant::now());
        let keys = SrtpKeys::default();
        let config = Rtc::builder().set_crypto_provider(keys.provider()).set_rtp_mode(true);
        let mut rtc = config.clear_codecs().enable_vp8(true).enable_opus(true, false).build(now);
        rtc.add_local_candidate(Candidate::host(local, "udp")?);
        let mut changes = rtc.sdp_api();
        let mut add =
            |kind, name: &str| changes.add_media(kind, Direction::SendOnly, Some(name.into()), Some(name.into()), None);
        let microphone = publishes.microphone.then(|| add(MediaKind::Audio, "microphone"));
        let camera = publishes.camera.then(|| add(MediaKind::Video, "camera"));
        changes.add_channel("_reliable".into());
        let (offer, pending) = changes.apply().ok_or("no change to offer")?;
        let mut signalling =
            SignalConnection::open(url, token, &join_request(offer.to_sdp_string(), publishes)).await?;
        let (answer, early) = await_answer(&mut signalling).await?;
        rtc.sdp_api().accept_answer(pending, SdpAnswer::from_sdp_string(&answer.sdp)?)?;
        let pt = |codec| rtc.codec_config().find(|params| params.spec().codec == codec).map(|params| params.pt());
        let track = |mid, codec, interval| -> Result<PublishedTrack, Failure> {
            let pt = pt(codec).ok_or("str0m has no VP8 or Opus configured")?;
            Ok(PublishedTrack { mid, pt, next: now, interval, sequence: 0, time: 0 })
        };
        let microphone = microphone.map(|mid| track(mid, Codec::Opus, AUDIO_INTERVAL)).transpose()?;
        let camera = camera.map(|mid| track(mid, Codec::Vp8, FRAME_INTERVAL)).transpose()?;
        let media_types = rtc.codec_config().iter().map(|params| *params.pt()).collect();
        let (requests, responses) = run_signalling(signalling);
        let mut participant = Self {
            rtc,
            light_receiver: light_receiver(receives, now),
            keys,
            rtcp_path: None,
            socket,
            local,
            out: GsoBatch::new(),
            camera,
            microphone,
            due: now,
            is_connected: false,
            wants_key: true,
            sent: 0,
            received: 0,
            media_types,
            responses,
            requests: Some(requests),
            missing_sections: (0, 0),
            pending_offer: None,
            last_offer_id: 1,
        };
        early.into_iter().for_each(|message| participant.handle_signal(message));
        Ok(participant)
    }

    /// Ends the session.
    pub(crate) fn leave(&mut self) {
        self.requests = None;
    }

    /// Processes all received datagrams.
    pub(crate) fn receive(&mut self, batch: &mut ReceiveBatch) {
        let (count, now) = (batch.receive(&self.socket, usize::MAX), Instant::now());
        for index in 0..count {
            let (datagram, source) = batch.get(index);
            let is_media = matches!(datagram, [first @ 128..=191, kind, ..]
                if first & PADDING == 0 && self.media_types.contains(&(kind & 0x7f)));
            self.received += u64::from(is_media);
            let is_rtp = matches!(datagram, [128..=191, ..192 | 224.., ..]);
            if let Some(receiver) = self.light_receiver.as_mut().filter(|_| is_rtp) {
                receiver.receive(datagram, now);
                if self.rtcp_path.is_none() {
                    self.rtcp_path = self.keys.context().map(|context| (source, Box::new(context)));
                }
                continue;
            }
            let Ok(contents) = datagram.try_into() else { continue };
            let receive = Receive { proto: Protocol::Udp, source, destination: self.local, contents };
            self.handle(Input::Receive(Instant::now(), receive));
        }
        self.out.flush(&self.socket);
    }

    /// Sends due packets, and handles signalling and expired timers.
    pub(crate) fn elapse(&mut self, now: Instant) {
        self.send_light_rtcp(now);
        let mut is_due = self.due <= now;
        while let Ok(message) = self.responses.try_recv() {
            self.handle_signal(message);
            is_due = true;
        }
        for _ in 0..LATE_MAX {
            let is_next = |track: &Option<PublishedTrack>| track.as_ref().is_some_and(|track| track.next <= now);
            let (has_frame, has_audio) = (is_next(&self.camera), is_next(&self.microphone));
            if !self.is_connected || !has_frame && !has_audio {
                break;
            }
            if has_frame {
                self.send_frame(now);
            }
            if has_audio {
                self.send_audio(now);
            }
            is_due = true;
        }
        if is_due {
            self.handle(Input::Timeout(now));
            self.out.flush(&self.socket);
        }
    }

    fn send_light_rtcp(&mut self, now: Instant) {
        if let (Some(receiver), Some((server, context))) = (&mut self.light_receiver, &mut self.rtcp_path)
            && let Some(Ok(datagram)) = receiver.poll_rtcp(now).map(|packet| context.encrypt_rtcp(&packet))
        {
            // Sending on loopback fails only after the server has ended, which shows as loss.
            let _ = self.socket.send_to(&datagram, *server);
        }
    }

    fn send_frame(&mut self, now: Instant) {
        let is_key = std::mem::take(&mut self.wants_key);
        let Some(camera) = &mut self.camera else { return };
        let number = (camera.time / FRAME_TICKS) as u16;
        for index in 0..FRAME_PACKETS {
            let payload = vp8_payload(index == 0, is_key, number);
            self.sent += write(&mut self.rtc, camera, payload, index + 1 == FRAME_PACKETS, now);
        }
        camera.advance(FRAME_TICKS);
    }

    fn send_audio(&mut self, now: Instant) {
        let Some(microphone) = &mut self.microphone else { return };
        self.sent += write(&mut self.rtc, microphone, opus_payload(), false, now);
        microphone.advance(AUDIO_TICKS);
    }

    fn handle(&mut self, input: Input<'_>) {
        if self.rtc.handle_input(input).is_err() {
            self.rtc.disconnect();
        }
        while self.rtc.is_alive() {
            match self.rtc.poll_output() {
                Ok(Output::Transmit(transmit)) => self.out.push(0, transmit.destination, transmit.contents),
                Ok(Output::Event(Event::Connected)) => self.connected(),
                Ok(Output::Event(Event::KeyframeRequest(_))) => self.wants_key = true,
                Ok(Output::Event(_)) => {}
                Ok(Output::Timeout(due)) => {
                    self.due = due;
                    return;
                }
                Err(_) => self.rtc.disconnect(),
            }
        }
        self.is_connected = false;
    }

    fn connected(&mut self) {
        self.is_connected = true;
        // Start at a random phase, so that participants do not send in the same moment.
        let start = Instant::now() + FRAME_INTERVAL.mul_f64(rand::random());
        self.camera.iter_mut().chain(&mut self.microphone).for_each(|track| track.next = start);
    }

    fn handle_signal(&mut self, message: signal_response::Message) {
        match message {
            signal_response::Message::Trickle(trickle) => {
                let candidate = candidate_of(&trickle).and_then(|line| Candidate::from_sdp_string(&line).ok());
                candidate.into_iter().for_each(|candidate| self.rtc.add_remote_candidate(candidate));
            }
            signal_response::Message::MediaSectionsRequirement(more) => {
                self.missing_sections.0 += more.num_audios;
                self.missing_sections.1 += more.num_videos;
                self.offer_sections();
            }
            signal_response::Message::Answer(answer) => {
                let answer = SdpAnswer::from_sdp_string(&answer.sdp);
                if let (Some(pending), Ok(answer)) = (self.pending_offer.take(), answer)
                    && self.rtc.sdp_api().accept_answer(pending, answer).is_err()
                {
                    self.rtc.disconnect();
                }
                self.offer_sections();
            }
            _ => {}
        }
    }

    /// Offers sections for the tracks of others, one offer at a time.
    fn offer_sections(&mut self) {
        if self.pending_offer.is_some() {
            return;
        }
        let (audio, video) = std::mem::take(&mut self.missing_sections);
        let mut changes = self.rtc.sdp_api();
        for (kind, count) in [(MediaKind::Audio, audio), (MediaKind::Video, video)] {
            for _ in 0..count {
                changes.add_media(kind, Direction::RecvOnly, None, None, None);
            }
        }
        let Some((offer, pending)) = changes.apply() else { return };
        self.pending_offer = Some(pending);
        self.last_offer_id += 1;
        let offer = description(offer.to_sdp_string(), self.last_offer_id);
        if let Some(requests) = &self.requests {
            // Sending fails after the node has closed the WebSocket.
            let _ = requests.send(signal_request::Message::Offer(offer));
        }
    }
}

/// Returns the answer to the join's offer, and the messages that preceded it.
async fn await_answer(
    signalling: &mut SignalConnection,
) -> Result<(proto::SessionDescription, Vec<signal_response::Message>), Failure> {
    let mut early = Vec::new();
    loop {
        match signalling.receive().await? {
            signal_response::Message::Answer(answer) => return Ok((answer, early)),
            signal_response::Message::Leave(leave) => return Err(format!("node refused the join: {leave:?}").into()),
            other => early.push(other),
        }
    }
}

fn light_receiver(receives: Receives, now: Instant) -> Option<LightReceiver> {
    let Receives::Headers { line_bps } = receives else { return None };
    Some(LightReceiver::new(ExtensionMap::standard().id_of(Extension::TransportSequenceNumber)?, line_bps, now))
}

/// Writes one packet. Returns the number of packets written.
fn write(rtc: &mut Rtc, track: &mut PublishedTrack, payload: Vec<u8>, marker: bool, now: Instant) -> u64 {
    let is_video = track.interval == FRAME_INTERVAL;
    let mut direct = rtc.direct_api();
    let Some(stream) = direct.stream_tx_by_mid(track.mid, None) else { return 0 };
    let write = RtpWrite::new(track.pt, track.sequence.into(), track.time, now, payload);
    stream.write_rtp(write.marker(marker).nackable(is_video));
    track.sequence += 1;
    1
}

fn description(sdp: String, id: u32) -> proto::SessionDescription {
    proto::SessionDescription { r#type: "offer".into(), sdp, id, ..Default::default() }
}

fn join_request(sdp: String, publishes: Publishes) -> proto::JoinRequest {
    let client = proto::ClientInfo { sdk: proto::client_info::Sdk::Rust as i32, protocol: 17, ..Default::default() };
    proto::JoinRequest {
        client_info: Some(client),
        connection_settings: Some(proto::ConnectionSettings { auto_subscribe: true, ..Default::default() }),
        add_track_requests: add_track_requests(publishes),
        publisher_offer: Some(description(sdp, 1)),
        ..Default::default()
    }
}

/// Runs a participant's WebSocket until the sender of requests is dropped. Then the participant leaves.
fn run_signalling(
    mut signalling: SignalConnection,
) -> (UnboundedSender<signal_request::Message>, UnboundedReceiver<signal_response::Message>) {
    /// LiveKit's `ping_interval`.
    const PING_INTERVAL: Duration = Duration::from_secs(5);
    let (requests, mut outgoing) = unbounded_channel();
    let (incoming, responses) = unbounded_channel();
    tokio::spawn(async move {
        let mut ping = tokio::time::interval(PING_INTERVAL);
        loop {
            let is_open = tokio::select! {
                message = signalling.receive() => message.is_ok_and(|message| incoming.send(message).is_ok()),
                _ = ping.tick() => signalling.send(signal_request::Message::PingReq(proto::Ping::default())).await.is_ok(),
                request = outgoing.recv() => match request {
                    Some(request) => signalling.send(request).await.is_ok(),
                    None => break,
                },
            };
            if !is_open {
                return;
            }
        }
        // Ignore errors: the node notices the closed WebSocket.
        let _ = signalling.leave().await;
    });
    (requests, responses)
}
