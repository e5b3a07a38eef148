//! Roles in a meeting, beside the tokens of applications.

use super::*;
use starling_actor_types::standing::Standing;
use starling_protocol::token::Claims;

const NOW_MS: i64 = 1_800_000_000_000;
const CONTROLS: [Action; 6] = [
    Action::Moderate,
    Action::EndMeeting,
    Action::Record,
    Action::ReadRecording,
    Action::ManageStreamKey,
    Action::Invite,
];

fn holder(video: VideoGrants, participation: Participation) -> Caller {
    let claims = Claims { iss: "key".into(), sub: "ada".into(), issued_ms: NOW_MS, video, ..Claims::default() };
    let standing = Standing { participation, room_sid: "RM_now".into(), started_ms: NOW_MS, ..Standing::default() };
    Caller { claims, standing: Some(standing), now_ms: NOW_MS, ..Caller::default() }
}

fn host(participation: Participation) -> Caller {
    holder(VideoGrants::of_meeting_page("maths".into(), true), participation)
}

fn cohost(is_confirmed: bool) -> Caller {
    let guest = VideoGrants::of_meeting_page("maths".into(), false);
    let grants = VideoGrants { cohost: true, room_admin: true, room_record: true, ..guest };
    let mut caller = holder(grants, Participation::Present);
    caller.standing.as_mut().expect("a standing").is_cohost = is_confirmed;
    caller
}

fn allowed(caller: &Caller, object: Object<'_>) -> Vec<Action> {
    CONTROLS.into_iter().filter(|action| caller.may(*action, object).is_ok()).collect()
}

#[test]
fn host_controls_only_the_meeting_that_it_has_entered() {
    assert_eq!(allowed(&host(Participation::Present), Object::Room(&"maths".into())), CONTROLS);
    assert_eq!(allowed(&host(Participation::Left), Object::Room(&"maths".into())), CONTROLS);
    assert_eq!(allowed(&host(Participation::Present), Object::Room(&"history".into())), []);
    assert_eq!(allowed(&host(Participation::Present), Object::Room(&"".into())), []);
    assert_eq!(allowed(&host(Participation::Removed), Object::Room(&"maths".into())), []);
    assert_eq!(allowed(&Caller::default(), Object::Any), []);
}

#[test]
fn host_who_has_not_entered_invites_only_with_a_new_token() {
    let mut caller = host(Participation::Absent);
    assert_eq!(allowed(&caller, Object::Room(&"maths".into())), [Action::Invite]);
    assert!(!caller.is_host() && caller.may_prepare());

    caller.now_ms += 600_001;
    assert!(!caller.may_prepare());
    assert_eq!(caller.may(Action::Invite, Object::Room(&"maths".into())), Err(Denial::NotInMeeting));
}

#[test]
fn withdrawal_of_all_links_ends_only_unused_tokens_of_hosts() {
    let withdrawn = |participation| Caller { unused_hosts_ms: NOW_MS, ..host(participation) };
    assert_eq!(withdrawn(Participation::Absent).may(Action::Join, Object::Any), Err(Denial::Revoked));
    assert_eq!(allowed(&withdrawn(Participation::Present), Object::Room(&"maths".into())), CONTROLS);
}

#[test]
fn cohost_has_its_grants_only_while_the_meeting_confirms_them() {
    assert_eq!(cohost(true).may(Action::Moderate, Object::Room(&"maths".into())), Ok(()));
    assert!(matches!(cohost(true).may(Action::InviteHost, Object::Room(&"maths".into())), Err(Denial::Role(_))));
    assert_eq!(allowed(&cohost(false), Object::Room(&"maths".into())), []);
    assert_eq!(cohost(false).may(Action::UseRoom, Object::Any), Ok(()));
}

#[test]
fn application_keeps_its_grants_without_a_meeting() {
    let grants = VideoGrants { room_admin: true, room_record: true, room: "maths".into(), ..VideoGrants::default() };
    let caller = Caller { standing: None, ..holder(grants, Participation::Absent) };
    let earlier = Recording { room: "history", has_owner: true, ..Recording::default() };

    assert_eq!(caller.may(Action::Administer, Object::Room(&"maths".into())), Ok(()));
    assert_eq!(caller.may(Action::ReadRecording, Object::Recording(earlier)), Ok(()));
    assert_eq!(host(Participation::Present).may(Action::Administer, Object::Any), Err(ONLY_APPLICATIONS));
}

#[test]
fn host_reads_no_recording_of_an_earlier_meeting_in_its_room() {
    let caller = host(Participation::Present);
    let running = Recording { room: "maths", room_sid: "RM_now", ..Recording::default() };
    let earlier = Recording { room_sid: "RM_earlier", ..running };
    let unshared = Recording { is_unshared: true, ..running };

    assert_eq!(caller.may(Action::ReadRecording, Object::Recording(running)), Ok(()));
    assert_eq!(caller.may(Action::ReadRecording, Object::Recording(earlier)), Err(Denial::OtherRecording));
    assert_eq!(caller.may(Action::ReadRecording, Object::Recording(unshared)), Err(Denial::Unauthorized));
}

#[test]
fn guest_enters_only_its_own_breakout_room() {
    let mut caller = holder(VideoGrants::of_meeting_page("maths/breakout-1".into(), false), Participation::Present);
    let first = Object::BreakoutRoom { number: 1, is_open: true };
    for (place, expected) in [(1, Ok(())), (2, Err(Denial::OtherBreakoutRoom)), (0, Err(Denial::OtherBreakoutRoom))] {
        caller.standing.as_mut().expect("a standing").breakout_room = place;
        assert_eq!(caller.may(Action::Join, first), expected, "{place}");
    }
}
