//! A simulated client: its connection, and what it has received in its session.

use starling_cluster_types::member::MemberId;
use starling_placement::Epoch;
use starling_protocol::{ParticipantIdentity, RoomName};
use starling_room_logic::Routing;
use std::collections::{BTreeMap, VecDeque};

/// A simulated client.
#[derive(Debug)]
pub(crate) struct Client {
    pub(crate) room: RoomName,
    /// The root or subroom to which the client is connected, or on its way.
    pub(crate) part: RoomName,
    /// The way of the current join or resume through a large room.
    pub(crate) routing: Routing,
    /// The side of a partition that the client reaches; `None` = every node.
    pub(crate) side: Option<u8>,
    pub(crate) stage: Stage,
    /// Greatest epoch that the client has received (rule 5), by part.
    pub(crate) seen: BTreeMap<RoomName, Epoch>,
    /// The host that did not answer, by part; the next locate request names it.
    pub(crate) failed_hosts: BTreeMap<RoomName, MemberId>,
    pub(crate) signal_node: usize,
    /// Requests so far, so that each has a number of its own.
    pub(crate) tries: u64,
    /// The client has been connected since the start, or since its latest removal.
    pub(crate) joined: bool,
    /// Time of the first check at which the connection did not work.
    pub(crate) bad_since: Option<u64>,
    /// Time of the last check at which the connection worked. An interruption begins then.
    pub(crate) good_at: u64,
    /// Time at which its transports are connected.
    pub(crate) open_at: u64,
    pub(crate) session: ClientSession,
    /// The last session that a join of the client has started, even one that the client had given up.
    pub(crate) latest_sid: String,
    /// Calls of the server API that remove the client and have not ended a session yet.
    pub(crate) removals_due: u32,
    /// The process that has removed the client last, and when.
    pub(crate) removed_by: Option<(MemberId, u64)>,
}

/// The state of a client's connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    /// Disconnected until this time.
    Away { until: u64 },
    /// Waits for the signal node to locate the room.
    Locating { request: u64, until: u64 },
    /// Waits for the host to admit it.
    Attaching { request: u64, host: usize, member: MemberId, until: u64 },
    /// Connected to its room.
    Connected { host: usize, member: MemberId },
}

impl Client {
    pub(crate) fn new(room: RoomName, comes_at: u64) -> Self {
        Self {
            part: room.clone(),
            room,
            routing: Routing::default(),
            latest_sid: String::new(),
            removals_due: 0,
            removed_by: None,
            side: None,
            stage: Stage::Away { until: comes_at },
            seen: BTreeMap::new(),
            failed_hosts: BTreeMap::new(),
            signal_node: 0,
            tries: 0,
            joined: false,
            bad_since: None,
            good_at: 0,
            open_at: 0,
            session: ClientSession::default(),
        }
    }
}

/// A client's session, from the client's side.
#[derive(Debug, Default)]
pub(crate) struct ClientSession {
    /// `PA_…`, once received.
    pub(crate) sid: Option<String>,
    /// The root or subroom with the session.
    pub(crate) part: RoomName,
    /// Time of the join, or of the resume from which a host rebuilt the session.
    pub(crate) joined_at: u64,
    /// Sids of the tracks that the client has published.
    pub(crate) tracks: Vec<String>,
    /// Sequence number of the last reliable message that the client has sent.
    pub(crate) sent: u32,
    /// Sequence number of the last message received from each sender.
    pub(crate) has: BTreeMap<String, u32>,
    /// The messages that were sent since the join and have not arrived, by sender: number and time.
    pub(crate) owed: BTreeMap<String, VecDeque<(u32, u64)>>,
    /// The last message of each sender that the client has reported or was sent since its last resume.
    pub(crate) known_to_host: BTreeMap<String, u32>,
    /// For a report that waited in a frozen room: its numbers, and the senders whose messages the room has repeated because of it.
    pub(crate) queued_report: Option<(BTreeMap<String, u32>, Vec<String>)>,
    /// The host at the other end of the data channels.
    pub(crate) channels: Option<MemberId>,
    /// Sender and number of messages in transit while the client is unreachable. SCTP retransmits them as long as the
    /// transport exists.
    pub(crate) in_transit: Vec<(String, u32)>,
    /// Requests without a response, with the time of each.
    pub(crate) pending: BTreeMap<u64, (u64, PendingRequest)>,
    pub(crate) numbered: u64,
}

/// A request without a response, with its new metadata.
#[derive(Debug)]
pub(crate) enum PendingRequest {
    Publish,
    SetMetadata(u64),
    SetRoomMetadata(u64),
}

/// The client that sent a request, from its number.
pub(crate) fn client_of(request: u64) -> usize {
    usize::try_from(request & 0xffff).unwrap_or_default()
}

pub(crate) fn identity(client: usize) -> ParticipantIdentity {
    format!("client-{client}").into()
}

/// The client with this identity.
pub(crate) fn client_named(identity: &str) -> Option<usize> {
    identity.strip_prefix("client-")?.parse().ok()
}
