//! `starling report`, `starling file` and `starling erase`.

use crate::commands::admin_client::encode_segment;
use crate::commands::answer::Answer;
use crate::commands::list_flags::{ListFlags, utc};
use crate::commands::operate::{post, print_answer, run};
use crate::commands::operator_cli::ApiFlags;
use crate::commands::query::print;
use crate::commands::table::{cells, listed, table, text};
use clap::{Args, Subcommand};
use serde_json::json;
use starling::http::admin_api::{AttendanceBody, ConnectionsBody, Erasure, FileBody, ReportBody, ReportSummary};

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
        ReportCommand::List(flags) => flags.print(
            now_s,
            "reports",
            &["ID", "ROOM", "STARTED", "ENDED", "PEOPLE", "TITLE"],
            |it: &ReportSummary| cells![it.sid, it.room, utc(it.started_ms), utc(it.ended_ms), it.people, it.title],
        ),
        ReportCommand::Show { report: OneObject { id, flags }, identity } => {
            let path = format!("/admin/api/v1/reports/{}", encode_segment(id));
            match identity {
                Some(identity) => {
                    print(flags, now_s, &format!("{path}/participants/{}", encode_segment(identity)), connection)
                }
                None => print(flags, now_s, &path, participants),
            }
        }
        ReportCommand::Delete(report) => delete("reports", report, now_s),
    }
}

pub(crate) fn file(command: &FileCommand, now_s: fn() -> i64) -> Result<(), AnyError> {
    match command {
        FileCommand::List(flags) => {
            flags.print(now_s, "files", &["ID", "ROOM", "SENT", "SENDER", "BYTES", "NAME"], |it: &FileBody| {
                cells![it.id, it.room, utc(it.uploaded_ms), it.sender, it.bytes, it.name]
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
    let done: Answer<Erasure> =
        run(flags, now_s, async |client| client.post_patiently(&path, &json!({ "dry_run": dry_run })).await)?;
    let remaining = format!("Not erased:{}", indented(done.remaining.iter().map(text)));

    let erased = erased_items(&done);
    if done.found {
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

fn erased_items(done: &Erasure) -> Vec<String> {
    let mut items: Vec<String> = done.erased.iter().map(text).collect();
    if done.stored_meeting {
        items.push("the stored meeting, its links and its PIN".into());
    }
    if done.application_meeting {
        items.push("the meetings of BigBlueButton's API".into());
    }
    if let count @ 1.. = done.webhooks {
        items.push(format!("undelivered webhooks and callbacks: {count}"));
    }
    if let count @ 1.. = done.audit_entries {
        items.push(format!("entries of the audit trail: {count}"));
    }

    if !items.is_empty() && !done.identities.is_empty() {
        items.push(format!("with the identities {}", listed(&done.identities)));
    }
    items
}

fn indented(lines: impl IntoIterator<Item = String>) -> String {
    lines.into_iter().flat_map(|line| ["\n  ".to_owned(), line]).collect()
}

fn delete(kind: &str, OneObject { id, flags }: &OneObject, now_s: fn() -> i64) -> Result<(), AnyError> {
    post(flags, now_s, &format!("/admin/api/v1/{kind}/{}/delete", encode_segment(id)), &format!("{id} is deleted"))
}

fn participants(report: &ReportBody) -> String {
    let row = |it: &AttendanceBody| cells![it.identity, utc(it.joined_ms), it.present_ms / 1_000, it.sessions, it.name];
    table(&["IDENTITY", "JOINED", "SECONDS", "JOINS", "NAME"], report.participants.iter().map(row).collect())
}

fn connection(found: &ConnectionsBody) -> String {
    if found.samples.is_empty() {
        return "The connection of this participant was not measured.\n".into();
    }

    let clients: String = found.clients.iter().map(|client| format!("client: {}\n", text(client))).collect();
    let events = found.events.iter().map(|event| cells![utc(event.at_ms), event.kind, event.detail]);
    let events = table(&["TIME", "EVENT", "DETAIL"], events.collect());

    let samples = found.samples.iter().map(|it| {
        cells![utc(it.at_ms), it.loss_up_percent, it.loss_down_percent, it.round_trip_ms, it.up_kbps, it.down_kbps]
    });
    let samples =
        table(&["TIME", "LOSS UP %", "LOSS DOWN %", "ROUND TRIP MS", "KBPS UP", "KBPS DOWN"], samples.collect());
    format!("{clients}\n{events}\n{samples}")
}
