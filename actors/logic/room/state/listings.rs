//! Index of the visible members by their listing.

use crate::continuity::document::Listing;
use crate::state::member::Member;
use starling_actor_types::blob::Blob;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

/// A member's last activity, the time of its join, and its sid.
type Position = (Option<Instant>, i64, String);

#[derive(Debug, Default, PartialEq)]
pub(super) struct Listings {
    /// The encoded `lk::ParticipantInfo` of each listed member by sid, so that a join response needs no lookups.
    listed: BTreeMap<String, Blob>,
    /// The members without a role: the one that was active longest ago comes first, then the one that joined first.
    groups: BTreeMap<Listing, BTreeSet<Position>>,
}

fn position(member: &Member) -> Option<Position> {
    // Each part of a large room gives the places for activity to its own members.
    let is_elsewhere = member.remote().is_some() && matches!(member.listing, Listing::Message | Listing::Attributes);
    let is_viewer = member.visible() && !member.has_role() && !is_elsewhere;
    is_viewer.then(|| (member.active_at, member.info.joined_at_ms, member.info.sid.clone()))
}

impl Listings {
    pub(super) fn add(&mut self, member: &Member) {
        self.listed.extend(member.is_listed().then(|| (member.info.sid.clone(), member.encoded_info().clone())));
        if let Some(position) = position(member) {
            self.groups.entry(member.listing).or_default().insert(position);
        }
    }

    pub(super) fn remove(&mut self, member: &Member) {
        self.listed.remove(&member.info.sid);
        if let Some((group, position)) = self.groups.get_mut(&member.listing).zip(position(member)) {
            group.remove(&position);
            self.groups.retain(|_, group| !group.is_empty());
        }
    }

    pub(super) fn listed(&self) -> &BTreeMap<String, Blob> {
        &self.listed
    }

    /// Size of a group, and the sid of its first member.
    pub(super) fn group(&self, listing: Listing) -> (usize, Option<&String>) {
        self.groups.get(&listing).map_or((0, None), |group| (group.len(), group.first().map(|(.., sid)| sid)))
    }
}
