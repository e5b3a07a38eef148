//! Responses of rooms to their clients, forwarded by the signal node.

use crate::actors::{Answer, Fact};
use crate::client::{Client, ClientSession, PendingRequest, Stage, client_of};
use crate::client_connection::REST_MS;
use crate::delivery::HELD_MS;
use crate::event::{Event, Response};
use crate::retired_rooms::MERGE_CALLS;
use crate::world::{Acknowledged, World};
use rand::RngExt;
use starling_protocol::RoomName;

impl World {
    /// Sends a room's response to its client.
    pub(crate) fn send_response(
        &mut self,
        node: usize,
        room: &RoomName,
        number: u64,
        answer: Answer,
        is_acknowledged: bool,
    ) {
        debug_assert!(number < MERGE_CALLS, "the number of a client's request");
        let standby = self.nodes[node].rooms.get(room).and_then(|actor| actor.core.hosted().standby()).cloned();
        let at = self.now + self.random.random_range(1..6);
        let boot = self.nodes[node].boot;
        let replica_store = if is_acknowledged { standby } else { None };
        self.schedule(
            at,
            Event::Response(Response { host: node, boot, room: room.to_owned(), number, answer, replica_store }),
        );
    }

    /// Delivers the response unless the host has crashed. During a partition TCP holds it for a client that waits for
    /// admission.
    pub(crate) fn receive_response(&mut self, response: Response) {
        let Response { host, boot, number, .. } = response;
        if !self.nodes[host].up || self.nodes[host].boot != boot {
            return;
        }

        let client = client_of(number);
        let signal_node = self.clients[client].signal_node;
        let is_reachable =
            self.client_reaches(client, signal_node) && (signal_node == host || self.reaches(host, signal_node));

        let waits = matches!(&self.clients[client].stage,
            Stage::Attaching { request, host: at, .. } if *request == number && *at == host);
        if waits && !is_reachable && self.nodes[signal_node].up {
            self.schedule(self.now + HELD_MS, Event::Response(response));
            return;
        }

        let room = response.room;
        // The host sent the response just before it retired the room.
        let is_exempt = !self.nodes[host].rooms.contains_key(&room) && self.was_contested(&room);
        let is_acknowledged = response.replica_store.is_some();
        if waits {
            self.trace(format_args!("client-{client} receives {:?} from {room} at node {host}", response.answer));
        }

        // The standby may have crashed since.
        let lost_at =
            response.replica_store.filter(|replica_store| self.node_of(replica_store).is_none()).map(|_| self.now);

        // A session is rebuilt even if its client misses this answer.
        if let Answer::Resumed { sid, is_rebuilt: true, .. } = &response.answer
            && self.clients[client].session.sid.as_ref() == Some(sid)
        {
            self.clients[client].session.joined_at = self.now;
        }

        let facts = match response.answer {
            Answer::Joined { sid } if waits && is_reachable => self.joined(client, host, sid),
            Answer::Resumed { sid, last_sequence, is_rebuilt } if waits && is_reachable => {
                self.resumed(client, host, sid, last_sequence, is_rebuilt)
            }
            Answer::Subroom(ticket) if waits && is_reachable => return self.follow_ticket(client, ticket),
            Answer::Full if waits && is_reachable => return self.return_to_root(client),
            Answer::Unavailable if waits && is_reachable => return self.pause_client(client, REST_MS),
            Answer::Refused if waits && is_reachable => {
                self.judge_refused(client, host);
                self.reset_session(client);
                self.refuse_client(client, number);
                Vec::new()
            }
            Answer::Joined { sid } | Answer::Resumed { sid, .. } => {
                self.abandon(client, host, &room, &sid);
                Vec::new()
            }
            Answer::Published { track } if is_reachable => {
                self.published(client, host, number, track).into_iter().collect()
            }
            Answer::Done if is_reachable => self.done(client, &room, number).into_iter().collect(),
            _ => Vec::new(),
        };

        for fact in facts {
            self.record_acknowledged(Acknowledged { room: room.clone(), fact, is_acknowledged, is_exempt, lost_at });
        }
    }

    fn joined(&mut self, client: usize, host: usize, sid: String) -> Vec<Fact> {
        let one = &mut self.clients[client];
        one.session = ClientSession {
            sid: Some(sid.clone()),
            part: one.part.clone(),
            joined_at: self.now,
            ..ClientSession::default()
        };

        if !self.connect_client(client, host, sid.clone()) {
            return Vec::new();
        }
        self.open_data_channel(client, host, None);
        vec![Fact::Session { sid }]
    }

    fn resumed(&mut self, client: usize, host: usize, sid: String, sequence: u32, is_rebuilt: bool) -> Vec<Fact> {
        self.report.resumed += 1;
        self.report.rebuilt += u64::from(is_rebuilt);
        if is_rebuilt || self.clients[client].part != self.clients[client].session.part {
            // A rebuilt session has the metadata of its token, and has lost all later changes. A subroom may still have the original.
            let room = self.clients[client].session.part.clone();
            self.drop_session_facts(&room, &sid);
            self.clients[client].session.joined_at = self.now;
        }

        let member = self.nodes[host].member();
        let Client { session, part, .. } = &mut self.clients[client];
        session.part.clone_from(part);
        if session.channels.take_if(|channels| *channels != member).is_some() {
            session.in_transit.clear();
        }

        if !self.connect_client(client, host, sid.clone()) {
            return Vec::new();
        }
        self.open_data_channel(client, host, Some(sequence));
        vec![Fact::Session { sid: sid.clone() }, Fact::Received { sid, sequence }]
    }

    /// Removes a session whose client no longer waits for it: the client's WebSocket has closed.
    fn abandon(&mut self, client: usize, host: usize, room: &RoomName, sid: &str) {
        let is_used = self.is_connected_to(client, host) && self.clients[client].part == *room;
        if !is_used || self.clients[client].session.sid.as_deref() != Some(sid) {
            self.report_client_lost(host, room, sid);
        }
    }

    fn published(&mut self, client: usize, host: usize, number: u64, track: String) -> Option<Fact> {
        let Some((_, PendingRequest::Publish)) = self.clients[client].session.pending.remove(&number) else {
            return None;
        };
        let sid = self.clients[client].session.sid.clone()?;
        if !self.is_connected_to(client, host) {
            return None;
        }
        self.clients[client].session.tracks.push(track.clone());
        Some(Fact::Track { sid, track })
    }

    fn done(&mut self, client: usize, room: &RoomName, number: u64) -> Option<Fact> {
        let session = &mut self.clients[client].session;
        match session.pending.remove(&number)? {
            // The session was rebuilt in another part meanwhile.
            (_, PendingRequest::SetMetadata(_)) if session.part != *room => None,
            (_, PendingRequest::SetMetadata(number)) => {
                Some(Fact::ParticipantMetadata { sid: session.sid.clone()?, number })
            }
            (_, PendingRequest::SetRoomMetadata(number)) => Some(Fact::RoomMetadata { number }),
            (_, PendingRequest::Publish) => None,
        }
    }
}
