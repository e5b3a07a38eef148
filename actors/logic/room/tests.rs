//! Values for the tests of all modules.

use crate::client::Join;
use starling_cluster_types::View;
use starling_cluster_types::member::{
    BootId, Capacity, LinkState, Member, MemberId, MemberState, NodeId, NodeMetadata,
};
use starling_protocol::join::JoinParameters;
use starling_protocol::livekit as lk;
use starling_protocol::token::{Claims, VideoGrants};

/// Join of a client with signalling v0 and all permissions.
pub(crate) fn join(room: &str, identity: &str) -> Join {
    let video = VideoGrants { room_join: true, room: room.into(), ..Default::default() };
    Join {
        claims: Claims { sub: identity.into(), name: identity.into(), video, ..Default::default() },
        parameters: JoinParameters {
            client: lk::ClientInfo { protocol: 17, client_protocol: 2, ..Default::default() },
            auto_subscribe: true,
            ..Default::default()
        },
        remote: ([127, 0, 0, 1], 1).into(),
        rejoins: false,
        routing: crate::Routing::default(),
    }
}

/// Metadata of a node that accepts rooms.
pub(crate) fn node_metadata(node_id: &str) -> NodeMetadata {
    let node_id: NodeId = serde_json::from_value(node_id.into()).unwrap();
    NodeMetadata {
        capacity: Capacity { cpu_millicores: 4_000, egress_mbps: 1_000 },
        ..NodeMetadata::new(MemberId { node_id, boot_id: BootId::after(None, 1) })
    }
}

pub(crate) fn websocket(number: u64) -> crate::WebSocket {
    crate::WebSocket { number, signal_node: serde_json::from_value("here".into()).unwrap() }
}

/// A cluster of these nodes, as `ND_me` sees it.
pub(crate) fn view(nodes: &[&str]) -> View {
    let members = nodes.iter().map(|node| {
        let facts = node_metadata(node);
        let state = MemberState::Serving;
        let link = LinkState::Up;
        let address = ([127, 0, 0, 1], 1).into();
        let member = Member {
            id: facts.member.clone(),
            address,
            state,
            link,
            round_trip: std::time::Duration::ZERO,
            metadata: Some(facts),
        };
        (member.id.node_id.clone(), member)
    });
    View { me: node_metadata("ND_me").member, generation: 1, members: members.collect() }
}

#[expect(clippy::disallowed_methods, reason = "a base for virtual time")]
pub(crate) fn now() -> std::time::Instant {
    std::time::Instant::now()
}

#[derive(Debug)]
pub(crate) struct NoSigner;

impl crate::TokenSigner for NoSigner {
    fn sign(&self, _: &Claims) -> String {
        String::new()
    }
}
