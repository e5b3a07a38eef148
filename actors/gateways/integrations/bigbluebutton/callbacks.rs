//! The three callbacks of a meeting. Without I/O.

use super::meeting::Meeting;
use super::request::hash;
use super::room::user_id;
use aws_lc_rs::digest::SHA256;
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use serde_json::{Value, json};
use starling_objects::{Act, Attendance, Report};
use starling_protocol::keys::Secret;
use starling_webhooks::Callback;
use std::collections::BTreeMap;
use url::form_urlencoded::Serializer;

pub(super) const FORM: &str = "application/x-www-form-urlencoded";
/// Validity of the token of the attendance: as long as an undelivered callback is stored.
const TOKEN_SECONDS: i64 = 30 * 24 * 3_600;

/// A GET request. Every coordinator gives it the same id, so that it is queued once.
pub(super) fn callback(meeting: &Meeting, subject: &str, url: &str) -> Callback {
    let id = format!("EV_{}", &hash(&SHA256, &format!("{}\n{subject}\n{url}", meeting.id))[..24]);
    Callback { id, room: meeting.room(), url: url.into(), ..Callback::default() }
}

pub(super) fn form(pairs: &[(&str, &str)]) -> String {
    Serializer::new(String::new()).extend_pairs(pairs).finish()
}

pub(super) fn ended(meeting: &Meeting, is_recorded: bool) -> Vec<Callback> {
    let query = form(&[("meetingID", &meeting.origin.external_id), ("recordingmarks", &is_recorded.to_string())]);
    let urls = meeting.settings().end_urls.iter();
    urls.map(|url| Callback { query: query.clone(), ..callback(meeting, "ended", url) }).collect()
}

pub(super) fn recording_ready(meeting: &Meeting, secret: &Secret) -> Vec<Callback> {
    let claims = json!({ "meeting_id": meeting.origin.external_id, "record_id": meeting.id });
    let body = Some((FORM.to_owned(), form(&[("signed_parameters", &sign(Algorithm::HS256, &claims, secret))])));
    let urls = meeting.settings().recording_urls.iter();
    urls.map(|url| Callback { body: body.clone(), ..callback(meeting, "recording", url) }).collect()
}

pub(super) fn analytics(meeting: &Meeting, reports: &[Report], secret: &Secret, now_ms: i64) -> Vec<Callback> {
    let mut people = Vec::from_iter(people(reports));
    // Moodle needs a number as the id, which its guests lack.
    people.sort_by_key(|(id, _)| id.parse::<u64>().is_err());
    let start_ms = meeting.start_ms();
    let end_ms = meeting.ended_ms.unwrap_or(now_ms);
    let metadata = meeting.metadata().into_iter().chain([("meeting_name", &*meeting.origin.name)]);

    let data = json!({
        "metadata": BTreeMap::from_iter(metadata.map(|(name, value)| (name.replace('-', "_"), value))),
        "duration": (end_ms - start_ms) / 1_000,
        "start": date(start_ms),
        "finish": date(end_ms),
        "attendees": Vec::from_iter(people.iter().map(|(id, stays)| attendee(id, stays, end_ms))),
        "files": Vec::from_iter(meeting.documents.values().map(|document| &document.name)),
    });

    let body = json!({ "version": "1.0", "meeting_id": meeting.origin.external_id, "internal_meeting_id": meeting.id, "data": data });
    let body = Some(("application/json".to_owned(), body.to_string()));
    let bearer = Some(sign(Algorithm::HS512, &json!({ "exp": now_ms / 1_000 + TOKEN_SECONDS }), secret));
    let urls = meeting.settings().analytics_urls.iter();
    urls.map(|url| Callback { body: body.clone(), bearer: bearer.clone(), ..callback(meeting, "analytics", url) })
        .collect()
}

/// The stays of each user, on all devices and in all rooms, the earliest first.
pub(super) fn people(reports: &[Report]) -> BTreeMap<&str, Vec<&Attendance>> {
    let mut people: BTreeMap<_, Vec<&Attendance>> = BTreeMap::new();
    for stay in reports.iter().flat_map(|report| &report.participants) {
        people.entry(user_id(&stay.identity)).or_default().push(stay);
    }
    people.values_mut().for_each(|stays| stays.sort_by_key(|stay| stay.joined_ms));
    people
}

fn attendee(id: &str, stays: &[&Attendance], end_ms: i64) -> Value {
    // A room whose host was frozen closes after its meeting.
    let left_ms = |stay: &Attendance| stay.left_ms.min(end_ms).max(stay.joined_ms);
    let count =
        |act: Act| stays.iter().filter_map(|stay| stay.acts.get(act.name())).map(|it| u64::from(*it)).sum::<u64>();

    // Time on two devices counts once.
    let (covered_ms, _) = stays.iter().fold((0, 0), |(sum, end), stay| {
        (sum + (left_ms(stay) - stay.joined_ms.max(end)).max(0), stay.left_ms.max(end))
    });
    json!({
        "ext_user_id": id,
        "name": stays.last().map(|stay| &stay.name),
        "moderator": stays.iter().any(|stay| stay.was_host),
        "joins": Vec::from_iter(stays.iter().map(|stay| date(stay.joined_ms))),
        "leaves": Vec::from_iter(stays.iter().map(|stay| date(left_ms(stay)))),
        "duration": stays.iter().map(|stay| stay.present_ms).sum::<i64>().min(covered_ms) / 1_000,
        "engagement": {
            "chats": count(Act::Chat),
            "talks": count(Act::Talk),
            "raisehand": count(Act::Hand),
            "emojis": count(Act::Reaction),
            "poll_votes": count(Act::Vote),
            "talk_time": stays.iter().map(|stay| stay.spoke_ms).sum::<i64>() / 1_000,
        },
    })
}

fn date(unix_ms: i64) -> String {
    jiff::Timestamp::from_millisecond(unix_ms).unwrap_or_default().to_string()
}

/// Only an empty secret could fail, and the API is off without a secret.
fn sign(algorithm: Algorithm, claims: &Value, secret: &Secret) -> String {
    EncodingKey::from_secret(secret.reveal().as_bytes())
        .and_then(|key| jsonwebtoken::encode(&Header::new(algorithm), claims, &key))
        .unwrap_or_default()
}
