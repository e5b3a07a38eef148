//! Questions to a room: of its shell, and of operators. The answers for operators contain no credentials and no messages of
//! participants.

use crate::continuity::wire::channel_number;
use crate::room::RoomState;
use crate::snapshot::{ParticipantSnapshot, RoomSnapshot};
use crate::state::member::Member;
use serde_json::{Value, json};
use starling_media_types::id::{RoomKey, TrackKey};
use starling_protocol::id::NodeId;
use starling_protocol::token::Claims;
use starling_protocol::{ParticipantIdentity, RoomName};
use std::collections::BTreeMap;
use std::time::Instant;

impl RoomState {
    /// The room's name.
    #[must_use]
    pub fn name(&self) -> &RoomName {
        &self.room.name
    }

    /// The room's key in this node's media plane.
    #[must_use]
    pub fn key(&self) -> RoomKey {
        self.key
    }

    /// Whether the room has closed at this host.
    #[must_use]
    pub fn is_closed(&self) -> bool {
        self.closed
    }

    /// Whether all clients were sent to another host.
    #[must_use]
    pub fn is_retired(&self) -> bool {
        self.retired
    }

    /// Number of published and subscribed tracks.
    #[must_use]
    pub fn track_count(&self) -> usize {
        self.members.counts().tracks
    }

    /// Number of participants whose clients would notice a move of the room, because they resume or join again.
    #[must_use]
    pub fn noticing_count(&self) -> usize {
        let counts = self.members.counts();
        if self.config.handover { counts.noticing } else { counts.participants - counts.remote }
    }

    /// Whether a move of the room would leave a session behind, whose datagrams this node would have to relay.
    pub(crate) fn is_pinned(&self) -> bool {
        self.members.counts().fixed_addresses > 0
    }

    /// Number of participants that do not wait for a resume. If two nodes host one room, placement prefers the one with more.
    pub(crate) fn connected_count(&self) -> usize {
        self.members.counts().connected
    }

    pub(crate) fn has_sessions(&self) -> bool {
        self.members.all().any(|member| member.session().is_some())
    }

    /// Keys of all published tracks, by sid.
    #[must_use]
    pub fn track_keys(&self) -> BTreeMap<String, TrackKey> {
        self.members.track_keys()
    }

    /// Whether this participant's session was restored here, and cannot be resumed until its connections are imported.
    #[must_use]
    pub fn awaits_connections(&self, identity: &ParticipantIdentity, sid: &str) -> bool {
        self.members.by_identity(identity).is_some_and(|member| member.info.sid == sid && member.awaits_connections())
    }

    /// Whether [`RoomState::awaits_connections`] holds for any participant.
    #[must_use]
    pub fn awaits_any_connections(&self) -> bool {
        self.members.counts().awaiting_connections > 0
    }

    /// Whether the session was restored here and its client has not returned.
    #[must_use]
    pub fn awaits_resume(&self, sid: &str) -> bool {
        self.members.get(sid).is_some_and(Member::awaits_resume)
    }

    /// Numbers of the open data channels to a participant.
    #[must_use]
    pub fn open_channels(&self, sid: &str) -> Vec<u8> {
        let channels = self.members.get(sid).and_then(Member::session).into_iter().flat_map(|it| it.channels.keys());
        channels.copied().filter_map(channel_number).collect()
    }

    /// Identity and token of one participant, or of all.
    #[must_use]
    pub fn tokens(&self, identity: Option<&ParticipantIdentity>) -> Vec<(String, Claims)> {
        let token = |member: &Member| (member.info.identity.clone(), member.claims().clone());
        match identity {
            Some(identity) => self
                .members
                .by_identity(identity)
                .filter(|member| member.remote().is_none())
                .map(token)
                .into_iter()
                .collect(),
            None => self.members.participants().map(token).collect(),
        }
    }

    pub(crate) fn snapshot(&self, host: &NodeId, standby: Option<NodeId>, worker: usize) -> RoomSnapshot {
        let participants = self.members.participants().map(|member| ParticipantSnapshot {
            sid: member.info.sid.clone(),
            identity: member.identity().clone(),
            name: member.info.name.clone(),
            state: member.info.state().as_str_name().into(),
            signal_node: signal_node(member).unwrap_or(host).clone(),
            connected: !member.is_disconnected(),
            hidden: member.permission.hidden,
            tracks: member.tracks().keys().cloned().collect(),
            subscriptions: member.subscribed.keys().cloned().collect(),
            joined_at_ms: member.info.joined_at_ms,
        });

        RoomSnapshot {
            name: self.room.name.clone(),
            sid: self.room.sid.clone(),
            host: host.clone(),
            epoch: 0,
            standby,
            exceeds_standby: false,
            worker,
            participants: participants.collect(),
            recordings: self.room.recordings.running().keys().cloned().collect(),
        }
    }

    pub(crate) fn describe(&self, now: Instant) -> Value {
        let people = self.members.participants().map(|member| (member.info.sid.clone(), described(member)));
        json!({
            "name": self.room.name,
            "sid": self.room.sid,
            "metadata": self.room.settings.metadata,
            "max_participants": self.room.settings.max_participants,
            "closes_in_s": self.closes_at.map(|at| at.saturating_duration_since(now).as_secs()),
            "subrooms": self.room.parts.subrooms, "remote_participants": self.members.counts().remote, "participants": people.collect::<serde_json::Map<_, _>>(),
        })
    }
}

fn signal_node(member: &Member) -> Option<&NodeId> {
    member.session()?.signal_node.as_ref()
}

fn described(member: &Member) -> Value {
    json!({
        "info": member.info,
        "permission": member.permission,
        "entry": signal_node(member),
        "listed": member.is_listed(),
        "away": member.awaits_resume(),
        "websocket": !member.is_disconnected(),
        "subscribed": member.subscribed.keys().collect::<Vec<_>>(),
        "crowded_out": member.crowded_out,
        "refused": member.refused,
        "awaited": member.awaited.keys().collect::<Vec<_>>(),
        "reliable_sequence": member.reliable_sequence,
    })
}
