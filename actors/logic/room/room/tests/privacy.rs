//! Guests who are hidden from each other, restrictions of applications, and invitations.

use super::change_tracker::restored;
use super::entry::ask;
use super::locks::attribute;
use super::*;
use crate::subjects::recordings::roster;
use serde_json::json;
use starling_actor_types::ids::Ids;
use starling_protocol::ParticipantIdentity;
use std::collections::{BTreeMap, BTreeSet};

/// The participants and tracks of each client, by the messages that it has received.
#[derive(Default)]
struct Clients(BTreeMap<String, (BTreeSet<String>, BTreeSet<String>)>);

impl Clients {
    fn receive(&mut self, messages: Vec<(String, ToEndpoint)>) {
        for (sid, message) in messages {
            let (people, tracks) = self.0.entry(sid.clone()).or_default();
            match message {
                ToEndpoint::Signal(Message::Update(update)) => {
                    for info in update.participants.into_iter().filter(|info| info.sid != sid) {
                        people.remove(&info.sid);
                        people.extend((info.state() != lk::participant_info::State::Disconnected).then_some(info.sid));
                    }
                }
                ToEndpoint::Subscribe(facts) => {
                    assert!(people.contains(&facts.publisher_sid), "the update comes before the track");
                    tracks.insert(facts.info.sid);
                }
                ToEndpoint::Unsubscribe { track_sid } => _ = tracks.remove(&track_sid),
                _ => {}
            }
        }
    }
}

#[test]
fn clients_have_exactly_the_people_and_tracks_that_their_locks_allow() {
    for seed in 0..40 {
        let mut room = Room::new();
        let mut clients = Clients::default();
        let mut ids = Ids::from_seed(seed);
        room.try_join("host", |join| join.claims.video.room_admin = true).unwrap();

        for _ in 0..80 {
            let [step, who, choice, flag] = [9, 4, 2, 2].map(|count| ids.seed() % count);
            let identity = format!("guest{who}");
            let locks = json!({ ["people", "other_cameras"][choice as usize]: flag == 0 });
            match (step, room.state.members.sid_of(&ParticipantIdentity::from(&identity)).cloned()) {
                (_, None) => {
                    let joined = room.try_join(&identity, |_| {}).unwrap();
                    clients
                        .0
                        .entry(joined.sid)
                        .or_default()
                        .0
                        .extend(joined.response.other_participants.into_iter().map(|it| it.sid));
                }
                (1, _) => _ = ask(&mut room, "host", "locks/set", &json!({ "locks": locks }).to_string()),
                (2, _) => {
                    _ = ask(
                        &mut room,
                        "host",
                        "locks/set",
                        &json!({ "locks": locks, "identity": identity }).to_string(),
                    )
                }
                (3, _) if who == 0 => {
                    _ = ask(&mut room, "host", "entry/cohost", &json!({ "identity": identity }).to_string())
                }
                (3, Some(sid)) => room.state.remove(&sid, DisconnectReason::ClientInitiated, room.now),
                (4, _) => {
                    room = restored(&room, room.state.document());
                    room.state.ids = Ids::from_seed(ids.seed());
                }
                (_, Some(sid)) => {
                    let mut track = facts(&sid, 1 + who * 2 + choice, [Kind::Audio, Kind::Video][choice as usize]);
                    track.info.r#type = choice as i32;
                    track.info.muted = flag == 0;
                    room.state.track_changed(&sid, track, room.now);
                }
            }

            if step == 4 && room.state.members.all().all(Member::awaits_resume) {
                // These records have no tracks, which only the actors of sessions write.
                for sid in room.state.members.sids() {
                    clients.0.remove(&sid);
                    room.state.send_resume_updates(&sid, &room.state.roster_updates());
                }
            }

            clients.receive(room.messages());
            room.state.members.all().for_each(|member| {
                assert_eq!(
                    clients.0.entry(member.info.sid.clone()).or_default(),
                    &allowed(&room, member),
                    "seed {seed}"
                )
            });
        }
    }
}

fn allowed(room: &Room, viewer: &Member) -> (BTreeSet<String>, BTreeSet<String>) {
    let locks = attribute(room, &viewer.info.identity, "starling.locks");
    let mut people = BTreeSet::new();
    let mut tracks = BTreeSet::new();
    for other in room.state.members.all().filter(|other| other.info.sid != viewer.info.sid) {
        let is_locked = |name| locks.contains(name) && !other.is_host();
        let shown: Vec<_> =
            other.info.tracks.iter().filter(|it| it.r#type == 0 || !is_locked("other_cameras")).collect();
        if !is_locked("people") || shown.iter().any(|track| !track.muted) {
            people.insert(other.info.sid.clone());
            tracks.extend(shown.iter().map(|track| track.sid.clone()));
        }
    }

    (people, tracks)
}

fn camera(room: &mut Room, sid: &str, key: u64) -> Vec<&'static str> {
    let mut track = facts(sid, key, Kind::Video);
    track.info.set_type(lk::TrackType::Video);
    message_names(&room.handle(sid, FromEndpoint::TrackChanged(Box::new(track))), sid)
}

#[test]
fn recordings_and_searches_leave_out_hidden_guests() {
    let mut room = Room::new();
    room.configure(json!({ "tags": { "starling.locks": "people,other_cameras" } }));
    let bob = room.join("bob");
    room.join("cem");
    camera(&mut room, &bob, 1);

    let seen = |room: &mut Room| {
        let cem = starling_meeting::Caller { identity: "cem".into(), ..Default::default() };
        let found = room.state.meeting_request(&cem, &"people/search".into(), b"{}", room.now).unwrap().body;
        let recorded = roster(&room.state.members, room.state.meeting.locks_for_everybody());
        (
            String::from_utf8_lossy(found.as_ref()).contains("bob"),
            Vec::from_iter(recorded.iter().map(|it| it.tracks.len())),
        )
    };
    assert_eq!(seen(&mut room), (false, vec![]));

    room.publish(&bob, 2, Kind::Audio);
    assert_eq!(seen(&mut room), (true, vec![1]));
}

#[test]
fn restrictions_of_an_application_bind_hosts_too() {
    let mut room = Room::new();
    room.configure(json!({ "tags": { "starling.disabled": "polls,notes", "starling.cameras_max": "1", "starling.may_unmute": "false" } }));
    let host = room.try_join("host", |join| join.claims.video.room_admin = true).unwrap().sid;
    let bob = room.join("bob");
    assert_eq!(
        [attribute(&room, "host", "starling.locks"), attribute(&room, "bob", "starling.muted")],
        ["notes,polls", "true"]
    );
    assert_eq!(ask(&mut room, "host", "polls/create", r#"{"id":"1","question":"?","options":["a","b"]}"#), 403);
    assert_eq!(ask(&mut room, "host", "locks/set", r#"{"locks":{"notes":false}}"#), 403);
    assert!(!camera(&mut room, &bob, 1).contains(&"mute") && camera(&mut room, &host, 2).contains(&"mute"));
}

#[test]
fn invitation_passes_the_waiting_room_but_not_a_locked_door() {
    for (mode, waits) in [("waiting", false), ("locked", true)] {
        let mut room = Room::new();
        let mut join = crate::tests::join("room", "bob");
        join.claims.video.invited = true;
        join.claims.room_config = Some(json!({ "tags": { "starling.entry": mode } }));
        room.state.open_session(join, &websocket(1), room.now).unwrap();
        assert_eq!(room.state.members.by_identity(&"bob".into()).unwrap().waits, waits);
    }
}
