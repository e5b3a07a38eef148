//! The realm of a room, which its first participant or `CreateRoom` sets. Tokens of another realm do not enter.

use crate::error::JoinError;
use crate::permission;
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

    /// Whether the room excludes this realm. The main room decides for its breakout rooms.
    pub(super) fn excludes(&self, realm: Option<Realm>) -> bool {
        let is_admitted = realm == Some(Realm::Application) && self.config.room.admits_applications;
        !is_admitted && main_room(&self.room.name).is_none() && Realm::differ(self.realm(), realm)
    }

    /// Refuses a token of another realm. Only the room can do that: the token may be older than the room.
    pub(super) fn check_realm(&self, claims: &Claims) -> Result<(), JoinError> {
        // Agents and recorders come for the room as it is, whoever has opened it.
        if permission::is_dependent(claims) {
            return Ok(());
        }

        // An application may have moved the participant here.
        let identity = &claims.sub;
        let is_known = self.members.has_identity(identity)
            || self.room.reservations.contains(identity)
            || self.attendances.participants().contains_key(identity);
        if !is_known && self.excludes(claims.opens_as()) {
            return Err(JoinError::OtherRealm);
        }
        Ok(())
    }
}
