//! The backhauls of one worker, and the routes of its node.

use super::super::message::ResumePoint;
use super::incoming::Incoming;
use super::outgoing::Outgoing;
use crate::backhaul::{BackhaulId, BackhaulTable};
use crate::id::TrackKey;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

/// Resume points of one track that wait to be passed on: one for each of three layers in two codecs, and some outdated ones.
const RESUME_POINTS_MAX: usize = 8;

/// The backhauls of one worker. The forwarding path looks them up without a hash.
#[derive(Debug, Default)]
pub(crate) struct Backhauls {
    pub(super) table: Arc<BackhaulTable>,
    pub(super) incoming: BTreeMap<BackhaulId, Incoming>,
    pub(super) outgoing: BTreeMap<BackhaulId, Outgoing>,
    /// Indices of the tracks of publishers here that a route overrides. No subscriber finds these tracks.
    pub(crate) hidden: BTreeMap<TrackKey, usize>,
    /// Resume points that this worker passes on towards the publisher.
    pub(super) resume: BTreeMap<TrackKey, Vec<ResumePoint>>,
    /// Times of the last and of the next tick; `None` without backhauls.
    pub(super) ticks: Option<(Instant, Instant)>,
    /// Time of the next check for expired interests.
    pub(super) sweep_at: Option<Instant>,
    /// Whether something has to be sent before the next tick.
    pub(super) is_urgent: bool,
    /// Buffer for a packet of two parts.
    pub(super) joined: Vec<u8>,
}

impl Backhauls {
    /// Whether the track's publisher is at another node.
    pub(crate) fn is_routed(&self, key: TrackKey) -> bool {
        self.table.routes.contains_key(&key)
    }

    /// Returns the backhaul on which this worker receives a track.
    pub(crate) fn backhaul_of(&self, key: TrackKey, worker: usize) -> Option<BackhaulId> {
        self.table.routes.get(&key).filter(|route| route.worker == worker).map(|route| route.backhaul)
    }

    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.ticks.map(|(last, next)| if self.is_urgent { last } else { next })
    }

    /// Schedules an update of the layers that are requested of a track.
    pub(crate) fn update_request(&mut self, backhaul: BackhaulId, key: TrackKey) {
        if let Some(incoming) = self.incoming.get_mut(&backhaul) {
            incoming.changed.insert(key);
            self.is_urgent = true;
        }
    }

    /// Whether all these layers (bits) are requested already.
    pub(crate) fn requests(&self, backhaul: BackhaulId, key: TrackKey, layers: u8) -> bool {
        let requested = self.incoming.get(&backhaul).and_then(|incoming| incoming.requested.get(&key)?.layers());
        requested.is_some_and(|requested| layers & !requested == 0)
    }

    pub(crate) fn request_key_frames(&mut self, backhaul: BackhaulId, key: TrackKey, layers: u8) {
        let requested = self.incoming.get_mut(&backhaul).and_then(|incoming| incoming.requested.get_mut(&key));
        if let Some(requested) = requested.filter(|requested| layers & !requested.key_frames != 0) {
            requested.key_frames |= layers;
            self.update_request(backhaul, key);
        }
    }

    /// Requests a packet at the next tick, by track, numbering and sequence number.
    pub(crate) fn request_resend(&mut self, backhaul: BackhaulId, packet: (TrackKey, u64, u64)) {
        if let Some(incoming) = self.incoming.get_mut(&backhaul) {
            incoming.request_resend(packet);
        }
    }

    /// Schedules the state of a track for the other end of a backhaul.
    pub(crate) fn queue_track_state(&mut self, backhaul: BackhaulId, key: TrackKey) {
        if let Some(outgoing) = self.outgoing.get_mut(&backhaul) {
            outgoing.changed.insert(key);
            self.is_urgent = true;
        }
    }

    /// Stores a point for the next interest in a track.
    pub(crate) fn add_resume_point(&mut self, key: TrackKey, point: ResumePoint) {
        let points = self.resume.entry(key).or_default();
        match points.iter().position(|known| known.numbering_id == point.numbering_id) {
            Some(place) => points[place].after = points[place].after.min(point.after),
            None if points.len() < RESUME_POINTS_MAX => points.push(point),
            None => {}
        }
    }

    pub(crate) fn resume_points(&self, key: TrackKey) -> &[ResumePoint] {
        self.resume.get(&key).map_or(&[], Vec::as_slice)
    }

    pub(crate) fn take_resume_points(&mut self, key: TrackKey) -> Vec<ResumePoint> {
        self.resume.remove(&key).unwrap_or_default()
    }

    /// Keeps only the routes after a panic. The control plane misses the backhauls, and opens new ones with new keys.
    pub(crate) fn reset_after_panic(&self) -> Self {
        Self { table: Arc::clone(&self.table), ..Self::default() }
    }
}
