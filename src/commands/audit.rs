//! `starling audit`: searches and exports the audit trail.

use crate::commands::admin_client::encode_segment;
use crate::commands::answer::Answer;
use crate::commands::error::AnyError;
use crate::commands::list_flags::{all_pages, parse_time, utc};
use crate::commands::operator_cli::ApiFlags;
use crate::commands::output::{print, println};
use crate::commands::spreadsheet::spreadsheet;
use crate::commands::table::{table, text};
use clap::Args;
use serde_json::json;
use starling::http::admin_api::AuditEntryBody;
use std::num::NonZeroUsize;

/// The heads of the columns of [`texts`].
const TEXTS: [&str; 6] = ["actor", "action", "room", "object", "detail", "address"];

#[derive(Args)]
pub(crate) struct AuditFlags {
    /// Only entries with this text in any field, in any case.
    search: Option<String>,
    /// Only those of exactly this actor; ada also finds password:ada and admin:ada.
    #[arg(long)]
    actor: Option<String>,
    /// Only those with this action, such as login_refused or recording_downloaded.
    #[arg(long)]
    action: Option<String>,
    /// Only those of exactly this room and its breakout rooms.
    #[arg(long)]
    room: Option<String>,
    /// Only from this time on: a day in UTC such as 2026-03-01, a time such as 2026-03-01T09:00:00+01:00, or an age such as 7d.
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    since: Option<i64>,
    /// Only before this time.
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    before: Option<i64>,
    /// Only this many, the newest first.
    #[arg(long)]
    limit: Option<NonZeroUsize>,
    /// Print the entries as CSV, for a spreadsheet.
    #[arg(long, conflicts_with = "json")]
    csv: bool,
    #[command(flatten)]
    flags: ApiFlags,
}

impl AuditFlags {
    fn query(&self) -> String {
        let parameters = [
            ("search", self.search.clone()),
            ("actor", self.actor.clone()),
            ("action", self.action.clone()),
            ("room", self.room.clone()),
            ("since_ms", self.since.map(|ms| ms.to_string())),
            ("before_ms", self.before.map(|ms| ms.to_string())),
        ];

        parameters
            .into_iter()
            .filter_map(|(name, value)| Some(format!("&{name}={}", encode_segment(&value?))))
            .collect()
    }
}

pub(crate) fn run(arguments: &AuditFlags, now_s: fn() -> i64) -> Result<(), AnyError> {
    let limit = arguments.limit.map_or(usize::MAX, usize::from);
    let entries = all_pages(&arguments.flags, now_s, "audit", &arguments.query(), limit)?;

    if arguments.flags.json {
        println!("{}", escape_controls(&json!({ "audit": entries }).to_string()));
    } else if arguments.csv {
        let heads = ["time"].into_iter().chain(TEXTS).chain(["count", "last_time"]).map(str::to_owned).collect();
        print!("{}", spreadsheet([heads].into_iter().chain(entries.iter().map(csv_row))));
    } else {
        let heads = ["TIME", "ACTOR", "ACTION", "ROOM", "OBJECT", "DETAIL", "ADDRESS", "COUNT"];
        print!("{}", table(&heads, entries.iter().map(table_row).collect()));
    }

    Ok(())
}

fn texts(entry: &AuditEntryBody) -> [&String; 6] {
    [&entry.actor, &entry.action, &entry.room, &entry.object, &entry.detail, &entry.address]
}

fn table_row(entry: &Answer<AuditEntryBody>) -> Vec<String> {
    let mut row = vec![utc(entry.time_ms)];
    row.extend(texts(entry).map(text));
    row.push(entry.count.to_string());
    row
}

fn csv_row(entry: &Answer<AuditEntryBody>) -> Vec<String> {
    let mut row = vec![utc(entry.time_ms)];
    row.extend(texts(entry).map(String::clone));
    row.push(entry.count.to_string());
    row.push(utc(entry.last_ms));
    row
}

/// JSON allows the control characters from U+007F on in its texts, and terminals obey some of them.
fn escape_controls(json: &str) -> String {
    let mut escaped = String::with_capacity(json.len());
    for letter in json.chars() {
        if letter.is_control() {
            escaped.push_str(&format!("\\u{:04x}", u32::from(letter)));
        } else {
            escaped.push(letter);
        }
    }
    escaped
}
