//! The filter of the commands that list recordings, reports and chat files, and the reading of all pages of a list.

use crate::commands::admin_client::encode_segment;
use crate::commands::answer::{Answer, Page};
use crate::commands::operate::print_answer;
use crate::commands::operator_cli::ApiFlags;
use crate::commands::query::get;
use crate::commands::table::table;
use clap::Args;
use jiff::Timestamp;
use serde::de::DeserializeOwned;
use serde_json::json;
use starling::config::duration::from_flag;
use starling_runtime::clock::{calendar, millis};

type AnyError = Box<dyn std::error::Error + Send + Sync>;

#[derive(Args)]
pub(crate) struct ListFlags {
    /// Only those with this text in the title, room, id or name of a chat file, in any case.
    search: Option<String>,
    /// Only those of exactly this room.
    #[arg(long)]
    room: Option<String>,
    /// Only those with a participant or sender who has this identity; participants also by their whole name.
    #[arg(long)]
    identity: Option<String>,
    /// Only from this time on: a day in UTC such as 2026-03-01, a time such as 2026-03-01T09:00:00+01:00, or an age such as 7d.
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    since: Option<i64>,
    /// Only before this time.
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    before: Option<i64>,
    /// Only this many, the newest first.
    #[arg(long)]
    limit: Option<std::num::NonZeroUsize>,
    #[command(flatten)]
    flags: ApiFlags,
}

impl ListFlags {
    /// Prints the matching items of the list with this name.
    pub(crate) fn print<T: DeserializeOwned>(
        &self,
        now_s: fn() -> i64,
        name: &str,
        heads: &[&str],
        row: fn(&T) -> Vec<String>,
    ) -> Result<(), AnyError> {
        let [since, before] = [self.since, self.before].map(|time| time.map(|ms| ms.to_string()));
        let fields = [
            ("search", &self.search),
            ("room", &self.room),
            ("identity", &self.identity),
            ("since_ms", &since),
            ("before_ms", &before),
        ];

        let filter: String = fields
            .iter()
            .filter_map(|(name, value)| Some(format!("&{name}={}", encode_segment(value.as_ref()?))))
            .collect();
        let items = all_pages(&self.flags, now_s, name, &filter, self.limit.map_or(usize::MAX, usize::from))?;
        print_answer(
            &self.flags,
            &json!({ name: items }),
            table(heads, items.iter().map(|item| row(item)).collect()).trim_end(),
        );

        Ok(())
    }
}

/// The first `limit` items of a list. Each parameter of `filter` begins with `&`.
pub(crate) fn all_pages<T: DeserializeOwned>(
    flags: &ApiFlags,
    now_s: fn() -> i64,
    name: &str,
    filter: &str,
    limit: usize,
) -> Result<Vec<Answer<T>>, AnyError> {
    let mut items = Vec::new();
    let mut next = Some(String::new());
    while let Some(after) = next
        && items.len() < limit
    {
        let page: Page<Answer<T>> =
            get(flags, now_s, &format!("/admin/api/v1/{name}?limit={}&after={after}{filter}", limit.min(1_000)))?;
        items.extend(page.items);
        next = page.next.as_deref().map(encode_segment);
    }

    items.truncate(limit);
    Ok(items)
}

/// Milliseconds since the epoch.
pub(crate) fn parse_time(text: &str) -> Result<i64, String> {
    let time = text.parse::<Timestamp>().or_else(|_| format!("{text}T00:00:00Z").parse());

    // A number alone could be meant as a year or as a Unix time.
    let age = if text.ends_with(char::is_alphabetic) { from_flag(text).ok() } else { None };
    let found = time
        .ok()
        .map(|time| time.as_second() * 1_000)
        .or_else(|| Some(calendar().unix_ms.saturating_sub(millis(age?))));
    found.ok_or_else(|| {
        "expected a day such as 2026-03-01, a time such as 2026-03-01T09:00:00+01:00, or an age such as 7d".into()
    })
}

/// The text of a time in milliseconds since the epoch.
pub(crate) fn utc(ms: i64) -> String {
    let at = Timestamp::from_second(ms / 1_000).ok();
    at.map_or_else(|| "-".into(), |at| at.to_string())
}
