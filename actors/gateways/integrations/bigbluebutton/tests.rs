//! Requests, settings, merges and timers of meetings.

use super::events::Visits;
use super::lifetime::{Lifetime, Presence};
use super::meeting::{Added, Meeting, Stage};
use super::request::{Request, hash};
use super::settings::plain_text;
use super::table::{ApplicationMeetingTable, Row};
use super::{Failure, callbacks};
use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, SHA256, SHA384, SHA512};
use rand::prelude::*;
use starling_objects::{Attendance, Report};
use starling_protocol::keys::{KeyRing, Secret};
use starling_tables::Table;

#[expect(clippy::unwrap_in_result, reason = "the result is that of the verification alone")]
fn verify(call: &str, query: &str) -> Result<Request, Failure> {
    Request::verify(call, query, &KeyRing::parse("other: x\nschool: secret").unwrap(), "https://a.example".into())
}

fn create(parameters: &str) -> Result<Meeting, Failure> {
    let query = format!("meetingID=m&{parameters}");
    Meeting::read(
        &verify("create", &format!("{query}&checksum={}", hash(&SHA256, &format!("create{query}secret"))))?,
        0,
    )
}

#[test]
fn checksum_covers_the_call_and_every_parameter() {
    for algorithm in [&SHA1_FOR_LEGACY_USE_ONLY, &SHA256, &SHA384, &SHA512] {
        let sum = hash(algorithm, "joina=O'Neil&b=1secret");
        for query in [format!("a=O%27Neil&b=1&checksum={sum}"), format!("checksum={}&a=O'Neil&b=1", sum.to_uppercase())]
        {
            assert_eq!(verify("join", &query).unwrap().application, "school");
            for (call, query) in [
                ("end", query.clone()),
                ("join", format!("{query}&role=x")),
                ("join", format!("{query}&checksum={sum}")),
            ] {
                assert_eq!(verify(call, &query).unwrap_err().key, "checksumError");
            }
        }

        assert!(verify("getMeetings", &format!("&checksum={}", hash(algorithm, "getMeetingssecret"))).is_ok());
    }
}

#[test]
fn restriction_is_applied_or_refused() {
    let meeting = create("lockSettingsDisableNote=True&lockSettingsHideUserList=1&webcamsOnlyForModerator=true&disabledFeatures=polls,timer").unwrap();
    let tags = &meeting.settings().restrictions.tags;
    assert_eq!(
        (&*tags["starling.locks"], &*tags["starling.disabled"]),
        ("screen,notes,whiteboard,other_cameras,people,files,polls", "polls")
    );
    for wrong in "lockSettingsNew=true lockSettingsDisableCam=yes disabledFeatures=new guestPolicy=ASK maxParticipants=x logoutURL=javascript:1 meta_a%3E=1 meetingID=n".split(' ') {
        assert!(create(wrong).unwrap_err().message.contains(&wrong[..6]), "{wrong}");
    }
}

#[test]
fn welcome_keeps_its_text_and_its_links() {
    assert_eq!(
        plain_text("<b>1 < 2</b> &amp; Q&A<br/><a href=\"https://a.example\">more</a>"),
        "1 < 2 & Q&A\nmore https://a.example"
    );
}

#[test]
fn meeting_ends_at_the_first_of_its_limits() {
    for (parameters, started_ms, presence, minute) in [
        ("", None, Presence::Nobody, Some(5)),
        ("", Some(0), Presence::Nobody, Some(1)),
        ("", Some(0), Presence::OnlyViewers, None),
        ("endWhenNoModerator=true", Some(0), Presence::Unknown, None),
        ("endWhenNoModerator=true&endWhenNoModeratorDelayInMinutes=3", Some(0), Presence::OnlyViewers, Some(3)),
        ("duration=45", Some(0), Presence::Moderated, Some(45)),
    ] {
        let meeting = Meeting { started_ms, ..create(parameters).unwrap() };
        let mut lifetime = Lifetime::new(0);
        assert_eq!(
            (0..99).find(|at| lifetime.observe(&meeting, presence, at * 60_000 + 1).is_some()),
            minute,
            "{parameters}"
        );
    }
}

#[test]
fn moderator_is_expected_until_the_due_time_of_a_sane_clock() {
    let meeting = Meeting { moderator_due_ms: Added(((0, 0), 145_000)), ..create("").unwrap() };
    assert_eq!([0, 100_000, 144_999, 145_000].map(|ms| meeting.expects_moderator(ms)), [false, true, true, false]);
    assert!(!create("").unwrap().expects_moderator(0));
}

#[test]
fn copies_are_equal_after_the_same_changes_in_any_order() {
    let first = create("meta_name=a").unwrap();
    let mut random = StdRng::seed_from_u64(1);
    for _ in 0..200 {
        let change = |_| Meeting {
            stage: *[Stage::Open, Stage::Ended, Stage::Reported, Stage::Closed, Stage::Deleted]
                .choose(&mut random)
                .unwrap(),
            ended_ms: random.random_bool(0.5).then(|| random.random()),
            used_ms: random.random_range(0..9),
            moderator_due_ms: Added(((random.random_range(0..3), 0), random.random())),
            is_unpublished: ((random.random_range(0..3), 0), random.random()),
            metadata: [("name".into(), ((random.random_range(0..3), 0), random.random_bool(0.5).then(String::new)))]
                .into(),
            ..first.clone()
        };

        let mut changes: Vec<Meeting> = (0..3).map(change).collect();
        let mut merged = || {
            let mut table = ApplicationMeetingTable::default();
            changes.push(changes[0].clone());
            changes.shuffle(&mut random);
            changes.iter().for_each(|it| table.merge(Row::Meeting(it.clone().into())));
            (table.get(&first.id).cloned(), table.unfinished().count())
        };
        assert_eq!(merged(), merged());
    }
}

fn stay(identity: &str, joined_ms: i64, left_ms: i64) -> Attendance {
    let acts = [("chats".into(), 2)].into();
    Attendance {
        identity: identity.into(),
        sessions: 1,
        joined_ms,
        left_ms,
        present_ms: left_ms - joined_ms,
        acts,
        ..Attendance::default()
    }
}

#[test]
fn attendance_counts_time_on_two_devices_once_and_none_after_the_end() {
    let participants = vec![stay("7~a", 0, 60_000), stay("7~b", 30_000, 70_000), stay("7~c", 90_000, 95_000)];
    let meeting = create("meta_analytics-callback-url=https://a.example").unwrap();
    let sent =
        callbacks::analytics(&meeting, &[Report { participants, ..Report::default() }], &Secret::new("s"), 93_000);
    let body: serde_json::Value = serde_json::from_str(&sent[0].body.as_ref().unwrap().1).unwrap();
    let person = &body["data"]["attendees"][0];
    assert!(person["ext_user_id"] == "7" && person["duration"] == 73 && person["engagement"]["chats"] == 6, "{person}");
}

#[test]
fn visits_between_two_reads_are_reported_once() {
    let report = Report { participants: vec![Attendance { sessions: 2, ..stay("a", 1, 2) }], ..Report::default() };
    let mut visits = Visits::default();
    let mut names = |present: Option<String>| {
        Vec::from_iter(visits.update(&report, &present.into_iter().collect()).iter().map(|it| it.name))
    };
    assert_eq!(names(Some("a".into())), ["user-joined", "user-left", "user-joined"]);
    assert_eq!((names(None), names(None)), (vec!["user-left"], vec![]));
}
