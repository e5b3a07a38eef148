//! Changes to the room document since they were last replicated.
//!
//! Code that changes a record marks it in the [`ChangeTracker`]. Marked records are compared with the last replicated
//! version, so that a superfluous mark replicates nothing.

use crate::replication::{Change, Document, ParticipantRecord, RoomRecord, SessionRecord};
use crate::room::state::change_tracker::ChangeTracker;
use crate::room::state::{Member, RoomState};
use starling_protocol::id::NodeId;
use starling_protocol::livekit as lk;
use starling_runtime::blob::Blob;

impl RoomState {
    /// The complete document: all state that survives a change of the host.
    pub(crate) fn document(&self) -> Document {
        Document {
            room: self.room_record(),
            sessions: self.members.iter().filter_map(|(sid, member)| Some((sid.clone(), member.record()?))).collect(),
            reliable_messages: self.data.messages().clone(),
            attendances: self.attendances.participants.clone(),
            meeting: self.meeting.records().clone(),
            calls: self.calls.clone(),
            version: 0,
        }
    }

    /// Changes since the last call, or since the room was created. Applied in order, they turn the previous document
    /// into the current one. Call this after each message to the room.
    pub(crate) fn take_changes(&mut self) -> Vec<Change> {
        if self.retired || (self.changes.is_clean() && !self.meeting.has_changes()) {
            return Vec::new();
        }
        if std::mem::take(&mut self.changes.everything) {
            let document = self.document();
            self.meeting.take_changes();
            self.changes = ChangeTracker {
                sent_room: document.room.clone(),
                sent: document.sessions.clone(),
                ..ChangeTracker::default()
            };
            return vec![Change::Document(Box::new(document))];
        }
        let mut changes = std::mem::take(&mut self.changes.messages);
        self.changes.bytes = 0;
        for change in &changes {
            self.changes.apply_to_sent(change);
        }
        if std::mem::take(&mut self.changes.room) {
            let record = self.room_record();
            if record != self.changes.sent_room {
                self.changes.sent_room = record.clone();
                changes.push(Change::Room(Box::new(record)));
            }
        }
        for sid in std::mem::take(&mut self.changes.sids) {
            let record = self.members.get(&sid).and_then(Member::record);
            match record {
                Some(record) if self.changes.sent.get(&sid) != Some(&record) => {
                    self.changes.sent.insert(sid.clone(), record.clone());
                    changes.push(Change::Session { sid, record: Box::new(record) });
                }
                Some(_) => {}
                None if self.changes.sent.remove(&sid).is_some() => changes.push(Change::SessionEnded { sid }),
                None => {}
            }
        }
        let attendances = std::mem::take(&mut self.changes.attendances);
        if !attendances.is_empty() {
            let people = attendances.iter().filter_map(|identity| self.attendances.participants.get(identity));
            changes.push(Change::Attendances(people.cloned().collect()));
        }
        if self.meeting.has_changes() {
            changes.push(Change::Meeting(self.meeting.take_changes()));
        }
        changes
    }

    /// Stores the record that a participant's actor keeps of itself.
    pub(crate) fn set_own_record(&mut self, sid: &str, record: ParticipantRecord) {
        let Some(member) = self.members.get_mut(sid) else { return };
        member.own = record;
        self.changes.mark_session(sid);
    }

    /// Sets the signal node of a participant and the number of its WebSocket.
    pub(crate) fn set_signal_node(&mut self, sid: &str, signal_node: NodeId, websocket: u64) {
        let Some(member) = self.members.get_mut(sid) else { return };
        (member.signal_node, member.websocket) = (Some(signal_node), websocket);
        self.changes.mark_session(sid);
    }

    fn room_record(&self) -> RoomRecord {
        // These counts are derived from the sessions.
        let room = lk::Room { num_participants: 0, num_publishers: 0, active_recording: false, ..self.room.clone() };
        RoomRecord {
            room: Blob::of(&room),
            is_settled: !self.unconfigured,
            start_is_unreported: self.start_is_unreported,
            sif_trailer: self.sif_trailer.clone().into(),
            recordings: self.recordings.iter().map(|(id, info)| (id.clone(), Blob::of(info))).collect(),
            paused: self.paused.clone(),
            egress: Blob::of(&self.egress),
            webhooks: self.webhooks.clone(),
            media: self.media,
            omitted_values: self.omitted_values.clone(),
            forwards: self.forwards.clone(),
            reservations: self.reservations.record(),
            logs_calls: true,
            dispatches: self.agents.dispatches.iter().map(|(id, it)| (id.clone(), Blob::of(it))).collect(),
            dismissed_agents: self.agents.dismissed.keys().cloned().collect(),
        }
    }
}

impl Member {
    /// The session's record in the room document; `None` if another room has the participant's connection.
    pub(crate) fn record(&self) -> Option<SessionRecord> {
        self.forwarded_by.is_none().then(|| self.session_record())
    }

    fn session_record(&self) -> SessionRecord {
        SessionRecord {
            info: Blob::of(&self.info),
            permission: Blob::of(&self.permission),
            is_dependent: self.dependent,
            protocol: self.protocol,
            auto_subscribe: self.auto_subscribe,
            choices: self.choices.clone(),
            audience: Blob::of(&self.audience),
            reliable_sequence: self.reliable_sequence,
            nonces: self.nonces.clone(),
            signal_node: self.signal_node.clone(),
            data: self.data.clone(),
            own: self.own.clone(),
        }
    }
}
