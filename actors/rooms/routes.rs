//! The messages of other nodes that this node's rooms receive: about placement, replicas, migrations, checkpoints and subrooms.

use crate::actors::RoomActors;
use crate::continuity::{checkpoint, migration, replication};
use crate::placement::PLACEMENT;
use crate::placement::message::PlacementMessage;
use crate::room::subrooms::{self, SUBROOMS};
use crate::session::Admission;
use crate::supervisor::message::SupervisorMessage;
use ractor::ActorRef;
use starling_cluster::member::MemberId;
use starling_placement::{Input, Message};
use starling_runtime::service::{Routes, count_dropped};
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

/// Placement messages that may wait in the placement actor's mailbox; further ones are dropped and counted.
const PLACEMENT_WAITING_MAX: usize = 8_192;

impl RoomActors {
    /// Receives the messages of other nodes, also for the services that the rooms have started.
    pub fn register(&self, routes: &mut Routes) {
        let context = &self.context;
        context.revocations.register(routes);
        context.webhooks.register(routes);
        context.backhauls.register(routes);
        replication::serve::register(self, routes);
        migration::register(context, routes);
        checkpoint::register(context, routes);

        let context = Arc::clone(context);
        routes.add_casts(SUBROOMS, move |from, body| subrooms::receive(&context, from, &body));

        let placement = self.placement.clone();
        let waiting = Arc::default();
        routes.add_casts(PLACEMENT, move |from, body| receive_placement(&placement, &waiting, from, &body));

        let actors = self.clone();
        routes.on_link_lost(move |member| actors.link_lost(member));
    }

    fn link_lost(&self, member: &MemberId) {
        // Both actors run as long as the rooms.
        let _ = self.supervisor.cast(SupervisorMessage::Lost(member.clone()));
        let _ = self.placement.cast(PlacementMessage::Input(Input::LinkLost(member.clone())));
    }
}

fn receive_placement(placement: &ActorRef<PlacementMessage>, waiting: &Arc<AtomicUsize>, from: MemberId, body: &[u8]) {
    let message = match Message::decode(body) {
        Ok(message) => Box::new(message),
        Err(error) => {
            count_dropped("unreadable");
            tracing::debug!(%from, %error, "dropped an unreadable placement message");
            return;
        }
    };
    let Some(admission) = Admission::take(waiting, PLACEMENT_WAITING_MAX) else { return count_dropped("overload") };

    // The placement actor runs as long as the rooms.
    let _ = placement.cast(PlacementMessage::Received { from, message, admission });
}
