//! The calls about recordings, and the links with which they play.

use crate::bigbluebutton::auditor::Change;
use crate::bigbluebutton::failure::Failure;
use crate::bigbluebutton::meeting::{Meeting, Stage, key};
use crate::bigbluebutton::request::{PARAMETERS_BYTES_MAX, Request, is_same};
use crate::bigbluebutton::service::{BigBlueButton, now_ms};
use crate::bigbluebutton::table::Row;
use crate::bigbluebutton::xml::Xml;
use starling_cluster::Isolation;
use starling_egress::EgressError;
use starling_meeting::application_rooms::id_of_room;
use starling_runtime::calls::Unavailable;
use starling_tables::next_version;
use std::sync::Arc;
use std::time::Duration;

/// Rows that are read while the table is locked.
const SCAN_ROWS: usize = 500;
const SWEEP_INTERVAL: Duration = Duration::from_secs(600);
/// Time after a power cut in which the other nodes return, if they still exist.
const MEMBERS_WAIT: Duration = Duration::from_secs(900);

/// A published recording, for its player.
#[derive(Debug)]
pub struct Playback {
    /// Its name in the application.
    pub title: String,
    /// Paths of the players of all its files.
    pub parts: Vec<String>,
}

impl BigBlueButton {
    pub(super) async fn recordings(&self, request: &Request) -> Result<Xml, Failure> {
        self.rooms.objects().complete().await?;
        self.require_current()?;
        let is_settled = |id: &&str| {
            self.registry.table().get(id).is_some_and(|it| it.stage >= Stage::Closed || !it.parts.is_empty())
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
            items.push(recording(meeting, &request.base_url));
            tokio::task::consume_budget().await;
        }

        let xml = Xml::default().list("recordings", "recording", items);
        let xml = if offset.or(limit).is_some() { xml.text("totalElements", found.len()) } else { xml };
        Ok(if found.is_empty() { xml.message("noRecordings", "there are no such recordings") } else { xml })
    }

    /// Fails on a node that has started alone: it may lack recordings, or have deleted ones.
    fn require_current(&self) -> Result<(), Unavailable> {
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
        ids.iter()
            .flat_map(|id| table.of_key(id).chain(table.get(id)))
            .filter(|it| !it.parts.is_empty())
            .cloned()
            .collect()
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
    fn keep_existing(&self, meeting: &mut Meeting) -> bool {
        meeting.parts.retain(|part| !self.rooms.objects().catalog().is_deleted(&part.egress_id));
        !meeting.parts.is_empty()
    }

    /// Deletes the names and metadata of recordings whose files are deleted, and never returns.
    pub(in crate::bigbluebutton) async fn forget_deleted_recordings(self: Arc<Self>) {
        loop {
            tokio::time::sleep(SWEEP_INTERVAL).await;
            let is_gone =
                |it: &Meeting| it.parts.iter().all(|part| self.rooms.objects().catalog().is_deleted(&part.egress_id));
            let gone = self.scan(|meeting| is_gone(meeting) && self.coordinates(meeting)).await;
            if !gone.is_empty() {
                self.registry.publish_all(&Vec::from_iter(gone.into_iter().map(tombstone))).await;
            }
        }
    }

    /// All recordings of `recordID`, or an error.
    fn named(&self, request: &Request) -> Result<Vec<Meeting>, Failure> {
        self.require_current()?;
        let text = request.required("recordID")?;
        let ids = request.list("recordID");
        let find = |id: &str| {
            let meeting =
                self.get(id).filter(|it| it.origin.application == request.application && !it.parts.is_empty());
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
        let mut rows = Vec::new();
        if request.is_on("protect")? {
            return Err(Failure::new(
                "unsupportedSetting",
                "this server cannot apply protect=true; unpublish the recording instead",
            ));
        }

        for mut meeting in self.named(request)? {
            for (name, value) in &changes {
                let known = meeting.metadata.entry(name.clone()).or_default();
                *known = (next_version(known.0), Some(value.clone()).filter(|value| !value.is_empty()));
            }

            let sizes = meeting
                .metadata
                .iter()
                .map(|(name, (_, value))| name.len() + 6 + value.as_ref().map_or(0, String::len));
            if sizes.sum::<usize>() > PARAMETERS_BYTES_MAX {
                return Err(Failure::invalid(format!(
                    "the metadata of a recording may have {PARAMETERS_BYTES_MAX} bytes"
                )));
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
        }

        self.store(&Vec::from_iter(meetings.into_iter().map(tombstone))).await?;
        Ok(Xml::default().text("deleted", true))
    }

    /// The published recording to which a link to one of its files leads.
    ///
    /// # Errors
    /// [`Unavailable`] until this node has read its tables.
    pub async fn playback(&self, egress_id: &str, link: &str) -> Result<Option<Playback>, Unavailable> {
        tokio::try_join!(self.registry.complete(), self.rooms.objects().complete())?;
        let has_file = |meeting: &&Meeting| meeting.parts.iter().any(|part| part.egress_id == egress_id);
        let room = self.rooms.objects().entry(egress_id).map(|entry| entry.about.room).unwrap_or_default();
        id_of_room(&room).map_or(Ok(()), |_| self.require_current())?;

        let meeting = id_of_room(&room).and_then(|id| self.registry.table().get(id).filter(has_file).cloned());
        let meeting = meeting.filter(|it| !it.is_unpublished.1 && is_same(link, &it.origin.playback_key));
        Ok(meeting.map(|mut meeting| {
            self.keep_existing(&mut meeting);
            let parts = meeting.parts.iter().map(|part| meeting.playback_path(part)).collect();
            Playback { title: meeting.recording_title().into(), parts }
        }))
    }
}

fn tombstone(meeting: Meeting) -> Row {
    Row::Meeting(Meeting { id: meeting.id, stage: Stage::Deleted, used_ms: now_ms(), ..Meeting::default() }.into())
}

fn state(meeting: &Meeting) -> &'static str {
    if meeting.is_unpublished.1 { "unpublished" } else { "published" }
}

fn recording(meeting: &Meeting, base_url: &str) -> Xml {
    let origin = &meeting.origin;
    let bytes = meeting.parts.iter().map(|part| part.bytes).sum::<u64>();
    let format = meeting.parts.first().map(|first| {
        Xml::default()
            .text("type", "presentation")
            .text("url", format!("{base_url}{}", meeting.playback_path(first)))
            .text("length", meeting.parts.iter().map(|part| part.duration_ms).sum::<u64>().div_ceil(60_000))
            .text("size", bytes)
    });

    let metadata = meeting.metadata_xml().text("isBreakout", false).text("meetingId", &origin.external_id);
    Xml::default()
        .text("recordID", &meeting.id)
        .text("meetingID", &origin.external_id)
        .text("internalMeetingID", &meeting.id)
        .text("name", meeting.metadata().get("name").copied().unwrap_or(&origin.name))
        .text("isBreakout", false)
        .text("published", !meeting.is_unpublished.1)
        .text("state", state(meeting))
        .text("startTime", meeting.start_ms())
        .text("endTime", meeting.ended_ms.unwrap_or_default())
        .text("participants", meeting.participants)
        .text("size", bytes)
        .child("metadata", metadata.text("meetingName", &origin.name))
        .list("playback", "format", format)
}
