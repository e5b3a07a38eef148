//! The steps by which one node removes what erasures have left of their subjects. All of them can be repeated.

use crate::subject::Subject;
use crate::table::Erasure;
use futures_util::future::join_all;
use starling_audit::AuditTrail;
use starling_cluster::member::MemberId;
use starling_ingress::Ingress;
use starling_integrations::bigbluebutton::{BigBlueButton, without_attendees};
use starling_node::{Rooms, Unavailable};
use starling_protocol::id::NodeId;
use starling_runtime::node_calls::other_nodes;
use starling_stored_meetings::StoredMeetings;
use starling_tables::PurgedTable;
use starling_telephone::Telephone;
use starling_webhooks::{Callback, QueuedEvent};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The services whose data an erasure changes.
#[derive(Debug)]
pub struct Stores {
    /// Journal, room logs, objects and webhooks.
    pub rooms: Rooms,
    /// Names in the audit trail.
    pub audit_trail: Arc<AuditTrail>,
    /// Stored meetings.
    pub meetings: Arc<StoredMeetings>,
    /// Ingresses.
    pub ingress: Arc<Ingress>,
    /// Dispatch rules.
    pub telephone: Arc<Telephone>,
    /// Meetings of applications.
    pub bigbluebutton: Arc<BigBlueButton>,
}

impl Stores {
    /// A failed step does not keep the later ones from removing what they can.
    pub(crate) async fn purge(&self, erasures: &[Erasure]) -> Result<(), Unavailable> {
        let mut results = vec![self.forget_events(erasures).await];
        results.push(self.rooms.close_room_logs().await);

        let tables: [&dyn PurgedTable; 7] = [
            self.audit_trail.table().await?,
            self.rooms.objects().table(),
            self.rooms.webhooks().table(),
            self.meetings.table(),
            self.ingress.table(),
            self.telephone.routing().table(),
            self.bigbluebutton.table(),
        ];

        let sources = self.sources(erasures);
        results.extend(join_all(tables.map(|table| table.purge(&sources))).await);

        if let Some(database) = self.rooms.storage().database() {
            results.push(database.rewrite().await);
        }
        results.into_iter().collect()
    }

    async fn forget_events(&self, erasures: &[Erasure]) -> Result<(), Unavailable> {
        for erasure in erasures {
            self.rooms.journal().erase(|facts| erasure.subject.covers_journal_entry(facts));
            self.discard_events(&erasure.subject, erasure.at_ms).await?;
        }
        Ok(())
    }

    /// The undelivered webhooks and callbacks about a subject up to a time.
    pub async fn events(&self, subject: &Subject, until_ms: i64) -> Result<Vec<QueuedEvent>, Unavailable> {
        let is_covered =
            |queued: &QueuedEvent| queued.event.created_at <= until_ms / 1_000 && subject.covers_event(queued);
        self.rooms.webhooks().queued(is_covered).await
    }

    /// Drops these events. A meeting's attendance is still sent for the other people.
    pub async fn discard_events(&self, subject: &Subject, until_ms: i64) -> Result<(), Unavailable> {
        let webhooks = self.rooms.webhooks();
        let events = self.events(subject, until_ms).await?;

        let mut replacements: Vec<Callback> = Vec::new();
        for callback in events.iter().filter_map(|queued| queued.callback.as_ref()) {
            if !subject.has_room(&callback.room) {
                replacements
                    .extend(without_attendees(callback, |user| subject.has_participant(&callback.room, &user.into())));
            }
        }

        webhooks.send_callbacks(replacements).await;

        webhooks.discard(events.into_iter().map(|queued| queued.event.id).collect()).await;
        Ok(())
    }

    /// The nodes that have the deletions. Each table travels by itself, so an erasure can arrive before them.
    fn sources(&self, erasures: &[Erasure]) -> Vec<MemberId> {
        let me = self.rooms.me();
        let origins: BTreeSet<&NodeId> =
            erasures.iter().map(|erasure| &erasure.node).filter(|node| **node != me).collect();
        let others = other_nodes(&*self.rooms.node().cluster);
        let living: Vec<MemberId> = others.iter().filter(|other| origins.contains(&other.node_id)).cloned().collect();
        if living.len() == origins.len() { living } else { others }
    }
}
