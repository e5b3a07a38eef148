//! This node's answers to operators.

use super::requests::{
    ActorList, Cordon, Drain, Forget, ForgetOutcome, GetActor, GetLoadHistory, GetProgress, GetSettings, ListActors,
    ListBackhauls, ListEvents, PreviewDrain, SetRoles, TakeCensus, Undrain,
};
use crate::drain::{DrainProgress, PlannedMove};
use crate::load_history::LoadMinute;
use crate::node_report::Census;
use crate::rooms::Rooms;
use starling_backhaul::BackhaulReport;
use starling_cluster::member::{Member, MemberId};
use starling_runtime::journal::JournalEntry;
use starling_runtime::service::{CallRejection, Handler, Routes};
use std::collections::BTreeMap;
use std::sync::Arc;

pub(crate) fn register(rooms: &Arc<Rooms>, routes: &mut Routes) {
    routes.add::<Drain>(rooms);
    routes.add::<Undrain>(rooms);
    routes.add::<GetProgress>(rooms);
    routes.add::<PreviewDrain>(rooms);
    routes.add::<Cordon>(rooms);
    routes.add::<SetRoles>(rooms);
    routes.add::<ListEvents>(rooms);
    routes.add::<ListActors>(rooms);
    routes.add::<GetActor>(rooms);
    routes.add::<TakeCensus>(rooms);
    routes.add::<GetLoadHistory>(rooms);
    routes.add::<Forget>(rooms);
    routes.add::<ListBackhauls>(rooms);
    routes.add::<GetSettings>(rooms);
}

impl Handler<Drain> for Rooms {
    async fn handle(&self, _: &MemberId, Drain(plan): Drain) -> Result<DrainProgress, CallRejection> {
        self.drain(plan);
        Ok(self.drain_progress().await)
    }
}

impl Handler<Undrain> for Rooms {
    async fn handle(&self, _: &MemberId, _: Undrain) -> Result<DrainProgress, CallRejection> {
        self.undrain();
        Ok(self.drain_progress().await)
    }
}

impl Handler<GetProgress> for Rooms {
    async fn handle(&self, _: &MemberId, _: GetProgress) -> Result<DrainProgress, CallRejection> {
        Ok(self.drain_progress().await)
    }
}

impl Handler<PreviewDrain> for Rooms {
    async fn handle(&self, _: &MemberId, _: PreviewDrain) -> Result<Vec<PlannedMove>, CallRejection> {
        Ok(self.drain_preview().await)
    }
}

impl Handler<Cordon> for Rooms {
    async fn handle(&self, _: &MemberId, Cordon(is_cordoned): Cordon) -> Result<DrainProgress, CallRejection> {
        self.node.cluster.set_ready(!is_cordoned);
        metrics::gauge!("starling_node_cordoned").set(f64::from(is_cordoned));
        Ok(self.drain_progress().await)
    }
}

impl Handler<SetRoles> for Rooms {
    async fn handle(&self, _: &MemberId, SetRoles(roles): SetRoles) -> Result<DrainProgress, CallRejection> {
        tracing::info!(?roles, "an operator changed the roles of this node");
        self.node.cluster.set_roles(roles);
        Ok(self.drain_progress().await)
    }
}

impl Handler<ListEvents> for Rooms {
    async fn handle(
        &self,
        _: &MemberId,
        ListEvents { after, room }: ListEvents,
    ) -> Result<Vec<JournalEntry>, CallRejection> {
        Ok(self.journal().after(after, room.as_ref()))
    }
}

impl Handler<ListActors> for Rooms {
    async fn handle(&self, _: &MemberId, ListActors { search }: ListActors) -> Result<ActorList, CallRejection> {
        Ok(self.list_actors(&search).await)
    }
}

impl Handler<GetActor> for Rooms {
    async fn handle(&self, _: &MemberId, GetActor { id }: GetActor) -> Result<Option<String>, CallRejection> {
        Ok(self.actor_state(&id).await)
    }
}

impl Handler<TakeCensus> for Rooms {
    async fn handle(&self, _: &MemberId, TakeCensus { signal_node }: TakeCensus) -> Result<Census, CallRejection> {
        Ok(self.census(&signal_node).await)
    }
}

impl Handler<GetLoadHistory> for Rooms {
    async fn handle(&self, _: &MemberId, _: GetLoadHistory) -> Result<Vec<LoadMinute>, CallRejection> {
        Ok(self.load_history.minutes())
    }
}

impl Handler<Forget> for Rooms {
    async fn handle(&self, _: &MemberId, Forget { node }: Forget) -> Result<ForgetOutcome, CallRejection> {
        let view = Arc::clone(&self.view().borrow());
        let member = view.members.get(&node);
        if member.is_some_and(Member::is_alive) {
            return Ok(ForgetOutcome::Alive);
        }

        // Also for a node that is not listed: the next start may still try its address.
        self.node.cluster.forget(&node);
        Ok(if member.is_some_and(Member::is_listed) { ForgetOutcome::Done } else { ForgetOutcome::Unknown })
    }
}

impl Handler<ListBackhauls> for Rooms {
    async fn handle(&self, _: &MemberId, _: ListBackhauls) -> Result<Vec<BackhaulReport>, CallRejection> {
        Ok(self.backhauls.reports())
    }
}

impl Handler<GetSettings> for Rooms {
    async fn handle(&self, _: &MemberId, _: GetSettings) -> Result<BTreeMap<String, String>, CallRejection> {
        Ok(self.settings.borrow().clone())
    }
}
