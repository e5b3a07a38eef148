//! The state of an ingress while a sender is connected to this node.

use crate::error::IngressError;
use crate::service::Ingress;
use crate::table::Entry;
use starling_jobs::Jobs;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::ingress_state::Status;
use starling_protocol::token::{Claims, VideoGrants};
use starling_protocol::{ParticipantIdentity, Realm, RoomName};
use starling_room_logic::permission::{into_grants, may_publish};
use starling_runtime::clock;
use starling_runtime::ids::Ids;
use starling_tables::{Table as _, next_version};
use std::sync::Arc;
use tokio::sync::watch;

/// Lifetime of the claims with which a sender joins, seconds.
const CLAIMS_S: i64 = 600;
pub(crate) const NODE_STOPPED: &str = "the node that received the stream has stopped";

/// The end of a stream.
#[derive(Clone, Debug)]
pub(crate) enum End {
    /// The sender has ended it.
    Finished,
    /// A host, an application or another sender has ended the stream on purpose; with the reason.
    Stopped(String),
    Failed(String),
}

/// A sender whose key was accepted.
pub(crate) struct Running {
    pub(crate) service: Arc<Ingress>,
    /// The settings at its start.
    pub(crate) info: lk::IngressInfo,
    realm: Option<Realm>,
    pub(crate) state: lk::IngressState,
    changes: watch::Receiver<()>,
    /// The participant as the room has last described it, with the changes of the server API.
    participant: Option<lk::ParticipantInfo>,
}

fn now_ns() -> i64 {
    clock::calendar().unix_ms.saturating_mul(1_000_000)
}

impl Ingress {
    /// Accepts a sender. An earlier one of the same ingress is disconnected: its connection may be dead without anybody knowing.
    pub(crate) async fn admit(self: &Arc<Self>, key: &str, input: lk::IngressInput) -> Result<Running, IngressError> {
        self.complete().await?;
        let info = self.registry.table().with_key(key).filter(|info| info.input_type() == input).cloned();
        let info = info.ok_or(IngressError::Key).inspect_err(|_| count(input, "refused"))?;
        let obstacles = [
            (info.enabled == Some(false), "the ingress is disabled"),
            (info.room_name.is_empty(), "the ingress has no room_name"),
        ];
        if let Some((_, obstacle)) = obstacles.into_iter().find(|(applies, _)| *applies) {
            count(input, "refused");
            return Err(IngressError::NotReady(obstacle.into()));
        }

        count(input, "accepted");
        let status = Status::EndpointBuffering as i32;
        let resource_id = Ids::random().sid("RS_");
        let state = lk::IngressState { status, resource_id, started_at: now_ns(), ..Default::default() };
        self.set_state(&info.ingress_id, state.clone()).await;

        let realm = self.registry.table().get(&info.ingress_id).and_then(|entry| entry.realm);
        let changes = self.registry.changes();
        Ok(Running { service: Arc::clone(self), info, realm, state, changes, participant: None })
    }

    async fn set_state(&self, id: &str, state: lk::IngressState) {
        let Some(entry) = self.registry.table().get(id).cloned() else { return };
        let state = lk::IngressState { updated_at: now_ns(), ..state };
        let node = Some(self.rooms.node().me.clone());
        self.registry.publish(Entry { state_version: next_version(entry.state_version), state, node, ..entry }).await;
    }

    /// The senders of lost nodes that fall to this node.
    fn lost_senders(&self, jobs: &mut Jobs) -> Vec<lk::IngressInfo> {
        if !self.registry.is_complete() {
            return Vec::new();
        }

        let reach = self.rooms.node().reach.get();
        let table = self.registry.table();
        let effects = jobs.update(&reach, table.entries().filter_map(Entry::job));
        effects.into_iter().filter_map(|effect| table.get(&effect.started()?)?.whole()).collect()
    }

    /// Ends the senders of nodes that are lost.
    pub(crate) async fn end_lost_senders(&self, jobs: &mut Jobs) {
        for mut info in self.lost_senders(jobs) {
            let state = info.state.get_or_insert_default();
            let was_publishing = state.status() == Status::EndpointPublishing;
            state.status = Status::EndpointError as i32;
            state.ended_at = now_ns();
            state.error = NODE_STOPPED.into();
            self.set_state(&info.ingress_id, state.clone()).await;

            // The media of WHIP go to the host, and would continue without anybody who could end them.
            if let Err(error) = self
                .rooms
                .remove_participant(
                    RoomName::from_ref(&info.room_name),
                    ParticipantIdentity::from_ref(&info.participant_identity),
                )
                .await
            {
                tracing::warn!(ingress = info.ingress_id, %error, "participant of a lost ingress not removed");
            }
            if was_publishing {
                self.announce("ingress_ended", info);
            }
        }
    }
}

fn count(input: lk::IngressInput, result: &'static str) {
    let protocol = if input == lk::IngressInput::WhipInput { "whip" } else { "rtmp" };
    metrics::counter!("starling_ingress_senders_total", "protocol" => protocol, "result" => result).increment(1);
}

impl Running {
    pub(crate) fn claims(&self) -> Claims {
        let info = &self.info;
        let now_s = clock::calendar().unix_ms / 1_000;
        let mut claims = Claims {
            sub: info.participant_identity.as_str().into(),
            name: info.participant_name.clone(),
            metadata: info.participant_metadata.clone(),
            kind: "ingress".into(),
            meeting_realm: self.realm,
            attributes: [("ingress.ingressID".to_owned(), info.ingress_id.clone())].into(),
            iat: Some(now_s),
            exp: now_s + CLAIMS_S,
            video: VideoGrants {
                room_join: true,
                room: info.room_name.as_str().into(),
                can_subscribe: Some(false),
                ..VideoGrants::default()
            },
            ..Claims::default()
        };

        if let Some(lk::ParticipantInfo { name, metadata, attributes, permission, .. }) = self.participant.clone() {
            claims.name = name;
            claims.metadata = metadata;
            claims.attributes = attributes.into_iter().collect();
            permission.inspect(|permission| into_grants(permission, &mut claims.video));
        }

        claims
    }

    /// Whether the track of this type was muted in an earlier session.
    pub(crate) fn is_muted(&self, kind: lk::TrackType) -> bool {
        self.state.tracks.iter().any(|track| track.r#type() == kind && track.muted)
    }

    /// Waits until the ingress is deleted or changed, or has another sender.
    pub(crate) async fn superseded(&mut self) -> End {
        loop {
            let entry = self.service.registry.table().get(&self.info.ingress_id).cloned().unwrap_or_default();
            let Some(info) = entry.info else { return End::Stopped("the ingress was deleted".into()) };
            if (lk::IngressInfo { name: self.info.name.clone(), enabled: self.info.enabled, ..info }) != self.info {
                return End::Stopped("the ingress was changed; connect again".into());
            }
            if entry.state.resource_id != self.state.resource_id {
                return End::Stopped("another sender has connected with the same key".into());
            }
            if entry.state.error == NODE_STOPPED {
                self.renew().await;
            }

            // The service has the other end.
            let _ = self.changes.changed().await;
        }
    }

    /// Corrects the end that another node has announced, because it believed this one dead.
    async fn renew(&self) {
        if self.state.status() == Status::EndpointPublishing {
            self.announce("ingress_started");
        }
        self.report().await;
    }

    /// Publishes the state, unless another sender has connected.
    pub(crate) async fn report(&self) {
        let id = &self.info.ingress_id;
        if self.service.registry.table().get(id).is_some_and(|entry| entry.state.resource_id == self.state.resource_id)
        {
            self.service.set_state(id, self.state.clone()).await;
        }
    }

    /// Takes the sender's participant as the room sees it. Tracks that the room has withdrawn cannot be offered again.
    pub(crate) async fn seen(&mut self, participant: Option<&lk::ParticipantInfo>) -> Result<(), End> {
        self.participant = participant.cloned().or(self.participant.take());
        let is_withdrawn = |permission: &lk::ParticipantPermission| {
            let tracks = &self.state.tracks;
            !permission.can_publish
                || !tracks.is_empty() && !tracks.iter().any(|track| may_publish(permission, track.source))
        };
        if participant.and_then(|it| it.permission.as_ref()).is_some_and(is_withdrawn) {
            return Err(End::Stopped("the permission to publish was withdrawn".into()));
        }
        let Some(participant) = participant.filter(|it| !it.tracks.is_empty() && it.tracks != self.state.tracks) else {
            return Ok(());
        };

        let is_first = self.state.status() == Status::EndpointBuffering;
        self.state.set_status(Status::EndpointPublishing);
        self.state.tracks.clone_from(&participant.tracks);

        if self.info.input_type() == lk::IngressInput::WhipInput {
            for track in participant.tracks.iter() {
                match track.r#type() {
                    lk::TrackType::Audio => {
                        self.state.audio.get_or_insert_default().mime_type.clone_from(&track.mime_type)
                    }
                    _ => self.state.video.get_or_insert_default().mime_type.clone_from(&track.mime_type),
                }
            }
        }

        self.report().await;
        if is_first {
            tracing::info!(ingress = self.info.ingress_id, room = self.info.room_name, "ingress started");
            self.announce("ingress_started");
        }
        Ok(())
    }

    pub(crate) async fn end(mut self, end: &End) {
        let was_publishing = self.state.status() == Status::EndpointPublishing;
        self.state.status = Status::EndpointInactive as i32;
        self.state.ended_at = now_ns();

        if let End::Failed(error) = end {
            self.state.status = Status::EndpointError as i32;
            self.state.error = error.clone();
        }

        tracing::info!(ingress = self.info.ingress_id, ?end, "ingress ended");
        self.report().await;
        if was_publishing {
            self.announce("ingress_ended");
        }
    }

    fn announce(&self, event: &str) {
        self.service.announce(event, lk::IngressInfo { state: Some(self.state.clone()), ..self.info.clone() });
    }
}
