//! Tests of ICE with checks like libwebrtc's, with forged checks, and against rtc-stun.

use std::time::Duration;

use super::own_checks::OWN_PRIORITY;
use super::*;
use proptest::prelude::*;

mod redirect;

fn credentials(name: &str) -> IceCredentials {
    IceCredentials { ufrag: name.to_owned(), pwd: format!("{name}-password-of-24-chars") }
}

fn path(port: u16) -> Path {
    Path::Udp { socket: 0, remote: ([192, 0, 2, 1], port).into() }
}

fn server() -> (Ice, Instant) {
    let mut ice = Ice::new(credentials("server"));
    ice.set_remote(credentials("client"));
    (ice, start())
}

#[expect(clippy::disallowed_methods, reason = "tests need a start time")]
fn start() -> Instant {
    Instant::now()
}

fn check(local: &IceCredentials, number: u8, nominate: bool) -> Vec<u8> {
    let request = Writer::new(MessageType::Request, [number; 12])
        .username(&format!("{}:client", local.ufrag))
        .priority(1)
        .controlling(7);
    let request = if nominate { request.nominate(1) } else { request };
    request.finish(&local.pwd)
}

fn events(ice: &mut Ice) -> Vec<TransportEvent> {
    ice.events.drain(..).collect()
}

fn reply(ice: &mut Ice) -> (Path, Vec<u8>) {
    ice.out.pop_front().expect("a reply")
}

#[test]
fn authentic_check_is_answered_and_its_nomination_followed() {
    let (mut ice, now) = server();
    ice.handle(now, path(1), &check(&credentials("server"), 1, false));
    assert_eq!(events(&mut ice), [TransportEvent::PathAuthenticated(path(1))]);
    assert_eq!(ice.selected(), None);

    let (to, answer) = reply(&mut ice);
    let answer = Message::parse(&answer).unwrap();
    assert_eq!((to, answer.kind), (path(1), MessageType::Success));
    assert!(answer.is_authentic(&credentials("server").pwd));

    ice.handle(now, path(1), &check(&credentials("server"), 2, true));
    assert_eq!(events(&mut ice), [TransportEvent::PathChanged(path(1))]);
}

#[test]
fn forged_check_adds_no_path_and_gets_no_response() {
    let (mut ice, now) = server();
    let wrong = IceCredentials { pwd: "guessed".to_owned(), ..credentials("server") };
    ice.handle(now, path(1), &check(&wrong, 1, true));
    ice.handle(now, path(1), &check(&credentials("stranger"), 1, true));
    let mut bad_fingerprint = check(&credentials("server"), 1, true);
    *bad_fingerprint.last_mut().unwrap() ^= 1;
    ice.handle(now, path(1), &bad_fingerprint);
    assert!(ice.events.is_empty() && ice.out.is_empty());
    assert_eq!((ice.dropped, ice.last_consent), (3, None));
}

#[test]
fn use_candidate_after_message_integrity_is_ignored() {
    let (mut ice, now) = server();
    let signed = check(&credentials("server"), 1, false);

    // Insert USE-CANDIDATE before FINGERPRINT and correct length and checksum, as any sender on the path could.
    let mut forged = Writer::new(MessageType::Request, [1; 12]).finish("");
    forged.clear();
    forged.extend_from_slice(&signed[..signed.len() - 8]);
    forged.extend_from_slice(&[0, 0x25, 0, 0]);

    let length = (forged.len() - 20 + 8) as u16;
    forged[2..4].copy_from_slice(&length.to_be_bytes());
    let sum = !forged.iter().fold(!0u32, |sum, byte| {
        (0..8).fold(sum ^ u32::from(*byte), |sum, _| if sum & 1 == 1 { 0xedb8_8320 ^ (sum >> 1) } else { sum >> 1 })
    });
    forged.extend_from_slice(&[0x80, 0x28, 0, 4]);
    forged.extend_from_slice(&(sum ^ 0x5354_554e).to_be_bytes());
    ice.handle(now, path(1), &forged);
    assert_eq!(events(&mut ice), [TransportEvent::PathAuthenticated(path(1))]);
    assert_eq!(ice.selected(), None);
}

#[test]
fn old_credentials_stay_valid_until_the_first_new_nomination() {
    let (mut ice, now) = server();
    ice.handle(now, path(1), &check(&credentials("server"), 1, true));
    ice.restart(credentials("second"));
    ice.handle(now, path(2), &check(&credentials("server"), 2, true));

    // A nomination with the old credentials is answered, but not followed.
    assert_eq!(ice.selected(), Some(path(1)));
    ice.handle(now, path(3), &check(&credentials("second"), 3, false));
    assert!(ice.previous.is_some());

    ice.handle(now, path(3), &check(&credentials("second"), 4, true));
    assert_eq!(ice.selected(), Some(path(3)));
    assert_eq!(ice.out.len(), 4);

    ice.handle(now, path(1), &check(&credentials("server"), 5, true));
    assert_eq!((ice.out.len(), ice.selected()), (4, Some(path(3))));
}

#[test]
fn path_limit_never_removes_the_selected_path() {
    let (mut ice, now) = server();
    for port in 1..=40 {
        let at = now + Duration::from_millis(u64::from(port));
        ice.handle(at, path(port), &check(&credentials("server"), port as u8, port == 1));
    }
    assert_eq!(ice.paths.len(), limits::MAX_PATHS);
    assert_eq!(ice.selected(), Some(path(1)));
    let expired = events(&mut ice).into_iter().filter(|event| matches!(event, TransportEvent::PathExpired(_))).count();
    assert_eq!(expired, 40 - limits::MAX_PATHS);
}

#[test]
fn silent_path_expires_and_silence_on_all_paths_ends_consent() {
    let (mut ice, now) = server();
    ice.handle(now, path(1), &check(&credentials("server"), 1, true));
    ice.handle(now + Duration::from_secs(20), path(2), &check(&credentials("server"), 2, true));
    events(&mut ice);
    assert_eq!(ice.poll_timeout(), Some(now + limits::PATH_LIFETIME));

    ice.handle_timeout(now + Duration::from_secs(30));
    assert_eq!(events(&mut ice), [TransportEvent::PathExpired(path(1))]);
    ice.handle_timeout(now + Duration::from_secs(49));
    assert!(events(&mut ice).is_empty());

    ice.handle_timeout(now + Duration::from_secs(50));
    assert_eq!(events(&mut ice), [TransportEvent::Closed(PeerEnd::ConsentExpired)]);
}

#[test]
fn controlled_client_is_nominated_though_its_check_came_first() {
    let (mut ice, now) = server();
    ice.remote = None;
    let request = Writer::new(MessageType::Request, [1; 12]).username("server:client").controlled(7);
    ice.handle(now, path(1), &request.finish(&credentials("server").pwd));
    assert_eq!(Message::parse(&reply(&mut ice).1).unwrap().kind, MessageType::Success);
    assert_eq!(ice.out.len(), 0, "a request needs the client's password");

    ice.set_remote(credentials("client"));
    assert!(ice.poll_timeout().is_some_and(|at| at <= now));
    ice.handle_timeout(now);

    let (to, ours) = reply(&mut ice);
    let ours_read = Message::parse(&ours).unwrap();
    assert!(ours_read.use_candidate && ours_read.controlling.is_some());
    assert_eq!(to, path(1));

    ice.handle(now, path(1), &answer(&ours, false));
    assert_eq!(ice.selected(), Some(path(1)));
}

/// Answers a request of the server as the client would.
fn answer(request: &[u8], role_conflict: bool) -> Vec<u8> {
    let request = Message::parse(request).unwrap();
    assert!(request.is_authentic(&credentials("client").pwd));
    let kind = if role_conflict { MessageType::Error } else { MessageType::Success };
    let writer = Writer::new(kind, request.transaction);
    let writer = if role_conflict { writer.role_conflict() } else { writer.xor_mapped_address(path(9).remote()) };
    writer.finish(&credentials("client").pwd)
}

#[test]
fn role_conflict_is_refused_with_487_or_accepted_from_the_client() {
    let (mut ice, now) = server();
    ice.handle(now, path(1), &check(&credentials("server"), 1, true));
    ice.out.clear();
    ice.controlling = true;
    ice.redirect_peer(now, |_| vec![0]);

    let (_, request) = reply(&mut ice);
    ice.handle(now, path(1), &check(&credentials("server"), 2, true));
    assert_eq!(Message::parse(&reply(&mut ice).1).unwrap().error_code, Some(487));

    ice.handle(now, path(1), &answer(&request, true));
    assert!(!ice.controlling);
    ice.handle_timeout(now);

    let (_, request) = reply(&mut ice);
    assert!(Message::parse(&request).unwrap().controlled.is_some());
    ice.handle(now, path(1), &check(&credentials("server"), 3, true));
    assert_eq!(ice.selected(), Some(path(1)));
}

#[test]
fn controlling_server_follows_a_changed_client_address() {
    let (mut ice, now) = server();
    ice.controlling = true;
    let controlled = |number| {
        Writer::new(MessageType::Request, [number; 12])
            .username("server:client")
            .controlled(7)
            .finish(&credentials("server").pwd)
    };
    ice.handle(now, path(1), &controlled(1));

    let request = ice.out.drain(..).find(|(_, bytes)| bytes[..2] == [0, 1]).expect("a nomination").1;
    ice.handle(now, path(1), &answer(&request, false));
    assert_eq!(ice.selected(), Some(path(1)));

    let later = now + limits::PATH_SILENCE;
    ice.handle(later, path(2), &controlled(2));
    let request = ice.out.drain(..).find(|(to, bytes)| *to == path(2) && bytes[..2] == [0, 1]).expect("a nomination").1;
    ice.handle(later, path(2), &answer(&request, false));
    assert_eq!(ice.selected(), Some(path(2)));
}

/// A check of a controlled client with the user name fragment `from`.
fn controlled(from: &str, number: u8) -> Vec<u8> {
    let request = Writer::new(MessageType::Request, [number; 12]).username(&format!("server:{from}"));
    request.controlled(7).finish(&credentials("server").pwd)
}

/// Paths on which the server has sent requests, each with the user name in the request.
fn asked(ice: &mut Ice) -> Vec<(Path, String)> {
    let requests = ice.out.drain(..).filter(|(_, bytes)| bytes[..2] == [0, 1]);
    let name = |bytes: &[u8]| String::from_utf8(Message::parse(bytes).unwrap().username.unwrap().to_vec()).unwrap();
    requests.map(|(path, bytes)| (path, name(&bytes))).collect()
}

#[test]
fn path_with_old_client_credentials_is_not_nominated() {
    let (mut ice, now) = server();
    ice.remote = None;
    let later = now + Duration::from_millis(20);
    ice.handle(now, path(2), &controlled("client", 1));
    // The last check before the answer comes from a port with the old credentials.
    ice.handle(later, path(1), &controlled("before", 2));
    ice.set_remote(credentials("client"));
    ice.handle_timeout(later);
    assert_eq!(asked(&mut ice), [(path(2), "client:server".to_owned())]);
}

#[test]
fn first_check_with_new_credentials_is_nominated() {
    let (mut ice, now) = server();
    ice.remote = None;
    ice.handle(now, path(1), &controlled("before", 1));
    ice.set_remote(credentials("client"));
    ice.handle(now, path(1), &controlled("before", 2));
    ice.handle_timeout(now);
    assert_eq!(asked(&mut ice), []);
    ice.handle(now, path(2), &controlled("client", 3));
    assert_eq!(asked(&mut ice), [(path(2), "client:server".to_owned())]);
}

#[test]
fn ice_restart_of_the_client_cancels_the_old_nomination() {
    let (mut ice, now) = server();
    ice.handle(now, path(1), &controlled("client", 1));
    assert_eq!(asked(&mut ice), [(path(1), "client:server".to_owned())]);
    ice.set_remote(credentials("next"));
    ice.handle(now, path(2), &controlled("next", 2));
    assert_eq!(asked(&mut ice), [(path(2), "next:server".to_owned())]);
    ice.handle_timeout(now + limits::REQUEST_INTERVAL);
    assert_eq!(asked(&mut ice), [(path(2), "next:server".to_owned())]);
}

#[test]
fn working_path_is_left_once_the_nominated_one_answers() {
    let (mut ice, now) = server();
    ice.handle(now, path(1), &check(&credentials("server"), 1, true));
    assert_eq!(asked(&mut ice), [], "the first nomination is followed without a check");

    ice.handle(now, path(2), &check(&credentials("server"), 2, true));
    let request =
        ice.out.drain(..).find(|(to, bytes)| *to == path(2) && bytes[..2] == [0, 1]).expect("a check by the server").1;
    assert!(Message::parse(&request).unwrap().controlled.is_some());
    assert_eq!(ice.selected(), Some(path(1)));

    ice.handle(now, path(3), &check(&credentials("server"), 3, true));
    ice.handle(now, path(1), &check(&credentials("server"), 4, true));
    ice.handle(now, path(2), &answer(&request, false));
    assert_eq!(ice.selected(), Some(path(2)), "the third path has not answered");

    for (number, port) in [(5, 1), (6, 2)] {
        ice.handle(now, path(port), &check(&credentials("server"), number, true));
        let requests = asked(&mut ice).len();
        assert_eq!((ice.selected(), requests), if port == 1 { (Some(path(2)), 2) } else { (Some(path(2)), 0) });
    }
}

/// Like Chromium when it joins: its TCP check was in flight while the UDP check was answered.
#[test]
fn tcp_nomination_is_ignored_while_a_udp_path_is_new() {
    let (mut ice, now) = server();
    let tcp = Path::Tcp { connection: crate::id::ConnectionId(1), remote: path(5).remote() };
    ice.handle(now, path(1), &check(&credentials("server"), 1, true));
    ice.handle(now, tcp, &check(&credentials("server"), 2, true));
    assert_eq!((ice.selected(), ice.out.len()), (Some(path(1)), 2), "there are two responses and no request");

    let later = now + limits::NEW_PATH_PERIOD;
    for (number, there) in [(3, tcp), (4, path(1))] {
        ice.out.clear();
        ice.handle(later, there, &check(&credentials("server"), number, true));
        let (_, request) = ice.out.pop_back().expect("a check by the server");
        ice.handle(later, there, &answer(&request, false));
        assert_eq!(ice.selected(), Some(there), "the client has nominated the path, and it works");
    }
}

#[test]
fn silent_path_is_left_at_once_for_the_nominated_one() {
    let (mut ice, now) = server();
    ice.handle(now, path(1), &check(&credentials("server"), 1, true));
    ice.handle(now + limits::PATH_SILENCE, path(2), &check(&credentials("server"), 2, true));
    assert_eq!(ice.selected(), Some(path(2)));
}

/// Returns the nominations in the server's requests since the last call.
fn nominations(ice: &mut Ice) -> Vec<u32> {
    ice.out.drain(..).filter_map(|(_, bytes)| Message::parse(&bytes).unwrap().nomination).collect()
}

proptest! {
    #[test]
    fn nominations_exceed_those_of_earlier_generations(
        generations in prop::collection::vec((1u16..64, prop::collection::vec(0u8..7, 1..80)), 1..6)
    ) {
        let mut preference = 1_024;
let mut highest = 0;
        for (rise, steps) in generations {
            preference += rise;
            let (mut ice, mut now) = server();
            ice.set_generation(preference);

            let mut of_this = Vec::new();
let mut last = None::<(Path, Vec<u8>)>;
            for (number, step) in (0..).zip(steps) {
                match step {
                    0 | 1 => ice.handle(now, path(step.into()), &controlled("client", number)),
                    2 => ice.restart(credentials("server")),
                    3 => now += limits::PATH_SILENCE,
                    4 => now += limits::REQUEST_INTERVAL,
                    5 => ice.set_generation(preference - 1),
                    _ => if let Some((to, request)) = last.take() {
                        ice.handle(now, to, &answer(&request, false));
                    },
                }

                ice.handle_timeout(now);
                last = ice.out.iter().rfind(|(_, bytes)| bytes[..2] == [0, 1]).cloned().or(last);
                of_this.extend(nominations(&mut ice));
            }

            prop_assert!(of_this.iter().all(|nomination| *nomination > highest));
            prop_assert!(of_this.is_sorted());
            highest = of_this.last().copied().unwrap_or(highest);
        }
    }
}

#[test]
fn stun_messages_round_trip_with_rtc_stun() {
    use rtc_stun::attributes::ATTR_USERNAME;
    use rtc_stun::fingerprint::FINGERPRINT;
    use rtc_stun::integrity::MessageIntegrity;
    use rtc_stun::message::{BINDING_REQUEST, Message as Theirs, Setter};
    use rtc_stun::textattrs::TextAttribute;
    use rtc_stun::xoraddr::XorMappedAddress;

    let provider = rtc_crypto::default_provider().unwrap();
    let mut theirs = Theirs::new();
    theirs.set_type(BINDING_REQUEST);
    theirs.transaction_id.0 = [5; 12];
    theirs.write_header();

    let setters: Vec<Box<dyn Setter>> = vec![
        Box::new(TextAttribute::new(ATTR_USERNAME, "server:client".to_owned())),
        Box::new(MessageIntegrity::new_short_term_integrity_with_provider("secret".to_owned(), provider.crypto())),
        Box::new(FINGERPRINT),
    ];

    for setter in &setters {
        setter.add_to(&mut theirs).unwrap();
    }

    let ours = Message::parse(&theirs.raw).unwrap();
    assert!(ours.is_authentic("secret") && !ours.is_authentic("Secret"));
    assert_eq!(super::super::local_ufrag(&theirs.raw), Some(b"server".as_slice()));

    for address in ["192.0.2.1:4000", "[2001:db8::1]:4000"] {
        let address: SocketAddr = address.parse().unwrap();
        let bytes = Writer::new(MessageType::Success, [9; 12]).xor_mapped_address(address).finish("secret");
        let mut read = Theirs::new();
        read.unmarshal_binary(&bytes).unwrap();
        rtc_stun::fingerprint::FingerprintAttr.check(&read).unwrap();
        MessageIntegrity::check(&mut read, b"secret", provider.crypto()).unwrap();
        let mut mapped = XorMappedAddress::default();
        rtc_stun::message::Getter::get_from(&mut mapped, &read).unwrap();
        assert_eq!((mapped.ip, mapped.port), (address.ip(), address.port()));
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]
    #[test]
    fn mutated_checks_never_panic_and_never_select(at in 0usize..200, value in any::<u8>(), cut in 0usize..40) {
        let (mut ice, now) = server();
        let mut bytes = check(&credentials("server"), 1, true);
        let length = bytes.len();
        let before = bytes.clone();
        bytes[at % length] = value;
        bytes.truncate(length - cut % length);
        ice.handle(now, path(1), &bytes);
        let _ = super::super::local_ufrag(&bytes);
        prop_assert_eq!(ice.selected().is_some(), bytes == before);
    }
}
