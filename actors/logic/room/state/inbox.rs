//! The reliable messages that a session is owed. `docs/design/continuity.md#reliable-messages` explains the rule.

use crate::continuity::document::{RELIABLE_CACHE_MESSAGES, RELIABLE_TAIL_AGE};
use crate::continuity::position::Cursor;
use crate::continuity::reliable_message::ReliableMessageBody;
use starling_actor_types::calendar::millis;
use starling_actor_types::ids::is_sid;
use starling_protocol::livekit as lk;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Time for which messages wait for the SyncState of a resuming client whose channel is open.
pub(crate) const REPORT_WAIT: Duration = Duration::from_secs(3);
/// The first protocol version whose SDKs all report the sequence numbers that they have received.
const PROTOCOL_WITH_REPORTS: i32 = 17;

/// A session's place in the room's log.
#[derive(Debug, Default)]
pub(crate) struct Inbox {
    /// The end of the log at the admission. Earlier messages are not for this session.
    pub admitted: Cursor,
    /// Unix time in milliseconds at which a guest left the waiting room.
    pub admitted_ms: Option<i64>,
    /// Unix time in milliseconds at which the client fell behind, until it has caught up.
    pub behind_since_ms: Option<i64>,
    /// While messages wait for the client: the end of those that a host has sent it.
    pub held: Option<Cursor>,
    /// The last sequence number that the client has reported of each sender, by sid.
    reported: BTreeMap<String, u32>,
    /// Age up to which a sent message may not have arrived. `None` until the client of a restored session is back.
    in_doubt: Option<Duration>,
    /// End of the wait for the client's report.
    pub deadline: Option<Instant>,
}

impl Inbox {
    /// The inbox of a client that has just joined.
    pub(crate) fn joined(admitted: Cursor) -> Self {
        Self { in_doubt: Some(Duration::ZERO), ..Self::restored(admitted, Cursor::default()) }
    }

    /// The inbox of a session whose former host has sent it the messages up to `sent`.
    pub(crate) fn restored(admitted: Cursor, sent: Cursor) -> Self {
        Self { admitted, held: Some(sent), ..Self::default() }
    }

    /// Whether a message lies after the admission, and the client has not reported it.
    pub(crate) fn is_owed(&self, message: &ReliableMessageBody) -> bool {
        !message.is_before(&self.admitted) && self.has_reported(message) != Some(true)
    }

    /// Whether an owed message of the log has to be sent, or sent again. Clients recognise a repetition only by its sequence number.
    pub(crate) fn may_lack(&self, message: &ReliableMessageBody, protocol: i32, now_ms: i64) -> bool {
        let is_unsent = self.held.as_ref().is_some_and(|sent| !message.is_before(sent));
        let is_in_doubt = self.in_doubt.is_some_and(|age| now_ms.saturating_sub(message.at_ms) <= millis(age));
        // An older SDK would pass a message of the server to the application twice.
        let knows_numbers = protocol >= PROTOCOL_WITH_REPORTS || !self.reported.is_empty();
        let is_repeatable = || message.sequence > 0 || knows_numbers && message.number().is_some();
        is_unsent || self.has_reported(message).is_some() || (is_in_doubt && is_repeatable())
    }

    /// Takes the report of a resuming client, which names every sender that it has heard within the age of the log.
    pub(crate) fn report(&mut self, states: &[lk::DataChannelReceiveState]) {
        let valid = states.iter().filter(|state| is_sid(&state.publisher_sid, "PA_")).take(RELIABLE_CACHE_MESSAGES);
        self.reported = valid.map(|state| (state.publisher_sid.clone(), state.last_seq)).collect();
        self.doubt(RELIABLE_TAIL_AGE);
    }

    /// Ends the wait for a report: sent messages up to this age may not have arrived.
    pub(crate) fn doubt(&mut self, age: Duration) {
        self.in_doubt = Some(age);
        self.deadline = None;
    }

    pub(crate) fn awaits_report(&self) -> bool {
        self.in_doubt.is_none()
    }

    /// Whether the client's report covers a message; `None` if it does not name the sender.
    fn has_reported(&self, message: &ReliableMessageBody) -> Option<bool> {
        if self.reported.is_empty() {
            return None;
        }
        let (sender, sequence) = message.number()?;
        self.reported.get(&*sender).map(|last| sequence <= *last)
    }
}
