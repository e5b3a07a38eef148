//! Bandwidth allocation: selects the layers that every subscriber receives.

use super::peer::{Peer, PeerSender};
use super::replay::KEY_FRAME_AGE_MAX;
use super::state::WorkerCore;
use super::track::{Subscriber, Track};
use crate::bwe::BandwidthEstimator;
use crate::codec::Kind;
use crate::command::{MediaEvent, Shedding};
use crate::forward::allocation::{Budget, Demand, allocate};
use crate::forward::layer::options;
use crate::forward::priority::{pinned_layer, priority};
use crate::forward::speaker::Speech;
use std::time::{Duration, Instant};

/// Longest time for which the first key frame request waits for the settings of a client with adaptive stream. They usually
/// name another layer, and two key frames in a row overload a publisher's thin line.
const SETTINGS_WAIT: Duration = Duration::from_millis(250);

impl WorkerCore {
    /// Updates the bit rates of the layers that a peer publishes.
    pub(super) fn refresh_bitrates(&mut self, now: Instant, index: usize) {
        for track in &self.peers[index].published {
            for source in &mut self.tracks[*track].sources {
                source.rate.refresh(now);
            }
        }
        self.refresh_track_info(now, index);
    }

    /// Allocates bandwidth again for every subscriber of a track, because a layer has appeared.
    pub(super) fn allocate_track(&mut self, now: Instant, track: usize) {
        let mut peers: Vec<usize> = self.tracks[track].subscribers.iter().map(|subscriber| subscriber.peer).collect();
        peers.dedup();
        for peer in peers {
            self.allocate(now, peer);
        }
    }

    /// Allocates a subscriber's bandwidth to its tracks.
    pub(super) fn allocate(&mut self, now: Instant, index: usize) {
        if let Some(peer_sender) = self.peer_senders.get_mut(index).and_then(Option::as_mut) {
            peer_sender.bwe.expire_remb(now);
        }

        let Some(peer_sender) = self.peer_senders.get(index).and_then(Option::as_ref) else { return };
        let (estimate, confirmed) = self.estimate(peer_sender);
        let (places, audio_bps) = self.subscribed_videos(index);
        if !places.is_empty() {
            self.visit_regularly(now, index);
        }

        let active_speaker = self.active_speaker(now, &self.peers[index].subscriptions);
        let has_shed = self.limit_videos(index, &places, active_speaker);
        for &(track, place) in &places {
            self.tracks[track].observe_layers(now, place);
        }

        let demands = self.demands(&places, active_speaker);
        let allowed = self.peers[index].allow_pause.unwrap_or(self.config.allow_pause);
        let may_pause = allowed && confirmed;
        let is_attempt = may_pause && self.peers[index].resume_attempt.is_running(now);
        let bwe = self.peer_senders[index].as_ref().map(|peer_sender| &peer_sender.bwe);

        let budget = Budget {
            estimate_bps: estimate,
            audio_bps,
            may_pause: may_pause && !is_attempt,
            is_reduced: bwe.is_some_and(BandwidthEstimator::is_reduced),
        };

        let is_overloaded = bwe.is_some_and(BandwidthEstimator::is_overloaded);
        let allocation = allocate(&budget, &demands);
        if may_pause && !is_attempt {
            let choices = demands.iter().zip(&allocation.choices);
            let paused = choices.into_iter().any(|(demand, choice)| choice.is_none() && !demand.options.is_empty());
            self.peers[index].resume_attempt.update(now, paused);
        }

        if let Some(peer_sender) = self.peer_senders.get_mut(index).and_then(Option::as_mut) {
            peer_sender.bwe.set_need(allocation.need, now);
            if demands.iter().any(|demand| !demand.options.is_empty()) {
                peer_sender.request_feedback(now);
            }
        }

        self.update_pacing(now, index);
        for (((track, place), demand), choice) in places.into_iter().zip(&demands).zip(&allocation.choices) {
            if is_overloaded || has_shed {
                self.stop_higher_layer(index, track, place, demand, *choice);
            }
            self.apply_allocation(now, index, track, place, demand, *choice);
        }
    }

    /// Returns the tracks of a subscriber's videos with its positions among their subscribers, and the bit rate of its audio.
    fn subscribed_videos(&self, index: usize) -> (Vec<(usize, usize)>, u64) {
        let references = &self.peers[index].subscriptions;
        let mut places = Vec::new();
        let mut audio_bps = 0;
        for reference in references {
            let Some(track) = self.tracks.get(reference.track) else { continue };
            if track.kind == Kind::Audio {
                audio_bps += track.sources.iter().map(|source| source.rate.bps()).sum::<u64>();
            } else if let Ok(place) = track.place_of(index, reference.ssrc) {
                places.push((reference.track, place));
            }
        }

        (places, audio_bps)
    }

    /// Applies load shedding to a subscriber's videos. Returns whether one has lost a layer.
    fn limit_videos(&mut self, index: usize, places: &[(usize, usize)], active_speaker: Option<Speech>) -> bool {
        let peer = self.peers[index].id;
        let mut has_shed = false;

        // A recording would keep the damage.
        let shedding = if self.peers[index].is_recorder { Shedding::NONE } else { self.shedding };
        for &(track, place) in places {
            let Track { key, speech, subscribers, .. } = &mut self.tracks[track];
            let subscriber = &mut subscribers[place];
            let is_active_speaker = speech.is_some() && *speech == active_speaker;
            let limit = shedding.limit(peer, subscriber.preference.is_screen, is_active_speaker);
            let before = subscriber.limit.replace(limit);
            if before != Some(limit) {
                has_shed |= before.is_some_and(|before| limit.layers < before.layers);
                self.events.push_back(MediaEvent::VideoLimited { peer, track: *key, limit });
            }
        }

        has_shed
    }

    fn demands(&self, places: &[(usize, usize)], active_speaker: Option<Speech>) -> Vec<Demand> {
        let videos =
            || places.iter().map(|&(track, place)| (&self.tracks[track], &self.tracks[track].subscribers[place]));
        let pinned = pinned_layer(videos().map(|(_, subscriber)| &subscriber.preference));
        let demand = |(track, subscriber): (&Track, &Subscriber)| {
            let options = options(&subscriber.allowed(), &track.layers_for(subscriber));
            let is_active_speaker = active_speaker.is_some() && track.speech == active_speaker;
            Demand {
                options,
                current: subscriber.subscription.target().and_then(|target| options.position(target)),
                was_paused: subscriber.congested,
                priority: priority(&subscriber.preference, is_active_speaker, pinned),
                prominent: subscriber.preference.is_screen,
            }
        };
        videos().map(demand).collect()
    }

    /// Stops a layer that is above the new choice. On an overloaded path its packets would only delay the key frame of
    /// the lower layer.
    fn stop_higher_layer(&mut self, index: usize, track: usize, place: usize, demand: &Demand, choice: Option<usize>) {
        let Some(lower) = choice.and_then(|choice| demand.options.get(choice)).map(|option| option.target.layer) else {
            return;
        };
        let subscription = &mut self.tracks[track].subscribers[place].subscription;
        if subscription.newest_source().is_some_and(|(layer, _)| layer > lower) {
            subscription.stop_until_key_frame();
            self.pacing.discard(index, subscription.ssrc());
        }
    }

    fn estimate(&self, peer_sender: &PeerSender) -> (u64, bool) {
        let measured = peer_sender.extensions.transport_cc.is_some() || peer_sender.bwe.is_confirmed();
        if self.config.congestion_control && measured {
            (peer_sender.bwe.estimate_bps(), peer_sender.bwe.is_confirmed())
        } else {
            (u64::MAX, false)
        }
    }

    fn apply_allocation(
        &mut self,
        now: Instant,
        index: usize,
        track: usize,
        place: usize,
        demand: &Demand,
        choice: Option<usize>,
    ) {
        let peer = self.peers[index].id;
        let entry = &mut self.tracks[track];
        let key = entry.key;
        let subscriber = &mut entry.subscribers[place];
        let is_allowed = subscriber.allowed().enabled;
        let is_shed = subscriber.preference.enabled && !is_allowed;
        let congested = is_shed || (choice.is_none() && !demand.options.is_empty());
        let target = choice.and_then(|choice| demand.options.get(choice)).map(|option| option.target);

        // A track without known layers keeps its target. Its first packet triggers a new allocation.
        let unknown = demand.options.is_empty() && is_allowed;
        if !unknown && subscriber.subscription.target() != target {
            tracing::debug!(?peer, track = ?key, ?target, "target layer has changed");
            let is_first = subscriber.subscription.target().is_none();
            subscriber.subscription.set_target(target);
            if is_first && subscriber.preference.is_provisional {
                subscriber.subscription.set_key_frame_due(now + SETTINGS_WAIT);
            }
        }

        // A recording must not contain pictures from before its start, or from a pause. A recorder's last check is its start.
        let Peer { is_recorder, last_check, .. } = self.peers[index];
        let age_max = if is_recorder { KEY_FRAME_AGE_MAX.min(now - last_check) } else { KEY_FRAME_AGE_MAX };
        let is_reduced = self.peer_senders[index].as_ref().is_some_and(|peer_sender| peer_sender.bwe.is_reduced());
        subscriber.replay_if_due(now, &entry.sources, age_max, is_reduced);

        let layer = subscriber.subscription.wants_key_frame(now);
        if std::mem::replace(&mut subscriber.congested, congested) != congested {
            self.events.push_back(MediaEvent::StreamPaused { peer, track: key, paused: congested });
        }

        self.subscriptions_changed(track, index);
        if let Some(layer) = layer {
            self.request_layers(now, track, 1 << u32::from(layer).min(31));
        }
    }
}
