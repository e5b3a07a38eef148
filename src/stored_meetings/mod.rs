//! Meetings that keep their title, owner and settings after their room has ended. Every node has all of them.

mod calendar_file;
mod meeting;
mod schedule;
mod settings;
mod table;

pub(crate) use calendar_file::calendar_file;
pub(crate) use meeting::{Origin, Share, StoredMeeting};
pub(crate) use schedule::{Schedule, ScheduleFields};
pub(crate) use settings::{Change, Settings, TITLE_CHARS_MAX};
pub(crate) use table::TooManyMeetings;

use starling_cluster::messaging::{ClusterHandle, MessageHandler};
use starling_registry::{Calls, ExportedTable, Registry, Table, next_version};
use starling_runtime::calls::Unavailable;
use starling_runtime::clock;
use starling_storage::Storage;
use std::sync::Arc;
use table::{MeetingTable, USE_INTERVAL_MS};

/// Takes the calls about stored meetings out of the messages of other nodes.
pub(crate) fn divert_calls(rest: Arc<dyn MessageHandler>) -> (Arc<dyn MessageHandler>, Calls) {
    starling_registry::divert_calls(MeetingTable::TOPIC, rest)
}

/// This node's copy of the stored meetings.
#[derive(Debug)]
pub(crate) struct StoredMeetings(Registry<MeetingTable>);

impl StoredMeetings {
    pub(crate) fn new(cluster: Arc<dyn ClusterHandle>, storage: &Storage) -> Arc<Self> {
        Arc::new(Self(Registry::new(cluster, storage)))
    }

    /// Exchanges the meetings with the other nodes and the storage, and never returns.
    pub(crate) async fn run(self: Arc<Self>, mut calls: Calls) {
        let serve = async {
            while let Some(call) = calls.recv().await {
                self.0.serve(call);
            }
        };
        tokio::join!(serve, self.0.run());
    }

    /// Waits until a meeting that this node lacks does not exist.
    pub(crate) async fn complete(&self) -> Result<(), Unavailable> {
        self.0.complete().await
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.0.is_complete()
    }

    pub(crate) fn get(&self, room: &str) -> Option<StoredMeeting> {
        self.0.table().get(room).cloned()
    }

    /// The table, for backups.
    pub(crate) fn table(&self) -> &dyn ExportedTable {
        &self.0
    }

    /// The title of a room's meeting, unless that was created after this time.
    pub(crate) fn title_at(&self, room: &str, time_ms: i64) -> Option<String> {
        self.0.table().get(room).filter(|meeting| meeting.created_ms() <= time_ms)?.title().map(str::to_owned)
    }

    /// The meetings of a user, the newest first.
    pub(crate) fn of_owner(&self, owner: &str) -> Vec<StoredMeeting> {
        let mut own: Vec<_> = self.0.table().of_owner(owner).cloned().collect();
        own.sort_by_key(|meeting| std::cmp::Reverse(meeting.created_ms()));
        own
    }

    /// Up to `limit` wanted meetings whose rooms come after this name, in the order of the names.
    pub(crate) fn page(
        &self,
        after: &str,
        limit: usize,
        is_wanted: impl Fn(&StoredMeeting) -> bool,
    ) -> Vec<StoredMeeting> {
        self.0.table().after(after).filter(|meeting| is_wanted(meeting)).take(limit).cloned().collect()
    }

    /// Changes a meeting on every node. If the room has none, it gets one with this origin.
    pub(crate) async fn change(
        &self,
        room: &str,
        origin: Origin,
        change: &Change,
    ) -> Result<StoredMeeting, TooManyMeetings> {
        let meeting = self.0.table().changed(room, origin, change, next_version((0, 0)))?;
        self.0.publish(meeting.clone()).await;
        Ok(meeting)
    }

    /// Deletes a meeting on every node.
    pub(crate) async fn delete(&self, room: &str) {
        let deletion = self.0.table().deletion(room, clock::calendar().unix_ms);
        self.0.publish(deletion).await;
    }

    /// Keeps the meeting of a room from expiring.
    pub(crate) async fn record_use(&self, room: &str) {
        let now_ms = clock::calendar().unix_ms;
        if let Some(mut meeting) = self.get(room).filter(|meeting| meeting.used_ms < now_ms - USE_INTERVAL_MS) {
            meeting.used_ms = now_ms;
            self.0.publish(meeting).await;
        }
    }

    /// Records that a meeting takes place in the room with this sid, so that the room's report can be found later.
    pub(crate) async fn record_room(&self, room: &str, sid: String, created_s: i64, breakout: usize) {
        if let Some(mut meeting) = self.get(room).filter(|meeting| !meeting.rooms.contains_key(&sid)) {
            meeting.rooms.insert(sid, (created_s, breakout));
            self.0.publish(meeting).await;
        }
    }

    /// Records that all links up to this time are withdrawn. Unlike the table of withdrawals, the meeting never forgets that.
    pub(crate) async fn record_withdrawal(&self, room: &str, until_s: i64) {
        if let Some(mut meeting) = self.get(room) {
            meeting.links_withdrawn_s = until_s;
            self.0.publish(meeting).await;
        }
    }

    /// Shares the page of a past meeting, or with `None` stops that.
    pub(crate) async fn set_share(&self, room: &str, sid: &str, share: Option<Share>) -> Result<(), TooManyMeetings> {
        let Some(mut meeting) = self.get(room) else { return Ok(()) };
        if !meeting.set_share(sid, share, next_version((0, 0))) {
            return Err(TooManyMeetings::Shared);
        }
        self.0.publish(meeting).await;
        Ok(())
    }

    /// Waits until all changes are in the storage.
    pub(crate) async fn store(&self) -> Result<(), Unavailable> {
        let reason = "the change of the meeting is not stored, because the storage fails";
        self.0.store().await.then_some(()).ok_or_else(|| Unavailable::new(reason))
    }
}
