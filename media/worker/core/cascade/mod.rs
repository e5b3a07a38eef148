//! Media between the workers of one node, for rooms whose peers are on several workers.
//!
//! A peer is on one worker, with its transport, uptracks and subscriptions. Packets to a client are therefore always
//! encrypted by the same worker. The *publisher's worker* of a track sends each packet once to every other worker with
//! subscribers, the *subscribers' workers*.
//!
//! - **Discovery.** A worker with subscribers of a track, but without its publisher, sends a
//!   [`WorkerMessage::Interest`] to every other worker. All workers store it, so the publisher's worker is informed
//!   wherever the publisher is or migrates to. Peers can migrate in any order, and a room on one worker causes no
//!   messages.
//! - **Media.** The publisher's worker writes each packet once per worker that needs the layer, into a bounded
//!   [`packet_ring`](mod@packet_ring) for each pair of workers. If a ring is full, the newest packet is dropped and counted. The
//!   subscribers' worker has its own history of each source, from which it forwards, selects layers and answers NACKs.
//! - **Numbering.** Each numbering of a source has an id, unique among all workers. Subscriptions restart when the
//!   numbering changes. The id migrates with the publisher, so that subscriptions elsewhere continue.
//! - **Messages.** [`WorkerMessage`] carries layers, bit rates, mute state and sender reports to the subscribers'
//!   workers, and requests for layers, key frames and missing packets to the publisher's worker. A message is built
//!   from the current state when it is sent. This bounds the waiting messages, and no message has to be repeated.
//! - **Speakers.** A room's home worker reports the active speakers. The other workers send it the levels of their own
//!   speakers, at the same interval. The publisher's worker sends when a track's publisher last spoke, because the active
//!   speaker's video gets bandwidth first.
//! - **Other nodes.** [`backhauls`] connect the cascades of different nodes.
//!
//! The control plane decides which worker serves a peer, and which one is a room's home worker. The queues and wake-ups
//! between the worker threads are outside the core.

mod backhauls;
mod message;
mod other_workers;
mod packet_ring;
mod publisher_side;
mod subscriber_side;

pub(crate) use message::WorkerMessage;
pub(super) use other_workers::Cascade;
#[cfg(test)]
pub(crate) use packet_ring::with_capacity;
pub(crate) use packet_ring::{RingReader, RingWriter, packet_ring};

use super::state::WorkerCore;
use super::track::Track;
use crate::id::TrackKey;
use message::ResumePoint;
use other_workers::OtherWorker;
use std::collections::BTreeMap;
use std::time::Instant;

/// Missing packets requested in one message; the rest goes into the next one.
const RESENDS_PER_MESSAGE: usize = 64;

impl WorkerCore {
    /// Connects this worker, whose index is `worker`, with another one.
    pub(crate) fn connect(&mut self, worker: usize, other: usize, out: RingWriter, inbound: RingReader) {
        let cascade = &mut self.cascade;
        cascade.worker = worker;
        if cascade.other_workers.len() <= other {
            cascade.other_workers.resize_with(other + 1, || None);
        }
        cascade.other_workers[other] = Some(OtherWorker::new(out, inbound));
    }

    /// Sets the last id of a numbering. It must be random, because sources migrate between all workers of all nodes.
    pub(crate) fn seed_numbering_ids(&mut self, last: u64) {
        self.cascade.last_numbering_id = last;
    }

    /// Returns the next worker that has new packets or datagrams in its rings.
    pub(crate) fn poll_worker_to_wake(&mut self) -> Option<usize> {
        let mut others = self.cascade.others();
        let with_packets =
            others.find_map(|(worker, other)| std::mem::take(&mut other.has_new_packets).then_some(worker));
        with_packets.or_else(|| self.routes.poll_worker_to_wake())
    }

    /// Whether messages to other workers are waiting.
    pub(crate) fn has_worker_messages(&self) -> bool {
        self.cascade.other_workers.iter().flatten().any(OtherWorker::has_worker_messages)
    }

    /// Returns the next message for another worker.
    pub(crate) fn poll_worker_message(&mut self, to: usize) -> Option<WorkerMessage> {
        let Self { cascade, tracks, track_by_key, .. } = self;
        let other = cascade.other_workers.get_mut(to)?.as_mut().filter(|other| other.has_worker_messages())?;
        let track_of = |key: &TrackKey| track_by_key.get(key).and_then(|track| tracks.get(*track));
        if std::mem::take(&mut other.reset) {
            return Some(WorkerMessage::Reset);
        }

        while let Some(key) = other.interests.pop_first() {
            let track = track_of(&key);
            let is_resumed = other.resumed.remove(&key);
            if let Some(mut interest) = interest(&mut other.our_interests, to, is_resumed, key, track) {
                if let WorkerMessage::Interest { resume, .. } = &mut interest
                    && is_resumed
                {
                    resume.extend(cascade.backhauls.resume_points(key));
                }
                return Some(interest);
            }
        }

        if let Some(track) = other.new_origins.pop_first() {
            return Some(WorkerMessage::NewOrigin { track });
        }
        if let Some((track, layers)) = other.key_frames.pop_first() {
            return Some(WorkerMessage::KeyFrameRequest { track, layers });
        }

        if let Some(key) = other.track_updates.pop_first() {
            return Some(
                track_of(&key)
                    .and_then(Track::info)
                    .map_or(WorkerMessage::TrackEnded { track: key }, WorkerMessage::TrackInfo),
            );
        }

        if let Some((track, ..)) = other.resend_requests.first().copied() {
            let of = other.resend_requests.iter().take_while(|(of, ..)| *of == track).take(RESENDS_PER_MESSAGE);
            let packets: Vec<(u64, u64)> = of.map(|(_, numbering_id, sequence)| (*numbering_id, *sequence)).collect();
            other
                .resend_requests
                .retain(|(of, numbering_id, sequence)| *of != track || !packets.contains(&(*numbering_id, *sequence)));
            return Some(WorkerMessage::ResendRequest { track, packets });
        }

        let (room, levels) = other.levels.pop_first()?;
        Some(WorkerMessage::SpeakerLevels { room, levels })
    }

    /// Processes a message from another worker.
    pub(crate) fn handle_worker_message(&mut self, now: Instant, from: usize, message: WorkerMessage) {
        match message {
            WorkerMessage::Reset => self.reset_other_worker(from),
            WorkerMessage::Interest { track, demand, resume } => self.handle_interest(from, track, demand, &resume),
            WorkerMessage::NewOrigin { track } => self.handle_new_origin(from, track),
            WorkerMessage::KeyFrameRequest { track, layers } => {
                self.handle_remote_key_frame_request(now, track, layers)
            }
            WorkerMessage::ResendRequest { track, packets } => self.resend_packets(from, track, &packets),
            WorkerMessage::TrackInfo(info) => self.apply_track_info(now, from, &info),
            WorkerMessage::TrackEnded { track } => self.handle_track_ended(from, track),
            WorkerMessage::SpeakerLevels { room, levels } => self.handle_speaker_levels(now, from, room, levels),
        }
    }

    /// Resets the state about another worker, which has restarted.
    fn reset_other_worker(&mut self, from: usize) {
        let Self { cascade, tracks, rooms, .. } = self;
        let Some(other) = cascade.other_worker(from) else { return };
        other.their_interests.clear();
        other.our_interests.clear();

        for (_, track) in tracks.iter_mut() {
            track.subscriber_workers.retain(|other| other.worker != from);
            track.publisher_worker.take_if(|worker| *worker == from);
            other.interests.insert(track.key);
        }

        for audio in rooms.values_mut() {
            audio.remove_remote_speakers(from);
        }
    }
}

/// Returns the message about the layers that we need of a track, if they have changed since the last one.
fn interest(
    our_interests: &mut BTreeMap<TrackKey, u8>,
    to: usize,
    is_resumed: bool,
    key: TrackKey,
    track: Option<&Track>,
) -> Option<WorkerMessage> {
    let layers = track.and_then(Track::layers_needed);
    let before = our_interests.get(&key).copied();
    let is_resumed = is_resumed && layers.is_some();
    if layers == before && !is_resumed {
        return None;
    }
    let Some((wanted, track)) = layers.zip(track) else {
        our_interests.remove(&key);
        return Some(WorkerMessage::Interest { track: key, demand: None, resume: Vec::new() });
    };

    // Only the publisher's worker needs the exact layers. Others receive them if they become the publisher's worker.
    let other_owner = track.publisher_worker.is_some_and(|publisher_worker| publisher_worker != to);
    if before.is_some() && other_owner {
        return None;
    }

    our_interests.insert(key, wanted);
    let resume: Vec<ResumePoint> = if before.is_none() || is_resumed { track.resume_points() } else { Vec::new() };
    Some(WorkerMessage::Interest { track: key, demand: Some((wanted, track.kind)), resume })
}

#[cfg(test)]
impl WorkerCore {
    /// Whether no state about other workers is left.
    pub(super) fn has_no_cascade_state(&self) -> bool {
        let forgotten = |other: &OtherWorker| {
            other.their_interests.is_empty() && other.our_interests.is_empty() && !other.has_worker_messages()
        };
        self.cascade.other_workers.iter().flatten().all(forgotten) && self.cascade.home_workers.is_empty()
    }
}
