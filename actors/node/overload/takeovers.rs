//! The people whom a node has to expect when other hosts are lost.

use starling_cluster::View;
use starling_cluster::member::{LinkState, Member};

/// This node's even share of the participants of hosts that were lost between two views.
pub(super) fn expected_people(before: &View, after: &View) -> f64 {
    let answers = |member: &Member| !matches!(member.link, LinkState::Closed | LinkState::Unresponsive);
    let lost = before.living().filter(|member| answers(member) && !after.alive(&member.id).is_some_and(answers));
    // The last load of a drained node may still count people who have moved.
    let hosts = lost.filter_map(|member| member.metadata.as_ref()).filter(|metadata| !metadata.draining);
    let people: f64 = hosts.map(|metadata| f64::from(metadata.load.participants)).sum();
    people / after.living().filter(|member| member.takes_rooms()).count().max(1) as f64
}
