//! Connection quality, and streams that congestion control has paused.

use crate::endpoint::message::ToEndpoint;
use crate::signal::{Message, SharedEncoding};
use crate::state::members::Members;
use crate::subjects::context::Outgoing;
use starling_media_types::id::TrackKey;
use starling_media_types::measurement::Quality;
use starling_protocol::livekit as lk;
use std::collections::{BTreeMap, BTreeSet};

/// Sends each client the changed qualities of its own connection and of the publishers that it is subscribed to.
pub(crate) fn changes(members: &mut Members) -> Outgoing {
    let mut changes = Vec::new();
    for member in members.all() {
        let Some(session) = member.session() else { continue };
        let sid = &member.info.sid;
        let sent = &member.sent.qualities;
        let about: BTreeSet<&String> = member.subscribed.values().map(|track| &track.publisher).chain([sid]).collect();
        let updates = about.into_iter().filter_map(|other| {
            let (quality, score) = members.get(other)?.quality;
            let quality = wire_quality(quality, session.protocol, other == sid);
            (sent.get(other) != Some(&quality)).then(|| lk::ConnectionQualityInfo {
                participant_sid: other.clone(),
                quality,
                score,
            })
        });

        let updates: Vec<_> = updates.collect();
        if !updates.is_empty() {
            let present = sent.iter().filter(|(other, _)| members.contains(other));
            let mut qualities: BTreeMap<_, _> = present.map(|(other, quality)| (other.clone(), *quality)).collect();
            qualities.extend(updates.iter().map(|update| (update.participant_sid.clone(), update.quality)));
            changes.push((sid.clone(), qualities, Message::ConnectionQuality(lk::ConnectionQualityUpdate { updates })));
        }
    }

    let mut shared = SharedEncoding::default();
    let mut outgoing = Vec::new();
    for (sid, qualities, message) in changes {
        members.update_sent(&sid, |sent| sent.qualities = qualities);
        outgoing.push((sid, ToEndpoint::Encoded(shared.encode(message))));
    }

    outgoing
}

/// Informs a subscriber that congestion control paused or resumed a stream.
pub(crate) fn stream_paused(members: &Members, sid: &str, track: TrackKey, paused: bool) -> Outgoing {
    let Some((publisher, track_sid)) = members.track_by_key(track) else { return Vec::new() };
    let state = if paused { lk::StreamState::Paused } else { lk::StreamState::Active } as i32;
    let stream_states =
        vec![lk::StreamStateInfo { participant_sid: publisher.clone(), track_sid: track_sid.clone(), state }];
    let update = Message::StreamStateUpdate(lk::StreamStateUpdate { stream_states });
    vec![(sid.into(), ToEndpoint::Signal(update))]
}

/// Quality as LiveKit's protocol encodes it. LOST exists from version 11 on. Participants never receive it for
/// themselves: livekit-client joins again when its own connection is reported as lost for 10 s, although the message
/// arrived.
fn wire_quality(quality: Quality, protocol: i32, is_self: bool) -> i32 {
    let quality = match quality {
        Quality::Lost if is_self || protocol < 11 => lk::ConnectionQuality::Poor,
        Quality::Lost => lk::ConnectionQuality::Lost,
        Quality::Poor => lk::ConnectionQuality::Poor,
        Quality::Good => lk::ConnectionQuality::Good,
        Quality::Excellent => lk::ConnectionQuality::Excellent,
    };
    quality as i32
}
