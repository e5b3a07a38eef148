//! The published tracks of one client, which answer NACKs and requests for key frames. They send at constant rates, whatever the
//! server's feedback says about the line.

use super::camera::CameraLayer;
use super::microphone::MicrophoneTrack;
use super::rtp_writer::RtpWriter;
use crate::counts::Counts;
use crate::options::Equipment;
use starling_client::MediaKind;
use starling_client::sdp::LocalTrack;
use starling_media::packet::rtcp::RtcpItem;
use starling_protocol::livekit::SubscribedQualityUpdate;

/// Intervals of sender reports, microseconds, as in libwebrtc.
const VIDEO_REPORT_US: i64 = 1_000_000;
const AUDIO_REPORT_US: i64 = 5_000_000;

#[derive(Debug)]
pub(crate) struct Sender {
    seat: u32,
    writer: RtpWriter,
    microphone: Option<MicrophoneTrack>,
    camera: Vec<CameraLayer>,
    video_report_us: i64,
    audio_report_us: i64,
}

impl Sender {
    pub(crate) fn new(options: &Equipment, tracks: &[LocalTrack], seat: u32, now_us: i64) -> Self {
        let track = |kind| tracks.iter().find(|track| track.kind == kind);
        let microphone = options.microphone.zip(track(MediaKind::Audio));
        let layer =
            |(index, layer): (usize, &_)| Some(CameraLayer::new(*layer, index, track(MediaKind::Video)?, now_us));
        Self {
            seat,
            writer: RtpWriter::default(),
            microphone: microphone.map(|(options, track)| MicrophoneTrack::new(options, track, now_us)),
            camera: options.camera.iter().enumerate().filter_map(layer).collect(),
            video_report_us: now_us + VIDEO_REPORT_US / 2,
            audio_report_us: now_us + VIDEO_REPORT_US / 2,
        }
    }

    /// Sends the RTP and RTCP packets that are due.
    pub(crate) fn poll(&mut self, accepts_red: bool, now_us: i64, counts: &mut Counts, mut send: impl FnMut(&[u8])) {
        let mut send_counted = |packet: &[u8]| {
            counts.packets_sent += 1;
            send(packet);
        };
        for layer in &mut self.camera {
            let is_first = layer.source.packets == 0;
            while let Some(is_key) = layer.poll(&mut self.writer, self.seat, now_us, &mut send_counted) {
                counts.key_frames += u64::from(is_key && !is_first);
            }
        }

        if let Some(microphone) = &mut self.microphone {
            while let Some(packet) = microphone.poll(&mut self.writer, self.seat, accepts_red, now_us) {
                send_counted(packet);
            }
        }

        let is_due = |at_us: &mut i64, interval_us| (*at_us <= now_us).then(|| *at_us = now_us + interval_us).is_some();
        let video = is_due(&mut self.video_report_us, VIDEO_REPORT_US);
        let audio = is_due(&mut self.audio_report_us, AUDIO_REPORT_US);
        let layers =
            self.camera.iter().filter(|layer| video && layer.is_active).map(|layer| (MediaKind::Video, &layer.source));

        let microphone = if audio { self.microphone.as_ref() } else { None };
        for (kind, source) in layers.chain(microphone.map(|track| (MediaKind::Audio, &track.source))) {
            let mut packet = Vec::new();
            source.report(kind, now_us, &mut packet);
            send(&packet);
        }
    }

    /// Handles the server's feedback.
    pub(crate) fn handle_rtcp(&mut self, item: RtcpItem<'_>, counts: &mut Counts, mut send: impl FnMut(&[u8])) {
        let (RtcpItem::Pli { media_ssrc: ssrc } | RtcpItem::Fir { ssrc, .. } | RtcpItem::Nack { media_ssrc: ssrc, .. }) =
            item
        else {
            return;
        };
        let Some(layer) = self.camera.iter_mut().find(|layer| layer.source.ssrc == ssrc) else { return };
        let RtcpItem::Nack { lost, .. } = item else {
            layer.needs_key_frame = true;
            return;
        };

        for sequence in lost {
            if let Some(packet) = layer.resend(&mut self.writer, sequence) {
                counts.packets_resent += 1;
                send(packet);
            }
        }
    }

    /// Pauses the layers that no subscriber needs, and continues the others (dynacast).
    pub(crate) fn handle_subscribed(&mut self, update: &SubscribedQualityUpdate) {
        let is_simulcast = self.camera.len() > 1;
        let codec = update.subscribed_codecs.iter().find(|codec| codec.codec.to_lowercase().ends_with("vp8"));
        if is_simulcast {
            for quality in codec.iter().flat_map(|codec| &codec.qualities) {
                if let Some(layer) = usize::try_from(quality.quality).ok().and_then(|index| self.camera.get_mut(index))
                {
                    layer.is_active = quality.enabled;
                }
            }
        }
    }
}
