//! Joins and resumes: their checks, the search for the room's host, and the session that opens there.

use crate::host_search::HostSearch;
use crate::relay;
use crate::relay::RetryReason;
use crate::rooms::{Rooms, closing};
use starling_placement::{Epoch, RoomHints, obstacle};
use starling_protocol::id::NodeId;
use starling_protocol::subroom::root_of;
use starling_room_logic::{Join, JoinError, RoomSettings, Surroundings, attributes_bytes, initial_metadata};
use starling_rooms::{Opened, RoomMessage, Session};
use starling_runtime::calls::ask;
use starling_runtime::clock;
use std::sync::Arc;
use std::time::Duration;

/// Time limit of a join: longer than the placement of a room takes. Slower joins are refused as unavailable.
pub(crate) const JOIN_TIMEOUT: Duration = Duration::from_secs(20);

/// Failure to open a session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OpenError {
    /// The join is refused; the client receives the error.
    Join(JoinError),
    /// Another node may accept the join.
    Retry(RetryReason),
}

impl Rooms {
    /// Checks a join without opening a session.
    ///
    /// # Errors
    /// [`JoinError`] as [`Rooms::join`] would return it.
    pub async fn validate(&self, join: &Join) -> Result<(), JoinError> {
        self.check(join)?;
        let late = Err(JoinError::Unavailable { reason: "the join took too long".into() });
        tokio::time::timeout(JOIN_TIMEOUT, self.validate_at_host(join)).await.unwrap_or(late)
    }

    /// Asks the node that a join would reach, without creating the room.
    async fn validate_at_host(&self, join: &Join) -> Result<(), JoinError> {
        let hints = self.hints(join);
        let mut search = HostSearch::default();
        loop {
            let located = match search.next(self, &join.claims.video.room, &hints, false).await {
                // A resume is answered over its WebSocket.
                Err(JoinError::RoomNotFound) if join.parameters.reconnect => return Ok(()),
                Err(JoinError::RoomNotFound) if self.may_create(join) => return self.check_capacity(),
                located => located?,
            };

            let valid = if located.host == self.node.me {
                self.validate_here(join).await.map_err(OpenError::Join)
            } else {
                relay::validate_remote(&self.relay, &located.host, join).await
            };

            match valid {
                Ok(()) => return Ok(()),
                // The room has just moved or closed, or is still starting.
                Err(OpenError::Join(JoinError::Unavailable { .. })) => search.retry(&located, RetryReason::NotHere),
                Err(OpenError::Join(error)) => return Err(error),
                Err(OpenError::Retry(why)) => search.retry(&located, why),
            }
        }
    }

    /// Checks whether a node would accept a new room.
    fn check_capacity(&self) -> Result<(), JoinError> {
        let view = Arc::clone(&self.view().borrow());
        let full = self.local().full();
        match obstacle(&view) {
            Some(why) => Err(full.unwrap_or(JoinError::NoCapacity { why })),
            None => match full {
                Some(full) if !self.others_take_rooms() => Err(full),
                _ => self.new_room_refusal().map_or(Ok(()), Err),
            },
        }
    }

    /// Joins a room or resumes a session, on any node.
    ///
    /// # Errors
    /// [`JoinError`] with its HTTP status.
    pub async fn join(&self, join: Join) -> Result<Session, JoinError> {
        self.check(&join)?;
        let late = Err(JoinError::Unavailable { reason: "the join took too long".into() });
        let session = async {
            let hints = self.hints(&join);
            // A resume may create a room as well: the room may have been lost with its host and its standby.
            let is_return = join.parameters.reconnect || join.rejoins;
            let open = || self.open_at_host(&join, &hints, self.may_create(&join));
            let opened = self.place_if_needed(join.destination(), is_return, open).await?;
            self.follow_ticket(&join, opened).await
        };

        let began = clock::now();
        let session = tokio::time::timeout(JOIN_TIMEOUT, session).await.unwrap_or(late);
        if matches!(session, Err(JoinError::NodeFull { .. } | JoinError::NoCapacity { .. }))
            && !join.parameters.reconnect
        {
            self.pace_refusal(&join, began).await;
        }

        session
    }

    /// Tries the nodes that the directory node and other hosts name.
    pub(crate) async fn open_at_host(&self, join: &Join, hints: &RoomHints, create: bool) -> Result<Opened, JoinError> {
        let mut search = HostSearch::of(join);
        loop {
            let located = match search.next(self, join.destination(), hints, create).await {
                Err(JoinError::RoomNotFound) if join.parameters.reconnect => {
                    return Ok(Opened::Session(Session::refused_resume()));
                }
                located => located?,
            };

            let result = if located.host == self.node.me {
                self.open_session(join, Some(located.epoch.clone()), self.node.me.node_id.clone()).await
            } else {
                relay::join_remote(&self.relay, &located, join, self.config.mobile_handover).await
            };

            match result {
                Ok(opened) => return Ok(opened),
                Err(OpenError::Join(error)) => return Err(error),
                Err(OpenError::Retry(why)) => search.retry(&located, why),
            }
        }
    }

    /// Opens a session in a room of this node. The WebSocket is at `signal_node`.
    pub async fn open_session(
        &self,
        join: &Join,
        epoch: Option<Epoch>,
        signal_node: NodeId,
    ) -> Result<Opened, OpenError> {
        if self.local().is_closing() {
            return Err(OpenError::Join(closing()));
        }

        // The revocation may not have reached the signal node yet.
        self.check_revocations(join).map_err(OpenError::Join)?;
        if join.parameters.reconnect {
            // If it gives up, or its session is gone, the client joins again, perhaps through another signal node.
            self.expect_join(&join.claims.video.room, &join.claims.sub);
        }

        let charge = self.admit(join).await;
        let surroundings =
            self.surroundings(join, &signal_node, charge.as_ref().err().cloned()).map_err(OpenError::Join)?;
        let room =
            self.hosted_room(join.destination(), epoch).await.map_err(|why| match (why, &surroundings.full) {
                // A full node starts no room.
                (RetryReason::NotHere, Some(full)) => OpenError::Join(full.clone()),
                (why, _) => OpenError::Retry(why),
            })?;

        let _place = self.pace_resume(join).await.map_err(OpenError::Join)?;
        let mut join = Box::new(join.clone());
        join.routing.surroundings = surroundings;
        let answer = ask(&room, |reply| RoomMessage::Join { join, signal_node, reply }).await;
        if let (Some(Ok(Opened::Session(_))), Ok(charge)) = (&answer, charge) {
            charge.keep();
        }

        answer.ok_or(OpenError::Retry(RetryReason::NotHere))?.map_err(OpenError::Join)
    }

    /// The state of the cluster for a join at this node. A full node refuses it, unless the room can grow onto another one.
    fn surroundings(
        &self,
        join: &Join,
        signal_node: &NodeId,
        busy: Option<JoinError>,
    ) -> Result<Surroundings, JoinError> {
        let full = if join.parameters.reconnect { None } else { self.local().full().or(busy) };
        let is_cut_off = self.backhauls.are_all_down();
        let surroundings =
            Surroundings { is_cut_off, ..Surroundings::of(&self.node.cluster.view().borrow(), signal_node, full) };
        let may_grow = surroundings.has_other_nodes && self.config.room.subroom_size > 0;

        match &surroundings.full {
            Some(full) if !may_grow => Err(full.clone()),
            _ => Ok(surroundings),
        }
    }

    /// Checks a join into a room of this node.
    pub async fn validate_here(&self, join: &Join) -> Result<(), JoinError> {
        self.check_revocations(join)?;
        // A resume is answered over its WebSocket, also in a full room.
        if join.parameters.reconnect {
            return self.exclusion_here(join).await.map_or(Ok(()), Err);
        }

        let full = self.surroundings(join, &self.me(), self.admission_refusal(join))?.full;
        if let Some(full) = full.clone()
            && self.new_room_refusal().is_some()
        {
            // No other node would take a subroom.
            return Err(full);
        }

        let not_here = || full.clone().unwrap_or(JoinError::Unavailable { reason: "the room is moving".into() });
        let room = self.hosted_room(&join.claims.video.room, None).await.map_err(|_| not_here())?;
        let join = Box::new(join.clone());
        ask(&room, |reply| RoomMessage::Validate { join, reply }).await.unwrap_or_else(|| Err(not_here()))
    }

    /// The refusal of a meeting's token whose person was removed from a room of this node.
    async fn exclusion_here(&self, join: &Join) -> Option<JoinError> {
        if !join.claims.video.meeting_page {
            return None;
        }

        let room = self.hosted_room(&join.claims.video.room, None).await.ok()?;
        let join = Box::new(join.clone());
        let refusal = ask(&room, |reply| RoomMessage::Validate { join, reply }).await?.err()?;
        matches!(refusal, JoinError::TokenRevoked | JoinError::Banned).then_some(refusal)
    }

    fn may_create(&self, join: &Join) -> bool {
        self.config.room.auto_create || join.claims.video.room_create
    }

    pub(crate) fn hints(&self, join: &Join) -> RoomHints {
        let settings = join.claims.room_config.as_ref().map(RoomSettings::from_json);
        let max_participants = settings.map_or(0, |settings| settings.max_participants);
        RoomHints { max_participants, region: self.region(), is_return: join.parameters.reconnect }
    }

    /// Checks that do not need the room.
    fn check(&self, join: &Join) -> Result<(), JoinError> {
        let claims = &join.claims;
        let limits = self.config.limits.get();
        if !claims.video.room_join {
            return Err(JoinError::PermissionDenied);
        }
        if claims.sub.is_empty() {
            return Err(JoinError::IdentityEmpty);
        }
        if claims.video.room.is_empty() {
            return Err(JoinError::RoomNameEmpty);
        }

        let over = |bytes: usize, limit: usize| limit > 0 && bytes > limit;
        let bytes = claims.video.room.len();
        if over(bytes, limits.room_name_bytes) {
            return Err(JoinError::RoomNameTooLong { bytes, limit: limits.room_name_bytes });
        }

        let (metadata, attributes) = initial_metadata(join);
        let fields = [
            ("identity", claims.sub.len(), limits.identity_bytes),
            ("name", claims.name.len(), limits.name_bytes),
            ("metadata", metadata.len(), limits.metadata_bytes),
            ("attributes", attributes_bytes(&attributes), limits.attributes_bytes),
        ];
        if let Some((what, bytes, limit)) = fields.into_iter().find(|(_, bytes, limit)| over(*bytes, *limit)) {
            return Err(JoinError::ParticipantFieldTooLong { what: what.into(), bytes, limit });
        }

        check_room_name(&claims.video.room)?;
        self.preset(&claims.room_preset)?;
        self.check_revocations(join)
    }

    fn check_revocations(&self, join: &Join) -> Result<(), JoinError> {
        if self.revocations().refuses(&join.claims) { Err(JoinError::TokenRevoked) } else { Ok(()) }
    }
}

/// Refuses the name of a subroom.
pub(crate) fn check_room_name(name: &str) -> Result<(), JoinError> {
    if root_of(name).is_some() { Err(JoinError::RoomNameReserved) } else { Ok(()) }
}
