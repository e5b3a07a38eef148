//! The composer in virtual time, with decoders that turn a frame's last byte into a flat picture or constant samples.

use super::*;
use starling_recording::Source;
use starling_recording::layout::Layout;

const MS: i64 = 1_000;
const BACKGROUND: u8 = 30;

struct Studio {
    composer: Composer,
    now_us: i64,
    epoch: u64,
    /// Size and frames so far of each running decoder.
    decoders: BTreeMap<DecoderId, (Option<Size>, i64)>,
    sequences: BTreeMap<u16, u16>,
    /// Luma in the middle of the left and the right half, and the first sample, of each frame.
    output: Vec<(u8, u8, i16)>,
    cards: usize,
    /// Time by which the sound reaches the host later than the picture, as after transcoding.
    sound_lag_us: i64,
    /// Added to all timestamps, like the random start of another simulcast layer.
    first_timestamp: u32,
}

impl Studio {
    fn new(layout: Layout) -> Self {
        let composer = Composer::new(Composition::new(layout, "128x72".parse().unwrap()));
        let (decoders, sequences) = Default::default();
        Self {
            composer,
            now_us: 0,
            epoch: 1,
            decoders,
            sequences,
            output: Vec::new(),
            cards: 0,
            sound_lag_us: 0,
            first_timestamp: 0,
        }
    }

    fn handle(&mut self, input: Input) {
        self.composer.handle(input, self.now_us);
        while let Some(effect) = self.composer.poll_effect() {
            match effect {
                Effect::StartDecoder { decoder, fitting, .. } => {
                    _ = self.decoders.insert(decoder, (fitting.map(|it| it.size), 0))
                }
                Effect::Decode { decoder, bytes } => {
                    let (size, count) = self.decoders.get_mut(&decoder).unwrap();
                    let value = bytes[bytes.len() - 1];
                    let at_us = *count * if size.is_some() { 1_000 * MS } else { 20 * MS };
                    let picture = |size: Size| vec![value; (size.width * size.height * 3 / 2) as usize];
                    let bytes = size.map_or_else(|| [value, 0].repeat(1_920), picture);
                    *count += 1;
                    self.composer.handle(Input::Decoded { decoder, at_us, bytes }, self.now_us);
                }
                Effect::StopDecoder(decoder) => {
                    self.decoders.remove(&decoder);
                    self.composer.handle(Input::DecoderEnded(decoder), self.now_us);
                }
                Effect::DrawCard(_) => self.cards += 1,
                Effect::Encode { at_ms, picture, pcm } => {
                    assert_eq!((at_ms, pcm.len()), ((self.output.len() as u64 * 100 + 1) / 3, 1_600 * 4));
                    let luma = |x: usize| picture.bytes()[30 * 128 + x];
                    self.output.push((luma(32), luma(96), i16::from_le_bytes([pcm[0], pcm[1]])));
                }
            }
        }
    }

    fn send(&mut self, record: Record) {
        self.handle(Input::Feed(Feed { epoch: self.epoch, records: vec![record] }));
    }

    fn publish(&mut self, who: &str, track: u16, codec: Codec) {
        let participant = who.to_owned();
        let identity = who.to_owned();
        let name = String::new();
        self.send(Record::Event(Event::Joined { participant, identity, name, is_agent: false, kind: 0 }));
        let sid = format!("{who}-{codec:?}");
        let participant = who.to_owned();
        self.send(Record::Event(Event::Published { track, sid, participant, codec, source: Source::Camera }));
    }

    /// Lets time pass. Each track sends a frame with its value every 20 ms: tracks below 100 are video, with key frames on demand.
    fn run(&mut self, ms: i64, tracks: &[(u16, u8)]) {
        for _ in 0..ms / 20 {
            let is_key = !self.composer.demand().key_frames.is_empty();
            for &(track, value) in tracks {
                let (captured_us, payload) = match track {
                    ..100 => (self.now_us, vec![0x10, u8::from(!is_key), 0, 0, 0x9d, 1, 0x2a, 64, 0, 36, 0, value]),
                    _ => (self.now_us - self.sound_lag_us, vec![0xf8, value]),
                };
                let timestamp = self.timestamp(track, captured_us);
                let sequence = self.sequences.entry(track).or_default();
                *sequence += 1;
                let header = [&[0x80, 0x80][..], &sequence.to_be_bytes(), &timestamp.to_be_bytes(), &[0; 4]].concat();
                self.send(Record::Rtp { track, packet: [header, payload].concat() });
            }

            self.handle(Input::Tick);
            self.now_us += 20 * MS;
        }
    }

    fn timestamp(&self, track: u16, captured_us: i64) -> u32 {
        self.first_timestamp.wrapping_add((captured_us / MS * if track < 100 { 90 } else { 48 }) as u32)
    }

    fn report(&mut self, tracks: [u16; 2]) {
        let ntp = (self.now_us.unsigned_abs() << 32) / 1_000_000;
        let report = |track| Record::SenderReport { track, ntp, timestamp: self.timestamp(track, self.now_us) };
        self.handle(Input::Feed(Feed { epoch: self.epoch, records: tracks.map(report).to_vec() }));
    }

    /// Changes the picture and the sound at the same moment of capture.
    fn clap(&mut self, [video, audio]: [u16; 2], value: u8) {
        self.run(self.sound_lag_us / MS, &[(video, value), (audio, value - 1)]);
        self.run(40, &[(video, value), (audio, value)]);
    }

    /// Frames by which the sound of a clap follows its picture.
    fn lag_of_clap(&self, value: u8) -> isize {
        let picture = self.output.iter().position(|frame| frame.0 == value).unwrap();
        self.output.iter().position(|frame| frame.2 == i16::from(value)).unwrap().cast_signed() - picture.cast_signed()
    }

    /// Each change of the output, with its time in tenths of a second.
    fn changes(&self) -> Vec<(usize, (u8, u8, i16))> {
        let changed = (0..self.output.len()).filter(|&at| at == 0 || self.output[at] != self.output[at - 1]);
        changed.map(|at| ((at + 1) / 3, self.output[at])).collect()
    }
}

#[test]
fn picture_and_sound_follow_the_room_by_half_a_second_and_the_clock_never_waits() {
    let mut studio = Studio::new(Layout::Grid);
    studio.run(1_000, &[]);
    studio.publish("ada", 0, Codec::Vp8);
    studio.publish("ada", 100, Codec::Opus);
    studio.run(1_000, &[(0, 50), (100, 5)]);
    studio.run(1_000, &[(0, 60), (100, 6)]);
    studio.run(1_000, &[]);
    let expected = [(0, (BACKGROUND, BACKGROUND, 0)), (15, (50, 50, 5)), (25, (60, 60, 6)), (35, (60, 60, 0))];
    assert_eq!((studio.changes(), studio.output.len()), (expected.to_vec(), 120));
}

#[test]
fn people_come_and_go_and_decoders_follow_their_tiles() {
    let mut studio = Studio::new(Layout::Grid);
    studio.publish("ada", 0, Codec::Vp8);
    studio.run(2_000, &[(0, 50)]);
    studio.publish("bob", 1, Codec::Vp8);
    studio.run(2_000, &[(0, 50), (1, 70)]);

    let half = Size { width: 64, height: 72 };
    assert_eq!(Vec::from_iter(studio.decoders.values().map(|(size, _)| *size)), [Some(half); 2]);
    assert_eq!(studio.composer.demand().key_frames.len(), 0);

    studio.send(Record::Event(Event::Left { participant: "ada".into() }));
    studio.run(1_000, &[(1, 70)]);
    assert_eq!(studio.changes()[1..], [(5, (50, 50, 0)), (25, (50, 70, 0)), (45, (70, 70, 0))]);
    assert_eq!((studio.decoders.len(), studio.composer.tracks.len(), studio.cards), (1, 1, 4));
}

#[test]
fn picture_stays_while_the_room_moves_and_who_has_left_meanwhile_disappears() {
    let mut studio = Studio::new(Layout::Grid);
    studio.publish("ada", 0, Codec::Vp8);
    studio.publish("bob", 1, Codec::Vp8);
    studio.run(1_000, &[(0, 50), (1, 70)]);
    studio.epoch = 2;
    studio.first_timestamp = 1_000_000;
    studio.publish("ada", 7, Codec::Vp8);
    studio.run(4_000, &[(7, 55)]);
    studio.epoch = 1;
    studio.run(1_000, &[(7, 99)]);
    assert_eq!(studio.changes()[1..], [(5, (50, 70, 0)), (15, (55, 70, 0)), (45, (55, 55, 0))]);
}

#[test]
fn late_sound_stays_with_its_picture_until_the_new_host_sends_reports() {
    for first_timestamp in [0, 1 << 30] {
        let mut studio = Studio { sound_lag_us: 100 * MS, ..Studio::new(Layout::Grid) };
        studio.publish("ada", 0, Codec::Vp8);
        studio.publish("ada", 100, Codec::Opus);
        studio.run(500, &[(0, 50), (100, 50)]);
        studio.report([0, 100]);
        studio.run(500, &[(0, 50), (100, 50)]);
        studio.clap([0, 100], 51);
        studio.run(860, &[]);
        studio.epoch = 2;
        studio.first_timestamp = first_timestamp;
        studio.publish("ada", 7, Codec::Vp8);
        studio.publish("ada", 107, Codec::Opus);
        studio.clap([7, 107], 52);
        studio.run(1_000, &[]);
        assert_eq!([51, 52].map(|value| studio.lag_of_clap(value)), [0, 0], "{first_timestamp}");
    }
}

#[test]
fn first_pictures_of_a_track_wait_for_its_first_report() {
    let mut studio = Studio { sound_lag_us: 100 * MS, ..Studio::new(Layout::Grid) };
    studio.publish("ada", 0, Codec::Vp8);
    studio.publish("ada", 100, Codec::Opus);
    studio.run(1_000, &[(100, 50)]);
    studio.clap([0, 100], 51);
    assert!(studio.composer.demand().key_frames.is_empty());
    studio.report([0, 100]);
    studio.run(1_000, &[]);
    assert_eq!(studio.lag_of_clap(51), 0);
}

#[test]
fn loss_and_a_crashed_decoder_hold_the_picture_until_a_key_frame() {
    let mut studio = Studio::new(Layout::Grid);
    studio.publish("ada", 0, Codec::Vp8);
    studio.run(1_000, &[(0, 50)]);
    *studio.sequences.get_mut(&0).unwrap() += 1;
    studio.run(1_000, &[(0, 60)]);
    studio.handle(Input::DecoderEnded(1));
    studio.run(1_000, &[(0, 70)]);
    assert_eq!(studio.changes()[1..], [(5, (50, 50, 0)), (18, (60, 60, 0)), (25, (70, 70, 0))]);
}

#[test]
fn only_the_speaker_and_the_latest_eight_voices_are_decoded() {
    let mut studio = Studio::new(Layout::Single);
    for number in 0..12 {
        studio.publish(&format!("p{number:02}"), number, Codec::Vp8);
        studio.publish(&format!("p{number:02}"), 100 + number, Codec::Opus);
    }

    studio.send(Record::Event(Event::Speakers { participants: vec!["p11".into()] }));
    let tracks: Vec<_> =
        (0..12).flat_map(|number| [(number, number as u8), (100 + number, 1 + u8::from(number == 11))]).collect();
    studio.run(1_000, &tracks);
    assert_eq!((studio.changes()[1], studio.decoders.len()), ((5, (11, 11, 9)), 9));
}

#[test]
fn first_pictures_of_a_track_wait_for_the_report_of_its_sound() {
    let mut studio = Studio { sound_lag_us: 100 * MS, ..Studio::new(Layout::Grid) };
    studio.publish("ada", 0, Codec::Vp8);
    studio.publish("ada", 100, Codec::Opus);
    studio.run(960, &[(100, 50)]);
    studio.run(40, &[(0, 50), (100, 50)]);
    studio.report([0, 0]);
    studio.clap([0, 100], 51);
    studio.report([100, 100]);
    studio.run(1_000, &[]);
    assert_eq!(studio.lag_of_clap(51), 0);
}
