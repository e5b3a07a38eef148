//! The result of a test: its JSON, and the tables of the terminal and the HTML page.

use crate::error::Error;
use crate::figures::{Figures, MediaFigures, Percentiles};
use crate::plan::Plan;
use crate::preset::Preset;
use crate::schedule::{Limit, Schedule, Step};
use serde::Serialize;
use starling_crowd::SIMULCAST;
use std::fmt::{self, Display};
use std::time::Duration;

/// Figures of one second.
#[derive(Clone, Copy, Debug, Serialize)]
pub(crate) struct Point {
    pub(crate) second: f64,
    pub(crate) connected: u64,
    pub(crate) loss_percent: Option<f64>,
    pub(crate) delay_ms: Option<Percentiles>,
    pub(crate) audio: MediaFigures,
    pub(crate) video: MediaFigures,
    pub(crate) frames_percent: Option<f64>,
    pub(crate) layers_percent: [Option<f64>; 3],
    pub(crate) received_mbps: f64,
    pub(crate) sent_mbps: f64,
    pub(crate) server_cores: Option<f64>,
    pub(crate) generator_cores: f64,
}

impl Point {
    pub(crate) fn new(at: Duration, figures: &Figures) -> Self {
        Self {
            second: at.as_secs_f64(),
            connected: figures.connected,
            loss_percent: figures.loss_percent,
            delay_ms: figures.delay_ms,
            audio: figures.audio,
            video: figures.video,
            frames_percent: figures.frames_percent,
            layers_percent: figures.layers_percent,
            received_mbps: figures.received_mbps,
            sent_mbps: figures.sent_mbps,
            server_cores: figures.server_cores,
            generator_cores: figures.generator_cores,
        }
    }
}

impl Display for Point {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let loss = number(self.loss_percent, 2, " %");
        let delay = number(self.delay_ms.map(|delay| delay.p95), 0, " ms");
        write!(
            out,
            "{} connected, {:.1} Mbit/s, loss {loss}, delay {delay}, cores: servers {}, generator {:.2}",
            self.connected,
            self.received_mbps,
            number(self.server_cores, 2, ""),
            self.generator_cores,
        )
    }
}

/// Result of a test. It is displayed as tables, and serialized as the JSON that `docs/capacity.md#results` describes.
#[derive(Clone, Debug, Serialize)]
pub struct Report {
    pub(crate) passed: bool,
    pub(crate) failures: Vec<String>,
    pub(crate) notes: Vec<String>,
    pub(crate) preset: Preset,
    pub(crate) urls: Vec<String>,
    pub(crate) generators: usize,
    pub(crate) limit: Option<Limit>,
    /// The measurement of a plain test, or the best step of a search.
    #[serde(flatten)]
    pub(crate) figures: Figures,
    pub(crate) steps: Vec<Step>,
    pub(crate) timeline: Vec<Point>,
}

/// Results of a run besides its steps.
#[derive(Debug, Default)]
pub(crate) struct Log {
    pub(crate) urls: Vec<String>,
    pub(crate) generators: usize,
    pub(crate) failures: Vec<String>,
    pub(crate) notes: Vec<String>,
    pub(crate) timeline: Vec<Point>,
}

/// A value with its unit, or a dash.
pub(crate) fn number(value: Option<f64>, digits: usize, unit: &str) -> String {
    value.map_or("-".into(), |value| format!("{value:.digits$}{unit}"))
}

fn percentiles(values: Option<Percentiles>) -> String {
    values.map_or("-".into(), |Percentiles { p50, p95, p99 }| {
        format!("p50 {p50:.1} ms, p95 {p95:.1} ms, p99 {p99:.1} ms")
    })
}

fn media(figures: MediaFigures) -> String {
    format!("{} lost; {}", number(figures.loss_percent, 2, " %"), percentiles(figures.delay_ms))
}

impl Report {
    pub(crate) fn new(plan: &Plan, schedule: &Schedule, log: Log) -> Self {
        let Log { urls, generators, mut failures, mut notes, timeline } = log;
        let Step { figures, faults } =
            schedule.best().or(schedule.first_failed()).cloned().unwrap_or_else(|| schedule.current_step());
        if schedule.steps.is_empty() && failures.is_empty() {
            failures.push("--duration ended before the first measurement".into());
        }

        failures.extend(faults);
        let failed = schedule.first_failed();
        let overload = failed.map_or(&figures, |step| &step.figures).generator_overload.as_ref();

        // A generator without people is not why the test has failed.
        let overload = if figures.connected > 0 { overload } else { None };
        if let Some(Step { figures, faults }) = failed
            && schedule.best().is_some()
        {
            notes.push(format!("With {} people: {}.", figures.people, faults.join("; ")));
        }

        notes.extend(overload.map(|signs| {
            format!("The generator was at its limit: {signs}. The servers may carry more; give it more cores, or add --generators.")
        }));

        let passed = failures.is_empty();
        let steps = if plan.until_limit { schedule.steps.clone() } else { Vec::new() };
        Self {
            passed,
            failures,
            notes,
            preset: plan.preset,
            urls,
            generators,
            limit: schedule.limit,
            figures,
            steps,
            timeline,
        }
    }

    /// Reasons why the test has failed; empty if it has passed.
    #[must_use]
    pub fn failures(&self) -> &[String] {
        &self.failures
    }

    /// The result in one line.
    pub(crate) fn headline(&self) -> String {
        let Figures { people, rooms, received_mbps, people_per_core, .. } = self.figures;
        let limit = match self.limit {
            None => "",
            Some(Limit::Server) => " The limit was the server or the network.",
            Some(Limit::Generator) => " The limit was the generator.",
            Some(Limit::People) => " The search ended at --people, before quality fell.",
            Some(Limit::Time) if !self.passed && !self.steps.is_empty() => " No step passed within --duration.",
            Some(Limit::Time) => " The search ended at --duration, before it had found the limit.",
        };

        let per_core =
            if self.passed { people_per_core.map(|people| format!(", {people:.0} people per core")) } else { None };
        format!(
            "{}: {people} people in {rooms} {}, {received_mbps:.1} Mbit/s{}.{limit}",
            match &self.failures[..] {
                [] => "Passed",
                [only] if *only == Error::Stopped.to_string() => "Stopped early",
                _ => "Failed",
            },
            if rooms == 1 { "room" } else { "rooms" },
            per_core.unwrap_or_default(),
        )
    }

    /// Names and values of the result.
    pub(crate) fn rows(&self) -> Vec<Vec<String>> {
        let figures = &self.figures;
        let Figures { people, connected, refused, dropped, rejoined, resumed, moved, chat_received, chat_lost, .. } =
            figures;
        let mut rows = Vec::new();
        let mut row = |name: &str, value: String| rows.push(vec![name.to_owned(), value]);
        row("preset", format!("{}, measured for {:.0} s", self.preset.name(), figures.measured_seconds));

        row(
            "people",
            format!(
                "{connected} of {people} connected, {refused} refused, {dropped} dropped, {rejoined} back with new ids"
            ),
        );

        for (reason, count) in &figures.reasons {
            row("reason", format!("{count} × {reason}"));
        }
        row("sessions", format!("{resumed} resumed, {moved} moved to another address"));
        row("join time", percentiles(figures.join_ms));
        row("tracks received", number(figures.tracks_percent, 1, " %"));

        row(
            "loss",
            format!(
                "{}; {} repaired",
                number(figures.loss_percent, 2, " %"),
                number(figures.repaired_percent, 2, " %")
            ),
        );

        row("delay", percentiles(figures.delay_ms));
        row("sound", format!("{}; {} tracks silent", media(figures.audio), figures.silent_tracks));
        row("sound, with the joins", media(figures.audio_with_joins));

        if let Some(share) = figures.frames_percent {
            row("video", media(figures.video));
            let layers = SIMULCAST.iter().zip(figures.layers_percent);
            let layers: Vec<_> =
                layers.map(|(layer, share)| format!("{}p {}", layer.height, number(share, 0, " %"))).collect();
            row("layers received", layers.join(", "));
            row("frames", format!("{share:.1} % in their tile's size, {} key frames on request", figures.key_frames));
        }

        row("chat", format!("{chat_received} received, {chat_lost} lost; {}", percentiles(figures.chat_delay_ms)));
        let Figures { received_mbps, sent_mbps, packets_per_second, generator_cores, generator_busy_percent, .. } =
            figures;
        row(
            "traffic",
            format!(
                "{received_mbps:.1} Mbit/s and {packets_per_second:.0} packets/s received, {sent_mbps:.1} Mbit/s sent"
            ),
        );

        let capacity = figures.server_capacity_cores.map(|cores| format!(" of {cores:.2}")).unwrap_or_default();
        row(
            "CPU of the nodes",
            figures.server_cores.map_or("unknown".into(), |cores| format!("{cores:.2}{capacity} cores")),
        );
        figures
            .nodes
            .iter()
            .for_each(|node| row("", format!("{}: {:.2}, at most {:.2}", node.name, node.cores, node.peak_cores)));

        let generators =
            if self.generators == 1 { "generator".into() } else { format!("{} generators", self.generators) };
        row(&generators, format!("{generator_cores:.2} cores, busiest thread {generator_busy_percent:.0} %"));
        rows
    }

    /// Heads and one row for each step; empty without a search.
    pub(crate) fn step_rows(&self) -> Vec<Vec<String>> {
        let heads = [
            "people",
            "join p95",
            "loss",
            "delay p95",
            "frames",
            "Mbit/s",
            "cores",
            "people per core",
            "generator",
            "result",
        ];

        let row = |Step { figures, faults }: &Step| {
            vec![
                figures.people.to_string(),
                number(figures.join_ms.map(|join| join.p95), 0, " ms"),
                number(figures.loss_percent, 2, " %"),
                number(figures.delay_ms.map(|delay| delay.p95), 1, " ms"),
                number(figures.frames_percent, 0, " %"),
                format!("{:.1}", figures.received_mbps),
                number(figures.server_cores, 2, ""),
                number(figures.people_per_core, 0, ""),
                format!("{:.0} %", figures.generator_busy_percent),
                faults.first().map_or("passed", String::as_str).to_owned(),
            ]
        };

        let heads = (!self.steps.is_empty()).then(|| heads.map(String::from).into());
        heads.into_iter().chain(self.steps.iter().map(row)).collect()
    }
}

impl Display for Report {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        for rows in [self.step_rows(), self.rows()].iter().filter(|rows| !rows.is_empty()) {
            let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0);
            let widths: Vec<usize> = (0..rows[0].len()).map(width).collect();
            for row in rows {
                let cells: Vec<_> = row.iter().zip(&widths).map(|(cell, width)| format!("{cell:width$}")).collect();
                // Servers choose some texts, and control characters could change the terminal.
                writeln!(out, "{}", cells.join("  ").trim_end().replace(char::is_control, "?"))?;
            }
            writeln!(out)?;
        }

        self.notes.iter().try_for_each(|note| writeln!(out, "{note}"))?;
        writeln!(out, "{}", self.headline())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schedule::tests::{play, search};

    #[test]
    fn a_search_reports_its_best_step_and_the_generators_overload() {
        let (schedule, _) = play(&search(), |people, _, sample| {
            (sample.counts.socket_drops, sample.counts.packets_lost) = if people > 120 { (1, 9) } else { (0, 0) };
        });
        let report = Report::new(&search(), &schedule, Log::default());
        let text = report.to_string();
        let page = crate::page(&report);

        assert!(
            text.ends_with(
                "Passed: 120 people in 6 rooms, 0.0 Mbit/s, 1000 people per core. The limit was the generator.\n"
            ),
            "{text}"
        );
        assert!(
            text.contains("its sockets dropped 4 packets") && page.contains("&lt;one&gt;") && !page.contains("<one>"),
            "{text}"
        );
    }

    #[test]
    fn a_search_without_a_passed_step_fails() {
        let (schedule, _) = play(&search(), |_, _, sample| sample.tracks = 0);
        assert_eq!(
            Report::new(&search(), &schedule, Log::default()).failures(),
            ["0.0 % of the tracks arrive, less than 99 %"]
        );
        let plan = Plan { duration: Duration::from_secs(3), ..search() };
        assert!(!Report::new(&plan, &play(&plan, |_, _, _| {}).0, Log::default()).passed);
    }
}
