//! Copies of a folder's objects on a second node. A round sends new objects and repeats failed attempts; only a change of the cluster's
//! members needs a scan of all objects.

use crate::failures::log_failure;
use crate::files::UPLOADS;
use crate::replication_progress::Replicas;
use crate::reports::REPORTS;
use crate::{Storage, Store, locked};
use futures_util::StreamExt;
use starling_cluster::member::Member;
use starling_cluster::view::View;
use starling_placement::standby;
use std::collections::BTreeSet;
use std::sync::Arc;

impl Storage {
    /// Sends the objects that their replica nodes lack.
    pub(crate) async fn replicate(&self, store: &Store, replicas: &mut Replicas) {
        let view = Arc::clone(&self.cluster.view().borrow());
        let new = std::mem::take(&mut *locked(&self.unreplicated));
        let previous = replicas.view.replace(Arc::clone(&view)).filter(|_| !new.has_overflowed);
        replicas.refusing.clear();
        // A node that accepts objects again gets all of them if its backlog is incomplete.
        let mut incomplete = BTreeSet::new();
        for (node, backlog) in std::mem::take(&mut replicas.missing) {
            let mut keys = backlog.keys;
            // An object that always fails must not hold up the others.
            keys.rotate_left(usize::from(!keys.is_empty()));
            for key in keys {
                self.send_replica(store, &view, key, replicas).await;
            }
            match replicas.missing.get_mut(&node) {
                Some(rest) => rest.has_overflowed |= backlog.has_overflowed,
                None => incomplete.extend(backlog.has_overflowed.then_some(node)),
            }
        }
        for key in new.keys {
            self.send_replica(store, &view, key, replicas).await;
        }
        let is_settled = incomplete.is_empty() && previous.as_ref().is_some_and(|it| has_same_ranks(it, &view));
        if is_settled || standby(&view, REPORTS, &self.me).is_none() {
            return;
        }
        let mut objects = store.scan(UPLOADS).chain(store.scan(REPORTS));
        while let Some(object) = objects.next().await {
            let Ok(object) = object.inspect_err(|error| log_failure("list", "", error)) else {
                replicas.view = None;
                return;
            };
            let had = previous.as_ref().and_then(|previous| standby(previous, &object.key, &self.me));
            if had.filter(|node| !incomplete.contains(node)) != standby(&view, &object.key, &self.me) {
                self.send_replica(store, &view, object.key, replicas).await;
            }
        }
    }

    /// Sends an object to its replica node, or adds it to the backlog of that node.
    async fn send_replica(&self, store: &Store, view: &View, key: String, replicas: &mut Replicas) {
        let Some(node) = standby(view, &key, &self.me) else { return };
        if replicas.refusing.contains(&node) || !self.replicate_object(store, &key, &node).await {
            replicas.refusing.insert(node.clone());
            replicas.missing.entry(node).or_default().push(key);
        }
    }
}

/// Whether [`standby`] selects the same nodes in both views.
fn has_same_ranks(one: &View, other: &View) -> bool {
    let role = |member: &Member| {
        (member.id.clone(), member.state, member.takes_rooms(), member.metadata.as_ref().map(|it| it.draining))
    };
    one.members.values().map(role).eq(other.members.values().map(role))
}
