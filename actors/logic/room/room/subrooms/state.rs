//! A room's role, and the state of that role, which ends with its host.

use crate::subrooms::link::{HEARTBEAT_INTERVAL, Link};
use crate::subrooms::wire::Terms;
use starling_actor_types::blob::Blob;
use starling_cluster_types::member::MemberId;
use starling_media_types::id::TrackKey;
use starling_meeting::Record;
use starling_placement::Epoch;
use starling_protocol::ParticipantIdentity;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// Time for which joins and calls wait for the subrooms of a root that has a new host, and joins for the root of a new subroom.
pub(super) const ATTACH_WAIT: Duration = Duration::from_secs(3);
/// Time for which an empty subroom waits for further joins.
pub(super) const EMPTY_SUBROOM_KEPT: Duration = Duration::from_secs(10);

/// A room as one part of a large one. Only the files of this folder can look inside.
#[derive(Debug, Default)]
pub(crate) struct Part {
    pub(super) role: Role,
    pub(super) sharing: Sharing,
    /// This node, and the room's epoch here.
    pub(super) host: Option<(MemberId, Epoch)>,
}

impl Part {
    /// Whether this part decides for the whole room: on entries, places, microphones, attendance and the meeting.
    pub(crate) fn decides(&self) -> bool {
        !matches!(self.role, Role::Subroom(_))
    }

    pub(crate) fn publisher_moved(&mut self) {
        self.sharing.sources_of = None;
    }

    /// Notes members that the other parts may have to receive again.
    pub(crate) fn touch<'a>(&mut self, sids: impl IntoIterator<Item = &'a String>) {
        if !matches!(self.role, Role::Alone) {
            self.sharing.touched.extend(sids.into_iter().cloned());
        }
    }
}

/// A room becomes a root with its first subroom, and is alone again after its last. A subroom never changes its role.
#[derive(Debug, Default)]
pub(super) enum Role {
    #[default]
    Alone,
    Root(Box<Root>),
    Subroom(Box<Subroom>),
}

impl Role {
    pub(super) fn root(&self) -> Option<&Root> {
        if let Self::Root(root) = self { Some(root) } else { None }
    }

    pub(super) fn root_mut(&mut self) -> Option<&mut Root> {
        if let Self::Root(root) = self { Some(root) } else { None }
    }

    pub(super) fn subroom(&self) -> Option<&Subroom> {
        if let Self::Subroom(subroom) = self { Some(subroom) } else { None }
    }

    pub(super) fn subroom_mut(&mut self) -> Option<&mut Subroom> {
        if let Self::Subroom(subroom) = self { Some(subroom) } else { None }
    }

    /// The state of a root and that of a subroom, of which at most one exists.
    pub(super) fn either(&mut self) -> (Option<&mut Root>, Option<&mut Subroom>) {
        match self {
            Self::Alone => (None, None),
            Self::Root(root) => (Some(root), None),
            Self::Subroom(subroom) => (None, Some(subroom)),
        }
    }
}

/// State that roots and subrooms have alike.
#[derive(Debug, Default)]
pub(super) struct Sharing {
    /// The encoded `Item::Member` that the other side has, by sid.
    pub records: BTreeMap<String, Blob>,
    /// Members that may have changed since.
    pub touched: BTreeSet<String>,
    /// The node of each track, as the media plane has it.
    pub sources: BTreeMap<TrackKey, MemberId>,
    /// `Members::track_changes` at that time; `None` if a publisher has changed its node since.
    pub sources_of: Option<u64>,
    /// Sids of sessions whose first webhook event has to follow those of the other parts.
    pub returned: BTreeSet<String>,
}

/// A room with subrooms.
#[derive(Debug)]
pub(super) struct Root {
    /// By id.
    pub subrooms: BTreeMap<String, Branch>,
    /// Tickets whose participants no subroom has reported yet, by identity.
    pub admissions: BTreeMap<ParticipantIdentity, Admission>,
    /// Until then, requests wait for the subrooms that have not attached at this host.
    pub awaits_until: Option<Instant>,
    /// Whether the subrooms were told that the root is at this host.
    pub is_announced: bool,
    /// The last new subroom has found no node.
    pub no_growth_until: Option<Instant>,
    /// The terms and rules that the subrooms have, the latter with the meeting's version of them.
    pub terms: Option<Terms>,
    pub rules: (Option<u64>, BTreeMap<String, Record>),
    /// Speakers by the id of their subroom, and the earliest time at which they are merged again.
    pub levels: BTreeMap<String, Vec<(TrackKey, f32)>>,
    pub merge_from: Instant,
    pub has_new_levels: bool,
    /// The earliest time of the next changes for the subrooms.
    pub flush_from: Instant,
    pub tick_at: Instant,
}

impl Root {
    /// A root at a new host, with the ids of the subrooms in its document.
    pub(super) fn new<'a>(ids: impl Iterator<Item = &'a String>, now: Instant) -> Self {
        let subrooms: BTreeMap<_, _> = ids.map(|id| (id.clone(), Branch::new(false, now))).collect();
        Self {
            awaits_until: (!subrooms.is_empty()).then_some(now + ATTACH_WAIT),
            is_announced: subrooms.is_empty(),
            subrooms,
            admissions: BTreeMap::new(),
            no_growth_until: None,
            terms: None,
            rules: (None, BTreeMap::new()),
            levels: BTreeMap::new(),
            merge_from: now,
            has_new_levels: false,
            flush_from: now,
            tick_at: now + HEARTBEAT_INTERVAL,
        }
    }

    /// Whether the participants of a subroom may be missing.
    pub(super) fn lacks_members(&self) -> bool {
        self.subrooms.values().any(|branch| !branch.is_known)
    }

    pub(super) fn link(&mut self, id: &str) -> Option<&mut Link> {
        self.subrooms.get_mut(id)?.link.as_mut()
    }

    /// The links that carry changes, by the subroom's id.
    pub(super) fn attached(&mut self) -> impl Iterator<Item = (&String, &mut Link)> {
        let links = self.subrooms.iter_mut().filter_map(|(id, branch)| Some((id, branch.link.as_mut()?)));
        links.filter(|(_, link)| link.is_complete())
    }

    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        let links = || self.subrooms.values().filter_map(|branch| branch.link.as_ref());
        let own = [
            Some(self.tick_at),
            self.awaits_until,
            self.has_new_levels.then_some(self.merge_from),
            links().any(Link::has_items).then_some(self.flush_from),
        ];
        own.into_iter().flatten().chain(links().filter_map(Link::poll_timeout)).min()
    }
}

/// A subroom as its root sees it.
#[derive(Debug)]
pub(super) struct Branch {
    pub link: Option<Link>,
    /// Epoch of the host that attached last; `None` if none has attached here.
    pub epoch: Option<Epoch>,
    /// Time since which it has no link.
    pub detached_at: Instant,
    /// Whether the root has had all of its participants at this host.
    pub is_known: bool,
    /// Whether an earlier subroom of this name was lost with its participants, and so has not reported their departure.
    pub was_lost: bool,
    /// Its node had no place for a join.
    pub full_until: Option<Instant>,
}

impl Branch {
    pub(super) fn new(is_known: bool, now: Instant) -> Self {
        Self { link: None, epoch: None, detached_at: now, is_known, was_lost: false, full_until: None }
    }

    /// Whether it is attached, or new.
    pub(super) fn takes_joins(&self, now: Instant) -> bool {
        let is_new = self.is_known && self.epoch.is_none();
        (self.link.is_some() || is_new) && self.full_until.is_none_or(|until| until <= now)
    }
}

/// A participant on the way to a subroom.
#[derive(Debug)]
pub(super) struct Admission {
    pub subroom: String,
    /// Whether the participant adds to those with one of the room's places.
    pub takes_place: bool,
    pub until: Instant,
}

/// A subroom.
#[derive(Debug)]
pub(super) struct Subroom {
    pub id: String,
    pub link: Option<Link>,
    /// Time at which the root is located next, with the node that it may have been lost with.
    pub locate: Option<(Instant, Option<MemberId>)>,
    /// Attempts to attach that have failed in a row.
    pub failures: u32,
    /// Until then, joins wait for the first attachment.
    pub awaits_until: Option<Instant>,
    pub terms: Terms,
    /// Whether it has had a webhook event at this host.
    pub has_reported: bool,
    pub tick_at: Instant,
}

impl Subroom {
    pub(super) fn new(id: String, now: Instant) -> Self {
        let locate = Some((now, None));
        let awaits_until = Some(now + ATTACH_WAIT);
        Self {
            id,
            link: None,
            locate,
            failures: 0,
            awaits_until,
            terms: Terms::default(),
            has_reported: false,
            tick_at: now,
        }
    }

    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        let of_link = self.link.iter().flat_map(|link| [Some(self.tick_at), link.poll_timeout()]);
        of_link.chain([self.locate.as_ref().map(|(at, _)| *at), self.awaits_until]).flatten().min()
    }
}
