//! The people whom a node expects when one of three hosts with 100 people each is lost.

use super::relief::view;
use crate::overload::takeovers::expected_people;
use starling_cluster::member::{LinkState, Member};

#[test]
fn a_lost_host_counts_once_and_a_drained_one_never() {
    let with_host = |change: fn(&mut Member)| {
        let mut view = view(&[("host", "", 500, 0), ("other", "", 500, 0)]);
        change(view.members.values_mut().find(|member| member.id.node_id.as_str() == "host").unwrap());
        view
    };

    let serving = with_host(|_| {});
    let gone = view(&[("other", "", 500, 0)]);
    let silent = with_host(|host| host.link = LinkState::Unresponsive);
    let killed = with_host(|host| host.link = LinkState::Closed);
    let drained = with_host(|host| host.metadata.as_mut().unwrap().draining = true);
    assert_eq!(
        [&silent, &killed, &gone, &serving].map(|after| expected_people(&serving, after)),
        [50.0, 50.0, 50.0, 0.0]
    );
    assert_eq!([&silent, &killed, &drained].map(|before| expected_people(before, &gone)), [0.0; 3]);
}
