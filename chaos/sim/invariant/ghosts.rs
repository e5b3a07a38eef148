//! At the end every session has its client, and every client its session.

use crate::violation::BrokenInvariant;
use crate::world::World;
use std::collections::BTreeSet;

impl World {
    pub(crate) fn judge_ghosts(&mut self) {
        let mut found = None;
        for (room, actor) in self.nodes.iter().flat_map(|node| &node.rooms) {
            let participants: BTreeSet<&str> = actor.participants.values().map(String::as_str).collect();
            let ghost = actor.core.sessions().find(|(sid, _)| !participants.contains(sid));
            if let Some((sid, is_there)) = ghost {
                found = Some(format!("{sid} is in {room} without a client (shown as connected: {is_there})"));
            }
            if let Some(sid) = participants.iter().find(|sid| !actor.core.has_session(sid)) {
                found = Some(format!("a client is in {room} as {sid}, but the room has no such session"));
            }
        }

        if let Some(why) = found {
            self.report_violation(BrokenInvariant::Ghost(why));
        }
    }
}
