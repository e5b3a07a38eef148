//! HTML report: every invariant with its verdict, the cost of each type of fault, and a timeline of each client. One
//! file without scripts or external resources.

mod costs;
mod timeline;

use crate::history::History;
use crate::invariant::{INVARIANTS, Verdict};
use std::fmt::Write as _;

const STYLE: &str = include_str!("style.css");
/// Violations of one invariant that are listed.
const BROKEN_MAX: usize = 20;

/// A run and its verdicts.
#[derive(Clone, Debug)]
pub struct Judged {
    /// History of the run.
    pub history: History,
    /// Results of the invariants.
    pub verdicts: Vec<Verdict>,
}

impl Judged {
    /// Number of broken promises.
    #[must_use]
    pub fn broken(&self) -> usize {
        self.verdicts.iter().filter(|verdict| !verdict.broken.is_empty()).count()
    }
}

/// Creates the report.
#[must_use]
pub fn page(runs: &[Judged]) -> String {
    let broken: usize = runs.iter().map(Judged::broken).sum();
    let verdict = if broken == 0 { "all promises kept".to_owned() } else { format!("{broken} promises broken") };
    let mut page = format!(
        "<!doctype html><html lang=\"en\"><meta charset=\"utf-8\"><meta name=\"viewport\" content=\"width=device-width\">\
         <title>Starling chaos: {verdict}</title><style>{STYLE}</style><h1>Starling chaos <small>{verdict}</small></h1>"
    );
    promises(&mut page, runs);
    costs::write(&mut page, runs);

    for run in runs {
        let history = &run.history;
        let bots = history.bot_logs.len();
        let _ = write!(
            page,
            "<h2>{} <small>seed {}, {} nodes, {bots} bots, {} s</small></h2>",
            escape(&history.scenario),
            history.seed,
            history.nodes.len(),
            history.ended_ms / 1_000,
        );

        timeline::write(&mut page, history);
    }

    page
}

fn promises(page: &mut String, runs: &[Judged]) {
    page.push_str("<table><tr><th>promise<th>kept");
    for invariant in INVARIANTS {
        let report = |run: &Judged| -> Vec<String> {
            let verdict = run.verdicts.iter().find(|verdict| verdict.name == invariant.name);
            let name = format!("{} {}", run.history.scenario, run.history.seed);
            verdict
                .map(|verdict| verdict.broken.iter().map(|why| format!("{name}: {why}")).collect())
                .unwrap_or_default()
        };

        let broken: Vec<String> = runs.iter().flat_map(report).collect();
        let _ = write!(page, "<tr><td><b>{}</b> {}<td>", invariant.name, escape(invariant.promise));
        if broken.is_empty() {
            page.push_str("<span class=kept>yes</span>");
            continue;
        }

        let _ = write!(page, "<details open><summary class=broken>{} violations</summary><ul>", broken.len());
        for why in broken.iter().take(BROKEN_MAX) {
            let _ = write!(page, "<li>{}", escape(why));
        }
        page.push_str("</ul></details>");
    }

    page.push_str("</table>");
}

/// Escapes text for HTML.
fn escape(text: &str) -> String {
    html_escape::encode_double_quoted_attribute(text).into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bot::{BotEvent, BotLog, Gap, ReceivedTrack};
    use crate::history::{FaultClass, InjectedFault};

    #[test]
    fn the_report_shows_violations_costs_and_clients_escaped() {
        let mut log = BotLog::new("<ada>", "room");
        log.events = vec![
            (100, BotEvent::Connected),
            (2_000, BotEvent::SignalLost { why: "closed".into() }),
            (2_400, BotEvent::Resumed { node: "n2".into(), took_ms: 400 }),
        ];

        let gaps = vec![Gap { from_ms: 2_000, to_ms: 2_600, missing: 30 }];
        log.tracks.insert(
            "bob/audio".into(),
            ReceivedTrack { first_ms: 100, last_ms: 9_000, gaps, ..ReceivedTrack::default() },
        );

        let fault = InjectedFault {
            kind: "death".into(),
            description: "kill -9".into(),
            nodes: vec!["n1".into()],
            class: FaultClass::NodeFailure,
            from_ms: 1_990,
            to_ms: 4_000,
        };

        let history = History {
            scenario: "deaths".into(),
            ended_ms: 10_000,
            faults: vec![fault],
            bot_logs: vec![log],
            ..History::default()
        };

        let verdicts = vec![Verdict { name: "chat", promise: "p", broken: vec!["a < b".into()] }];
        let page = page(&[Judged { history, verdicts }]);
        for part in ["1 promises broken", "a &lt; b", "&lt;ada&gt;", "kill -9", "<svg", "600", "400"] {
            assert!(page.contains(part), "{part} is missing in {page}");
        }
        assert!(!page.contains("<ada>") && !page.contains("http"), "the page has no external resources");
    }
}
