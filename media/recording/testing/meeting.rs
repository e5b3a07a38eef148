//! A simulated meeting: frames are packetized, sent over a lossy network, and written to a log as a recorder would.

use super::{Encoded, packetize};
use crate::codec::{Codec, Source};
use crate::log::{Epoch, Event, LogFolder};
use crate::remux::SEGMENTS_FOLDER;
use std::path::Path;
use std::time::Duration;

/// Network and clocks between a participant and the recorder.
#[derive(Clone, Copy)]
pub(crate) struct Network {
    /// Drift of the device's clock in parts per million.
    pub(crate) drift_ppm: i64,
    /// Offset of the participant's clock from the recorder's.
    pub(crate) clock_error_us: i64,
    /// Shortest network delay.
    pub(crate) delay_us: i64,
    /// Whether the network loses the packet with this index.
    pub(crate) loses: fn(usize) -> bool,
}

impl Default for Network {
    fn default() -> Self {
        Self { drift_ppm: 0, clock_error_us: 0, delay_us: 20_000, loses: |_| false }
    }
}

enum Input {
    Event(Event),
    Rtp(u16, Vec<u8>),
    Report(u16, u64, u32),
}

/// All inputs of the recorder with their times of arrival.
#[derive(Default)]
pub(crate) struct Meeting(Vec<(i64, Input)>);

impl Meeting {
    pub(crate) fn event(&mut self, at_us: i64, event: Event) {
        self.0.push((at_us, Input::Event(event)));
    }

    /// Adds a participant whose shortest network delay is `delay_us`.
    pub(crate) fn join(&mut self, at_us: i64, name: &str, delay_us: i64) {
        let participant = name.to_owned();
        let identity = name.to_owned();
        let event = Event::Joined { participant, identity, name: name.to_owned(), is_agent: false, kind: 0 };
        self.event(at_us, event);
        self.event(at_us, Event::RoundTrip { participant: name.to_owned(), us: 2 * delay_us as u32 });
    }

    /// Publishes frames that were captured from `at_us` on.
    pub(crate) fn publish(
        &mut self,
        at_us: i64,
        participant: &str,
        track: u16,
        codec: Codec,
        frames: &[Encoded],
        network: Network,
    ) {
        let sid = format!("TR_{track}");
        let source = if codec.is_video() { Source::Camera } else { Source::Microphone };
        self.event(at_us, Event::Published { track, sid, participant: participant.to_owned(), codec, source });

        let rate = i64::from(codec.clock_rate());
        let mut count: usize = 0;
        for (index, frame) in frames.iter().enumerate() {
            // Timestamps and sequence numbers start just below their limits, so that they wrap around.
            let device_us = frame.at_us + frame.at_us * network.drift_ppm / 1_000_000;
            let timestamp = (device_us * rate / 1_000_000 - 50_000) as u32;
            let sent_us = at_us + frame.at_us;
            let payloads = packetize(codec, &frame.data, frame.is_key, 1100);
            let last = payloads.len() - 1;

            for (part, payload) in payloads.into_iter().enumerate() {
                let mut packet = vec![0x80, 96 | u8::from(part == last && codec.is_video()) << 7];
                packet.extend((count as u16).wrapping_sub(30).to_be_bytes());
                packet.extend(timestamp.to_be_bytes());
                packet.extend([0, 0, 0, track as u8]);
                packet.extend(payload);

                // Jitter of up to 35 ms, which reorders packets.
                let arrival_us = sent_us + network.delay_us + (count as i64 * 7919 % 8) * 5000;
                if !(network.loses)(count) {
                    self.0.push((arrival_us, Input::Rtp(track, packet)));
                }
                count += 1;
            }

            if index % 50 == 25 {
                let participant_us = sent_us + network.clock_error_us;
                let seconds = participant_us / 1_000_000 + 3_000_000_000;
                let us = participant_us % 1_000_000;
                let ntp = ((seconds as u64) << 32) + ((us as u64) << 32) / 1_000_000;
                self.0.push((sent_us + network.delay_us + 3000, Input::Report(track, ntp, timestamp)));
            }
        }
    }

    /// Turns a published track into a smaller layer of another one.
    pub(crate) fn make_tile_layer(&mut self, layer: u16, of: u16) {
        for (_, input) in &mut self.0 {
            if let Input::Event(Event::Published { track, participant, codec, .. }) = input
                && *track == layer
            {
                let participant = participant.clone();
                let sid = format!("TR_{of}");
                *input = Input::Event(Event::TileLayer { track: layer, sid, participant, codec: *codec });
            }
        }
    }

    /// Turns a published camera into a shared screen.
    pub(crate) fn make_screen(&mut self, screen: u16) {
        for (_, input) in &mut self.0 {
            if let Input::Event(Event::Published { track, source, .. }) = input
                && *track == screen
            {
                *source = Source::ScreenShare;
            }
        }
    }

    /// Adds a rotation to all packets of a track that arrive from this time on, as the lowest two bits of the header extension.
    pub(crate) fn rotate(&mut self, track: u16, from_us: i64, quarters: u8) {
        for (at_us, input) in &mut self.0 {
            if let Input::Rtp(number, packet) = input
                && *number == track
                && *at_us >= from_us
            {
                let earlier = if packet[0] & 0x10 == 0 { 12..12 } else { 12..20 };
                packet[0] |= 0x10;
                packet.splice(earlier, [0xbe, 0xde, 0, 1, crate::rotation::EXTENSION_ID << 4, quarters, 0, 0]);
            }
        }
    }

    /// Writes the inputs between two times into a recording's folder as one epoch.
    pub(crate) fn record(&self, folder: &Path, epoch: u32, from_us: i64, to_us: i64) {
        let mut inputs: Vec<_> = self.0.iter().collect();
        inputs.sort_by_key(|(at_us, _)| *at_us);
        let started_unix_us = 1_700_000_000_000_000 + from_us as u64;

        let mut log =
            LogFolder::create(&folder.join(SEGMENTS_FOLDER), Epoch { number: epoch, started_unix_us, salt: 5 })
                .unwrap();
        for (at_us, input) in inputs.into_iter().filter(|(at_us, _)| *at_us < to_us) {
            // A new recorder receives the current participants and tracks when it starts, so earlier events are repeated at time 0.
            let now = Duration::from_micros((at_us - from_us).max(0) as u64);
            match input {
                Input::Event(event) => log.writer().event(event, now).unwrap(),
                Input::Rtp(track, packet) if *at_us >= from_us => log.writer().rtp(*track, packet, now).unwrap(),
                Input::Report(track, ntp, timestamp) if *at_us >= from_us => {
                    log.writer().sender_report(*track, *ntp, *timestamp, now);
                }
                Input::Rtp(..) | Input::Report(..) => {}
            }

            log.write(now).unwrap();
        }

        log.finish(Duration::from_micros((to_us - from_us) as u64)).unwrap();
    }
}
