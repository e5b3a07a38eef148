//! Hosts whose heartbeats or links have been silent for so long that their rooms should move to other hosts. Pure.

use starling_cluster::View;
use starling_cluster::member::{LinkState, Member, MemberId};
use std::collections::BTreeMap;
use std::time::Duration;
use std::time::Instant;

/// Time between the detection of a silent link, after [`starling_cluster::limits::LINK_SILENCE`], and the report to the
/// directory nodes. Both together are 2 s, so that the rooms move before clients reconnect by themselves.
pub(crate) const SILENCE_REPORT_DELAY: Duration = Duration::from_millis(500);
/// The same in a cluster whose heartbeats show a failed host. After a cut of 2 s, TCP's retransmissions keep a link silent for
/// up to 3.7 s, while its host serves its clients.
const WATCHED_REPORT_DELAY: Duration = Duration::from_secs(2);
/// Nodes that heartbeats need: the host, a watcher, and one that confirms its report.
const WATCHED_CLUSTER_MIN: usize = 3;
/// Interval of the reports about a host that stays silent: longer than a probe and a new placement take.
pub(crate) const SILENT_HOST_RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// Time for which a silent link is tolerated.
pub(crate) fn silent_link_delay(view: &View) -> Duration {
    if view.living().count() >= WATCHED_CLUSTER_MIN { WATCHED_REPORT_DELAY } else { SILENCE_REPORT_DELAY }
}

/// Silent members, with the state of their link and the time of the next report about each.
#[derive(Debug, Default)]
pub(crate) struct SilentHosts {
    members: BTreeMap<MemberId, (LinkState, Instant)>,
}

impl SilentHosts {
    /// Adds and removes members after a change of the cluster.
    pub(crate) fn update(&mut self, view: &View, now: Instant) {
        let delay = |member: &Member| match member.link {
            LinkState::Silent => Some(silent_link_delay(view)),
            LinkState::Unresponsive => Some(Duration::ZERO),
            _ => None,
        };

        self.members.retain(|member, (link, _)| view.alive(member).is_some_and(|member| member.link == *link));
        for (member, delay) in view.living().filter_map(|member| Some((member, delay(member)?))) {
            self.members.entry(member.id.clone()).or_insert((member.link, now + delay));
        }
    }

    /// Time at which [`SilentHosts::due`] returns something.
    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        self.members.values().map(|(_, at)| *at).min()
    }

    /// Hosts to report now. Each is returned again after [`SILENT_HOST_RETRY_INTERVAL`] while it is silent.
    pub(crate) fn due(&mut self, now: Instant) -> Vec<MemberId> {
        let mut due = Vec::new();
        for (member, (_, at)) in self.members.iter_mut().filter(|(_, (_, at))| *at <= now) {
            *at = now + SILENT_HOST_RETRY_INTERVAL;
            due.push(member.clone());
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use starling_cluster::member::MemberState;
    use std::net::{Ipv4Addr, SocketAddr};

    fn view(link: LinkState, state: MemberState) -> View {
        let me = crate::tests::node_metadata("ND_a").member;
        let facts = crate::tests::node_metadata("ND_b");
        let address = SocketAddr::new(Ipv4Addr::LOCALHOST.into(), 0);
        let member = Member {
            id: facts.member.clone(),
            address,
            state,
            link,
            round_trip: Duration::ZERO,
            metadata: Some(facts),
        };
        View { me, generation: 1, members: BTreeMap::from([(member.id.node_id.clone(), member)]) }
    }

    #[test]
    fn unresponsive_host_is_reported_at_once() {
        let mut silent_hosts = SilentHosts::default();
        let now = starling_runtime::clock::now();
        silent_hosts.update(&view(LinkState::Unresponsive, MemberState::Suspect), now);
        assert_eq!(silent_hosts.due(now).len(), 1);
    }

    #[test]
    fn silent_link_waits_for_tcp_unless_the_heartbeats_stop_too() {
        let among_three = |link| {
            let mut view = view(link, MemberState::Suspect);
            let silent = view.living().next().unwrap().clone();
            for name in ["ND_a", "ND_c"] {
                let id = crate::tests::node_metadata(name).member;
                view.members.insert(id.node_id.clone(), Member { id, link: LinkState::Up, ..silent.clone() });
            }
            view
        };
        let mut silent_hosts = SilentHosts::default();
        let now = starling_runtime::clock::now();

        silent_hosts.update(&among_three(LinkState::Silent), now);
        assert_eq!(silent_hosts.next_deadline(), Some(now + WATCHED_REPORT_DELAY));

        silent_hosts.update(&among_three(LinkState::Unresponsive), now);
        assert_eq!(silent_hosts.due(now).len(), 1);
    }

    #[test]
    fn silent_host_is_reported_until_it_answers_or_is_dead() {
        let mut silent_hosts = SilentHosts::default();
        let now = starling_runtime::clock::now();
        silent_hosts.update(&view(LinkState::Silent, MemberState::Suspect), now);
        assert!(silent_hosts.due(now).is_empty());

        let late = now + SILENCE_REPORT_DELAY;
        silent_hosts.update(&view(LinkState::Silent, MemberState::Suspect), late);
        assert_eq!((silent_hosts.due(late).len(), silent_hosts.due(late).len()), (1, 0));
        assert_eq!(silent_hosts.due(late + SILENT_HOST_RETRY_INTERVAL).len(), 1);

        silent_hosts.update(&view(LinkState::Up, MemberState::Serving), late);
        assert_eq!(silent_hosts.next_deadline(), None);
        silent_hosts.update(&view(LinkState::Silent, MemberState::Suspect), late);
        silent_hosts.update(&view(LinkState::Silent, MemberState::Dead), late);
        assert_eq!(silent_hosts.next_deadline(), None);
    }
}
