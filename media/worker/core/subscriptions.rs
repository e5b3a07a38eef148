//! Subscriptions of a peer, created and updated from its list of sending sections.

use super::peer::{PeerSender, RtpEncryption, SubscriptionRef};
use super::state::WorkerCore;
use super::track::Subscriber;
use crate::codec::{ExtensionIds, SendSection};
use crate::command::Preference;
use crate::downtrack::Subscription;
use crate::id::{PeerId, TrackKey};
use std::collections::BTreeSet;
use std::time::Instant;

/// Sender SSRC of our RTCP. It is the same for every peer, because it identifies no media.
pub(super) const REPORTER_SSRC: u32 = 1;

/// SSRCs that one peer may use in its life. A peer that needs more has to reconnect.
const USED_SSRCS_MAX: usize = 65_536;
/// Preferences stored per peer, also for tracks that the peer has not subscribed yet. Beyond it the oldest preference
/// for an ended track is removed. If there is none, the new preference is ignored.
pub(super) const PREFERENCES_MAX: usize = 4096;

/// Marks SSRCs as used. Returns `false`, and marks none, if one of them was used before.
fn mark_used(used: &mut BTreeSet<u32>, ssrcs: &[u32]) -> bool {
    if used.len() + ssrcs.len() > USED_SSRCS_MAX {
        tracing::warn!(limit = "subscriptions_ever", "a session has used {USED_SSRCS_MAX} SSRCs");
        metrics::counter!("starling_session_limits_reached_total", "limit" => "subscriptions_ever").increment(1);
        return false;
    }

    let fresh = (1..=ssrcs.len()).all(|count| !ssrcs[count..].contains(&ssrcs[count - 1]))
        && ssrcs.iter().all(|ssrc| !used.contains(ssrc));
    if fresh {
        used.extend(ssrcs);
    }
    fresh
}

impl WorkerCore {
    /// Replaces the list of sections. A section that keeps its SSRC and track keeps its numbering.
    pub(super) fn set_senders(
        &mut self,
        now: Instant,
        peer: PeerId,
        extensions: ExtensionIds,
        sections: Vec<SendSection>,
    ) {
        let Some(&index) = self.by_id.get(&peer) else { return };
        let kept: Vec<SubscriptionRef> = std::mem::take(&mut self.peers[index].subscriptions)
            .into_iter()
            .filter(|subscription| self.keep_or_remove(index, *subscription, &sections))
            .collect();
        self.peers[index].subscriptions = kept;

        for section in &sections {
            self.set_sender(now, index, section);
        }

        let peer = &mut self.peers[index];
        peer.senders = sections;
        peer.send_extensions = extensions;
        if let Some(peer_sender) = self.peer_senders.get_mut(index).and_then(Option::as_mut) {
            peer_sender.extensions = extensions;
        }

        self.allocate(now, index);
    }

    fn keep_or_remove(&mut self, index: usize, subscription: SubscriptionRef, sections: &[SendSection]) -> bool {
        let kept = self.tracks.get(subscription.track).is_some_and(|track| {
            sections.iter().any(|section| section.ssrc == subscription.ssrc && section.track == track.key)
        });
        if !kept {
            self.remove_subscriber(subscription.track, index, subscription.ssrc);
        }
        kept
    }

    fn set_sender(&mut self, now: Instant, index: usize, section: &SendSection) {
        let track = self.track_index(section.track, section.kind);
        let preference = self.peers[index].preferences.get(&section.track).copied().unwrap_or_default();
        let entry = &mut self.tracks[track];
        let codec = entry.codec_for(section);
        let known = entry.subscriber_mut(index, section.ssrc);
        let peer = &mut self.peers[index];

        if let Some(subscriber) = known {
            let before = subscriber.subscription.rtx_ssrc();
            if before != section.rtx_ssrc && !mark_used(&mut peer.used_ssrcs, &[section.rtx_ssrc]) {
                tracing::warn!(ssrc = section.rtx_ssrc, "refused to retransmit with an SSRC that was used before");
                return;
            }

            subscriber.subscription.reconfigure(section, now);
            subscriber.codec = codec;
            for reference in peer.subscriptions.iter_mut().filter(|reference| reference.ssrc == section.ssrc) {
                reference.rtx_ssrc = section.rtx_ssrc;
            }
            return;
        }

        if !mark_used(&mut peer.used_ssrcs, &[section.ssrc, section.rtx_ssrc]) {
            tracing::warn!(ssrc = section.ssrc, "refused to send with an SSRC that was used before");
            return;
        }

        let mut subscription = Subscription::new(section, now);
        if entry.muted {
            subscription.pause();
        }

        if peer.is_recorder {
            // A live stream needs the publisher's clock from its first picture on, and the next report may take seconds.
            for (layer, report) in entry.sources.iter().filter_map(|source| Some((source.layer, source.report?))) {
                subscription.handle_source_report(report.at, layer, report.ntp, report.rtp);
            }
        }

        entry.add_subscriber(Subscriber::new(index, codec, preference, subscription));
        self.subscriptions_changed(track, index);
        self.peers[index].subscriptions.push(SubscriptionRef { track, ssrc: section.ssrc, rtx_ssrc: section.rtx_ssrc });
    }

    /// Removes a subscription from a track.
    pub(super) fn remove_subscriber(&mut self, track: usize, peer: usize, ssrc: u32) {
        if let Some(entry) = self.tracks.get_mut(track)
            && let Ok(place) = entry.place_of(peer, ssrc)
        {
            entry.subscribers.remove(place);
        }
        self.subscriptions_changed(track, peer);
        self.remove_track_if_unused(track);
    }

    /// Sets the layers and priority that a subscriber requests of a track, which it may subscribe later.
    pub(super) fn set_preference(&mut self, now: Instant, peer: PeerId, track: TrackKey, preference: Preference) {
        let Some(&index) = self.by_id.get(&peer) else { return };
        let preferences = &mut self.peers[index].preferences;
        if preferences.len() >= PREFERENCES_MAX && !preferences.contains_key(&track) {
            // Keys increase, so the first one is the oldest.
            let gone = preferences.keys().find(|key| !self.track_by_key.contains_key(key)).copied();
            let Some(gone) = gone else { return };
            preferences.remove(&gone);
        }

        preferences.insert(track, preference);
        if let Some(&track) = self.track_by_key.get(&track)
            && let Some(entry) = self.tracks.get_mut(track)
        {
            for subscriber in entry.subscribers_of(index) {
                if std::mem::replace(&mut subscriber.preference, preference).is_provisional
                    && !preference.is_provisional
                {
                    subscriber.subscription.set_key_frame_due(now);
                }
            }
        }

        self.allocate(now, index);
    }

    /// Creates the sending side of a peer once the transport has keys and a path.
    pub(super) fn open_peer_sender(&mut self, now: Instant, index: usize) {
        let peer = &mut self.peers[index];
        let (Some(encryptor), Some(path)) = (peer.transport.rtp_encryptor(), peer.transport.selected_path()) else {
            return;
        };

        peer.uptracks.allow_repeated_audio(peer.transport.allows_repeated_indices());
        let mut peer_sender =
            PeerSender::new(RtpEncryption::Client(encryptor), path.into(), peer.send_extensions, REPORTER_SSRC, now);
        if let Some(state) = peer.imported_peer_sender.take() {
            peer_sender.import(state, now);
        }

        self.peer_senders[index] = Some(peer_sender);
        self.allocate(now, index);
    }
}
