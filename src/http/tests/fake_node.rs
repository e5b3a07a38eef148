//! The answers of the node `one` to operators.

use super::fake_rooms::FakeRooms;
use starling_cluster::member::{MemberId, NodeId};
use starling_node::{
    ActorEntry, ActorList, Cordon, DataLeft, Drain, DrainProgress, DrainStage, Forget, ForgetOutcome, GetActor,
    GetProgress, ListActors, ListEvents, PlannedMove, PreviewDrain, RemainingRoom, SetRoles, Undrain,
};
use starling_runtime::service::{CallRejection, Handler, Request, Routes};
use std::fmt::Debug;
use std::sync::Arc;

/// Notes each request in [`FakeRooms::calls`].
struct Answering<R: Request>(Arc<FakeRooms>, fn(R) -> R::Answer);

impl<R: Request + Debug> Handler<R> for Answering<R> {
    async fn handle(&self, _: &MemberId, request: R) -> Result<R::Answer, CallRejection> {
        self.0.calls.lock().expect("calls").push(format!("{request:?}"));
        Ok(self.1(request))
    }
}

pub(super) fn routes(rooms: &Arc<FakeRooms>) -> Arc<Routes> {
    fn add<R: Request + Debug>(routes: &mut Routes, rooms: &Arc<FakeRooms>, answer: fn(R) -> R::Answer) {
        routes.add::<R>(&Arc::new(Answering(Arc::clone(rooms), answer)));
    }

    let mut routes = Routes::default();
    add::<ListEvents>(&mut routes, rooms, |_| Vec::new());
    add::<ListActors>(&mut routes, rooms, |request| ActorList { kinds: Vec::new(), found: found(&request.search) });
    add::<GetActor>(&mut routes, rooms, |request| match request.id.as_str() {
        "0.7" => Some(r#"{"name":"r"}"#.into()),
        "0.8" => Some("null".into()),
        _ => None,
    });
    add::<PreviewDrain>(&mut routes, rooms, |_| {
        vec![
            PlannedMove { room: "a".into(), participants: 2, to: Ok(id("two")) },
            PlannedMove { room: "b".into(), participants: 0, to: Err("full".into()) },
        ]
    });
    add::<Forget>(&mut routes, rooms, |request| match request.node.as_str() {
        "gone" => ForgetOutcome::Done,
        "hidden" => ForgetOutcome::Alive,
        _ => ForgetOutcome::Unknown,
    });

    add::<Drain>(&mut routes, rooms, progress);
    add::<Undrain>(&mut routes, rooms, progress);
    add::<GetProgress>(&mut routes, rooms, progress);
    add::<Cordon>(&mut routes, rooms, progress);
    add::<SetRoles>(&mut routes, rooms, progress);
    routes.finish().expect("distinct routes")
}

fn id(name: &str) -> NodeId {
    NodeId::try_from(name.to_owned()).expect("node id")
}

fn progress<R>(_: R) -> DrainProgress {
    DrainProgress {
        node: id("one"),
        stage: DrainStage::Late,
        rooms_left: 1,
        streams: 0,
        rooms: vec![RemainingRoom { room: "b".into(), participants: 0, why: Some("full".into()) }],
        entries: 3,
        data: Some(DataLeft { objects: 2, recordings: 1, lacks_target: true }),
        is_scale_in: false,
    }
}

fn found(search: &str) -> Vec<ActorEntry> {
    let id = "0.7".to_owned();
    let kind = "room".to_owned();
    let name = "r".to_owned();
    let room = ActorEntry { id, kind, name: name.into(), room: None, waiting: 3 };
    [room].into_iter().filter(|room| room.name.contains(search)).collect()
}
