//! Dispatcher of the messages from other nodes: passes each to the session, actor or service that handles it.

use crate::inbox::{InboxItem, InboxReceiver};
use crate::relay::silent_hosts::SilentHosts;
use crate::relay::wire::HostCloseReason;
use crate::relay::wire::{Call, Cast};
use crate::relay::{Relay, ResumeReason, cluster_rooms, host, host_failover, isolation, wire};
use crate::rooms::Rooms;
use futures_util::FutureExt;
use serde::Serialize;
use starling_certificates::CertificateAnswer;
use starling_cluster::member::MemberId;
use starling_cluster::messaging::{IncomingMessage, Unreadable};
use starling_objects::CATALOG;
use starling_revocation::REVOCATION;
use starling_rooms::Dispatcher;
use starling_rooms::SessionOutput;
use starling_runtime::encoding::WireError;
use starling_runtime::node_calls::{Reply, answer, count_dropped};
use starling_runtime::{clock, encoding};

/// Rooms of one silent host that are reported at a time. If the host stays silent, the next report follows after
/// [`SILENT_HOST_RETRY_INTERVAL`](crate::relay::silent_hosts::SILENT_HOST_RETRY_INTERVAL), without the rooms that have
/// moved.
pub(crate) const SILENT_HOST_ROOMS_MAX: usize = 1_024;

/// Runs until the cluster closes the inbox. Never waits for an actor, since that would delay all other messages.
pub(crate) async fn run(rooms: Rooms, mut inbox: InboxReceiver) {
    let dispatcher = Dispatcher::new(rooms.actors.clone());
    let mut silent_hosts = SilentHosts::default();
    let mut view = rooms.view();
    let first_view = view.borrow_and_update().clone();
    silent_hosts.update(&first_view, clock::now());
    rooms.losses.lock().view_changed(&first_view, clock::now());

    let prompt = || rooms.context().replace_all_connections();
    let mut isolation = std::pin::pin!(isolation::release_clients(rooms.view(), prompt).fuse());
    loop {
        let relay = &rooms.relay;
        let retry_at = relay.tables().retries.next_deadline();
        tokio::select! {
            biased;
            () = clock::due(retry_at) => {
                let due = relay.tables().retries.due(clock::now());
                due.into_iter().for_each(|(to, cast)| relay.send_or_retry(to, cast));
            }
            () = clock::due(silent_hosts.next_deadline()) => {
                report_silent_hosts(&rooms, silent_hosts.due(clock::now()));
            }
            Ok(()) = view.changed() => {
                let view = view.borrow_and_update().clone();
                silent_hosts.update(&view, clock::now());
                rooms.losses.lock().view_changed(&view, clock::now());
                rooms.actors.view_changed(&view);
                rooms.agents().view_changed(&view);
            }
            () = &mut isolation => {}
            () = relay.retry_added.notified() => {}
            item = inbox.next() => match item {
                Some(InboxItem::Message(inbound)) => dispatch(&rooms, &dispatcher, inbound),
                Some(InboxItem::LinkLost(member)) => {
                    host_failover::fail_over(&rooms, &member, relay.link_lost(&member), ResumeReason::LinkLost);
                    rooms.actors.link_lost(member);
                }
                None => return,
            }
        }
    }
}

/// Reports silent hosts to the directory nodes of their rooms. A directory node probes the host and assigns the room to
/// another one if there is no answer; then this node's clients of the room follow it.
fn report_silent_hosts(rooms: &Rooms, silent: Vec<MemberId>) {
    for host in silent {
        let names = rooms.relay.rooms_at_host(&host);
        tracing::info!(%host, rooms = names.len(), "a host is silent, other hosts are sought for its rooms");
        for room in names.into_iter().take(SILENT_HOST_ROOMS_MAX) {
            let rooms = rooms.clone();
            let host = host.clone();
            tokio::spawn(async move {
                if rooms.locate_without(&room, &host).await.is_some_and(|located| located.host != host) {
                    host_failover::fail_over(
                        &rooms,
                        &host,
                        rooms.relay.room_moved(&room, &host),
                        ResumeReason::HostSilent,
                    );
                }
            });
        }
    }
}

/// Handles messages about relayed sessions and calls between nodes; passes on all others.
fn dispatch(rooms: &Rooms, dispatcher: &Dispatcher, inbound: IncomingMessage) {
    match inbound {
        IncomingMessage { from, topic: wire::RELAY, body, reply: None } => dispatch_cast(&rooms.relay, &from, &body),
        IncomingMessage { from, topic: wire::RELAY, body, reply: Some(reply) } => {
            dispatch_call(rooms, dispatcher, from, &body, reply);
        }
        IncomingMessage { topic: REVOCATION, .. } => rooms.revocations().serve(inbound),
        IncomingMessage { topic: CATALOG, .. } => rooms.objects().serve(inbound),
        inbound => dispatcher.dispatch(inbound),
    }
}

fn dispatch_call(rooms: &Rooms, dispatcher: &Dispatcher, from: MemberId, body: &[u8], reply: Reply) {
    let call = match encoding::decode::<Call>(body) {
        Ok(call) => call,
        Err(error) => return unreadable(&from, &error, Some(reply)),
    };
    let Some((reply, admission)) = dispatcher.admit_call(reply) else { return };

    let rooms = rooms.clone();
    tokio::spawn(async move {
        serve(&rooms, from, call, reply).await;
        drop(admission);
    });
}

async fn serve(rooms: &Rooms, from: MemberId, call: Call, reply: Reply) {
    match call {
        Call::Open { session, epoch, join, routing } => {
            let opened = host::open(rooms, (from, session), epoch, &join, routing).await;
            respond(reply, &opened);
        }
        Call::Attach { session, room, sid, ticket } => {
            respond(reply, &host::attach(rooms, from, session, &room, &sid, ticket).await);
        }
        Call::Successor { room, sid } => respond(reply, &rooms.find_successor(&room, sid).await),
        Call::Validate { join } => {
            // An unreadable join is refused when the client joins.
            let valid = match join.decode() {
                Ok(join) => rooms.validate_here(&join).await,
                Err(_) => Ok(()),
            };
            respond(reply, &valid);
        }
        Call::Rooms { after, held: None } => {
            let listed = rooms.snapshot().await.rooms;
            respond(reply, &cluster_rooms::page(listed, after.as_ref()));
        }
        Call::Rooms { after, held: Some(query) } => match rooms.holdings(query.name).await {
            Some(holdings) => {
                let page = cluster_rooms::page_of_names(holdings.rooms, after.as_ref());
                respond(reply, &wire::RoomsPage { has_recent_loss: holdings.has_recent_loss, ..page });
            }
            None => answer(Some(reply), Err(Unreadable { why: "the node's rooms do not answer".into() })),
        },
        Call::Room { room, call, attempt: Some(attempt) } | Call::RepeatRoom { room, call, attempt } => {
            respond(reply, &rooms.perform_attempt(&room, call, attempt).await);
        }
        Call::Room { room, call, attempt: None } => respond(reply, &rooms.call_for_older_node(&room, call).await),
        Call::Archive { call } => respond(reply, &rooms.egress().answer_call(&from, call).await),
        Call::Agents { call } => respond(reply, &rooms.agents().answer_call(&from, call).await),
        Call::Certificates { call } => {
            let answer = rooms.issuer.as_ref().map(|issuer| issuer.answer_call(&from, call));
            respond(reply, &answer.unwrap_or(CertificateAnswer::Unused));
        }
        Call::Storage { call } => respond(reply, &rooms.objects().answer(&from, call).await),
        Call::Node { call } => respond(reply, &rooms.handle_node_call(call).await),
    }
}

fn respond(reply: Reply, message: &impl Serialize) {
    let body = encoding::encode(message).map_err(|error| Unreadable { why: error.to_string() });
    answer(Some(reply), body);
}

fn dispatch_cast(relay: &Relay, from: &MemberId, body: &[u8]) {
    match encoding::decode::<Cast>(body) {
        Ok(Cast::Requests { session, first, frames }) => relay.receive_requests(from, session, first, &frames),
        Ok(Cast::Responses { session, first, frames }) => relay.receive_responses(from, session, first, &frames),
        Ok(Cast::WebSocketClosed { session }) => relay.websocket_closed(from, session),
        Ok(Cast::Detach { session }) => relay.detach_session(from, session),
        Ok(Cast::HandedOver { session, frames, successor }) => {
            relay.session_ended(from, session, frames, Some(SessionOutput::HandedOver(successor)))
        }
        Ok(Cast::HostClosed { session, frames, end }) => {
            relay.session_ended(from, session, frames, (end == HostCloseReason::Close).then_some(SessionOutput::Close))
        }
        Err(error) => unreadable(from, &error, None),
    }
}

fn unreadable(from: &MemberId, error: &WireError, reply: Option<Reply>) {
    count_dropped(if matches!(error, WireError::Version { .. }) { "version" } else { "unreadable" });
    tracing::warn!(%from, %error, "dropped an unreadable relay message");
    answer(reply, Err(Unreadable { why: error.to_string() }));
}
