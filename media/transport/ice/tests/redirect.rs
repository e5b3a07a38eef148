//! Tests of ICE after an import: redirecting the client to the new node, and selecting its path.

use super::*;

#[test]
fn redirection_tries_all_addresses_until_one_answers() {
    let (mut ice, now) = server();
    ice.handle(now, path(1), &check(&credentials("server"), 1, true));
    ice.handle(now, path(2), &check(&credentials("server"), 2, false));

    let mut moved = Ice::import(ice.export(), Some(now));
    assert_eq!(moved.selected(), None);
    moved.controlling = true;
    assert_eq!(moved.redirect_peer(now, |_| vec![3]), 2);

    let (to, request) = reply(&mut moved);
    let new_path = Path::Udp { socket: 3, remote: path(1).remote() };
    assert_eq!(to, new_path);

    let parsed = Message::parse(&request).unwrap();
    assert!(parsed.use_candidate && parsed.controlling == Some(u64::MAX));
    assert_eq!(parsed.username, Some(b"client:server".as_slice()));
    assert!(parsed.nomination == Some(1) && parsed.priority > Some(OWN_PRIORITY));
    assert!(moved.out.is_empty(), "only the previously selected address is tried at first");

    for round in 1..=limits::FIRST_TARGET_ROUNDS {
        moved.out.clear();
        moved.handle_timeout(now + limits::REQUEST_INTERVAL * round);
    }
    assert_eq!(moved.out.len(), 2);

    // A response on another path, or a forged one, changes nothing.
    moved.handle(now, path(1), &answer(&request, false));
    assert_eq!(moved.selected(), None);
    moved.handle(now, new_path, &answer(&request, false));
    assert_eq!(moved.selected(), Some(new_path));

    moved.out.clear();
    moved.handle_timeout(now + limits::REQUEST_INTERVAL * (limits::FIRST_TARGET_ROUNDS + 2));
    assert!(moved.out.is_empty());

    moved.handle_timeout(now + limits::KEEPALIVE_INTERVAL * 3);
    assert_eq!(moved.out.len(), 1);

    // The next node uses a higher nomination and priority.
    let mut next = Ice::import(moved.export(), Some(now));
    next.redirect_peer(now, |_| vec![0]);
    assert_eq!(Message::parse(&reply(&mut next).1).unwrap().nomination, Some(2));
}

#[test]
fn redirection_of_a_controlling_client_uses_a_higher_priority() {
    let (mut ice, now) = server();
    ice.handle(now, path(1), &check(&credentials("server"), 1, true));
    let mut moved = Ice::import(ice.export(), Some(now));
    moved.redirect_peer(now, |_| vec![3]);

    let (new_path, request) = reply(&mut moved);
    let parsed = Message::parse(&request).unwrap();
    assert!(parsed.controlled.is_some() && !parsed.use_candidate && parsed.priority > Some(OWN_PRIORITY));

    moved.handle(now, new_path, &answer(&request, false));
    assert_eq!(moved.selected(), None, "the client is controlling");
    moved.handle(now, new_path, &check(&credentials("server"), 2, true));
    assert_eq!(moved.selected(), Some(new_path));
}

/// Imports the state at the next host, which uses the datagram relay and has sent checks on a direct path.
fn imported_with_relay(ice: &Ice, now: Instant) -> (Ice, Path) {
    let mut moved = Ice::import(ice.export(), Some(now));
    let connection = crate::id::ConnectionId::relayed(crate::id::PeerId(5));
    let relayed = Path::Tcp { connection, remote: path(1).remote() };
    moved.use_imported_path(now, relayed);
    moved.redirect_peer(now, |_| vec![3]);
    (moved, relayed)
}

#[test]
fn relay_ends_once_the_client_sends_and_answers_directly() {
    let (mut ice, now) = server();
    ice.handle(now, path(1), &check(&credentials("server"), 1, true));
    let (mut moved, relayed) = imported_with_relay(&ice, now);
    let (here, request) = reply(&mut moved);
    assert!(!moved.media_received_on(now, here), "media alone does not authenticate the path");

    moved.handle(now, here, &answer(&request, false));
    assert_eq!(moved.selected(), Some(relayed), "the client may still send through the relay");
    assert!(!moved.media_received_on(now, relayed) && moved.media_received_on(now, here));
    assert_eq!(moved.selected(), Some(here));

    // A controlling client may nominate the relayed path again.
    moved.handle(now, relayed, &check(&credentials("server"), 2, true));
    assert_eq!(moved.selected(), Some(relayed));
}

/// Behind a NAT, a client has a different address for each node, and another of its addresses may answer first.
#[test]
fn unknown_address_with_media_is_checked() {
    let (mut ice, now) = server();
    ice.handle(now, path(1), &check(&credentials("server"), 1, true));
    ice.handle(now, path(2), &check(&credentials("server"), 2, false));

    let (mut moved, _) = imported_with_relay(&ice, now);
    let (first, request) = reply(&mut moved);
    moved.handle(now, first, &answer(&request, false));

    let here = Path::Udp { socket: 3, remote: path(2).remote() };
    assert!(here != first && moved.media_received_on(now, here));
    let (checked, request) = reply(&mut moved);
    assert!(checked == here && !moved.media_received_on(now, here), "once");

    moved.handle(now, here, &answer(&request, false));
    assert!(moved.media_received_on(now, here));
    assert_eq!(moved.selected(), Some(here));
}

/// After a redirection and an ICE restart, the client must leave the redirected path: its old ports do not accept
/// requests of the next host.
#[test]
fn check_priority_is_between_earlier_and_later_generations() {
    use crate::codec::Candidate;
    use crate::sdp::{MAX_LOCAL_CANDIDATES, candidate_line, next_local_preference};

    let candidate = Candidate { tcp: false, address: path(9).remote(), reflexive: false };
    let candidate_priority = |index, generation| -> u32 {
        candidate_line(&candidate, index, generation).split(' ').nth(3).unwrap().parse().unwrap()
    };
    let (mut ice, now) = server();
    ice.handle(now, path(1), &check(&credentials("server"), 1, true));

    let mut before = next_local_preference(None);
    for _ in 0..50 {
        let generation = next_local_preference(Some(before));
        ice = Ice::import(ice.export(), Some(now));
        ice.set_generation(generation);
        ice.redirect_peer(now, |_| vec![3]);
        let ours = Message::parse(&reply(&mut ice).1).unwrap().priority.unwrap();
        let next = candidate_priority(MAX_LOCAL_CANDIDATES - 1, next_local_preference(Some(generation)));
        assert!(candidate_priority(0, before) < ours && ours < next, "{before}");
        before = generation;
    }
}

/// libwebrtc answers on a pair that it has pruned, but never uses it again. A new pair for the same address starts with
/// checks, and has no nomination.
#[test]
fn path_is_nominated_again_at_the_first_check_of_the_client() {
    let (mut ice, now) = server();
    ice.handle(now, path(1), &check(&credentials("server"), 1, true));
    ice.controlling = true;

    let (mut moved, _) = imported_with_relay(&ice, now);
    let (here, request) = reply(&mut moved);
    moved.handle(now, here, &answer(&request, false));
    assert_eq!(moved.selected(), Some(here), "the server sends directly");
    assert!(!moved.is_used_by_peer(here), "the client still sends through the relay");

    (moved.events, moved.out) = Default::default();
    let later = now + Duration::from_millis(200);
    for (number, at) in [(1, later), (2, later + limits::NEW_PATH_PERIOD / 2)] {
        moved.handle(at, here, &controlled("client", number));
        let nominated =
            moved.out.drain(..).filter_map(|(_, sent)| Message::parse(&sent).map(|sent| sent.use_candidate));
        assert_eq!(nominated.collect::<Vec<_>>(), [false, true], "a response and a nomination");
    }

    assert!(moved.is_used_by_peer(here));
    assert_eq!(events(&mut moved), [TransportEvent::PathChanged(here)], "once");
    moved.handle(later + limits::NEW_PATH_PERIOD, here, &controlled("client", 3));
    assert_eq!(moved.out.len(), 1, "a path that is no longer new only gets a response");
}

/// A server that has asked the client on `path(1)` for control, with its request.
fn asking_for_control() -> (Ice, Vec<u8>, Instant) {
    let (mut ice, now) = server();
    ice.handle(now, path(1), &check(&credentials("server"), 1, true));
    ice.out.clear();
    ice.take_control(now);
    let (to, request) = reply(&mut ice);
    assert_eq!(to, path(1));
    (ice, request, now)
}

#[test]
fn checks_that_cross_the_request_for_control_are_no_role_conflict() {
    let (mut ice, request, now) = asking_for_control();
    let parsed = Message::parse(&request).unwrap();
    assert!(parsed.use_candidate && parsed.controlling == Some(u64::MAX));

    ice.handle(now, path(1), &check(&credentials("server"), 2, true));
    assert_eq!(Message::parse(&reply(&mut ice).1).unwrap().kind, MessageType::Success);
    assert!(ice.export().controlling);
}

#[test]
fn client_that_refuses_control_is_not_asked_again() {
    let (mut ice, request, now) = asking_for_control();
    ice.handle(now, path(1), &answer(&request, true));
    let later = now + limits::REQUEST_INTERVAL;
    ice.handle_timeout(later);
    let (_, repeated) = reply(&mut ice);
    ice.handle(later, path(1), &answer(&repeated, false));

    ice.take_control(later);
    assert!(!ice.export().controlling);
}

#[test]
fn standby_nominates_the_open_path_first() {
    let (ice, _, now) = asking_for_control();
    let mut standby = Ice::import(ice.export(), Some(now));
    standby.add_standby_path(now, path(8), "earlier", true);
    standby.add_standby_path(now, path(9), "client", true);
    standby.redirect_peer(now, |_| vec![3]);

    let (to, request) = reply(&mut standby);
    assert_eq!(to, path(9));
    standby.handle(now, to, &answer(&request, false));
    assert_eq!(standby.selected(), Some(path(9)));
    assert!(standby.is_used_by_peer(path(9)));
}

#[test]
fn check_from_another_port_of_a_nat_is_nominated_during_the_redirection() {
    let (ice, _, now) = asking_for_control();
    let (mut moved, _) = imported_with_relay(&ice, now);
    moved.out.clear();
    moved.handle(now, path(9), &crate::transport::controlled_check("server:client", &credentials("server").pwd));
    assert_eq!(moved.targets(), [path(9)]);
}
