//! Commands that only read: each one requests data from one node and prints it as a table or as JSON.

use crate::commands::admin_client::{AdminClient, encode_segment};
use crate::commands::large_room_tables::parts_table;
use crate::commands::operator_cli::{ApiFlags, Events};
use crate::commands::output::{print, println};
use crate::commands::status::{list, members_table, rooms_table, table, text};
use serde_json::{Value, json};
use starling::config::AdminRole;
use std::collections::BTreeSet;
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
        Some(id) => print(flags, now_s, &format!("{path}/{}", encode_segment(id)), |answer| {
            format!("{}\n", serde_json::to_string_pretty(&answer["state"]).unwrap_or_default())
        }),
    }
}

pub(crate) fn rooms(flags: &ApiFlags, now_s: fn() -> i64) -> Result<(), AnyError> {
    print(flags, now_s, "/admin/api/v1/rooms", rooms_table)
}

/// Prints one room and its participants.
pub(crate) fn room(room: &str, flags: &ApiFlags, now_s: fn() -> i64) -> Result<(), AnyError> {
    print(flags, now_s, &format!("/admin/api/v1/rooms/{}", encode_segment(room)), |answer| {
        let rooms = json!({ "rooms": [answer] });
        format!("{}\n{}{}", rooms_table(&rooms), parts_table(answer), participants_table(&rooms))
    })
}

/// Prints the participants of one room, or of all rooms.
pub(crate) fn participants(room: Option<&str>, flags: &ApiFlags, now_s: fn() -> i64) -> Result<(), AnyError> {
    match room {
        None => print(flags, now_s, "/admin/api/v1/rooms", participants_table),
        Some(room) => print(flags, now_s, &format!("/admin/api/v1/rooms/{}", encode_segment(room)), |answer| {
            participants_table(&json!({ "rooms": [answer] }))
        }),
    }
}

/// Prints the recorded events, and with `--follow` new ones.
pub(crate) fn events(arguments: &Events, now_s: fn() -> i64) -> Result<(), AnyError> {
    let client = AdminClient::new(&arguments.flags.access, AdminRole::Viewer, now_s)?;
    runtime()?.block_on(async {
        let mut followed = PrintedEvents::default();
        loop {
            let answer = client.get(&events_path(arguments, followed.after_ms())).await?;
            for event in followed.new_events(list(&answer["events"])) {
                println!("{}", if arguments.flags.json { event.to_string() } else { event_line(event) });
            }
            if !arguments.follow {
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

    /// Returns the events that were not printed yet.
    fn new_events<'a>(&mut self, events: &'a [Value]) -> Vec<&'a Value> {
        let mut new_events = Vec::new();
        for event in events {
            let at_ms = event["at_ms"].as_i64().unwrap_or_default();
            self.newest_ms = self.newest_ms.max(Some(at_ms));
            if self.printed.insert((at_ms, text(&event["node"]), event["number"].as_u64().unwrap_or_default())) {
                new_events.push(event);
            }
        }

        if let Some(after) = self.after_ms() {
            self.printed.retain(|(at_ms, ..)| *at_ms > after);
        }
        new_events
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

fn event_line(event: &Value) -> String {
    let at =
        jiff::Timestamp::from_millisecond(event["at_ms"].as_i64().unwrap_or(0)).unwrap_or_default().strftime("%TZ");

    let mut line = format!("{at}  {}", text(&event["kind"]));
    for name in ["action", "who", "room", "from", "to", "epoch", "took_ms", "why"] {
        if !event[name].is_null() {
            line.push_str(&format!("  {name}={}", text(&event[name])));
        }
    }

    line
}

fn actors_table(answer: &Value) -> String {
    let cells = |value: &Value, names: &[&str]| names.iter().map(|name| text(&value[*name])).collect::<Vec<_>>();
    let kinds = list(&answer["kinds"]).iter();
    let kinds = kinds.map(|kind| cells(kind, &["kind", "count", "waiting", "answer_ms", "failures"]));
    let actors = list(&answer["actors"]).iter();
    let actors = actors.map(|actor| cells(actor, &["id", "kind", "name", "room", "waiting"]));
    let kinds = table(&["KIND", "COUNT", "WAITING", "ANSWER MS", "FAILURES"], kinds.collect());
    format!("{kinds}\n{}", table(&["ID", "KIND", "NAME", "ROOM", "WAITING"], actors.collect()))
}

fn participants_table(rooms: &Value) -> String {
    let rows = list(&rooms["rooms"]).iter().flat_map(|room| {
        list(&room["participants"]).iter().map(|participant| {
            let plain = |name: &str| text(&participant[name]);
            vec![
                text(&room["name"]),
                plain("identity"),
                plain("name"),
                plain("sid"),
                plain("state"),
                plain("entry"),
                text(participant.get("host").unwrap_or(&room["host"])),
                plain("tracks"),
                plain("subscriptions"),
            ]
        })
    });

    let heads = ["ROOM", "IDENTITY", "NAME", "SID", "STATE", "SIGNAL NODE", "HOST", "PUBLISHED", "SUBSCRIBED"];
    table(&heads, rows.collect())
}

/// Sends a request with the role viewer.
pub(crate) fn get(flags: &ApiFlags, now_s: fn() -> i64, path: &str) -> Result<Value, AnyError> {
    let client = AdminClient::new(&flags.access, AdminRole::Viewer, now_s)?;
    Ok(runtime()?.block_on(client.get(path))?)
}

fn print(
    flags: &ApiFlags,
    now_s: fn() -> i64,
    path: &str,
    as_table: impl Fn(&Value) -> String,
) -> Result<(), AnyError> {
    let answer = get(flags, now_s, path)?;
    if flags.json {
        println!("{answer}");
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
    use std::slice;

    #[test]
    fn event_line_omits_empty_fields() {
        let event = json!({"at_ms": 1_700_000_000_123_i64, "kind": "moved", "room": "a\n", "from": "one", "to": "two",
            "epoch": 3, "who": null, "why": null, "action": null, "took_ms": null});
        assert_eq!(event_line(&event), "22:13:20Z  moved  room=a?  from=one  to=two  epoch=3");
    }

    #[test]
    fn late_events_are_printed_exactly_once() {
        let event = |node: &str, number: u64, at_ms: i64| json!({"node": node, "number": number, "at_ms": at_ms});
        let first = event("a", 1, 100_000);
        let late = event("b", 1, 99_000);
        let same_time = event("a", 2, 100_000);
        let mut followed = PrintedEvents::default();
        assert_eq!(followed.after_ms(), None);
        assert_eq!(followed.new_events(slice::from_ref(&first)), [&first]);
        assert_eq!(followed.after_ms(), Some(40_000));

        let second = [late, first, same_time];
        assert_eq!(followed.new_events(&second), [&second[0], &second[2]]);
        let much_later = event("a", 3, 300_000);
        assert_eq!(followed.new_events(slice::from_ref(&much_later)), [&much_later]);
        assert_eq!(followed.printed.len(), 1, "events before the time range are removed");
    }
}
