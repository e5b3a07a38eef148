//! The conditions of a search in the audit trail.

use crate::entry::AuditEntry;
use std::ops::Range;

/// An entry has to meet all conditions.
#[derive(Debug)]
pub struct AuditFilter {
    /// Text in any field, in lower case; empty = any.
    pub text: String,
    /// The whole actor, or an account's name without its kind.
    pub actor: Option<String>,
    /// The name of an action.
    pub action: Option<String>,
    /// A room, which includes its breakout rooms.
    pub room: Option<String>,
    /// Milliseconds since the epoch.
    pub period: Range<i64>,
}

impl AuditFilter {
    pub(crate) fn matches(&self, entry: &AuditEntry) -> bool {
        let account_name = entry.actor.split_once(':').map(|(_, name)| name);
        let texts = [&entry.actor, &entry.action, &entry.room, &entry.object, &entry.detail, &entry.address];

        entry.last_ms >= self.period.start
            && entry.time_ms < self.period.end
            && self.actor.as_deref().is_none_or(|actor| actor == entry.actor || Some(actor) == account_name)
            && self.action.as_ref().is_none_or(|action| *action == entry.action)
            && self.room.as_ref().is_none_or(|room| entry.is_of_room(room))
            && (self.text.is_empty() || texts.iter().any(|text| text.to_lowercase().contains(&self.text)))
    }
}
