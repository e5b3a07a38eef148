//! Tokens with which agents join their rooms.

use crate::api::Registration;
use starling_protocol::livekit as lk;
use starling_protocol::token::{Claims, VideoGrants};
use starling_room_logic::permission::source_name;
use std::collections::BTreeMap;

/// Time in which an agent can join with its token, in seconds. Its client gets new tokens after that.
const VALID_S: i64 = 3_600;
/// Attribute by which clients recognise an agent.
const NAME_ATTRIBUTE: &str = "lk.agent_name";

/// Claims of the agent that a worker starts for a job.
pub(crate) fn agent_claims(
    worker: &Registration,
    job: &lk::Job,
    response: &lk::AvailabilityResponse,
    now_s: i64,
) -> Claims {
    let permission = &worker.permission;
    let mut attributes: BTreeMap<String, String> = response.participant_attributes.clone().into_iter().collect();
    attributes.insert(NAME_ATTRIBUTE.into(), worker.kind.name.clone());

    Claims {
        iss: worker.api_key.clone(),
        sub: response.participant_identity.as_str().into(),
        name: response.participant_name.clone(),
        metadata: response.participant_metadata.clone(),
        attributes,
        kind: "agent".into(),
        nbf: Some(now_s),
        iat: Some(now_s),
        exp: now_s + VALID_S,
        video: VideoGrants {
            room_join: true,
            room: job.room.as_ref().map(|room| room.name.clone()).unwrap_or_default().into(),
            agent: true,
            can_subscribe: Some(permission.can_subscribe),
            can_publish: Some(permission.can_publish),
            can_publish_data: Some(permission.can_publish_data),
            can_update_own_metadata: Some(permission.can_update_metadata),
            can_subscribe_metrics: Some(permission.can_subscribe_metrics),
            can_publish_sources: permission
                .can_publish_sources
                .iter()
                .map(|source| source_name(*source).into())
                .collect(),
            can_manage_agent_session: Some(permission.can_manage_agent_session),
            hidden: permission.hidden,
            ..Default::default()
        },
        ..Default::default()
    }
}
