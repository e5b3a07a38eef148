//! The lines of `starling status` about copies and settings.

use crate::commands::admin_client::{AdminClient, AdminError};
use crate::commands::status::{list, text};
use serde_json::{Value, json};

/// Objects at risk that are named.
const NAMED_MAX: usize = 10;

/// Null if the role may not see it. A failure becomes a field, so that the rest of the status is still shown.
pub(crate) async fn request(client: &AdminClient, path: &str) -> Value {
    match client.get(path).await {
        Err(AdminError::Status { status: 403, .. }) => Value::Null,
        other => other.unwrap_or_else(|error| json!({ "error": error.to_string() })),
    }
}

/// Nothing if no object is stored and all is in order.
pub(crate) fn lines(storage: &Value, settings: &Value) -> String {
    let names = |nodes: &Value| Vec::from_iter(list(nodes).iter().map(text)).join(", ");
    let mut lines = Vec::new();
    for (what, error) in [("copies", &storage["error"]), ("settings", &settings["error"])] {
        lines.extend((!error.is_null()).then(|| format!("{what} cannot be checked: {}", text(error))));
    }

    let [objects, bytes, none, one] =
        ["objects", "bytes", "no_copy", "one_copy"].map(|it| storage[it].as_u64().unwrap_or(0));
    if objects > 0 {
        let state = if none + one == 0 {
            "none lacks a copy".into()
        } else {
            format!("{none} without a copy, {one} with too few")
        };
        lines.push(format!("stored objects: {objects}, {:.1} MB; {state}", bytes as f64 / 1e6));
    }

    for object in list(&storage["at_risk"]).iter().take(NAMED_MAX) {
        let state = match (object["copies"] == 0, names(&object["nodes"])) {
            (true, nodes) if nodes.is_empty() => "is lost or damaged: restore it from a backup, or delete it".into(),
            (true, nodes) => format!("is only on nodes that are not running: {nodes}"),
            (false, nodes) => format!("lacks a copy; it is on {nodes}"),
        };
        lines.push(format!("  {} of room {} {state}", text(&object["id"]), text(&object["room"])));
    }

    for (setting, groups) in settings["differing"].as_object().into_iter().flatten() {
        lines.push(format!(
            "{setting} differs between nodes, and must not: {}",
            Vec::from_iter(list(groups).iter().map(names)).join(" against ")
        ));
    }

    if lines.is_empty() { String::new() } else { format!("\n{}\n", lines.join("\n")) }
}
