//! Handling of locate requests: answer, queue, place the room, or forward the request to its directory node.

use crate::context::Context;
use crate::directory::records::{Assignment, Waiters};
use crate::directory::{Directory, answer};
use crate::effect::LocateError;
use crate::epoch::Located;
use crate::limits::HOPS_MAX;
use crate::message::{DirectoryRefusal, Locate, Message};

impl Directory {
    /// Rule 1: handles the request here, or forwards it to the directory node of this node's view.
    pub(crate) fn locate(&mut self, context: &mut Context<'_>, locate: Locate) {
        let cluster = context.cluster;
        match cluster.directory_node(&locate.room) {
            Some(directory_node) if directory_node == context.me => self.locate_here(context, locate),
            // The sender has detected the loss of the directory node first. A forwarded request would be lost.
            Some(directory_node) if locate.failed_host.as_ref() == Some(directory_node) => {
                answer(context, locate, Err(DirectoryRefusal::Retry));
            }
            Some(directory_node) if locate.hops < HOPS_MAX => {
                let hops = locate.hops + 1;
                context.send(directory_node, Message::Locate(Locate { hops, ..locate }));
            }
            // The nodes' views differ and agree soon.
            _ => answer(context, locate, Err(DirectoryRefusal::Retry)),
        }
    }

    pub(super) fn locate_all(&mut self, context: &mut Context<'_>, waiters: Waiters) {
        for locate in waiters.into_values() {
            self.locate(context, locate);
        }
    }

    /// Answers from the entry, or queues the request until the room has a host. A request that names the entry's host
    /// as failed waits for a probe of that host.
    fn locate_here(&mut self, context: &mut Context<'_>, locate: Locate) {
        // After a stall, another directory node may have placed the room meanwhile.
        if context.is_recovering && self.can_queue(context) {
            self.waiting_for_settle.insert((locate.asker.clone(), locate.request), locate);
            return;
        }

        let known = self.entries.get(&locate.room);
        if let Some(entry) = known.filter(|entry| self.is_active(context, &entry.host)) {
            let host = entry.host.clone();
            let epoch = entry.epoch.clone();
            if locate.failed_host.as_ref() == Some(&host) && host != *context.me {
                self.probe(context, host, epoch, locate);
            } else {
                answer(context, locate, Ok(Located { host, epoch }));
            }
            return;
        }

        // A node with an entry was already the directory node before the change of the members. No other host can
        // register the room, so the request need not wait for the settle window.
        let is_known = known.is_some();
        // The participants of a room whose host died may return without the permission to create rooms.
        let existed = is_known || self.is_orphan(&locate.room);
        if !self.can_queue(context) {
            answer(context, locate, Err(DirectoryRefusal::Retry));
        } else if let Some(Assignment { waiters, .. }) = self.assignments.get_mut(&locate.room) {
            waiters.insert((locate.asker.clone(), locate.request), locate);
        } else if !is_known && self.settling.concerns(&locate, context.me, context.now) {
            self.waiting_for_settle.insert((locate.asker.clone(), locate.request), locate);
        } else if !locate.create && !existed {
            answer(context, locate, Err(DirectoryRefusal::Final(LocateError::NotFound)));
        } else {
            let room = locate.room.clone();
            let hints = locate.hints.clone();
            let waiters = Waiters::from([((locate.asker.clone(), locate.request), locate)]);
            self.assign(context, &room, hints, waiters);
        }
    }
}
