//! The realm of a room, which its first participant or `CreateRoom` sets. Tokens of another realm do not enter.

use crate::error::JoinError;
use crate::room::RoomState;
use starling_meeting::breakouts::main_room;
use starling_protocol::Realm;
use starling_protocol::token::Claims;

impl RoomState {
    /// The realm of the room. A room that was rebuilt from its clients has only their tokens.
    pub(super) fn realm(&self) -> Option<Realm> {
        self.room.realm.or_else(|| {
            let mut sessions = self.members.everybody().filter(|member| member.session().is_some());
            sessions.find_map(|member| member.claims().opens_as())
        })
    }

    /// Gives the room to this realm, unless it has one.
    pub(super) fn open_for(&mut self, opener: Option<Realm>) {
        if self.room.realm.is_none()
            && let Some(realm) = self.realm().or(opener)
        {
            self.room.realm = Some(realm);
        }
    }

    /// Refuses a token of another realm. Only the room can do that: the token may be older than the room.
    pub(super) fn check_realm(&self, claims: &Claims) -> Result<(), JoinError> {
        // The main room decides for its breakout rooms.
        if claims.meeting_realm.is_none() || main_room(&self.room.name).is_some() {
            return Ok(());
        }

        // An application may have moved the participant here.
        let identity = &claims.sub;
        let is_known = self.members.has_identity(identity)
            || self.room.reservations.contains(identity)
            || self.attendances.participants().contains_key(identity);
        if !is_known && Realm::differ(self.realm(), claims.meeting_realm) {
            return Err(JoinError::OtherRealm);
        }
        Ok(())
    }
}
