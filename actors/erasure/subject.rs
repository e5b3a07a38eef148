//! The hashes of an erased meeting or person, and the events that they cover. Nodes store them, so they contain no name.

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use starling_integrations::bigbluebutton::{attendees_in, user_in};
use starling_meeting::breakouts::main_room_or_self;
use starling_objects::{Entry, Kind};
use starling_protocol::subroom::public_name;
use starling_protocol::{ParticipantIdentity, RoomName};
use starling_room_logic::webhook_room_name;
use starling_runtime::journal::EventFacts;
use starling_webhooks::QueuedEvent;
use std::collections::BTreeSet;

/// Hashes in one entry of the table, about 21 bytes each.
const PART_HASHES_MAX: usize = 10_000;

/// One way in which events refer to a meeting or a person.
#[derive(Clone, Copy, Debug)]
pub enum Name<'a> {
    /// A room with its breakout rooms and subrooms.
    Room(&'a str),
    /// One past room.
    Sid(&'a str),
    /// A participant in any room.
    Identity(&'a str),
    /// A `userID` of BigBlueButton's API in one meeting, on any device.
    UserIn {
        /// The main room.
        meeting: &'a str,
        /// The `userID`.
        user: &'a str,
    },
    /// A `userID` in all meetings, as 0.3.0 has stored it.
    User(&'a str),
    /// A login, or a user id in any account.
    Account(&'a str),
}

impl Name<'_> {
    /// Identities and accounts have the same hashes as in the catalog of objects.
    fn digest(self) -> u64 {
        let scoped;
        let (kind, text) = match self {
            Self::Room(room) => ("room ", room),
            Self::Sid(sid) => ("sid ", sid),
            Self::Identity(identity) => ("identity ", identity),
            Self::UserIn { meeting, user } => {
                scoped = format!("{meeting} {user}");
                ("user in ", scoped.as_str())
            }
            Self::User(user) => ("user ", user),
            Self::Account(account) => ("account ", account),
        };
        Sha256::new_with_prefix(kind).chain_update(text).finalize().first_chunk().copied().map_or(0, u64::from_be_bytes)
    }
}

/// The main room of a breakout room or a subroom; any other room itself.
pub fn meeting_of(room: &RoomName) -> RoomName {
    main_room_or_self(&room.public())
}

/// The meeting or person of an erasure.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subject(BTreeSet<u64>);

impl<'a> FromIterator<Name<'a>> for Subject {
    fn from_iter<I: IntoIterator<Item = Name<'a>>>(names: I) -> Self {
        Self(names.into_iter().map(Name::digest).collect())
    }
}

impl Subject {
    /// Parts that each fit into an entry; at least one.
    pub(crate) fn parts(&self) -> Vec<Self> {
        let hashes = Vec::from_iter(self.0.iter().copied());
        if hashes.is_empty() {
            return vec![Self::default()];
        }
        hashes.chunks(PART_HASHES_MAX).map(|part| Self(part.iter().copied().collect())).collect()
    }

    fn has(&self, name: Name<'_>) -> bool {
        self.0.contains(&name.digest())
    }

    /// Whether the subject is this room, or the meeting of which it is a part.
    pub fn has_room(&self, room: &RoomName) -> bool {
        self.has(Name::Room(public_name(room))) || self.has(Name::Room(&meeting_of(room)))
    }

    /// Whether a participant of this room is the person. Callbacks have a `userID` in place of the identity.
    pub fn has_participant(&self, room: &RoomName, identity: &ParticipantIdentity) -> bool {
        let has_user =
            |user: &str| self.has(Name::UserIn { meeting: &meeting_of(room), user }) || self.has(Name::User(user));

        self.has(Name::Identity(identity))
            || user_in(room, identity).is_some_and(|user| has_user(user) || has_user(identity))
    }

    /// Whether the erasure would have deleted or changed this object.
    pub(crate) fn covers_object(&self, entry: &Entry) -> bool {
        let sid = entry.id.split('-').next().unwrap_or_default();
        let has_person = entry.people.iter().any(|person| self.0.contains(&person.digest()));
        self.has_room(&entry.about.room) || self.has(Name::Sid(sid)) || has_person && entry.kind() != Kind::Recording
    }

    pub(crate) fn covers_journal_entry(&self, facts: &EventFacts) -> bool {
        let Some(room) = &facts.room else { return false };
        // The removal of a participant has the identity as its reason.
        self.has_room(room)
            || facts
                .why
                .as_ref()
                .is_some_and(|identity| self.has_participant(room, ParticipantIdentity::from_ref(identity)))
    }

    pub(crate) fn covers_event(&self, QueuedEvent { event, callback }: &QueuedEvent) -> bool {
        let ingress = event.ingress_info.as_ref();
        let room = ingress.map_or_else(|| webhook_room_name(event), |ingress| ingress.room_name.as_str());
        let sids = [event.room.as_ref().map(|it| &it.sid), event.egress_info.as_ref().map(|it| &it.room_id)];

        let mut identities: Vec<ParticipantIdentity> =
            callback.iter().flat_map(attendees_in).map(ParticipantIdentity::from).collect();
        identities.extend(event.participant.as_ref().map(|participant| participant.identity.as_str().into()));
        identities.extend(ingress.map(|ingress| ingress.participant_identity.as_str().into()));

        self.has_room(&room.into())
            || sids.into_iter().flatten().any(|sid| self.has(Name::Sid(sid)))
            || identities.iter().any(|identity| self.has_participant(&room.into(), identity))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use starling_objects::{Description, Person};
    use starling_protocol::livekit as lk;

    const LESSON: &str = "bbb-2f6a648294ddca030d181a3894e11774decaa45a-1";

    fn joined(room: &str, identity: &str) -> QueuedEvent {
        let event = lk::WebhookEvent {
            room: Some(lk::Room { sid: format!("RM_{room}"), name: room.into(), ..Default::default() }),
            participant: Some(lk::ParticipantInfo { identity: identity.into(), ..Default::default() }),
            ..Default::default()
        };
        QueuedEvent { event, callback: None }
    }

    #[test]
    fn a_subject_covers_the_objects_of_its_room_or_person() {
        let about = Description { room: "board".into(), ..Description::default() };
        let mut report = Entry::new("reports/RM_000000000000.json".into(), about);
        report.people = vec![Person::with_identity(&"ada-1".into()), Person::with_account("password:ada")];
        let covers = |name| Subject::from_iter([name]).covers_object(&report);

        let own = [Name::Room("board"), Name::Sid(&report.id), Name::Identity("ada-1"), Name::Account("password:ada")];
        assert_eq!(own.map(covers), [true; 4]);
        assert_eq!([Name::Room("ada-1"), Name::Identity("bob"), Name::Account("board")].map(covers), [false; 3]);
    }

    #[test]
    fn a_subject_covers_only_its_own_events() {
        for (name, room, identity, is_covered) in [
            (Name::Room("board"), "board", "bob", true),
            (Name::Room("board"), "board/breakout-2", "bob", true),
            (Name::Room("board/breakout-2"), "board", "bob", false),
            (Name::Room("board"), "boardroom", "board", false),
            (Name::Sid("RM_board"), "board", "bob", true),
            (Name::Identity("ada"), "board", "ada", true),
            (Name::Identity("ada"), "ada", "adam", false),
            (Name::UserIn { meeting: LESSON, user: "ada" }, LESSON, "ada~phone", true),
            (Name::UserIn { meeting: "board", user: "ada" }, LESSON, "ada~phone", false),
            (Name::User("ada"), LESSON, "ada~phone", true),
            (Name::User("ada"), LESSON, "adam~phone", false),
            (Name::User("ada"), "board", "ada~phone", false),
        ] {
            let subject = Subject::from_iter([name]);
            assert_eq!(subject.covers_event(&joined(room, identity)), is_covered, "{name:?} {room} {identity}");
        }
    }
}
