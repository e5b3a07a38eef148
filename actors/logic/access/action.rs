//! The actions that holders of tokens request, and their objects.

use starling_protocol::RoomName;

/// The thing that a caller wants to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Enter the token's room over `/rtc` or by telephone.
    Join,
    /// Send media to the token's room by WHIP.
    PublishByWhip,
    /// Receive media of the token's room by WHEP.
    WatchByWhep,
    /// Read the addresses of the other nodes, and the welcome messages.
    ReadLobby,
    /// Send requests for chat, polls and other features to the token's room, which applies its locks.
    UseRoom,
    /// Upload and download chat files.
    UseFiles,
    /// Register an agent worker.
    RegisterAgent,
    /// Create a room, or change its settings.
    CreateRoom,
    /// List the rooms of the cluster.
    ListRooms,
    /// End a meeting for everyone.
    EndMeeting,
    /// List, mute, spotlight, admit and remove participants.
    Moderate,
    /// Remove a host by link, login or role, or change that host's permissions.
    ModerateHost,
    /// Use the calls for a room that the meeting page lacks, such as `SendData`, `PerformRpc` and dispatches.
    Administer,
    /// Move or forward participants into a room.
    TransferInto,
    /// Revoke tokens that have not been issued yet.
    RevokeFutureTokens,
    /// Record or stream a whole room, and list and control these recordings.
    Record,
    /// Record single participants or tracks, or name files and buckets.
    RecordWithOptions,
    /// Name webhooks, or buckets that the node's own credentials open.
    RecordAsApplication,
    /// Download a recording or its transcript, or create a link to it.
    ReadRecording,
    /// Manage the stream key of *Stream from OBS*.
    ManageStreamKey,
    /// Manage any ingress.
    ManageIngress,
    /// Manage SIP trunks and dispatch rules.
    ManageSip,
    /// Dial and transfer calls with the SIP API.
    CallBySip,
    /// Create guest links, withdraw links, read the PIN and call guests.
    Invite,
    /// Create host links.
    InviteHost,
}

impl Action {
    /// Whether the decision for a role in a meeting depends on the meeting's facts. A room checks its joins itself, and the lobby has to
    /// work while the room does not answer.
    #[must_use]
    pub fn needs_standing(self) -> bool {
        use Action::*;
        !matches!(self, Join | PublishByWhip | WatchByWhep | ReadLobby | RegisterAgent | ManageSip | CallBySip)
    }
}

/// The thing to which an action applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Object<'a> {
    /// The token's own room, or whichever object the body will name. A caller who is refused here is refused for every object.
    Any,
    /// The room with this name. An empty name stands for all rooms.
    Room(&'a RoomName),
    /// A breakout room of the caller's meeting.
    BreakoutRoom {
        /// Its number, from 1.
        number: usize,
        /// Whether the meeting's breakout rooms are open.
        is_open: bool,
    },
    /// A chat file of the token's room.
    File {
        /// Unix time of its upload, milliseconds.
        uploaded_ms: i64,
    },
    /// A recording or a live stream.
    Recording(Recording<'a>),
}

/// The facts about a recording.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Recording<'a> {
    /// Name of the recorded room.
    pub room: &'a str,
    /// Id of the recorded room.
    pub room_sid: &'a str,
    /// Unix time of its start, milliseconds.
    pub started_ms: i64,
    /// Whether the room is a breakout room.
    pub is_of_breakout_room: bool,
    /// Whether the room's stored meeting has an owner.
    pub has_owner: bool,
    /// Whether the owner has stopped sharing the recording.
    pub is_unshared: bool,
    /// Whether the meeting belongs to an application of BigBlueButton's API, which decides who watches.
    pub is_of_integration: bool,
}
