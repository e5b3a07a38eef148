//! Decisions about the copies of an object, without I/O.

use crate::entry::{BUCKET, CopyState, Entry};
use crate::keys::Kind;
use starling_cluster::View;
use starling_cluster::member::{LinkState, Member, MemberId, MemberState, Role};
use starling_placement::ranked;
use starling_runtime::zones::Spread;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Copies of each object without a bucket.
pub(crate) const COPIES: usize = 2;
/// Time for which the recordings of an absent node still count, so that a reboot does not copy them all.
const REBOOT_TIME: Duration = Duration::from_secs(300);

/// Length and checksum of a file.
pub(crate) type Measured = (u64, u32);

/// The state of this node's file for an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Absent,
    /// The file has the entry's content, with this checksum.
    Good(u32),
    /// The file is an undamaged version of a report, and has to be merged with the entry's.
    OtherVersion,
    Damaged,
}

pub(crate) fn judge(entry: &Entry, me: &str, found: Option<Measured>) -> Verdict {
    let (Some(content), Some((bytes, checksum))) = (entry.content, found) else { return Verdict::Absent };
    if bytes == content.bytes && content.checksum.is_none_or(|wanted| wanted == checksum) {
        return if content.erasures < entry.erased.len() { Verdict::OtherVersion } else { Verdict::Good(checksum) };
    }

    let is_as_written = match entry.state_at(me) {
        Some(CopyState::Held(claimed)) => claimed == checksum,
        // An older version of the software has written it.
        None | Some(CopyState::Accepted) => true,
        Some(CopyState::Missing | CopyState::Expired) => false,
    };
    if entry.kind().is_report() && is_as_written { Verdict::OtherVersion } else { Verdict::Damaged }
}

/// The way in which an object lacks copies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Shortage {
    /// No running node and no bucket has it.
    NoCopy,
    /// The object is on one node only, in one of several zones only, or not in the bucket yet.
    OneCopy,
}

/// The work that an entry needs from this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Work {
    /// Give another node a copy.
    Copy,
    /// Delete the object.
    Delete(Reason),
}

/// The cause of a deletion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reason {
    Request,
    Retention,
    /// Its holders have given it up because of `recording.max_disk_mb`.
    DiskLimit,
    /// A later version of a transcript is stored.
    Replaced,
}

impl Reason {
    pub(crate) const ALL: [Self; 4] = [Self::Request, Self::Retention, Self::DiskLimit, Self::Replaced];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Request => "request",
            Self::Retention => "retention",
            Self::DiskLimit => "disk_limit",
            Self::Replaced => "replaced",
        }
    }

    pub(crate) fn is_restorable(self) -> bool {
        matches!(self, Self::Retention | Self::DiskLimit)
    }
}

/// The nodes of the cluster, as holders of copies.
#[derive(Clone, Debug)]
pub(crate) struct Nodes {
    pub view: Arc<View>,
    has_bucket: bool,
    living: BTreeSet<String>,
    /// The zone of each node that has one.
    zones: BTreeMap<String, String>,
    /// When each node was last alive, for [`REBOOT_TIME`].
    seen: BTreeMap<String, Instant>,
    started: Instant,
    now: Instant,
}

impl Nodes {
    pub(crate) fn new(view: Arc<View>, has_bucket: bool, now: Instant) -> Self {
        Self {
            view,
            has_bucket,
            living: BTreeSet::new(),
            zones: BTreeMap::new(),
            seen: BTreeMap::new(),
            started: now,
            now,
        }
    }

    pub(crate) fn update(&mut self, view: Arc<View>, now: Instant) {
        self.living = view.living().map(|member| member.id.node_id.to_string()).collect();
        let zoned = view.members.values().filter(|member| !member.zone().is_empty());
        self.zones = zoned.map(|member| (member.id.node_id.to_string(), member.zone().to_owned())).collect();

        self.seen.extend(self.living.iter().map(|node| (node.clone(), now)));
        self.seen.retain(|_, at| now < *at + REBOOT_TIME);
        self.view = view;
        self.now = now;
    }

    pub(crate) fn is_living(&self, holder: &str) -> bool {
        self.living.contains(holder)
    }

    pub(crate) fn has_zones(&self) -> bool {
        !self.zones.is_empty()
    }

    /// The other nodes that may take a copy, the best first. A node that had one comes first, so that a damaged file is replaced.
    pub(crate) fn targets(&self, entry: &Entry) -> Vec<MemberId> {
        let mut targets = self.ranked(entry);
        targets.retain(|node| *node != self.view.me && !has_given_up(entry, node));
        targets.sort_by_key(|node| entry.state_at(node.node_id.as_str()).is_none());
        targets
    }

    /// The nodes for the further copy that an object needs, those in another zone first. Once it has enough copies, only those remain.
    pub(crate) fn repair_targets(&self, entry: &Entry) -> Vec<MemberId> {
        if self.work(entry, false) != Some(Work::Copy) {
            return Vec::new();
        }

        let mut targets = self.targets(entry);
        targets.retain(|node| !entry.is_held_by(node.node_id.as_str()));

        let spread = self.spread(self.counted_holders(entry));
        if self.counted_holders(entry).count() >= COPIES {
            targets.retain(|node| spread.is_widened_by(self.view.zone_of(node)));
        }
        spread.prefer_widening(&self.view, &mut targets);
        targets
    }

    /// The nodes for a further copy when this node leaves, and `keeper` has confirmed one: those outside the keeper's zone.
    pub(crate) fn targets_beside(&self, entry: &Entry, keeper: &MemberId) -> Vec<MemberId> {
        let spread = Spread::on(&self.view, [keeper]);
        let mut targets = self.targets(entry);
        targets.retain(|node| spread.is_widened_by(self.view.zone_of(node)));
        targets
    }

    /// Whether the loss of one zone would destroy the object, although a node in another one could take a copy.
    pub(crate) fn lacks_zone(&self, entry: &Entry) -> bool {
        !self.has_bucket && self.can_widen(entry, self.spread(self.counted_holders(entry)))
    }

    /// Whether another version of a report has replaced this node's, whose additions may then be on this disk only.
    pub(crate) fn has_unmerged_version(&self, entry: &Entry) -> bool {
        let me = self.view.me.node_id.as_str();
        let has_other_version = matches!(entry.state_at(me), Some(CopyState::Held(_))) && !entry.is_held_by(me);
        !self.has_bucket && entry.kind().is_report() && has_other_version
    }

    /// Whether the present version of a report may have been lost with its holders, before it was acknowledged.
    pub(crate) fn has_lost_version(&self, entry: &Entry) -> bool {
        self.has_unmerged_version(entry) && !entry.holders().any(|holder| holder == BUCKET || self.is_living(holder))
    }

    fn can_widen(&self, entry: &Entry, spread: Spread<'_>) -> bool {
        // A suspect node may only have paused.
        spread.widening(&self.view).any(|member| {
            member.state != MemberState::Draining && can_hold(member, entry.kind()) && !has_given_up(entry, &member.id)
        })
    }

    fn spread<'a>(&self, holders: impl Iterator<Item = &'a str>) -> Spread<'_> {
        Spread::of(holders.map(|holder| self.zones.get(holder).map_or("", String::as_str)))
    }

    /// The holders whose copies need no replacement: the living ones, and for a recording those that may be rebooting.
    fn counted_holders<'a>(&self, entry: &'a Entry) -> impl Iterator<Item = &'a str> {
        let may_return = |holder: &str| self.seen.contains_key(holder) || self.now < self.started + REBOOT_TIME;
        entry.holders().filter(move |it| self.is_living(it) || entry.kind() == Kind::Recording && may_return(it))
    }

    pub(crate) fn ranked(&self, entry: &Entry) -> Vec<MemberId> {
        let is_linked = |member: &Member| matches!(member.link, LinkState::Up | LinkState::Own);
        ranked(&self.view, &entry.id, |it| {
            it.state == MemberState::Serving && is_linked(it) && can_hold(it, entry.kind())
        })
    }

    pub(crate) fn shortage(&self, entry: &Entry) -> Option<Shortage> {
        if entry.content.is_none() || entry.is_held_by(BUCKET) && self.has_bucket || entry.given_up() >= COPIES {
            return None;
        }

        let could_have_more = || {
            let has_not_left = |member: &&Member| member.is_alive() || member.state == MemberState::Dead;
            let mut others = self.view.members.values().filter(has_not_left);
            others.any(|it| {
                if it.is_alive() {
                    can_hold(it, entry.kind())
                        && !entry.is_held_by(it.id.node_id.as_str())
                        && !has_given_up(entry, &it.id)
                } else {
                    true
                }
            })
        };

        let had_more = entry.claims.len() - entry.given_up() > 1;
        let living_holders = || entry.holders().filter(|holder| self.is_living(holder));
        match living_holders().count() {
            0 => Some(Shortage::NoCopy),
            copies if self.has_bucket || copies < COPIES && (had_more || could_have_more()) => Some(Shortage::OneCopy),
            _ if self.can_widen(entry, self.spread(living_holders())) => Some(Shortage::OneCopy),
            _ => None,
        }
    }

    /// `is_expired`: the retention has passed, by the agreement of the nodes.
    pub(crate) fn work(&self, entry: &Entry, is_expired: bool) -> Option<Work> {
        let me = self.view.me.node_id.as_str();
        if entry.is_deleted() {
            return None;
        }

        if is_expired {
            return Some(Work::Delete(Reason::Retention));
        }

        // A copy that is missing or damaged was not given up: that object is lost, and stays listed.
        if entry.given_up() >= COPIES.min(entry.claims.len()).max(1) {
            return entry.holders().next().is_none().then_some(Work::Delete(Reason::DiskLimit));
        }

        let lacks_copy = || self.counted_holders(entry).count() < COPIES || self.lacks_zone(entry);
        let has_others = self.living.len() > 1 && !self.has_bucket;
        (has_others && entry.is_held_by(me) && lacks_copy()).then_some(Work::Copy)
    }

    /// Whether this node may give up its copy for space: not while it is the only one, and another node could take a second.
    pub(crate) fn may_give_up(&self, entry: &Entry) -> bool {
        entry.given_up() > 0 || entry.holders().nth(1).is_some() || self.targets(entry).is_empty()
    }
}

fn has_given_up(entry: &Entry, node: &MemberId) -> bool {
    entry.state_at(node.node_id.as_str()) == Some(CopyState::Expired)
}

fn can_hold(member: &Member, kind: Kind) -> bool {
    member.metadata.as_ref().is_some_and(|metadata| match kind {
        Kind::Recording => metadata.roles.contains(&Role::Record) || metadata.roles.contains(&Role::Transcode),
        Kind::File | Kind::Report | Kind::Connections | Kind::Transcript => true,
    })
}
