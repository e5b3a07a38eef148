//! Routes that show whether the nodes have enough copies of each object, and the same settings.
#![expect(missing_docs, reason = "a comment is a description in the OpenAPI document, which plain fields do without")]

use super::answer::{Answer, COMMON, answer};
use super::authentication::Monitor;
use crate::http::state::HttpState;
use axum::extract::State;
use serde::{Deserialize, Serialize};
use starling_node::GetSettings;
use starling_objects::Shortage;
use starling_runtime::node_calls::ids;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use utoipa::ToSchema;

const NAMED_MAX: usize = 1_000;

/// Recordings, chat files and reports of the cluster.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct StorageBody {
    pub objects: usize,
    /// Their size, each counted once.
    pub bytes: u64,
    /// Objects that neither a running node nor the bucket has.
    pub no_copy: usize,
    /// Objects that are on one node only, in only one of several zones, or not in the bucket yet.
    pub one_copy: usize,
    /// The first 1000 of both, the worst first. Empty for monitors, because ids contain the names of files.
    pub at_risk: Vec<ObjectAtRisk>,
}

/// An object with too few copies.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ObjectAtRisk {
    pub id: String,
    pub room: String,
    /// 0 or 1.
    pub copies: u8,
    /// The running nodes with a good copy; without any, those that had one when they last ran.
    pub nodes: Vec<String>,
}

/// The objects that have too few copies.
#[utoipa::path(get, path = "/storage", tag = "look", responses((status = 200, body = StorageBody), (status = "default", description = COMMON)))]
pub(super) async fn storage(monitor: Monitor, State(state): State<Arc<HttpState>>) -> Answer {
    let objects = state.rooms()?.objects();
    objects.complete().await?;
    let view = Arc::clone(&state.services()?.view.borrow());
    let status = objects.copy_status().await;
    let [no_copy, one_copy] = [Shortage::NoCopy, Shortage::OneCopy].map(|shortage| status.count(shortage));
    let named_max = if monitor.sees_content() { NAMED_MAX } else { 0 };

    let at_risk = status.short.into_iter().take(named_max).filter_map(|(shortage, id)| {
        let entry = objects.entry(&id)?;
        Some(ObjectAtRisk {
            id,
            copies: shortage as u8,
            nodes: entry
                .holders()
                .filter(|node| shortage == Shortage::NoCopy || view.living().any(|it| it.id.node_id.as_str() == *node))
                .map(str::to_owned)
                .collect(),
            room: entry.about.room.into(),
        })
    });
    answer(StorageBody { objects: status.objects, bytes: status.bytes, no_copy, one_copy, at_risk: at_risk.collect() })
}

/// Settings that differ between nodes and must not.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct SettingsBody {
    /// For each such setting, the groups of nodes that have the same value.
    pub differing: BTreeMap<String, Vec<Vec<String>>>,
    /// Nodes that did not answer.
    pub missing: Vec<String>,
}

/// Compares the settings of all living members.
#[utoipa::path(get, path = "/settings", tag = "look", responses((status = 200, body = SettingsBody), (status = "default", description = COMMON)))]
pub(super) async fn settings(_: Monitor, State(state): State<Arc<HttpState>>) -> Answer {
    let services = state.services()?;
    let view = Arc::clone(&services.view.borrow());
    let answers = services.operator.call_each(&ids(view.living()), |_| GetSettings).await;
    let mut values = BTreeMap::<String, BTreeMap<String, Vec<String>>>::new();
    let missing = answers.missing();

    for (node, hashes) in answers.answered {
        for (setting, hash) in hashes {
            values.entry(setting).or_default().entry(hash).or_default().push(node.node_id.to_string());
        }
    }

    let sorted = |groups: BTreeMap<String, Vec<String>>| Vec::from_iter(BTreeSet::from_iter(groups.into_values()));
    answer(SettingsBody {
        differing: values
            .into_iter()
            .filter(|it| it.1.len() > 1)
            .map(|(name, groups)| (name, sorted(groups)))
            .collect(),
        missing,
    })
}
