//! The signal node's role: locates rooms for this node's sessions and retries until the directory node answers.

use crate::context::Context;
use crate::effect::{Effect, LocateError, MessageRefusal, Table};
use crate::epoch::{Located, RoomHints};
use crate::limits::{LOCATE_RETRY, LOCATE_RETRY_REFUSED, LOCATE_TIMEOUT, LOCATES_MAX};
use crate::message::{DirectoryRefusal, Locate, Message};
use starling_cluster_types::member::MemberId;
use starling_protocol::RoomName;
use std::collections::BTreeMap;
use std::time::Instant;

/// The room that a caller needs.
#[derive(Debug)]
pub(super) struct LocateQuery {
    pub(super) room: RoomName,
    pub(super) create: bool,
    pub(super) hints: RoomHints,
    pub(super) failed_host: Option<MemberId>,
}

/// Pending locate requests of this node.
#[derive(Debug, Default)]
pub(super) struct Locator {
    pending: BTreeMap<u64, Pending>,
}

#[derive(Debug)]
struct Pending {
    query: LocateQuery,
    directory_node: Option<MemberId>,
    retry_at: Instant,
    ends_at: Instant,
}

impl Locator {
    pub(super) fn len(&self) -> usize {
        self.pending.len()
    }

    /// Rule 1: sends the request to the directory node.
    pub(super) fn locate(&mut self, context: &mut Context<'_>, request: u64, query: LocateQuery) {
        if self.pending.len() >= LOCATES_MAX && !self.pending.contains_key(&request) {
            context.full(Table::Locates);
            let why = format!("{LOCATES_MAX} other rooms are being located");
            context.effects.push(Effect::Located { request, result: Err(LocateError::Unavailable { why }) });
            return;
        }

        let pending =
            Pending { query, directory_node: None, retry_at: context.now, ends_at: context.now + LOCATE_TIMEOUT };
        let pending = self.pending.entry(request).insert_entry(pending).into_mut();
        send_locate(context, request, pending);
    }

    pub(super) fn cancel(&mut self, request: u64) {
        self.pending.remove(&request);
    }

    pub(super) fn answered(
        &mut self,
        context: &mut Context<'_>,
        from: &MemberId,
        request: u64,
        room: &RoomName,
        result: Result<Located, DirectoryRefusal>,
    ) {
        let Some(pending) = self.pending.get_mut(&request).filter(|pending| pending.query.room == *room) else {
            context.refuse(from, MessageRefusal::Unsolicited);
            return;
        };

        let result = match result {
            // The directory node has not yet detected the end of that host.
            Ok(located) if context.cluster.has_ended(&located.host) => Err(DirectoryRefusal::Retry),
            other => other,
        };

        let result = match result {
            Err(DirectoryRefusal::Retry) => {
                pending.retry_at = context.now + LOCATE_RETRY_REFUSED;
                return;
            }
            Err(DirectoryRefusal::Final(error)) => Err(error),
            Ok(located) => Ok(located),
        };

        self.pending.remove(&request);
        context.effects.push(Effect::Located { request, result });
    }

    /// Rule 7: a pending request goes to the new directory node at once.
    pub(super) fn cluster_changed(&mut self, context: &mut Context<'_>) {
        for (request, pending) in &mut self.pending {
            if context.cluster.directory_node(&pending.query.room) != pending.directory_node.as_ref() {
                send_locate(context, *request, pending);
            }
        }
    }

    /// A request on this link was lost: retry soon.
    pub(super) fn link_lost(&mut self, context: &Context<'_>, member: &MemberId) {
        for pending in self.pending.values_mut().filter(|pending| pending.directory_node.as_ref() == Some(member)) {
            pending.retry_at = pending.retry_at.min(context.now + LOCATE_RETRY_REFUSED);
        }
    }

    pub(super) fn tick(&mut self, context: &mut Context<'_>) {
        let now = context.now;
        for (request, pending) in self.pending.extract_if(.., |_, pending| pending.ends_at <= now) {
            let limit = LOCATE_TIMEOUT.as_secs();
            let why = match pending.directory_node {
                Some(node) => format!("no answer within {limit} s, the last request went to {node}"),
                None => format!("no directory node within {limit} s"),
            };
            context.effects.push(Effect::Located { request, result: Err(LocateError::Unavailable { why }) });
        }

        for (request, pending) in self.pending.iter_mut().filter(|(_, pending)| pending.retry_at <= now) {
            send_locate(context, *request, pending);
        }
    }
}

fn send_locate(context: &mut Context<'_>, request: u64, pending: &mut Pending) {
    let cluster = context.cluster;
    let Some(directory_node) = cluster.directory_node(&pending.query.room) else {
        pending.retry_at = context.now + LOCATE_RETRY_REFUSED;
        return;
    };

    pending.retry_at = context.now + LOCATE_RETRY;
    pending.directory_node = Some(directory_node.clone());
    let LocateQuery { room, create, hints, failed_host } = &pending.query;
    let locate = Locate {
        asker: context.me.clone(),
        request,
        room: room.clone(),
        create: *create,
        hints: hints.clone(),
        failed_host: failed_host.clone(),
        hops: 0,
    };
    if *create && hints.is_return {
        context.send(directory_node, Message::Needed { room: room.clone() });
    }
    context.send(directory_node, Message::Locate(locate));
}
