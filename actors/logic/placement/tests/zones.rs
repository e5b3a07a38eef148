//! Standbys and witnesses in other zones.

use crate::tests::cluster::Cluster;
use crate::{standby, witness};
use starling_protocol::RoomName;
use std::collections::BTreeSet;

/// The sets of zones that host, standby and witness occupy for many rooms.
fn occupied(zones: &[&str]) -> BTreeSet<[String; 3]> {
    let mut cluster = Cluster::new(zones.len(), 1_000);
    for (node, zone) in zones.iter().enumerate() {
        cluster.metadata(node).zone = (*zone).to_owned();
    }

    let view = cluster.view(0);
    let host = cluster.id(0);
    let of_room = |number| {
        let room = RoomName::from(format!("room-{number}"));
        let standby = standby(&view, &room, &host).unwrap();
        let witness = witness(&view, &room, [&host, &standby]).unwrap();
        [&host, &standby, &witness].map(|member| view.zone_of(member).to_owned())
    };
    (0..200).map(of_room).collect()
}

#[test]
fn host_standby_and_witness_use_as_many_zones_as_there_are() {
    let expected = |sets: &[[&str; 3]]| sets.iter().map(|set| set.map(str::to_owned)).collect::<BTreeSet<_>>();
    assert_eq!(occupied(&["a", "a", "b", "b", "c"]), expected(&[["a", "b", "c"], ["a", "c", "b"]]));
    assert_eq!(occupied(&["a", "a", "b", "b"]), expected(&[["a", "b", "b"]]));
    assert_eq!(occupied(&["a", "a", "b"]), expected(&[["a", "b", "a"]]));
    assert_eq!(occupied(&["a", "a", "a"]), expected(&[["a", "a", "a"]]));
}
