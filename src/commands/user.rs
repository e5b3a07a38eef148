//! `starling user`.

use crate::commands::admin_client::encode_segment;
use crate::commands::answer::Answer;
use crate::commands::operate::{print_answer, run};
use crate::commands::operator_cli::ApiFlags;
use crate::commands::table::text;
use clap::{Args, Subcommand};
use serde_json::json;
use starling::http::admin_api::{Offboarding, Readmission};

type AnyError = Box<dyn std::error::Error + Send + Sync>;

#[derive(Subcommand)]
pub(crate) enum UserCommand {
    /// End a user's logins and refuse new ones, give the user's meetings to somebody else, and name what remains.
    Offboard(Offboard),
    /// Let an offboarded user log in again.
    Readmit(Readmit),
}

#[derive(Args)]
pub(crate) struct Readmit {
    /// The name or the account that was offboarded.
    user: String,
    #[command(flatten)]
    flags: ApiFlags,
}

#[derive(Args)]
pub(crate) struct Offboard {
    /// A name in meetings.users or admin.users, or an account as `starling meeting list` prints it, such as openid:ID.
    user: String,
    /// The user who gets the meetings, with their past meetings and recordings.
    #[arg(long, value_name = "USER")]
    to: Option<String>,
    /// The user's address at the provider, by which owners may have named the user as a co-owner.
    #[arg(long, value_name = "ADDRESS")]
    email: Option<String>,
    /// Accept openid:ID for an account that no stored meeting names.
    #[arg(long)]
    force: bool,
    /// Only print what would change.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    flags: ApiFlags,
}

pub(crate) fn offboard(arguments: &Offboard, now_s: fn() -> i64) -> Result<(), AnyError> {
    let Offboard { user, to, email, force, dry_run, flags } = arguments;
    let path = format!("/admin/api/v1/users/{}/offboard", encode_segment(user));
    let body = json!({ "to": to, "email": email, "force": force, "dry_run": dry_run });
    let done: Answer<Offboarding> = run(flags, now_s, async |client| client.post_patiently(&path, &body).await)?;

    let verb = if *dry_run { "A real run would end" } else { "Ended" };
    let report = [
        format!("{verb} the logins of {}.", text(&done.account)),
        section(&format!("Meetings that go to {}", text(&done.to)), &done.transferred),
        section("Meetings that lose this co-owner", &done.co_owner_removed),
        section("Running meetings that lose this participant", &done.disconnected),
        section("Remaining", &done.remaining),
    ];
    print_answer(flags, &done, &report.concat());

    Ok(())
}

pub(crate) fn readmit(Readmit { user, flags }: &Readmit, now_s: fn() -> i64) -> Result<(), AnyError> {
    let path = format!("/admin/api/v1/users/{}/readmit", encode_segment(user));
    let done: Answer<Readmission> = run(flags, now_s, async |client| client.post_patiently(&path, &json!({})).await)?;
    print_answer(flags, &done, &format!("{} can log in again.", text(&done.account)));
    Ok(())
}

/// A heading with its items; empty without any.
fn section<'a>(heading: &str, items: impl IntoIterator<Item = &'a String>) -> String {
    let lines: String = items.into_iter().map(|item| format!("\n  {}", text(item))).collect();
    if lines.is_empty() { lines } else { format!("\n{heading}:{lines}") }
}
