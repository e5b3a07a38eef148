//! Media quality of a room's participants, for operators. The media workers of the room's host measure it.

use crate::rooms::Rooms;
use starling_media::command::PeerSnapshot;
use starling_protocol::RoomName;
use starling_room_logic::ParticipantQuality;
use std::collections::BTreeMap;

impl Rooms {
    /// Media quality of the participants of a room on this node; `None` if there is no such room.
    pub async fn local_room_quality(&self, room: &RoomName) -> Option<Vec<ParticipantQuality>> {
        let actor = self.room(room).await?;
        let key = self
            .local()
            .rooms()
            .iter()
            .find(|entry| entry.actor.get_id() == actor.get_id())
            .map(|entry| *entry.key())?;
        let sids: BTreeMap<_, _> =
            self.local().peers().of_room(key).into_iter().map(|(peer, entry)| (peer, entry.sid)).collect();

        let mut participants: BTreeMap<String, ParticipantQuality> = BTreeMap::new();
        for peer in self.local().peer_snapshots().await {
            if let Some(sid) = sids.get(&peer.peer) {
                let participant = participants.entry(sid.clone()).or_default();
                participant.sid.clone_from(sid);
                add_peer(participant, &peer);
            }
        }

        Some(participants.into_values().collect())
    }
}

/// Adds the figures of one of the participant's peers.
fn add_peer(quality: &mut ParticipantQuality, peer: &PeerSnapshot) {
    quality.connected |= peer.connected;
    quality.rtt_ms = quality.rtt_ms.or(peer.rtt_ms);
    quality.estimate_bps = quality.estimate_bps.max(peer.bandwidth_bps);

    let mut tracks: BTreeMap<_, BTreeMap<u8, u64>> = BTreeMap::new();
    for layer in &peer.layers {
        quality.received_bps += layer.bitrate_bps;
        quality.packets += layer.packets;
        quality.missing += layer.missing;
        *tracks.entry(layer.track).or_default().entry(layer.layer).or_default() += layer.bitrate_bps;
    }

    quality.layers.extend(tracks.into_values().map(|layers| layers.into_values().collect()));
    let sending = peer.subscriptions.iter().filter(|subscription| subscription.layer.is_some()).count();
    quality.sending += sending;
    quality.paused += peer.subscriptions.len() - sending;
    quality.nacks += peer.subscriptions.iter().map(|subscription| subscription.nacks).sum::<u64>();
}

#[cfg(test)]
mod tests {
    use super::*;
    use starling_media::command::{LayerSnapshot, PeerSnapshot, SubscriptionSnapshot};
    use starling_media::id::{PeerId, TrackKey};

    #[test]
    fn quality_sums_both_connections_of_a_participant() {
        let layer = |track, layer, bitrate_bps| LayerSnapshot {
            track: TrackKey(track),
            layer,
            ssrc: 1,
            packets: 90,
            missing: 10,
            recovered: 0,
            nacked: 0,
            bitrate_bps,
        };

        let subscription = |layer| SubscriptionSnapshot {
            track: TrackKey(9),
            layer,
            target: None,
            packets: 1,
            retransmissions: 0,
            nacks: 2,
        };

        let peer = |rtt_ms, layers, subscriptions| PeerSnapshot {
            peer: PeerId(1),
            connected: true,
            bandwidth_bps: 500,
            rtt_ms,
            layers,
            subscriptions,
        };

        let mut participant = ParticipantQuality::default();
        add_peer(&mut participant, &peer(None, vec![layer(7, 1, 300), layer(7, 0, 100), layer(8, 0, 20)], Vec::new()));
        add_peer(&mut participant, &peer(Some(12.0), Vec::new(), vec![subscription(Some(0)), subscription(None)]));
        assert_eq!((participant.received_bps, participant.packets, participant.missing), (420, 270, 30));
        assert_eq!(participant.layers, [vec![100, 300], vec![20]]);
        assert_eq!(
            (participant.rtt_ms, participant.sending, participant.paused, participant.nacks),
            (Some(12.0), 1, 1, 4)
        );
    }
}
