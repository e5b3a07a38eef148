//! The HTML report: one file with its plots as SVG, without scripts.

use crate::report::{Point, Report};
use std::fmt::Write as _;

/// Position and size of a plot's area within its picture of 520 × 200.
const LEFT: f64 = 48.0;
const BOTTOM: f64 = 176.0;
const WIDTH: f64 = 450.0;
const HEIGHT: f64 = 164.0;
/// Points of a line. In a longer test, each shows the highest value of several seconds.
const POINTS_MAX: usize = 450;

/// Name of a line, and its value in a second.
type Line = (&'static str, fn(&Point) -> Option<f64>);

const PLOTS: [(&str, &[Line]); 6] = [
    ("People", &[("connected", |point| Some(point.connected as f64))]),
    ("CPU, cores", &[("nodes", |point| point.server_cores), ("generator", |point| Some(point.generator_cores))]),
    (
        "Delay, ms",
        &[
            ("p50", |point| Some(point.delay_ms?.p50)),
            ("sound p95", |point| Some(point.audio.delay_ms?.p95)),
            ("video p95", |point| Some(point.video.delay_ms?.p95)),
        ],
    ),
    (
        "Loss after retransmissions, %",
        &[("sound", |point| point.audio.loss_percent), ("video", |point| point.video.loss_percent)],
    ),
    ("Traffic, Mbit/s", &[("received", |point| Some(point.received_mbps)), ("sent", |point| Some(point.sent_mbps))]),
    (
        "Layers, % of the frames",
        &[
            ("180p", |point| point.layers_percent[0]),
            ("360p", |point| point.layers_percent[1]),
            ("720p", |point| point.layers_percent[2]),
        ],
    ),
];

/// The whole page.
#[must_use]
pub fn page(report: &Report) -> String {
    let mut page = format!(
        "<!doctype html>\n<html lang=\"en\"><meta charset=\"utf-8\"><meta name=\"viewport\" content=\"width=device-width\">\
         <title>Load test</title>\n<style>{}</style>\n<h1>Load test: {}</h1><p class=\"urls\">{}</p>\n<p class=\"verdict {}\">{}</p>\n",
        include_str!("style.css"),
        report.preset.name(),
        escape(&report.urls.join(", ")),
        if report.passed { "passed" } else { "" },
        escape(&report.headline()),
    );

    let remarks = report.failures.iter().chain(&report.notes).map(|remark| format!("<li>{}</li>", escape(remark)));
    let _ = writeln!(page, "<ul>{}</ul>", remarks.collect::<String>());
    if !report.steps.is_empty() {
        page += &table("Steps", &report.step_rows(), |row, _| row == 0);
    }

    page += &table(
        if report.steps.is_empty() { "Result" } else { "Result of the best step" },
        &report.rows(),
        |_, column| column == 0,
    );

    page += "<h2>Over time</h2><div class=\"plots\">\n";
    page.extend(PLOTS.iter().filter_map(|(title, lines)| plot(title, lines, &report.timeline)));
    page + "</div></html>\n"
}

fn escape(text: &str) -> String {
    html_escape::encode_text(text).replace(" %", "&nbsp;%")
}

fn table(title: &str, rows: &[Vec<String>], is_head: fn(usize, usize) -> bool) -> String {
    let mut text = format!("<h2>{title}</h2><div class=\"table\"><table>\n");
    for (row, cells) in rows.iter().enumerate() {
        text += "<tr>";
        for (column, cell) in cells.iter().enumerate() {
            let tag = if is_head(row, column) { "th" } else { "td" };
            let _ = write!(text, "<{tag}>{}</{tag}>", escape(cell));
        }
        text += "</tr>\n";
    }

    text + "</table></div>\n"
}

/// Distance of an axis's marks: 1, 2 or 5 times a power of ten, so that at most five reach `highest`.
fn mark_distance(highest: f64) -> f64 {
    let power = 10_f64.powf((highest / 5.0).log10().floor());
    [1.0, 2.0, 5.0]
        .into_iter()
        .map(|factor| factor * power)
        .find(|distance| distance * 5.0 >= highest)
        .unwrap_or(10.0 * power)
}

/// `None` without any value.
fn plot(title: &str, lines: &[Line], timeline: &[Point]) -> Option<String> {
    let highest = lines.iter().flat_map(|(_, value)| timeline.iter().filter_map(value)).reduce(f64::max)?.max(0.05);
    let end = timeline.last()?.second.max(5.0);
    let distance = mark_distance(highest);
    let marks = (highest / distance).ceil();
    let x = |second: f64| LEFT + WIDTH * second / end;
    let y = |value: f64| BOTTOM - HEIGHT * value / (marks * distance);

    let mut text = format!("<figure><figcaption><b>{title}</b>");
    for (index, (name, _)) in lines.iter().enumerate() {
        let _ = write!(text, "<span><i class=\"series-{index}\"></i>{name}</span>");
    }

    let _ = write!(text, "</figcaption><svg viewBox=\"0 0 520 200\" role=\"img\" aria-label=\"{title}\">");
    let digits = (-distance.log10().floor()).max(0.0) as usize;
    for value in (0..=marks as u32).map(|mark| f64::from(mark) * distance) {
        let at = y(value);
        let right = LEFT + WIDTH;
        let label = LEFT - 6.0;
        let _ = write!(
            text,
            "<line x1=\"{LEFT}\" x2=\"{right}\" y1=\"{at:.1}\" y2=\"{at:.1}\"/>\
             <text x=\"{label}\" y=\"{at:.1}\" dy=\"4\" text-anchor=\"end\">{value:.digits$}</text>"
        );
    }

    for second in (0..=5).map(|mark| f64::from(mark) * mark_distance(end)).filter(|second| *second <= end) {
        let _ = write!(text, "<text x=\"{:.1}\" y=\"195\" text-anchor=\"middle\">{second:.0} s</text>", x(second));
    }

    for (index, (_, value)) in lines.iter().enumerate() {
        let mut path = String::new();
        let mut is_drawing = false;
        for points in timeline.chunks(timeline.len().div_ceil(POINTS_MAX)) {
            let value = points.iter().filter_map(value).reduce(f64::max);
            if let Some(value) = value {
                let _ =
                    write!(path, "{}{:.1} {:.1}h0", if is_drawing { 'L' } else { 'M' }, x(points[0].second), y(value));
            }
            is_drawing = value.is_some();
        }

        let _ = write!(text, "<path class=\"series-{index}\" d=\"{path}\"/>");
    }

    Some(text + "</svg></figure>\n")
}
