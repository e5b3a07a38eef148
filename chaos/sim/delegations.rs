//! Calls about participants of a large room, which its root delegates to their subrooms: the work of `actors/node/subrooms.rs`.

use crate::actors::message_to_all;
use crate::applications::Application;
use crate::client::identity;
use crate::event::Event;
use crate::world::World;
use rand::RngExt;
use starling_protocol::RoomName;
use starling_room_logic::{CallRefusal, CallRoute, HostReply, RoomAnswer, RoomCall};

impl World {
    /// A random call of an application to a room that may have subrooms.
    pub(crate) fn call_for_large_room(&mut self, room: &RoomName, number: u64) -> RoomCall {
        let client = self.random.random_range(0..self.clients.len());
        let identity = identity(client);
        let is_there = self.clients[client].room == *room;
        match self.random.random_range(0..40) {
            0 if is_there && self.now < self.plan.faults_ms => {
                self.clients[client].removals_due += 1;
                RoomCall::Disconnect { identity }
            }
            0..16 if is_there => RoomCall::Participant { identity },
            0..24 => RoomCall::Room,
            _ => message_to_all(number),
        }
    }

    /// The root's host passes an application's attempt on to a subroom, as a call of its own.
    pub(crate) fn delegate(&mut self, node: usize, application: usize, request: u64, subroom: RoomName) {
        let Some(outer) = &self.applications[application].call else { return };
        let Some(attempt) = &outer.attempt else { return };
        let call = outer.call.clone();
        let route = CallRoute::delegated(attempt, &outer.call, self.instant());
        self.report.subrooms.delegations += 1;

        let is_free = |it: &Application| it.delegated_for.is_some() && it.call.is_none();
        let delegate = self.applications.iter().position(is_free).unwrap_or_else(|| {
            self.schedule(self.now, Event::ApplicationTick { application: self.applications.len() });
            self.applications.push(Application::default());
            self.applications.len() - 1
        });
        self.applications[delegate] = Application { room: subroom, delegated_for: Some(request), ..Default::default() };
        self.begin_call(delegate, node, 0, call, route);
    }

    /// Answers the attempt for which a call went to a subroom.
    pub(crate) fn end_delegation(&mut self, node: usize, request: u64, answer: Option<RoomAnswer>) {
        let reply = match answer {
            Some(RoomAnswer::Nothing) => HostReply::Answered(RoomAnswer::Refused(CallRefusal::NoParticipant)),
            Some(answer) => HostReply::Answered(answer),
            None => HostReply::Interrupted,
        };
        self.send_call_reply(node, request, reply);
    }
}
