//! Tests of the table of revocations.

use super::*;
use starling_protocol::token::VideoGrants;

const NOW: i64 = 1_800_000_000;
const SIX_HOURS: i64 = 6 * 3_600;

/// Ada's token for the room, issued `age` seconds ago by the application's clock.
fn dated(age: i64) -> Claims {
    Claims { nbf: Some(NOW - age), exp: NOW - age + SIX_HOURS, ..undated(age) }
}

fn undated(age: i64) -> Claims {
    let video = VideoGrants { room: "room".into(), ..VideoGrants::default() };
    Claims { sub: "ada".into(), nbf: Some(0), exp: NOW - age + SIX_HOURS, video, ..Claims::default() }
}

fn removed(claims: &Claims) -> RevocationState {
    let mut state = RevocationState::default();
    state.merge(Revocation::of_session(&"room".into(), &"ada".into(), claims, NOW));
    state
}

#[test]
fn removed_participant_needs_a_new_token() {
    for token in [dated, undated] {
        // The participant is removed a second, ten minutes and six hours after the token was issued.
        for age in [1, 600, SIX_HOURS] {
            let state = removed(&token(age));
            assert!(state.refuses(&token(age)) && state.refuses(&token(age + 100)), "{age}");
            assert!(!state.refuses(&token(-1)) && !state.refuses(&token(0)), "{age}");
        }
    }
}

#[test]
fn revocation_with_a_time_refuses_exactly_the_tokens_with_an_earlier_nbf() {
    let mut state = RevocationState::default();
    state.merge(Revocation::of_tokens_before(&"room".into(), &"ada".into(), NOW));
    assert!(state.entries().all(|it| !RevocationState::has_expired(it, 2_000 * NOW)));
    assert!(state.refuses(&dated(1)) && state.refuses(&dated(5)) && state.refuses(&undated(0)));
    assert!(!state.refuses(&dated(0)) && !state.refuses(&Claims { sub: "bob".into(), ..dated(5) }));
    assert!(state.refuses(&Claims { iat: Some(NOW), ..dated(5) }));
    assert!(!state.refuses(&Claims { iat: Some(NOW - 5), ..dated(0) }));
}

#[test]
fn application_clock_may_be_a_minute_off() {
    // A clock that is 50 s fast issued the first token just before the removal. One that is 50 s slow issued the
    // second just after it.
    assert!(removed(&dated(-45)).refuses(&dated(-45)));
    assert!(!removed(&dated(600)).refuses(&dated(49)));
}

#[test]
fn refresh_tokens_are_refused_with_their_original_token() {
    for token in [dated, undated] {
        let mut refreshed = token(600);
        refreshed.prolong(refreshed.exp + 600);
        assert!(removed(&token(600)).refuses(&refreshed));
        // The session was resumed with a refresh token, and the client still has the original one.
        let mut claims = token(600);
        claims.renew(&refreshed);
        let state = removed(&claims);
        assert!(state.refuses(&token(600)) && state.refuses(&refreshed) && !state.refuses(&token(-1)));
    }
}

#[test]
fn revocation_covers_only_one_participant_and_its_publish_only_sessions() {
    let state = removed(&dated(600));
    assert!(!state.refuses(&Claims { sub: "bob".into(), ..dated(600) }));
    let mut elsewhere = dated(600);
    elsewhere.video.room = "other".into();
    assert!(!state.refuses(&elsewhere));
    assert!(state.refuses(&Claims { sub: "ada#screen".into(), jti: Some("ada".into()), ..dated(600) }));
}

#[test]
fn closed_room_refuses_older_tokens_of_all_participants() {
    let mut state = RevocationState::default();
    state.merge(Revocation::of_all(&"room".into(), NOW));
    assert!(state.refuses(&dated(61)) && state.refuses(&Claims { sub: "bob".into(), ..dated(3_600) }));
    assert!(
        !state.refuses(&dated(0)) && !state.refuses(&undated(3_600)),
        "tokens without a date are refused by session"
    );
}

#[test]
fn second_revocation_never_readmits_refused_tokens() {
    let [early, late] =
        [dated(3_600), dated(60)].map(|claims| Revocation::of_session(&"room".into(), &"ada".into(), &claims, NOW));
    for order in [[&early, &late], [&late, &early]] {
        let mut state = RevocationState::default();
        order.into_iter().for_each(|revocation| state.merge(revocation.clone()));
        assert!(state.refuses(&dated(60)));
    }
}

#[test]
fn withdrawn_links_are_refused_until_they_expire() {
    let day = 24 * 3_600;
    let mut state = RevocationState::default();
    state.merge(Revocation::of_link(&"room".into(), "a", NOW + day));
    assert!(state.withdraws(&"room".into(), "a", NOW - 5) && !state.withdraws(&"room".into(), "b", NOW - 5));
    assert!(!state.withdraws(&"other".into(), "a", NOW - 5));

    state.merge(Revocation::of_all_links(&"room".into(), NOW, NOW + 2 * day));
    assert!(state.withdraws(&"room".into(), "b", NOW + 60), "the link of a node whose clock is fast");
    assert!(
        !state.withdraws(&"room".into(), "b", state.links_until(&"room".into()) + 1)
            && !state.withdraws(&"other".into(), "b", NOW)
    );
    assert!(!state.refuses(&dated(0)) && !state.refuses(&undated(0)), "participants stay");

    state.merge(Revocation::of_all(&"room".into(), NOW));
    assert!(state.refuses(&dated(61)) && state.withdraws(&"room".into(), "b", NOW));
    assert_eq!(state.withdrawals, 2);
    assert_eq!(state.entries().filter(|it| RevocationState::has_expired(it, (NOW + day) * 1_000)).count(), 1);
}

#[test]
fn a_slow_clock_withdraws_the_links_of_other_nodes() {
    let mut state = RevocationState::default();
    state.merge(Revocation::noting_link(&"room".into(), NOW));
    assert!(!state.withdraws(&"room".into(), "a", NOW) && !state.refuses(&dated(99)) && !state.refuses(&undated(99)));
    state.merge(state.covering_newest_link(Revocation::of_all_links(&"room".into(), NOW - 180, NOW)));
    assert!(state.withdraws(&"room".into(), "a", NOW) && !state.withdraws(&"room".into(), "b", NOW + 1));
}

#[test]
fn withdrawn_links_do_not_displace_others() {
    let mut state = removed(&dated(600));
    let one = |room: &str, number: usize| Revocation::of_link(&room.into(), &number.to_string(), NOW + 9);
    (0..WITHDRAWN_LINKS_MAX).for_each(|number| state.merge(one("room", number)));

    let all = |room: &str| Revocation::of_all_links(&room.into(), NOW, NOW + 9);
    assert_eq!(state.check_limits(&one("room", WITHDRAWN_LINKS_MAX), NOW), Err(TooManyLinks::OfRoom));
    assert_eq!(state.check_limits(&one("room", WITHDRAWN_LINKS_MAX), NOW + 9), Ok(()));
    for links in [one("room", 0), all("room"), one("roo", 0)] {
        assert_eq!(state.check_limits(&links, NOW), Ok(()));
    }

    (0..WITHDRAWALS_MAX).for_each(|number| state.merge(one("busy", number)));
    assert_eq!(state.check_limits(&all("new"), NOW), Err(TooManyLinks::OfCluster));
    assert_eq!(state.excess(), [""; 0]);
}

#[test]
fn revocations_expire_and_excess_drops_the_earliest() {
    let of = |number: usize| Revocation::of_all(&format!("room {number}").into(), NOW + i64::try_from(number).unwrap());
    let ends_ms = (NOW + REVOCATION_KEPT_MIN_S) * 1_000;
    assert_eq!([ends_ms - 1, ends_ms].map(|at| RevocationState::has_expired(&of(0), at)), [false, true]);
    let mut state = RevocationState::default();
    (0..=REVOCATIONS_MAX)
        .map(of)
        .chain([Revocation::noting_link(&"new".into(), 2 * NOW)])
        .for_each(|it| state.merge(it));
    assert_eq!(state.excess(), [of(0).key()]);
}

#[test]
fn flood_of_revocations_displaces_only_those_of_its_own_room() {
    let by_operator = Revocation::of_session(&"board".into(), &"eve".into(), &dated(600), NOW);
    let by_application = Revocation::of_tokens_before(&"board".into(), &"cem".into(), NOW);
    let by_host = Revocation::by_participant(&"board".into(), &"bob".into(), NOW, NOW);
    let mut state = RevocationState::default();
    [by_operator, by_application, by_host].into_iter().for_each(|it| state.merge(it));

    for number in 0..REVOCATIONS_MAX + 1_600 {
        state.merge(Revocation::of_tokens_before(&"busy".into(), &format!("a{number}").into(), NOW + 9));
        state.merge(Revocation::by_participant(&"busy".into(), &format!("b{number}").into(), NOW + 9, NOW));
        state.merge(Revocation::of_meeting(&format!("busy {number}").into(), (NOW + 9) * 1_000));
    }

    let excess = state.excess();
    assert_eq!(excess.len(), 2 * 1_601 + 1_600);
    assert!(excess.iter().all(|id| id.contains("busy")));
}

#[test]
fn end_of_a_meeting_refuses_only_older_tokens_of_the_meeting_page() {
    let mut state = RevocationState::default();
    state.merge(Revocation::of_meeting(&"room".into(), NOW * 1_000));
    let of_page = |issued_ms: i64| {
        let mut claims = Claims { issued_ms, ..dated(600) };
        claims.video.meeting_page = true;
        claims
    };

    assert!(state.refuses(&of_page(NOW * 1_000)));
    assert!(!state.refuses(&of_page(NOW * 1_000 + 1)));
    assert!(!state.refuses(&dated(600)));
}
