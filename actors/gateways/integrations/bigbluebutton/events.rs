//! The events that hooks receive. Without I/O.

use super::callbacks::{FORM, callback, form};
use super::meeting::Meeting;
use super::request::hash;
use super::room::{role_name, user_id};
use super::table::Hook;
use aws_lc_rs::digest::SHA1_FOR_LEGACY_USE_ONLY;
use serde_json::{Value, json};
use starling_objects::Report;
use starling_protocol::keys::Secret;
use starling_webhooks::Callback;
use std::collections::{BTreeMap, BTreeSet};

pub(super) const NAMES: [&str; 7] = [
    "meeting-created",
    "meeting-ended",
    "meeting-recording-started",
    "meeting-recording-stopped",
    "user-joined",
    "user-left",
    "rap-publish-ended",
];

#[derive(Debug)]
pub(super) struct Event {
    pub(super) name: &'static str,
    /// Distinguishes the events of a meeting that have the same name.
    subject: String,
    at_ms: i64,
    attributes: Value,
}

impl Event {
    fn new(name: &'static str, at_ms: i64, attributes: Value) -> Self {
        Self { name, subject: String::new(), at_ms, attributes }
    }

    pub(super) fn created(meeting: &Meeting) -> Self {
        let settings = meeting.settings();
        let about = json!({
            "name": meeting.origin.name,
            "is-breakout": false,
            "duration": settings.duration_minutes,
            "create-time": meeting.origin.created_ms,
            "record": settings.may_record,
            "max-users": settings.max_participants,
            "metadata": meeting.metadata(),
        });
        Self::new("meeting-created", meeting.origin.created_ms, json!({ "meeting": about }))
    }

    pub(super) fn ended(meeting: &Meeting) -> Self {
        Self::new("meeting-ended", meeting.ended_ms.unwrap_or_default(), json!({}))
    }

    pub(super) fn recording(is_on: bool, now_ms: i64) -> Self {
        let name = if is_on { "meeting-recording-started" } else { "meeting-recording-stopped" };
        Self { subject: now_ms.to_string(), ..Self::new(name, now_ms, json!({})) }
    }

    pub(super) fn published(meeting: &Meeting, now_ms: i64) -> Self {
        let link = meeting.parts.first().map(|part| meeting.settings().base_url.clone() + &meeting.playback_path(part));
        let recording = json!({
            "name": meeting.origin.name,
            "is-breakout": false,
            "start-time": meeting.start_ms(),
            "end-time": meeting.ended_ms,
            "size": meeting.parts.iter().map(|part| part.bytes).sum::<u64>(),
            "metadata": meeting.metadata(),
            "playback": { "format": "presentation", "link": link },
        });

        let attributes =
            json!({ "record-id": meeting.id, "success": true, "workflow": "presentation", "recording": recording });
        Self::new("rap-publish-ended", now_ms, attributes)
    }

    /// The request for a hook, if that wants the event and is older than it.
    pub(super) fn for_hook(&self, meeting: &Meeting, hook: &Hook, secret: &Secret) -> Option<Callback> {
        if hook.created_ms > self.at_ms || !(hook.events.is_empty() || hook.events.iter().any(|name| name == self.name))
        {
            return None;
        }

        let mut attributes = self.attributes.clone();
        attributes["meeting"]["internal-meeting-id"] = json!(meeting.id);
        attributes["meeting"]["external-meeting-id"] = json!(meeting.origin.external_id);

        let event = json!([{ "data": { "type": "event", "id": self.name, "attributes": attributes, "event": { "ts": self.at_ms } } }]);
        let domain = meeting.settings().base_url.split('/').nth(2).unwrap_or_default();
        let body = form(&[("domain", domain), ("event", &event.to_string()), ("timestamp", &self.at_ms.to_string())]);
        let checksum = hash(&SHA1_FOR_LEGACY_USE_ONLY, &[&hook.url, &body, secret.reveal()].concat());
        let callback = callback(meeting, &format!("{} {}", self.name, self.subject), &hook.url);
        Some(Callback { query: format!("checksum={checksum}"), body: Some((FORM.into(), body)), ..callback })
    }
}

/// Derives joins and leaves from a room's attendance, which outlives its host and has even the shortest visit.
#[derive(Clone, Debug, Default)]
pub(super) struct Visits {
    /// Number of events so far, by the room's sid and the identity. Joins and leaves alternate.
    reported: BTreeMap<(String, String), u32>,
}

impl Visits {
    /// The new events, in their order.
    pub(super) fn update(&mut self, report: &Report, present: &BTreeSet<String>) -> Vec<Event> {
        let mut events = Vec::new();
        for stay in &report.participants {
            let due = stay.sessions.saturating_mul(2).saturating_sub(present.contains(stay.identity.as_str()).into());
            let reported = self.reported.entry((report.sid.clone(), stay.identity.to_string())).or_default();
            for number in *reported..due {
                let user = json!({
                    "internal-user-id": stay.identity,
                    "external-user-id": user_id(&stay.identity),
                    "name": stay.name,
                    "role": role_name(stay.was_host),
                    "presenter": false,
                });

                events.push(Event {
                    name: if number % 2 == 0 { "user-joined" } else { "user-left" },
                    subject: format!("{} {number} {}", report.sid, stay.identity),
                    at_ms: if number == 0 { stay.joined_ms } else { stay.left_ms },
                    attributes: json!({ "user": user }),
                });
            }

            *reported = due.max(*reported);
        }

        events.sort_by_key(|event| event.at_ms);
        events
    }
}
