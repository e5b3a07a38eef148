//! A picture for new viewers of an encoder such as OBS, which ignores requests for a key frame.
//!
//! The viewer receives the frames since the last key frame at four times their speed, until it has caught up. If the history lacks
//! some of them, or the viewer's path is congested, it receives that key frame alone, as a still picture until the next one.

use super::peer::PeerSender;
use super::track::{Source, Subscriber};
use crate::downtrack::{KeyFrame, VIDEO_HISTORY_PACKETS};
use crate::packet::SourcePacket;
use crate::worker::arena::SendArena;
use std::time::{Duration, Instant};

/// Time for which a subscriber waits for the key frame that it has requested.
const REQUEST_WAIT: Duration = Duration::from_millis(550);
/// A receiver without a key frame asks every 200 ms. Those that ask by habit leave longer gaps than this.
const REQUEST_GAP_MAX: Duration = Duration::from_millis(450);
/// Time after which a publisher has ignored such requests, which reach it once a second at least.
const IGNORED_AFTER: Duration = Duration::from_millis(1_300);
const SPEED: u32 = 4;
/// Age beyond which a key frame is not shown.
pub(super) const KEY_FRAME_AGE_MAX: Duration = Duration::from_secs(30);
const TICKS_PER_MS: u32 = 90;
/// Packets that may be missing in the history, because their retransmission is on its way.
const MISSING_MAX: usize = 4;

/// The replay for one subscriber.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Replay {
    waiting_since: Option<Instant>,
    /// Index of the source, and the key frame of the latest replay.
    start: Option<(usize, KeyFrame)>,
    /// Sequence number of the next packet; `None` while the subscriber receives packets as they arrive.
    next: Option<u64>,
    /// Timestamp at which the replay meets the stream.
    meets_at: u32,
    is_still: bool,
    requests: Requests,
}

/// A subscriber's requests for a key frame.
#[derive(Clone, Copy, Debug, Default)]
struct Requests {
    /// First packet of the source's key frame, and the first and latest request in a row since then.
    row: Option<(u64, Instant, Instant)>,
    has_restarted: bool,
}

impl Requests {
    /// Returns whether the subscriber should start again. It does so once, or an overloaded path would get replays over and over.
    fn add(&mut self, key_frame: u64, now: Instant) -> bool {
        let row = self.row.filter(|(known, _, latest)| *known == key_frame && now <= *latest + REQUEST_GAP_MAX);
        let first = row.map_or(now, |(_, first, _)| first);
        self.row = Some((key_frame, first, now));
        now >= first + IGNORED_AFTER && !std::mem::replace(&mut self.has_restarted, true)
    }
}

impl Replay {
    #[inline]
    pub(super) const fn is_running(&self) -> bool {
        self.next.is_some()
    }

    /// The packet with the timestamp of the moment at which it is replayed, so that receivers see a stream in real time.
    pub(super) fn retime<'a>(&self, source: usize, mut packet: SourcePacket<'a>) -> SourcePacket<'a> {
        if let Some((_, key_frame)) = self.start.filter(|(replayed, _)| *replayed == source) {
            let remaining = self.meets_at.wrapping_sub(packet.timestamp);
            if remaining <= self.meets_at.wrapping_sub(key_frame.timestamp) {
                packet.timestamp = self.meets_at.wrapping_sub(remaining / SPEED);
            }
        }
        packet
    }
}

impl Subscriber {
    /// Handles a PLI. Returns whether the subscriber waits for a replay now: the key frame may have overtaken its SDP answer.
    pub(super) fn picture_lost(&mut self, now: Instant, sources: &[Source]) -> bool {
        let layer = self.subscription.newest_source().map(|(layer, _)| layer);
        let source = sources.iter().find(|source| Some(source.layer) == layer && Some(source.codec) == self.codec);
        let Some(key_frame) = source.and_then(|source| source.history.key_frame()) else { return false };

        let replay = self.replay.get_or_insert_default();
        let restarts = replay.requests.add(key_frame.first, now);
        if restarts {
            replay.start = None;
            replay.next = None;
            replay.waiting_since = now.checked_sub(REQUEST_WAIT);
            self.subscription.stop_until_key_frame();
        }

        restarts
    }

    /// Starts a replay if the subscriber has waited too long for a key frame, and the last one is not older than `age_max`.
    pub(super) fn replay_if_due(&mut self, now: Instant, sources: &[Source], age_max: Duration, is_congested: bool) {
        let layer = self.subscription.awaited_layer();
        let is_awaited = |source: &Source| Some(source.layer) == layer && Some(source.codec) == self.codec;
        let found =
            sources.iter().position(is_awaited).and_then(|index| Some((index, sources[index].history.key_frame()?)));
        let Some((index, key_frame)) = found else {
            self.replay.iter_mut().for_each(|replay| replay.waiting_since = None);
            return;
        };

        let replay = self.replay.get_or_insert_default();
        let Source { history, newest, .. } = &sources[index];
        let Some(live) = history.get(*newest).map(|packet| packet.timestamp) else { return };

        let age = live.wrapping_sub(key_frame.timestamp);
        let age_time = Duration::from_millis((age / TICKS_PER_MS).into());

        // The frames of a fast stream would leave the history during the wait.
        let is_fast = age_time < REQUEST_WAIT && *newest > key_frame.first + VIDEO_HISTORY_PACKETS as u64 / 4;
        let is_due = now >= *replay.waiting_since.get_or_insert(now) + REQUEST_WAIT || is_fast;

        // A key frame is replayed once, or an overloaded path would get it over and over.
        if !is_due || replay.start == found || age_time > age_max {
            return;
        }

        let mut missing = (key_frame.first..*newest).filter(|sequence| history.get(*sequence).is_none());
        let is_still = is_congested || missing.nth(MISSING_MAX).is_some();
        let meets_at = live.wrapping_add(age / (SPEED - 1));
        **replay =
            Replay { waiting_since: None, start: found, next: Some(key_frame.first), meets_at, is_still, ..**replay };
    }

    /// Sends the packets of a running replay that are due. Returns their number, or `None` if the subscriber takes the `arrived` ones.
    #[cold]
    pub(super) fn continue_replay(
        &mut self,
        now: Instant,
        sources: &[Source],
        arrived: &[(u8, u64)],
        peer_sender: &mut PeerSender,
        arena: &mut SendArena,
    ) -> Option<u64> {
        let replay = self.replay.as_deref_mut()?;
        let subscription = &mut self.subscription;
        let ((index, key_frame), first) = replay.start.zip(replay.next.take())?;
        let has_stopped = first > key_frame.first && !subscription.is_sending();
        let source = sources.get(index).filter(|source| !has_stopped && source.history.key_frame() == Some(key_frame));

        let Some(Source { layer, history, newest, .. }) = source else {
            // The next key frame has arrived. Its timestamp and later ones stay as they are.
            subscription.stop_until_key_frame();
            replay.meets_at = key_frame.timestamp;
            return None;
        };

        let live = history.get(*newest)?.timestamp;
        let last = if replay.is_still { key_frame.last } else { *newest };
        let retimed = |sequence: u64| history.get(sequence).map(|packet| replay.retime(index, packet));
        let is_early = |packet: SourcePacket<'_>| packet.timestamp.wrapping_sub(live).cast_signed() > 0;
        let next = (first..=last).find(|sequence| retimed(*sequence).is_some_and(is_early)).unwrap_or(last + 1);
        let late = arrived.iter().filter(|(source, sequence)| usize::from(*source) == index && *sequence < first);

        let mut sent = 0;
        for packet in late.map(|(_, sequence)| *sequence).chain(first..next).filter_map(retimed) {
            sent += u64::from(subscription.forward(now, *layer, &packet, peer_sender, arena).sent);
            arena.flush_if_full();
        }
        replay.next = Some(next).filter(|next| replay.is_still || next <= newest);

        Some(sent)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[expect(clippy::disallowed_methods, reason = "a base for virtual time")]
    fn only_urgent_and_ignored_requests_restart_a_subscriber_and_only_once() {
        let restarts = |gap_ms: usize, key_frame_interval_ms: u64| -> Vec<u64> {
            let mut requests = Requests::default();
            let start = Instant::now();
            let asks = |at_ms: &u64| requests.add(at_ms / key_frame_interval_ms, start + Duration::from_millis(*at_ms));
            (0..20_000).step_by(gap_ms).filter(asks).collect()
        };

        assert_eq!(
            [restarts(200, 10_000), restarts(200, 1_000), restarts(1_000, 10_000)],
            [vec![1_400], vec![], vec![]]
        );
    }
}
