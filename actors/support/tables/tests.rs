//! Nodes that cannot reach each other, with real databases and a bucket in memory.

use crate::legacy_file::{KEPT_MS, LegacyFile};
use crate::object_log::ObjectLog;
use crate::persistence::Persistence;
use crate::registry::now_ms;
use crate::{PurgedTable, Registry, Replica, Table};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use starling_cluster::SingleNode;
use starling_cluster::member::{BootId, MemberId, NodeMetadata};
use starling_cluster::messaging::Topic;
use starling_storage::{Database, Store};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::hash::Hash;
use std::sync::Arc;
use tokio::task::{JoinSet, yield_now};

const EXPIRED: i64 = i64::MAX;

/// Ids with their versions.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Versions(BTreeMap<String, (String, i64)>);

impl Table for Versions {
    type Entry = (String, i64);

    const NAME: &str = "versions";
    const TOPIC: Topic = Topic(0);
    const KEY: &str = "versions";
    const LEGACY_FILE: &str = "old/versions.json";

    fn id(entry: &Self::Entry) -> Cow<'_, str> {
        Cow::from(&entry.0)
    }

    fn versions(entry: &Self::Entry) -> impl Hash {
        entry
    }

    fn has_expired(entry: &Self::Entry, _: i64) -> bool {
        entry.1 == EXPIRED
    }

    fn entries(&self) -> impl Iterator<Item = &Self::Entry> {
        self.0.values()
    }

    fn entry(&self, id: &str) -> Option<&Self::Entry> {
        self.0.get(id)
    }

    fn merge(&mut self, entry: Self::Entry) {
        if self.0.get(&entry.0) < Some(&entry) {
            self.0.insert(entry.0.clone(), entry);
        }
    }

    fn remove(&mut self, id: &str) {
        self.0.remove(id);
    }

    fn excess(&self) -> Vec<String> {
        Vec::new()
    }
}

/// Dropping it is a crash.
struct Node {
    registry: Arc<Registry<Versions>>,
    _task: JoinSet<()>,
}

impl Node {
    fn start(database: Option<&Database>, bucket: Option<&Store>) -> Self {
        let id = MemberId { node_id: "one".to_owned().try_into().unwrap(), boot_id: BootId::after(None, 1) };
        let mut persistence = Persistence::default();
        persistence.database = database.cloned();
        persistence.shared = bucket.cloned();
        persistence.legacy.extend(bucket.cloned());
        let registry = Arc::new(Registry::with(Arc::new(SingleNode::new(NodeMetadata::new(id))), persistence));
        let running = Arc::clone(&registry);
        Self { registry, _task: JoinSet::from_iter([async move { running.run().await }]) }
    }

    async fn version(&self, id: &str) -> Option<i64> {
        self.registry.read().await;
        self.registry.table().entry(id).map(|entry| entry.1)
    }

    async fn write(&self, id: &str, version: i64) {
        self.registry.publish((id.into(), version)).await;
        assert!(self.registry.store().await);
    }
}

#[test]
fn only_changed_entries_are_written_and_expired_ones_leave_the_digest() {
    let mut replica = Replica::<Versions>::default();
    assert!(replica.merge([("a".into(), 1)], 0));
    let digest = replica.digest.clone();
    replica.unsaved.clear();
    assert!(!replica.merge([("a".into(), 0), ("a".into(), 1)], 0) && replica.unsaved.is_empty());
    assert!(replica.merge([("b".into(), 1)], 0) && replica.merge([("b".into(), EXPIRED)], 0));
    assert_eq!((replica.digest, replica.len, replica.unsaved), (digest, 1, ["b".to_owned()].into()));
}

#[tokio::test(start_paused = true)]
async fn a_bucket_keeps_what_is_acknowledged_while_nodes_compact_and_crash() {
    // On other threads, a compaction would race with the writes, and lose on a busy machine.
    starling_runtime::simulation::begin(starling_runtime::clock::now(), now_ms());
    for seed in 0..10 {
        let mut random = StdRng::seed_from_u64(seed);
        let bucket = Store::in_memory();
        let mut nodes = [(); 3].map(|()| Node::start(None, Some(&bucket)));
        let mut acknowledged = BTreeMap::new();
        for version in 0..400 {
            let node = &mut nodes[random.random_range(0..3)];
            let id = random.random_range(0..200).to_string();
            node.write(&id, version).await;
            acknowledged.insert(id, version);

            if random.random_ratio(1, 40) {
                *node = Node::start(None, Some(&bucket));
                for (id, version) in &acknowledged {
                    assert_eq!(node.version(id).await, Some(*version), "seed {seed}");
                }
            }
        }

        assert!(ObjectLog::<Versions>::list(&bucket).await.unwrap().len() < 200, "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_old_entry_from_another_node_replaces_no_row_and_rows_move_into_a_new_bucket() {
    let folder = std::env::temp_dir().join(format!("starling-tables-{}", std::process::id()));
    std::fs::create_dir_all(&folder).unwrap();
    let database = Database::new(&folder);
    let bucket = Store::in_memory();
    Node::start(Some(&database), None).write("a", 2).await;
    Node::start(Some(&database), None).write("a", 1).await;
    Node::start(Some(&database), Some(&bucket)).write("b", 3).await;

    for node in [Node::start(None, Some(&bucket)), Node::start(Some(&database), None)] {
        assert_eq!([node.version("a").await, node.version("b").await], [Some(2), Some(3)]);
    }
    std::fs::remove_dir_all(folder).unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_repeated_request_stores_what_another_node_could_not() {
    let bucket = Store::in_memory();
    let node = Node::start(None, Some(&bucket));
    node.write("a", 1).await;
    node.registry.merge(vec![("a".into(), 2)]);
    assert!(node.registry.store().await);
    assert_eq!(Node::start(None, Some(&bucket)).version("a").await, Some(2));
}

#[tokio::test(start_paused = true)]
async fn an_import_can_be_interrupted_at_any_point_and_its_file_goes_after_a_month() {
    for steps in 0..40 {
        let bucket = Store::in_memory();
        bucket.replace(Versions::LEGACY_FILE, "\u{feff}[[\"a\", 1]]\r\n".into()).await.unwrap();
        let interrupted = Node::start(None, Some(&bucket));
        for _ in 0..steps {
            yield_now().await;
        }

        drop(interrupted);
        let _node = Node::start(None, Some(&bucket));
        while LegacyFile::find(&bucket, Versions::LEGACY_FILE, now_ms()).await.unwrap().is_some() {
            yield_now().await;
        }
        assert_eq!(bucket.list("old").await.unwrap().len(), 2);

        LegacyFile::find(&bucket, Versions::LEGACY_FILE, now_ms() + 2 * KEPT_MS).await.unwrap();
        assert_eq!(bucket.list("old").await.unwrap(), []);
        assert_eq!(Node::start(None, Some(&bucket)).version("a").await, Some(1));
    }
}

#[tokio::test(start_paused = true)]
async fn a_purge_leaves_no_earlier_value_in_the_bucket_or_an_imported_file() {
    let bucket = Store::in_memory();
    bucket.replace(Versions::LEGACY_FILE, r#"[["a",1815],["b",1]]"#.into()).await.unwrap();
    let node = Node::start(None, Some(&bucket));
    assert_eq!(node.version("a").await, Some(1815));

    node.write("a", 1852).await;
    node.write("a", 2000).await;
    node.registry.purge(&[]).await.unwrap();

    let objects = ObjectLog::<Versions>::list(&bucket).await.unwrap();
    for key in objects.iter().map(|object| object.key.as_str()).chain([Versions::LEGACY_FILE]) {
        assert_eq!(bucket.read_all(key).await.unwrap().unwrap().0, r#"[["a",2000],["b",1]]"#, "{key}");
    }
    assert!(LegacyFile::find(&bucket, Versions::LEGACY_FILE, now_ms()).await.unwrap().is_none());
}

#[tokio::test(start_paused = true)]
async fn a_damaged_object_is_not_taken_for_an_empty_table() {
    for key in [Versions::LEGACY_FILE, "tables/versions/snapshot-1.json"] {
        let bucket = Store::in_memory();
        bucket.replace(key, "[[\"a\",".into()).await.unwrap();
        let node = Node::start(None, Some(&bucket));
        assert!(node.registry.complete().await.is_err());
        bucket.replace(key, "[[\"a\", 1]]".into()).await.unwrap();
        assert_eq!(node.version("a").await, Some(1));
    }
}
