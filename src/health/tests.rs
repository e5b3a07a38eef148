//! Tests of the self-check's decisions.

use super::addresses::probed_addresses;
use super::clock_check::ClockCheck;
use super::isolation::Isolation;
use super::prober_choice::ProberChoice;
use super::reachability::{Reachability, Round};
use super::report::{PROBES, Report};
use super::verdict::Verdict;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use starling_cluster::View;
use starling_cluster::member::{
    BootId, Fault, Health, LinkState, MediaAddresses, Member, MemberId, MemberState, NodeMetadata,
};
use starling_media::command::PeerActivity;
use starling_runtime::clock::{self, Calendar};
use std::net::SocketAddr;
use std::time::Duration;

const IDLE: PeerActivity = PeerActivity { peers: 0, sending: 0, migrated: 0, stopped: 0, silent: 0 };
const TALKING: PeerActivity = PeerActivity { peers: 8, sending: 8, ..IDLE };
const GONE: PeerActivity = PeerActivity { peers: 8, stopped: 8, silent: 8, ..IDLE };

fn id(number: usize) -> MemberId {
    MemberId { node_id: format!("n{number}").try_into().unwrap(), boot_id: BootId::after(None, 1) }
}

fn at(ip: &str) -> SocketAddr {
    SocketAddr::new(ip.parse().unwrap(), 7882)
}

fn view(me: usize, nodes: usize, change: impl Fn(usize, &mut NodeMetadata)) -> View {
    let members = (0..nodes).map(|number| {
        let mut metadata = NodeMetadata::new(id(number));
        change(number, &mut metadata);
        let link = if number == me { LinkState::Own } else { LinkState::Up };
        let address = at("10.0.0.1");
        let state = MemberState::Serving;
        let metadata = Some(metadata);
        (id(number).node_id, Member { id: id(number), address, state, link, round_trip: Duration::ZERO, metadata })
    });
    View { me: id(me), generation: 0, members: members.collect() }
}

fn report(lost: u32, control_lost: Option<u32>) -> Report {
    Report { lost: vec![lost], control_lost, is_reached: true, unix_ms: 0 }
}

fn round(reports: &[Report], peers: PeerActivity) -> Round<'_> {
    Round { asked: reports.len(), reports, has_faulty_prober: false, peers: Some(peers), is_overloaded: false }
}

fn new_link() -> Reachability {
    let mut link = Reachability::default();
    link.set_addresses(&[at("192.0.2.1")], at("10.0.0.1").ip());
    link
}

fn working_link() -> Reachability {
    let mut link = new_link();
    link.judge(&round(&[report(0, Some(0))], IDLE));
    link
}

fn after(link: &mut Reachability, rounds: usize, round: &Round<'_>) -> Option<Fault> {
    (0..rounds).for_each(|_| link.judge(round));
    link.fault
}

fn silence() -> [Report; 2] {
    [report(PROBES, Some(0)), report(PROBES, Some(0))]
}

#[test]
fn three_silent_rounds_are_a_fault_and_one_response_ends_it() {
    for (mut link, fault) in [(working_link(), Fault::Unreachable), (new_link(), Fault::WrongAddress)] {
        assert_eq!(after(&mut link, 2, &round(&silence(), IDLE)), None);
        assert_eq!(after(&mut link, 1, &round(&silence(), IDLE)), Some(fault));
        assert_eq!(after(&mut link, 1, &round(&[report(PROBES, Some(0)), report(0, Some(0))], IDLE)), None);
    }
}

#[test]
fn clients_that_go_offline_are_no_fault() {
    assert_eq!(after(&mut working_link(), 50, &round(&[report(0, Some(0))], GONE)), None);
    let mut without_hairpin = new_link();
    assert_eq!(after(&mut without_hairpin, 50, &round(&[report(PROBES, Some(PROBES))], GONE)), None);
    assert!(!without_hairpin.needs_attention());
}

#[test]
fn working_clients_outweigh_probes_also_after_they_have_left() {
    for (mut link, rounds) in [(working_link(), 100), (new_link(), 1)] {
        assert_eq!(after(&mut link, rounds, &round(&silence(), TALKING)), None);
        assert_eq!(after(&mut link, 50, &round(&silence(), GONE)), None);
    }
    let with_local_agents = PeerActivity { peers: 8, sending: 4, stopped: 4, ..IDLE };
    assert_eq!(after(&mut working_link(), 3, &round(&silence(), with_local_agents)), Some(Fault::Unreachable));
}

#[test]
fn of_two_nodes_the_one_that_lost_its_clients_is_unreachable() {
    let found =
        [IDLE, TALKING, GONE].map(|peers| after(&mut working_link(), 9, &round(&[report(PROBES, None)], peers)));
    assert_eq!(found, [None, None, Some(Fault::Unreachable)]);
}

#[test]
fn overload_is_no_fault() {
    assert_eq!(after(&mut working_link(), 50, &Round { peers: None, ..round(&silence(), IDLE) }), None);
    let lossy = [report(6, Some(0))];
    assert_eq!(after(&mut working_link(), 50, &Round { is_overloaded: true, ..round(&lossy, TALKING) }), None);
}

#[test]
fn cluster_network_counts_only_if_no_other_has_answered() {
    let reports = |lost: [u32; 2]| [Report { lost: lost.into(), ..report(0, Some(0)) }];
    let mut link = Reachability::default();
    link.set_addresses(&[at("10.0.0.1"), at("192.168.0.1")], at("10.0.0.1").ip());
    let found = [[0, PROBES], [0, 0], [0, PROBES]].map(|lost| after(&mut link, 9, &round(&reports(lost), IDLE)));
    assert_eq!(found, [None, None, Some(Fault::Unreachable)]);
}

#[test]
fn loss_is_a_fault_only_if_it_is_heavy_and_this_node_s_own() {
    let mut random = StdRng::seed_from_u64(1);
    let mut lost = |share: f64| (0..PROBES).map(|_| u32::from(random.random_bool(share))).sum();

    // Rounds with a fault in one hour.
    let mut faulty = |to_node: [f64; 2], to_others: f64| {
        let mut link = working_link();
        let rounds = (0..7_200).map(|_| to_node.map(|share| report(lost(share), Some(lost(to_others)))));
        rounds.filter_map(|reports| after(&mut link, 1, &round(&reports, TALKING))).count()
    };
    assert!(faulty([0.3, 0.3], 0.0) > 7_180);
    assert_eq!(faulty([0.1, 0.1], 0.0), 0, "light loss");
    assert_eq!(faulty([0.3, 0.3], 0.3), 0, "loss everywhere");
    assert_eq!(faulty([0.7, 0.0], 0.0), 0, "one bad path");
}

#[test]
fn clock_is_wrong_against_a_majority_or_after_its_own_jump() {
    const HOUR: i64 = 3_600_000;

    let is_wrong = |own: i64, others: &[i64]| {
        let mut check = ClockCheck::default();
        let at = clock::now();
        check.compare(&[0], Calendar { at, unix_ms: 0 });
        check.compare(others, Calendar { at, unix_ms: own });
        check.is_wrong
    };
    assert!(is_wrong(HOUR, &[0, 0]) && is_wrong(-HOUR, &[0]) && is_wrong(0, &[HOUR, HOUR]));
    assert!(!is_wrong(0, &[HOUR]) && !is_wrong(0, &[HOUR, 0]) && !is_wrong(0, &[HOUR, -HOUR]));
    assert!(!is_wrong(HOUR, &[]) && !is_wrong(20_000, &[0, 0]));
}

#[test]
fn at_most_half_of_the_nodes_go_out_of_service() {
    let start = clock::now();
    let fault = Some(Fault::StuckMedia);
    for (nodes, faulty, expected) in [(1, 1, 0), (2, 1, 1), (2, 2, 0), (3, 2, 1), (3, 3, 0), (9, 8, 4), (9, 3, 3)] {
        // The second case is that of nodes which all left before they received each other's faults.
        for is_out_of_service in [false, true] {
            let health = |number| if number < faulty { Health { fault, is_out_of_service } } else { Health::default() };
            let is_out = |me: &usize| {
                let mut verdict = Verdict::default();
                let view = view(*me, nodes, |n, it| it.set_health(health(n)));
                assert!(!verdict.update(fault, &view, start).is_out_of_service);
                verdict.update(fault, &view, start + Duration::from_secs(1)).is_out_of_service
            };
            assert_eq!((0..faulty).filter(is_out).count(), expected, "{faulty} of {nodes}");
        }
    }
}

#[test]
fn node_stays_in_service_if_no_other_takes_rooms() {
    let changes: [fn(&mut NodeMetadata); 3] = [|it| it.roles.clear(), |it| it.ready = false, |it| it.draining = true];
    for change in changes {
        let view = view(0, 3, |number, it| {
            if number > 0 {
                change(it);
            }
        });

        let mut verdict = Verdict::default();
        let start = clock::now();
        let fault = Some(Fault::WrongClock);
        verdict.update(fault, &view, start);
        assert_eq!(
            verdict.update(fault, &view, start + Duration::from_secs(1)),
            Health { fault, is_out_of_service: false }
        );
    }
}

#[test]
fn probation_doubles_with_each_relapse() {
    let mut verdict = Verdict::default();
    let view = view(0, 3, |_, _| {});
    let mut now = clock::now();
    let probations = [0, 5, 5, 700].map(|working_s| {
        now += Duration::from_secs(working_s);
        verdict.update(Some(Fault::Unreachable), &view, now);
        (1..1_000).find(|_| {
            now += Duration::from_secs(1);
            !verdict.update(None, &view, now).is_out_of_service
        })
    });
    assert_eq!(probations, [10, 20, 40, 10].map(Some));
}

#[test]
fn public_addresses_are_probed_rather_than_private_or_shared_ones() {
    let probed = |own: &[&str]| {
        let view = view(0, 2, |number, it| {
            let own = if number == 0 { own } else { &[] };
            let ips = own.iter().chain(&["172.17.0.1"]);
            it.media = MediaAddresses::ranges(ips.map(|ip| at(ip)).collect());
        });
        probed_addresses(&view, view.alive(&view.me).unwrap())
    };
    assert_eq!(probed(&["10.0.0.1", "100.64.0.1", "192.0.2.1", "2001:db8::1"]), [at("192.0.2.1")]);
    assert_eq!(probed(&["10.0.0.1"]), [at("10.0.0.1")]);
}

#[test]
fn probers_change_until_one_finds_nothing_wrong() {
    let mut choice = ProberChoice::default();
    let view = view(2, 4, |_, _| {});
    let asked = [false, false, false, true, true].map(|is_clean| {
        let prober = choice.choose(&view, 1)[0].id.clone();
        choice.record(&prober, is_clean);
        prober
    });
    assert_eq!(asked, [3, 0, 1, 3, 3].map(id));
}

#[test]
fn node_is_isolated_if_links_and_clients_fall_silent_together() {
    let is_isolated = |link, peers, seconds: &[u64]| {
        let mut isolation = Isolation::default();
        let mut view = view(0, 3, |_, _| {});
        let start = clock::now();
        assert!(!isolation.update(&view, start));

        view.members.values_mut().skip(1).for_each(|it| {
            it.state = MemberState::Suspect;
            it.link = link;
        });

        for second in seconds {
            if isolation.update(&view, start + Duration::from_secs(*second)) {
                isolation.judge(peers, start);
            }
        }

        isolation.is_isolated
    };
    assert!(is_isolated(LinkState::Silent, GONE, &[1, 119]) && !is_isolated(LinkState::Silent, GONE, &[1, 120]));
    assert!(!is_isolated(LinkState::Silent, TALKING, &[1]) && !is_isolated(LinkState::Closed, GONE, &[1]));
    assert!(!is_isolated(LinkState::Silent, GONE, &[30]));
}

#[test]
fn sessions_wait_from_the_first_silent_round_on_but_not_behind_a_firewall() {
    let mut link = working_link();
    let waits = [0, 1, 6].map(|rounds| {
        after(&mut link, rounds, &round(&silence(), TALKING));
        link.has_just_fallen_silent()
    });
    assert_eq!(waits, [false, true, false]);
}

#[test]
fn clients_that_resume_at_an_isolated_node_do_not_make_it_ready() {
    let stays_isolated = [1, 3].map(|second| {
        let mut isolation = Isolation::default();
        let start = clock::now();
        isolation.judge(GONE, start);
        isolation.judge(TALKING, start + Duration::from_secs(second));
        isolation.is_isolated
    });
    assert_eq!(stays_isolated, [false, true]);
}

#[test]
fn migrated_clients_do_not_show_that_an_address_is_right() {
    let migrated = PeerActivity { migrated: 8, ..TALKING };
    assert_eq!(after(&mut new_link(), 200, &round(&silence(), migrated)), Some(Fault::WrongAddress));
    assert_eq!(after(&mut working_link(), 200, &round(&silence(), migrated)), None);
}
