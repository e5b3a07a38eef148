//! A host that does not have its clients' connections yet. It postpones a further migration. It would refuse the resumes of clients
//! that cannot begin a new DTLS session (Firefox), so it first waits for the source of a migration, or continues their checkpoints.

use crate::continuity::checkpoint::serve::Claim;
use crate::continuity::migration::arrival::Arrival;
use crate::continuity::migration::wire::TransferBatch;
use crate::room::state::RunningRoom;
use starling_cluster::member::MemberId;
use starling_room_logic::continuity::wire::Message;
use starling_room_logic::{Join, RoomInput, SILENT_HOST_CHECKPOINTS_KEPT};
use starling_runtime::clock;
use std::time::Instant;

/// Where the connections of restored sessions may still come from.
#[derive(Debug)]
pub(crate) enum AwaitedConnections {
    None,
    /// The source of a migration may transfer them.
    FromSource(Arrival),
    /// This node may have checkpoints of a silent host. Claiming them costs all clients that the host still serves a resume, so
    /// the room waits until a client needs them.
    Unclaimed {
        until: Instant,
    },
    /// The witness has decided for this node. Each session is imported when its client resumes, because the silent host may still
    /// serve the others.
    Claimed {
        host: MemberId,
        batch: Box<TransferBatch>,
        at: Instant,
    },
}

impl AwaitedConnections {
    pub(crate) fn from_source(now: Instant) -> Self {
        Self::FromSource(Arrival::new(now))
    }

    pub(crate) fn unclaimed(now: Instant) -> Self {
        Self::Unclaimed { until: now + SILENT_HOST_CHECKPOINTS_KEPT }
    }

    /// The transfer from the source of a migration, while it is awaited.
    pub(crate) fn arrival(&mut self) -> Option<&mut Arrival> {
        if let Self::FromSource(arrival) = self { Some(arrival) } else { None }
    }

    /// When to call [`AwaitedConnections::expire`].
    pub(crate) fn deadline(&self) -> Option<Instant> {
        match self {
            Self::None => None,
            Self::FromSource(arrival) => Some(arrival.deadline()),
            Self::Unclaimed { until } => Some(*until),
            Self::Claimed { at, .. } => Some(*at + SILENT_HOST_CHECKPOINTS_KEPT),
        }
    }

    /// Ends the wait, and deletes the keys of sessions whose clients have not come.
    pub(crate) fn expire(&mut self, now: Instant) {
        if self.deadline().is_some_and(|at| at <= now) {
            *self = Self::None;
        }
    }

    /// Removes the claimed checkpoint of one session. A second import would use its SRTP indices again.
    pub(crate) fn take(&mut self, sid: &str, now: Instant) -> Option<(MemberId, TransferBatch)> {
        let Self::Claimed { host, batch, at } = self else { return None };
        let index = batch.sessions.iter().position(|session| session.sid == sid)?;
        let mut session = batch.sessions.swap_remove(index);
        session.checkpoint_age = session.checkpoint_age.map(|age| age + now.saturating_duration_since(*at));
        Some((host.clone(), TransferBatch { tracks: batch.tracks.clone(), sessions: vec![session], late: Vec::new() }))
    }
}

impl RunningRoom {
    /// Whether the room would refuse this resume for lack of the client's connections.
    fn lacks_connections(&self, join: &Join) -> bool {
        let Join { parameters, claims, .. } = join;
        parameters.reconnect
            && self.core.room().awaits_connections(&claims.sub, &parameters.participant_sid)
            && self.core.is_serving()
    }

    /// Whether connections that a session needs are about to arrive. A room that began to migrate again could not import them.
    pub(crate) fn expects_connections(&self) -> bool {
        let room = self.core.room();
        match &self.awaited {
            AwaitedConnections::FromSource(arrival) => {
                arrival.is_under_way(|| self.participants.keys().any(|sid| room.awaits_resume(sid)))
            }
            _ => self.connections.is_claiming && room.awaits_any_connections(),
        }
    }

    /// Whether a node asks for the document in order to take the room. Placement allows this step more time than the freeze.
    pub(crate) fn begins_migration(&self, input: &RoomInput) -> bool {
        matches!(replication_message(input), Some(Message::NeedSnapshot { epoch, .. }) if epoch > self.core.epoch())
    }

    /// Records it if an input shows that the source of the room's migration has departed.
    pub(crate) fn note_departure(&mut self, input: &RoomInput) {
        if let Some(Message::LateData { epoch, .. }) = replication_message(input)
            && epoch == self.core.epoch()
            && let Some(arrival) = self.awaited.arrival()
        {
            arrival.source_departed(clock::now());
        }
    }

    /// Whether this resume has overtaken its connections on the way from the source.
    pub(crate) fn awaits_transfer(&self, join: &Join) -> bool {
        matches!(self.awaited, AwaitedConnections::FromSource(_)) && self.lacks_connections(join)
    }

    /// Claims the checkpoints of a silent host if this resume needs one. Returns whether it has to wait for the witness.
    pub(crate) fn claim_for(&mut self, join: &Join) -> bool {
        let must_claim = matches!(self.awaited, AwaitedConnections::Unclaimed { .. }) && self.lacks_connections(join);
        if must_claim {
            self.awaited = AwaitedConnections::None;
            self.claim_connections(Claim::EvenIfSilent);
        }
        must_claim
    }

    /// Continues the connections that this resume needs from their claimed checkpoint.
    pub(crate) async fn import_for(&mut self, join: &Join) {
        if !self.lacks_connections(join) {
            return;
        }
        let Some((host, batch)) = self.awaited.take(&join.parameters.participant_sid, clock::now()) else { return };
        for sid in self.import_sessions(&host, batch).await.unwrap_or_default() {
            metrics::counter!("starling_spares_used_total").increment(1);
            tracing::info!(%sid, %host, "connections of a silent host continue here");
        }
    }
}

fn replication_message(input: &RoomInput) -> Option<&Message> {
    if let RoomInput::Replication { message, .. } = input { Some(message) } else { None }
}
