//! Carries out the effects that [`EgressState`](crate::state::EgressState) returns.

use crate::effect::EgressEffect;
use crate::live::{Link, StreamUpdate, finish_everywhere, stop_everywhere};
use crate::message::{EgressEvent, EgressMessage};
use crate::nodes::wire::{Compose, CompositionResult, StoreLog, TakeOver};
use crate::recorder::{LogTarget, RecorderActor, RecorderArguments, RecorderMessage};
use crate::recording::Recording;
use crate::service::{EgressService, Recorder, now_ns};
use ractor::{Actor, ActorRef};
use starling_cluster::member::MemberId;
use starling_media::id::RoomKey;
use starling_recording::remux::SEGMENTS_FOLDER;
use starling_room_logic::{Plan, PlanError, RoomInput};
use starling_rooms::RoomMessage;
use starling_storage::log_failure;
use std::sync::Arc;
use tokio::sync::watch;

impl EgressService {
    pub(crate) async fn perform_effects(&mut self, myself: &ActorRef<EgressMessage>) {
        while let Some(effect) = self.state.poll_effect() {
            match effect {
                EgressEffect::StartRecorder { id, room, worker, epoch, log_node } => {
                    self.start_recorder(id, (room, worker), epoch, log_node, myself).await;
                }
                EgressEffect::FinishRecorder { id, is_paused } => self.finish_recorder(&id, is_paused),
                EgressEffect::UpdateLayout { id } => self.update_layout(&id),
                EgressEffect::UpdateLink { id } => self.update_link(&id),
                EgressEffect::StopStream { id } => {
                    tokio::spawn(stop_everywhere(Arc::clone(&self.shared), Arc::clone(&self.composer), id));
                }
                EgressEffect::FinishCuts { id } => self.finish_cuts(id, myself.clone()),
                EgressEffect::RefreshRemoteLog { id, to } => {
                    self.send_recording(id, to, myself, |egress| StoreLog { egress }, |_, _, _| None);
                }
                EgressEffect::TransferRecording { id, to } => self.send_recording(
                    id,
                    to,
                    myself,
                    |egress| TakeOver { egress },
                    |id, to, is_done| is_done.then_some(EgressEvent::RecordingTransferred { id, to }),
                ),
                EgressEffect::SendWebhook { event, egress, room } => self.send_webhook(event, *egress, room),
                EgressEffect::Save { id } => self.save(&id).await,
                EgressEffect::Compose { id } => self.compose(id, myself.clone()),
                EgressEffect::EncodeEarly { id, to } => self.request_early_work(id, to, myself.clone()),
                EgressEffect::Deliver { id } => self.deliver(id, myself.clone()),
                EgressEffect::SearchNodes { id } => self.search_nodes(id, myself.clone()),
                EgressEffect::RequestStatus { id } => self.request_status(id, myself.clone()),
                EgressEffect::DeleteCapture { id } => self.delete_files(id, true, myself.clone()),
                EgressEffect::DeleteRecording { id } => self.delete_files(id, false, myself.clone()),
                EgressEffect::OfferComposition { id, to } => self.send_recording(
                    id,
                    to,
                    myself,
                    |egress| Compose { egress },
                    |id, to, is_done| Some(EgressEvent::OfferAnswered { id, to, is_accepted: is_done }),
                ),
                EgressEffect::SendResult { id, to } => self.send_recording(
                    id,
                    to,
                    myself,
                    |egress| CompositionResult { egress },
                    |id, _, is_done| is_done.then_some(EgressEvent::ResultDelivered { id }),
                ),
                EgressEffect::UpdateRoom { room, info, updates, epoch } => {
                    if let Some(entry) = self.shared.rooms.rooms().get(&room) {
                        let _ = entry.actor.cast(RoomMessage::Input(RoomInput::Recording { info, updates, epoch }));
                    }
                }
            }
        }
    }

    /// Starts a recorder if the place of its log is known or is this node. Otherwise searches for a node that stores the log.
    async fn start_recorder(
        &mut self,
        id: String,
        room: (RoomKey, usize),
        epoch: u32,
        log_node: Option<MemberId>,
        myself: &ActorRef<EgressMessage>,
    ) {
        let local = || {
            let folder = self.new_capture_folder(&id)?.join(SEGMENTS_FOLDER);
            let created = std::fs::create_dir_all(&folder).inspect_err(|error| log_failure("write", &id, error));
            created.ok().map(|()| LogTarget::Local(folder))
        };

        let is_stream_only = self.state.recordings().get(&id).is_some_and(Recording::is_stream_only);
        let target = if is_stream_only { None } else { log_node.map(LogTarget::Remote).or_else(local) };
        if target.is_none() && !is_stream_only {
            return self.find_log_node(id, epoch, myself.clone());
        }
        let started = self.spawn_recorder(&id, room, epoch, target, myself).await;

        self.state.recorder_started(&id, started, now_ns());
    }

    fn finish_recorder(&self, id: &str, is_paused: bool) {
        // Without a recorder, a log node is still being searched; `log_node_selected` ends the recording then.
        if let Some(recorder) = self.recorders.get(id) {
            let _ = recorder.actor.cast(RecorderMessage::Finish { is_paused });
        }
    }

    fn finish_cuts(&self, id: String, myself: ActorRef<EgressMessage>) {
        let shared = Arc::clone(&self.shared);
        let composer = Arc::clone(&self.composer);
        tokio::spawn(async move {
            let update = StreamUpdate::CutsFinished(finish_everywhere(&shared, &composer, &id).await);
            let _ = myself.cast(EgressMessage::Event(EgressEvent::StreamUpdated { id, update }));
        });
    }

    fn update_layout(&self, id: &str) {
        // A recorder that starts later reads the layout from the plan.
        if let (Some(recorder), Ok(plan)) = (self.recorders.get(id), self.plan(id)) {
            let _ = recorder.actor.cast(RecorderMessage::UpdateLayout { layout: plan.layout() });
        }
    }

    fn update_link(&self, id: &str) {
        let link = self.recorders.get(id).and_then(|recorder| recorder.link.as_ref());
        if let (Some(link), Some(recording)) = (link, self.state.recordings().get(id)) {
            link.send_replace(recording.egress.clone());
        }
    }

    async fn spawn_recorder(
        &mut self,
        id: &str,
        (room, worker): (RoomKey, usize),
        epoch: u32,
        target: Option<LogTarget>,
        myself: &ActorRef<EgressMessage>,
    ) -> Result<(), String> {
        let plan = self.plan(id).map_err(|error| error.to_string())?;
        let egress = if plan.is_live() { self.state.recordings().get(id) } else { None };
        let updates = egress.map(|recording| watch::Sender::new(recording.egress.clone()));
        let link = updates.as_ref().map(|updates| Link {
            shared: Arc::clone(&self.shared),
            composer: Arc::clone(&self.composer),
            service: myself.clone(),
            id: id.to_owned(),
            egress: updates.subscribe(),
        });

        let composition = if self.composition.captures_tile_layers { plan.composition.as_ref() } else { None };
        let arguments = RecorderArguments {
            canvas: composition.map(|composition| composition.canvas),
            link,
            shared: Arc::clone(&self.shared),
            service: myself.clone(),
            id: id.to_owned(),
            layout: plan.layout(),
            selection: plan.selection,
            room,
            worker,
            target,
            epoch,
        };

        let spawned = Actor::spawn_linked(None, RecorderActor, arguments, myself.get_cell()).await;
        let (actor, _) = spawned.map_err(|error| error.to_string())?;
        self.recorders.insert(id.to_owned(), Recorder { actor, room, link: updates });
        Ok(())
    }

    fn plan(&self, id: &str) -> Result<Plan, PlanError> {
        Plan::of_request(self.state.recordings().get(id).and_then(|recording| recording.egress.request.as_ref()))
    }

    async fn save(&self, id: &str) {
        let (Some(disk_store), Some(recording)) = (self.disk_store.clone(), self.state.recordings().get(id).cloned())
        else {
            return;
        };
        let saved = tokio::task::spawn_blocking(move || disk_store.save(&recording)).await;
        if let Ok(Err(error)) = saved {
            tracing::warn!(recording = id, %error, "state of a recording not saved");
        }
    }
}
