//! Tests of the catalog and of the decisions about copies. `chaos/disks` runs the rest.

mod released;

use crate::catalog::{Catalog, EXPIRED_REPORTS_MAX};
use crate::entry::{Content, CopyState, Description, Entry, Person};
use crate::keys::{Kind, id_of, recording_key, report_key, room_folder};
use crate::plan::{Nodes, Reason, Shortage, Verdict, Work, judge};
use rand::prelude::*;
use starling_cluster::SingleNode;
use starling_cluster::member::{BootId, MemberId, NodeMetadata, Role};
use starling_cluster::messaging::ClusterHandle;
use starling_tables::Table;
use std::sync::Arc;
use std::time::Duration;

fn held(key: String, holders: &[&str]) -> Entry {
    let content = Some(Content { version: 1, bytes: 5, checksum: Some(7), erasures: 0 });
    let entry = Entry { content, ..Entry::new(key, Description::default()) };
    holders.iter().fold(entry, |entry, holder| entry.claimed(holder, CopyState::Held(7), 1))
}

fn recording(holders: &[&str]) -> Entry {
    held(recording_key("EG_000000000000"), holders)
}

/// The view of the first node, some time after its start. A name such as `a@x` puts the node `a` into the zone `x`.
fn nodes(living: &[&str], after_s: u64) -> Nodes {
    let views = living.iter().map(|name| {
        let (name, zone) = name.split_once('@').unwrap_or((name, ""));
        let id = MemberId { node_id: name.to_owned().try_into().unwrap(), boot_id: BootId::after(None, 1) };
        let metadata = NodeMetadata { roles: [Role::Record].into(), zone: zone.into(), ..NodeMetadata::new(id) };
        (**SingleNode::new(metadata).view().borrow()).clone()
    });
    let view = views.reduce(|mut all, other| {
        all.members.extend(other.members);
        all
    });
    let view = Arc::new(view.unwrap());
    let start = starling_runtime::clock::now();
    let mut nodes = Nodes::new(Arc::clone(&view), false, start);
    nodes.update(view, start + Duration::from_secs(after_s));

    nodes
}

#[test]
fn changes_merge_to_the_same_entry_in_any_order() {
    for seed in 0..200 {
        let mut random = StdRng::seed_from_u64(seed);
        let mut change = |_| {
            let [version, holder, person, erased] = [5, 20, 30, 60].map(|end| random.random_range(0..end));
            let mut entry = recording(&[]).claimed(&holder.to_string(), CopyState::Held(person as u32), version);
            entry.about.version = version;
            entry.about.time_ms = holder;
            [entry.people, entry.erased] = [person, erased].map(|it| vec![Person::named(&it.to_string())]);
            entry.generation = u32::from(random.random_ratio(1, 40));
            match random.random_range(0..100) {
                0 => entry.deleted(version + 1),
                1..5 => entry.expired(version + 1),
                _ => entry,
            }
        };

        let mut changes: Vec<Entry> = (0..30).map(&mut change).collect();
        let mut merged = || {
            changes.shuffle(&mut random);
            let mut catalog = Catalog::default();
            changes.iter().chain(&changes[..5]).for_each(|change| catalog.merge(change.clone()));
            let listed = catalog.newest(Kind::Recording, &(i64::MAX, String::new())).count();
            assert_eq!(listed, usize::from(!catalog.is_deleted("EG_000000000000")));
            Vec::from_iter(catalog.entries().cloned())
        };
        assert_eq!(merged(), merged(), "seed {seed}");
    }
}

#[test]
fn only_keys_of_objects_have_an_id() {
    for key in ["tables.redb", "recordings/../result", "uploads/../FI_000000000000/a", "reports/EG_000000000000.json"] {
        assert_eq!(id_of(key), None, "{key}");
    }
    let tombstone = held(format!("{}/FI_000000000000/salaries.pdf", room_folder(&"board".into())), &["a"]).deleted(1);
    assert!(tombstone.is_valid() && !format!("{tombstone:?}").contains("salaries"));
}

#[test]
fn a_changed_file_is_damaged_unless_it_may_be_a_version_of_a_report() {
    let verdicts = [None, Some((5, 7)), Some((5, 8)), Some((4, 7))].map(|found| judge(&recording(&["a"]), "a", found));
    assert_eq!(verdicts, [Verdict::Absent, Verdict::Good(7), Verdict::Damaged, Verdict::Damaged]);
    let report = held(report_key("RM_000000000000"), &["a", "b"]);
    assert_eq!(judge(&report, "a", Some((6, 8))), Verdict::Damaged);
    assert_eq!(judge(&report.claimed("a", CopyState::Held(8), 2), "a", Some((6, 8))), Verdict::OtherVersion);
}

#[test]
fn recordings_wait_for_a_reboot_but_not_for_an_emptied_disk() {
    let entry = recording(&["a", "b"]);
    let early = nodes(&["a", "c"], 299);
    assert_eq!((early.work(&entry, false), early.shortage(&entry)), (None, Some(Shortage::OneCopy)));
    assert_eq!(nodes(&["a", "c"], 300).work(&entry, false), Some(Work::Copy));
    assert_eq!(nodes(&["c"], 0).shortage(&entry), Some(Shortage::NoCopy));
    assert_eq!(nodes(&["a", "b"], 0).work(&entry.claimed("b", CopyState::Missing, 2), false), Some(Work::Copy));
    assert_eq!(nodes(&["a"], 0).shortage(&recording(&["a"])), None);
}

#[test]
fn copy_that_one_node_has_given_up_is_replaced_by_another() {
    let entry = recording(&["a", "b"]).claimed("b", CopyState::Expired, 2);
    let three = nodes(&["a", "b", "c"], 999);
    assert_eq!((three.work(&entry, false), three.shortage(&entry)), (Some(Work::Copy), Some(Shortage::OneCopy)));
}

fn repair_targets(nodes: &Nodes, holders: &[&str]) -> Vec<String> {
    nodes.repair_targets(&recording(holders)).iter().map(|node| node.node_id.to_string()).collect()
}

#[test]
fn copies_in_one_zone_get_a_further_one_in_another() {
    let nodes = nodes(&["a@x", "b@x", "c@x", "d@y"], 999);
    assert_eq!(repair_targets(&nodes, &["a"])[0], "d");
    assert_eq!(repair_targets(&nodes, &["a"]).len(), 3);

    assert_eq!(repair_targets(&nodes, &["a", "b"]), ["d"]);
    assert_eq!(nodes.shortage(&recording(&["a", "b"])), Some(Shortage::OneCopy));

    assert_eq!(repair_targets(&nodes, &["a", "d"]), [""; 0]);
    assert_eq!(nodes.shortage(&recording(&["a", "d"])), None);
}

#[test]
fn two_copies_suffice_without_a_node_in_another_zone() {
    let entry = recording(&["a", "b"]);
    for living in [["a@x", "b@x", "c@x"], ["a@x", "b@x", "c"], ["a@x", "b", "c@y"], ["a", "b", "c"]] {
        let nodes = nodes(&living, 999);
        assert_eq!((nodes.work(&entry, false), nodes.shortage(&entry)), (None, None), "{living:?}");
    }
}

#[test]
fn missing_copy_is_no_deletion() {
    let three = nodes(&["a", "b", "c"], 999);
    let entry = recording(&["a", "b"]).claimed("b", CopyState::Expired, 2);
    let lost = entry.clone().claimed("a", CopyState::Missing, 3);
    assert_eq!((three.work(&lost, false), three.shortage(&lost)), (None, Some(Shortage::NoCopy)));

    let given_up = entry.claimed("a", CopyState::Expired, 3);
    assert_eq!(three.work(&given_up, false), Some(Work::Delete(Reason::DiskLimit)));
}

#[test]
fn only_a_deletion_by_retention_can_be_undone() {
    let first = recording(&["a"]);
    let restored = Entry { generation: 1, ..recording(&["b"]) };
    for (tombstone, holders) in [(first.expired(5), vec!["b"]), (first.deleted(5), vec![])] {
        let mut entry = first.clone();
        [tombstone.clone(), restored.clone(), tombstone, first.clone()].into_iter().for_each(|it| entry.merge(it));
        assert_eq!((entry.is_deleted(), Vec::from_iter(entry.holders())), (holders.is_empty(), holders));
    }
}

fn report(number: usize) -> Entry {
    held(report_key(&format!("RM_{number:012}")), &["a"])
}

fn excess_of(entries: impl Iterator<Item = Entry>) -> Vec<String> {
    let mut catalog = Catalog::default();
    entries.for_each(|entry| catalog.merge(entry));
    catalog.excess()
}

/// As many tombstones as the limit allows, an hour after the epoch.
fn expired_reports() -> impl Iterator<Item = Entry> {
    (0..EXPIRED_REPORTS_MAX).map(|number| report(1_000 + number).expired(3_600_000))
}

#[test]
fn expired_reports_beyond_the_limit_lose_their_tombstones() {
    let oldest = report(1).expired(1);
    assert_eq!(excess_of(expired_reports().skip(1).chain([oldest.clone()])), [""; 0]);
    assert_eq!(excess_of(expired_reports().chain([oldest.clone()])), [oldest.id]);
}

#[test]
fn reports_that_expire_together_keep_their_tombstones() {
    let a_minute_earlier = report(1).expired(3_540_000);
    assert_eq!(excess_of(expired_reports().chain([a_minute_earlier])), [""; 0]);
}

#[test]
fn tombstones_that_the_retention_cannot_replace_have_no_limit() {
    let erased = vec![Person::named("Ada")];
    let kept = [
        report(1).deleted(1),
        Entry { erased, ..report(2) }.expired(1),
        Entry { generation: 1, ..report(3) }.expired(1),
        recording(&["a"]).expired(1),
    ];
    assert_eq!(excess_of(expired_reports().chain(kept)), [""; 0]);
}
