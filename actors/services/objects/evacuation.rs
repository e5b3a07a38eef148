//! Evacuation: before a node leaves, each of its objects must be in the bucket or on a node that stays.
//!
//! Several nodes may leave at once, and gossip tells them of each other too late. So a node first marks itself as leaving, and then asks
//! others. A leaving node confirms no copy, so of two nodes that rely on each other at least one looks further.

use crate::entry::{Content, CopyState, Entry};
use crate::keys::Kind;
use crate::own_copies::Depth;
use crate::plan::Nodes;
use crate::repair::SCRUB_AGE;
use crate::service::{CHUNK, Objects};
use crate::wire::{ConfirmCopies, IsStaying};
use parking_lot::Mutex;
use starling_cluster::member::{MemberId, MemberState};
use starling_runtime::node_calls::{call_all, ids};
use starling_runtime::zones::spread_within;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Time in which a leaving node gives its objects a second zone. The repair of their other holders continues after that.
const SPREAD_TIME: Duration = Duration::from_secs(15);

/// Data that only this node has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Unsecured {
    /// Chat files and reports.
    pub objects: usize,
    /// Recordings.
    pub recordings: usize,
    /// No node that stays could store some of them, so waiting does not help.
    pub lacks_target: bool,
}

/// The copies that staying nodes have confirmed in earlier passes, by id.
#[derive(Debug, Default)]
pub struct Evacuation(BTreeMap<String, (Option<Content>, MemberId)>);

impl Objects {
    /// While this node leaves, it confirms no copy to other nodes.
    pub fn set_leaving(&self, is_leaving: bool) {
        self.is_leaving.store(is_leaving, Ordering::SeqCst);
    }

    /// See [`Self::set_leaving`].
    pub fn is_leaving(&self) -> bool {
        self.is_leaving.load(Ordering::SeqCst)
    }

    /// Copies the objects that no staying node has, and returns the rest. Call [`Self::set_leaving`] first.
    pub async fn evacuate(&self, done: &mut Evacuation) -> Unsecured {
        // Until the disk has been searched, it may have more than the catalog shows.
        let is_unsearched = self.storage.folder().is_some() && !self.import.borrow().is_searched;
        let unknown = self.pending_reports.load(Ordering::Acquire) + usize::from(is_unsearched);
        let nodes = self.nodes();
        let is_safe = |entry: &Entry| {
            entry.is_held_by(self.name())
                && done.0.get(&entry.id).is_some_and(|it| it.0 == entry.content && nodes.view.alive(&it.1).is_some())
        };

        // Another version of a report stays here until the repair has merged it.
        let is_here = |it: &Entry| matches!(it.state_at(self.name()), Some(CopyState::Held(_) | CopyState::Accepted));

        // A version that a slow clock has dated too early can hide behind an older claim of the same length.
        let reports = self.select(|it| (it.kind().is_report() && self.is_scrub_due(it)).then(|| it.id.clone())).await;
        let _ = self.check_all(&reports, Depth::Checksum(SCRUB_AGE)).await;

        let mut left = self.select(|it| (is_here(it) && !is_safe(it)).then(|| it.clone())).await;
        let mut lacks_target = false;

        // With a bucket, the repair moves them there.
        if self.storage.shared().is_none() && (!left.is_empty() || is_unsearched) {
            let staying = self.staying_nodes().await;
            for entry in &left {
                done.0.remove(&entry.id);
            }

            // Recordings are left to the repair, or each restart of a node would copy all of its recordings.
            let small = left.iter().filter(|it| it.kind() != Kind::Recording).map(|it| it.id.clone()).collect();

            for node in &staying {
                self.confirm_copies(node, &left, done).await;
                left.retain(|entry| !done.0.contains_key(&entry.id));
            }

            let has_target = |entry: &Entry| nodes.targets(entry).iter().any(|node| staying.contains(node));
            let ids = left.iter().filter(|entry| has_target(entry)).map(|entry| entry.id.clone()).collect();
            for (entry, node) in self.copy_all(ids, &Nodes::targets).await {
                // A node that could not read this version of a report has kept another one.
                if self.entry(&entry.id).is_some_and(|now| now.content == entry.content || now.is_deleted()) {
                    done.0.insert(entry.id, (entry.content, node));
                }
            }

            self.spread_without_me(small, done).await;

            left.retain(|entry| !done.0.contains_key(&entry.id));
            let may_get_one = nodes.view.living().any(|member| member.state == MemberState::Suspect);
            lacks_target = !may_get_one && (!left.iter().all(has_target) || is_unsearched && staying.is_empty());
        }

        let recordings = left.iter().filter(|entry| entry.kind() == Kind::Recording).count();
        Unsecured { objects: left.len() - recordings + unknown, recordings, lacks_target }
    }

    /// Gives objects a copy outside the zone of the node that has confirmed one, so that they outlast that zone once this node is gone.
    async fn spread_without_me(&self, ids: Vec<String>, done: &Evacuation) {
        let targets = &|nodes: &Nodes, entry: &Entry| match done.0.get(&entry.id) {
            Some((_, keeper)) if entry.is_held_by(self.name()) => nodes.targets_beside(entry, keeper),
            _ => Vec::new(),
        };

        let remaining = &Mutex::new(BTreeSet::from_iter(ids));
        let attempt = || async move {
            let nodes = self.nodes();
            let is_due = |entry: &Entry| remaining.lock().contains(&entry.id) && !targets(&nodes, entry).is_empty();
            let due = self.select(|entry| is_due(entry).then(|| entry.id.clone())).await;
            let wanted = due.len();

            let copied = self.copy_all(due, targets).await;
            for (entry, _) in &copied {
                remaining.lock().remove(&entry.id);
            }
            copied.len() == wanted
        };

        if self.nodes().has_zones() && !spread_within(SPREAD_TIME, attempt).await {
            tracing::warn!("some objects of this leaving node have not reached a second zone; the repair continues");
        }
    }

    /// The other nodes that store objects and do not leave, by their own word.
    async fn staying_nodes(&self) -> Vec<MemberId> {
        let view = self.nodes().view;
        let asked = ids(view.living().filter(|it| it.id != self.me && it.state == MemberState::Serving));
        let answers = call_all(&asked, |node| async move { self.call(node, IsStaying::default()).await.ok()? }).await;
        answers.answered.into_iter().map(|(node, _)| node).collect()
    }

    /// A claim is not enough: its node may just have started with an empty disk.
    async fn confirm_copies(&self, node: &MemberId, entries: &[Entry], done: &mut Evacuation) {
        let claimed: Vec<&Entry> = entries
            .iter()
            .filter(|entry| entry.is_held_by(node.node_id.as_str()) && entry.is_held_by(self.name()))
            .collect();
        for some in claimed.chunks(CHUNK) {
            let ids = some.iter().map(|entry| entry.id.clone()).collect();
            let Ok(Some(found)) = self.call(node, ConfirmCopies { ids }).await else {
                return;
            };
            let good = some
                .iter()
                .zip(found)
                .filter(|(entry, found)| found.is_some() && entry.content.and_then(|it| it.checksum) == *found);
            done.0.extend(good.map(|(entry, _)| (entry.id.clone(), (entry.content, node.clone()))));
        }
    }
}
