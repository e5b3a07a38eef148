//! Forward error correction for video on a long, lossy backhaul, where a repetition comes so late that the picture freezes.
//!
//! Reed-Solomon parity follows each group of datagrams. Its content is a 4, the counter of the group's first datagram (6 bytes), the
//! distances of all its datagrams from that one (8, as bits), the number of its parities (1), an index (1), and the shard. The shard of a
//! protected datagram is the length of its content (2), the content, and zeros.

use super::cipher::CONTENT_BYTES_MAX;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

const FIRST_BYTE: u8 = 4;
const HEADER_BYTES: usize = 17;
/// Largest content that a parity datagram can protect. Shards have an even length.
pub(crate) const PROTECTED_BYTES_MAX: usize = ((CONTENT_BYTES_MAX - HEADER_BYTES) & !1) - 2;
/// Datagrams of one group, and the time for which it takes more. A repair can take that long.
const GROUP_MAX: usize = 32;
const GROUP_TIME: Duration = Duration::from_millis(25);
/// Accepted share of groups that lose more datagrams than they have parities.
const FAILURE_SHARE: f64 = 5e-5;
/// Lowest loss that parity is sized for, because a few hundred datagrams measure it poorly.
const ASSUMED_LOSS_MIN: f64 = 0.02;
/// Counters behind the newest one whose datagrams the receiver keeps.
const KEPT_COUNTERS: u64 = 256;

/// Returns the number of parities for a group: at most half of its datagrams and two more.
fn parities_for(datagrams: usize, loss: f64) -> usize {
    let loss = loss.clamp(ASSUMED_LOSS_MIN, 0.5);
    let is_enough = |parities: &usize| {
        let all = (datagrams + parities) as f64;
        let next = |share: &mut f64, lost: usize| {
            let following = *share * (all - lost as f64) / (lost + 1) as f64 * loss / (1.0 - loss);
            Some(std::mem::replace(share, following))
        };
        1.0 - (0..=*parities).scan((1.0 - loss).powf(all), next).sum::<f64>() <= FAILURE_SHARE
    };

    let most = datagrams / 2 + 2;
    (1..most).find(is_enough).unwrap_or(most)
}

fn shard_of(content: &[&[u8]]) -> Vec<u8> {
    let length: usize = content.iter().map(|part| part.len()).sum();
    let mut shard = (length as u16).to_be_bytes().to_vec();
    content.iter().for_each(|part| shard.extend_from_slice(part));
    shard
}

/// The group that the sending end is filling.
#[derive(Debug, Default)]
pub(crate) struct ParityEncoder {
    /// Counter and time of its first datagram.
    first: Option<(u64, Instant)>,
    members: u64,
    shards: Vec<Vec<u8>>,
}

impl ParityEncoder {
    /// Whether the group has to be finished before the datagram with this counter.
    pub(crate) fn is_due(&self, now: Instant, counter: u64) -> bool {
        self.first.is_some_and(|(first, at)| {
            self.shards.len() >= GROUP_MAX || counter - first >= u64::BITS.into() || at + GROUP_TIME <= now
        })
    }

    /// Adds a datagram to a group that is not due.
    pub(crate) fn add(&mut self, now: Instant, counter: u64, content: &[&[u8]]) {
        let (first, _) = *self.first.get_or_insert((counter, now));
        self.members |= 1 << (counter - first);
        self.shards.push(shard_of(content));
    }

    /// Ends the group, and returns the contents of its parity datagrams.
    pub(crate) fn finish(&mut self, loss: f32) -> Vec<Vec<u8>> {
        let Self { first: Some((first, _)), members, mut shards } = std::mem::take(self) else { return Vec::new() };
        let length = shards.iter().map(Vec::len).max().unwrap_or(0).next_multiple_of(2);
        shards.iter_mut().for_each(|shard| shard.resize(length, 0));
        let count = parities_for(shards.len(), loss.into());
        let header = [&[FIRST_BYTE][..], &first.to_be_bytes()[2..], &members.to_be_bytes(), &[count as u8]].concat();
        let parities = reed_solomon_simd::encode(shards.len(), count, &shards).unwrap_or_default();
        parities.iter().zip(0..).map(|(shard, index)| [&header[..], &[index], shard].concat()).collect()
    }
}

/// A received parity datagram.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Parity<'a> {
    first: u64,
    members: u64,
    count: u8,
    index: u8,
    shard: &'a [u8],
}

impl<'a> Parity<'a> {
    pub(crate) fn parse(content: &'a [u8]) -> Option<Self> {
        let (header, shard) = content.split_first_chunk::<HEADER_BYTES>()?;
        let number = |bytes: &[u8]| bytes.iter().fold(0, |sum, byte| sum << 8 | u64::from(*byte));
        let first = number(&header[1..7]);
        let members = number(&header[7..15]);
        let count = header[15];
        let index = header[16];
        (header[0] == FIRST_BYTE && index < count).then_some(Self { first, members, count, index, shard })
    }
}

/// The recent datagrams at the receiving end. It keeps none until the sender uses parity.
#[derive(Debug, Default)]
pub(crate) struct ParityDecoder {
    /// Counter of the newest parity.
    newest: Option<u64>,
    /// Shards by counter.
    shards: BTreeMap<u64, Vec<u8>>,
    /// Parities of incomplete groups, by the group's first counter and their index.
    parities: BTreeMap<(u64, u8), Vec<u8>>,
}

impl ParityDecoder {
    /// Keeps the content of a media datagram.
    pub(crate) fn keep(&mut self, counter: u64, content: &[u8]) {
        if self.newest.is_some_and(|newest| counter < newest + KEPT_COUNTERS) {
            self.shards.insert(counter, shard_of(&[content]));
        }
    }

    /// Returns the counters and contents of the lost datagrams that this parity restores.
    pub(crate) fn restore(&mut self, counter: u64, parity: &Parity<'_>) -> Vec<(u64, Vec<u8>)> {
        let newest = *self.newest.insert(self.newest.unwrap_or(0).max(counter));
        let oldest = newest.saturating_sub(KEPT_COUNTERS);
        self.shards = self.shards.split_off(&oldest);
        self.parities = self.parities.split_off(&(oldest, 0));

        let Parity { first, members, count, index, shard } = *parity;
        let counters: Vec<u64> = (0..64).filter(|bit| members >> bit & 1 == 1).map(|bit| first + bit).collect();
        let missing = counters.iter().filter(|counter| !self.shards.contains_key(counter)).count();
        if missing == 0 || !(oldest..counter).contains(&first) {
            return Vec::new();
        }

        self.parities.insert((first, index), shard.to_vec());
        let parities = self.parities.range((first, 0)..(first, count));
        if parities.clone().count() < missing {
            return Vec::new();
        }

        let known = counters.iter().enumerate().filter_map(|(place, counter)| {
            let mut known = self.shards.get(counter)?.clone();
            known.resize(shard.len(), 0);
            Some((place, known))
        });

        let parities = parities.map(|((_, index), shard)| (usize::from(*index), shard));
        let restored = reed_solomon_simd::decode(counters.len(), count.into(), known, parities).unwrap_or_default();
        let contents = restored.into_iter().filter_map(|(place, shard)| {
            let (length, rest) = shard.split_first_chunk()?;
            let content = rest.get(..u16::from_be_bytes(*length).into())?.to_vec();
            self.shards.insert(counters[place], shard);
            Some((counters[place], content))
        });
        contents.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parity_grows_with_loss_and_shrinks_as_a_share_of_larger_groups() {
        assert_eq!([1, 8, 32].map(|datagrams| parities_for(datagrams, 0.02)), [2, 3, 6]);
        assert_eq!([1, 8, 32].map(|datagrams| parities_for(datagrams, 0.4)), [2, 6, 18]);
    }

    #[test]
    #[expect(clippy::disallowed_methods, reason = "any time serves")]
    fn a_group_is_restored_unless_it_loses_more_datagrams_than_it_has_parities() {
        let lengths = [1, 700, PROTECTED_BYTES_MAX, 33, 8, 9, 10, 11];
        let datagrams: Vec<_> = lengths.iter().zip(1..).map(|(length, at)| (at * 3, vec![at as u8; *length])).collect();
        let mut encoder = ParityEncoder::default();
        datagrams.iter().for_each(|(counter, content)| encoder.add(Instant::now(), *counter, &[content]));

        let parities = encoder.finish(0.02);
        assert!(parities.iter().all(|content| content.len() <= CONTENT_BYTES_MAX));
        for (lost, restored) in [(0, 0), (1, 1), (3, 3), (4, 0)] {
            let mut decoder = ParityDecoder { newest: Some(0), ..ParityDecoder::default() };
            datagrams[lost..].iter().for_each(|(counter, content)| decoder.keep(*counter, content));
            let restore = |(content, at): (&Vec<u8>, u64)| decoder.restore(at, &Parity::parse(content).unwrap());
            assert_eq!(parities.iter().zip(30..).flat_map(restore).collect::<Vec<_>>(), datagrams[..restored]);
        }
    }
}
