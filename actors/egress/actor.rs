//! The actor of the egress service: passes messages to [`EgressState`], and carries out the effects that it returns.

use crate::assist::Assistant;
use crate::composition::progress::RecordingWork;
use crate::config::{EgressConfig, Retention};
use crate::dependencies::Dependencies;
use crate::live::Composer;
use crate::message::{EgressEvent, EgressMessage, EgressQuery, EgressRequest};
use crate::nodes::selection::{other_composers, replaceable_log_nodes};
use crate::recorder::RecorderMessage;
use crate::recorder::log::LogError;
use crate::recording::Recording;
use crate::service::{EgressService, Recorder, now_ns};
use crate::speech::sessions::CaptionSessions;
use crate::speech::tap::Tap;
use crate::state::EgressState;
use crate::store::archive;
use crate::store::disk::DiskStore;
use crate::store::shared::FirstScan;
use ractor::{Actor, ActorId, ActorProcessingErr, ActorRef, SupervisionEvent};
use serde_json::json;
use starling_cluster::member::RecordingLoad;
use starling_media::id::RoomKey;
use starling_room_logic::EgressCommand;
use starling_runtime::calls::respond;
use starling_runtime::clock;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::sync::watch;

/// Interval of [`EgressMessage::Tick`].
const TICK_INTERVAL: Duration = Duration::from_secs(1);
/// Interval at which recorders log round-trip times.
const ROUND_TRIPS_INTERVAL: Duration = Duration::from_secs(5);

/// The actor; its state is an [`EgressService`].
#[derive(Debug)]
pub(crate) struct EgressActor;

#[derive(Debug)]
pub(crate) struct EgressArguments {
    pub shared: Arc<Dependencies>,
    pub config: EgressConfig,
    pub disk_store: Option<DiskStore>,
    pub assistant: Option<Arc<Assistant>>,
    pub composer: Arc<Composer>,
    pub captions: Option<Arc<CaptionSessions>>,
    pub first_scan: watch::Sender<FirstScan>,
}

impl Actor for EgressActor {
    type Msg = EgressMessage;
    type State = EgressService;
    type Arguments = EgressArguments;

    async fn pre_start(
        &self,
        myself: ActorRef<EgressMessage>,
        arguments: EgressArguments,
    ) -> Result<EgressService, ActorProcessingErr> {
        let EgressArguments {
            shared,
            config: EgressConfig { capture, composition, retention, delivery, .. },
            assistant,
            composer,
            first_scan,
            disk_store,
            captions,
        } = arguments;

        let mut state = EgressState::default();
        if let Some(disk_store) = disk_store.clone() {
            state.load(archive::load(Arc::clone(&shared.objects), disk_store, myself.clone()).await?);
        }

        myself.send_interval(TICK_INTERVAL, || EgressMessage::Tick);
        myself.send_interval(ROUND_TRIPS_INTERVAL, || EgressMessage::MeasureRoundTrips);
        myself.send_interval(retention.interval(), || EgressMessage::ApplyRetention);

        // Recordings in the shared store are listed right after the start.
        let _ = myself.cast(EgressMessage::ApplyRetention);
        Ok(EgressService {
            shared,
            capture,
            composition,
            assistant,
            retention,
            delivery: Arc::new(delivery),
            composer,
            disk_store,
            uploads: Arc::default(),
            first_scan,
            state,
            recorders: BTreeMap::new(),
            captions,
            taps: BTreeMap::new(),
            is_replicating: false,
            is_archiving: false,
            shutdown_reply: None,
        })
    }

    async fn handle(
        &self,
        myself: ActorRef<EgressMessage>,
        message: EgressMessage,
        service: &mut EgressService,
    ) -> Result<(), ActorProcessingErr> {
        service.handle_message(message, &myself);
        service.perform_effects(&myself).await;
        Ok(())
    }

    /// Replaces a failed recorder. Its unwritten records are lost; other recorders continue.
    async fn handle_supervisor_evt(
        &self,
        myself: ActorRef<EgressMessage>,
        event: SupervisionEvent,
        service: &mut EgressService,
    ) -> Result<(), ActorProcessingErr> {
        if let SupervisionEvent::ActorFailed(cell, error) = event {
            if let (Some(LogError::Disk(_)), Some(disk_store)) = (error.downcast_ref(), &service.disk_store) {
                disk_store.write_failed();
            }
            service.recorder_failed(cell.get_id(), &error.to_string());
            service.perform_effects(&myself).await;
        }
        Ok(())
    }
}

impl EgressService {
    fn handle_message(&mut self, message: EgressMessage, myself: &ActorRef<EgressMessage>) {
        let now_ns = now_ns();
        match message {
            EgressMessage::Room(command) => self.handle_command(command, now_ns),
            EgressMessage::Event(event) => {
                let has_file = matches!(event, EgressEvent::Composed { .. } | EgressEvent::Delivered { .. });
                self.handle_event(event, now_ns);
                if has_file {
                    self.archive(myself);
                }
            }
            EgressMessage::Request { request, reply } => respond(reply, self.handle_request(request, now_ns)),
            EgressMessage::Query(query) => self.answer_query(query),
            EgressMessage::Tick => self.tick(now_ns, myself),
            EgressMessage::MeasureRoundTrips => self.measure_round_trips(myself.clone()),
            EgressMessage::ApplyRetention => {
                self.measure_disk_usage(myself.clone());
                self.scan_shared_store(myself.clone());
            }
            EgressMessage::Shutdown { reply } => {
                self.warn_of_missing_uploads();
                for recorder in self.recorders.values() {
                    // A recorder that has just ended does not receive it, and needs nothing more.
                    let _ = recorder.actor.cast(RecorderMessage::Finish { is_paused: false });
                }
                self.shutdown_reply = Some(reply);
            }
        }

        if self.recorders.is_empty()
            && let Some(reply) = self.shutdown_reply.take()
        {
            let _ = reply.send(());
        }
    }

    fn handle_command(&mut self, command: EgressCommand, now_ns: i64) {
        match command {
            EgressCommand::Record { room, worker, info, is_paused, last_epoch } => {
                self.state.record(room, worker, *info, is_paused, last_epoch, now_ns);
            }
            EgressCommand::Roster { room, roster } => {
                self.send_to_recorders(room, || RecorderMessage::Roster(Arc::clone(&roster)));
            }
            EgressCommand::Captions { room, worker, roster } => match roster.zip(self.captions.clone()) {
                Some((roster, sessions)) => {
                    let start = || Tap { shared: Arc::clone(&self.shared), sessions, room, worker }.start();
                    self.taps.entry(room).or_insert_with(start).send_modify(|wanted| wanted.roster = roster);
                }
                None => drop(self.taps.remove(&room)),
            },
            EgressCommand::Speakers { room, sids } => {
                self.taps.get(&room).inspect(|tap| tap.send_modify(|wanted| wanted.spoke(&sids)));
                self.send_to_recorders(room, || RecorderMessage::Speakers(Arc::clone(&sids)));
            }
            EgressCommand::Control { id, control } => self.state.control(&id, &control, now_ns),
            EgressCommand::RoomClosed { room, is_elsewhere } => {
                self.taps.remove(&room);
                self.state.room_closed(room, is_elsewhere, now_ns);
            }
        }
    }

    fn handle_event(&mut self, event: EgressEvent, now_ns: i64) {
        let state = &mut self.state;
        match event {
            EgressEvent::RecorderFinished { id } => {
                self.recorders.remove(&id);
                state.recorder_finished(&id, now_ns);
            }
            EgressEvent::LogNodeSelected { id, epoch, log_node } => {
                self.log_node_selected(&id, epoch, log_node, now_ns);
            }
            EgressEvent::RecordingTransferred { id, to } => state.recording_transferred(&id, &to),
            EgressEvent::RoundTrips { measured } => {
                for recorder in self.recorders.values() {
                    let _ = recorder.actor.cast(RecorderMessage::RoundTrips(Arc::clone(&measured)));
                }
            }
            EgressEvent::CompositionProgress { id, share, took } => {
                state.composition_progress(&id, share, took, now_ns)
            }
            EgressEvent::EarlyWorkAnswered { id, from, answer } => state.early_work_answered(&id, &from, answer),
            EgressEvent::Composed { id, result } => {
                let outcome = if result.is_ok() { "done" } else { "failed" };
                metrics::counter!("starling_recordings_composed_total", "result" => outcome).increment(1);
                if let Err(error) = &result {
                    tracing::warn!(recording = id, %error, "recording not composed");
                }
                // After a disk has filled up, the next attempt is on another node.
                self.state.slots = self.slots();
                self.state.composed(&id, result, now_ns);
            }
            EgressEvent::StreamUpdated { id, update } => state.stream_updated(&id, update, now_ns),
            EgressEvent::Delivered { id, result } => state.delivered(&id, result, now_ns),
            EgressEvent::CompositionClaimed { id, by } => state.composition_claimed(&id, by),
            EgressEvent::OfferAnswered { id, to, is_accepted } => state.offer_answered(&id, &to, is_accepted),
            EgressEvent::ResultDelivered { id } => state.result_delivered(&id),
            EgressEvent::SearchFinished { id, is_elsewhere } => state.search_finished(&id, is_elsewhere, now_ns),
            EgressEvent::StatusReceived { id, egress } => state.status_received(&id, egress.map(|egress| *egress)),
            EgressEvent::CaptureDeleted { id, is_done } => state.capture_deleted(&id, is_done),
            EgressEvent::ArchivedLoaded { recordings } => state.load_archived(recordings),
            EgressEvent::Archived { versions } => {
                self.is_archiving = false;
                versions.iter().for_each(|(id, updated_at)| state.archived(id, *updated_at));
            }
            EgressEvent::Replicated { complete } => {
                self.is_replicating = false;
                complete.into_iter().for_each(|(id, updated_at, node)| state.replicated(&id, updated_at, node));
            }
            EgressEvent::DiskUsageMeasured { disk_usage } => {
                // One node's clock or setting must not delete the only copy of a recording.
                let objects = &self.shared.objects;
                let recording = objects.agreed().map(|agreed| agreed.retention.recordings).unwrap_or_default();
                let earliest_ns = objects.time().earliest_ms.saturating_mul(1_000_000);
                let retention = Retention { recording, ..self.retention };
                let excess = state.apply_retention(&retention, &disk_usage, earliest_ns);
                self.free_space(excess, &disk_usage);
            }
            EgressEvent::SharedStoreScanned { found, is_leader } => {
                state.merge_shared_store(found, is_leader, now_ns);
                self.first_scan.send_replace(FirstScan::Complete);
            }
        }
    }

    /// Returns whether the request was carried out.
    fn handle_request(&mut self, request: EgressRequest, now_ns: i64) -> bool {
        let state = &mut self.state;
        match request {
            EgressRequest::StoreReplica { egress, origin } => state.store_replica(*egress, origin),
            EgressRequest::StoreLog { egress, writer } => self.store_remote_log(*egress, writer),
            EgressRequest::TakeOver { egress } => state.take_over(*egress, now_ns),
            EgressRequest::Has { id } => state.has_original(&id),
            EgressRequest::AcceptComposition { egress, origin } => state.accept_composition(*egress, origin),
            EgressRequest::CompositionResult { egress } => state.composition_result(*egress, now_ns),
            EgressRequest::Stopped { id } => state.stop_copy(&id, now_ns),
            EgressRequest::Retry { id } => state.retry(&id, now_ns),
        }
    }

    fn answer_query(&self, query: EgressQuery) {
        let recordings = self.state.recordings();
        match query {
            EgressQuery::List { reply } => respond(reply, self.state.listed(now_ns())),
            EgressQuery::Work { reply } => {
                // Operators see a stream as a composition without an end.
                let streams = self.composer.streams.reservations().into_iter();
                let streams = streams.map(|(id, _)| (id, RecordingWork::Composes { percent: 0, left_s: None }));
                respond(reply, self.state.current_work().into_iter().chain(streams).collect());
            }
            EgressQuery::Queue { reply } => respond(reply, self.state.backlog.waiting.clone()),
            EgressQuery::Stored { reply } => {
                let has_bucket = self.shared.storage.shared().is_some();
                let is_wanted = |it: &Recording| !has_bucket || it.awaits_upload(self.uploads.is_complete(&it.egress));
                respond(reply, self.state.stored_here(clock::now(), is_wanted));
            }
            EgressQuery::Recorders { reply } => {
                let actors = self.recorders.iter().map(|(id, recorder)| (id.clone(), recorder.actor.clone()));
                let _ = reply.send(actors.collect());
            }
            EgressQuery::Describe { reply } => {
                respond(reply, json!({ "recordings": recordings, "slots": self.slots() }))
            }
        }
    }

    /// Called each second.
    fn tick(&mut self, now_ns: i64, myself: &ActorRef<EgressMessage>) {
        let reach = self.shared.reach.get();
        self.schedule_compositions(&reach, now_ns);
        self.state.tick(now_ns);
        self.composer.expire();

        if let Some(sessions) = &self.captions {
            sessions.expire();
            let pending = self.shared.objects.catalog().pending_transcripts().len();
            metrics::gauge!("starling_transcripts_pending").set(pending as f64);
        }

        self.state.follow_cluster(&reach);
        self.follow_catalog();
        self.state.offer_compositions(&other_composers(&reach));
        self.state.leave_log_nodes(&replaceable_log_nodes(&reach));

        let cores = u32::try_from(self.composing_cores()).unwrap_or(u32::MAX);
        let capture_slots = u32::try_from(self.capture.recordings).unwrap_or(u32::MAX);
        let stream_millicores = self.composer.streams.reservations().iter().map(|(_, millicores)| millicores).sum();
        self.shared.load.send_replace(RecordingLoad {
            capture_slots,
            stream_millicores,
            slots: cores,
            cores,
            assisting: self.assistant.as_ref().map_or(0, |assistant| assistant.running_jobs() as u32),
            ..self.state.workload()
        });

        self.replicate(myself);
        self.upload_to_shared_store();
        self.archive(myself);
    }

    /// Sends a message to all recorders of a room.
    fn send_to_recorders(&self, room: RoomKey, message: impl Fn() -> RecorderMessage) {
        for recorder in self.recorders.values().filter(|recorder| recorder.room == room) {
            // The supervisor event of a failed recorder follows.
            let _ = recorder.actor.cast(message());
        }
    }

    fn recorder_failed(&mut self, id: ActorId, error: &str) {
        let has_id = |(_, recorder): &(&String, &Recorder)| recorder.actor.get_id() == id;
        let Some(recording) = self.recorders.iter().find(has_id).map(|(recording, _)| recording.clone()) else {
            return;
        };
        self.recorders.remove(&recording);
        tracing::error!(recording, %error, "recorder failed");
        self.shared.failed_recorders.fetch_add(1, Ordering::Relaxed);
        metrics::counter!("starling_actors_failures_total", "kind" => "recorder").increment(1);
        self.state.recorder_failed(&recording, now_ns());
    }
}
