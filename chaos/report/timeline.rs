//! Timeline of one run: faults at the top, below them one line for each client with its silences and lost WebSockets.

use super::escape;
use crate::bot::{BotEvent, BotLog};
use crate::history::{FaultClass, History};
use std::fmt::Write as _;

/// Widths of the page and of its name column, and height of a line, pixels.
const WIDTH: u64 = 1_400;
const NAMES: u64 = 90;
const LINE: usize = 12;
/// Shortest silence that is drawn, milliseconds.
const SHOWN_MS: u64 = 150;

/// Converts milliseconds to pixels; the value is the end of the run.
struct Scale(u64);

impl Scale {
    fn x(&self, at_ms: u64) -> u64 {
        NAMES + at_ms.min(self.0) * (WIDTH - NAMES) / self.0.max(1)
    }

    fn bar(&self, page: &mut String, (from_ms, to_ms): (u64, u64), y: usize, class: &str, title: &str) {
        let x = self.x(from_ms);
        let end = self.x(to_ms);
        let (width, height) = ((end - x).max(1), LINE - 3);
        let title = escape(title);
        let _ =
            write!(page, "<rect class={class} x={x} y={y} width={width} height={height}><title>{title}</title></rect>");
    }
}

pub(super) fn write(page: &mut String, history: &History) {
    let scale = Scale(history.ended_ms);
    let lanes = history.nodes.len() + 1;
    let height = (lanes + history.bot_logs.len() + 2) * LINE;
    let _ = write!(page, "<div class=wide><svg viewBox=\"0 0 {WIDTH} {height}\" width={WIDTH}>");

    for (place, node) in history.nodes.iter().enumerate() {
        let _ = write!(page, "<text x=0 y={}>{}</text>", (place + 1) * LINE - 3, escape(node));
    }

    let _ = write!(page, "<text x=0 y={}>all</text>", lanes * LINE - 3);
    for fault in &history.faults {
        let class = match fault.class {
            FaultClass::Planned => "wish",
            FaultClass::NodeFailure => "death",
            FaultClass::Network => "cut",
            FaultClass::Load => "load",
        };

        let time = (fault.from_ms, fault.to_ms);
        let title =
            format!("{} {}: {} ({} to {} ms)", fault.kind, fault.nodes.join(" "), fault.description, time.0, time.1);
        let of = |node: &String| fault.nodes.contains(node);

        let mut places: Vec<usize> =
            history.nodes.iter().enumerate().filter(|(_, node)| of(node)).map(|(place, _)| place).collect();
        if places.is_empty() {
            places.push(lanes - 1);
        }
        places.iter().for_each(|place| scale.bar(page, time, place * LINE, class, &title));
    }

    for (place, log) in history.bot_logs.iter().enumerate() {
        client(page, &scale, log, (lanes + 1 + place) * LINE);
    }

    for (at_ms, name) in [
        (Some(history.faults_end_ms), "faults reverted"),
        (history.agreed_ms, "members agreed"),
        (history.recovered_ms, "media recovered"),
    ] {
        if let Some(at_ms) = at_ms {
            let x = scale.x(at_ms);
            let _ = write!(page, "<line x1={x} x2={x} y1=0 y2={height}><title>{name} at {at_ms} ms</title></line>");
        }
    }

    page.push_str("</svg></div>");
}

fn client(page: &mut String, scale: &Scale, log: &BotLog, y: usize) {
    let _ = write!(page, "<text x=0 y={}>{}</text>", y + LINE - 3, escape(&log.identity));
    let first = log.events.first().map_or(scale.0, |(at_ms, _)| *at_ms);
    let left = log.events.iter().find(|(_, event)| *event == BotEvent::Left).map_or(scale.0, |(at_ms, _)| *at_ms);
    scale.bar(page, (first, left), y, "there", &format!("{} in {}", log.identity, log.room));

    for (source, track) in &log.tracks {
        for gap in track.gaps.iter().filter(|gap| gap.length_ms() >= SHOWN_MS) {
            let title = format!("{source}: silence of {} ms, {} packets lost", gap.length_ms(), gap.missing);
            let class = if gap.missing > 0 { "silence" } else { "late" };
            scale.bar(page, (gap.from_ms, gap.to_ms), y, class, &title);
        }
    }

    let mut since = None;
    for (at_ms, event) in &log.events {
        match event {
            BotEvent::SignalLost { why } => since = Some((*at_ms, why)),
            BotEvent::Resumed { took_ms, .. } => {
                let (from_ms, why) = since.take().map_or((*at_ms, ""), |(from_ms, why)| (from_ms, why.as_str()));
                scale.bar(page, (from_ms, *at_ms), y, "lost", &format!("no WebSocket for {took_ms} ms: {why}"));
            }
            BotEvent::Reconnected { why } | BotEvent::Disconnected { reason: why } => {
                scale.bar(page, (*at_ms, *at_ms), y, "dropped", &format!("at {at_ms} ms: {why}"));
            }
            _ => {}
        }
    }
}
