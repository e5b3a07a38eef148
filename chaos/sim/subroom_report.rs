//! Statistics of rooms with subrooms.

use starling_protocol::subroom::is_subroom;
use starling_room_logic::RoomState;

/// Events of one kind of part.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PartCounts {
    /// Starts from a replica after the loss of the host.
    pub failovers: u64,
    /// Migrations.
    pub moves: u64,
    /// Hosts that lost a conflict.
    pub conflicts: u64,
    /// Times that another node continued the connections with their keys.
    pub takeovers: u64,
}

/// Statistics of the subrooms of a history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SubroomReport {
    /// Events of roots while they had subrooms.
    pub roots: PartCounts,
    /// Events of subrooms.
    pub subrooms: PartCounts,
    /// Subrooms that started without a replica.
    pub started: u64,
    /// Attempts of subrooms to attach to a root.
    pub attachments: u64,
    /// Tickets that clients followed.
    pub tickets: u64,
    /// Joins for which a subroom had no place.
    pub refusals: u64,
    /// Calls of the server API that a root delegated.
    pub delegations: u64,
    /// Tracks of another part to which a client was subscribed at the end.
    pub remote_tracks: u64,
    /// Packets with a checked SRTP index.
    pub packets: u64,
}

impl SubroomReport {
    /// The counts for this kind of part; `None` for a room without subrooms.
    pub(crate) fn of(&mut self, room: &RoomState) -> Option<&mut PartCounts> {
        room.is_large().then_some(if is_subroom(room.name()) { &mut self.subrooms } else { &mut self.roots })
    }

    /// Adds the statistics of another history.
    pub(crate) fn add(&mut self, other: Self) {
        for (sum, of) in [(&mut self.roots, other.roots), (&mut self.subrooms, other.subrooms)] {
            sum.failovers += of.failovers;
            sum.moves += of.moves;
            sum.conflicts += of.conflicts;
            sum.takeovers += of.takeovers;
        }

        self.started += other.started;
        self.attachments += other.attachments;
        self.tickets += other.tickets;
        self.refusals += other.refusals;
        self.delegations += other.delegations;
        self.remote_tracks += other.remote_tracks;
        self.packets += other.packets;
    }
}

impl std::fmt::Display for SubroomReport {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { roots, subrooms, started, attachments, tickets, refusals, delegations, remote_tracks, packets } =
            self;
        writeln!(formatter, "{started} subrooms started, {attachments} attempts to attach")?;
        writeln!(
            formatter,
            "  {tickets} tickets, {refusals} refused for lack of a place; {delegations} calls delegated"
        )?;

        for (kind, PartCounts { failovers, moves, conflicts, takeovers }) in [("roots", roots), ("subrooms", subrooms)]
        {
            writeln!(
                formatter,
                "  {kind}: {failovers} failovers, {moves} moves, {conflicts} conflicts, {takeovers} takeovers of SRTP keys"
            )?;
        }

        write!(
            formatter,
            "  {remote_tracks} subscriptions across parts at the end; {packets} SRTP indices, each used once"
        )
    }
}
