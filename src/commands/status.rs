//! `starling status`: prints the nodes and rooms of a cluster as tables or as JSON.

use crate::commands::admin_client::{AdminClient, AdminError};
use crate::commands::answer::Answer;
use crate::commands::cluster_tables::{members_table, pools_table, rooms_table};
use crate::commands::error::AnyError;
use crate::commands::large_room_tables::{all_trunks, large_rooms, nodes_and_trunks};
use crate::commands::operator_cli::ApiFlags;
use crate::commands::output::{print, println};
use crate::commands::table::text;
use crate::commands::{storage_status, telephone_status};
use serde::Serialize;
use serde::de::DeserializeOwned;
use starling::config::AdminRole;
use starling::http::admin_api::{
    ClusterBody, RebalanceBody, RoomsBody, SettingsBody, StorageBody, TelephoneBody, TrunksBody,
};
use starling_scaling::Advice;

/// A part is `None` if the user's role may not see it.
#[derive(Serialize)]
struct Status {
    cluster: Answer<ClusterBody>,
    rooms: Option<Answer<RoomsBody>>,
    scaling: Answer<Advice>,
    #[serde(skip_serializing_if = "Option::is_none")]
    trunks: Option<Answer<TrunksBody>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    storage: Option<Check<StorageBody>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    settings: Option<Check<SettingsBody>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    telephone: Option<Check<TelephoneBody>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    rebalance: Option<Check<RebalanceBody>>,
}

/// A part whose failure does not hide the rest of the status.
#[derive(Serialize)]
#[serde(untagged, bound = "")]
enum Check<T> {
    Answered(Answer<T>),
    Failed { error: String },
}

/// Requests members and rooms from one node and prints them.
pub(crate) fn run(arguments: &ApiFlags, now_s: fn() -> i64) -> Result<(), AnyError> {
    let client = AdminClient::new(&arguments.access, AdminRole::Viewer, now_s)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let status = runtime.block_on(request(&client))?;

    if arguments.json {
        println!("{}", serde_json::to_value(&status)?);
    } else {
        print!("{}", describe(&status, now_s()));
    }
    Ok(())
}

async fn request(client: &AdminClient) -> Result<Status, AdminError> {
    let cluster = client.get("/admin/api/v1/cluster").await?;
    let rooms: Option<Answer<RoomsBody>> = get_if_allowed(client, "/admin/api/v1/rooms").await?;
    let scaling = client.get("/admin/api/v1/scaling").await?;
    let may_have_trunks = rooms.as_ref().is_none_or(|rooms| large_rooms(&rooms.rooms).next().is_some());
    let trunks = if may_have_trunks { Some(client.get("/admin/api/v1/trunks").await?) } else { None };

    let (storage, settings, telephone, rebalance) = tokio::join!(
        check(client, "/admin/api/v1/storage"),
        check(client, "/admin/api/v1/settings"),
        check(client, "/admin/api/v1/telephone"),
        check(client, "/admin/api/v1/rebalance")
    );
    Ok(Status { cluster, rooms, scaling, trunks, storage, settings, telephone, rebalance })
}

async fn get_if_allowed<T: DeserializeOwned>(client: &AdminClient, path: &str) -> Result<Option<T>, AdminError> {
    match client.get(path).await {
        Err(AdminError::Status { status: 403, .. }) => Ok(None),
        other => other.map(Some),
    }
}

async fn check<T: DeserializeOwned>(client: &AdminClient, path: &str) -> Option<Check<T>> {
    match get_if_allowed(client, path).await {
        Ok(answer) => answer.map(Check::Answered),
        Err(error) => Some(Check::Failed { error: error.to_string() }),
    }
}

fn describe(status: &Status, now_s: i64) -> String {
    let mut printed = members_table(&status.cluster);
    for line in lines(status.rebalance.as_ref(), "the balance of the loads", balance_lines) {
        printed += &format!("{line}\n");
    }
    printed += &format!("\n{}", pools_table(&status.scaling));

    let no_trunks = TrunksBody::default();
    let trunks = status.trunks.as_deref().unwrap_or(&no_trunks);
    printed += &match &status.rooms {
        Some(rooms) => rooms_table(&rooms.rooms, &rooms.missing) + &nodes_and_trunks(&rooms.rooms, trunks),
        None => all_trunks(&status.cluster, trunks),
    };

    let mut stored = lines(status.storage.as_ref(), "copies", storage_status::copies);
    stored.extend(lines(status.settings.as_ref(), "settings", storage_status::settings));
    let calls = lines(status.telephone.as_ref(), "calls", |telephone| telephone_status::lines(telephone, now_s));
    for paragraph in [stored, calls].iter().filter(|lines| !lines.is_empty()) {
        printed += &format!("\n{}\n", paragraph.join("\n"));
    }
    printed
}

fn lines<T>(check: Option<&Check<T>>, subject: &str, describe: impl Fn(&T) -> Vec<String>) -> Vec<String> {
    match check {
        None => Vec::new(),
        Some(Check::Answered(answer)) => describe(answer),
        Some(Check::Failed { error }) => vec![format!("{subject} cannot be checked: {}", text(error))],
    }
}

/// Nothing if the loads are even.
fn balance_lines(report: &RebalanceBody) -> Vec<String> {
    let line = |waits| format!("loads differ by more than {} points: {}", report.limit_percent, text(waits));
    report.waits.iter().map(line).collect()
}
