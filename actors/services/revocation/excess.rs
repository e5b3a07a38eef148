//! The choice of the revocations to drop when there are too many.

use crate::state::{REVOCATIONS_MAX, Revocation};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// Each kind has its own limit, so that no sender displaces the revocations of a more trusted one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    /// An operator has removed a participant or closed a room.
    Operator,
    /// `revoke_token_ts` of an application.
    Application,
    /// `revoke_token_ts` of a host.
    Participant,
    /// The date of a room's newest link, or of its last meeting's end. Both matter for minutes only.
    Note,
}

impl Kind {
    /// `None` for withdrawn links, which are never dropped.
    fn of(revocation: &Revocation) -> Option<Self> {
        if revocation.withdraws_links() {
            None
        } else if revocation.valid_from > 0 && revocation.expires_until == 0 {
            Some(if revocation.ends_at == i64::MAX { Self::Application } else { Self::Participant })
        } else if revocation.issued_until > 0 {
            Some(Self::Operator)
        } else {
            Some(Self::Note)
        }
    }
}

type Row<'a> = (&'a String, &'a Revocation);

/// The ids of the revocations beyond the limit of their kind.
pub(crate) fn excess(revocations: &BTreeMap<String, Revocation>) -> Vec<String> {
    let mut kinds: BTreeMap<Kind, Vec<Row<'_>>> = BTreeMap::new();
    for (id, revocation) in revocations {
        if let Some(kind) = Kind::of(revocation) {
            kinds.entry(kind).or_default().push((id, revocation));
        }
    }

    let mut dropped = Vec::new();
    for (kind, rows) in kinds {
        if rows.len() <= REVOCATIONS_MAX {
            continue;
        }
        if kind != Kind::Note {
            let count = rows.len() - REVOCATIONS_MAX;
            metrics::counter!("starling_rooms_revocations_dropped_total").increment(count as u64);
        }
        dropped.extend(beyond_limit(rows));
    }

    dropped
}

/// The room with the most revocations loses its oldest ones first.
fn beyond_limit(mut rows: Vec<Row<'_>>) -> impl Iterator<Item = String> {
    rows.sort_by_key(|(_, it)| {
        Reverse(it.issued_until.max(it.newest_link).max(it.meeting_ended_ms.max(it.unused_hosts_ms) / 1_000))
    });

    let mut seen: BTreeMap<&str, usize> = BTreeMap::new();
    let mut ranked = Vec::new();
    for (id, revocation) in rows {
        let newer_in_room = seen.entry(&revocation.room).or_default();
        ranked.push((*newer_in_room, id));
        *newer_in_room += 1;
    }

    ranked.sort_by_key(|(newer_in_room, _)| *newer_in_room);
    ranked.into_iter().skip(REVOCATIONS_MAX).map(|(_, id)| id.clone())
}
