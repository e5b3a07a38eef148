//! Evacuation of a folder: before its node leaves, each object must be on a node that stays.
//!
//! Several nodes may leave at once, and gossip tells them of each other too late. So a node first marks itself as leaving, and then asks
//! others. A leaving node confirms no replica, so of two nodes that rely on each other at least one looks further.

use crate::files::UPLOADS;
use crate::reports::REPORTS;
use crate::wire::{STAYING, StorageAnswer, StorageCall};
use crate::{Storage, Store, locked, log_failure};
use futures_util::StreamExt;
use futures_util::future::join_all;
use starling_cluster::View;
use starling_cluster::member::{LinkState, Member, MemberId, MemberState};
use starling_placement::ranked;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// Failures in a row after which a node gets no further objects in this pass.
const FAILURES_MAX: u32 = 3;

/// Data that only this node has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Unsecured {
    /// Number of objects or recordings.
    pub count: usize,
    /// No node that stays could store them, so waiting does not help.
    pub lacks_target: bool,
}

/// Result of the last complete pass, which holds until the folder changes or one of the nodes is gone.
#[derive(Debug, Default)]
pub struct FolderEvacuation(Option<(u64, Vec<MemberId>)>);

/// Whether a member is reachable and not known to leave.
#[must_use]
pub fn stays(member: &Member) -> bool {
    member.state == MemberState::Serving && member.link == LinkState::Up
}

impl Storage {
    /// While this node leaves, it confirms no replica of another node's objects or recordings.
    pub fn set_leaving(&self, is_leaving: bool) {
        self.is_leaving.store(is_leaving, Ordering::SeqCst);
    }

    /// See [`Storage::set_leaving`].
    pub fn is_leaving(&self) -> bool {
        self.is_leaving.load(Ordering::SeqCst)
    }

    /// Copies the chat files and reports that no staying node has, and returns the rest. Call [`Storage::set_leaving`] first.
    pub async fn evacuate(&self, last: &mut FolderEvacuation) -> Unsecured {
        let unwritten = self.pending_reports.load(Ordering::Acquire);
        let Some(store) = self.store.as_ref().filter(|_| !self.is_shared) else {
            return Unsecured { count: unwritten + self.unmoved_objects().await, lacks_target: false };
        };
        let (view, writes) = (Arc::clone(&self.cluster.view().borrow()), self.writes.load(Ordering::SeqCst));
        let is_valid =
            |(at, nodes): &(u64, Vec<MemberId>)| *at == writes && nodes.iter().all(|it| view.alive(it).is_some());
        if last.0.as_ref().is_some_and(is_valid) {
            return Unsecured { count: unwritten, lacks_target: false };
        }
        let staying = self.staying_nodes(&view).await;
        let left = self.copy_objects(store, &view, &staying).await;
        let lacks_target = left > 0 && staying.is_empty() && !view.living().any(|it| it.state == MemberState::Suspect);
        last.0 = (left == 0).then_some((writes, staying));
        Unsecured { count: left + unwritten, lacks_target }
    }

    /// The other nodes that have a folder and do not leave, by their own word.
    async fn staying_nodes(&self, view: &View) -> Vec<MemberId> {
        let asked = view.living().filter(|member| stays(member)).map(|member| async {
            let answer = self.call_storage(&member.id, StorageCall::List { folder: STAYING.into() }).await;
            matches!(answer, StorageAnswer::Objects(_)).then(|| member.id.clone())
        });
        join_all(asked).await.into_iter().flatten().collect()
    }

    /// Returns the number of objects that none of the `staying` nodes has accepted.
    async fn copy_objects(&self, store: &Store, view: &View, staying: &[MemberId]) -> usize {
        let (replicas, mut left) = (self.replicas.lock().await, 0);
        let mut failures: BTreeMap<MemberId, u32> = BTreeMap::new();
        let mut objects = store.scan(UPLOADS).chain(store.scan(REPORTS));
        while let Some(object) = objects.next().await {
            let Ok(object) = object.inspect_err(|error| log_failure("list", "", error)) else { return left + 1 };
            let key = &object.key;
            let is_new = locked(&self.unreplicated).may_contain(key);
            let mut is_safe = !is_new && replicas.holder(key, &self.me).is_some_and(|node| staying.contains(&node));
            // The usual replica node comes first: it may have the object already.
            let usual = self.replica_node(key).filter(|node| staying.contains(node));
            let others = ranked(view, key, |member| staying.contains(&member.id) && Some(&member.id) != usual.as_ref());
            for node in usual.into_iter().chain(others) {
                let failed = failures.entry(node.clone()).or_default();
                if !is_safe && *failed < FAILURES_MAX {
                    is_safe = self.replicate_object(store, key, &node).await;
                    *failed = if is_safe { 0 } else { *failed + 1 };
                }
            }
            left += usize::from(!is_safe);
        }
        left
    }
}
