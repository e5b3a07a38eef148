//! Follows the meetings for which this node is responsible through their stages. Each step can be repeated by another node.

use super::callbacks;
use super::events::{Event, Visits};
use super::lifetime::{Lifetime, Presence};
use super::meeting::{Content, Meeting, Part, Stage};
use super::room::is_moderator;
use super::service::{BigBlueButton, now_ms};
use super::table::{Hook, Row};
use futures_util::future::try_join_all;
use serde::Deserialize;
use serde_json::{Value, json};
use starling_egress::EgressFilter;
use starling_jobs::policy::MEETINGS;
use starling_jobs::{Effect, Job, Jobs, Owner};
use starling_meeting::breakouts::{ROOMS_MAX, room_name};
use starling_meeting::method::{AttendanceMethod, SlidesMethod};
use starling_node::RoomCall;
use starling_objects::{Kind, Report};
use starling_protocol::keys::Secret;
use starling_protocol::livekit::{self as lk, EgressStatus};
use starling_runtime::calls::Unavailable;
use starling_tables::next_version;
use starling_webhooks::Callback;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::sleep;

const ASSIGN_INTERVAL: Duration = Duration::from_secs(1);
/// Rounds between two assignments of the meetings that have long ended. A school has tens of thousands of them.
const DORMANT_ROUNDS: u8 = 60;
/// Shortest and longest pause between two steps. It grows with the time since a meeting's end.
const STEP_PAUSE_MS: (i64, i64) = (2_000, 30_000);
/// Time after the end in which joins that were under way arrive, and rooms write their reports.
const SETTLE_MS: i64 = 1_500;
/// Time after which a missing report no longer comes, even from a node that has lost power.
const REPORT_WAIT_MS: i64 = 6 * 60_000;
/// Time in which an operator can retry a failed recording, or configure a missing secret.
const REPAIR_WAIT_MS: i64 = 7 * 24 * 3_600_000;

#[derive(Deserialize)]
struct RoomAttendance {
    report: Report,
    present: BTreeSet<String>,
}

/// The work on one meeting.
struct Coordinator {
    service: Arc<BigBlueButton>,
    lifetime: Lifetime,
    visits: Visits,
    is_creation_sent: bool,
    /// Whether the room was being recorded; `None` after taking over a running meeting.
    is_recorded: Option<bool>,
    downloads: JoinSet<()>,
    /// Ids of the documents that are being fetched, each with the sid of the last room that has received it.
    documents: BTreeMap<String, String>,
}

impl BigBlueButton {
    /// Runs a task for each meeting of this node, and never returns.
    pub(super) async fn coordinate_all(self: Arc<Self>) {
        let mut jobs = Jobs::new(MEETINGS);
        let mut tasks = JoinSet::new();
        let mut running = BTreeMap::<String, AbortHandle>::new();
        for round in (0..DORMANT_ROUNDS).cycle() {
            sleep(ASSIGN_INTERVAL).await;
            while tasks.try_join_next().is_some() {}
            running.retain(|_, task| !task.is_finished());
            if !self.registry.is_complete() {
                continue;
            }

            let recent_ms = now_ms() - REPORT_WAIT_MS;
            let is_due = |it: &&Meeting| round == 0 || it.ended_ms.is_none_or(|ended_ms| ended_ms > recent_ms);
            let due: Vec<(String, String)> = {
                let table = self.registry.table();
                let waiting = table.unfinished().filter(is_due).filter(|it| !running.contains_key(&it.id));
                waiting.map(|it| (it.id.clone(), it.key().to_owned())).collect()
            };

            // The meetings of one course have one coordinator. Each task ends by itself when it is replaced.
            let listed = due.iter().map(|(_, key)| Job::new(key, Owner::FirstInRank));
            let effects = jobs.update(&self.rooms.node().reach.get(), listed);
            let own: BTreeSet<String> = effects.into_iter().filter_map(Effect::started).collect();
            for (id, _) in due.into_iter().filter(|(_, key)| own.contains(key)) {
                running.insert(id.clone(), tasks.spawn(Arc::clone(&self).coordinate(id)));
            }
        }
    }

    async fn coordinate(self: Arc<Self>, id: String) {
        let is_new = self
            .get(&id)
            .is_some_and(|meeting| meeting.start_ms() > now_ms() - STEP_PAUSE_MS.0 || meeting.started_ms.is_none());
        let mut coordinator = Coordinator {
            service: Arc::clone(&self),
            lifetime: Lifetime::new(now_ms()),
            visits: Visits::default(),
            is_creation_sent: false,
            is_recorded: is_new.then_some(false),
            downloads: JoinSet::new(),
            documents: BTreeMap::new(),
        };

        let mut has_warned = false;
        while let Some(meeting) = self.get(&id).filter(|it| it.stage < Stage::Closed && self.coordinates(it)) {
            let stage = meeting.stage;
            let age_ms = meeting.ended_ms.map_or(0, |ended_ms| now_ms() - ended_ms);
            let result = coordinator.step(meeting, age_ms).await;
            if let Some(error) = result.as_ref().err()
                && !has_warned
            {
                tracing::warn!(meeting = id, ?stage, %error, "a step of a meeting failed and will be repeated");
            }

            has_warned = result.is_err();
            if self.get(&id).is_some_and(|meeting| meeting.stage == stage) {
                sleep(Duration::from_millis((age_ms / 10).clamp(STEP_PAUSE_MS.0, STEP_PAUSE_MS.1).unsigned_abs()))
                    .await;
            }
        }
    }

    /// The egresses of a meeting that write a file of the whole room, the oldest first.
    async fn egresses(&self, meeting: &Meeting) -> Result<Vec<lk::EgressInfo>, Unavailable> {
        if meeting.started_ms.is_none() || !meeting.settings().may_record {
            return Ok(Vec::new());
        }
        let all =
            self.rooms.egress().recordings(&EgressFilter { room: meeting.room(), ..EgressFilter::default() }).await?;
        let is_of_room = |it: &lk::EgressInfo| matches!(it.request, Some(lk::egress_info::Request::RoomComposite(_)));
        Ok(all.into_iter().rev().filter(|it| is_of_room(it) && !it.file_results.is_empty()).collect())
    }

    /// The reports of the main room and the breakout rooms.
    async fn reports(&self, meeting: &Meeting) -> Result<Vec<Report>, Unavailable> {
        let objects = self.rooms.objects();
        let mut sids = Vec::new();
        objects.complete().await?;

        for room in (0..=ROOMS_MAX).map(|number| room_name(&meeting.room(), number)) {
            sids.extend(
                objects.catalog().of_room(&room).filter(|it| it.kind() == Kind::Report).map(|it| it.id.clone()),
            );
        }

        let mut reports: Vec<Report> =
            try_join_all(sids.iter().map(|sid| objects.report(sid))).await?.into_iter().flatten().collect();
        reports.sort_by_key(|report| report.started_ms);
        Ok(reports)
    }

    fn hooks(&self, meeting: &Meeting) -> Vec<Hook> {
        self.registry.table().hooks_of(&meeting.origin.application, &meeting.origin.external_id)
    }

    /// Queues events for the meeting's hooks, and callbacks.
    async fn notify(
        &self,
        meeting: &Meeting,
        events: &[Event],
        callbacks: impl FnOnce(&Secret) -> Vec<Callback>,
    ) -> Result<(), Unavailable> {
        let Some(secret) = self.options.secrets.secret(&meeting.origin.application) else {
            let reason = format!("integrations.bigbluebutton of this node lacks {}", meeting.origin.application);
            let is_over = meeting.ended_ms.is_some_and(|ended_ms| ended_ms < now_ms() - REPAIR_WAIT_MS);
            return is_over.then_some(()).ok_or_else(|| Unavailable::new(reason));
        };

        let hooks = self.hooks(meeting);
        let mut all = callbacks(secret);
        for event in events {
            all.extend(hooks.iter().filter_map(|hook| event.for_hook(meeting, hook, secret)));
        }
        self.rooms.webhooks().send_callbacks(all).await;

        Ok(())
    }
}

impl Coordinator {
    /// `age_ms` is the time since the end.
    async fn step(&mut self, meeting: Meeting, age_ms: i64) -> Result<(), Unavailable> {
        if !self.is_creation_sent && meeting.stage <= Stage::Ended {
            self.is_creation_sent =
                self.service.notify(&meeting, &[Event::created(&meeting)], |_| Vec::new()).await.is_ok();
        }

        match meeting.stage {
            Stage::Open => self.watch(meeting).await,
            Stage::Ended => self.announce_end(meeting, age_ms).await,
            Stage::Announced => self.report(meeting, age_ms).await,
            _ => self.publish_recording(meeting, age_ms).await,
        }
    }

    async fn watch(&mut self, meeting: Meeting) -> Result<(), Unavailable> {
        for id in meeting.documents.keys() {
            if !self.documents.contains_key(id) {
                self.documents.insert(id.clone(), String::new());
                let service = Arc::clone(&self.service);
                let meeting = meeting.id.clone();
                let id = id.clone();
                self.downloads.spawn(async move {
                    service.fetch_document(&meeting, id.clone()).await;
                    service.convert_document(&meeting, &id).await;
                });
            }
        }

        let observed = self.observe(&meeting).await;
        let presence = observed.as_ref().map_or(Presence::Unknown, |(presence, _)| *presence);
        if let Some(reason) = self.lifetime.observe(&meeting, presence, now_ms()) {
            self.service.mark_ended(meeting, reason).await;
        } else if let (_, Some(room)) = observed? {
            let added = self.add_slides(&meeting, &room).await;
            self.send_events(&meeting, &room).await.and(added)?;
        }

        Ok(())
    }

    async fn observe(&self, meeting: &Meeting) -> Result<(Presence, Option<lk::Room>), Unavailable> {
        let room: Option<lk::Room> = match meeting.started_ms {
            Some(_) => self.service.rooms.call(&meeting.room(), RoomCall::Room).await?.message(),
            None => None,
        };
        let presence = match &room {
            None if self.service.may_be_cut_off() => Presence::Unknown,
            None => Presence::Nobody,
            Some(room) if room.num_participants > 0 && meeting.settings().unmoderated_minutes.is_none() => {
                Presence::Moderated
            }
            Some(_) => match &*self.service.attendees(meeting).await? {
                [] => Presence::Nobody,
                people if people.iter().any(is_moderator) => Presence::Moderated,
                _ => Presence::OnlyViewers,
            },
        };
        Ok((presence, room))
    }

    async fn add_slides(&mut self, meeting: &Meeting, room: &lk::Room) -> Result<(), Unavailable> {
        for (id, document) in &meeting.documents {
            let Some(content) = meeting.slides_of(id) else { continue };
            let deck = match content {
                _ if self.documents.get(id) == Some(&room.sid) => continue,
                Content::Url(_) => continue,
                Content::Problem(problem) => json!({ "id": id, "name": document.name, "problem": problem }),
                Content::File(file) => json!({ "id": file, "name": document.name, "starts": document.is_current }),
            };
            if self.service.ask_room::<Value>(meeting, SlidesMethod::Add.into(), &deck).await?.is_some() {
                self.documents.insert(id.clone(), room.sid.clone());
            }
        }

        Ok(())
    }

    async fn send_events(&mut self, meeting: &Meeting, room: &lk::Room) -> Result<(), Unavailable> {
        if !self.service.hooks(meeting).is_empty() {
            let attendance: Option<RoomAttendance> =
                self.service.ask_room(meeting, AttendanceMethod::Recorded.into(), &json!({})).await?;
            let mut events = attendance.map(|it| self.visits.update(&it.report, &it.present)).unwrap_or_default();
            events.extend(
                (self.is_recorded == Some(!room.active_recording))
                    .then(|| Event::recording(room.active_recording, now_ms())),
            );
            self.service.notify(meeting, &events, |_| Vec::new()).await?;
        }

        self.is_recorded = Some(room.active_recording);
        Ok(())
    }

    /// The remaining joins and leaves of the main room.
    fn last_visits(&mut self, meeting: &Meeting, reports: &[Report]) -> Vec<Event> {
        let of_main_room = reports.iter().filter(|report| report.room == meeting.room());
        of_main_room.flat_map(|report| self.visits.update(report, &BTreeSet::new())).collect()
    }

    async fn announce_end(&mut self, meeting: Meeting, age_ms: i64) -> Result<(), Unavailable> {
        let was_running = self.service.rooms.call(&meeting.room(), RoomCall::Close).await?.is_done();
        if was_running || age_ms < SETTLE_MS && meeting.started_ms.is_some() {
            return Ok(());
        }

        let is_recorded = !self.service.egresses(&meeting).await?.is_empty();
        // The next step waits for reports that cannot be read now.
        let reports = self.service.reports(&meeting).await.unwrap_or_default();
        let mut events = self.last_visits(&meeting, &reports);
        if self.is_recorded == Some(true) {
            events.extend(meeting.ended_ms.map(|at| Event::recording(false, at)));
        }

        events.push(Event::ended(&meeting));
        self.service.notify(&meeting, &events, |_| callbacks::ended(&meeting, is_recorded)).await?;
        let used = self.service.hooks(&meeting).into_iter().filter(|hook| !hook.external_id.is_empty());
        for hook in used {
            self.service.registry.publish(Row::Hook(Hook { version: next_version(hook.version), ..hook }.into())).await;
        }

        self.service.save(Meeting { stage: Stage::Announced, ..meeting }).await;
        Ok(())
    }

    async fn report(&mut self, meeting: Meeting, age_ms: i64) -> Result<(), Unavailable> {
        let reports = self.service.reports(&meeting).await;
        if age_ms < REPORT_WAIT_MS
            && meeting.started_ms.is_some()
            && reports.clone()?.iter().all(|it| it.room != meeting.room())
        {
            return Ok(());
        }

        // A lost report must not keep the recording back.
        let reports = reports
            .inspect_err(|error| tracing::error!(meeting = meeting.id, %error, "attendance not sent"))
            .unwrap_or_default();
        if !reports.is_empty() {
            let events = self.last_visits(&meeting, &reports);
            self.service
                .notify(&meeting, &events, |secret| callbacks::analytics(&meeting, &reports, secret, now_ms()))
                .await?;
        }

        if meeting.settings().may_record {
            let is_recorded = !self.service.egresses(&meeting).await?.is_empty();
            self.service.delete_chats(&meeting, is_recorded).await?;
        }

        self.service
            .save(Meeting { stage: Stage::Reported, participants: callbacks::people(&reports).len(), ..meeting })
            .await;
        Ok(())
    }

    async fn publish_recording(&self, mut meeting: Meeting, age_ms: i64) -> Result<(), Unavailable> {
        if meeting.parts.is_empty() {
            let egresses = self.service.egresses(&meeting).await?;
            meeting.parts = egresses.iter().filter_map(part).collect();

            // A recording that has failed may be retried, and an unknown one may be on a node that is away.
            let may_follow = meeting.started_ms.is_some() && meeting.settings().may_record && meeting.parts.is_empty();
            // Links play only files that the catalog has.
            let is_running = egresses.iter().any(|it| it.status() < EgressStatus::EgressComplete)
                || meeting.parts.iter().any(|part| self.service.rooms.objects().entry(&part.egress_id).is_none());
            if may_follow && !is_running && age_ms < REPAIR_WAIT_MS {
                self.await_catalog(&meeting).await;
                return Ok(());
            } else if is_running && age_ms < REPAIR_WAIT_MS {
                return Ok(());
            } else if meeting.parts.is_empty() {
                self.service.save(Meeting { stage: Stage::Deleted, used_ms: now_ms(), ..meeting }).await;
                return Ok(());
            }

            // Greenlight asks for the recording before it answers the callback.
            meeting.is_protected = meeting.is_protected.max(self.service.first_protection());
            self.service.save(meeting.clone()).await;
        }

        let published = [Event::published(&meeting, now_ms())];
        self.service.notify(&meeting, &published, |secret| callbacks::recording_ready(&meeting, secret)).await?;
        self.service.save(Meeting { stage: Stage::Closed, ..meeting }).await;
        Ok(())
    }

    /// Waits for a finished recording without asking other nodes: most meetings that may be recorded are not.
    async fn await_catalog(&self, meeting: &Meeting) {
        let room = meeting.room();
        let until_ms = meeting.ended_ms.unwrap_or_default() + REPAIR_WAIT_MS;
        let has_file = || {
            self.service
                .rooms
                .objects()
                .catalog()
                .of_room(&room)
                .any(|it| it.egress().as_ref().and_then(part).is_some())
        };

        while !has_file() && now_ms() < until_ms && self.service.coordinates(meeting) {
            sleep(Duration::from_millis(STEP_PAUSE_MS.1.unsigned_abs())).await;
        }
    }
}

/// The file of a finished recording.
fn part(info: &lk::EgressInfo) -> Option<Part> {
    let is_finished = matches!(info.status(), EgressStatus::EgressComplete | EgressStatus::EgressLimitReached);
    let file = info.file_results.first().filter(|file| is_finished && file.size > 0)?;
    Some(Part {
        egress_id: info.egress_id.clone(),
        duration_ms: file.duration.unsigned_abs() / 1_000_000,
        bytes: file.size.unsigned_abs(),
    })
}
