//! Replicated changes reproduce the room document.

use super::*;
use crate::continuity::document::{Change, Document, ParticipantRecord};
use crate::state::message_log::TRACKED_MESSAGES_MAX;
use proptest::prelude::*;
use starling_protocol::ParticipantIdentity;

/// One event in a room. Participants and tracks are numbered.
#[derive(Clone, Debug)]
enum Step {
    Join(u8),
    Leave(u8),
    Publish(u8, u64, bool),
    Unpublish(u8, u64),
    Metadata(u8, String),
    RoomMetadata(String),
    Data { from: u8, sequence: u32, reliable: bool, nonce: u8, is_metrics: bool },
    ServerData,
    Permission(u8, bool),
    Subscribe(u8, u64, bool),
    Audience(u8, bool),
    Record(u8, u16),
    Connected(u8),
    Pass(u16),
}

fn step() -> impl Strategy<Value = Step> {
    let who = || 0..3_u8;
    let track = || 1..5_u64;
    prop_oneof![
        3 => who().prop_map(Step::Join),
        1 => who().prop_map(Step::Leave),
        3 => (who(), track(), any::<bool>()).prop_map(|(who, track, muted)| Step::Publish(who, track, muted)),
        1 => (who(), track()).prop_map(|(who, track)| Step::Unpublish(who, track)),
        1 => (who(), "[a-c]{0,2}").prop_map(|(who, text)| Step::Metadata(who, text)),
        1 => "[a-c]{0,2}".prop_map(Step::RoomMetadata),
        4 => (who(), 0..6_u32, any::<bool>(), 0..3_u8, any::<bool>()).prop_map(
            |(from, sequence, reliable, nonce, is_metrics)| Step::Data { from, sequence, reliable, nonce, is_metrics }
        ),
        1 => Just(Step::ServerData),
        1 => (who(), any::<bool>()).prop_map(|(who, may)| Step::Permission(who, may)),
        2 => (who(), track(), any::<bool>()).prop_map(|(who, track, on)| Step::Subscribe(who, track, on)),
        1 => (who(), any::<bool>()).prop_map(|(who, all)| Step::Audience(who, all)),
        1 => (who(), any::<u16>()).prop_map(|(who, preference)| Step::Record(who, preference)),
        1 => who().prop_map(Step::Connected),
        1 => (1..40_000_u16).prop_map(Step::Pass),
    ]
}

fn packet(sequence: u32, nonce: u8, is_metrics: bool) -> lk::DataPacket {
    let mut packet = user(sequence, &[]);
    if let Some(lk::data_packet::Value::User(user)) = &mut packet.value {
        user.nonce = if nonce > 0 { vec![nonce; 4] } else { Vec::new() };
    }
    if is_metrics {
        packet.value = Some(lk::data_packet::Value::Metrics(lk::MetricsBatch::default()));
    }
    packet
}

fn do_step(room: &mut Room, step: &Step) {
    let sid = |room: &Room, who: u8| {
        room.state.members.sid_of(&ParticipantIdentity::from(&who.to_string())).cloned().unwrap_or_default()
    };
    let message = match step {
        Step::Join(who) => {
            let _ = room.try_join(&who.to_string(), |_| {});
            return;
        }
        Step::RoomMetadata(text) => {
            room.state.update_room_metadata(text.clone());
            return;
        }
        Step::Data { from, sequence, reliable, nonce, is_metrics } => {
            let channel = if *reliable { Channel::Reliable } else { Channel::Lossy };
            let payload = Bytes::from(packet(*sequence, *nonce, *is_metrics).encode_to_vec());
            room.state.data_from(&sid(room, *from), channel, &payload, room.now);
            return;
        }
        Step::ServerData => return room.state.send_data(&user(0, &[]), Channel::Reliable, room.now),
        Step::Permission(who, may) => {
            let permission = lk::ParticipantPermission { can_subscribe: *may, ..Default::default() };
            let identity = who.to_string();
            room.state.grant(&ParticipantIdentity::from(&identity), permission, room.now);
            return;
        }
        Step::Pass(ms) => {
            room.now += Duration::from_millis(u64::from(*ms));
            return room.state.handle_timeout(room.now);
        }
        Step::Leave(_) => FromEndpoint::Left { reason: DisconnectReason::ClientInitiated },
        Step::Publish(who, track, muted) => {
            let mut facts = facts(&sid(room, *who), u64::from(*who) * 10 + track, Kind::Video);
            facts.info.muted = *muted;
            FromEndpoint::TrackChanged(Box::new(facts))
        }
        Step::Unpublish(who, track) => {
            FromEndpoint::TrackUnpublished { track_sid: format!("TR_{}", u64::from(*who) * 10 + track) }
        }
        Step::Metadata(_, text) => FromEndpoint::UpdateMetadata(Box::new(lk::UpdateParticipantMetadata {
            metadata: text.clone(),
            attributes: [(text.clone(), text.clone())].into(),
            ..Default::default()
        })),
        Step::Subscribe(_, track, subscribe) => FromEndpoint::UpdateSubscription(lk::UpdateSubscription {
            track_sids: vec![format!("TR_{track}"), format!("TR_1{track}")],
            subscribe: *subscribe,
            ..Default::default()
        }),
        Step::Audience(_, all_participants) => FromEndpoint::SubscriptionPermission(lk::SubscriptionPermission {
            all_participants: *all_participants,
            ..Default::default()
        }),
        Step::Record(_, local_preference) => {
            let record = ParticipantRecord { local_preference: *local_preference, ..Default::default() };
            FromEndpoint::Record { number: 1, record: Box::new(record) }
        }
        Step::Connected(_) => FromEndpoint::Connected,
    };

    let who = match step {
        Step::Leave(who)
        | Step::Publish(who, ..)
        | Step::Unpublish(who, _)
        | Step::Metadata(who, _)
        | Step::Subscribe(who, ..)
        | Step::Audience(who, _)
        | Step::Record(who, _)
        | Step::Connected(who) => *who,
        _ => return,
    };
    let sid = sid(room, who);

    room.state.handle_endpoint(&sid, message, room.now);
}

proptest! {
    #[test]
    fn repeated_merge_changes_nothing(
        before in prop::collection::vec(step(), 1..20),
        here in prop::collection::vec(step(), 0..20),
        there in prop::collection::vec(step(), 0..20),
    ) {
        let mut room = Room::with(|config| config.room.defaults.departure_timeout_s = 100_000);
        before.iter().for_each(|step| do_step(&mut room, step));
        let mut other = restored(&room, room.state.document());
        here.iter().for_each(|step| do_step(&mut room, step));
        there.iter().for_each(|step| do_step(&mut other, step));

        let document = other.state.document();
        prop_assume!(!room.state.closed && !other.state.closed);
        let mut sids: Vec<String> = room.state.members.sids();
        room.state.merge(document.clone(), room.now);

        let once = room.state.document();
        sids.retain(|sid| !room.state.members.contains(sid) && !other.state.room.has_ended(sid));
        prop_assert!(sids.is_empty(), "connected sessions stay: {:?}", sids);

        let again = room.merge(document);
        prop_assert!(again.is_empty());
        prop_assert_eq!(once, room.state.document());
    }
}

/// The same room, restored from a document at the same time.
pub(super) fn restored(room: &Room, document: Document) -> Room {
    let calendar = Calendar { at: room.now, unix_ms: room.state.calendar.unix_ms(room.now) };
    let config = Arc::clone(&room.state.config);
    let state = RoomState::new(config, RoomKey(2), &"room".into(), Numbers::default(), calendar, 8).restore(document);
    Room { state, now: room.now }
}

#[test]
fn unchanged_room_replicates_nothing() {
    let mut room = Room::new();
    let alice = room.join("alice");
    assert!(!room.state.take_changes().is_empty());
    assert!(room.state.take_changes().is_empty());

    room.send(&alice, &user(1, &[]));
    let changes = room.state.take_changes();
    assert!(
        matches!(&changes[..], [Change::ReliableMessage(message)] if message.sequence == 1 && message.sender == alice),
        "{changes:?}"
    );
}

#[test]
fn too_many_messages_replicate_the_whole_document() {
    let mut room = Room::new();
    let alice = room.join("alice");
    for sequence in 1..=u32::try_from(TRACKED_MESSAGES_MAX).unwrap() + 1 {
        room.send(&alice, &user(sequence, &[]));
    }
    let changes = room.state.take_changes();
    assert!(matches!(&changes[..], [Change::Document(_)]), "{} changes", changes.len());
}
