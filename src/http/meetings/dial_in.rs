//! The PINs of meetings. Every node derives them like links, so that none is stored, and withdrawing all links changes the PIN.

use super::running::record_join;
use crate::http::door;
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use aws_lc_rs::hmac;
use futures_util::future::BoxFuture;
use serde::Serialize;
use starling_access::AccessMode;
use starling_access::derived_keys::derive_all;
use starling_node::{LocalSession, Rooms, Unavailable};
use starling_protocol::RoomName;
use starling_protocol::keys::Secret;
use starling_room_logic::{Join, JoinError};
use starling_stored_meetings::StoredMeeting;
use starling_telephone::Meetings;
use std::sync::Weak;

/// Purpose of the derived keys.
const PINS: &str = "starling meeting PIN";

/// The numbers and the PIN in an invitation.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "DialIn"))]
pub(super) struct DialInBody {
    numbers: Vec<String>,
    pin: String,
}

impl DialInBody {
    /// `None` without a number, where guests need a login, and for an encrypted meeting.
    pub(super) fn of(state: &HttpState, meeting: &StoredMeeting) -> Result<Option<Self>, Refusal> {
        let body = || {
            Ok(Self { numbers: state.telephone_settings.numbers(), pin: pin(meeting, &state.link_secret(None, PINS)?) })
        };
        (is_offered(state) && !meeting.is_encrypted()).then(body).transpose()
    }

    /// Lines without words, for any language. A phone dials the PIN after the commas.
    pub(super) fn lines(&self) -> String {
        self.numbers
            .iter()
            .flat_map(|number| ["\n☎ ", number, ",,", &self.pin, "#"])
            .chain(["\nPIN: ", &self.pin, "#"])
            .collect()
    }
}

pub(super) fn is_offered(state: &HttpState) -> bool {
    AccessMode::from(state.meetings.config.access).admits_callers() && !state.telephone_settings.numbers().is_empty()
}

/// The first three digits, which narrow the search among all meetings.
fn group(room: &RoomName) -> u32 {
    100 + crc32fast::hash(room.as_bytes()) % 900
}

fn pin(meeting: &StoredMeeting, secret: &Secret) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA256, secret.reveal().as_bytes());
    let tag =
        hmac::sign(&key, format!("{} {} {}", meeting.created_ms(), meeting.first_link_s(), meeting.room).as_bytes());
    let number = tag.as_ref().iter().fold(0, |sum, byte| (sum * 256 + u64::from(*byte)) % 100_000_000);
    format!("{}{number:08}", group(&meeting.room))
}

/// The meetings, as the telephone service sees them.
#[derive(Debug)]
pub(crate) struct DialIn {
    pub(crate) state: Weak<HttpState>,
    pub(crate) rooms: Rooms,
}

impl DialIn {
    async fn search(&self, given: &str) -> Result<Option<String>, Refusal> {
        let state = self.state.upgrade().ok_or(Refusal::Draining)?;
        let keys = derive_all(&state.keys.get(), PINS);
        let first = given.get(..3).and_then(|digits| digits.parse().ok());
        let has_it = |it: &StoredMeeting| {
            Some(group(&it.room)) == first
                && !it.is_encrypted()
                && keys.iter().any(|(_, secret)| pin(it, secret) == given)
        };

        let mut rooms = state.bigbluebutton.get().ok_or(Refusal::Starting)?.rooms_with_pin(given).await?;
        if is_offered(&state) && rooms.is_empty() {
            state.require_confirmed().await?;
        }
        if is_offered(&state) {
            rooms.extend(state.stored_meetings().await?.page("", 2, has_it).into_iter().map(|meeting| meeting.room));
        }

        if rooms.len() > 1 {
            return Err(Unavailable::new(format!(
                "the meetings {rooms:?} have the same PIN: withdraw the links of one"
            ))
            .into());
        }

        Ok(rooms.pop().map(String::from))
    }
}

impl Meetings for DialIn {
    fn room_of<'a>(&'a self, pin: &'a str) -> BoxFuture<'a, Result<Option<String>, Unavailable>> {
        Box::pin(async { self.search(pin).await.map_err(|refusal| Unavailable::new(refusal.to_string())) })
    }

    fn join(&self, mut join: Join) -> BoxFuture<'_, Result<LocalSession, JoinError>> {
        let refused = |refusal| match refusal {
            Refusal::Room(error) => error,
            Refusal::Denied(_) => JoinError::TokenRevoked,
            other => JoinError::Unavailable { reason: other.to_string().into() },
        };

        Box::pin(async move {
            let state = self.state.upgrade().ok_or(Refusal::Draining).map_err(refused)?;
            if join.claims.video.meeting_page {
                let meeting = state.meetings.stored.get().and_then(|stored| stored.get(&join.claims.video.room));
                join.claims.meeting_realm = meeting.and_then(|meeting| meeting.pin_realm());
            }

            door::joins::admit_claims(&state, &mut join).await.map_err(refused)?;
            let claims = join.claims.clone();
            LocalSession::open(&self.rooms, join).await.inspect(|_| record_join(&state, &claims))
        })
    }
}
