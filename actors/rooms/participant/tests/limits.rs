//! A session that reaches a limit lives on.

use super::*;
use starling_room_logic::{SessionLimit, TRACK_CHOICES_MAX};

fn settings(track_sid: &str) -> Request {
    let quality = lk::VideoQuality::Medium as i32;
    Request::TrackSetting(lk::UpdateTrackSettings { track_sids: vec![track_sid.into()], quality, ..Default::default() })
}

#[test]
fn oversized_offer_is_refused_and_the_next_one_answered() {
    let mut client = Client::v1();
    client.offer(&offer("abcd", None));
    client.connect();

    let seen = client.offer(&(offer("abcd", None) + &"a=x\r\n".repeat(500_000)));
    let [Seen::Send(Message::RequestResponse(refusal))] = &seen[..] else { panic!("{seen:?}") };
    assert_eq!(refusal.reason(), lk::request_response::Reason::LimitExceeded);
    assert!(refusal.message.ends_with("is over the limit of 2097152"), "{}", refusal.message);
    assert!(client.state.reached_limits.contains(SessionLimit::Description));

    let seen = client.offer(&offer("abcd", None));
    assert!(seen.iter().any(|seen| matches!(seen, Seen::Send(Message::Answer(_)))), "{seen:?}");
}

#[test]
fn settings_of_ended_subscriptions_are_forgotten() {
    let mut client = Client::v1();
    for key in 1..=5_000 {
        let track_sid = format!("TR_{key}");
        client.state.subscribe(bobs(key, Kind::Video), client.now);
        client.ask(settings(&track_sid));
        assert_eq!(client.state.subscriptions[&track_sid].preference.spatial_max, 1);
        client.state.unsubscribe(&track_sid, client.now);
    }

    assert_eq!(client.state.settings.len(), 64);
    assert!(client.state.settings.contains_key("TR_5000"));
}

#[test]
fn settings_of_tracks_that_never_came_make_room() {
    let mut client = Client::v1();
    for number in 0..TRACK_CHOICES_MAX {
        client.ask(settings(&format!("TR_missing{number}")));
    }

    client.state.subscribe(bobs(1, Kind::Video), client.now);
    client.ask(settings("TR_1"));
    assert_eq!(client.state.subscriptions["TR_1"].preference.spatial_max, 1);
}
