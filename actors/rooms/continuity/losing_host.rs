//! A host that finds its room served elsewhere, after a pause or a partition. It sends the new host its document, which has
//! the reliable messages that only this host has received, and then its clients.

use crate::continuity::migration::migrate_out::PACK_TIMEOUT;
use crate::continuity::migration::wire::{FindSuccessors, TRANSFER_TIMEOUT};
use crate::continuity::replication::message::MERGE_TIMEOUT;
use crate::continuity::replication::send::merge_into;
use crate::local_rooms::LocalRooms;
use crate::participant::message::ParticipantMessage;
use crate::placement::message::PlacementMessage;
use crate::room::message::RoomMessage;
use crate::room::state::RunningRoom;
use crate::session::Successor;
use futures_util::future::join_all;
use ractor::ActorRef;
use starling_cluster::member::MemberId;
use starling_placement::{Epoch, Located, RoomHints};
use starling_protocol::RoomName;
use starling_room_logic::{Document, MergeSource, RoomInput};
use starling_runtime::calls::ask_within;
use starling_runtime::node_calls::call_any_node;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// Hosts that are offered the document. The winner may have lost or moved the room in turn.
const MERGE_ATTEMPTS: usize = 3;
/// Pause before the room is located again, in which a move ends and views agree.
const MERGE_RETRY_PAUSE: Duration = Duration::from_millis(100);
/// Time limit for locating the room. It exceeds placement's settle window.
const LOCATE_TIMEOUT: Duration = Duration::from_secs(1);

/// A room that this node has lost.
struct LostRoom {
    context: Arc<LocalRooms>,
    placement: ActorRef<PlacementMessage>,
    name: RoomName,
    participants: BTreeMap<String, ActorRef<ParticipantMessage>>,
}

impl RunningRoom {
    /// Has the room's present host merge the document and take the WebSockets that it can. Then the room departs.
    pub(crate) fn yield_to(&self, winner: MemberId, epoch: Epoch, document: Box<Document>) {
        let name = self.name();

        // The winner's checkpoints may have arrived before the notice of its takeover.
        let superseded = self.context.checkpoints.store().sids(&name, &winner);
        for sid in superseded {
            self.context.drop_former_peers(&name, &sid);
        }

        let room = LostRoom {
            context: Arc::clone(&self.context),
            placement: self.placement.clone(),
            name,
            participants: self.participants.clone(),
        };
        let myself = self.myself.clone();
        tokio::spawn(async move {
            let transferred = match room.merge(Located { host: winner, epoch }, &document).await {
                Some(host) => room.hand_over_websockets(&host).await,
                None => BTreeSet::new(),
            };
            let _ = myself.cast(RoomMessage::Input(RoomInput::Depart { transferred }));
        });
    }
}

impl LostRoom {
    /// Returns the host that has the document.
    async fn merge(&self, mut located: Located, document: &Document) -> Option<MemberId> {
        for _ in 0..MERGE_ATTEMPTS {
            let is_merged = self.merge_at(&located, document).await;
            if is_merged == Some(true) {
                return Some(located.host);
            }

            tokio::time::sleep(MERGE_RETRY_PAUSE).await;
            let before = std::mem::replace(&mut located, self.locate().await?);
            // A slow host still merges the document, and a repetition would only add to its load.
            if is_merged.is_none() && before.host == located.host {
                return Some(located.host);
            }
        }

        None
    }

    /// Whether the host has merged the document; `None` without an answer.
    async fn merge_at(&self, Located { host, epoch }: &Located, document: &Document) -> Option<bool> {
        let document = Box::new(document.clone());
        let source = MergeSource::LosingHost;
        if *host != self.context.me {
            return merge_into(&self.context, host, self.name.clone(), epoch.clone(), document, source).await;
        }

        // The room has returned to this node.
        let Some(room) = self.context.served_room(&self.name) else { return Some(false) };
        ask_within(&room, MERGE_TIMEOUT, |reply| RoomMessage::Merge { document, source, reply }).await
    }

    async fn locate(&self) -> Option<Located> {
        let room = self.name.clone();
        let hints = RoomHints::default();
        let message = |reply| PlacementMessage::Locate { room, create: false, hints, failed_host: None, reply };

        ask_within(&self.placement, LOCATE_TIMEOUT, message).await?.ok()
    }

    /// Attaches the WebSockets of the clients whose connections `host` has taken over, which saves them a resume. Returns
    /// the sids of their sessions.
    async fn hand_over_websockets(&self, host: &MemberId) -> BTreeSet<String> {
        let handed = self.successors(host).await.unwrap_or_default().into_iter().map(async |successor| {
            let sid = successor.sid.clone();
            let actor = self.participants.get(&sid)?;
            let message = |reply| ParticipantMessage::TakenOver { successor: Box::new(successor), reply };
            ask_within(actor, PACK_TIMEOUT, message).await?.then_some(sid)
        });

        join_all(handed).await.into_iter().flatten().collect()
    }

    async fn successors(&self, host: &MemberId) -> Option<Vec<Successor>> {
        let request = FindSuccessors { room: self.name.clone(), sids: self.participants.keys().cloned().collect() };
        call_any_node(&*self.context.cluster, &*self.context, host, request, TRANSFER_TIMEOUT).await.ok()
    }
}
