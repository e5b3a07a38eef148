//! Meetings that keep their title, owner and settings after their room has ended. Every node has all of them.

mod calendar_file;
mod co_owner_login;
mod meeting;
mod room_use;
mod schedule;
mod settings;
mod table;

pub use calendar_file::calendar_file;
pub use meeting::{Origin, Share, StoredMeeting};
pub use room_use::{RoomUse, SeenRoom};
pub use schedule::{Schedule, ScheduleFields};
pub use settings::{Change, Settings, TITLE_CHARS_MAX};
pub use table::TooManyMeetings;

use starling_access::{Alias, Relation, User};
use starling_cluster::messaging::ClusterHandle;
use starling_protocol::RoomName;
use starling_runtime::calls::Unavailable;
use starling_runtime::clock;
use starling_runtime::service::Routes;
use starling_storage::Storage;
use starling_tables::{ExportedTable, Registry, next_version};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use table::{StoredMeetingTable, USE_INTERVAL_MS};

/// Meetings of other owners in the lists of a co-owner; beyond them the oldest are left out.
const CO_OWNED_MAX: usize = 1_000;

/// This node's copy of the stored meetings.
#[derive(Debug)]
pub struct StoredMeetings(Arc<Registry<StoredMeetingTable>>);

impl StoredMeetings {
    /// An empty copy, which [`Self::run`] fills.
    pub fn new(cluster: Arc<dyn ClusterHandle>, storage: &Storage) -> Arc<Self> {
        Arc::new(Self(Registry::new(cluster, storage)))
    }

    /// Answers the other nodes.
    pub fn register(&self, routes: &mut Routes) {
        self.0.register(routes);
    }

    /// Exchanges the meetings with the other nodes and the storage, and never returns.
    pub async fn run(self: Arc<Self>) {
        self.0.run().await;
    }

    /// Waits until a meeting that this node lacks does not exist.
    pub async fn complete(&self) -> Result<(), Unavailable> {
        self.0.complete().await
    }

    /// Whether [`Self::complete`] would return at once.
    pub fn is_complete(&self) -> bool {
        self.0.is_complete()
    }

    /// The time since this node's start, as long as its own disk is its only source.
    pub fn time_unconfirmed(&self) -> Option<Duration> {
        self.0.time_unconfirmed()
    }

    /// The meeting of a room.
    pub fn get(&self, room: &RoomName) -> Option<StoredMeeting> {
        self.0.table().get(room).cloned()
    }

    /// The table, for backups.
    pub fn table(&self) -> &dyn ExportedTable {
        &*self.0
    }

    /// The title of a room's meeting, unless that was created after this time.
    pub fn title_at(&self, room: &RoomName, time_ms: i64) -> Option<String> {
        self.0.table().get(room).filter(|meeting| meeting.created_ms() <= time_ms)?.title().map(str::to_owned)
    }

    /// The meetings of which a user is the owner or a co-owner, the newest first.
    pub fn of_user(&self, user: &User) -> Vec<StoredMeeting> {
        let table = self.0.table();
        let named = user.all_aliases().flat_map(|alias| table.of_co_owner(alias));
        let shared = named.filter(|meeting| meeting.owner() != Some(&user.account));
        let shared: BTreeMap<_, _> =
            shared.map(|meeting| ((Reverse(meeting.created_ms()), &meeting.room), meeting)).collect();

        let own = table.of_owner(&user.account);
        let mut meetings: Vec<_> = own.chain(shared.into_values().take(CO_OWNED_MAX)).cloned().collect();
        meetings.sort_by_key(|meeting| Reverse(meeting.created_ms()));
        meetings
    }

    /// Whether a meeting has this co-owner.
    pub fn has_co_owner(&self, alias: Alias) -> bool {
        self.0.table().of_co_owner(alias).next().is_some()
    }

    /// Whether a meeting has this account as its owner or as a co-owner.
    pub fn names(&self, account: &str) -> bool {
        let is_owner = self.0.table().of_owner(account).next().is_some();
        is_owner || self.has_co_owner(Alias::of(account))
    }

    /// Gives the meetings of an account to its successor, and removes the co-owners with these names, on every node.
    pub async fn offboard(&self, account: &str, names: &BTreeSet<String>, successor: Option<&str>) {
        let is_affected = |it: &StoredMeeting| it.is_held_by(account) || !it.co_owners().is_disjoint(names);
        let mut meetings = self.page("", usize::MAX, is_affected);
        for meeting in &mut meetings {
            let now = next_version((0, 0));
            if !meeting.co_owners().is_disjoint(names) {
                let co_owners = Some(meeting.co_owners() - names);
                meeting.apply(&Change { co_owners, ..Change::default() }, now);
            }

            if let Some(successor) = successor
                && meeting.owner() == Some(account)
            {
                meeting.transfer(successor, now);
            }
            meeting.end_rights_of(account, now);
        }

        self.0.publish_all(&meetings).await;
    }

    /// Records that a co-owner gets a token, so that the account's rooms belong to the meeting, and its role ends with its removal.
    pub async fn record_co_owner(&self, room: &RoomName, user: &User) {
        if let Some(mut meeting) = self.get(room)
            && meeting.record_co_owner(user, clock::calendar().unix_ms)
        {
            self.0.publish(meeting).await;
        }
    }

    /// Up to `limit` wanted meetings whose rooms come after this name, in the order of the names.
    pub fn page(&self, after: &str, limit: usize, is_wanted: impl Fn(&StoredMeeting) -> bool) -> Vec<StoredMeeting> {
        self.0.table().after(after).filter(|meeting| is_wanted(meeting)).take(limit).cloned().collect()
    }

    /// Changes a meeting on every node. If the room has none, it gets one with this origin.
    pub async fn change(
        &self,
        room: &RoomName,
        origin: Origin,
        change: &Change,
    ) -> Result<StoredMeeting, TooManyMeetings> {
        let meeting = self.0.table().changed(room, origin, change, next_version((0, 0)))?;
        self.0.publish(meeting.clone()).await;
        Ok(meeting)
    }

    /// Deletes a meeting on every node.
    pub async fn delete(&self, room: &RoomName) {
        let deletion = self.0.table().deletion(room, clock::calendar().unix_ms);
        self.0.publish(deletion).await;
    }

    /// Keeps the meeting of a room from expiring.
    pub async fn record_use(&self, room: &RoomName) {
        let now_ms = clock::calendar().unix_ms;
        if let Some(mut meeting) = self.get(room).filter(|meeting| meeting.used_ms < now_ms - USE_INTERVAL_MS) {
            meeting.used_ms = now_ms;
            self.0.publish(meeting).await;
        }
    }

    /// Records whose a running room is, so that only the meeting's own reports and recordings are found later.
    pub async fn record_room(&self, name: &RoomName, room: &SeenRoom, usage: RoomUse) {
        if let Some(mut meeting) = self.get(name)
            && meeting.record_room(room, usage)
        {
            self.0.publish(meeting).await;
        }
    }

    /// Records that all links up to this time are withdrawn. Unlike the table of withdrawals, the meeting never forgets that.
    pub async fn record_withdrawal(&self, room: &RoomName, until_s: i64) {
        if let Some(mut meeting) = self.get(room) {
            meeting.links_withdrawn_s = until_s;
            self.0.publish(meeting).await;
        }
    }

    /// Shares the page of a past meeting in the name of a user. A page that is shared already keeps its link and its author.
    pub async fn share(&self, room: &RoomName, sid: &str, user: &User, new: Share) -> Result<Share, TooManyMeetings> {
        let Some(mut meeting) = self.get(room) else { return Ok(new) };
        if meeting.relation(user) == Relation::CoOwner {
            meeting.record_co_owner(user, clock::calendar().unix_ms);
        }

        let first = meeting.share(sid).unwrap_or(Share { author: Some(Alias::of(&user.account).into()), ..new });
        let share = Share { is_complete: new.is_complete, ..first };
        if !meeting.set_share(sid, Some(share), next_version((0, 0))) {
            return Err(TooManyMeetings::Shared);
        }
        self.0.publish(meeting).await;
        Ok(share)
    }

    /// Stops sharing the page of a past meeting.
    pub async fn unshare(&self, room: &RoomName, sid: &str) {
        if let Some(mut meeting) = self.get(room) {
            meeting.set_share(sid, None, next_version((0, 0)));
            self.0.publish(meeting).await;
        }
    }

    /// Waits until all changes are in the storage.
    pub async fn store(&self) -> Result<(), Unavailable> {
        let reason = "the change of the meeting is not stored, because the storage fails";
        self.0.store().await.then_some(()).ok_or_else(|| Unavailable::new(reason))
    }
}
