//! Tables and their cells, for a terminal.

use serde::Serialize;
use serde_json::{Value, json};

/// A row with the [`text`] of each value.
macro_rules! cells {
    ($($value:expr),* $(,)?) => { vec![$($crate::commands::table::text(&$value)),*] };
}

pub(crate) use cells;

/// Text of a table's cell. Clients choose names, so control characters, which could change the terminal, become `?`.
pub(crate) fn text(value: &(impl Serialize + ?Sized)) -> String {
    let full = match json!(value) {
        Value::Null => "-".to_owned(),
        Value::String(text) if text.is_empty() => "-".to_owned(),
        Value::String(text) => text,
        other => other.to_string(),
    };
    full.chars().map(|letter| if letter.is_control() { '?' } else { letter }).collect()
}

/// The texts of the items, separated by commas.
pub(crate) fn listed(items: impl IntoIterator<Item = impl Serialize>) -> String {
    Vec::from_iter(items.into_iter().map(|item| text(&item))).join(", ")
}

/// Text table with aligned columns.
pub(crate) fn table(heads: &[&str], rows: Vec<Vec<String>>) -> String {
    let mut lines = vec![heads.iter().map(|head| (*head).to_owned()).collect::<Vec<_>>()];
    lines.extend(rows);
    let width = |column: usize| lines.iter().map(|line| line[column].chars().count()).max().unwrap_or(0);
    let widths: Vec<usize> = (0..heads.len()).map(width).collect();
    let line = |cells: &Vec<String>| {
        let padded = cells.iter().zip(&widths).map(|(cell, width)| format!("{cell:width$}"));
        padded.collect::<Vec<_>>().join("  ").trim_end().to_owned() + "\n"
    };
    lines.iter().map(line).collect()
}
