//! Requests of the server API and of operators that a recorded room decides on.

use crate::room_lists::in_time;
use crate::rooms::Rooms;
use starling_egress::{EgressError, EgressFilter, PAUSED};
use starling_protocol::RoomName;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::EgressStatus;
use starling_room_logic::{
    CallRefusal, Plan, PlanError, RecordingControl, RoomAnswer, RoomCall, StreamChange, cuts, set_layout, streams,
};
use starling_runtime::blob::Blob;
use starling_runtime::calls::Unavailable;
use starling_runtime::clock;
use starling_runtime::node_calls::other_nodes;

impl Rooms {
    /// Starts a recording of a room.
    ///
    /// # Errors
    /// [`EgressError`] for an unsupported request, an unknown room, and one with encrypted tracks only.
    pub async fn record(&self, request: lk::egress_info::Request) -> Result<lk::EgressInfo, EgressError> {
        self.request_recording(request, false).await
    }

    /// Like [`Rooms::record`], but returns a running recording of the same request if the room has one.
    ///
    /// # Errors
    /// As [`Rooms::record`].
    pub async fn record_once(&self, request: lk::egress_info::Request) -> Result<lk::EgressInfo, EgressError> {
        self.request_recording(request, true).await
    }

    async fn request_recording(
        &self,
        request: lk::egress_info::Request,
        reuse: bool,
    ) -> Result<lk::EgressInfo, EgressError> {
        let plan = Plan::of_request(Some(&request))?;
        if let Some(error) = plan.refused {
            return Err(error.into());
        }

        self.egress().check_destinations(&plan).await?;
        let info = lk::EgressInfo { room_name: plan.room.to_string(), request: Some(request), ..Default::default() };
        let recorded = self.call(&plan.room, RoomCall::Record { info: Blob::of(&info), reuse }).await?;
        if matches!(recorded, RoomAnswer::Refused(_)) {
            return Err(EgressError::TooMany);
        }

        let info: lk::EgressInfo = recorded.message().ok_or(EgressError::NoRoom)?;
        if info.status() == EgressStatus::EgressFailed { Err(EgressError::Encrypted(info.error)) } else { Ok(info) }
    }

    /// Recordings of the whole cluster, the newest first. Waits for rooms that have lost their host, because only the room
    /// may know of its running recordings.
    ///
    /// # Errors
    /// [`Unavailable`] if a living node or a room does not answer.
    pub async fn recordings(&self, filter: &EgressFilter) -> Result<Vec<lk::EgressInfo>, Unavailable> {
        in_time(async {
            loop {
                let nodes = other_nodes(&*self.node.cluster);
                let mut unsettled = self.complete_survey().await.unsettled();
                unsettled.retain(|room| filter.room.is_empty() || *room == filter.room);
                self.read_rooms(Vec::from_iter(unsettled)).await?;
                let recordings = self.egress().recordings(filter).await?;
                if nodes == other_nodes(&*self.node.cluster) {
                    return Ok(recordings);
                }
            }
        })
        .await
    }

    /// Changes a running recording on any node.
    ///
    /// # Errors
    /// [`EgressError`] for an unknown recording, one that has ended, an unknown layout, and a change that the room refuses.
    pub async fn control_recording(&self, id: &str, control: RecordingControl) -> Result<lk::EgressInfo, EgressError> {
        let filter = EgressFilter::of_id(id);
        let mut info = self.recordings(&filter).await?.pop().ok_or(EgressError::Unknown)?;
        if !matches!(info.status(), EgressStatus::EgressStarting | EgressStatus::EgressActive) {
            return Err(EgressError::Over { status: info.status().as_str_name(), action: participle(&control) });
        }

        match &control {
            RecordingControl::Stop => info.set_status(EgressStatus::EgressEnding),
            RecordingControl::Pause if streams::stream_urls(&info).is_some() || cuts::has_cuts(&info) => {
                return Err(PlanError::Unsupported("a pause of a live stream").into());
            }
            RecordingControl::Pause => info.details = PAUSED.into(),
            RecordingControl::Resume => info.details.clear(),
            RecordingControl::UpdateLayout { layout } => set_layout(&mut info, layout)?,
            RecordingControl::UpdateStream(StreamChange { add, remove }) => {
                let now_ns = clock::calendar().unix_ms.saturating_mul(1_000_000);
                streams::update_streams(&mut info, add, remove, now_ns).map_err(PlanError::from)?;
                self.egress().check_destinations(&Plan::of_request(info.request.as_ref())?).await?;
            }
        }

        let is_stop = control == RecordingControl::Stop;
        match self
            .call(RoomName::from_ref(&info.room_name), RoomCall::OrderRecording { id: id.into(), order: control })
            .await?
        {
            // It has just ended, or its room was lost or is being merged after a partition.
            RoomAnswer::Nothing | RoomAnswer::Refused(CallRefusal::NoRoom) => {
                Err(Unavailable::new("the recording's room does not have it at present").into())
            }
            RoomAnswer::Refused(refusal) => Err(EgressError::Refused(refusal)),
            _ => {
                if is_stop {
                    self.egress().stop_copies(id).await;
                }
                Ok(info)
            }
        }
    }
}

/// For the error message of a recording that has ended.
const fn participle(control: &RecordingControl) -> &'static str {
    match control {
        RecordingControl::Stop => "stopped",
        RecordingControl::Pause | RecordingControl::Resume => "paused",
        RecordingControl::UpdateLayout { .. } => "arranged",
        RecordingControl::UpdateStream(_) => "updated",
    }
}
