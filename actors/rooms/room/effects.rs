//! Performs the effects of a room's core.

use crate::continuity::replication::message::ReplicaStoreMessage;
use crate::continuity::replication::replica_search::await_drop;
use crate::continuity::replication::send::send_replication;
use crate::local_rooms::{BreakoutCommand, WantedRoom};
use crate::participant::message::ParticipantMessage;
use crate::placement::message::PlacementMessage;
use crate::room::message::RoomMessage;
use crate::room::state::{Caller, RunningRoom};
use crate::room::worker_assignment;
use crate::session::{Opened, Session};
use starling_cluster::member::MemberId;
use starling_meeting::EndedTokens;
use starling_objects::Report;
use starling_placement::Input;
use starling_protocol::RoomName;
use starling_protocol::subroom::public_name;
use starling_revocation::Revocation;
use starling_room_logic::{
    AgentCommand, EgressCommand, ForwardMessage, ForwardedParticipant, HostReply, RecoveryCause, RecoveryReport,
    RequestId, RoomAnswer, RoomEffect, RoomInput, RoomReply, ToEndpoint,
};
use starling_runtime::calls::{ask, respond};
use starling_runtime::clock;
use starling_runtime::journal::{EventFacts, EventKind};
use starling_webhooks::WebhookMessage;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

impl RunningRoom {
    /// Performs all effects, and reports the numbers that participants and the node's limits need.
    pub(crate) async fn perform_effects(&mut self) {
        // Sessions that start together share a certificate: creating one for each would delay the takeover of a large room.
        let mut certificate = None;
        while let Some(effect) = self.core.poll_effect() {
            match effect {
                RoomEffect::StartSession(start) => {
                    let certificate = certificate.get_or_insert_with(|| self.context.media.new_certificate());
                    self.start_session(*start, Arc::clone(certificate)).await;
                }
                RoomEffect::Closed { is_elsewhere: false, .. } => {
                    let room = self.key();
                    self.context.webhooks.end_room(room).await;
                    self.perform(effect);
                }
                effect => self.perform(effect),
            }
        }

        self.entry.replicates.store(self.core.replicates(), Ordering::Release);
        self.entry.tracks.store(self.core.room().track_count(), Ordering::Relaxed);
        self.entry.noticing.store(self.core.room().noticing_count(), Ordering::Relaxed);
    }

    // Placement, the replica store and the receivers of broadcasts live as long as the rooms.
    fn perform(&mut self, effect: RoomEffect) {
        let context = &self.context;
        let room = self.key();
        match effect {
            RoomEffect::StartSession(_) => {}
            RoomEffect::ResumeSession { sid, websocket, resume } => self.resume_session(&sid, websocket, resume),
            RoomEffect::To { sid, message } => self.send_to(&sid, ParticipantMessage::Room(message)),
            RoomEffect::Recorded { sid, number, .. } => {
                self.send_to(&sid, ParticipantMessage::Room(Box::new(ToEndpoint::Recorded { number })));
            }
            RoomEffect::SessionEnded { sid } => {
                self.forget_checkpoint(&sid);
                self.participants.remove(&sid);
            }
            RoomEffect::SendData { peers, channel, payload } => {
                worker_assignment::send_data(context, self.worker, peers, channel, &payload)
            }
            RoomEffect::Reply { request, reply, .. } => self.reply(request, reply),
            RoomEffect::AwaitSession { sid, request, id, answer } => self.await_session(&sid, request, id, answer),
            RoomEffect::Load { participants, is_pinned } => {
                self.entry.movable.store(if is_pinned { 0 } else { participants as usize }, Ordering::Relaxed);
                let load = Input::RoomLoad { room: self.name(), participants, is_pinned };
                drop(self.placement.cast(PlacementMessage::Input(load)))
            }
            RoomEffect::Record { info, is_paused, last_epoch } => {
                context.send_to_egress(EgressCommand::Record { room, worker: self.worker, info, is_paused, last_epoch })
            }
            RoomEffect::OrderRecording { id, order } => {
                context.send_to_egress(EgressCommand::Control { id, control: order })
            }
            RoomEffect::Roster(roster) => context.send_to_egress(EgressCommand::Roster { room, roster }),
            RoomEffect::Captions(roster) => {
                context.send_to_egress(EgressCommand::Captions { room, worker: self.worker, roster })
            }
            RoomEffect::Speaking(sids) => context.send_to_egress(EgressCommand::Speakers { room, sids }),
            RoomEffect::Forward { room, participant } => self.forward(room, participant),
            RoomEffect::ToForwardingRoom { source, message } => {
                context.send_to_room(source, RoomInput::Forward(message))
            }
            RoomEffect::ToPart { to, message } => self.send_to_part(to, message),
            RoomEffect::LocateRoot { failed_host, create } => self.locate_root(failed_host, create),
            RoomEffect::HasSubrooms(has_subrooms) => drop(
                self.placement.cast(PlacementMessage::Input(Input::RoomSubrooms { room: self.name(), has_subrooms })),
            ),
            RoomEffect::TrackSources(sources) => context.backhauls.set_sources(room, sources),
            RoomEffect::Breakout(effect) => {
                drop(context.breakout_commands.send(BreakoutCommand { main: self.name(), effect }))
            }
            RoomEffect::Agent(command) => context.send_to_agents(command),
            RoomEffect::Webhook(event) => context.webhooks.queue.push(WebhookMessage::Send { room, event }),
            RoomEffect::StopWebhooks { ids } => context
                .webhooks
                .queue
                .push(WebhookMessage::Stop { room_name: public_name(&self.entry.name).into(), ids }),
            RoomEffect::KeepRecordingWebhook(event) => context.webhooks.send([*event]),
            RoomEffect::Replicate { to, message } => {
                if let Some(failure) = send_replication(context, &to, *message) {
                    self.input(RoomInput::SendFailed { to, failure });
                }
            }
            RoomEffect::TargetCaughtUp { epoch } => {
                drop(self.placement.cast(PlacementMessage::Input(Input::Synced { room: self.name(), epoch })))
            }
            RoomEffect::FreezeFailed { epoch } => {
                drop(self.placement.cast(PlacementMessage::Input(Input::FreezeFailed { room: self.name(), epoch })))
            }
            RoomEffect::ContinueRequests => self.send_to_all(|| ParticipantMessage::ContinueRequests),
            RoomEffect::KeepDeparted(room) => drop(self.replica_store.cast(ReplicaStoreMessage::KeepDeparted(room))),
            RoomEffect::TransferSessions { winner, epoch } => self.ask_target(winner, epoch),
            RoomEffect::MergeInto { winner, epoch, document } => self.yield_to(winner, epoch, document),
            RoomEffect::Departed { .. } => {
                context.send_to_egress(EgressCommand::RoomClosed { room, is_elsewhere: true })
            }
            RoomEffect::Recovered(report) => self.record_recovery(report),
            RoomEffect::EndTokens(tokens) => self.end_tokens(tokens),
            RoomEffect::Closed { is_elsewhere, report } => self.close(is_elsewhere, report),
            RoomEffect::AnswerAfterDrop { standby, answers } => self.answer_after_drop(standby, answers),
            RoomEffect::Stop => self.myself.stop(None),
        }
    }

    /// A caller whose port is dropped repeats its request. A client that timed out drops its session, which is a closed WebSocket.
    fn reply(&mut self, request: RequestId, reply: RoomReply) {
        match (self.callers.remove(&request), reply) {
            (Some(Caller::Client { reply, responses, requests, .. }), RoomReply::Session(first)) => {
                respond(reply, first.map(|first| Opened::Session(Session { first, requests, responses })));
            }
            (Some(Caller::Client { reply, .. }), RoomReply::Subroom(ticket)) => {
                respond(reply, Ok(Opened::Subroom(ticket)))
            }
            (Some(Caller::Call(port)), RoomReply::Call(reply)) => respond(port, reply),
            (Some(Caller::Done(port)), RoomReply::Done(is_done)) => respond(port, is_done),
            _ => {}
        }
    }

    fn await_session(&mut self, sid: &str, request: RequestId, id: String, answer: RoomAnswer) {
        let Some(Caller::Call(reply)) = self.callers.remove(&request) else { return };
        let actor = self.participants.get(sid).cloned();
        let myself = self.myself.clone();
        tokio::spawn(async move {
            // Without an answer the reply is dropped, and the caller repeats the call.
            if let Some(actor) = actor
                && ask(&actor, |reply| ParticipantMessage::Barrier { reply }).await.is_none()
            {
                // The change may have ended the session, and a repetition would then be answered with "not found".
                actor.wait(Some(Duration::from_millis(500))).await.ok()?;
            }
            myself.cast(RoomMessage::Applied { id, answer, reply }).ok()
        });
    }

    /// Sends a participant to another room of this node. A room on another node is requested from there.
    fn forward(&self, room: RoomName, participant: Box<ForwardedParticipant>) {
        let actor = self.context.served.get(&room).map(|actor| actor.clone());
        match actor {
            Some(actor) => {
                drop(actor.cast(RoomMessage::Input(RoomInput::Forward(ForwardMessage::Participant(participant)))))
            }
            None => drop(self.context.wanted_rooms.send(WantedRoom { room, by: self.key() })),
        }
    }

    fn record_recovery(&self, RecoveryReport { cause, epoch, returns, longest }: RecoveryReport) {
        let (action, from) = match cause {
            RecoveryCause::Takeover { from } => ("takeover", from),
            RecoveryCause::Move => ("move", None),
            RecoveryCause::Rebuild => ("rebuild", None),
        };

        let facts = EventFacts {
            room: Some(self.name()),
            from,
            to: Some(self.context.me.node_id.clone()),
            epoch: Some(epoch),
            action: Some(action.into()),
            why: Some(returns.to_string()),
            took_ms: longest.and_then(|longest| u64::try_from(longest.as_millis()).ok()),
            returns: Some(returns),
            ..EventFacts::default()
        };
        self.context.journal.record(EventKind::Recovered, facts);
    }

    fn end_tokens(&self, tokens: EndedTokens) {
        let identity = tokens.identity.unwrap_or_default();
        let revocation = Revocation { identity, ..Revocation::of_meeting(&self.entry.name, tokens.until_ms) };
        // The tokens may be much older than the end, and have been refreshed since.
        let revocation = revocation.kept_from(clock::calendar().unix_ms / 1_000);

        let revocations = Arc::clone(&self.context.revocations);
        tokio::spawn(async move { revocations.revoke(vec![revocation]).await });
    }

    /// The actor ends after the messages that have arrived so far.
    fn close(&self, is_elsewhere: bool, report: Option<Report>) {
        let context = &self.context;
        let room = self.key();
        context.rooms.remove(&room);
        if let Some(report) = report {
            context.objects.write_report(report);
        }

        context.send_to_egress(EgressCommand::RoomClosed { room, is_elsewhere });
        context.send_to_agents(AgentCommand::RoomClosed { room });
        let _ = self.myself.drain();
    }

    fn answer_after_drop(&mut self, standby: Option<MemberId>, answers: Vec<(RequestId, RoomAnswer)>) {
        let answers: Vec<_> =
            answers.into_iter().map(|(request, answer)| (self.callers.remove(&request), answer)).collect();
        let context = Arc::clone(&self.context);
        let room = self.name();
        tokio::spawn(async move {
            if let Some(standby) = standby {
                await_drop(&context, &standby, &room).await;
            }
            for (caller, answer) in answers {
                if let Some(Caller::Call(reply)) = caller {
                    respond(reply, HostReply::Answered(answer));
                }
            }
        });
    }
}
