//! Decides which speech of a live room goes to the endpoint next. A slow endpoint gets longer requests, and then loses old speech.

use crate::cutter::SAMPLES_PER_MS;
use crate::microphone::Microphone;
use crate::pieces::PIECE_MS_MAX;
use serde::{Deserialize, Serialize};
use starling_recording::Codec;
use std::collections::{BTreeMap, BTreeSet};

/// Microphones of one room that are decoded.
pub const MICROPHONES_MAX: usize = 16;
/// Speakers of one room who have a request under way.
const REQUESTS_MAX: usize = 3;
/// Age at which waiting speech is dropped: its caption would no longer help.
const AGE_MS_MAX: i64 = 15_000;
/// Time without packets after which a microphone's decoder is dropped.
const IDLE_MS: i64 = 2_000;

/// An RTP packet of a microphone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Packet {
    /// Sid of the track.
    pub track: String,
    /// The host's subscription. Each one has its own sequence numbers.
    pub ssrc: u32,
    /// Format of the payload.
    pub codec: Codec,
    /// The whole packet.
    #[serde(with = "serde_bytes")]
    pub bytes: Vec<u8>,
}

#[derive(Debug)]
struct Waiting {
    track: String,
    ended_ms: i64,
    samples: Vec<i16>,
}

/// The speech of one room.
#[derive(Debug, Default)]
pub struct Captioner {
    microphones: BTreeMap<(String, u32), Microphone>,
    /// The oldest first.
    waiting: Vec<Waiting>,
    /// Tracks with a request under way. One at a time keeps a speaker's sentences in order.
    requested: BTreeSet<String>,
}

impl Captioner {
    /// Takes the latest packets, if any. Returns the number of utterances that were dropped for their age.
    pub fn feed(&mut self, packets: Vec<Packet>, now_ms: i64) -> usize {
        for Packet { track, ssrc, codec, bytes } in packets {
            let key = (track, ssrc);
            // Microphones that were just replaced stay until they are idle.
            if self.microphones.len() < 2 * MICROPHONES_MAX || self.microphones.contains_key(&key) {
                let microphone = self.microphones.entry(key).or_insert_with(|| Microphone::new(codec, now_ms));
                if microphone.codec != codec {
                    *microphone = Microphone::new(codec, now_ms);
                }
                microphone.packet(&bytes, now_ms);
            }
        }

        self.microphones.retain(|(track, _), microphone| {
            let ended = microphone.take_utterances(now_ms).into_iter();
            self.waiting.extend(ended.map(|it| Waiting {
                track: track.clone(),
                ended_ms: now_ms,
                samples: it.samples,
            }));
            now_ms - microphone.last_packet_ms < IDLE_MS
        });

        self.waiting.extract_if(.., |it| now_ms - it.ended_ms > AGE_MS_MAX).count()
    }

    /// The track and the samples of the next request. [`Self::answered`] has to follow.
    pub fn poll_request(&mut self) -> Option<(String, Vec<i16>)> {
        let next = self.waiting.iter().find(|it| !self.requested.contains(&it.track));
        if self.requested.len() >= REQUESTS_MAX {
            return None;
        }

        let track = next?.track.clone();
        let mut length = 0;
        let joined = self.waiting.extract_if(.., |it| {
            length += if it.track == track { it.samples.len() } else { 0 };
            it.track == track && length <= PIECE_MS_MAX * SAMPLES_PER_MS
        });
        let samples = joined.flat_map(|it| it.samples).collect();
        self.requested.insert(track.clone());

        Some((track, samples))
    }

    /// The request of a track has ended, with or without a text.
    pub fn answered(&mut self, track: &str) {
        self.requested.remove(track);
    }
}
