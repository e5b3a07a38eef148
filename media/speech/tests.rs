//! From packets and samples to requests, and from answers to files.

use crate::cues::cues;
use crate::cutter::Cutter;
use crate::decoder::Decoder;
use crate::pieces::PIECE_MS_MAX;
use crate::*;
use starling_recording::Codec;

/// A sentence of 3 s, in Opus packets of 20 ms.
fn payloads() -> Vec<Vec<u8>> {
    let mut reader = opus_pure::OggOpusReader::new(&include_bytes!("../../tests/speech/sentence.opus")[..]).unwrap();
    reader.packets().map(|packet| packet.unwrap().data).collect()
}

fn sentence() -> Vec<i16> {
    let mut decoder = Decoder::default();
    payloads().iter().flat_map(|payload| decoder.decode(Codec::Opus, payload)).collect()
}

fn random() -> impl FnMut() -> usize {
    let mut state = 1_u64;
    move || {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (state >> 33) as usize
    }
}

fn packet(track: &str, number: usize, payload: &[u8]) -> Packet {
    let sequence = (number as u16).to_be_bytes();
    let timestamp = (number as u32 * 960).to_be_bytes();
    let bytes = [&[0x80, 111][..], &sequence, &timestamp, &[0; 4], payload].concat();
    Packet { track: track.into(), ssrc: 1, codec: Codec::Opus, bytes }
}

/// Feeds the sentence, after which the packets stop.
fn say(captioner: &mut Captioner, tracks: &[&str], at_ms: usize) {
    for (number, payload) in (at_ms / 20..).zip(payloads()) {
        captioner.feed(tracks.iter().map(|track| packet(track, number, &payload)).collect(), number as i64 * 20);
    }
    captioner.feed(Vec::new(), at_ms as i64 + 3_900);
}

fn seconds(start: usize, end: usize) -> Interval {
    Interval { start_ms: start as i64 * 1_000, end_ms: end as i64 * 1_000 }
}

fn spoken(all: &[(&str, usize, usize)]) -> Vec<Spoken> {
    let mut stored = 0;
    let store = |&(name, start, end): &(&str, usize, usize)| {
        let samples = stored..stored + (end - start) * 16_000;
        stored = samples.end;
        Spoken { speaker: Speaker { identity: name.into(), name: name.into() }, time: seconds(start, end), samples }
    };
    all.iter().map(store).collect()
}

#[test]
fn speech_is_found_at_its_time_and_noise_is_not() {
    let mut random = random();
    let mut cutter = Cutter::new(PIECE_MS_MAX);
    let noise = Vec::from_iter((0..160_000).map(|_| (random() % 2_000) as i16 - 1_000));
    let sound = [noise, vec![0; 160_000], sentence(), vec![0; 32_000]].concat();
    let found = Vec::from_iter(sound.chunks(333).flat_map(|chunk| cutter.push(chunk)).map(|it| it.time));
    assert!(matches!(found[..], [Interval { start_ms: 20_000..20_500, end_ms: 22_500..23_200 }]), "{found:?}");
    assert_eq!(cutter.flush(), None);
}

#[test]
fn a_track_file_with_gaps_has_its_utterances_at_their_times() {
    let mut muxer = starling_recording::matroska::Muxer::new(Codec::Opus, None);
    let mut starts = Vec::new();
    for start_ms in [0, 600_000] {
        payloads().iter().zip(0..).for_each(|(payload, number)| muxer.frame(start_ms + 20 * number, true, payload));
    }

    let mut add = |it: Utterance| {
        starts.push(it.time.start_ms);
        Ok(())
    };
    read_utterances(&mut &muxer.finish(0).0[..], Codec::Opus, &mut add).unwrap();
    assert!(matches!(starts[..], [0..500, 600_000..600_500]), "{starts:?}");
}

#[test]
fn endless_speech_is_cut_without_losing_samples() {
    let sound = sentence()[4_096..40_960].repeat(10);
    let mut cutter = Cutter::new(8_000);
    let found = Vec::from_iter(cutter.push(&sound).into_iter().chain(cutter.flush()).map(|it| it.samples));
    assert!(found.iter().all(|samples| samples.len() <= 8 * 16_000));
    assert!(found.concat() == sound);
}

#[test]
fn damaged_packets_leave_the_decoder_usable() {
    let mut random = random();
    let mut decoder = Decoder::default();
    for mut payload in payloads().into_iter().cycle().take(10_000) {
        let at = random() % payload.len();
        let length = random() % (2 * payload.len());
        payload[0] = random() as u8;
        payload[at] = random() as u8;
        payload.truncate(length);
        assert!(decoder.decode(Codec::Opus, &payload).len() <= 1_920);
    }

    assert_eq!(decoder.decode(Codec::Opus, &payloads()[0]).len(), 320);
}

#[test]
fn discontinuous_transmission_after_speech_is_silent() {
    let mut decoder = Decoder::default();
    let payloads = payloads();
    payloads[..50].iter().for_each(|payload| drop(decoder.decode(Codec::Opus, payload)));
    assert!(decoder.decode(Codec::Opus, &payloads[50][..1]).is_empty());
}

#[test]
fn g711_is_expanded_and_doubled() {
    let mut decoder = Decoder::default();
    for (codec, byte, sample) in [
        (Codec::Pcmu, 0x80, 32_124),
        (Codec::Pcmu, 0x00, -32_124),
        (Codec::Pcma, 0xaa, 32_256),
        (Codec::Pcma, 0x2a, -32_256),
    ] {
        let samples = decoder.decode(codec, &[byte; 160]);
        assert!(samples.len() == 320 && samples[160..].iter().all(|it| it.abs_diff(sample) < 50), "{samples:?}");
    }
}

#[test]
fn a_slow_endpoint_gets_joined_speech_and_loses_the_old() {
    let mut captioner = Captioner::default();
    say(&mut captioner, &["a", "b", "c", "d"], 0);
    let first = Vec::from_iter(std::iter::from_fn(|| captioner.poll_request()));
    assert_eq!(Vec::from_iter(first.iter().map(|it| &it.0)), ["a", "b", "c"]);

    say(&mut captioner, &["a"], 8_000);
    say(&mut captioner, &["a"], 12_000);
    assert_eq!(captioner.feed(Vec::new(), 20_000), 1, "the sentence of d");

    captioner.answered("b");
    assert!(captioner.poll_request().is_none(), "a has a request under way");
    captioner.answered("a");
    assert!(captioner.poll_request().unwrap().1.len() > first[0].1.len() * 3 / 2);
}

#[test]
fn a_flood_of_packets_is_not_decoded() {
    let mut captioner = Captioner::default();
    captioner.feed(payloads().iter().cycle().zip(0..900).map(|(it, number)| packet("a", number, it)).collect(), 0);
    captioner.feed(Vec::new(), 1_000);
    assert!(captioner.poll_request().unwrap().1.len() < 6 * 16_000);
}

#[test]
fn pieces_end_at_other_speakers_long_pauses_and_the_limit() {
    let all = [("a", 0, 10), ("a", 11, 21), ("a", 22, 32), ("a", 34, 35), ("a", 40, 41), ("b", 32, 33)];
    let times = Vec::from_iter(pieces(spoken(&all)).iter().map(|it| it.time));
    assert_eq!(times, [seconds(0, 21), seconds(22, 32), seconds(32, 33), seconds(34, 35), seconds(40, 41)]);
}

#[test]
fn sentences_keep_their_utterances_at_any_pace() {
    for (one, two) in [("Well, hello.", " This one was spoken very much faster."), ("你好。", "我们现在开始开会吧。")]
    {
        let expected = [(seconds(0, 2), one.to_owned()), (seconds(4, 6), two.trim().to_owned())];
        assert_eq!(cues(&format!("{one}{two}"), &[seconds(0, 2), seconds(4, 6)]), expected);
    }

    for text in ["word ".repeat(70), "ก".repeat(280)] {
        let lengths =
            Vec::from_iter(cues(&text, &[seconds(0, 20)]).iter().map(|it| it.1.replace(' ', "").chars().count()));
        assert!(lengths.iter().sum::<usize>() == 280 && lengths.iter().all(|it| *it <= 84), "{lengths:?}");
    }
}

#[test]
fn a_repetition_requests_only_gaps_and_never_loses_text() {
    let mut transcript = Transcript::default();
    let all = spoken(&[("<a>", 0, 2), ("b", 3, 5)]);
    let first = transcript.plan(all.clone(), Vec::new()).remove(0);
    transcript.answered(first, Ok("x --> <b>&".into()));
    transcript.abandon(Failure::Timeout);

    let lost = Missing { speaker: Speaker::default(), time: seconds(0, 9), reason: Failure::NoSound };
    assert_eq!(transcript.plan(Vec::new(), vec![lost]), []);
    let gap = "[00:00:03] b: [missing until 00:00:05: the captured sound was unavailable]\n";
    assert_eq!(transcript.file(Format::Text, false), format!("[00:00:00] <a>: x --> <b>&\n{gap}"));

    let cue = "00:00:00.000 --> 00:00:02.000\n<v &lt;a&gt;>x --&gt; &lt;b&gt;&amp;\n";
    assert_eq!(transcript.file(Format::Vtt, false), format!("WEBVTT\n\n{cue}\nNOTE {gap}"));
    let [second] = transcript.plan(all, Vec::new()).try_into().unwrap();
    transcript.answered(second, Ok(String::new()));
    assert!(transcript.is_complete());
}

#[test]
fn answers_become_one_line_and_nonsense_is_refused() {
    let text = |answer: &str| request::text(answer.as_bytes(), 16_000);
    assert_eq!(text(r#"{"text": " a\n\nb\u0000"}"#).unwrap(), "a b");
    assert_eq!(text(r#"{"text": " as antic\nipated\n by all.\nYes\n"}"#).unwrap(), "as anticipated by all. Yes");
    assert_eq!(text(r#"{"text": " ... [BLANK_AUDIO]"}"#).unwrap(), "");
    assert_eq!(text(r#"{"text": " [Bell]\n (soft music)\n"}"#).unwrap(), "");
    assert_eq!(text(r#"{"text": " (laughs) Yes."}"#).unwrap(), "(laughs) Yes.");
    for answer in ["", "<html>", "[1]", r#"{"text": 5}"#, &format!(r#"{{"text": "{}"}}"#, "you ".repeat(99))] {
        assert_eq!(text(answer), Err(Failure::Invalid), "{answer}");
    }
}
