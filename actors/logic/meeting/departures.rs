//! The roles that end when a room closes because everybody has gone.
//!
//! A lost connection ends no role, because its client reopens the room once the network is back.

use crate::Meeting;
use crate::request::Caller;
use starling_protocol::ParticipantIdentity;

/// Hosts whose departures are remembered one by one.
const HOSTS_MAX: usize = 100;

/// The [`LastDeparture`].
const LAST: &str = "departures/last";
/// Prefix of the devices of hosts who have left on purpose, each with the issue time of its token.
const HOSTS: &str = "departures/hosts/";

/// The tokens of the meeting page that end with a meeting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndedTokens {
    /// The identity of their device; `None` for all devices.
    pub identity: Option<ParticipantIdentity>,
    /// Issue time of the newest one, milliseconds.
    pub until_ms: i64,
}

#[derive(Debug, Default, serde::Serialize, serde::Deserialize)]
#[serde(default)]
struct LastDeparture {
    is_deliberate: bool,
    /// Issue time of the newest token of all devices that have gone.
    newest_token_ms: i64,
}

impl Meeting {
    /// Records that a device has gone which had entered the meeting. `is_deliberate`: its client has announced that.
    pub fn note_departure(&mut self, who: &Caller, is_deliberate: bool, now_ms: i64) {
        let Some(issued_ms) = who.token.issued_ms else { return };

        let before: LastDeparture = self.records.get(LAST).unwrap_or_default();
        let last = LastDeparture { is_deliberate, newest_token_ms: before.newest_token_ms.max(issued_ms) };
        self.records.put_apart(LAST, &last, now_ms);

        if who.is_host_by_token() {
            let key = format!("{HOSTS}{}", who.identity);
            self.records.remove(&key);
            if is_deliberate && self.records.sizes(HOSTS).count() < HOSTS_MAX {
                self.records.put_apart(&key, &issued_ms, now_ms);
            }
        }
    }

    /// The tokens that end with the deserted room: all of them if the last person has left on purpose, and otherwise those of the
    /// hosts who have.
    #[must_use]
    pub fn ended_tokens(&self) -> Vec<EndedTokens> {
        let last: LastDeparture = self.records.get(LAST).unwrap_or_default();
        if last.is_deliberate {
            return vec![EndedTokens { identity: None, until_ms: last.newest_token_ms }];
        }

        let hosts = self.records.by_identity(HOSTS);
        hosts.map(|(identity, until_ms)| EndedTokens { identity: Some(identity), until_ms }).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::TokenFacts;

    fn device(identity: &str, is_host: bool, issued_ms: Option<i64>) -> Caller {
        let token = TokenFacts { issued_ms, ..TokenFacts::default() };
        Caller { identity: identity.into(), is_host, token, ..Caller::default() }
    }

    #[test]
    fn lost_connection_keeps_its_token_and_a_host_who_left_does_not() {
        let mut meeting = Meeting::default();
        meeting.note_departure(&device("of an application", true, None), true, 0);
        assert_eq!(meeting.ended_tokens(), []);

        meeting.note_departure(&device("ada", true, Some(30)), true, 0);
        meeting.note_departure(&device("bob", true, Some(10)), true, 0);
        meeting.note_departure(&device("bob", true, Some(10)), false, 0);
        assert_eq!(meeting.ended_tokens(), [EndedTokens { identity: Some("ada".into()), until_ms: 30 }]);

        meeting.note_departure(&device("guest", false, Some(20)), true, 0);
        assert_eq!(meeting.ended_tokens(), [EndedTokens { identity: None, until_ms: 30 }]);
    }
}
