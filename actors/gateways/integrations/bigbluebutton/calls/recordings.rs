//! The calls about recordings.

use crate::bigbluebutton::auditor::Change;
use crate::bigbluebutton::failure::Failure;
use crate::bigbluebutton::meeting::{Added, Meeting, Stage, key};
use crate::bigbluebutton::playback::TextTrack;
use crate::bigbluebutton::request::Request;
use crate::bigbluebutton::service::{BigBlueButton, now_ms};
use crate::bigbluebutton::table::Row;
use crate::bigbluebutton::xml::Xml;
use serde_json::{Value, json};
use starling_cluster::Isolation;
use starling_egress::EgressError;
use starling_meeting::breakouts::{ROOMS_MAX, room_name};
use starling_runtime::calls::Unavailable;
use starling_tables::next_version;
use std::sync::Arc;
use std::time::Duration;

/// Rows that are read while the table is locked.
const SCAN_ROWS: usize = 500;
const SWEEP_INTERVAL: Duration = Duration::from_secs(600);
/// Time after a power cut in which the other nodes return, if they still exist.
const MEMBERS_WAIT: Duration = Duration::from_secs(900);

impl BigBlueButton {
    pub(super) async fn recordings(&self, request: &Request) -> Result<Xml, Failure> {
        self.rooms.objects().complete().await?;
        self.require_current()?;
        let is_settled = |id: &&str| {
            let table = self.registry.table();
            table
                .with_record_id(id)
                .any(|it| it.record_id() == *id && (it.stage >= Stage::Closed || !it.parts.is_empty()))
        };
        if self.may_be_cut_off() && !request.list("recordID").iter().all(is_settled) {
            return Err(Failure::unavailable("a recording may be on the nodes that this one does not reach"));
        }

        let states = request.list("state");
        let wanted = request.metadata()?;
        let mut found = self.candidates(request).await;
        found.retain_mut(|meeting| {
            let has_metadata = wanted.iter().all(|(name, value)| meeting.metadata().get(&**name) == Some(&&**value));
            let has_state = states.is_empty() || states.contains(&"any") || states.contains(&state(meeting));
            meeting.origin.application == request.application
                && has_metadata
                && has_state
                && self.keep_existing(meeting)
        });

        found.sort_by(|one, other| (other.origin.created_ms, &other.id).cmp(&(one.origin.created_ms, &one.id)));
        found.dedup_by(|one, other| one.id == other.id);
        let offset = request.number("offset")?;
        let limit = request.number("limit")?.filter(|limit| *limit > 0);
        let page =
            found.iter().skip(offset.unwrap_or(0) as usize).take(limit.map_or(usize::MAX, |limit| limit as usize));

        let mut items = Vec::new();
        for meeting in page {
            items.push(self.recording(meeting, &request.base_url)?);
            tokio::task::consume_budget().await;
        }

        let xml = Xml::default().list("recordings", "recording", items);
        let xml = if offset.or(limit).is_some() { xml.text("totalElements", found.len()) } else { xml };
        Ok(if found.is_empty() { xml.message("noRecordings", "there are no such recordings") } else { xml })
    }

    /// Fails on a node that has started alone: it may lack recordings, or have deleted ones.
    pub(in crate::bigbluebutton) fn require_current(&self) -> Result<(), Unavailable> {
        let reason = match self.options.isolation.zip(self.registry.time_unconfirmed()) {
            Some((Isolation::NeverJoined, _)) => "this node lists no recordings until one of its seeds answers",
            Some((Isolation::MembersAway, time)) if time < MEMBERS_WAIT => {
                "this node has started alone, and waits up to 15 minutes for the recordings of the others"
            }
            _ => return Ok(()),
        };
        Err(Unavailable::new(reason))
    }

    /// The meetings that a call names. A `recordID` without its time names all meetings of one `meetingID`.
    async fn candidates(&self, request: &Request) -> Vec<Meeting> {
        let ids: Vec<String> = if request.get("recordID").is_some() {
            request.list("recordID").into_iter().map(String::from).collect()
        } else if request.get("meetingID").is_some() {
            request.list("meetingID").into_iter().map(|id| key(&request.application, id)).collect()
        } else {
            return self.scan(|meeting| meeting.origin.application == request.application).await;
        };

        let table = self.registry.table();
        let ids = std::collections::BTreeSet::from_iter(ids);
        ids.iter().flat_map(|id| table.with_record_id(id)).filter(|it| !it.parts.is_empty()).cloned().collect()
    }

    /// The wanted meetings with a recording. Other calls run meanwhile.
    async fn scan(&self, is_wanted: impl Fn(&Meeting) -> bool) -> Vec<Meeting> {
        let mut found = Vec::new();
        let mut next = Some(String::new());
        while let Some(after) = next.take() {
            for meeting in self.registry.table().after(&after).take(SCAN_ROWS) {
                next = Some(meeting.id.clone());
                found.extend((!meeting.parts.is_empty() && is_wanted(meeting)).then(|| meeting.clone()));
            }
            tokio::task::yield_now().await;
        }

        found
    }

    /// Leaves out the files that an operator or the retention has deleted, and returns whether one remains.
    pub(in crate::bigbluebutton) fn keep_existing(&self, meeting: &mut Meeting) -> bool {
        meeting.parts.retain(|part| !self.rooms.objects().catalog().is_deleted(&part.egress_id));
        !meeting.parts.is_empty()
    }

    /// Deletes the names, metadata and chats of recordings whose files are deleted, and never returns.
    pub(in crate::bigbluebutton) async fn forget_deleted_recordings(self: Arc<Self>) {
        loop {
            tokio::time::sleep(SWEEP_INTERVAL).await;
            let is_gone =
                |it: &Meeting| it.parts.iter().all(|part| self.rooms.objects().catalog().is_deleted(&part.egress_id));
            let mut tombstones = Vec::new();
            for meeting in self.scan(|meeting| is_gone(meeting) && self.coordinates(meeting)).await {
                // A failure is logged, and the next round tries again.
                if self.delete_chats(&meeting, false).await.is_ok() {
                    tombstones.push(tombstone(&meeting));
                }
            }
            if !tombstones.is_empty() {
                self.registry.publish_all(&tombstones).await;
            }
        }
    }

    /// All recordings of `recordID`, or an error.
    fn named(&self, request: &Request) -> Result<Vec<Meeting>, Failure> {
        self.require_current()?;
        let text = request.required("recordID")?;
        let ids = request.list("recordID");
        let find = |id: &str| {
            let is_named = |it: &&Meeting| {
                it.record_id() == id && it.origin.application == request.application && !it.parts.is_empty()
            };
            let meeting = self.registry.table().with_record_id(id).find(is_named).cloned();
            meeting.ok_or_else(|| Failure::new("notFound", format!("there is no recording {id}")))
        };
        if ids.is_empty() { vec![text] } else { ids }.into_iter().map(find).collect()
    }

    pub(super) async fn publish_recordings(&self, request: &Request) -> Result<Xml, Failure> {
        let publishes = request.required("publish").and(request.is_on("publish"))?;
        let change = |it: Meeting| {
            Row::Meeting(Meeting { is_unpublished: (next_version(it.is_unpublished.0), !publishes), ..it }.into())
        };
        let meetings = self.named(request)?;
        self.store(&Vec::from_iter(meetings.iter().cloned().map(change))).await?;

        for meeting in &meetings {
            for part in &meeting.parts {
                let id = &part.egress_id;
                self.audit(request, meeting, if publishes { Change::Published(id) } else { Change::Unpublished(id) });
            }
        }

        Ok(Xml::default().text("published", publishes))
    }

    pub(super) async fn update_recordings(&self, request: &Request) -> Result<Xml, Failure> {
        let changes = request.metadata()?;
        let protects = request.flag("protect")?;

        let mut rows = Vec::new();
        for mut meeting in self.named(request)? {
            for (name, value) in &changes {
                let known = meeting.metadata.entry(name.clone()).or_default();
                *known = (next_version(known.0), Some(value.clone()).filter(|value| !value.is_empty()));
            }
            meeting.check_metadata()?;

            if let Some(protects) = protects {
                meeting.is_protected = Added((next_version(meeting.is_protected.0.0), protects));
            }
            rows.push(Row::Meeting(meeting.into()));
        }

        self.store(&rows).await?;
        Ok(Xml::default().text("updated", true))
    }

    /// The files go first, so that a failed call can be repeated.
    pub(super) async fn delete_recordings(&self, request: &Request) -> Result<Xml, Failure> {
        let meetings = self.named(request)?;
        for meeting in &meetings {
            for part in &meeting.parts {
                match self.rooms.egress().delete_recording(&part.egress_id).await {
                    Ok(()) => self.audit(request, meeting, Change::Deleted(&part.egress_id)),
                    Err(EgressError::Unknown) => {}
                    Err(error) => return Err(Failure::unavailable(error)),
                }
            }
            self.delete_chats(meeting, false).await?;
        }

        self.store(&Vec::from_iter(meetings.iter().map(tombstone))).await?;
        Ok(Xml::default().text("deleted", true))
    }

    /// Answers in JSON, also after a refusal.
    pub(super) async fn recording_text_tracks(&self, request: &Request) -> Result<Value, Failure> {
        self.rooms.objects().complete().await?;
        let response = match self.named(request) {
            Ok(meetings) => {
                let mut tracks = Vec::new();
                for mut meeting in meetings {
                    self.keep_existing(&mut meeting);
                    tracks.extend(self.text_tracks(&meeting, &request.base_url)?);
                }
                json!({ "returncode": "SUCCESS", "tracks": tracks })
            }
            Err(failure) if failure.is_temporary() => return Err(failure),
            Err(failure) => {
                let key = if request.get("recordID").is_some() { "noRecordings" } else { "paramError" };
                json!({ "returncode": "FAILED", "messageKey": key, "message": failure.to_string() })
            }
        };
        Ok(json!({ "response": response }))
    }

    /// Deletes the chats that a meeting's rooms have kept. Only a recording needs one: that of the main room.
    pub(in crate::bigbluebutton) async fn delete_chats(
        &self,
        meeting: &Meeting,
        is_recorded: bool,
    ) -> Result<(), Unavailable> {
        for number in is_recorded.into()..=ROOMS_MAX {
            self.rooms.objects().delete_shared_content(&room_name(&meeting.room(), number)).await?;
        }
        Ok(())
    }

    fn recording(&self, meeting: &Meeting, base_url: &str) -> Result<Xml, Unavailable> {
        let origin = &meeting.origin;
        let format = meeting.parts.first().map(|first| self.format(meeting, first, base_url)).transpose()?;
        let tracks = self.text_tracks(meeting, base_url)?;
        let imported = meeting.imported.0.as_ref();
        let parent_id = imported.map(|it| &it.parent_id).filter(|id| !id.is_empty());
        let metadata =
            meeting.metadata_xml().text("isBreakout", parent_id.is_some()).text("meetingId", &origin.external_id);

        let mut xml = Xml::default()
            .text("recordID", meeting.record_id())
            .text("meetingID", &origin.external_id)
            .text("internalMeetingID", meeting.record_id())
            .text("name", meeting.metadata().get("name").copied().unwrap_or(&origin.name))
            .text("isBreakout", parent_id.is_some())
            .text("published", !meeting.is_unpublished.1)
            .text("protected", meeting.is_protected.0.1)
            .text("state", state(meeting))
            .text("startTime", meeting.start_ms())
            .text("endTime", meeting.ended_ms.unwrap_or_default())
            .text("participants", meeting.participants)
            .text("size", meeting.parts.iter().map(|part| part.bytes).sum::<u64>())
            .child("metadata", metadata.text("meetingName", &origin.name))
            .list("playback", "format", format)
            .list("textTracks", "track", tracks.iter().map(TextTrack::to_xml));

        if let Some(id) = parent_id {
            xml = xml.child("breakout", Xml::default().text("parentId", id));
        }
        if let Some(ids) = imported.map(|it| &it.breakout_ids).filter(|ids| !ids.is_empty()) {
            xml = xml.child("breakoutRooms", ids.iter().fold(Xml::default(), |xml, id| xml.text("breakoutRoom", id)));
        }
        Ok(xml)
    }
}

fn tombstone(meeting: &Meeting) -> Row {
    Row::Meeting(meeting.tombstone(now_ms()).into())
}

fn state(meeting: &Meeting) -> &'static str {
    if meeting.is_unpublished.1 { "unpublished" } else { "published" }
}
