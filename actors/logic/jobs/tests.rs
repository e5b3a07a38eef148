//! The rules one by one. `chaos/sim/jobs` runs them together, under faults.

use crate::policy::{CALLS, MEETINGS, REGISTRATIONS, TRANSCRIPTS, WEBHOOKS};
use crate::{Cause, Effect, Job, Jobs, Owner, Policy, Reach, Status};
use starling_cluster_types::View;
use starling_cluster_types::member::{BootId, LinkState, Member, MemberId, MemberState, NodeMetadata, Role};
use std::sync::Arc;
use std::time::{Duration, Instant};

fn member(node: usize) -> MemberId {
    MemberId { node_id: format!("ND_{node}").try_into().unwrap(), boot_id: BootId::after(None, 100 - node as u64) }
}

/// Node 0 of a cluster.
struct Node {
    view: Arc<View>,
    reach: Reach,
}

impl Node {
    #[expect(clippy::disallowed_methods, reason = "only differences between instants are used")]
    fn among(nodes: usize) -> Self {
        let metadata = |node| NodeMetadata {
            has_telephone: true,
            roles: [Role::Transcode].into(),
            ..NodeMetadata::new(member(node))
        };
        let view = Arc::new(View::of_serving(member(0), (0..nodes).map(metadata)));
        Self { reach: Reach::new(Arc::clone(&view), Instant::now()), view }
    }

    fn change(&mut self, node: usize, change: impl FnOnce(&mut Member)) {
        change(Arc::make_mut(&mut self.view).members.get_mut(&member(node).node_id).unwrap());
        self.reach.update(&self.view, self.reach.now());
    }

    fn lose(&mut self, node: usize, link: LinkState) {
        self.change(node, |member| {
            member.state = MemberState::Dead;
            member.link = link;
        });
    }

    fn wait(&mut self, seconds: u64) {
        for _ in 0..seconds * 10 {
            self.reach.update(&self.view, self.reach.now() + Reach::UPDATE_INTERVAL);
        }
    }

    fn stand_still(&mut self, milliseconds: u64) {
        self.reach.update(&self.view, self.reach.now() + Duration::from_millis(milliseconds));
    }

    /// An id in whose rank this node has a place.
    fn id_at(&self, policy: &Policy, place: usize) -> String {
        (0..).map(|number| format!("job-{number}")).find(|id| self.reach.rank(policy, id)[place] == member(0)).unwrap()
    }
}

#[test]
fn only_the_loss_of_a_majority_at_once_makes_a_node_wait() {
    // Nodes, seconds between the losses, lost nodes; whether it waits, and whether it is in doubt.
    let cases = [
        (2, 0, 1, false, true),
        (3, 0, 1, false, false),
        (3, 2, 2, true, true),
        (3, 55, 2, false, true),
        (4, 0, 2, false, true),
        (5, 2, 3, true, true),
    ];

    for (nodes, pause, lost, waits, is_in_doubt) in cases {
        let mut node = Node::among(nodes);
        for other in 1..=lost {
            node.wait(pause);
            node.lose(other, LinkState::Down);
        }
        let found = (node.reach.loss(&CALLS, &member(lost)).is_none(), node.reach.in_doubt_since().is_some());
        assert_eq!(found, (waits, is_in_doubt), "{lost} of {nodes}, {pause} s apart");
    }
}

#[test]
fn minority_takes_jobs_after_its_wait_and_at_once_from_ended_processes() {
    for (link, waits) in [(LinkState::Down, true), (LinkState::Closed, false)] {
        let mut node = Node::among(3);
        [1, 2].into_iter().for_each(|other| node.lose(other, link));
        node.wait(29);
        assert_eq!(node.reach.is_first(&WEBHOOKS, ""), !waits);
        node.wait(1);
        assert!(node.reach.is_first(&WEBHOOKS, ""));
    }
}

#[test]
fn short_silence_moves_a_call_but_no_registration() {
    let mut node = Node::among(3);
    node.change(1, |member| member.link = LinkState::Unresponsive);
    assert_eq!([CALLS, REGISTRATIONS].map(|it| node.reach.loss(&it, &member(1))), [Some(Cause::Suspicion), None]);
}

#[test]
fn call_gets_one_attempt_after_a_suspicion_and_one_after_the_death() {
    let mut node = Node::among(2);
    let mut jobs = Jobs::new(CALLS);
    let owner = member(1);
    let job = Job::new("a", Owner::Claim { epoch: 4, member: &owner });
    let start = |cause| vec![Effect::Start { id: "a".into(), epoch: 5, cause }];
    assert_eq!(jobs.update(&node.reach, [job]), []);

    node.change(1, |member| member.link = LinkState::Closed);
    assert_eq!([jobs.update(&node.reach, [job]), jobs.update(&node.reach, [job])], [start(Cause::Suspicion), vec![]]);
    node.lose(1, LinkState::Closed);
    assert_eq!([jobs.update(&node.reach, [job]), jobs.update(&node.reach, [job])], [start(Cause::Death), vec![]]);
}

#[test]
fn owner_learns_that_it_was_replaced_or_listed_as_ended() {
    let node = Node::among(2);
    let [me, other] = [0, 1].map(member);
    let decide = |epoch, member, status| {
        let job = Job { status, running: Some(1), ..Job::new("a", Owner::Claim { epoch, member }) };
        Jobs::new(CALLS).update(&node.reach, [job])
    };
    assert_eq!(decide(0, &other, Status::Open), []);
    assert_eq!(decide(1, &other, Status::Open), [Effect::Replaced { id: "a".into() }]);
    assert_eq!(decide(1, &me, Status::Ended), [Effect::Renew { id: "a".into() }]);
}

#[test]
fn node_that_stood_still_starts_no_job_until_it_has_recovered() {
    let mut node = Node::among(1);
    let mut jobs = Jobs::new(MEETINGS);
    let job = Job::new("a", Owner::FirstInRank);
    node.stand_still(3_000);
    node.wait(4);
    assert_eq!(jobs.update(&node.reach, [job]), []);
    node.wait(1);
    assert_eq!(jobs.update(&node.reach, [job]).len(), 1);
}

#[test]
fn registration_is_renewed_after_a_pause_in_which_a_released_node_takes_it() {
    let mut node = Node::among(3);
    let mut jobs = Jobs::new(REGISTRATIONS);
    let id = node.id_at(&REGISTRATIONS, 0);
    let job = Job { running: Some(0), ..Job::new(&id, Owner::FirstInRank) };
    jobs.update(&node.reach, [job]);
    node.stand_still(700);

    let mut renewals = Vec::new();
    for _ in 0..5 {
        renewals.push(jobs.update(&node.reach, [job]).len());
        node.wait(1);
    }
    assert_eq!(renewals, [0, 0, 1, 0, 0]);
}

#[test]
fn minority_renews_no_registration_until_its_wait_is_over() {
    let mut node = Node::among(3);
    let mut jobs = Jobs::new(REGISTRATIONS);
    let id = node.id_at(&REGISTRATIONS, 0);
    let job = Job { running: Some(0), ..Job::new(&id, Owner::FirstInRank) };
    jobs.update(&node.reach, [job]);
    [1, 2].into_iter().for_each(|other| node.lose(other, LinkState::Down));

    for _ in 0..30 {
        assert_eq!(jobs.update(&node.reach, [job]), []);
        node.wait(1);
    }
    assert_eq!(jobs.update(&node.reach, [job]), [Effect::Renew { id: id.clone() }]);
}

#[test]
fn notice_of_a_release_is_repeated_until_the_owner_has_it() {
    let mut node = Node::among(2);
    let mut jobs = Jobs::new(REGISTRATIONS);
    let id = node.id_at(&REGISTRATIONS, 1);
    jobs.released(&id);
    for _ in 0..2 {
        assert_eq!(jobs.update(&node.reach, []), [Effect::Notify { id: id.clone(), to: member(1) }]);
        assert_eq!(jobs.update(&node.reach, []), []);
        node.wait(1);
    }

    jobs.notified(&id);
    assert_eq!(jobs.update(&node.reach, []), []);
}

#[test]
fn later_nodes_take_a_waiting_job_in_the_order_of_their_rank() {
    let mut node = Node::among(3);
    let mut jobs = Jobs::new(TRANSCRIPTS);
    let id = node.id_at(&TRANSCRIPTS, 2);
    let mut starts = Vec::new();
    for _ in 0..3 {
        starts.push(jobs.update(&node.reach, [Job::new(&id, Owner::Nobody)]).len());
        node.wait(1);
    }
    assert_eq!(starts, [0, 0, 1]);
}

#[test]
fn drain_offers_every_job_to_every_node_five_at_a_time() {
    let mut node = Node::among(3);
    node.change(0, |member| member.metadata.as_mut().unwrap().draining = true);
    let mut jobs = Jobs::new(CALLS);
    let me = member(0);
    let ids = Vec::from_iter((0..10).map(|number| number.to_string()));
    let job = |id| Job { running: Some(0), ..Job::new(id, Owner::Claim { epoch: 0, member: &me }) };

    let mut offers = std::collections::BTreeSet::new();
    for _ in 0..4 {
        let effects = jobs.update(&node.reach, ids.iter().map(|id| job(id)));
        assert_eq!(effects.len(), 5);
        offers.extend(effects.into_iter().map(|effect| format!("{effect:?}")));
    }
    assert_eq!(offers.len(), 20);
}

#[test]
fn orders_are_those_of_released_nodes() {
    let node = Node::among(4);
    let order = |policy| node.reach.rank(&policy, "maths");
    assert_eq!(order(CALLS), starling_placement::ranked(&node.view, "maths", |_| true));
    assert_eq!(order(MEETINGS), [2, 3, 0, 1].map(member));
    assert_eq!(order(WEBHOOKS), [3, 2, 1, 0].map(member));
    assert_eq!(order(crate::policy::INGRESSES), [3, 2, 1, 0].map(member));
}
