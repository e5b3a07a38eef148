//! Timers: transport retransmissions, RTCP to publishers and subscribers, bandwidth allocation and quality.

use super::peer::TICK;
use super::state::WorkerCore;
use crate::codec::Codec;
use crate::id::Path;
use crate::worker::arena::{Destination, SendArena};
use std::time::{Duration, Instant};

/// Interval of sender reports (RFC 3550 §6.2 allows less than 5 s if there is enough bandwidth).
const REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// Interval of a subscriber's bandwidth allocation, and of the bit rates of a publisher. A listener is visited only for its reports.
const ALLOCATION_INTERVAL: Duration = Duration::from_millis(200);
/// Allocations and reports may run this much early if the worker is awake anyway. This saves wake-ups.
const VISIT_SLACK: Duration = Duration::from_millis(20);
/// Peers visited early per tick, so that sharing wake-ups does not create one long turn.
const EARLY_VISITS_MAX: usize = 64;
/// Interval of visits to a peer that is still connecting; its timers may require more.
const UNCONNECTED_INTERVAL: Duration = Duration::from_secs(1);
/// Interval of connection quality, as in LiveKit.
const QUALITY_INTERVAL: Duration = Duration::from_secs(5);
/// RTCP compounds that `Uptracks` may send per tick. The rest stays due.
const COMPOUNDS_PER_TICK: usize = 16;
/// Sender reports in one compound packet: 868 bytes, which fit into a datagram.
const REPORTS_PER_COMPOUND: usize = 31;

impl WorkerCore {
    /// Runs the expired timers. `ntp` is the wall clock as a 64-bit NTP timestamp.
    pub(crate) fn handle_timeout(&mut self, now: Instant, ntp: u64, arena: &mut SendArena) {
        self.forward_due(now, arena);
        self.send_paced(now, arena);
        if self.next_tick.is_some_and(|tick| tick <= now) {
            self.tick_peers(now, ntp, arena);
        }
        // Last, because the timers of peers cause requests on backhauls.
        self.tick_backhauls(now, arena);
    }

    fn tick_peers(&mut self, now: Instant, ntp: u64, arena: &mut SendArena) {
        for index in self.due_peers(now) {
            if self.peers.contains(index) {
                self.tick_peer(now, ntp, index, arena);
            }
        }

        let speakers = self.update_speakers(now);
        let (earliest, urgent) = self.earliest_visits();
        for path in self.migrated_peers.handle_timeout(now) {
            if let Path::Tcp { connection, .. } = path
                && connection.is_relayed()
            {
                arena.connections.close(connection);
            }
        }

        self.drop_migrated_routes();
        let migrated_peers = self.migrated_peers.poll_timeout();
        let next = |times: &[Option<Instant>]| times.iter().flatten().min().map(|due| (now + TICK).max(*due));
        self.next_tick = next(&[earliest, speakers, migrated_peers]);
        self.next_urgent_tick = next(&[urgent, migrated_peers]);
    }

    /// Returns the time of the next visit to a peer, and of the next one that is more than a viewer's allocation.
    fn earliest_visits(&self) -> (Option<Instant>, Option<Instant>) {
        let earlier = |known: Option<Instant>, due: Instant| Some(known.map_or(due, |known| known.min(due)));
        self.peers.iter().fold((None, None), |(any, urgent), (_, peer)| {
            let is_routine = peer.due == peer.next_allocation && peer.published.is_empty();
            (earlier(any, peer.due), if is_routine { urgent } else { earlier(urgent, peer.due) })
        })
    }

    /// Returns the peers whose timers have expired, and some whose allocation is due soon.
    fn due_peers(&self, now: Instant) -> Vec<usize> {
        let mut early = 0;
        let due = self.peers.iter().filter(|(_, peer)| {
            if peer.due <= now {
                return true;
            }
            let soon = peer.due <= now + VISIT_SLACK && peer.due == peer.next_allocation;
            early += usize::from(soon);
            soon && early <= EARLY_VISITS_MAX
        });
        due.map(|(index, _)| index).collect()
    }

    fn tick_peer(&mut self, now: Instant, ntp: u64, index: usize, arena: &mut SendArena) {
        self.peers[index].transport.handle_timeout(now);
        self.pump(now, index, arena);
        if !self.peers.contains(index) {
            return;
        }

        // Feedback for a migrated client that has no path here yet would be lost, so it must stay due.
        let is_heard = self.peers[index].transport.selected_path().is_some();
        if is_heard {
            self.send_uptrack_feedback(now, index, arena);
        }
        if self.peers[index].is_connected() {
            self.tick_connected(now, ntp, index, arena);
        }

        let peer = &mut self.peers[index];
        let connected = peer.is_connected();
        let mut due = if connected { peer.next_allocation.max(now + TICK) } else { now + UNCONNECTED_INTERVAL };
        let uptracks = if is_heard { peer.uptracks.poll_timeout() } else { None };
        for part in [peer.transport.poll_timeout(), uptracks].into_iter().flatten() {
            due = due.min(part);
        }

        peer.due = due;
    }

    fn tick_connected(&mut self, now: Instant, ntp: u64, index: usize, arena: &mut SendArena) {
        if self.peers[index].next_allocation <= now + VISIT_SLACK {
            // The allocation brings this forward if the peer has video.
            let peer = &mut self.peers[index];
            let is_listener = peer.published.is_empty() && !peer.is_recorder;
            let report = if peer.next_report <= now + VISIT_SLACK { now + REPORT_INTERVAL } else { peer.next_report };
            peer.next_allocation = if is_listener { report } else { now + ALLOCATION_INTERVAL };
            self.refresh_bitrates(now, index);
            self.allocate(now, index);
        }

        if self.peers[index].next_report <= now + VISIT_SLACK {
            self.peers[index].next_report = now + REPORT_INTERVAL;
            self.send_reports(now, ntp, index, false, arena);
            self.open_silent_tracks(now, index, arena);
            self.retry_redirect(now, index, arena);
            self.request_checkpoint_if_due(index);
        } else if self.peers[index].is_recorder {
            self.send_reports(now, ntp, index, true, arena);
        }

        if self.peers.get(index).is_some_and(|peer| peer.next_quality <= now) {
            self.peers[index].next_quality = now + QUALITY_INTERVAL;
            self.evaluate_quality(now, index);
        }
    }

    /// Ends the long intervals of a peer that has only listened.
    pub(super) fn visit_regularly(&mut self, now: Instant, index: usize) {
        let due = now + ALLOCATION_INTERVAL;
        let peer = &mut self.peers[index];
        if peer.next_allocation > due {
            peer.next_allocation = due;
            peer.due = peer.due.min(due);
            self.wake_by(due);
        }
    }

    /// Sends receiver reports, NACKs, transport-wide feedback and key-frame requests to a publisher.
    pub(super) fn send_uptrack_feedback(&mut self, now: Instant, index: usize, arena: &mut SendArena) {
        let mut rtcp = std::mem::take(&mut self.rtcp);
        let before = self.peers[index].uptracks.counters();
        for _ in 0..COMPOUNDS_PER_TICK {
            rtcp.clear();
            self.peers[index].uptracks.handle_timeout(now, &mut rtcp);
            let is_more_due = self.repair_layers(now, index);
            if !rtcp.is_empty() {
                self.send_rtcp(index, &mut rtcp, arena);
            } else if !is_more_due {
                break;
            }
        }

        let after = self.peers[index].uptracks.counters();
        self.counters.to_publishers.plis += after.key_frame_requests - before.key_frame_requests;
        self.counters.to_publishers.nacks += after.packets_requested - before.packets_requested;
        self.rtcp = rtcp;
    }

    /// Requests key frames of the layers that have lost packets and that have a subscriber. A request for another layer
    /// would only load the publisher's line. Returns whether there are such layers.
    fn repair_layers(&mut self, now: Instant, index: usize) -> bool {
        let mut is_any = false;
        while let Some((key, layer)) = self.peers[index].uptracks.take_broken_layer() {
            let track = self.track_by_key.get(&key).and_then(|&track| self.tracks.get(track));
            if track.is_some_and(|track| track.is_received(layer)) {
                self.peers[index].uptracks.request_key_frame(now, key, layer);
                is_any = true;
            }
        }
        is_any
    }

    /// With `only_first`, skips the subscriptions that have sent a report.
    fn send_reports(&mut self, now: Instant, ntp: u64, index: usize, only_first: bool, arena: &mut SendArena) {
        let mut rtcp = std::mem::take(&mut self.rtcp);
        let references = self.peers[index].subscriptions.clone();
        for batch in references.chunks(REPORTS_PER_COMPOUND) {
            rtcp.clear();
            for reference in batch {
                let track = self.tracks.get_mut(reference.track);
                if let Some(subscriber) = track.and_then(|track| track.subscriber_mut(index, reference.ssrc))
                    && !(only_first && subscriber.subscription.has_reported())
                {
                    subscriber.subscription.sender_report(now, ntp, &mut rtcp);
                }
            }

            if !rtcp.is_empty() {
                if let Some(peer_sender) = self.peer_senders[index].as_mut() {
                    peer_sender.write_dlrr(now, &mut rtcp);
                }
                self.send_rtcp(index, &mut rtcp, arena);
            }
        }

        self.rtcp = rtcp;
    }

    /// Sends padding for tracks that are muted, or whose publisher has sent nothing yet.
    fn open_silent_tracks(&mut self, now: Instant, index: usize, arena: &mut SendArena) {
        let Some(peer_sender) = self.peer_senders.get_mut(index).and_then(Option::as_mut) else { return };
        let peer = &self.peers[index];
        if !peer.is_recorder {
            for reference in peer.subscriptions.iter() {
                if let Some(track) =
                    self.tracks.get_mut(reference.track).filter(|track| track.muted || track.sources.is_empty())
                    && let Some(subscriber) = track.subscriber_mut(index, reference.ssrc)
                {
                    let codec = subscriber.codec.unwrap_or(Codec::Opus);
                    subscriber.subscription.send_opening(now, codec, peer_sender, arena);
                }
            }
        }
    }

    fn send_rtcp(&mut self, index: usize, rtcp: &mut Vec<u8>, arena: &mut SendArena) {
        if self.peers[index].is_recorder {
            arena.send_to(&Destination::Recorder(self.peers[index].id), rtcp);
            return;
        }

        let transport = &mut self.peers[index].transport;
        if let Some(path) = transport.selected_path()
            && transport.encrypt_rtcp(rtcp).is_ok()
        {
            arena.send(path, rtcp);
        }
    }
}
