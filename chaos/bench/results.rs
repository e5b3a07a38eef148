//! Medians of measurements, and the file of results.

use std::path::Path;
use std::{fs, io};

pub(crate) fn median(mut values: Vec<f64>) -> Option<f64> {
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied()
}

/// Appends text to the file of `--output`, if there is one.
pub(crate) fn append(output: Option<&Path>, text: &str) -> io::Result<()> {
    output.map_or(Ok(()), |path| fs::write(path, fs::read_to_string(path).unwrap_or_default() + text))
}
