//! Messages between a root and its subrooms.
//!
//! A subroom *attaches*: it sends its whole state under a new attachment number, and the root answers with its own. Both then send
//! numbered changes. After any gap the subroom attaches again.

use crate::continuity::position::Cursor;
use crate::continuity::reliable_message::ReliableMessage;
use crate::settings::MediaSettings;
use crate::subrooms::record::RemoteRecord;
use serde::{Deserialize, Serialize};
use starling_actor_types::blob::Blob;
use starling_actor_types::encoding::{decode, encode};
use starling_cluster_types::member::MemberId;
use starling_media_types::id::TrackKey;
use starling_meeting::Record;
use starling_placement::Epoch;
use starling_protocol::RoomName;
use starling_protocol::{livekit as lk, subroom};
use std::collections::BTreeMap;

/// Attachment number with which a root that has a new host ends any attachment.
pub(crate) const ANY_ATTACHMENT: u64 = 0;

/// A message between a root and one of its subrooms.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct SubroomMessage {
    /// Name of the subroom.
    pub(crate) subroom: RoomName,
    pub(crate) is_for_root: bool,
    pub(crate) attachment: u64,
    /// Position in its direction of the attachment, from 0.
    pub(crate) number: u64,
    /// Only in the message that begins an attachment.
    pub(crate) origin: Option<Origin>,
    /// Each [`Item`] is encoded by itself: the root encodes it once for all subrooms, and receivers skip those of later versions.
    pub(crate) items: Vec<Blob>,
    /// The sender does not have this attachment, or has ended it.
    pub(crate) detaches: bool,
}

impl SubroomMessage {
    /// Name of the room for which the message is meant.
    #[must_use]
    pub fn receiver(&self) -> &str {
        if self.is_for_root { subroom::public_name(&self.subroom) } else { &self.subroom }
    }

    /// The answer if the message cannot reach its receiver; `None` if it needs none.
    #[must_use]
    pub fn refusal(&self) -> Option<Self> {
        (!self.detaches).then(|| Self::detach(self.subroom.clone(), !self.is_for_root, self.attachment))
    }

    pub(crate) fn detach(subroom: RoomName, is_for_root: bool, attachment: u64) -> Self {
        Self { subroom, is_for_root, attachment, detaches: true, ..Self::default() }
    }
}

/// A summary for traces, without the contents of data messages.
impl std::fmt::Display for SubroomMessage {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let direction = if self.is_for_root { "from" } else { "to" };
        let number = self.number;
        write!(formatter, "{direction} {} in attachment {:x}: ", self.subroom, self.attachment)?;
        if self.detaches {
            return write!(formatter, "detach");
        }

        write!(formatter, "number {number}")?;
        for item in self.items.iter().filter_map(|item| decode(&item.bytes()).ok()) {
            match item {
                Item::Member(record) => {
                    let info: lk::ParticipantInfo = record.info.read().unwrap_or_default();
                    write!(formatter, ", {} {} version {}", info.identity, info.sid, info.version)
                }
                Item::Message(SharedMessage { message, .. }) => {
                    write!(formatter, ", message {} of {}", message.sequence, message.sender)
                }
                Item::Left { .. } | Item::Complete | Item::Command { .. } | Item::Closed { .. } => {
                    write!(formatter, ", {item:?}")
                }
                _ => Ok(()),
            }?;
        }

        Ok(())
    }
}

/// The subroom that attaches.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Origin {
    pub instance: u64,
    /// Of two hosts of one subroom, the root keeps the one with the higher epoch.
    pub epoch: Epoch,
    /// Region of its host.
    pub region: String,
}

/// Something that happens between the parts of a large room.
#[derive(Debug)]
pub enum SubroomEvent {
    /// A message has arrived.
    Message {
        /// The sender's node.
        from: MemberId,
        /// The message.
        message: Box<SubroomMessage>,
    },
    /// The result of [`RoomEffect::LocateRoot`](crate::RoomEffect::LocateRoot).
    RootLocated(Option<MemberId>),
}

/// One change, or one part of the whole state.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Item {
    /// A participant has joined or changed.
    Member(Box<RemoteRecord>),
    /// A participant has left, or is not shared any more; `reason` is an `lk::DisconnectReason`.
    Left {
        sid: String,
        reason: i32,
    },
    /// The whole state has been sent. The receiver removes the sender's participants that it did not name.
    Complete,
    Message(SharedMessage),
    /// All receivers have taken the reliable messages up to the [`SubroomMessage`] with this number.
    Consumed(u64),
    /// A packet of a participant's data track.
    Frame {
        sid: String,
        packet: Blob,
    },
    /// To the root: the speakers of the subroom. To a subroom: those of the whole room.
    Speakers(Vec<(TrackKey, f32)>),
    /// `lk::SubscribedQualityUpdate`: the qualities that subscribers behind the sender need.
    Qualities(Blob),
    /// A track has a subscriber behind the sender.
    Subscribed {
        track_sid: String,
    },
    /// To a subroom.
    Room(Box<SharedRoom>),
    /// To a subroom: changed records with the meeting's rules; with `is_whole`, all of them.
    Rules {
        changes: BTreeMap<String, Option<Record>>,
        is_whole: bool,
    },
    /// To a subroom, about one of its participants.
    Command {
        sid: String,
        command: Command,
    },
    /// To a subroom, before [`Command::Admit`]: the end of the root's messages, which the subroom may not have yet.
    Cursor {
        sid: String,
        cursor: Cursor,
    },
    /// To a root that may have been lost with its standby: what the subroom knows of the room.
    LastKnown {
        room: Box<SharedRoom>,
        rules: BTreeMap<String, Record>,
    },
    /// The sender has closed, with an `lk::DisconnectReason` and an `lk::leave_request::Action`.
    Closed {
        reason: i32,
        action: i32,
    },
}

impl Item {
    /// An item beyond the size of a message is left empty, which receivers skip.
    pub(crate) fn encoded(&self) -> Blob {
        let encoded =
            encode(self).inspect_err(|error| tracing::warn!(%error, "a change does not reach the room's other nodes"));
        encoded.map(Blob::from).unwrap_or_default()
    }
}

/// A data message.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct SharedMessage {
    pub message: ReliableMessage,
    /// Index in [`CHANNELS`](crate::CHANNELS).
    pub channel: u8,
    /// Only for a message from the log, which the receiver may have already: its age, since the nodes' clocks may differ.
    pub age_ms: Option<i64>,
    /// The message has metrics of a client.
    pub is_metrics: bool,
}

/// The room as its root has it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct SharedRoom {
    /// `lk::Room`.
    pub info: Blob,
    pub sif_trailer: Blob,
    pub terms: Terms,
    /// Whether the root has sent its own clients this info.
    pub is_announced: bool,
}

/// Settings for the participants of a subroom that are not in the room's info.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Terms {
    pub media: MediaSettings,
    /// Whether viewers who join are listed.
    pub has_viewer_place: bool,
    /// The subroom's share of the members that are listed for their messages, and of those listed for their attributes.
    pub active_listed_max: usize,
}

/// A decision of the root about a participant of a subroom. One that is lost follows again from the state at the next attachment.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Command {
    /// The participant's wait is over.
    Admit,
    /// The participant gets a viewer's place.
    List,
    MakeHost {
        may_record: bool,
    },
    /// With an `lk::DisconnectReason` and an `lk::leave_request::Action`.
    Disconnect {
        reason: i32,
        action: i32,
    },
}
