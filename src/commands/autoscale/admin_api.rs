//! The requests of `starling autoscale` to the nodes.

use crate::commands::admin_client::{AdminClient, AdminError, encode_segment};
use crate::commands::key_flags::KeyFlags;
use crate::commands::operator_cli::Access;
use crate::commands::output::with_causes;
use crate::commands::table::text;
use futures_util::future::join_all;
use serde_json::{Value, json};
use starling::config::AdminRole;
use starling::http::admin_api::DrainBody;
use starling_protocol::id::NodeId;
use starling_scaling::Advice;
use starling_scaling::autoscaler::DrainState;
use std::time::Duration;

const ADVICE: &str = "/admin/api/v1/scaling";

/// The admin API at several URLs.
pub(super) struct AdminApi {
    clients: Vec<AdminClient>,
    /// The first client that answered in the last round. It gets the requests about single nodes.
    answering: usize,
    drain_timeout: Duration,
}

impl AdminApi {
    pub(super) fn new(
        urls: &[String],
        key: &KeyFlags,
        is_dry_run: bool,
        drain_timeout: Duration,
        now_s: fn() -> i64,
    ) -> Result<Self, AdminError> {
        let role = if is_dry_run { AdminRole::Viewer } else { AdminRole::Operator };
        let client = |url: &String| {
            AdminClient::new(&Access { url: url.clone(), key: key.clone(), admin_token: None }, role, now_s)
        };
        Ok(Self { clients: urls.iter().map(client).collect::<Result<_, _>>()?, answering: 0, drain_timeout })
    }

    /// Fails for a wrong URL or key. A node that is down is no error: it may be starting.
    pub(super) async fn check(&self) -> Result<(), AdminError> {
        let answers = join_all(self.clients.iter().map(|client| client.get::<Value>(ADVICE))).await;
        let is_lasting =
            |error: &AdminError| matches!(error, AdminError::Url(_) | AdminError::Status { status: 401 | 403, .. });
        answers.into_iter().filter_map(Result::err).find(is_lasting).map_or(Ok(()), Err)
    }

    /// The advice at each URL.
    pub(super) async fn advice(&mut self) -> Vec<Result<Advice, String>> {
        let answers = join_all(self.clients.iter().map(|client| client.get(ADVICE))).await;
        let answers = Vec::from_iter(answers.into_iter().map(|answer| answer.map_err(|error| with_causes(&error))));
        self.answering = answers.iter().position(Result::is_ok).unwrap_or(0);
        answers
    }

    pub(super) async fn drain(&self, node: &NodeId) -> Result<DrainState, String> {
        let body = json!({ "deadline_s": self.drain_timeout.as_secs().max(1), "scale_in": true });
        drain_state(&self.request(node, "drain", Some(body)).await?)
    }

    pub(super) async fn inspect_drain(&self, node: &NodeId) -> Result<DrainState, String> {
        drain_state(&self.request(node, "drain", None).await?)
    }

    pub(super) async fn undrain(&self, node: &NodeId) -> Result<DrainState, String> {
        drain_state(&self.request(node, "undrain", Some(json!({}))).await?)
    }

    /// A node that is no longer listed counts as forgotten.
    pub(super) async fn forget(&self, node: &NodeId) -> Result<(), String> {
        match self.client()?.post::<Value>(&node_path(node, "forget"), &json!({})).await {
            Ok(_) | Err(AdminError::Status { status: 404, .. }) => Ok(()),
            Err(error) => Err(with_causes(&error)),
        }
    }

    fn client(&self) -> Result<&AdminClient, &'static str> {
        self.clients.get(self.answering).ok_or("no --url")
    }

    async fn request(&self, node: &NodeId, action: &str, body: Option<Value>) -> Result<DrainBody, String> {
        let client = self.client()?;
        let path = node_path(node, action);
        let answer = match body {
            Some(body) => client.post(&path, &body).await,
            None => client.get(&path).await,
        };
        answer.map_err(|error| with_causes(&error))
    }
}

fn node_path(node: &NodeId, action: &str) -> String {
    format!("/admin/api/v1/nodes/{}/{action}", encode_segment(node.as_str()))
}

fn drain_state(drain: &DrainBody) -> Result<DrainState, String> {
    Ok(match (drain.stage.as_str(), drain.scale_in) {
        ("serving", _) => DrainState::Serving,
        (_, false) => DrainState::Foreign,
        ("drained", _) if drain.rooms_left == 0 && drain.data_left == Some(0) => DrainState::Drained,
        ("moving" | "drained", _) => DrainState::Moving,
        ("late", _) => DrainState::Late(obstacle(drain)),
        _ => return Err(format!("unknown stage {:?}", drain.stage)),
    })
}

/// What keeps a late drain from ending.
fn obstacle(drain: &DrainBody) -> String {
    match drain.rooms.first() {
        Some(room) if room.why.is_none() => format!("room {} has not moved in time", text(&room.room)),
        Some(room) => format!("room {} cannot move: {}", text(&room.room), text(&room.why)),
        None if drain.streams_left > 0 => "telephone calls, or RTMP, WHIP or WHEP streams still use it".to_owned(),
        None => drain.data_why.as_deref().unwrap_or("its data was not copied in time").to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_empty_node_with_the_mark_counts_as_drained() {
        let state = |stage: &str, scale_in, data_left| {
            drain_state(&DrainBody { stage: stage.into(), scale_in, data_left, ..DrainBody::default() })
        };
        assert_eq!(state("drained", true, Some(0)), Ok(DrainState::Drained));
        assert_eq!(state("drained", true, Some(2)), Ok(DrainState::Moving));
        assert_eq!(state("drained", true, None), Ok(DrainState::Moving));
        assert_eq!(state("drained", false, Some(0)), Ok(DrainState::Foreign));
        assert_eq!(state("new", true, Some(0)), Err("unknown stage \"new\"".into()));
    }
}
