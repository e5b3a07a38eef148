//! A sender and a receiver in virtual time, without a server between them.

use super::{Receiver, Sender};
use crate::counts::Counts;
use crate::options::{Behaviour, Equipment, Microphone, SIMULCAST, Tile};
use starling_client::MediaKind;
use starling_client::sdp::{LocalTrack, RemoteTrack};
use starling_media::packet::{rtcp, rtp};
use starling_protocol::livekit::{SubscribedCodec, SubscribedQuality, SubscribedQualityUpdate};

const TURN_US: i64 = 20_000;
const DELAY_US: i64 = 15_000;

/// The receiver has the microphone and the highest layer.
struct Pair {
    sender: Sender,
    receiver: Receiver,
    counts: Counts,
    now_us: i64,
    audio: u32,
    video: u32,
}

impl Pair {
    fn new(speaks: bool) -> Self {
        let microphone = Some(Microphone { bitrate: 48_000, has_red: true, speaks });
        let now_us = 1_800_000_000_000_000;
        let options = Equipment { identity: "ada".into(), microphone, camera: SIMULCAST };
        let tracks: Vec<_> =
            options.client().tracks.into_iter().zip(1..).map(|(track, mid)| LocalTrack::new(track, mid)).collect();
        let (audio, _) = tracks[0].ssrcs[0];
        let (video, rtx) = tracks[1].ssrcs[2];
        let mut receiver = Receiver::new(None, now_us);

        receiver.set_tracks(
            &[
                RemoteTrack { kind: MediaKind::Audio, sid: "TR_A".into(), ssrc: audio, rtx_ssrc: None },
                RemoteTrack { kind: MediaKind::Video, sid: "TR_V".into(), ssrc: video, rtx_ssrc: Some(rtx) },
            ],
            now_us,
        );

        Self {
            sender: Sender::new(&options, &tracks, 0, now_us),
            receiver,
            counts: Counts::default(),
            now_us,
            audio,
            video,
        }
    }

    /// Runs for some seconds. `path` may change each RTP packet, and returns false to lose it.
    fn run(&mut self, seconds: i64, mut path: impl FnMut(&rtp::RtpHeader, &mut [u8]) -> bool) {
        for _ in 0..seconds * 1_000_000 / TURN_US {
            let mut packets = Vec::new();
            let mut feedback = Vec::new();
            self.receiver.poll(self.now_us, &mut self.counts, &mut Vec::new(), |packet| feedback.push(packet.to_vec()));

            for compound in feedback {
                let handle =
                    |item| self.sender.handle_rtcp(item, &mut self.counts, |packet| packets.push(packet.to_vec()));
                rtcp::visit(&compound, handle).unwrap();
            }

            self.sender.poll(true, self.now_us, &mut self.counts, |packet| packets.push(packet.to_vec()));
            for mut packet in packets.into_iter().filter(|packet| packet[1] != 200) {
                if path(&rtp::parse(&packet).unwrap(), &mut packet) {
                    let header = rtp::parse(&packet).unwrap();
                    self.receiver.handle_rtp(&header, &packet, self.now_us + DELAY_US, &mut self.counts);
                }
            }

            self.now_us += TURN_US;
        }
    }
}

#[test]
fn layers_have_the_rates_of_the_sdk_and_the_delay_is_measured() {
    let mut pair = Pair::new(true);
    let mut bytes = std::collections::BTreeMap::<u32, usize>::new();
    pair.run(10, |header, packet| {
        *bytes.entry(header.ssrc).or_default() += packet.len() - header.length;
        packet.len() + 16 <= 1_200
    });

    let mut kbps: Vec<usize> = bytes.values().map(|bytes| bytes * 8 / 10_000).collect();
    kbps.sort_unstable();
    for (found, wanted) in kbps.iter().zip([96, 160, 450, 1_700]) {
        assert!((wanted..wanted * 104 / 100).contains(found), "{kbps:?}");
    }
    assert_eq!((pair.counts.frames, pair.counts.packets_lost, pair.counts.key_frames), ([0, 0, 300], 0, 0));
    assert!((15.0..16.0).contains(&pair.counts.delay.percentile_ms(1.0).unwrap()));
}

#[test]
fn a_silent_microphone_flows_until_its_packets_stop() {
    let mut pair = Pair::new(false);
    let mut packets = 0;
    let audio = pair.audio;
    pair.run(4, |header, _| {
        packets += u32::from(header.ssrc == audio);
        true
    });
    assert_eq!((packets, pair.receiver.flowing_tracks(pair.now_us)), (10, 2));

    pair.run(3, |header, _| header.ssrc != audio);
    assert_eq!(pair.receiver.flowing_tracks(pair.now_us), 1);
}

#[test]
fn lost_video_is_repaired_by_nacks_or_else_by_a_key_frame() {
    let mut pair = Pair::new(true);
    let video = pair.video;
    pair.run(2, |header, _| header.ssrc != video || !(100..103).contains(&header.sequence));
    let Counts { packets_resent, packets_repaired, packets_lost, key_frames, .. } = pair.counts;
    assert_eq!((packets_resent, packets_repaired, packets_lost, key_frames), (3, 3, 0, 0));
    pair.run(3, |header, _| {
        header.payload_type != starling_client::sdp::RTX && (header.ssrc, header.sequence) != (video, 500)
    });
    assert_eq!((pair.counts.packets_lost, pair.counts.key_frames), (1, 1));
}

#[test]
fn renumbered_audio_loses_only_what_was_not_delivered() {
    for step in [0_u16.wrapping_sub(10), 5_000, 40_000] {
        let mut pair = Pair::new(true);
        let audio = pair.audio;
        pair.run(3, |header, packet| {
            if header.ssrc == audio && header.sequence >= 60 {
                packet[2..4].copy_from_slice(&header.sequence.wrapping_add(step).to_be_bytes());
            }
            header.ssrc != audio || !(50..60).contains(&header.sequence)
        });
        assert_eq!(pair.counts.packets_lost, 10, "step {step}");
    }
}

#[test]
fn the_tile_of_a_seat_is_requested_after_its_first_packet() {
    let mut pair = Pair::new(true);
    let mut heights = Vec::new();
    let tiles = [720, 180].map(|height| Tile { width: height, height }).into();
    let behaviour = Behaviour { seat: 3, tiles, layers: SIMULCAST, ..Behaviour::default() };
    for _ in 0..3 {
        pair.receiver.request_tiles(&behaviour, |settings| {
            heights.push(settings.height);
            true
        });
        pair.run(1, |_, _| true);
    }

    assert_eq!(heights, [180, 720]);
}

#[test]
fn a_paused_layer_continues_with_a_key_frame() {
    let mut pair = Pair::new(true);
    for (enabled, frames, key_frames) in [(true, 30, 0), (false, 30, 0), (true, 60, 1)] {
        let codec = SubscribedCodec { codec: "vp8".into(), qualities: vec![SubscribedQuality { quality: 2, enabled }] };
        pair.sender
            .handle_subscribed(&SubscribedQualityUpdate { subscribed_codecs: vec![codec], ..Default::default() });
        pair.run(1, |_, _| true);
        assert!(
            pair.counts.frames[2].abs_diff(frames) <= 1 && pair.counts.key_frames == key_frames,
            "{:?}",
            pair.counts
        );
    }
}

#[test]
fn retransmissions_never_exceed_the_media() {
    let mut pair = Pair::new(true);
    pair.run(5, |header, _| header.payload_type != starling_client::sdp::RTX && header.sequence % 10 == 0);
    assert!((500..=pair.counts.packets_sent).contains(&pair.counts.packets_resent), "{:?}", pair.counts);
}

#[test]
fn sound_that_is_lost_before_a_track_returns_with_another_ssrc_is_counted() {
    let mut pair = Pair::new(true);
    let audio = pair.audio;
    pair.run(1, |_, _| true);
    pair.run(3, |_, _| false);

    let track = RemoteTrack { kind: MediaKind::Audio, sid: "TR_A".into(), ssrc: 7, rtx_ssrc: None };
    pair.receiver.set_tracks(&[track], pair.now_us);
    pair.run(1, |header, packet| {
        packet[8..12].copy_from_slice(&7_u32.to_be_bytes());
        header.ssrc == audio
    });
    assert_eq!(pair.counts.audio_lost, 150);
}

#[test]
fn the_wait_for_admission_does_not_make_a_track_silent() {
    let mut receiver = Receiver::new(None, 0);
    let track = RemoteTrack { kind: MediaKind::Audio, sid: "TR_A".into(), ssrc: 7, rtx_ssrc: None };
    receiver.set_tracks(&[track], 10_000_000);
    assert_eq!([11_000_000, 12_000_000].map(|now_us| receiver.silent_tracks(now_us)), [0, 1]);
}
