//! Connections of simulated clients: each client locates its room through any node, stays connected, follows redirects
//! and reconnects (rules 5, 6 and 8).

use crate::actors::RoomRequest;
use crate::client::{Stage, client_of};
use crate::crowded_run::PARTICIPANTS;
use crate::event::Event;
use crate::membership::SLOW;
use crate::payload::Payload;
use crate::world::World;
use rand::RngExt;
use starling_cluster_types::member::MemberId;
use starling_placement::{AttachRefusal, Epoch, Input, LocateError, Located, RoomHints};
use starling_room_logic::{Routing, Ticket};

/// Interval at which a client checks its connection, milliseconds.
pub(crate) const CHECK_MS: u64 = 100;
/// Silence after which a client abandons its connection, milliseconds: the timeout of signal pings.
pub(crate) const SILENCE_MS: u64 = 2_000;
/// Time after which a client abandons an attempt without an answer, milliseconds.
const TRY_MS: u64 = 2_500;
/// Further time in a room with subrooms, where a join may wait for an attachment, milliseconds.
const ATTACH_WAIT_MS: u64 = 1_000;
/// Pause after a refusal, milliseconds.
pub(crate) const REST_MS: u64 = 200;

impl World {
    /// Whether packets of the client reach the node.
    pub(crate) fn client_reaches(&self, client: usize, node: usize) -> bool {
        let side = self.clients[client].side;
        self.nodes[node].runs(self.now)
            && self.network.private_until[node] <= self.now
            && side.is_none_or(|side| self.network.side[node] == side)
    }

    pub(crate) fn connected_node(&self, client: usize) -> Option<usize> {
        let Stage::Connected { host, member } = &self.clients[client].stage else { return None };
        let node = &self.nodes[*host];
        if !node.up || !node.is(member) {
            return None;
        }
        let room = node.rooms.get(&self.clients[client].part)?;
        room.participants.contains_key(&client).then_some(*host)
    }

    pub(crate) fn client_tick(&mut self, client: usize) {
        let now = self.now;
        let pace = if self.plan.balanced { SLOW } else { 1 };
        self.schedule(now + CHECK_MS * pace, Event::ClientTick { client });

        match self.clients[client].stage {
            Stage::Away { until } if now >= until => self.locate_room(client),
            Stage::Locating { until, request } if now >= until => {
                let signal_node = self.clients[client].signal_node;
                self.input(signal_node, Input::Cancel { request });
                self.pause_client(client, 0);
            }
            Stage::Attaching { until, .. } if now >= until => self.leave_failed_host(client),
            Stage::Connected { host, .. } => self.check_connection(client, host),
            _ => {}
        }
    }

    /// The host does not answer: the client locates the room again and names the host as failed.
    fn leave_failed_host(&mut self, client: usize) {
        let one = &mut self.clients[client];
        if let Stage::Attaching { member, .. } | Stage::Connected { member, .. } = &one.stage {
            one.failed_hosts.insert(one.part.clone(), member.clone());
        }
        self.pause_client(client, 0);
    }

    /// A client abandons its connection if signal node, host or session have been unreachable for [`SILENCE_MS`].
    fn check_connection(&mut self, client: usize, host: usize) {
        let now = self.now;
        let signal_node = self.clients[client].signal_node;
        let relayed =
            signal_node == host || (self.client_reaches(client, signal_node) && self.reaches(signal_node, host));
        if relayed && self.client_reaches(client, host) && self.connected_node(client).is_some() {
            self.clients[client].bad_since = None;
            self.clients[client].good_at = now;
            self.maybe_send_request(client, host);
            return;
        }

        let since = *self.clients[client].bad_since.get_or_insert(now);
        if now >= since + SILENCE_MS {
            self.leave(client, host);
            self.leave_failed_host(client);
        }
    }

    pub(crate) fn pause_client(&mut self, client: usize, rest: u64) {
        self.clients[client].stage = Stage::Away { until: self.now + rest };
        if rest == 0 {
            self.locate_room(client);
        }
    }

    /// Sends a locate request through a random node that the client reaches.
    fn locate_room(&mut self, client: usize) {
        let open: Vec<usize> = (0..self.nodes.len()).filter(|node| self.client_reaches(client, *node)).collect();
        if open.is_empty() {
            self.clients[client].stage = Stage::Away { until: self.now + REST_MS };
            return;
        }

        let signal_node = open[self.random.random_range(0..open.len())];
        let one = &mut self.clients[client];
        one.signal_node = signal_node;
        one.routing = Routing::default();
        self.locate_part(client);
    }

    /// The signal node follows the root's ticket, as in `actors/node/subrooms.rs`.
    pub(crate) fn follow_ticket(&mut self, client: usize, ticket: Ticket) {
        self.report.subrooms.tickets += 1;
        self.clients[client].routing.ticket = Some(ticket);
        self.locate_part(client);
    }

    /// A node has no place for a join. If that is the host of a subroom, the root decides again.
    pub(crate) fn return_to_root(&mut self, client: usize) {
        let routing = &mut self.clients[client].routing;
        let Some(ticket) = routing.ticket.take() else { return self.pause_client(client, REST_MS) };
        routing.refused_by.push(ticket.subroom);
        self.report.subrooms.refusals += 1;
        self.locate_part(client);
    }

    /// Locates the subroom of the client's ticket, or else the root.
    fn locate_part(&mut self, client: usize) {
        self.search_part(client, None);
    }

    /// With a `lost_host`, placement starts a subroom that its directory node does not know, as in `actors/node/host_search.rs`.
    fn search_part(&mut self, client: usize, lost_host: Option<MemberId>) {
        let request = self.next_request(client);
        let one = &mut self.clients[client];
        one.part = one.routing.ticket.as_ref().map_or(&one.room, |ticket| &ticket.subroom).clone();
        one.stage = Stage::Locating { request, until: self.now + TRY_MS };

        let is_new = |ticket: &Ticket| one.session.sid.is_none() && ticket.last_host.is_none();
        let create = one.routing.ticket.as_ref().is_none_or(is_new) || lost_host.is_some();
        let room = one.part.clone();
        let signal_node = one.signal_node;
        let failed_host = lost_host.or_else(|| one.failed_hosts.get(&room).cloned());
        let max_participants = if self.plan.crowded { PARTICIPANTS } else { 0 };
        let hints = RoomHints { max_participants, ..RoomHints::default() };

        self.input(signal_node, Input::Locate { request, room, create, hints, failed_host });
    }

    /// A request number from which [`client_of`] returns the client.
    pub(crate) fn next_request(&mut self, client: usize) -> u64 {
        self.clients[client].tries += 1;
        self.clients[client].tries << 16 | client as u64
    }

    pub(crate) fn located(&mut self, signal_node: usize, request: u64, result: Result<Located, LocateError>) {
        let client = client_of(request);
        let current =
            matches!(self.clients[client].stage, Stage::Locating { request: pending, .. } if pending == request);
        if !current || self.clients[client].signal_node != signal_node {
            return;
        }

        let one = &mut self.clients[client];
        one.failed_hosts.remove(&one.part);
        let last_host = one.routing.ticket.as_ref().and_then(|ticket| ticket.last_host.clone());
        let part = one.part.clone();
        let is_join = one.session.sid.is_none();

        match result {
            Ok(Located { host, epoch }) => self.attach_client(client, &host, epoch),
            Err(LocateError::NoCapacity { .. }) if is_join => self.return_to_root(client),
            Err(LocateError::NotFound) if last_host.is_some() => self.search_part(client, last_host),
            Err(LocateError::NotFound) if self.survey(signal_node, &part).is_some_and(|it| it.is_absent(&part)) => {
                self.judge_refused(client, signal_node);
                self.reset_session(client);
                self.pause_client(client, REST_MS);
            }

            Err(_) => self.pause_client(client, REST_MS),
        }
    }

    /// The signal node forwards the request over its link to the host.
    fn attach_client(&mut self, client: usize, member: &MemberId, epoch: Epoch) {
        let Some(host) = self.nodes.iter().position(|node| node.node_id == member.node_id) else { return };
        let request = self.next_request(client);
        let until = self.now + TRY_MS + if self.has_subrooms() { ATTACH_WAIT_MS } else { 0 };
        let signal_node = self.clients[client].signal_node;
        self.clients[client].stage = Stage::Attaching { request, host, member: member.clone(), until };

        let boot = member.boot_id.number();
        self.relay(
            signal_node,
            host,
            boot,
            Payload::Input(Input::Attach { request, room: self.clients[client].part.clone(), epoch: Some(epoch) }),
        );
    }

    pub(crate) fn attached(&mut self, at: usize, request: u64, result: Result<Epoch, AttachRefusal>) {
        let client = client_of(request);
        let current = matches!(&self.clients[client].stage,
            Stage::Attaching { request: pending, host, .. } if *pending == request && *host == at);
        if !current {
            return;
        }

        match result {
            Ok(epoch) => {
                let one = &mut self.clients[client];
                let greatest = one.seen.remove(&one.part).max(Some(epoch));
                one.seen.extend(greatest.map(|epoch| (one.part.clone(), epoch)));
                self.request_session(client, at, request);
            }
            Err(AttachRefusal::Moved { winner, epoch }) => self.redirect_client(client, winner, epoch),
            Err(AttachRefusal::NotHere) => self.pause_client(client, REST_MS),
        }
    }

    /// The link failed before the request arrived. The signal node detects that and refuses the client.
    pub(crate) fn undeliverable(&mut self, payload: &Payload) {
        let (Payload::Input(Input::Attach { request, .. })
        | Payload::Request {
            request: RoomRequest::Join { number: request, .. } | RoomRequest::Resume { number: request, .. },
            ..
        }) = payload
        else {
            return;
        };
        self.refuse_client(client_of(*request), *request);
    }

    /// The client is not admitted. It locates its room again after a pause.
    pub(crate) fn refuse_client(&mut self, client: usize, request: u64) {
        let Stage::Attaching { request: pending, member, .. } = self.clients[client].stage.clone() else { return };
        if pending == request {
            let one = &mut self.clients[client];
            one.failed_hosts.insert(one.part.clone(), member);
            one.stage = Stage::Away { until: self.now + REST_MS };
        }
    }

    /// Connects the client to its room; returns whether the room still has its session.
    pub(crate) fn connect_client(&mut self, client: usize, host: usize, sid: String) -> bool {
        let now = self.now;
        let member = self.nodes[host].member();
        let room = self.clients[client].part.clone();
        let instant = self.instant();
        let Some(actor) = self.nodes[host].rooms.get_mut(&room).filter(|actor| actor.core.has_session(&sid)) else {
            self.clients[client].stage = Stage::Away { until: now + REST_MS };
            return false;
        };

        actor.core.client_connected(&sid, instant);
        actor.participants.insert(client, sid);
        let one = &mut self.clients[client];
        one.stage = Stage::Connected { host, member };
        one.bad_since = None;

        if one.joined {
            let outage = now - one.good_at;
            self.report.outages_ms.push(outage);
        }

        one.joined = true;
        one.good_at = now;
        true
    }

    /// The client disappears without a message. Its host detects that by the WebSocket.
    pub(crate) fn remove_client(&mut self, client: usize) {
        if let Stage::Connected { host, .. } = self.clients[client].stage {
            self.leave(client, host);
        }
        self.reset_session(client);
        self.clients[client].stage = Stage::Away { until: u64::MAX };
    }

    /// Rule 5: follows a redirect only to a strictly greater epoch, and otherwise locates the room again.
    pub(crate) fn redirect_client(&mut self, client: usize, winner: MemberId, epoch: Epoch) {
        if let Stage::Connected { host, .. } = self.clients[client].stage {
            self.leave(client, host);
            // A resume in a subroom needs a new ticket.
            if self.clients[client].routing.ticket.is_some() {
                return self.pause_client(client, 0);
            }
        }

        let one = &mut self.clients[client];
        if one.seen.get(&one.part).is_some_and(|seen| epoch <= *seen) {
            self.pause_client(client, REST_MS);
            return;
        }
        one.seen.insert(one.part.clone(), epoch.clone());
        self.attach_client(client, &winner, epoch);
    }

    /// The host detects that the client has left: here at once if it runs.
    pub(crate) fn leave(&mut self, client: usize, host: usize) {
        // A paused host detects it when it runs again.
        if !self.nodes[host].runs(self.now) {
            return;
        }
        let room = self.clients[client].part.clone();
        let Some(actor) = self.nodes[host].rooms.get_mut(&room) else { return };
        if let Some(sid) = actor.participants.remove(&client) {
            self.report_client_lost(host, &room, &sid);
        }
    }
}
