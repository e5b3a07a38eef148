//! `starling report`, `starling file` and `starling erase`.

use crate::commands::admin_client::encode_segment;
use crate::commands::list_flags::{ListFlags, utc};
use crate::commands::operate::{post, print_answer, run};
use crate::commands::operator_cli::ApiFlags;
use crate::commands::query::get;
use crate::commands::status::{list, table, text};
use clap::{Args, Subcommand};
use serde_json::{Value, json};

type AnyError = Box<dyn std::error::Error + Send + Sync>;

#[derive(Subcommand)]
pub(crate) enum ReportCommand {
    /// List past meetings.
    List(ListFlags),
    /// Print the participants of a past meeting, or the connection of one of them over time.
    Show {
        #[command(flatten)]
        report: OneObject,
        /// Identity of a participant.
        identity: Option<String>,
    },
    /// Delete the report of a past meeting.
    Delete(OneObject),
}

#[derive(Subcommand)]
pub(crate) enum FileCommand {
    /// List the files that participants have sent to chats.
    List(ListFlags),
    /// Delete a chat file.
    Delete(OneObject),
}

#[derive(Args)]
pub(crate) struct OneObject {
    /// Its id, as the list prints it.
    id: String,
    #[command(flatten)]
    flags: ApiFlags,
}

#[derive(Subcommand)]
pub(crate) enum EraseCommand {
    /// Delete the stored meeting, links, reports, recordings, chat files, ingresses and dial-in rules of a room and its breakout rooms.
    Meeting {
        /// Exact name of the room.
        room: String,
        #[command(flatten)]
        options: EraseFlags,
    },
    /// Remove a person with all their devices from reports, kept chats and undelivered webhooks, and delete the chat files that they sent.
    Person {
        /// An identity, a login's name or an application's user id; or one account, such as `password:ada`.
        identity: String,
        #[command(flatten)]
        options: EraseFlags,
    },
}

#[derive(Args)]
pub(crate) struct EraseFlags {
    /// Only print what would be erased.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    flags: ApiFlags,
}

pub(crate) fn report(command: &ReportCommand, now_s: fn() -> i64) -> Result<(), AnyError> {
    match command {
        ReportCommand::List(flags) => {
            flags.print(now_s, "reports", &["ID", "ROOM", "STARTED", "ENDED", "PEOPLE", "TITLE"], |it| {
                vec![
                    text(&it["sid"]),
                    text(&it["room"]),
                    utc(&it["started_ms"]),
                    utc(&it["ended_ms"]),
                    text(&it["people"]),
                    text(&it["title"]),
                ]
            })
        }
        ReportCommand::Show { report: OneObject { id, flags }, identity } => {
            let rest =
                identity.as_deref().map(|it| format!("/participants/{}", encode_segment(it))).unwrap_or_default();
            let found = get(flags, now_s, &format!("/admin/api/v1/reports/{}{rest}", encode_segment(id)))?;
            print_answer(
                flags,
                &found,
                if identity.is_some() { connection(&found) } else { participants(&found) }.trim_end(),
            );
            Ok(())
        }
        ReportCommand::Delete(report) => delete("reports", report, now_s),
    }
}

pub(crate) fn file(command: &FileCommand, now_s: fn() -> i64) -> Result<(), AnyError> {
    match command {
        FileCommand::List(flags) => {
            flags.print(now_s, "files", &["ID", "ROOM", "SENT", "SENDER", "BYTES", "NAME"], |it| {
                vec![
                    text(&it["id"]),
                    text(&it["room"]),
                    utc(&it["uploaded_ms"]),
                    text(&it["sender"]),
                    text(&it["bytes"]),
                    text(&it["name"]),
                ]
            })
        }
        FileCommand::Delete(file) => delete("files", file, now_s),
    }
}

pub(crate) fn erase(command: &EraseCommand, now_s: fn() -> i64) -> Result<(), AnyError> {
    let (kind, name, EraseFlags { dry_run, flags }) = match command {
        EraseCommand::Meeting { room, options } => ("meetings", room, options),
        EraseCommand::Person { identity, options } => ("people", identity, options),
    };
    let path = format!("/admin/api/v1/{kind}/{}/erase", encode_segment(name));
    let done = run(flags, now_s, async |client| client.post_patiently(&path, &json!({ "dry_run": dry_run })).await)?;
    let remaining = format!("Not erased:{}", indented(list(&done["remaining"]).iter().map(text)));

    let erased = erased_items(&done);
    if done["found"] == true {
        let head = if *dry_run { "Would erase" } else { "Erased" };
        print_answer(flags, &done, &format!("{head} {name} from:{}\n{remaining}", indented(erased)));
        return Ok(());
    }

    print_answer(flags, &done, &remaining);
    let reason = match command {
        EraseCommand::Meeting { .. } => {
            format!("no stored data have the room {name:?}. The lists print rooms in their exact case")
        }
        EraseCommand::Person { .. } => format!(
            "no stored data have the identity, login or user id {name:?}. \
             `report list --identity` also finds display names"
        ),
    };
    Err(format!("nothing was erased: {reason}").into())
}

fn erased_items(done: &Value) -> Vec<String> {
    let mut items: Vec<String> = list(&done["erased"]).iter().map(text).collect();
    if done["stored_meeting"] == true {
        items.push("the stored meeting, its links and its PIN".into());
    }
    if done["application_meeting"] == true {
        items.push("the meetings of BigBlueButton's API".into());
    }
    if let Some(count @ 1..) = done["webhooks"].as_u64() {
        items.push(format!("undelivered webhooks and callbacks: {count}"));
    }
    if let Some(count @ 1..) = done["audit_entries"].as_u64() {
        items.push(format!("entries of the audit trail: {count}"));
    }

    let identities: Vec<String> = list(&done["identities"]).iter().map(text).collect();
    if !items.is_empty() && !identities.is_empty() {
        items.push(format!("with the identities {}", identities.join(", ")));
    }
    items
}

fn indented(lines: impl IntoIterator<Item = String>) -> String {
    lines.into_iter().flat_map(|line| ["\n  ".to_owned(), line]).collect()
}

fn delete(kind: &str, OneObject { id, flags }: &OneObject, now_s: fn() -> i64) -> Result<(), AnyError> {
    post(flags, now_s, &format!("/admin/api/v1/{kind}/{}/delete", encode_segment(id)), |_| format!("{id} is deleted"))
}

fn participants(report: &Value) -> String {
    let seconds = |ms: &Value| (ms.as_i64().unwrap_or(0) / 1_000).to_string();
    let row = |it: &Value| {
        vec![
            text(&it["identity"]),
            utc(&it["joined_ms"]),
            seconds(&it["present_ms"]),
            text(&it["sessions"]),
            text(&it["name"]),
        ]
    };
    table(&["IDENTITY", "JOINED", "SECONDS", "JOINS", "NAME"], list(&report["participants"]).iter().map(row).collect())
}

fn connection(found: &Value) -> String {
    if list(&found["samples"]).is_empty() {
        return "The connection of this participant was not measured.".into();
    }

    let clients: String = list(&found["clients"]).iter().map(|client| format!("client: {}\n", text(client))).collect();
    let rows = |items: &Value, fields: &[&str]| {
        list(items)
            .iter()
            .map(|it| [utc(&it["at_ms"])].into_iter().chain(fields.iter().map(|field| text(&it[field]))).collect())
            .collect()
    };

    let events = table(&["TIME", "EVENT", "DETAIL"], rows(&found["events"], &["kind", "detail"]));
    let samples =
        rows(&found["samples"], &["loss_up_percent", "loss_down_percent", "round_trip_ms", "up_kbps", "down_kbps"]);
    format!(
        "{clients}\n{events}\n{}",
        table(&["TIME", "LOSS UP %", "LOSS DOWN %", "ROUND TRIP MS", "KBPS UP", "KBPS DOWN"], samples)
    )
}
