//! `starling meeting`: stored meetings and their links.

use crate::commands::admin_client::encode_segment;
use crate::commands::answer::Answer;
use crate::commands::list_flags::all_pages;
use crate::commands::operate::{print_answer, run as request};
use crate::commands::operator_cli::ApiFlags;
use crate::commands::table::{cells, table, text};
use clap::builder::PossibleValuesParser;
use clap::{Args, Subcommand};
use serde_json::{Value, json};
use starling::config::duration::from_flag;
use starling::http::admin_api::{CreatedLink, MeetingBody};
use starling_meeting::Lock;
use starling_runtime::clock::millis;
use std::time::Duration;

#[derive(Subcommand)]
pub(crate) enum MeetingCommand {
    /// Print a link to a meeting; needs meetings.access in the configuration.
    Link {
        #[command(flatten)]
        meeting: MeetingRoom,
        /// Role of the participants who join with the link: guest or host.
        #[arg(long, default_value = "guest", value_parser = ["guest", "host"])]
        role: String,
        /// Validity of the link, such as 12h or 7d; at most 366d.
        #[arg(long, default_value = "7d", value_parser = from_flag)]
        expires: Duration,
        #[command(flatten)]
        settings: MeetingSettings,
        #[command(flatten)]
        flags: ApiFlags,
    },
    /// Withdraw a link to a meeting, or all of them; participants of the meeting stay.
    Withdraw {
        #[command(flatten)]
        meeting: MeetingRoom,
        /// The link; without it, all links of the room are withdrawn.
        link: Option<String>,
        #[command(flatten)]
        flags: ApiFlags,
    },
    /// List the stored meetings.
    List {
        /// Only those with this text in the title, room or owner, in any case.
        search: Option<String>,
        /// Only those that were created longer ago, such as 90d.
        #[arg(long, value_parser = from_flag)]
        older_than: Option<Duration>,
        #[command(flatten)]
        flags: ApiFlags,
    },
    /// Delete a stored meeting and withdraw its links; its participants, reports and recordings stay.
    Delete {
        /// Name of the room, exactly as `starling meeting list` prints it.
        room: String,
        #[command(flatten)]
        flags: ApiFlags,
    },
}

/// The room of a meeting.
#[derive(Args)]
pub(crate) struct MeetingRoom {
    /// Name of the room.
    room: String,
    /// Use the name as it is; otherwise it is the room of people who type the name on the meeting page, in any case.
    #[arg(long)]
    exact: bool,
}

impl MeetingRoom {
    fn name(&self) -> String {
        if self.exact { self.room.clone() } else { self.room.trim().to_lowercase() }
    }
}

/// Settings that the meeting keeps for all of its links; those without a flag stay as they are.
#[derive(Args)]
pub(crate) struct MeetingSettings {
    /// Title of the meeting, which the meeting page shows in place of the room's name.
    #[arg(long)]
    title: Option<String>,
    /// Guests wait until a host admits them; --waiting-room=false turns that off.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    waiting_room: Option<bool>,
    /// Guests wait until a host has joined; --wait-for-host=false turns that off.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    wait_for_host: Option<bool>,
    /// Features that guests cannot use, separated by commas, or none.
    #[arg(long, value_delimiter = ',', value_parser = lock_names())]
    locks: Option<Vec<String>>,
}

impl MeetingSettings {
    /// The fields of the request. Those without a flag are left out, and so stay as they are.
    fn fields(&self) -> impl Iterator<Item = (&'static str, Value)> {
        let locks = self.locks.as_ref().map(|locks| locks.iter().filter(|lock| *lock != "none").collect::<Vec<_>>());
        let fields = [
            ("title", json!(self.title)),
            ("entry", json!(self.waiting_room.map(|has_one| if has_one { "waiting" } else { "open" }))),
            ("wait_for_host", json!(self.wait_for_host)),
            ("locks", json!(locks)),
        ];
        fields.into_iter().filter(|(_, value)| !value.is_null())
    }
}

fn lock_names() -> PossibleValuesParser {
    PossibleValuesParser::new(Lock::ALL.map(Lock::name).into_iter().chain(["none"]))
}

type AnyError = Box<dyn std::error::Error + Send + Sync>;

/// Runs a `starling meeting` command.
pub(crate) fn run(command: &MeetingCommand, now_s: fn() -> i64) -> Result<(), AnyError> {
    match command {
        MeetingCommand::Link { meeting, role, expires, settings, flags } => {
            let mut body = json!({ "room": meeting.name(), "role": role, "expires_s": expires.as_secs() });
            settings.fields().for_each(|(name, value)| body[name] = value);
            let made: Answer<CreatedLink> =
                request(flags, now_s, async |client| client.post("/meet/links", &body).await)?;
            print_answer(flags, &made, &text(&made.url));
        }
        MeetingCommand::Withdraw { meeting, link, flags } => {
            let room = meeting.name();
            // The fragment is the key of an encrypted meeting, which must reach no node.
            let link = link.as_deref().and_then(|link| link.split('#').next());
            let withdraw = |room: &str| {
                let body = json!({ "room": room, "link": link });
                request(flags, now_s, async |client| client.post("/meet/links/withdraw", &body).await)
            };

            // Links of the API keep the case of the room's name.
            if link.is_none() && meeting.room != room {
                withdraw(&meeting.room)?;
            }

            let done: Value = withdraw(&room)?;
            let what = if link.is_some() { "the link" } else { "all links" };
            print_answer(flags, &done, &format!("{what} to {room} can no longer be used"));
        }
        MeetingCommand::List { search, older_than, flags } => {
            let before_ms = older_than.map_or(i64::MAX, |age| (now_s() * 1_000).saturating_sub(millis(age)));
            let filter = format!("&search={}&before_ms={before_ms}", encode_segment(search.as_deref().unwrap_or("")));
            let meetings = all_pages(flags, now_s, "meetings", &filter, usize::MAX)?;
            let lines = table(&["ROOM", "CREATED", "OWNER", "TITLE"], meetings.iter().map(row).collect());
            print_answer(flags, &json!({ "meetings": meetings }), lines.trim_end());
        }
        MeetingCommand::Delete { room, flags } => {
            let path = format!("/admin/api/v1/meetings/{}/delete", encode_segment(room));
            let done: Value = request(flags, now_s, async |client| client.post(&path, &json!({})).await)?;
            print_answer(flags, &done, &format!("meeting {room} is deleted, and its links can no longer be used"));
        }
    }

    Ok(())
}

fn row(meeting: &Answer<MeetingBody>) -> Vec<String> {
    let created = jiff::Timestamp::from_millisecond(meeting.created_ms);
    let created = created.map(|at| at.strftime("%F").to_string()).unwrap_or_default();
    cells![meeting.room, created, meeting.owner, meeting.title]
}
