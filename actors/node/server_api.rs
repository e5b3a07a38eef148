//! Methods of the server API, for rooms on any node. An unknown room or participant is `None` or `false`.

use crate::host_search::HostSearch;
use crate::node_report::ParticipantQuality;
use crate::relay;
use crate::relay::{RetryReason, RoomAnswer, RoomCall};
use crate::rooms::Rooms;
use futures_util::StreamExt;
use futures_util::stream;
use ractor::{ActorRef, RpcReplyPort};
use starling_media::codec::Channel;
use starling_placement::RoomHints;
use starling_protocol::livekit as lk;
use starling_rooms::{CHANNELS, JoinError, Revocation, RoomCommand, RoomMessage, TooManyLinks, with_preset};
use starling_runtime::blob::Blob;
use starling_runtime::calls::{CALL_TIMEOUT, ask, ask_within};

/// Rooms that [`Rooms::list_rooms`] reads at the same time.
const ROOMS_READ_AT_ONCE: usize = 64;

/// Changes to a participant. `None` keeps the current value; an attribute with an empty value is deleted.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ParticipantChange {
    /// New display name.
    pub name: Option<String>,
    /// New metadata.
    pub metadata: Option<String>,
    /// Attributes to set or delete.
    pub attributes: Vec<(String, String)>,
    /// New permissions, which replace all current ones.
    pub permission: Option<Box<lk::ParticipantPermission>>,
}

impl Rooms {
    /// Creates a room on the best node. If the room exists, the given settings replace its own.
    ///
    /// # Errors
    /// [`JoinError`] if no node can host the room.
    pub async fn create_room(&self, mut request: lk::CreateRoomRequest) -> Result<lk::Room, JoinError> {
        if let Some(preset) = self.preset(&request.room_preset)? {
            request = with_preset(request, *preset);
        }
        let (name, blob) = (request.name.as_str(), Blob::of(&request));
        let hints = RoomHints { max_participants: request.max_participants, region: self.region() };
        let mut search = HostSearch::default();
        loop {
            let located = search.next(self, name, &hints, true).await?;
            let call = RoomCall::Create { request: blob.clone(), epoch: located.epoch.clone() };
            let answer = if located.host == self.context().me {
                self.perform_room_call(name, call).await
            } else {
                relay::call_room(self.relay(), &located.host, name, call).await
            };
            match answer.message() {
                Some(room) => return Ok(room),
                None => search.retry(&located, RetryReason::NotHere),
            }
        }
    }

    /// Rooms of the cluster with these names; without names, all.
    pub async fn list_rooms(&self, names: Vec<String>) -> Vec<lk::Room> {
        let names = if names.is_empty() {
            self.cluster_rooms().await.rooms.into_iter().map(|room| room.name).collect()
        } else {
            names
        };
        let read = stream::iter(names).map(|name| async move { self.call(&name, RoomCall::Room).await.message() });
        read.buffered(ROOMS_READ_AT_ONCE).filter_map(std::future::ready).collect().await
    }

    /// Changes a participant and informs the room.
    pub async fn update_participant(
        &self,
        room: &str,
        identity: &str,
        change: ParticipantChange,
    ) -> Option<lk::ParticipantInfo> {
        let ParticipantChange { name, metadata, attributes, permission } = change;
        let permission = permission.map(|permission| Blob::of(&*permission));
        let identity = identity.to_owned();
        let call = RoomCall::UpdateParticipant { identity, name, metadata, attributes, permission };
        self.call(room, call).await.message()
    }

    /// Mutes or unmutes a track; unmuting requires `room.enable_remote_unmute`.
    pub async fn mute_track(&self, room: &str, identity: &str, track_sid: &str, muted: bool) -> Option<lk::TrackInfo> {
        let (identity, track_sid) = (identity.to_owned(), track_sid.to_owned());
        self.call(room, RoomCall::MuteTrack { identity, track_sid, muted }).await.message()
    }

    /// Removes a participant with reason `PARTICIPANT_REMOVED` and revokes its tokens.
    pub async fn remove_participant(&self, room: &str, identity: &str) -> bool {
        self.call(room, RoomCall::RemoveParticipant { identity: identity.to_owned() }).await.is_done()
    }

    /// Changes the metadata of a room and informs its participants.
    pub async fn update_room_metadata(&self, room: &str, metadata: String) -> Option<lk::Room> {
        self.call(room, RoomCall::UpdateMetadata { metadata }).await.message()
    }

    /// Subscribes a participant to tracks, or unsubscribes it.
    pub async fn update_subscriptions(&self, room: &str, identity: &str, request: lk::UpdateSubscription) -> bool {
        let (identity, request) = (identity.to_owned(), Blob::of(&request));
        self.call(room, RoomCall::UpdateSubscriptions { identity, request }).await.is_done()
    }

    /// Sends a data packet as the server; returns whether the room exists.
    pub async fn send_data(&self, room: &str, packet: lk::DataPacket, channel: Channel) -> bool {
        let number = CHANNELS.iter().position(|other| *other == channel).and_then(|number| u8::try_from(number).ok());
        let Some(channel) = number else { return false };
        self.call(room, RoomCall::SendData { packet: Blob::of(&packet), channel }).await.is_done()
    }

    /// Closes a room with reason `ROOM_DELETED` and revokes its participants' tokens; returns whether the room existed.
    pub async fn delete_room(&self, room: &str) -> bool {
        self.call(room, RoomCall::Delete).await.is_done()
    }

    /// Withdraws meeting links on every node.
    ///
    /// # Errors
    /// [`TooManyLinks`] if the room or the cluster has too many withdrawn links.
    pub async fn withdraw_links(&self, links: Revocation) -> Result<(), TooManyLinks> {
        self.actors().withdraw_links(links).await
    }

    /// Media quality of the participants of a room; `None` if the room does not exist.
    pub async fn room_quality(&self, room: &str) -> Option<Vec<ParticipantQuality>> {
        match self.call(room, RoomCall::Quality).await {
            RoomAnswer::Quality(participants) => Some(participants),
            _ => None,
        }
    }

    /// Performs a call at the node that hosts the room.
    pub async fn call(&self, room: &str, call: RoomCall) -> RoomAnswer {
        if self.room(room).await.is_some() {
            return self.perform_room_call(room, call).await;
        }
        match self.host_of(room).await {
            Some(host) => relay::call_room(self.relay(), &host, room, call).await,
            None => RoomAnswer::Nothing,
        }
    }

    /// Performs a call for a room of this node.
    pub async fn perform_room_call(&self, room: &str, call: RoomCall) -> RoomAnswer {
        if call == RoomCall::Quality {
            return self.local_room_quality(room).await.map_or(RoomAnswer::Nothing, RoomAnswer::Quality);
        }
        let actor = match &call {
            RoomCall::Create { epoch, .. } => self.hosted_room(room, Some(epoch.clone())).await.ok(),
            _ => self.room(room).await,
        };
        let Some(actor) = actor else { return RoomAnswer::Nothing };
        match &call {
            RoomCall::RemoveParticipant { identity } => self.revoke_tokens(&actor, Some(identity.clone())).await,
            RoomCall::Delete => self.revoke_tokens(&actor, None).await,
            _ => {}
        }
        call_room_actor(&actor, call).await
    }

    /// Revokes the tokens of one participant, or of all. This happens before they are removed, because a removed client
    /// may join again at once, through any node.
    async fn revoke_tokens(&self, room: &ActorRef<RoomMessage>, identity: Option<String>) {
        let revocations = ask_room(room, |reply| RoomCommand::Revocations { identity, reply }).await;
        if let Some(revocations) = revocations.filter(|revocations| !revocations.is_empty()) {
            self.actors().revoke(revocations).await;
        }
    }
}

/// Passes a call to the room actor. An unreadable message is answered like an unknown room.
async fn call_room_actor(room: &ActorRef<RoomMessage>, call: RoomCall) -> RoomAnswer {
    match call {
        RoomCall::UpdateParticipant { identity, name, metadata, attributes, permission } => {
            let Ok(permission) = permission.map(|permission| permission.read().map(Box::new)).transpose() else {
                return RoomAnswer::Nothing;
            };
            let command =
                |reply| RoomCommand::UpdateParticipant { identity, name, metadata, attributes, permission, reply };
            RoomAnswer::of(ask_room(room, command).await.flatten())
        }
        RoomCall::MuteTrack { identity, track_sid, muted } => {
            let command = |reply| RoomCommand::MuteTrack { identity, track_sid, muted, reply };
            RoomAnswer::of(ask_room(room, command).await.flatten())
        }
        RoomCall::RemoveParticipant { identity } | RoomCall::Disconnect { identity } => {
            let removed = ask_room(room, |reply| RoomCommand::RemoveParticipant { identity, reply }).await;
            RoomAnswer::done(removed.unwrap_or(false))
        }
        RoomCall::Record { info } => {
            let Ok(info) = info.read().map(Box::new) else { return RoomAnswer::Nothing };
            RoomAnswer::of(ask_room(room, |reply| RoomCommand::Record { info, reply }).await.flatten())
        }
        RoomCall::OrderRecording { id, order } => {
            let is_there = ask_room(room, |reply| RoomCommand::OrderRecording { id, order, reply }).await;
            RoomAnswer::done(is_there.unwrap_or(false))
        }
        RoomCall::UpdateMetadata { metadata } => {
            RoomAnswer::of(ask_room(room, |reply| RoomCommand::UpdateMetadata { metadata, reply }).await)
        }
        RoomCall::UpdateSubscriptions { identity, request } => {
            let Ok(request) = request.read() else { return RoomAnswer::Nothing };
            let updated = ask_room(room, |reply| RoomCommand::UpdateSubscriptions { identity, request, reply }).await;
            RoomAnswer::done(updated.unwrap_or(false))
        }
        RoomCall::SendData { packet, channel } => {
            let (Ok(packet), Some(channel)) = (packet.read(), CHANNELS.get(usize::from(channel)).copied()) else {
                return RoomAnswer::Nothing;
            };
            cast_to_room(room, RoomCommand::SendData { packet: Box::new(packet), channel })
        }
        RoomCall::MayWrite { identity } => {
            let may = ask_room(room, |reply| RoomCommand::MayWrite { identity, reply }).await;
            RoomAnswer::done(may.unwrap_or(false))
        }
        // Answered by the media workers, not by the room actor.
        RoomCall::Quality => RoomAnswer::Nothing,
        RoomCall::Create { request, .. } => {
            let Ok(request) = request.read().map(Box::new) else { return RoomAnswer::Nothing };
            RoomAnswer::of(ask_room(room, |reply| RoomCommand::Create { request, reply }).await)
        }
        RoomCall::Room => RoomAnswer::of(ask_room(room, |reply| RoomCommand::Room { reply }).await),
        RoomCall::Participants => {
            let participants = ask_room(room, |reply| RoomCommand::Participants { identity: None, reply }).await;
            RoomAnswer::of(participants.map(|participants| lk::ListParticipantsResponse { participants }))
        }
        RoomCall::Participant { identity } => {
            let command = |reply| RoomCommand::Participants { identity: Some(identity), reply };
            RoomAnswer::of(ask_room(room, command).await.and_then(|mut found| found.pop()))
        }
        RoomCall::PerformRpc { ref request, .. } => {
            let Ok(request) = request.read().map(Box::new) else { return RoomAnswer::Nothing };
            let command = |reply| RoomMessage::Api(Box::new(RoomCommand::PerformRpc { request, reply }));
            RoomAnswer::of(ask_within(room, CALL_TIMEOUT + call.duration(), command).await.flatten())
        }
        RoomCall::MoveParticipant { identity, room: destination } => {
            let Ok(destination) = destination.read().map(Box::new) else { return RoomAnswer::Nothing };
            let command = |reply| RoomCommand::MoveParticipant { identity, room: destination, reply };
            RoomAnswer::done(ask_room(room, command).await.unwrap_or(false))
        }
        RoomCall::ForwardParticipant { identity, room: destination } => {
            let command = |reply| RoomCommand::ForwardParticipant { identity, room: destination, reply };
            RoomAnswer::done(ask_room(room, command).await.unwrap_or(false))
        }
        RoomCall::Meeting { from, path, body } => {
            let reply = ask_room(room, |reply| RoomCommand::Meeting { from, path, body, reply }).await;
            reply.flatten().map_or(RoomAnswer::Nothing, RoomAnswer::Meeting)
        }
        RoomCall::CreateDispatch { request } => {
            let Ok(request) = request.read().map(Box::new) else { return RoomAnswer::Nothing };
            RoomAnswer::of(ask_room(room, |reply| RoomCommand::CreateDispatch { request, reply }).await.flatten())
        }
        RoomCall::DeleteDispatch { id } => {
            RoomAnswer::of(ask_room(room, |reply| RoomCommand::DeleteDispatch { id, reply }).await.flatten())
        }
        RoomCall::Dispatches { id } => {
            let found = ask_room(room, |reply| RoomCommand::Dispatches { id, reply }).await;
            RoomAnswer::of(found.map(|agent_dispatches| lk::ListAgentDispatchResponse { agent_dispatches }))
        }
        RoomCall::Delete | RoomCall::Close => {
            let (reason, action) = (lk::DisconnectReason::RoomDeleted, lk::leave_request::Action::Disconnect);
            cast_to_room(room, RoomCommand::Close { reason, action })
        }
    }
}

fn cast_to_room(room: &ActorRef<RoomMessage>, command: RoomCommand) -> RoomAnswer {
    RoomAnswer::done(room.cast(RoomMessage::Api(Box::new(command))).is_ok())
}

async fn ask_room<T: Send + 'static>(
    room: &ActorRef<RoomMessage>,
    command: impl FnOnce(RpcReplyPort<T>) -> RoomCommand,
) -> Option<T> {
    ask(room, |reply| RoomMessage::Api(Box::new(command(reply)))).await
}
