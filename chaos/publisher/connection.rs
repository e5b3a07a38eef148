//! WebRTC connection of a publisher on str0m, which answers NACKs, paces, and estimates the bandwidth.
#![expect(clippy::disallowed_methods, reason = "packets are sent at real times")]

use super::codec::VideoCodec;
use super::track::{MediaPacket, VideoTrack, allocate};
use super::{Failure, Media};
use starling_client::{Dialer, SignalConnection, candidate_of};
use starling_protocol::livekit::{self as proto, signal_request, signal_response};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use str0m::bwe::{Bitrate, BweKind};
use str0m::change::SdpAnswer;
use str0m::format::Codec;
use str0m::media::{Direction, MediaKind, Mid, Pt, Rid, Simulcast, SimulcastLayer};
use str0m::net::{Protocol, Receive};
use str0m::rtp::{ExtensionValues, RtpWrite};
use str0m::{Candidate, Event, Input, Output, Rtc, RtcConfig};
use tokio::net::UdpSocket;
use tokio::time::{MissedTickBehavior, interval, sleep_until};

/// LiveKit's names of simulcast layers, from the lowest.
const RIDS: [&str; 3] = ["q", "h", "f"];
/// 50 audio packets per second.
const AUDIO_INTERVAL: Duration = Duration::from_millis(20);
const AUDIO_TICKS: u32 = 960;
/// Level of a normal voice, dBov (RFC 6464).
const AUDIO_LEVEL: i8 = -25;
/// libwebrtc starts at 300 kbit/s and reaches this after a few seconds.
const FIRST_ESTIMATE: u64 = 1_500_000;
/// LiveKit's `ping_interval`.
const PING_INTERVAL: Duration = Duration::from_secs(5);
/// Longest datagram, bytes.
const DATAGRAM_BYTES: usize = 2_048;
/// After a longer delay of this process, the missed packets are skipped.
const LATE_MAX: Duration = Duration::from_millis(500);

/// A participant that publishes and does not subscribe.
pub(super) struct Publisher {
    identity: String,
    rtc: Rtc,
    socket: UdpSocket,
    local: SocketAddr,
    signalling: SignalConnection,
    media: Arc<Media>,
    microphone: Mid,
    audio_packets: u32,
    video: Vec<VideoTrack>,
    mids: Vec<Mid>,
    payload_types: (Pt, Pt),
    /// Time of the first packets; `None` until the connection is established.
    start: Option<Instant>,
    due: Instant,
}

impl Publisher {
    /// Joins a room with a microphone and these video tracks. Each track has a source and its files from the lowest
    /// simulcast layer to the highest.
    pub(super) async fn join(
        server: SocketAddr,
        token: &str,
        identity: String,
        media: Arc<Media>,
        sources: &[proto::TrackSource],
    ) -> Result<Self, Failure> {
        let local = local_address(server)?;
        let socket = UdpSocket::bind(local).await?;
        let local = socket.local_addr()?;
        let now = Instant::now();
        let config = codec_config(media.codec(), media.has_red);
        let mut rtc = config.enable_bwe(Some(Bitrate::from(FIRST_ESTIMATE))).build(now);
        rtc.add_local_candidate(Candidate::host(local, "udp")?);

        let video: Vec<_> = sources.iter().map(|source| VideoTrack::new(media.files(*source))).collect();
        let mut changes = rtc.sdp_api();
        let name = "microphone".to_owned();
        let microphone = changes.add_media(MediaKind::Audio, Direction::SendOnly, Some(name.clone()), Some(name), None);

        let mids = sources.iter().map(|source| {
            let name = source.as_str_name().to_lowercase();
            let mut simulcast = Simulcast::new();
            let rids = RIDS.iter().take(media.files(*source).len());
            rids.for_each(|rid| simulcast.add_send_layer(SimulcastLayer::new(rid)));
            changes.add_media(MediaKind::Video, Direction::SendOnly, Some(name.clone()), Some(name), Some(simulcast))
        });

        let mids = mids.collect();
        changes.add_channel("_reliable".into());
        let (offer, pending) = changes.apply().ok_or("no change to offer")?;
        let request = join_request(without_video_ssrcs(&offer.to_sdp_string()), &media, sources);
        let mut signalling = Dialer::default().open(&format!("ws://{server}"), token, &request).await?;
        let answer = await_answer(&mut signalling, &mut rtc).await?;
        rtc.sdp_api().accept_answer(pending, SdpAnswer::from_sdp_string(&answer)?)?;

        let desired: f64 = video.iter().flat_map(VideoTrack::bitrates).sum::<f64>() * 1.3 + 100e3;
        rtc.bwe().set_bitrate(Bitrate::ZERO, Bitrate::from(desired as u64));
        let pt = |codec| rtc.codec_config().find(|params| params.spec().codec == codec).map(|params| params.pt());
        let payload_types = pt(Codec::Opus).zip(pt(media.codec().of_str0m()));
        let payload_types = payload_types.ok_or("str0m does not have the codec")?;

        Ok(Self {
            identity,
            rtc,
            socket,
            local,
            signalling,
            media,
            microphone,
            audio_packets: 0,
            video,
            mids,
            payload_types,
            start: None,
            due: now,
        })
    }

    /// Publishes until the server or the connection ends.
    pub(super) async fn run(mut self) -> Result<(), Failure> {
        let mut buffer = vec![0; DATAGRAM_BYTES];
        let mut ping = interval(PING_INTERVAL);
        ping.set_missed_tick_behavior(MissedTickBehavior::Delay);

        loop {
            self.drain().await?;
            let wake = self.due.min(self.next_packet());
            tokio::select! {
                received = self.socket.recv_from(&mut buffer) => {
                    // Errors are ICMP messages about a closed port, which ICE notices.
                    if let Ok((length, source)) = received && let Ok(contents) = buffer[..length].try_into() {
                        let receive = Receive { proto: Protocol::Udp, source, destination: self.local, contents };
                        self.rtc.handle_input(Input::Receive(Instant::now(), receive))?;
                    }
                }
                () = sleep_until(wake.into()) => {
                    let now = Instant::now();
                    self.send_due(now)?;
                    self.rtc.handle_input(Input::Timeout(now))?;
                }
                message = self.signalling.receive() => self.handle_signal(message?)?,
                _ = ping.tick() => self.signalling.send(signal_request::Message::PingReq(proto::Ping::default())).await?,
            }
        }
    }

    fn handle_signal(&mut self, message: signal_response::Message) -> Result<(), Failure> {
        match message {
            signal_response::Message::Trickle(trickle) => {
                if let Some(candidate) = candidate_of(&trickle) {
                    self.rtc.add_remote_candidate(Candidate::from_sdp_string(&candidate)?);
                }
                Ok(())
            }
            signal_response::Message::Leave(leave) => Err(format!("the server ended the session: {leave:?}").into()),
            _ => Ok(()),
        }
    }

    async fn drain(&mut self) -> Result<(), Failure> {
        loop {
            match self.rtc.poll_output()? {
                Output::Transmit(transmit) => {
                    // A full socket buffer drops the datagram, as a network would.
                    let _ = self.socket.send_to(&transmit.contents, transmit.destination).await;
                }
                Output::Event(event) => self.handle_event(event),
                Output::Timeout(due) => {
                    self.due = due;
                    return Ok(());
                }
            }
        }
    }

    fn handle_event(&mut self, event: Event) {
        match event {
            Event::Connected => self.start = Some(Instant::now()),
            Event::KeyframeRequest(request) => {
                if let Some(track) = self.mids.iter().position(|mid| *mid == request.mid) {
                    self.video[track].request_key_frame();
                }
            }
            Event::EgressBitrateEstimate(BweKind::Twcc { estimate, .. }) => {
                let before: Vec<_> = self.video.iter().map(|track| track.active_layers).collect();
                allocate(&mut self.video, estimate.as_f64());
                let layers: Vec<_> = self.video.iter().map(|track| track.active_layers).collect();
                if layers != before {
                    self.report(&layers, estimate.as_f64());
                }
            }
            _ => {}
        }
    }

    /// Prints a change of the sent layers.
    #[expect(clippy::print_stdout, reason = "the test reads it from standard output")]
    fn report(&self, layers: &[usize], estimate: f64) {
        let requests: u32 = self.video.iter().map(|track| track.key_frame_requests).sum();
        let identity = &self.identity;
        let line = serde_json::json!({
            "identity": identity, "layers": layers, "estimate": estimate, "key_frame_requests": requests,
        });
        println!("{line}");
    }

    /// Time of the next packet; far in the future before the connection is established.
    fn next_packet(&self) -> Instant {
        let Some(start) = self.start else { return self.due };
        let video = self.video.iter().map(VideoTrack::due).min();
        start + (AUDIO_INTERVAL * self.audio_packets).min(video.unwrap_or(Duration::MAX))
    }

    /// Writes all packets that are due.
    fn send_due(&mut self, now: Instant) -> Result<(), Failure> {
        let Some(start) = self.start else { return Ok(()) };
        let elapsed = now.saturating_duration_since(start);
        let is_late = |due: Duration| elapsed.saturating_sub(due) > LATE_MAX;
        while AUDIO_INTERVAL * self.audio_packets <= elapsed {
            if !is_late(AUDIO_INTERVAL * self.audio_packets) {
                self.write_audio(now);
            }
            self.audio_packets += 1;
        }

        for track in 0..self.video.len() {
            while self.video[track].due() <= elapsed {
                let is_late = is_late(self.video[track].due());
                let packets = self.video[track].next_frame()?;
                if is_late {
                    self.video[track].request_key_frame();
                } else {
                    packets.into_iter().for_each(|packet| self.write_video(self.mids[track], packet, now));
                }
            }
        }

        Ok(())
    }

    fn write_audio(&mut self, now: Instant) {
        let number = self.audio_packets;
        let frame = |number: u32| &self.media.audio[number as usize % self.media.audio.len()];
        let opus = self.payload_types.0;
        let red = self.rtc.codec_config().find(|params| params.pt() == opus).and_then(|params| params.red());
        let (payload_type, payload) = match red {
            Some(red) => (red, red_payload(*opus, frame(number.saturating_sub(1)), frame(number))),
            None => (opus, frame(number).clone()),
        };
        let mut direct = self.rtc.direct_api();
        let Some(stream) = direct.stream_tx_by_mid(self.microphone, None) else { return };

        let levels =
            ExtensionValues { audio_level: Some(AUDIO_LEVEL), voice_activity: Some(true), ..Default::default() };
        let time = number.wrapping_mul(AUDIO_TICKS);
        stream.write_rtp(RtpWrite::new(payload_type, u64::from(number).into(), time, now, payload).ext_vals(levels));
    }

    fn write_video(&mut self, mid: Mid, packet: MediaPacket, now: Instant) {
        let mut direct = self.rtc.direct_api();
        let Some(stream) = direct.stream_tx_by_mid(mid, Some(Rid::from(RIDS[packet.layer]))) else { return };
        let write = RtpWrite::new(self.payload_types.1, packet.sequence.into(), packet.time, now, packet.payload);
        stream.write_rtp(write.marker(packet.is_last_of_frame).nackable(true));
    }
}

/// Returns an Opus frame with the one before it (RFC 2198 §3).
fn red_payload(opus: u8, earlier: &[u8], frame: &[u8]) -> Vec<u8> {
    let header = u32::from(0x80 | opus) << 24 | AUDIO_TICKS << 10 | earlier.len() as u32;
    [&header.to_be_bytes()[..], &[opus], earlier, frame].concat()
}

fn codec_config(codec: VideoCodec, has_red: bool) -> RtcConfig {
    let config = Rtc::builder().set_rtp_mode(true).clear_codecs().enable_opus(true, has_red);
    match codec {
        VideoCodec::Vp8 => config.enable_vp8(true),
        VideoCodec::Vp9 => config.enable_vp9(true),
        VideoCodec::H264 => config.enable_h264(true),
        VideoCodec::Av1 => config.enable_av1(true),
    }
}

/// Address of this machine on the way to a server, with any free port.
fn local_address(server: SocketAddr) -> io::Result<SocketAddr> {
    let probe = std::net::UdpSocket::bind("0.0.0.0:0")?;
    probe.connect(server)?;
    Ok(SocketAddr::new(probe.local_addr()?.ip(), 0))
}

async fn await_answer(signalling: &mut SignalConnection, rtc: &mut Rtc) -> Result<String, Failure> {
    loop {
        match signalling.receive().await? {
            signal_response::Message::Answer(answer) => return Ok(answer.sdp),
            signal_response::Message::Trickle(trickle) => {
                if let Some(candidate) = candidate_of(&trickle) {
                    rtc.add_remote_candidate(Candidate::from_sdp_string(&candidate)?);
                }
            }
            signal_response::Message::Leave(leave) => return Err(format!("the server refused: {leave:?}").into()),
            _ => {}
        }
    }
}

/// Removes the SSRCs of simulcast tracks. Browsers do not offer them, and servers would take them for single streams.
fn without_video_ssrcs(offer: &str) -> String {
    let mut is_video = false;
    let keep = |line: &&str| {
        if line.starts_with("m=") {
            is_video = line.starts_with("m=video");
        }
        !(is_video && line.starts_with("a=ssrc"))
    };
    offer.split_inclusive("\r\n").filter(keep).collect()
}

fn join_request(sdp: String, media: &Media, sources: &[proto::TrackSource]) -> proto::JoinRequest {
    let microphone = proto::AddTrackRequest {
        cid: "microphone".into(),
        name: "microphone".into(),
        r#type: proto::TrackType::Audio as i32,
        source: proto::TrackSource::Microphone as i32,
        disable_red: !media.has_red,
        ..Default::default()
    };

    let video = sources.iter().map(|source| add_video_request(media, *source));
    let client = proto::ClientInfo {
        sdk: proto::client_info::Sdk::Go as i32,
        other_sdks: "starling".into(),
        protocol: 17,
        ..Default::default()
    };

    proto::JoinRequest {
        client_info: Some(client),
        connection_settings: Some(proto::ConnectionSettings::default()),
        add_track_requests: std::iter::once(microphone).chain(video).collect(),
        publisher_offer: Some(proto::SessionDescription { r#type: "offer".into(), sdp, id: 1, ..Default::default() }),
        ..Default::default()
    }
}

fn add_video_request(media: &Media, source: proto::TrackSource) -> proto::AddTrackRequest {
    let files = media.files(source);
    let layer = |(index, file): (usize, &Arc<super::media_file::VideoFile>)| proto::VideoLayer {
        // The highest layer has the highest quality, also if there are only two.
        quality: if index + 1 == files.len() { proto::VideoQuality::High as i32 } else { index as i32 },
        width: file.width,
        height: file.height,
        bitrate: file.bitrate() as u32,
        spatial_layer: index as i32,
        rid: RIDS[index].into(),
        ..Default::default()
    };

    let layers: Vec<_> = files.iter().enumerate().map(layer).collect();
    let (width, height) = files.last().map_or((0, 0), |file| (file.width, file.height));
    let name = source.as_str_name().to_lowercase();
    let codec = proto::SimulcastCodec {
        codec: media.codec().name().into(),
        cid: name.clone(),
        layers: layers.clone(),
        // By default, LiveKit takes VP9 and AV1 for scalable streams with all layers.
        video_layer_mode: proto::video_layer::Mode::OneSpatialLayerPerStream as i32,
    };

    proto::AddTrackRequest {
        cid: name.clone(),
        name,
        r#type: proto::TrackType::Video as i32,
        source: source as i32,
        width,
        height,
        layers,
        simulcast_codecs: vec![codec],
        ..Default::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ssrcs_of_video_are_removed_from_an_offer() {
        let offer = "v=0\r\nm=audio 9\r\na=ssrc:1 cname:a\r\nm=video 9\r\na=ssrc:2 cname:a\r\na=ssrc-group:FID 2 3\r\na=mid:1\r\n";
        assert_eq!(without_video_ssrcs(offer), "v=0\r\nm=audio 9\r\na=ssrc:1 cname:a\r\nm=video 9\r\na=mid:1\r\n");
    }
}
