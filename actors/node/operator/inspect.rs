//! Inspection of this node's actors for operators: their number, mailboxes and states.

use crate::node_report::{ActorCount, ActorEntry, answer_ms};
use crate::operator::ActorList;
use crate::rooms::Rooms;
use starling_protocol::RoomName;
use starling_runtime::inspection::InspectedActor;
use starling_runtime::mailbox::depth;
use std::sync::atomic::Ordering;

/// Actors that one answer lists; operators find others by searching.
pub(crate) const ACTORS_LISTED_MAX: usize = 100;

impl Rooms {
    /// Summary of all actors by kind, and the actors that contain the search text, fullest mailbox first.
    pub(super) async fn list_actors(&self, search: &str) -> ActorList {
        let mut all = self.all_actors().await;
        all.sort_by(|(one, _), (other, _)| (other.waiting, &one.name).cmp(&(one.waiting, &other.name)));
        let mut kinds = Vec::new();
        for kind in ["placement", "supervisor", "keeper", "archive", "room", "participant", "recorder"] {
            let of_kind = || all.iter().filter(|(entry, _)| entry.kind == kind);
            let answer_ms = match of_kind().next() {
                Some((_, fullest)) => answer_ms(fullest).await,
                None => None,
            };
            let failures = self.local().failures();

            let failures = match kind {
                "room" => failures.rooms.load(Ordering::Relaxed),
                "participant" => failures.participants.load(Ordering::Relaxed),
                "recorder" => self.egress().failed_recorders(),
                _ => 0,
            };

            let waiting = of_kind().map(|(entry, _)| entry.waiting).sum();
            kinds.push(ActorCount { kind: kind.into(), count: of_kind().count(), waiting, answer_ms, failures });
        }

        let found = all.into_iter().map(|(entry, _)| entry).filter(|entry| entry.contains(search));
        ActorList { kinds, found: found.take(ACTORS_LISTED_MAX).collect() }
    }

    /// State of an actor as JSON, `null` if it is too busy to answer; `None` if there is no such actor.
    pub(super) async fn actor_state(&self, id: &str) -> Option<String> {
        let (_, actor) = self.all_actors().await.into_iter().find(|(entry, _)| entry.id == id)?;
        Some(actor.state().await.unwrap_or_default().to_string())
    }

    async fn all_actors(&self) -> Vec<(ActorEntry, InspectedActor)> {
        let entry_of = |kind: &str, name: String, room: Option<RoomName>, actor: InspectedActor| {
            let id = actor.id().to_string();
            let waiting = depth(actor.id());
            (ActorEntry { id, kind: kind.into(), name: name.into(), room, waiting }, actor)
        };

        let of_rooms = self.actors.inspect().into_iter();
        let mut all: Vec<_> = of_rooms.map(|it| entry_of(it.kind, it.name, it.room, it.actor)).collect();
        all.push(entry_of("agents", "agents".into(), None, self.agents().inspect()));
        all.push(entry_of("archive", "archive".into(), None, self.egress().inspect()));

        let recorders = self.egress().inspect_recorders().await.into_iter();
        all.extend(recorders.map(|(id, actor)| entry_of("recorder", id, None, actor)));
        all
    }
}
