//! Answers calls about streams, also those of this node's own recorders.

use starling_cluster::member::Role;
use starling_core::Plan;
use starling_protocol::livekit as lk;
use starling_rooms::NodeContext;
use starling_streams::{StreamAnswer, StreamCall, Streams};

pub(crate) async fn answer(shared: &NodeContext, streams: &Streams, id: &str, call: StreamCall) -> StreamAnswer {
    match call {
        StreamCall::Find => streams.find(id),
        StreamCall::Feed { feed, urls } => streams.feed(id, feed, urls),
        StreamCall::Stop => streams.stop(id),
        StreamCall::Start(egress) => {
            let plan = egress.read::<lk::EgressInfo>().ok().and_then(|it| Plan::of_request(it.request.as_ref()).ok());
            match (plan.and_then(|plan| plan.composition), free_millicores(shared)) {
                (Some(composition), Some(free)) => streams.start(id, composition, free).await,
                (None, _) => StreamAnswer::Refused("this version cannot read the request".to_owned()),
                (_, None) => StreamAnswer::Refused("it drains, or lacks the role transcode".to_owned()),
            }
        }
    }
}

/// The CPU that this node's meetings leave; `None` if it takes no streams.
fn free_millicores(shared: &NodeContext) -> Option<u32> {
    let view = shared.cluster.view();
    let view = view.borrow();
    let metadata = view.members.get(&view.me.node_id)?.metadata.as_ref()?;
    let meetings = metadata.load.cpu_millicores.saturating_sub(metadata.load.recordings.stream_millicores);
    let free = metadata.capacity.cpu_millicores.saturating_sub(meetings);
    (metadata.roles.contains(&Role::Transcode) && !metadata.draining).then_some(free)
}
