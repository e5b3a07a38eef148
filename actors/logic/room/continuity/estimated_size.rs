//! Estimated size of documents and changes, in memory and on links.

use crate::continuity::document::{Change, Document, OmittedValues, ParticipantRecord, RoomRecord, SessionRecord};
use crate::continuity::reliable_message::ReliableMessage;
use starling_meeting::Record;

/// Bytes of a session besides its texts and blobs: tables, tokens, allocations.
const SESSION_BYTES: usize = 1_024;
/// Bytes of a track, a message or a subscription choice besides its texts and blobs.
const ENTRY_BYTES: usize = 128;
/// Bytes of one attendance in the room's report.
const ATTENDANCE_BYTES: usize = 512;

impl Document {
    /// Approximate size in memory, for the limits of replicas.
    pub fn estimated_bytes(&self) -> usize {
        let sessions: usize = self.sessions.values().map(estimated_session_bytes).sum();
        let said: usize = self.reliable_messages.iter().map(estimated_message_bytes).sum();
        let attendances = self.attendances.len() * ATTENDANCE_BYTES;
        let meeting: usize = self.meeting.iter().map(|(key, record)| estimated_record_bytes(key, Some(record))).sum();
        let calls = self.calls.calls().len() * ENTRY_BYTES + self.calls.answer_bytes();
        estimated_room_bytes(&self.room) + sessions + said + attendances + meeting + calls
    }

    /// Drops the older half of the reliable messages. Returns whether there was any.
    pub fn drop_older_messages(&mut self) -> bool {
        let half = self.reliable_messages.len() / 2;
        let helps = !self.reliable_messages.is_empty();
        self.reliable_messages.drain(..self.reliable_messages.len() - half);
        helps
    }
}

pub(crate) fn estimated_change_bytes(change: &Change) -> usize {
    match change {
        Change::Room(room) => ENTRY_BYTES + estimated_room_bytes(room),
        Change::Session { record, .. } => estimated_session_bytes(record),
        Change::SessionEnded { .. } => ENTRY_BYTES,
        Change::ReliableMessage(said) => estimated_message_bytes(said),
        Change::SequenceUsed { nonce, call, .. } => {
            ENTRY_BYTES + nonce.len() + call.as_ref().map_or(0, |call| call.answer.len())
        }
        Change::Attendances(people) => people.len() * ATTENDANCE_BYTES,
        Change::Meeting(records) => {
            records.iter().map(|(key, record)| estimated_record_bytes(key, record.as_ref())).sum()
        }
        Change::Document(document) => document.estimated_bytes(),
    }
}

fn estimated_room_bytes(room: &RoomRecord) -> usize {
    room.room.len() + room.sif_trailer.len() + room.omitted_values.iter().map(OmittedValues::bytes).sum::<usize>()
}

fn estimated_record_bytes(key: &str, record: Option<&Record>) -> usize {
    ENTRY_BYTES + key.len() + record.map_or(0, |record| record.value.len())
}

fn estimated_session_bytes(session: &SessionRecord) -> usize {
    let blobs = session.info.len() + session.permission.len() + session.audience.len();
    let blobs = blobs
        + session
            .remote
            .as_ref()
            .map_or(0, |remote| remote.info.len() + remote.blobs.iter().map(|blob| blob.len()).sum::<usize>());

    let entries = session.choices.len() + session.nonces.len();
    let data: usize = session.data.blobs.iter().map(|blob| blob.len() + ENTRY_BYTES).sum();
    let cursors = session.admitted.bytes() + session.held.as_ref().map_or(0, |held| held.bytes());
    SESSION_BYTES + cursors + blobs + data + entries * ENTRY_BYTES + estimated_participant_bytes(&session.own)
}

fn estimated_participant_bytes(own: &ParticipantRecord) -> usize {
    let tracks = own.tracks.iter();
    let tracks: usize =
        tracks.map(|track| track.info.len() + track.request.len() + ENTRY_BYTES * (1 + track.codecs.len())).sum();
    let settings: usize = own.settings.values().map(|settings| settings.len() + ENTRY_BYTES).sum();
    own.claims.name.len() + own.claims.metadata.len() + tracks + settings
}

fn estimated_message_bytes(said: &ReliableMessage) -> usize {
    ENTRY_BYTES * (1 + said.identities.len() + said.sids.len()) + said.payload.len() + said.nonce.len()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::continuity::reliable_message::ReliableMessageBody;

    #[test]
    fn only_the_oldest_messages_are_dropped_from_a_document() {
        let mut document = Document::default();
        document.sessions.insert("PA_a".into(), SessionRecord::default());
        let said = |at_ms| {
            ReliableMessage::from(ReliableMessageBody {
                at_ms,
                payload: vec![0; 100].into(),
                ..ReliableMessageBody::default()
            })
        };
        document.reliable_messages.extend((0..5).map(said));

        let before = document.estimated_bytes();
        assert!(document.drop_older_messages());
        assert_eq!(document.reliable_messages.iter().map(|said| said.at_ms).collect::<Vec<_>>(), [3, 4]);
        assert_eq!(before - document.estimated_bytes(), 3 * (100 + ENTRY_BYTES));
        assert!(document.drop_older_messages() && document.drop_older_messages());
        assert!(!document.drop_older_messages(), "no message is left to drop");
    }
}
