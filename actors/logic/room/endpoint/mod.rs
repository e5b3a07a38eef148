//! Endpoints: whatever is behind a member of a room. The room sends every member the same [`ToEndpoint`] messages, and handles the same
//! [`FromEndpoint`] messages from each; only this module knows how they travel.
//!
//! A new protocol whose connections end at this node needs no new kind: its actor exchanges these messages as a [`Session`]. A member
//! whose connections are elsewhere needs a variant of [`Endpoint`] with its way of delivery.

pub(crate) mod message;

use crate::client::WebSocket;
use crate::continuity::document::ParticipantRecord;
use crate::effect::RoomEffect;
use crate::endpoint::message::{ForwardMessage, FromEndpoint, ToEndpoint};
use crate::permission;
use crate::signal::Message;
use crate::state::inbox::Inbox;
use starling_cluster_types::member::MemberId;
use starling_media_types::codec::{Channel, Kind};
use starling_media_types::id::{PeerId, RoomKey};
use starling_meeting::TokenFacts;
use starling_protocol::RoomName;
use starling_protocol::id::NodeId;
use std::collections::BTreeMap;

/// The other end of a member.
#[derive(Debug)]
pub(crate) enum Endpoint {
    /// A client whose connections an actor on this node serves.
    Session(Box<Session>),
    /// A participant of another room on this node. `node` receives its tracks, if its session is in a subroom of that room.
    Forwarded { source: RoomKey, node: Option<MemberId> },
    /// The recorders of the room, which share one member.
    Recorder(Recorder),
    /// A participant whose session is in another part of a large room.
    Remote(Remote),
}

/// The place and the grants of a participant in another part of the room.
#[derive(Debug, Default)]
pub(crate) struct Remote {
    /// Id of its subroom; empty for the root.
    pub home: String,
    /// The node that receives its tracks, if it has any.
    pub node: Option<MemberId>,
    pub is_host: bool,
    pub token: TokenFacts,
}

/// The connection of a client, as far as the room has to know it.
#[derive(Debug, Default)]
pub(crate) struct Session {
    /// Last record of the session's actor.
    pub record: ParticipantRecord,
    /// Version of the client's protocol.
    pub protocol: i32,
    /// The node where the WebSocket ends, or ended last.
    pub signal_node: Option<NodeId>,
    /// Number of the current WebSocket. The end of an older one is ignored.
    pub websocket: u64,
    /// Whether the WebSocket is closed. In a partition, the client may be connected to another host of this room.
    pub is_websocket_closed: bool,
    /// Whether the session was restored here and its client has not resumed yet.
    pub awaits_resume: bool,
    /// Open data channels to the client, each with its peer.
    pub channels: BTreeMap<Channel, PeerId>,
    pub inbox: Inbox,
}

/// Recorders take whole lists of participants and speakers, rather than changes.
#[derive(Debug, Default)]
pub(crate) struct Recorder {
    /// Whether participants or tracks have changed since the last list.
    pub needs_roster: bool,
    /// Whether the member exists only for captions, which need no video.
    pub is_audio_only: bool,
    /// Speakers in the last list.
    pub speakers: Vec<String>,
}

/// The result of a message to an endpoint.
#[derive(Debug)]
pub(crate) enum Delivery {
    /// An effect takes the message to the endpoint.
    Effect(RoomEffect),
    /// The endpoint answers at once.
    Answer(FromEndpoint),
    /// The message is for another part of the room.
    Remote(ToEndpoint),
}

impl Endpoint {
    /// Delivers a message of the room with this name to its member `sid`.
    pub(crate) fn deliver(&mut self, room: &RoomName, sid: &str, message: ToEndpoint) -> Option<Delivery> {
        match (&mut *self, message) {
            (Self::Session(_), message) => {
                Some(Delivery::Effect(RoomEffect::To { sid: sid.into(), message: Box::new(message) }))
            }
            (Self::Forwarded { source, .. }, ToEndpoint::Signal(Message::SubscribedQualityUpdate(update))) => {
                let message = ForwardMessage::Quality { room: room.clone(), update: Box::new(update) };
                Some(Delivery::Effect(RoomEffect::ToForwardingRoom { source: *source, message }))
            }
            (Self::Recorder(recorder), ToEndpoint::Subscribe(track) | ToEndpoint::TrackChanged(track)) => {
                // Recorders need the highest quality of every video that they can decode.
                let is_recorded = track.kind == Kind::Video && !track.is_encrypted() && !recorder.is_audio_only;
                let codec = track.codec_names().into_iter().next().unwrap_or_default();
                let request = FromEndpoint::RequestQuality { track_sid: track.info.sid, codec, quality: Some(2) };
                is_recorded.then_some(Delivery::Answer(request))
            }
            (Self::Recorder(recorder), ToEndpoint::Encoded(response)) => {
                recorder.needs_roster |= response.is_update();
                None
            }
            (Self::Remote(_), message) => Some(Delivery::Remote(message)),
            (Self::Forwarded { .. } | Self::Recorder(_), _) => None,
        }
    }

    /// The facts of the member's token.
    pub(crate) fn token(&self) -> TokenFacts {
        match self {
            Self::Session(session) => TokenFacts::of(&session.record.claims),
            Self::Remote(remote) => remote.token.clone(),
            Self::Forwarded { .. } | Self::Recorder(_) => TokenFacts::default(),
        }
    }

    /// Whether the member is a participant in LiveKit's sense: the server API lists it, webhooks report it, and limits apply to it.
    pub(crate) fn is_participant(&self) -> bool {
        !matches!(self, Self::Recorder(_))
    }
}

impl Session {
    /// Whether the client has no WebSocket here.
    pub(crate) fn is_disconnected(&self) -> bool {
        self.awaits_resume || self.is_websocket_closed
    }

    /// Stores the record of the session's actor, which may have sent it before it received a change of the role.
    pub(crate) fn update_record(&mut self, mut record: ParticipantRecord) {
        let own = &self.record.claims.video;
        if own.cohost {
            permission::grant_cohost(&mut record.claims.video, own.room_record);
        } else {
            permission::revoke_cohost(&mut record.claims.video);
        }
        self.record = record;
    }

    /// The client is connected by this WebSocket.
    pub(crate) fn attach(&mut self, websocket: &WebSocket) {
        self.websocket = websocket.number;
        self.signal_node = Some(websocket.signal_node.clone());
        self.awaits_resume = false;
        self.is_websocket_closed = false;
    }
}
