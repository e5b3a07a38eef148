//! Connection quality of the peers, from the media that they send and receive.

use super::peer::PeerSender;
use super::state::WorkerCore;
use crate::command::{LinkSample, MediaEvent};
use crate::forward::quality::{QUALITY_INTERVAL, StreamStats};
use crate::id::{Path, PeerId, TrackKey};
use crate::uptrack::TrackStats;
use std::time::{Duration, Instant};

impl WorkerCore {
    /// Evaluates the connection quality of a peer, in both directions.
    pub(super) fn evaluate_quality(&mut self, now: Instant, index: usize) {
        let sent = self.peers[index].uptracks.track_stats(now);
        let received = self.received_stats(index);
        let mut windows = self.published_stats(&sent);
        windows.extend(received);
        self.peers[index].link_sample = self.sample_link(index, &sent, received);

        let peer = &mut self.peers[index];
        if let Some((quality, score)) = peer.quality.poll(now, windows) {
            let peer = peer.id;
            self.push_replaceable(MediaEvent::Quality { peer, quality, score });
        }
    }

    pub(super) fn link_samples(&self) -> Vec<(PeerId, LinkSample)> {
        self.peers.iter().filter_map(|(_, peer)| Some((peer.id, peer.link_sample?))).collect()
    }

    fn sample_link(&mut self, index: usize, up: &[TrackStats], down: Option<StreamStats>) -> Option<LinkSample> {
        let peer = &self.peers[index];
        let mut octets = 0;
        for reference in &peer.subscriptions {
            if let Some(subscriber) =
                self.tracks.get_mut(reference.track).and_then(|it| it.subscriber_mut(index, reference.ssrc))
            {
                let total = subscriber.subscription.octets();
                octets += total.saturating_sub(std::mem::replace(&mut subscriber.evaluated_octets, total));
            }
        }

        // The relay of a former host is not the client's own path.
        let path = peer.transport.selected_path().filter(|path| peer.transport.is_connected() && !path.is_relayed())?;
        Some(LinkSample {
            packets: [up.iter().map(|it| it.expected).sum(), down.map_or(0, |it| it.expected)],
            lost: [up.iter().map(|it| it.lost + it.recovered).sum(), down.map_or(0, |it| it.lost)],
            bps: [up.iter().map(|it| it.bitrate_bps).sum(), octets * 8 / QUALITY_INTERVAL.as_secs()],
            rtt: self.peer_senders[index].as_ref().and_then(PeerSender::rtt).or_else(|| peer.uptracks.rtt()),
            is_tcp: matches!(path, Path::Tcp { .. }),
            remote: path.remote().ip().to_canonical(),
        })
    }

    fn published_stats(&self, stats: &[TrackStats]) -> Vec<StreamStats> {
        let window = |stats: &TrackStats| {
            let track = self.tracks.get(*self.track_by_key.get(&stats.track)?)?;
            let source = track.sources.iter().find(|source| source.layer == stats.layer)?;
            Some(StreamStats {
                codec: source.codec,
                expected: stats.expected,
                lost: stats.lost,
                jitter: Duration::from_secs_f32(stats.jitter_ms.max(0.0) / 1000.0),
                rtt: Duration::from_secs_f32(stats.rtt_ms.unwrap_or(0.0).max(0.0) / 1000.0),
                layers_missing: 0,
                muted: track.muted,
            })
        };

        // A silent layer is paused: by dynacast if nobody requests it, or by the publisher's congestion control. Only a
        // track of which no layer arrives, although somebody wants it, is lost.
        let is_paused = |stream: &&TrackStats| {
            let has_other_layer = stats.iter().any(|other| other.track == stream.track && other.expected > 0);
            stream.expected == 0 && (has_other_layer || !self.is_wanted(stream.track))
        };
        stats.iter().filter(|stream| !is_paused(stream)).filter_map(window).collect()
    }

    /// Whether a subscriber receives the track, or would if it arrived.
    fn is_wanted(&self, key: TrackKey) -> bool {
        let track = self.track_by_key.get(&key).and_then(|track| self.tracks.get(*track));
        track.is_some_and(|track| {
            !track.subscriber_workers.is_empty()
                || track.subscribers.iter().any(|subscriber| subscriber.allowed().enabled)
        })
    }

    /// Returns the statistics of the media that the peer receives, from its report blocks. The loss of each stream is
    /// weighted by the packets sent.
    pub(super) fn received_stats(&mut self, index: usize) -> Option<StreamStats> {
        let mut expected = 0;
        let mut lost = 0.0;
        let mut layers_missing = 0;
        let mut codec = None;
        for reference in &self.peers[index].subscriptions {
            let Some(track) = self.tracks.get_mut(reference.track) else { continue };
            let carried = track.sources.first().map(|source| source.codec);
            let Some(subscriber) = track.subscriber_mut(index, reference.ssrc) else { continue };

            layers_missing = layers_missing.max(u8::from(subscriber.congested));
            let packets = subscriber.subscription.snapshot().packets;
            let sent = packets.saturating_sub(std::mem::replace(&mut subscriber.evaluated_packets, packets));
            let Some(loss) = subscriber.reported_loss else { continue };
            expected += sent;
            lost += sent as f64 * f64::from(loss);
            codec = codec.or(carried);
        }

        if expected == 0 && layers_missing == 0 {
            // No packet was sent, so there is no loss either.
            return None;
        }

        let rtt = self.peer_senders[index].as_ref().and_then(PeerSender::rtt).unwrap_or_default();
        Some(StreamStats {
            codec: codec?,
            expected,
            lost: lost as u64,
            jitter: Duration::ZERO,
            rtt,
            layers_missing,
            muted: false,
        })
    }
}
