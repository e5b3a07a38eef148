//! Rooms with subrooms, as their directory node sees them. All subrooms of a room have one directory node, which is also that of
//! the root.

use crate::context::Context;
use crate::directory::Directory;
use crate::directory::records::Entry;
use crate::limits::{GATHER_INTERVAL, REBALANCE_COOLDOWN, SMALL_SUBROOM};
use crate::move_cause::MoveCause;
use starling_cluster_types::member::{Member, MemberId};
use starling_protocol::RoomName;
use starling_protocol::subroom::{self, ID_PREFIX, root_of};

impl Directory {
    /// Whether this node has an entry of a subroom of the room.
    pub(super) fn has_subrooms(&self, root: &RoomName) -> bool {
        self.subrooms(root).next().is_some()
    }

    fn subrooms<'a>(&'a self, root: &'a RoomName) -> impl Iterator<Item = (&'a RoomName, &'a Entry)> {
        let prefix = subroom::name(root, ID_PREFIX);
        let similar =
            self.entries.range(prefix.clone()..).take_while(move |(name, _)| name.starts_with(prefix.as_str()));
        similar.filter(move |(name, _)| root_of(name) == Some(root))
    }

    /// Moves at most one small subroom that is the only part of its room on its node to a node with another part. Each such move
    /// takes a node from the room, and small subrooms never move for balance, so no move is reversed.
    pub(super) fn gather_subroom(&mut self, context: &mut Context<'_>) {
        let is_calm = context.cluster.draining().next().is_none();
        if !self.gathers_subrooms || !is_calm || self.gather_at.is_some_and(|at| context.now < at) {
            return;
        }
        self.gather_at = Some(context.now + GATHER_INTERVAL);

        let is_due =
            |entry: &Entry| entry.participants < SMALL_SUBROOM && context.now >= entry.since + REBALANCE_COOLDOWN;
        let mut due = self.entries.iter().filter(|(_, entry)| is_due(entry));
        let found = due.find_map(|(room, entry)| Some((room.clone(), self.gathering_node(context, room, entry)?)));
        if let Some((room, target)) = found
            && self.start_migration(context, &room, Some(&target), MoveCause::Balance, None).is_err()
            && let Some(entry) = self.entries.get_mut(&room)
        {
            entry.since = context.now;
        }
    }

    /// Starts the rest of a pinned room again. A new entry rests anyway, so a new directory node needs no earlier message.
    pub(crate) fn postpone_gathering(&mut self, context: &Context<'_>, from: &MemberId, room: &RoomName) {
        if let Some(entry) = self.entries.get_mut(room).filter(|entry| entry.host == *from) {
            entry.since = context.now;
        }
    }

    /// The least loaded member in the subroom's region that hosts another part of the room; `None` if the subroom's host does.
    fn gathering_node(&self, context: &Context<'_>, room: &RoomName, entry: &Entry) -> Option<MemberId> {
        let root = room.root()?;
        let parts = || self.subrooms(&root).chain(self.entries.get_key_value(&root));

        // Without the root's entry, the subroom could move away from the root.
        if !self.entries.contains_key(&root) || parts().any(|(name, _)| self.migrations.contains_key(name)) {
            return None;
        }

        let has_other_part = |host: &MemberId| parts().any(|(name, part)| name != room && part.host == *host);
        let source = context.cluster.members().find(|member| member.id == entry.host && !has_other_part(&member.id))?;
        let is_able = |member: &Member| member.takes_rooms() && member.region() == source.region();
        let targets = context.cluster.members().filter(|member| is_able(member) && has_other_part(&member.id));
        let shares = targets.filter_map(|member| Some((self.selector.utilisation(member, context.now)?, &member.id)));

        shares.min_by(|(one, _), (other, _)| one.total_cmp(other)).map(|(_, id)| id.clone())
    }
}
