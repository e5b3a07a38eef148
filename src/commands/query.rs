//! Commands that only read: each one requests data from one node and prints it as a table or as JSON.

use crate::commands::admin_client::{AdminClient, encode_segment};
use crate::commands::answer::{Answer, Page};
use crate::commands::cluster_tables::{members_table, rooms_table};
use crate::commands::large_room_tables::parts_table;
use crate::commands::operator_cli::{ApiFlags, Events};
use crate::commands::output::{print, println};
use crate::commands::table::{cells, table, text};
use serde::de::DeserializeOwned;
use serde_json::json;
use starling::config::AdminRole;
use starling::http::admin_api::{ActorsBody, EventBody, RoomBody, RoomsBody, StateBody};
use std::collections::BTreeSet;
use std::io::Write as _;
use std::slice;
use std::time::Duration;

/// Interval of the requests with `--follow`.
const FOLLOW_INTERVAL: Duration = Duration::from_secs(1);
/// Age of the oldest event that may still be new, milliseconds: clocks of nodes differ, and a node may have missed the
/// last requests.
const LATE_MS: i64 = 60_000;

type AnyError = Box<dyn std::error::Error + Send + Sync>;

pub(crate) fn nodes(flags: &ApiFlags, now_s: fn() -> i64) -> Result<(), AnyError> {
    print(flags, now_s, "/admin/api/v1/cluster", members_table)
}

/// Prints the actors of a node, or the state of one of them.
pub(crate) fn actors(
    node: &str,
    id: Option<&str>,
    search: &str,
    flags: &ApiFlags,
    now_s: fn() -> i64,
) -> Result<(), AnyError> {
    let path = format!("/admin/api/v1/nodes/{}/actors", encode_segment(node));
    match id {
        None => print(flags, now_s, &format!("{path}?search={}", encode_segment(search)), actors_table),
        Some(id) => print(flags, now_s, &format!("{path}/{}", encode_segment(id)), |answer: &StateBody| {
            format!("{}\n", serde_json::to_string_pretty(&answer.state).unwrap_or_default())
        }),
    }
}

pub(crate) fn rooms(flags: &ApiFlags, now_s: fn() -> i64) -> Result<(), AnyError> {
    print(flags, now_s, "/admin/api/v1/rooms", |answer: &RoomsBody| rooms_table(&answer.rooms, &answer.missing))
}

/// Prints one room and its participants.
pub(crate) fn room(room: &str, flags: &ApiFlags, now_s: fn() -> i64) -> Result<(), AnyError> {
    print(flags, now_s, &format!("/admin/api/v1/rooms/{}", encode_segment(room)), |answer| {
        let rooms = slice::from_ref(answer);
        format!("{}\n{}{}", rooms_table(rooms, &[]), parts_table(answer), participants_table(rooms))
    })
}

/// Prints the participants of one room, or of all rooms.
pub(crate) fn participants(room: Option<&str>, flags: &ApiFlags, now_s: fn() -> i64) -> Result<(), AnyError> {
    match room {
        None => print(flags, now_s, "/admin/api/v1/rooms", |answer: &RoomsBody| participants_table(&answer.rooms)),
        Some(room) => print(flags, now_s, &format!("/admin/api/v1/rooms/{}", encode_segment(room)), |answer| {
            participants_table(slice::from_ref(answer))
        }),
    }
}

/// Prints the recorded events, and with `--follow` new ones.
pub(crate) fn events(arguments: &Events, now_s: fn() -> i64) -> Result<(), AnyError> {
    let client = AdminClient::new(&arguments.flags.access, AdminRole::Viewer, now_s)?;
    runtime()?.block_on(async {
        let mut followed = PrintedEvents::default();
        loop {
            let mut events: Page<Answer<EventBody>> = client.get(&events_path(arguments, followed.after_ms())).await?;
            events.items.retain(|event| followed.insert(event));
            followed.forget_old();
            for event in &events.items {
                println!("{}", if arguments.flags.json { event.json.to_string() } else { event_line(event) });
            }
            if !arguments.follow {
                if events.items.is_empty() {
                    drop(writeln!(std::io::stderr(), "No recorded event matches."));
                }
                return Ok(());
            }
            tokio::time::sleep(FOLLOW_INTERVAL).await;
        }
    })
}

/// Events that were printed in the last [`LATE_MS`]. The requests overlap by that time, so that events arrive more than
/// once.
#[derive(Debug, Default)]
struct PrintedEvents {
    newest_ms: Option<i64>,
    /// Time, node and number of each event.
    printed: BTreeSet<(i64, String, u64)>,
}

impl PrintedEvents {
    /// Start of the next request's time range, milliseconds since the epoch.
    fn after_ms(&self) -> Option<i64> {
        self.newest_ms.map(|newest| newest.saturating_sub(LATE_MS))
    }

    /// Returns whether the event was not printed yet.
    fn insert(&mut self, event: &EventBody) -> bool {
        self.newest_ms = self.newest_ms.max(Some(event.at_ms));
        self.printed.insert((event.at_ms, event.node.clone(), event.number))
    }

    fn forget_old(&mut self) {
        if let Some(after) = self.after_ms() {
            self.printed.retain(|(at_ms, ..)| *at_ms > after);
        }
    }
}

fn events_path(arguments: &Events, after: Option<i64>) -> String {
    let named = |name: &str, value: Option<String>| value.map(|value| format!("{name}={}", encode_segment(&value)));
    let parts = [
        named("room", arguments.room.clone()),
        named("node", arguments.node.clone()),
        named("after_ms", after.map(|after| after.to_string())),
    ];
    let query: Vec<String> = parts.into_iter().flatten().collect();
    format!("/admin/api/v1/events?{}", query.join("&"))
}

fn event_line(event: &EventBody) -> String {
    let at = jiff::Timestamp::from_millisecond(event.at_ms).unwrap_or_default().strftime("%TZ");

    let mut line = format!("{at}  {}", text(&event.kind));
    let fields = [
        ("action", json!(event.action)),
        ("who", json!(event.who)),
        ("room", json!(event.room)),
        ("from", json!(event.from)),
        ("to", json!(event.to)),
        ("epoch", json!(event.epoch)),
        ("took_ms", json!(event.took_ms)),
        ("why", json!(event.why)),
    ];
    for (name, value) in fields.iter().filter(|(_, value)| !value.is_null()) {
        line.push_str(&format!("  {name}={}", text(value)));
    }

    line
}

fn actors_table(answer: &ActorsBody) -> String {
    let kinds = answer.kinds.iter();
    let kinds = kinds.map(|kind| cells![kind.kind, kind.count, kind.waiting, kind.answer_ms, kind.failures]);
    let actors = answer.actors.iter();
    let actors = actors.map(|actor| cells![actor.id, actor.kind, actor.name, actor.room, actor.waiting]);
    let kinds = table(&["KIND", "COUNT", "WAITING", "ANSWER MS", "FAILURES"], kinds.collect());
    format!("{kinds}\n{}", table(&["ID", "KIND", "NAME", "ROOM", "WAITING"], actors.collect()))
}

fn participants_table(rooms: &[RoomBody]) -> String {
    let rows = rooms.iter().flat_map(|room| {
        room.participants.iter().map(|it| {
            let host = it.host.as_ref().unwrap_or(&room.host);
            cells![room.name, it.identity, it.name, it.sid, it.state, it.entry, host, it.tracks, it.subscriptions]
        })
    });

    let heads = ["ROOM", "IDENTITY", "NAME", "SID", "STATE", "SIGNAL NODE", "HOST", "PUBLISHED", "SUBSCRIBED"];
    table(&heads, rows.collect())
}

/// Sends a request with the role viewer.
pub(crate) fn get<T: DeserializeOwned>(flags: &ApiFlags, now_s: fn() -> i64, path: &str) -> Result<T, AnyError> {
    let client = AdminClient::new(&flags.access, AdminRole::Viewer, now_s)?;
    Ok(runtime()?.block_on(client.get(path))?)
}

/// Prints the answer to a request with the role viewer.
pub(crate) fn print<T: DeserializeOwned>(
    flags: &ApiFlags,
    now_s: fn() -> i64,
    path: &str,
    as_table: impl Fn(&T) -> String,
) -> Result<(), AnyError> {
    let answer: Answer<T> = get(flags, now_s, path)?;
    if flags.json {
        println!("{}", answer.json);
    } else {
        print!("{}", as_table(&answer));
    }
    Ok(())
}

fn runtime() -> Result<tokio::runtime::Runtime, std::io::Error> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn event_line_omits_empty_fields() {
        let event = EventBody {
            at_ms: 1_700_000_000_123,
            kind: "moved".into(),
            room: Some("a\n".into()),
            from: Some("one".into()),
            to: Some("two".into()),
            epoch: Some(3),
            ..EventBody::default()
        };
        assert_eq!(event_line(&event), "22:13:20Z  moved  room=a?  from=one  to=two  epoch=3");
    }

    #[test]
    fn late_events_are_printed_exactly_once() {
        let event = |node: &str, number, at_ms| EventBody { node: node.into(), number, at_ms, ..EventBody::default() };
        let mut followed = PrintedEvents::default();
        assert_eq!(followed.after_ms(), None);
        assert!(followed.insert(&event("a", 1, 100_000)));
        assert_eq!(followed.after_ms(), Some(40_000));

        followed.forget_old();
        let second = [event("b", 1, 99_000), event("a", 1, 100_000), event("a", 2, 100_000)];
        assert_eq!(second.map(|event| followed.insert(&event)), [true, false, true]);

        assert!(followed.insert(&event("a", 3, 300_000)));
        followed.forget_old();
        assert_eq!(followed.printed.len(), 1, "events before the time range are removed");
    }
}
