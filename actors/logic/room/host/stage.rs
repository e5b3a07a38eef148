//! The stages of a room that leaves this node: frozen, leaving, gone. They are steps 3, 4 and 10 of a migration
//! (`actors/rooms/continuity/migration`). A host that loses a conflict starts at step 4.

use crate::calls::wire::HostReply;
use crate::client::WebSocket;
use crate::continuity::replicas::DepartedRoom;
use crate::continuity::wire::{CHANNELS, LateMessage, Message, channel_number};
use crate::effect::{RoomEffect, RoomReply};
use crate::host::HostedRoom;
use crate::input::RoomInput;
use crate::subrooms::wire::SubroomEvent;
use starling_cluster_types::member::MemberId;
use starling_placement::Epoch;
use starling_placement::limits::FREEZE_TIMEOUT;
use starling_protocol::livekit::DisconnectReason;
use std::collections::{BTreeSet, VecDeque};
use std::time::{Duration, Instant};

/// Cancelled migrations whose freeze may still arrive.
const CANCELLED_MAX: usize = 16;

/// Time for which a source forwards media after its room has left, for clients that have not resumed at the target yet.
pub(super) const LINGER: Duration = Duration::from_secs(10);
/// Inputs that wait for a migrating room. Beyond the limit, a frozen room thaws and stays here, and a room that has
/// left already has its clients resume.
pub(super) const QUEUED_INPUTS_MAX: usize = 4_096;
/// Data messages in one message between nodes. Further ones go into the next.
const LATE_MESSAGES_MAX: usize = 64;

/// Progress of a room that leaves this node.
#[derive(Debug)]
pub(super) enum Stage {
    Serving,
    /// The room queues inputs that would change it. `until` is `None` once placement was sent the result.
    Frozen {
        epoch: Epoch,
        until: Option<Instant>,
        target_caught_up: bool,
        queued: VecDeque<RoomInput>,
    },
    /// `winner` is the host. The source transfers sessions, or after a conflict waits for the merge.
    Leaving {
        winner: MemberId,
        epoch: Epoch,
        is_exporting: bool,
        /// Otherwise this host has lost a conflict, and passes data messages on at once.
        is_migration: bool,
        queued: VecDeque<RoomInput>,
    },
    /// All participants were sent to `winner`. Media is still forwarded for clients that have not left; `until` is `None` afterwards.
    Gone {
        winner: MemberId,
        epoch: Epoch,
        until: Option<Instant>,
    },
}

impl Stage {
    pub(super) fn deadline(&self) -> Option<Instant> {
        match self {
            Self::Frozen { until, .. } | Self::Gone { until, .. } => *until,
            Self::Serving | Self::Leaving { .. } => None,
        }
    }

    /// Whether another node is the host.
    pub(super) fn has_left(&self) -> bool {
        matches!(self, Self::Leaving { .. } | Self::Gone { .. })
    }

    pub(super) fn name(&self) -> &'static str {
        match self {
            Self::Serving => "serving",
            Self::Frozen { .. } => "frozen",
            Self::Leaving { .. } => "leaving",
            Self::Gone { .. } => "gone",
        }
    }
}

impl HostedRoom {
    /// Whether the room handles all inputs.
    #[must_use]
    pub fn is_serving(&self) -> bool {
        matches!(self.stage, Stage::Serving)
    }

    /// Whether the room waits for the decision about its migration.
    #[must_use]
    pub fn is_frozen(&self) -> bool {
        matches!(self.stage, Stage::Frozen { .. })
    }

    /// The new host and its epoch, while the sessions are on their way there.
    #[must_use]
    pub fn leaving_for(&self) -> Option<(MemberId, Epoch)> {
        if let Stage::Leaving { winner, epoch, .. } = &self.stage {
            Some((winner.clone(), epoch.clone()))
        } else {
            None
        }
    }

    /// Number of inputs that wait for the end of a migration.
    #[must_use]
    pub fn queued_inputs(&self) -> usize {
        if let Stage::Frozen { queued, .. } | Stage::Leaving { queued, .. } = &self.stage { queued.len() } else { 0 }
    }

    /// The queued data messages of a leaving room, which travel with its sessions.
    #[must_use]
    pub fn late_data(&self) -> Vec<LateMessage> {
        let Stage::Leaving { queued, .. } = &self.stage else { return Vec::new() };
        queued.iter().filter_map(late_message).collect()
    }

    /// Removes these messages from the queue.
    pub fn take_late_data(&mut self) -> Vec<LateMessage> {
        let late = self.late_data();
        if let Stage::Leaving { queued, .. } = &mut self.stage {
            queued.retain(|input| !matches!(input, RoomInput::Data { .. }));
        }
        late
    }

    /// Queues, refuses or forwards the inputs that a leaving room does not handle. Returns an input that is to be handled now.
    pub(super) fn hold_back(&mut self, input: RoomInput) -> Option<RoomInput> {
        use RoomInput as I;

        let is_for_old_host = matches!(input, I::From { .. } | I::RecordingWebhook(_));
        let is_for_new_host = matches!(
            input,
            I::Join { .. }
                | I::Data { .. }
                | I::Call { .. }
                | I::Applied { .. }
                | I::Forward(_)
                | I::Subroom(_)
                | I::Agent(_)
                | I::Caption(_)
                | I::AcceptJob { .. }
                | I::Merge { .. }
                | I::Close { .. }
                | I::ResumeElsewhere { .. }
                | I::LeftElsewhere { .. }
        );

        match &mut self.stage {
            Stage::Leaving { is_migration: false, .. } if matches!(input, I::Data { .. }) => self.pass_on(input),
            Stage::Frozen { queued, .. } | Stage::Leaving { queued, .. } if is_for_old_host || is_for_new_host => {
                queued.push_back(input)
            }
            Stage::Gone { .. } if is_for_new_host || matches!(input, I::Speakers(_)) => self.pass_on(input),
            _ => return Some(input),
        }

        None
    }

    /// Forwards data to the new host. Clients and callers repeat their requests there.
    fn pass_on(&mut self, input: RoomInput) {
        match input {
            RoomInput::Data { .. } => self.send_late(late_message(&input).as_slice()),
            RoomInput::LeftElsewhere { sid } => self.pass_on_departure(&sid),
            RoomInput::Call { request, .. } => self.reply(request, RoomReply::Call(HostReply::NotHere)),
            RoomInput::Subroom(SubroomEvent::Message { from, message }) => self.room.refuse(from, &message),
            RoomInput::Join { websocket: WebSocket { number: request, .. }, .. }
            | RoomInput::Applied { request, .. }
            | RoomInput::AcceptJob { request, .. }
            | RoomInput::Merge { request, .. } => self.reply(request, RoomReply::Dropped),
            _ => {}
        }
    }

    /// Step 3: stops all changes and sends the last version to the target.
    pub(super) fn freeze(&mut self, to: &MemberId, epoch: Epoch, now: Instant) {
        // The thaw can overtake the freeze while participants pause, and no second one follows.
        if self.cancelled.contains(&epoch) {
            if self.is_serving() {
                self.emit(RoomEffect::ContinueRequests);
            }
            return self.emit(RoomEffect::FreezeFailed { epoch });
        }

        // Data messages that wait for an earlier one belong into that version, unless a former host may still pass that one on.
        self.room.flush_reorder_buffers(now);
        self.room.flush_audience(now);
        self.finish_input(now);
        if !self.is_serving() || !self.replicator.begin_migration(to) {
            return self.emit(RoomEffect::FreezeFailed { epoch });
        }

        self.room.stop_webhooks();
        let round_trip = self.view.as_ref().map_or(Duration::ZERO, |view| view.round_trip(to));
        self.stage = Stage::Frozen {
            epoch,
            until: Some(now + FREEZE_TIMEOUT + round_trip),
            target_caught_up: false,
            queued: self.room.take_reordered(),
        };
    }

    pub(super) fn target_caught_up(&mut self) {
        if let Stage::Frozen { epoch, until, target_caught_up, .. } = &mut self.stage
            && until.take().is_some()
        {
            *target_caught_up = true;
            let epoch = epoch.clone();
            self.emit(RoomEffect::TargetCaughtUp { epoch });
        }
    }

    pub(super) fn check_freeze_timeout(&mut self, now: Instant) {
        if let Stage::Frozen { epoch, until, .. } = &mut self.stage
            && until.take_if(|until| *until <= now).is_some()
        {
            let epoch = epoch.clone();
            self.replicator.end_migration();
            self.emit(RoomEffect::FreezeFailed { epoch });
        }
    }

    /// The room stays here. Returns the queued inputs. Sessions may be paused even if the room was never frozen.
    pub(super) fn thaw(&mut self, epoch: &Epoch) -> VecDeque<RoomInput> {
        self.emit(RoomEffect::ContinueRequests);
        self.cancelled.truncate(CANCELLED_MAX - 1);
        self.cancelled.push_front(epoch.clone());

        let Stage::Frozen { epoch: frozen, queued, .. } = &mut self.stage else { return VecDeque::new() };
        if frozen != epoch {
            return VecDeque::new();
        }

        let queued = std::mem::take(queued);
        self.stage = Stage::Serving;
        self.replicator.end_migration();
        self.room.resend_webhooks();
        queued
    }

    /// Step 4: `winner` serves the room. If it has the last version, the sessions migrate. Otherwise, after a conflict, it
    /// merges this host's document first.
    pub(super) fn served_elsewhere(&mut self, winner: MemberId, epoch: Epoch) {
        let (target_has_all, queued) = match &mut self.stage {
            Stage::Frozen { epoch: frozen, target_caught_up, queued, .. } => {
                (*frozen == epoch && *target_caught_up, std::mem::take(queued))
            }
            // Messages that wait for an earlier one are in no document, so they follow as late data.
            Stage::Serving => (false, self.room.take_reordered()),
            Stage::Leaving { .. } | Stage::Gone { .. } => return,
        };

        self.replicator.end_migration();
        self.room.stop_webhooks();
        self.stage = Stage::Leaving {
            winner: winner.clone(),
            epoch: epoch.clone(),
            is_exporting: false,
            is_migration: target_has_all,
            queued,
        };

        let room = self.room.name().to_owned();
        let document = self.room.document();
        let departed =
            DepartedRoom { room, winner: winner.clone(), epoch: epoch.clone(), document, is_migrated: target_has_all };
        let next = match target_has_all {
            true => RoomEffect::TransferSessions { winner, epoch },
            false => RoomEffect::MergeInto { winner, epoch, document: Box::new(departed.document.clone()) },
        };
        self.emit(RoomEffect::KeepDeparted(Box::new(departed)));
        self.emit(next);

        // The winner holds back their senders' later messages, but not for long.
        if !target_has_all {
            let late = self.take_late_data();
            self.send_late(&late);
        }
    }

    pub(super) fn begin_export(&mut self) {
        if let Stage::Leaving { is_exporting, .. } = &mut self.stage {
            *is_exporting = true;
        }
    }

    /// Step 10: sends `Leave{RESUME}` to all clients, except those of `transferred` sessions, which are notified already. Returns the
    /// queued inputs, which are handled as those that arrive from here on.
    pub(super) fn depart(&mut self, transferred: &BTreeSet<String>, now: Instant) -> VecDeque<RoomInput> {
        let Some((winner, epoch)) = self.leaving_for() else { return VecDeque::new() };
        let late = self.take_late_data();
        let has_sessions = self.room.has_sessions();
        let until = Some(if has_sessions { now + LINGER } else { now });
        let gone = Stage::Gone { winner: winner.clone(), epoch: epoch.clone(), until };
        let Stage::Leaving { queued, .. } = std::mem::replace(&mut self.stage, gone) else { return VecDeque::new() };

        self.room.resume_elsewhere(DisconnectReason::Migration, transferred);
        self.room.end_recovery(now);
        self.room.retire();
        self.emit(RoomEffect::Departed { winner, epoch });
        self.send_late(&late);
        if late.is_empty() && has_sessions {
            // The first late data tells the new host that no more sessions follow.
            self.send_to_new_host(Vec::new(), Vec::new());
        }

        queued
    }

    /// Ends a stage whose queue is full or whose time is over. Returns the queued inputs.
    pub(super) fn enforce_stage_limits(&mut self, now: Instant) -> VecDeque<RoomInput> {
        match &mut self.stage {
            Stage::Frozen { queued, epoch, .. } if queued.len() > QUEUED_INPUTS_MAX => {
                let epoch = epoch.clone();
                self.emit(RoomEffect::FreezeFailed { epoch: epoch.clone() });
                return self.thaw(&epoch);
            }
            Stage::Leaving { queued, is_exporting: false, .. } if queued.len() > QUEUED_INPUTS_MAX => {
                return self.depart(&BTreeSet::new(), now);
            }
            Stage::Gone { until, .. } if until.is_some_and(|until| until <= now) => {
                *until = None;
                self.replicator.end();
                self.replicate(now);
                self.emit(RoomEffect::Stop);
            }
            _ => {}
        }

        VecDeque::new()
    }

    fn send_late(&mut self, late: &[LateMessage]) {
        for messages in late.chunks(LATE_MESSAGES_MAX) {
            self.send_to_new_host(messages.to_vec(), Vec::new());
        }
    }

    /// If the room has gone, tells its new host that a client has left. That host would wait for its resume.
    pub(super) fn pass_on_departure(&mut self, sid: &str) {
        self.send_to_new_host(Vec::new(), vec![sid.to_owned()]);
    }

    fn send_to_new_host(&mut self, messages: Vec<LateMessage>, left: Vec<String>) {
        let (Stage::Leaving { winner, epoch, .. } | Stage::Gone { winner, epoch, .. }) = &self.stage else { return };
        let message = Message::LateData { room: self.room.name().clone(), epoch: epoch.clone(), messages, left };
        self.emit(RoomEffect::Replicate { to: winner.clone(), message: Box::new(message) });
    }
}

fn late_message(input: &RoomInput) -> Option<LateMessage> {
    let RoomInput::Data { sid, channel, payload, .. } = input else { return None };
    Some(LateMessage { sid: sid.clone(), channel: channel_number(*channel)?, payload: payload.clone().into() })
}

/// The data messages that reached the room's former host after its last version. They are inputs like any others, because the room may be
/// leaving again.
pub(super) fn late_inputs(messages: Vec<LateMessage>) -> VecDeque<RoomInput> {
    let input = |LateMessage { sid, channel, payload }| {
        let channel = *CHANNELS.get(usize::from(channel))?;
        Some(RoomInput::Data { sid, channel, payload: payload.bytes(), credit: None })
    };
    messages.into_iter().filter_map(input).collect()
}
