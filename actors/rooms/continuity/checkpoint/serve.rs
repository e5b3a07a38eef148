//! Messages about checkpoints between host, standby and witness, and this node's part in each role.

use crate::continuity::checkpoint::checkpoints::StoredCheckpoint;
use crate::continuity::checkpoint::wire::{CHECKPOINTS, Cast, Decide, DiscardTerm, SessionCheckpoint};
use crate::continuity::migration::wire::TransferBatch;
use crate::local_rooms::LocalRooms;
use crate::room::message::{CheckpointStep, RoomMessage};
use starling_cluster::View;
use starling_cluster::member::{LinkState, MemberId};
use starling_cluster::messaging::Urgency;
use starling_media::codec::Candidate;
use starling_protocol::RoomName;
use starling_room_logic::{
    CheckpointRefusal, FencingTerm, NewCheckpoint, RevokeOutcome, SILENT_HOST_CHECKPOINTS_KEPT, Side,
};
use starling_runtime::clock;
use starling_runtime::encoding::{decode, encode};
use starling_runtime::node_calls::call_node;
use starling_runtime::service::{CallRejection, Handler, Request, Routes};
use std::sync::Arc;
use std::time::Duration;

/// Timeout for one answer of a standby or a witness.
pub(crate) const REVOKE_TIMEOUT: Duration = Duration::from_millis(500);
/// Timeout for the answer to a claim. It is not repeated, and all clients resume without it, so a slow witness is worth the wait.
const CLAIM_TIMEOUT: Duration = Duration::from_secs(2);

/// Makes this node a standby and a witness.
pub(crate) fn register(context: &Arc<LocalRooms>, routes: &mut Routes) {
    routes.add::<DiscardTerm>(context);
    routes.add::<Decide>(context);

    let for_casts = Arc::clone(context);
    routes.add_casts(CHECKPOINTS, move |from, body| receive(&for_casts, &from, &body));
    let for_views = Arc::clone(context);
    routes.on_view(move |view| view_changed(&for_views, view));
}

/// Handles a change of the cluster: checkpoints of a host that is gone are deleted after a while.
fn view_changed(context: &Arc<LocalRooms>, view: &View) {
    if let Some(wait) = context.checkpoints.store().view_changed(view, clock::now()) {
        sweep_after(context, wait);
    }
}

fn sweep_after(context: &Arc<LocalRooms>, wait: Duration) {
    let context = Arc::clone(context);
    tokio::spawn(async move {
        tokio::time::sleep(wait).await;
        context.checkpoints.change(|store| store.sweep(clock::now()));
    });
}

/// Handles messages without a reply.
fn receive(context: &LocalRooms, from: &MemberId, body: &[u8]) {
    match decode::<Cast>(body) {
        Ok(Cast::Store { room, term, sid, serial, checkpoint, ice }) => {
            let number = term.number;
            let bytes = checkpoint.len();
            let answered = ice.into_iter().map(|ice| context.media.standby_paths().answer_for(ice, clock::now()));
            let checkpoint = StoredCheckpoint { encoded: checkpoint, _credentials: answered.collect() };
            context.checkpoints.change(|store| {
                let kept = store.keep(
                    from,
                    term,
                    &room,
                    NewCheckpoint { sid: sid.clone(), serial, checkpoint, bytes },
                    clock::now(),
                );

                if let Err(refusal) = &kept {
                    tracing::debug!(%from, room = room.as_str(), %refusal, "session checkpoint not stored");
                } else {
                    context.drop_former_peers(&room, &sid);
                }

                // The acknowledgement raises the limit of the indices that the host may use. It is also sent after `TooMuch`,
                // because the session's earlier checkpoint, which set that limit, is deleted.
                if matches!(kept, Ok(()) | Err(CheckpointRefusal::TooMuch)) {
                    // Any worker will do: it hands datagrams over to the one that continues the connection.
                    let is_offered = |candidate: &&Candidate| kept.is_ok() && !candidate.tcp;
                    let candidates = context.media.candidates(0).iter().filter(is_offered).cloned().collect();
                    // Without this message the host sends a new checkpoint.
                    let _ = send(context, from, &Cast::Stored { room, term: number, sid, serial, candidates });
                } else {
                    // The host's next checkpoint is refused again.
                    let _ = send(context, from, &Cast::Refused { room, term: number });
                }
            });
        }
        Ok(Cast::Forget { room, term, sid }) => {
            context.checkpoints.change(|store| store.forget(from, &room, term, &sid));
        }
        Ok(Cast::Stored { room, term, sid, serial, candidates }) => {
            if let Some(actor) = context.served.get(&room) {
                let _ = actor.cast(RoomMessage::Checkpoint(CheckpointStep::Stored { term, sid, serial, candidates }));
            }
        }
        Ok(Cast::Refused { room, term }) => {
            if let Some(actor) = context.served.get(&room) {
                let _ = actor.cast(RoomMessage::Checkpoint(CheckpointStep::Refused { term }));
            }
        }
        Err(error) => tracing::debug!(%from, %error, "checkpoint message dropped"),
    }
}

impl Handler<DiscardTerm> for LocalRooms {
    async fn handle(&self, from: &MemberId, DiscardTerm { room, term }: DiscardTerm) -> Result<bool, CallRejection> {
        Ok(self.checkpoints.change(|store| store.discard_term(from, &room, term, clock::now())))
    }
}

impl Handler<Decide> for LocalRooms {
    async fn handle(
        &self,
        from: &MemberId,
        Decide { host, term, side }: Decide,
    ) -> Result<Option<Side>, CallRejection> {
        // Only the host itself may ask as the host.
        if side == Side::Host && host != *from {
            return Ok(None);
        }
        Ok(self.checkpoints.decide(host, term, side))
    }
}

/// Sends a message to a standby or host. Returns its size.
pub(crate) fn send(context: &LocalRooms, to: &MemberId, cast: &Cast) -> Result<usize, ()> {
    let body = encode(cast).map_err(|error| tracing::debug!(%error, "session checkpoint not sent"))?;
    let bytes = body.len();
    context.cluster.cast(to, CHECKPOINTS.topic, Urgency::Needed, body).map(|()| bytes).map_err(drop)
}

/// Ends a fencing term of this host: the standby deletes its checkpoints, or else the witness decides.
pub(crate) async fn revoke(context: &LocalRooms, room: RoomName, term: &FencingTerm) -> RevokeOutcome {
    let host = context.me.clone();
    let number = term.number;
    if ask(context, &term.standby, &DiscardTerm { room, term: number }, REVOKE_TIMEOUT).await == Some(true) {
        return RevokeOutcome::Revoked;
    }

    match ask(context, &term.witness, &Decide { host, term: number, side: Side::Host }, REVOKE_TIMEOUT).await {
        Some(Some(Side::Host)) => RevokeOutcome::Revoked,
        Some(Some(Side::Standby)) => RevokeOutcome::TakenOver,
        Some(None) | None => RevokeOutcome::Unknown,
    }
}

/// Condition for claiming the connections of a room's previous host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Claim {
    /// The host's process or its heartbeats have ended. Where its link has only timed out, seconds have passed, and clients are
    /// resuming already.
    IfHostEnded,
    /// A client has left the host, and cannot resume without its connections.
    EvenIfSilent,
}

/// Returns the connections of a room's previous host, if this node has checkpoints and the witness agrees.
pub(crate) async fn claim(
    context: &Arc<LocalRooms>,
    room: &RoomName,
    claim: Claim,
) -> Option<(MemberId, TransferBatch)> {
    let view = Arc::clone(&context.cluster.view().borrow());
    let has_ended = |host: &MemberId| {
        let host = view.members.get(&host.node_id).filter(|member| member.id == *host);
        claim == Claim::EvenIfSilent
            || host.is_some_and(|host| match host.link {
                LinkState::Closed | LinkState::Unresponsive => true,
                // The directory node has found the host unresponsive: before this node, or only for a moment. After a cut, heartbeats
                // return seconds before the link, whose retransmissions have backed off.
                LinkState::Up | LinkState::Silent => true,
                LinkState::Own | LinkState::Down => false,
            })
    };

    let claimed = context.checkpoints.change(|store| store.claim(room, has_ended, clock::now()));
    let Some(claimed) = claimed else {
        tracing::info!(room = room.as_str(), "no checkpoints of an ended host: clients will resume");
        sweep_after(context, SILENT_HOST_CHECKPOINTS_KEPT);
        return None;
    };

    let host = claimed.host;
    let term = claimed.term;
    let decide = Decide { host: host.clone(), term: term.number, side: Side::Standby };
    let verdict = ask(context, &term.witness, &decide, CLAIM_TIMEOUT).await;
    if verdict != Some(Some(Side::Standby)) {
        tracing::info!(room = room.as_str(), %host, witness = %term.witness, ?verdict, "witness does not let this node continue the connections");
        return None;
    }

    let mut handed = TransferBatch::default();
    for (checkpoint, age) in claimed.sessions {
        match decode::<SessionCheckpoint>(&checkpoint.encoded.bytes()) {
            Ok(SessionCheckpoint { mut session, tracks }) => {
                session.checkpoint_age = Some(age);
                handed.tracks.extend(tracks);
                handed.sessions.push(session);
            }
            Err(error) => tracing::warn!(room = room.as_str(), %host, %error, "session checkpoint not readable"),
        }
    }

    Some((host, handed))
}

/// `within` does not include the round trip.
async fn ask<R: Request>(context: &LocalRooms, of: &MemberId, request: &R, within: Duration) -> Option<R::Answer> {
    let within = within + context.cluster.view().borrow().round_trip(of);
    call_node(&*context.cluster, of, request, within).await.ok()
}
