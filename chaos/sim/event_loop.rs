//! The event loop: runs scheduled events in order and passes inputs to the placement cores.

use crate::client::Stage;
use crate::event::Due;
use crate::event::Event;
use crate::payload::Payload;
use crate::violation::Violation;
use crate::world::World;
use starling_placement::Input;
use std::time::Duration;

impl World {
    pub(crate) fn run_until(&mut self, end: u64) -> Result<(), Violation> {
        while self.due.peek().is_some_and(|due| due.at <= end) {
            let Some(Due { at, event, .. }) = self.due.pop() else { break };
            self.now = at;
            self.handle_event(*event);
            if let Some(violation) = self.violation.take() {
                return Err(violation);
            }
        }

        self.now = end;
        Ok(())
    }

    pub(crate) fn schedule(&mut self, at: u64, event: Event) {
        self.scheduled += 1;
        self.due.push(Due { at: at.max(self.now), number: self.scheduled, event: Box::new(event) });
    }

    pub(crate) fn handle_event(&mut self, event: Event) {
        match event {
            Event::Deliver { from, to, boot, generation, payload } => self.deliver(from, to, boot, generation, payload),
            Event::Release { from, to } => self.release(from, to),
            Event::Local { node, boot, payload } => {
                let again = |payload| Event::Local { node, boot, payload };
                if let Some(payload) = self.hold_if_paused(node, boot, again, payload) {
                    self.handle_payload(node, payload);
                }
            }
            Event::RoomTimer { node, boot, room } => self.room_timer(node, boot, room),
            Event::RetiredRoomTimer { node, boot, number } => self.retired_room_timer(node, boot, number),
            Event::ReplicaStoreTimer { node, boot } => self.replica_store_timer(node, boot),
            Event::DataChannelOpen { client, host } => {
                if matches!(&self.clients[client].stage, Stage::Connected { member, .. } if *member == host) {
                    self.clients[client].session.channels = Some(host);
                }
            }
            Event::Response(response) => self.receive_response(response),
            Event::Tick { node, boot } => self.tick(node, boot),
            Event::MembershipPoll { node, boot } => self.poll(node, boot),
            Event::DetectLostClients { node, boot } => self.detect_lost_clients(node, boot),
            Event::Lost { node, boot, member } => {
                let again = |payload| Event::Local { node, boot, payload };
                let payload = Payload::Input(Input::LinkLost(member));
                if let Some(payload) = self.hold_if_paused(node, boot, again, payload) {
                    self.handle_payload(node, payload);
                }
            }
            Event::MediaTick { node, boot } => self.media_tick(node, boot),
            Event::ClientLeaves { client } => self.begin_absence(client),
            Event::Boot { node } => self.boot(node),
            Event::ClientTick { client } => self.client_tick(client),
            Event::ApplicationTick { application } => self.application_tick(application),
            Event::ClientRedirected { client, room, host, winner, epoch } => {
                let there = matches!(self.clients[client].stage, Stage::Connected { host: at, .. } if at == host);
                if there && self.clients[client].part == room {
                    self.redirect_client(client, winner, epoch);
                }
            }
            Event::Resume { node } => self.resume(node),
            Event::Fault { number } => self.with_own_random(number, Self::fault),
            Event::ClientVanishes { client } => self.remove_client(client),
            Event::ExtraFault if self.healed => {}
            Event::ExtraFault => self.fault(),
            Event::Crash { node } => self.crash(node),
            Event::MigrationFault { hit, other, kind } => self.apply_migration_fault(&hit, &other, kind),
            Event::JudgeAborted { source, boot, room, ends, since } => {
                self.judge_aborted(source, boot, room, ends, since);
            }
            Event::Move { number } => self.with_own_random(number, Self::move_random_room),
            Event::Heartbeats { node, boot } => self.heartbeat_step(node, boot),
            Event::OutOfService { node } => self.nodes[node].draining |= self.now < self.network.private_until[node],
            Event::Jobs(service) => self.step_jobs(service),
            Event::HealPartition => self.heal_partition(),
            Event::EndDrain { node } => self.nodes[node].draining = false,
        }
    }

    /// Whether the node is paused, or still has to handle what arrived during a pause.
    pub(crate) fn is_held(&self, node: usize) -> bool {
        self.nodes[node].paused_until > self.now || !self.nodes[node].held.is_empty()
    }

    /// Ends a pause. What arrived during the pause is handled in order, before anything later.
    pub(crate) fn resume(&mut self, node: usize) {
        if self.nodes[node].paused_until > self.now {
            return;
        }
        self.nodes[node].resumed_at = self.now;
        for event in std::mem::take(&mut self.nodes[node].held) {
            self.handle_event(event);
        }
    }

    pub(crate) fn tick(&mut self, node: usize, boot: u64) {
        if self.nodes[node].boot != boot || !self.nodes[node].up {
            return;
        }
        if self.is_held(node) {
            self.nodes[node].held.push(Event::Tick { node, boot });
            return;
        }

        if self.nodes[node].tick_at.is_some_and(|at| at <= self.now) {
            self.nodes[node].tick_at = None;
            self.input(node, Input::Tick);
        }
    }

    /// Passes an input to a node's placement core and performs the effects.
    pub(crate) fn input(&mut self, node: usize, input: Input) {
        self.drop_refused_replica(node, &input);
        self.accept_stale_epoch(node, &input);
        if let Input::View(view) = &input {
            self.distribute_view(node, view);
            self.show_view_to_jobs(node, view);
        }
        if !matches!(input, Input::Tick | Input::View(_)) {
            self.trace(format_args!("node {node} <- {input:?}"));
        }

        let now = self.start + Duration::from_millis(self.now);
        let mut effects = Vec::new();
        let Some(core) = self.nodes[node].core.as_mut() else { return };

        core.handle(input, now, &mut effects);
        let deadline = core.next_deadline();
        if let Some(deadline) = deadline {
            let late = deadline.saturating_duration_since(self.start);
            let at = u64::try_from(late.as_millis()).unwrap_or(u64::MAX).max(self.now + 1);
            if self.nodes[node].tick_at.is_none_or(|known| at < known) {
                self.nodes[node].tick_at = Some(at);
                let boot = self.nodes[node].boot;
                self.schedule(at, Event::Tick { node, boot });
            }
        }

        for effect in effects {
            self.perform(node, effect);
        }
    }

    /// Hosts detect clients that have disconnected.
    pub(crate) fn detect_lost_clients(&mut self, node: usize, boot: u64) {
        if !self.nodes[node].up || self.nodes[node].boot != boot {
            return;
        }

        self.schedule(self.now + 500, Event::DetectLostClients { node, boot });
        if !self.nodes[node].runs(self.now) {
            return;
        }

        let clients = &self.clients;
        let mut lost = Vec::new();
        for (room, actor) in &mut self.nodes[node].rooms {
            let gone = |client: &usize| {
                clients[*client].part != *room
                    || !matches!(clients[*client].stage, Stage::Connected { host, .. } if host == node)
            };
            let gone = actor.participants.extract_if(.., |client, _| gone(client));
            lost.extend(gone.map(|(_, sid)| (room.clone(), sid)));
        }

        for (room, sid) in lost {
            self.report_client_lost(node, &room, &sid);
        }
    }
}
