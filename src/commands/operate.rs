//! Commands that change the cluster: each one sends requests to the admin API of one node and prints the result.

use crate::commands::admin_client::{AdminClient, AdminError, encode_segment};
use crate::commands::answer::Answer;
use crate::commands::operator_cli::{ApiFlags, NodeCommand, OneNode, ParticipantCommand, RoomCommand};
use crate::commands::output::println;
use crate::commands::query;
use crate::commands::rebalance::rebalance;
use crate::commands::table::{cells, listed, table, text};
use serde::Serialize;
use serde_json::{Value, json};
use starling::config::AdminRole;
use starling::http::admin_api::{DrainBody, ForgottenBody, MovedBody, PreviewBody, RolesBody};
use std::time::Duration;

/// Interval of the progress requests during a drain.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(500);

type AnyError = Box<dyn std::error::Error + Send + Sync>;

/// Runs a `starling node` command.
pub(crate) fn node(command: &NodeCommand, now_s: fn() -> i64) -> Result<(), AnyError> {
    match command {
        NodeCommand::Drain { node, preview: true, flags, .. } => {
            let planned: Answer<PreviewBody> =
                run(flags, now_s, async |client| client.get(&path(node, "drain/preview")).await)?;
            print_answer(flags, &planned, preview_table(&planned).trim_end());
            if planned.fits { Ok(()) } else { Err("the other nodes have no capacity for some of the rooms".into()) }
        }
        NodeCommand::Drain { node, deadline, flags, .. } => {
            let body = deadline.map_or(json!({}), |deadline| json!({ "deadline_s": deadline.as_secs() }));
            let end = run(flags, now_s, async |client| drain(&client, node, &body, flags.json).await)?;
            let left = left(&end);
            if left.is_none() || flags.json {
                print_answer(flags, &end, &format!("{} is drained", text(&end.node_id)));
            }
            left.map_or(Ok(()), |left| Err(left.into()))
        }
        NodeCommand::List(flags) => query::nodes(flags, now_s),
        NodeCommand::Roles { node, roles, flags } => {
            let roles: Vec<&str> =
                roles.split(',').map(str::trim).filter(|role| !matches!(*role, "" | "none")).collect();
            let path = path(node, "roles");
            let done: Answer<RolesBody> =
                run(flags, now_s, async |client| client.post(&path, &json!({ "roles": roles })).await)?;
            let roles =
                if done.roles.is_empty() { "none, it only serves WebSockets".into() } else { listed(&done.roles) };
            print_answer(flags, &done, &format!("roles of {node}: {roles}"));
            Ok(())
        }
        NodeCommand::Actors { node, id, search, flags } => query::actors(node, id.as_deref(), search, flags, now_s),
        NodeCommand::Undrain(OneNode { node, flags }) => post(
            flags,
            now_s,
            &path(node, "undrain"),
            &format!("{node} accepts rooms again, unless it is cordoned or out of service"),
        ),
        NodeCommand::Cordon(OneNode { node, flags }) => {
            post(flags, now_s, &path(node, "cordon"), &format!("{node} accepts no new rooms"))
        }
        NodeCommand::Uncordon(OneNode { node, flags }) => post(
            flags,
            now_s,
            &path(node, "uncordon"),
            &format!("{node} accepts new rooms again, unless it is draining or out of service"),
        ),
        NodeCommand::Forget(OneNode { node, flags }) => {
            let path = path(node, "forget");
            let done: Answer<ForgottenBody> = run(flags, now_s, async |client| client.post(&path, &json!({})).await)?;
            print_answer(flags, &done, &describe_forget(node, &done));
            Ok(())
        }
    }
}

/// Runs a `starling room` command.
pub(crate) fn room(command: &RoomCommand, now_s: fn() -> i64) -> Result<(), AnyError> {
    match command {
        RoomCommand::List(flags) => query::rooms(flags, now_s),
        RoomCommand::Show { room, flags } => query::room(room, flags, now_s),
        RoomCommand::Move { room, node, flags } => {
            let path = format!("/admin/api/v1/rooms/{}/move", encode_segment(room));
            let moved: Answer<MovedBody> =
                run(flags, now_s, async |client| client.post(&path, &json!({ "to": node })).await)?;
            print_answer(flags, &moved, &format!("{} is on {}", text(&moved.room), text(&moved.host)));
            Ok(())
        }
        RoomCommand::Rebalance { preview, flags } => rebalance(*preview, flags, now_s),
        RoomCommand::Close { room, flags } => {
            let path = format!("/admin/api/v1/rooms/{}/close", encode_segment(room));
            post(flags, now_s, &path, &format!("{room} is closed"))
        }
    }
}

/// Runs a `starling participant` command.
pub(crate) fn participant(command: &ParticipantCommand, now_s: fn() -> i64) -> Result<(), AnyError> {
    match command {
        ParticipantCommand::List { room, flags } => query::participants(room.as_deref(), flags, now_s),
        ParticipantCommand::Remove { room, identity, flags } => {
            let room = encode_segment(room);
            let participant = encode_segment(identity);
            let path = format!("/admin/api/v1/rooms/{room}/participants/{participant}/remove");
            post(flags, now_s, &path, &format!("{identity} was removed"))
        }
    }
}

/// Sends a request with an empty body and prints the answer, or the sentence for it.
pub(crate) fn post(flags: &ApiFlags, now_s: fn() -> i64, path: &str, sentence: &str) -> Result<(), AnyError> {
    let done: Value = run(flags, now_s, async |client| client.post(path, &json!({})).await)?;
    print_answer(flags, &done, sentence);
    Ok(())
}

/// Prints an answer as JSON, or the sentence for it.
pub(crate) fn print_answer(flags: &ApiFlags, answer: &impl Serialize, sentence: &str) {
    if flags.json {
        println!("{}", json!(answer));
    } else {
        println!("{sentence}");
    }
}

/// Sends requests with the role operator.
pub(crate) fn run<T>(
    flags: &ApiFlags,
    now_s: fn() -> i64,
    ask: impl AsyncFnOnce(AdminClient) -> Result<T, AdminError>,
) -> Result<T, AnyError> {
    let client = AdminClient::new(&flags.access, AdminRole::Operator, now_s)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    Ok(runtime.block_on(ask(client))?)
}

/// Starts a drain and waits until it has ended; the node itself applies the deadline.
async fn drain(
    client: &AdminClient,
    node: &str,
    body: &Value,
    is_quiet: bool,
) -> Result<Answer<DrainBody>, AdminError> {
    let mut progress: Answer<DrainBody> = client.post(&path(node, "drain"), body).await?;
    let mut printed = None;
    while progress.stage == "moving" {
        if !is_quiet && printed != Some(progress.rooms_left) {
            let rooms = if progress.rooms_left == 1 { "room" } else { "rooms" };
            println!("{} {rooms} left", progress.rooms_left);
            printed = Some(progress.rooms_left);
        }
        tokio::time::sleep(PROGRESS_INTERVAL).await;
        progress = client.get(&path(node, "drain")).await?;
    }

    Ok(progress)
}

fn path(node: &str, part: &str) -> String {
    format!("/admin/api/v1/nodes/{}/{part}", encode_segment(node))
}

fn describe_forget(node: &str, forgotten: &ForgottenBody) -> String {
    if forgotten.missing.is_empty() {
        return format!("{node} was removed from the list of members");
    }
    format!(
        "{node} was removed from the list of members, but {} did not answer and may still list it",
        listed(&forgotten.missing)
    )
}

/// Error message with the rooms and the data that did not move, and the reasons; `None` after a complete drain.
fn left(progress: &DrainBody) -> Option<String> {
    if progress.stage == "drained" || progress.stage == "away" {
        return None;
    }

    let rooms = progress.rooms.iter();
    let rooms = rooms.map(|left| format!("\n  {}: {}", text(&left.room), text(&left.why)));
    let count = progress.rooms_left;
    let stage = text(&progress.stage);
    let rooms = (progress.rooms_left != 0)
        .then(|| format!("{count} rooms did not move (drain is {stage}):{}", rooms.collect::<String>()));
    let data = progress.data_why.as_ref().map(text);
    let streams = Some(progress.streams_left).filter(|count| *count > 0);

    let streams = streams.map(|count| {
        format!(
            "telephone calls, or RTMP, WHIP or WHEP streams still use the node ({count}); stopping it disconnects them"
        )
    });

    let reasons: Vec<String> = rooms.into_iter().chain(data).chain(streams).collect();
    Some(if reasons.is_empty() {
        format!("the drain is {stage}: the node has not copied all of its data")
    } else {
        reasons.join("\n")
    })
}

fn preview_table(planned: &PreviewBody) -> String {
    let rows = planned.rooms.iter().map(|planned| cells![planned.room, planned.participants, planned.to, planned.why]);
    table(&["ROOM", "PARTICIPANTS", "TO", "REASON"], rows.collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use starling::http::admin_api::LeftBody;

    #[test]
    fn rooms_that_did_not_move_are_listed_with_their_reason() {
        let room =
            |name: &str, why: Option<&str>| LeftBody { room: name.into(), participants: 1, why: why.map(String::from) };
        let rooms = vec![room("a", Some("full")), room("b", None)];
        let late = DrainBody { stage: "late".into(), rooms_left: 2, rooms, ..DrainBody::default() };

        assert_eq!(left(&late).as_deref(), Some("2 rooms did not move (drain is late):\n  a: full\n  b: -"));
        assert_eq!(left(&DrainBody { stage: "drained".into(), ..DrainBody::default() }), None);
    }
}
