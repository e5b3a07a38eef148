//! Table of the report: the cost of each type of fault over all runs, with percentiles and histograms.

use super::{Judged, escape};
use crate::fault_cost::{FaultCost, percentile};
use std::collections::BTreeMap;
use std::fmt::Write as _;

/// Upper bounds of the histogram's bars, milliseconds.
const BARS_MS: [u64; 12] = [50, 100, 200, 400, 700, 1_000, 1_500, 2_000, 3_000, 5_000, 10_000, u64::MAX];
/// Greatest height and width of a bar, pixels.
const HEIGHT: usize = 24;
const WIDTH: usize = 7;

pub(super) fn write(page: &mut String, runs: &[Judged]) {
    let mut kinds: BTreeMap<&str, (usize, FaultCost)> = BTreeMap::new();
    for history in runs.iter().map(|run| &run.history) {
        for fault in &history.faults {
            let (count, fault_cost) = kinds.entry(&fault.kind).or_default();
            *count += 1;
            fault_cost.add(FaultCost::of(history, fault));
        }
    }

    if kinds.is_empty() {
        return;
    }

    page.push_str(
        "<h2>Cost of faults <small>milliseconds, p50 / p95 / longest</small></h2><table><tr><th>fault<th>count\
 <th>until detection<th>until a room was placed again<th>longest silence of a bot<th>until a bot had a WebSocket again",
    );

    for (kind, (count, fault_cost)) in kinds {
        let _ = write!(page, "<tr><td>{}<td>{count}", escape(kind));
        for list in [&fault_cost.detection, &fault_cost.room_recovery, &fault_cost.gaps, &fault_cost.reconnects] {
            page.push_str("<td>");
            cell(page, list);
        }
    }

    page.push_str("</table>");
}

fn cell(page: &mut String, sorted: &[u64]) {
    let (Some(half), Some(most), Some(longest)) = (percentile(sorted, 0.5), percentile(sorted, 0.95), sorted.last())
    else {
        page.push('–');
        return;
    };

    let _ = write!(page, "{half} / {most} / {longest} <small>{}</small>", sorted.len());
    let mut least = 0;
    let counts = BARS_MS.map(|bound| {
        let count = sorted.iter().filter(|value| (least..bound).contains(*value)).count();
        least = bound;
        count
    });

    let highest = counts.iter().max().copied().unwrap_or(1).max(1);
    let _ = write!(page, "<svg class=bars width={} height={HEIGHT}>", BARS_MS.len() * WIDTH);
    for (place, count) in counts.iter().enumerate() {
        let height = (count * HEIGHT).div_ceil(highest);
        let bound = BARS_MS[place];
        let name = if bound == u64::MAX { "more".to_owned() } else { format!("below {bound} ms") };
        let (x, y) = (place * WIDTH, HEIGHT - height);
        let _ =
            write!(page, "<rect x={x} y={y} width={} height={height}><title>{name}: {count}</title></rect>", WIDTH - 1);
    }

    page.push_str("</svg>");
}
