//! Requests of simulated clients in their rooms.

use crate::actors::RoomRequest;
use crate::client::{ClientSession, PendingRequest, Stage, client_of, identity};
use crate::event::Event;
use crate::node::Retired;
use crate::payload::Payload;
use crate::world::World;
use rand::RngExt;
use starling_protocol::RoomName;
use starling_protocol::subroom::is_subroom;
use starling_room_logic::{JoinError, Surroundings};

/// A client sends a request at one in this many checks of its connection.
const REQUEST_ONE_IN: u32 = 12;
/// Tracks that a client publishes.
const TRACKS_MAX: usize = 3;
/// A request without a response is dropped after this, milliseconds.
const REQUEST_MS: u64 = 3_000;
/// One in this many joins of a room with subrooms finds its node full.
const FULL_ONE_IN: u32 = 20;

impl World {
    /// Whether the client's session is at this node, from both sides.
    pub(crate) fn is_connected_to(&self, client: usize, node: usize) -> bool {
        let there = matches!(&self.clients[client].stage, Stage::Connected { host, .. } if *host == node);
        there && self.connected_node(client) == Some(node)
    }

    /// Joins or resumes at the host that admitted the client.
    pub(crate) fn request_session(&mut self, client: usize, host: usize, number: u64) {
        let one = &self.clients[client];
        let identity = identity(client);
        let routing = Box::new(one.routing.clone());
        let request = match one.session.sid.clone() {
            Some(sid) => RoomRequest::Resume { identity, sid, tracks: one.session.tracks.clone(), routing, number },
            None => RoomRequest::Join { identity, routing, number },
        };
        let signal_node = one.signal_node;
        let boot = self.nodes[host].boot;

        let room = one.part.clone();
        if !self.relay(signal_node, host, boot, Payload::Request { room, request }) {
            self.refuse_client(client, number);
        }
    }

    /// A client's request arrives at the room's node.
    pub(crate) fn receive_request(&mut self, node: usize, room: &RoomName, mut request: RoomRequest) {
        if self.nodes[node].rooms.contains_key(room) {
            self.add_surroundings(node, &mut request);
            if let RoomRequest::Open { sid, has: Some(has), .. } = &request {
                self.note_report(sid, has, !self.nodes[node].rooms[room].core.hosted().is_serving());
            }
            self.with_room(node, room, |core, now| core.request(request, now));
            return;
        }

        match request {
            RoomRequest::Join { number, .. } | RoomRequest::Resume { number, .. } => {
                self.refuse_client(client_of(number), number)
            }
            RoomRequest::SendMessage { sid, sequence } => {
                let of_it =
                    |(_, retired): &(&u64, &Retired)| retired.room == *room && retired.actor.core.has_session(&sid);
                let number = self.nodes[node].retired.iter().find(of_it).map(|(number, _)| *number);
                if let Some(number) = number {
                    let request = RoomRequest::SendMessage { sid: sid.clone(), sequence };
                    self.with_retired(node, number, |core, now| core.request(request, now));
                }
            }
            _ => {}
        }
    }

    /// The host describes its node and the cluster for a join. Now and then the node is full.
    fn add_surroundings(&mut self, node: usize, request: &mut RoomRequest) {
        if let RoomRequest::Join { routing, number, .. } = request
            && self.has_subrooms()
        {
            let is_full = !self.healed && self.random.random_ratio(1, FULL_ONE_IN);
            let full = is_full.then(|| JoinError::NodeFull { what: "participants".into(), limit: 1 });
            let signal_node = &self.nodes[self.clients[client_of(*number)].signal_node].node_id;
            routing.surroundings = Surroundings::of(&self.view(node), signal_node, full);
        }
    }

    /// The session is lost: the client has to join again.
    pub(crate) fn reset_session(&mut self, client: usize) {
        let room = self.clients[client].session.part.clone();
        if let Some(sid) = self.clients[client].session.sid.take() {
            self.drop_session_facts(&room, &sid);
        }
        self.clients[client].session = ClientSession::default();
    }

    /// The transports connect a moment later. The client then repeats the messages that the room has not received.
    pub(crate) fn open_data_channel(&mut self, client: usize, host: usize, last: Option<u32>) {
        let session = &self.clients[client].session;
        let Some(sid) = session.sid.clone() else { return };
        let has = last.map(|_| session.has.iter().map(|(sender, last)| (sender.clone(), *last)).collect());
        let is_new = session.channels.is_none();
        let repeated: Vec<u32> = last.map(|last| (last + 1..=session.sent).collect()).unwrap_or_default();
        let boot = self.nodes[host].boot;
        let room = self.clients[client].part.clone();
        let at = self.now + self.random.random_range(30..80);
        let messages = repeated.into_iter().map(|sequence| RoomRequest::SendMessage { sid: sid.clone(), sequence });

        self.schedule(at, Event::DataChannelOpen { client, host: self.nodes[host].member() });
        for request in std::iter::once(RoomRequest::Open { sid: sid.clone(), has, is_new }).chain(messages) {
            let payload = Payload::Request { room: room.clone(), request };
            self.schedule(at, Event::Local { node: host, boot, payload });
        }
        self.clients[client].open_at = at;
    }

    /// Each client sends a last message, and nothing changes from then on.
    pub(crate) fn send_last_messages(&mut self) {
        self.is_quiet = true;
        for client in 0..self.clients.len() {
            if let Some((host, sid)) = self.connected_node(client).zip(self.clients[client].session.sid.clone()) {
                self.send_message(client, host, sid);
            }
        }
    }

    fn send_message(&mut self, client: usize, host: usize, sid: String) {
        self.clients[client].session.sent += 1;
        self.owe_message(client, &sid);
        let one = &self.clients[client];
        let request = RoomRequest::SendMessage { sid, sequence: one.session.sent };
        let payload = Payload::Request { room: one.part.clone(), request };
        self.schedule(self.now + 2, Event::Local { node: host, boot: self.nodes[host].boot, payload });
    }

    /// A connected client sends a random request now and then.
    pub(crate) fn maybe_send_request(&mut self, client: usize, host: usize) {
        if self.is_quiet || self.now <= self.clients[client].open_at || !self.random.random_ratio(1, REQUEST_ONE_IN) {
            return;
        }

        let now = self.now;
        self.clients[client].session.pending.retain(|_, (at, _)| now < *at + REQUEST_MS);
        let Some(sid) = self.clients[client].session.sid.clone() else { return };

        // A client has one request at a time, and only one client per room changes the room's metadata. Hence requests
        // complete in order, and the greatest number is the latest change.
        let is_free = self.clients[client].session.pending.is_empty();
        let changes_room = is_free && client < self.plan.rooms && !is_subroom(&self.clients[client].part);
        let kind = self.random.random_range(0..8);
        let number = self.next_request(client);
        self.numbered += 1;

        let counted = self.numbered;
        let session = &mut self.clients[client].session;
        session.numbered += 1;

        let (request, pending) = match kind {
            0 if is_free && session.tracks.len() < TRACKS_MAX => {
                let track = format!("TR_AM{client:04}n{counted:08}");
                (RoomRequest::Publish { sid, track, number }, PendingRequest::Publish)
            }
            1 | 2 if is_free => {
                let request = RoomRequest::SetMetadata { identity: identity(client), metadata: counted, number };
                (request, PendingRequest::SetMetadata(counted))
            }
            3 if changes_room => {
                (RoomRequest::SetRoomMetadata { metadata: counted, number }, PendingRequest::SetRoomMetadata(counted))
            }
            _ => return self.send_message(client, host, sid),
        };
        session.pending.insert(number, (now, pending));

        let signal_node = self.clients[client].signal_node;
        let boot = self.nodes[host].boot;
        let room = self.clients[client].part.clone();
        self.relay(signal_node, host, boot, Payload::Request { room, request });
    }
}
