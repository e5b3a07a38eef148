//! The results of an import, in words and in JSON.

use serde::Serialize;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Origins that an error names.
const ORIGINS_MAX: usize = 20;

/// The result for one recording.
pub(super) enum Outcome {
    /// With the parts that were left out.
    Imported(Vec<String>),
    /// The same for an earlier import.
    Present(Vec<String>),
    Deleted,
    /// With the origins that it has.
    OtherOrigin(Vec<String>),
    Failed(String),
}

/// The answer with `--json`.
#[derive(Default, Serialize)]
pub(super) struct Summary {
    dry_run: bool,
    imported: usize,
    present: usize,
    deleted: usize,
    other_origin: usize,
    other_origins: BTreeSet<String>,
    incomplete: Vec<Value>,
    failed: Vec<Value>,
}

impl Summary {
    pub(super) fn new(dry_run: bool) -> Self {
        Self { dry_run, ..Self::default() }
    }

    /// Counts a result, and returns it in words.
    pub(super) fn add(&mut self, id: &str, outcome: Outcome) -> String {
        match outcome {
            Outcome::Imported(left_out) => {
                self.imported += 1;
                self.with_left_out(id, self.verb(), &left_out)
            }
            Outcome::Present(left_out) => {
                self.present += 1;
                self.with_left_out(id, "imported before", &left_out)
            }
            Outcome::Deleted => {
                self.deleted += 1;
                "skipped: it was deleted after an earlier import".into()
            }
            Outcome::OtherOrigin(origins) => {
                let line = format!("skipped: its origin is {origins:?}");
                self.other_origin += 1;
                self.other_origins
                    .extend(origins.into_iter().take(ORIGINS_MAX.saturating_sub(self.other_origins.len())));
                line
            }
            Outcome::Failed(error) => {
                self.failed.push(json!({ "record_id": id, "error": error }));
                format!("FAILED: {error}")
            }
        }
    }

    fn with_left_out(&mut self, id: &str, result: &str, left_out: &[String]) -> String {
        if left_out.is_empty() {
            return result.into();
        }
        self.incomplete.push(json!({ "record_id": id, "left_out": left_out }));
        format!("{result}; left out: {}", left_out.join("; "))
    }

    fn verb(&self) -> &'static str {
        if self.dry_run { "would be imported" } else { "imported" }
    }

    pub(super) fn sentence(&self) -> String {
        let others = [
            (self.present, "imported before"),
            (self.incomplete.len(), "of them without some parts"),
            (self.deleted, "deleted since"),
            (self.other_origin, "of another origin"),
            (self.failed.len(), "failed"),
        ];
        let mut parts = vec![format!("{} {}", self.imported, self.verb())];
        parts.extend(others.iter().filter(|(count, _)| *count > 0).map(|(count, what)| format!("{count} {what}")));
        parts.join(", ")
    }

    /// The error with which the import of this many recordings ends.
    pub(super) fn error(&self, count: usize) -> Option<String> {
        match self.failed.len() {
            0 if self.other_origin == count => Some(format!("--origin matches none of {:?}", self.other_origins)),
            0 => None,
            failed => Some(format!("{failed} of {count} recordings cannot be imported")),
        }
    }
}
