//! The parts of a large room are one room: once nothing changes any more, the server API and all clients have the same
//! participants, tracks and messages, and each part takes each track from the node that receives it.

use crate::actors::Room;
use crate::client::{Client, identity};
use crate::violation::BrokenInvariant;
use crate::world::World;
use starling_cluster_types::member::MemberId;
use starling_protocol::RoomName;
use starling_protocol::livekit as lk;
use starling_protocol::subroom::root_of;
use std::collections::{BTreeMap, BTreeSet};

/// A connected client with its session.
struct Person<'a> {
    identity: String,
    sid: &'a str,
    client: &'a Client,
    host: MemberId,
    part: &'a Room,
}

/// The values of a participant that change in a history: sid, metadata and the sids of its tracks.
type Summary = (String, String, Vec<String>);

fn summary(info: lk::ParticipantInfo) -> (String, Summary) {
    (info.identity, (info.sid, info.metadata, info.tracks.into_iter().map(|track| track.sid).collect()))
}

impl World {
    pub(crate) fn judge_one_room(&mut self) {
        let rooms: BTreeSet<RoomName> = self.clients.iter().map(|client| client.room.clone()).collect();
        for room in rooms {
            match self.compare_parts(&room) {
                Ok(remote_tracks) => self.report.subrooms.remote_tracks += remote_tracks,
                Err(broken) => self.report_violation(broken),
            }
        }
    }

    /// Returns the number of subscriptions across parts.
    fn compare_parts(&self, room: &RoomName) -> Result<u64, BrokenInvariant> {
        if let Some(why) = self.room_with_two_hosts() {
            return Err(BrokenInvariant::TwoHosts(why));
        }

        let differs = |why: String| BrokenInvariant::PartsDiffer(format!("{room}: {why}"));
        let parts = || self.nodes.iter().flat_map(|node| &node.rooms);
        let (_, root) = parts().find(|(name, _)| *name == room).ok_or_else(|| differs("no root".into()))?;
        let root = root.core.document();
        let people = self.people(room);
        let own_infos = people.iter().filter_map(|person| person.part.document().participant(person.sid));
        let everybody: BTreeMap<String, Summary> = own_infos.map(summary).collect();

        let at_root: BTreeMap<String, Summary> = root.participants().map(summary).collect();
        if at_root != everybody {
            return Err(differs(format!("the root has {}", difference(&at_root, &everybody))));
        }

        for (name, part) in parts().filter(|(name, _)| *name == room || root_of(name) == Some(room)) {
            if part.core.document().has_repeated_message() {
                return Err(BrokenInvariant::AppliedTwice(format!("{name} has a message of the server API twice")));
            }
        }

        let mut remote_tracks = 0;
        for person in &people {
            person.check_roster(&root.info(), &everybody).map_err(differs)?;
            remote_tracks += person.check_tracks(&people).map_err(BrokenInvariant::WrongSource)?;
            person.check_messages(&people).map_err(BrokenInvariant::MessageLost)?;
        }

        Ok(remote_tracks)
    }

    fn people(&self, room: &RoomName) -> Vec<Person<'_>> {
        let clients = self.clients.iter().enumerate().filter(|(_, client)| client.room == *room);
        let people = clients.filter_map(|(number, client)| {
            let node = &self.nodes[self.connected_node(number)?];
            let sid = client.session.sid.as_deref()?;
            let part = &node.rooms.get(&client.part)?.core;
            Some(Person { identity: identity(number).into(), sid, client, host: node.member(), part })
        });
        people.collect()
    }
}

impl Person<'_> {
    fn check_roster(&self, room: &lk::Room, everybody: &BTreeMap<String, Summary>) -> Result<(), String> {
        let (own_room, infos) = self.part.roster(self.sid).ok_or("a client has no session")?.decoded();
        let mut seen: BTreeMap<String, Summary> = infos.into_values().map(summary).collect();
        seen.extend(everybody.get_key_value(&self.identity).map(|(identity, own)| (identity.clone(), own.clone())));
        if seen != *everybody {
            return Err(format!("{} in {} has {}", self.identity, self.client.part, difference(&seen, everybody)));
        }

        let essence = |room: &lk::Room| (room.sid.clone(), room.metadata.clone(), room.num_participants);
        let own = essence(&own_room);
        let expected = (room.sid.clone(), room.metadata.clone(), everybody.len() as u32);
        if own != expected {
            return Err(format!(
                "{} in {} has the room {own:?} instead of {expected:?}",
                self.identity, self.client.part
            ));
        }

        Ok(())
    }

    /// Returns the number of tracks of other parts.
    fn check_tracks(&self, people: &[Person<'_>]) -> Result<u64, String> {
        let mut expected = BTreeMap::new();
        let mut remote_tracks = 0;
        for other in people.iter().filter(|other| other.sid != self.sid) {
            for (track, key) in other.part.published(other.sid) {
                let source = self.part.source(*key);
                let is_remote = other.client.part != self.client.part;
                if source.map_or(is_remote, |source| *source != other.host) {
                    return Err(format!(
                        "{} takes {track} from {source:?} instead of {}",
                        self.client.part, other.host
                    ));
                }

                remote_tracks += u64::from(is_remote);
                expected.insert(track.clone(), *key);
            }
        }

        match self.part.roster(self.sid).map(|roster| &roster.subscribed).filter(|it| **it != expected) {
            Some(subscribed) => {
                Err(format!("{} is subscribed to {}", self.identity, difference(subscribed, &expected)))
            }
            None => Ok(remote_tracks),
        }
    }

    fn check_messages(&self, people: &[Person<'_>]) -> Result<(), String> {
        let has = |other: &Person<'_>| self.client.session.has.get(other.sid) == Some(&other.client.session.sent);
        match people.iter().find(|other| other.sid != self.sid && !has(other)) {
            Some(other) => Err(format!("{} lacks the last message of {}", self.identity, other.identity)),
            None => Ok(()),
        }
    }
}

fn difference<T: PartialEq + std::fmt::Debug>(found: &BTreeMap<String, T>, expected: &BTreeMap<String, T>) -> String {
    let key = found.keys().chain(expected.keys()).find(|key| found.get(*key) != expected.get(*key));
    key.map(|key| format!("{key} as {:?} instead of {:?}", found.get(key), expected.get(key))).unwrap_or_default()
}
