//! The room document, and its changes for the standby. The parts of the room record possible changes by themselves; a record is
//! replicated only if it differs from the one that followers have.

use crate::continuity::document::{Change, Document};
use crate::room::RoomState;

impl RoomState {
    /// The complete document: all state that survives a change of the host.
    #[must_use]
    pub fn document(&self) -> Document {
        Document {
            room: self.room.record(),
            sessions: self.members.records(),
            reliable_messages: self.log.messages().clone(),
            attendances: self.attendances.participants().clone(),
            meeting: self.meeting.records().clone(),
            calls: self.log.calls().clone(),
            version: 0,
        }
    }

    /// Whether the counters and indexes of the members equal the result of a scan.
    #[cfg(test)]
    pub(crate) fn is_consistent(&mut self) -> bool {
        self.members.is_consistent()
    }

    /// Whether the document may have changed since the last call of [`RoomState::take_changes`].
    pub(super) fn has_changes(&self) -> bool {
        self.room.is_changed() || self.members.has_changes() || self.log.has_changes() || self.meeting.has_changes()
    }

    /// Changes since the last call, or since the room was created. Applied in order, they turn the previous document
    /// into the current one.
    pub(crate) fn take_changes(&mut self) -> Vec<Change> {
        if self.retired {
            return Vec::new();
        }

        let logged = self.log.take_changes();
        let is_rewritten = logged.is_none();
        let mut changes = logged.unwrap_or_default();
        let sessions = self.members.take_changes(&changes);

        let room = self.room.take_change().then(|| self.room.record());
        if let Some(room) = room.filter(|room| *room != self.replicated_room) {
            self.replicated_room = room.clone();
            changes.push(Change::Room(Box::new(room)));
        }

        changes.extend(sessions);
        let attendances = self.attendances.take_changes();
        changes.extend((!attendances.is_empty()).then_some(Change::Attendances(attendances)));
        changes.extend(self.meeting.has_changes().then(|| Change::Meeting(self.meeting.take_changes())));
        if is_rewritten { vec![Change::Document(Box::new(self.document()))] } else { changes }
    }
}
