//! A cluster that consists of this node only, without ports or links. Used by nodes without a cluster key, and by
//! tests.

use crate::member::{LinkState, Member, MemberId, MemberState, NodeMetadata, Role};
use crate::messaging::{BoxFuture, CallError, CastError, ClusterHandle, Topic, Urgency};
use crate::view::View;
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// The only node of its cluster.
#[derive(Clone, Debug)]
pub struct SingleNode {
    view: watch::Sender<Arc<View>>,
}

impl SingleNode {
    /// A cluster of the node with this metadata.
    #[must_use]
    pub fn new(metadata: NodeMetadata) -> Self {
        let me = metadata.member.clone();
        let state = if metadata.draining { MemberState::Draining } else { MemberState::Serving };
        let address = SocketAddr::new(Ipv4Addr::LOCALHOST.into(), 0);
        let member = Member {
            id: me.clone(),
            address,
            state,
            link: LinkState::Own,
            round_trip: Duration::ZERO,
            metadata: Some(metadata),
        };
        let members = BTreeMap::from([(me.node_id.clone(), member)]);

        Self { view: watch::Sender::new(Arc::new(View { me, generation: 1, members })) }
    }

    /// Changes the node's metadata and publishes the new view.
    pub fn update(&self, change: impl FnOnce(&mut NodeMetadata)) {
        self.view.send_if_modified(|view| {
            let mut changed = View::clone(view);
            let me = changed.me.node_id.clone();
            let Some(member) = changed.members.get_mut(&me) else { return false };
            let Some(metadata) = member.metadata.as_mut() else { return false };

            change(metadata);
            let state = if metadata.draining { MemberState::Draining } else { MemberState::Serving };
            if state != member.state {
                member.state = state;
                changed.generation += 1;
            }

            if **view == changed {
                return false;
            }
            *view = Arc::new(changed);
            true
        });
    }
}

impl ClusterHandle for SingleNode {
    fn view(&self) -> watch::Receiver<Arc<View>> {
        self.view.subscribe()
    }

    fn set_draining(&self, draining: bool) {
        self.update(|metadata| metadata.set_draining(draining));
    }

    fn set_ready(&self, ready: bool) {
        self.update(|metadata| metadata.ready = ready);
    }

    fn set_roles(&self, roles: BTreeSet<Role>) {
        self.update(|metadata| metadata.roles = roles);
    }

    fn cast(&self, to: &MemberId, _topic: Topic, _urgency: Urgency, _body: Bytes) -> Result<(), CastError> {
        Err(CastError::NoLink(to.clone()))
    }

    fn call<'a>(
        &'a self,
        to: &'a MemberId,
        _topic: Topic,
        _body: Bytes,
        _timeout: Duration,
    ) -> BoxFuture<'a, Result<Bytes, CallError>> {
        Box::pin(std::future::ready(Err(CastError::NoLink(to.clone()).into())))
    }
}
