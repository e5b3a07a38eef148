//! The lines of `starling status` about copies and settings.

use crate::commands::table::{listed, text};
use starling::http::admin_api::{SettingsBody, StorageBody};

/// Objects at risk that are named.
const NAMED_MAX: usize = 10;

/// Nothing if no object is stored.
pub(crate) fn copies(storage: &StorageBody) -> Vec<String> {
    let mut lines = Vec::new();
    if storage.objects > 0 {
        let state = match (storage.no_copy, storage.one_copy) {
            (0, 0) => "none lacks a copy".into(),
            (none, one) => format!("{none} without a copy, {one} with too few"),
        };
        lines.push(format!("stored objects: {}, {:.1} MB; {state}", storage.objects, storage.bytes as f64 / 1e6));
    }

    for object in storage.at_risk.iter().take(NAMED_MAX) {
        let state = match (object.copies, listed(&object.nodes)) {
            (0, nodes) if nodes.is_empty() => "is lost or damaged: restore it from a backup, or delete it".into(),
            (0, nodes) => format!("is only on nodes that are not running: {nodes}"),
            (_, nodes) => format!("lacks a copy; it is on {nodes}"),
        };
        lines.push(format!("  {} of room {} {state}", text(&object.id), text(&object.room)));
    }
    lines
}

/// Nothing if the nodes agree.
pub(crate) fn settings(settings: &SettingsBody) -> Vec<String> {
    let lines = settings.differing.iter().map(|(setting, groups)| {
        let groups = Vec::from_iter(groups.iter().map(listed));
        format!("{setting} differs between nodes, and must not: {}", groups.join(" against "))
    });
    lines.collect()
}
