//! Charts of the history as SVG paths, so that they need no script. `charts.html` draws them in a box of 1000 by 100.

use crate::format::{moment, size};
use crate::history::{History, Measure, Subject};
use serde::Serialize;

const WIDTH: f64 = 1000.0;
const HEIGHT: f64 = 100.0;
/// The shortest time that a chart spans.
const MIN_SPAN_MS: i64 = 60_000;
/// The maximum number of tooltip columns.
const MAX_TOOLTIPS: usize = 60;

/// Title, unit, and the name and measure of each line.
pub(crate) struct ChartKind(&'static str, Unit, &'static [(&'static str, Measure)]);

pub(crate) const RECORDS: ChartKind =
    ChartKind("Records per second", Unit::Count, &[("in", Measure::RecordsIn), ("out", Measure::RecordsOut)]);
pub(crate) const BYTES: ChartKind =
    ChartKind("Bytes per second", Unit::Bytes, &[("in", Measure::BytesIn), ("out", Measure::BytesOut)]);
pub(crate) const LATENCY: ChartKind = ChartKind(
    "Latency, 99th percentile",
    Unit::Milliseconds,
    &[("Produce", Measure::ProduceP99Ms), ("Fetch", Measure::FetchP99Ms)],
);
pub(crate) const LAG: ChartKind = ChartKind("Consumer lag", Unit::Count, &[("offsets", Measure::Lag)]);
pub(crate) const PROGRESS: ChartKind =
    ChartKind("Committed per second", Unit::Count, &[("offsets", Measure::Progress)]);
pub(crate) const TRANSACTIONS: ChartKind = ChartKind(
    "Transactions per second",
    Unit::Count,
    &[("committed", Measure::Commits), ("aborted", Measure::Aborts)],
);

#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
enum Unit {
    Count,
    Bytes,
    Milliseconds,
}

#[derive(Serialize)]
pub(crate) struct Chart {
    pub(crate) title: &'static str,
    unit: Unit,
    pub(crate) lines: Vec<Line>,
    /// The value at the upper edge, and the times at the left and right edges.
    #[serde(skip)]
    top: f64,
    #[serde(skip)]
    span_ms: (i64, i64),
}

#[derive(Serialize)]
pub(crate) struct Line {
    pub(crate) name: &'static str,
    points: Vec<(i64, Option<f64>)>,
}

impl ChartKind {
    pub(crate) fn shows_writes(&self) -> bool {
        let ChartKind(_, _, lines) = self;
        lines
            .iter()
            .any(|(_, measure)| matches!(measure, Measure::RecordsIn | Measure::BytesIn | Measure::Commits))
    }
}

/// Charts of the last `minutes`.
pub(crate) fn draw<'a>(
    history: &History,
    subject: Subject<'_>,
    kinds: impl Iterator<Item = &'a ChartKind>,
    minutes: u16,
) -> Vec<Chart> {
    let line = |&(name, measure): &(&'static str, Measure)| {
        let mut points = history.points(subject, measure);
        let first_ms = points.last().map_or(0, |(at_ms, _)| at_ms - i64::from(minutes) * 60_000);
        points.retain(|(at_ms, _)| *at_ms >= first_ms);
        Line { name, points }
    };
    kinds
        .map(|ChartKind(title, unit, lines)| Chart::new(title, *unit, lines.iter().map(line).collect()))
        .collect()
}

/// A figure with about three digits: `0.25`, `12.5`, `1.2 k`.
pub(crate) fn short(value: &f64) -> String {
    let scale = [(1e9, " G"), (1e6, " M"), (1e3, " k")].into_iter().find(|(scale, _)| value >= scale);
    let (value, prefix) = scale.map_or((*value, ""), |(scale, prefix)| (value / scale, prefix));
    let precision = match value {
        ..10.0 => 100.0,
        ..100.0 => 10.0,
        _ => 1.0,
    };
    format!("{}{prefix}", (value * precision).round() / precision)
}

/// A duration in milliseconds, with its unit.
pub(crate) fn duration(millis: &f64) -> String {
    if *millis < 1000.0 {
        format!("{} ms", short(millis))
    } else {
        format!("{} s", short(&(millis / 1000.0)))
    }
}

impl Chart {
    fn new(title: &'static str, unit: Unit, lines: Vec<Line>) -> Chart {
        let points = || lines.iter().flat_map(|line| &line.points);
        let peak = points().filter_map(|(_, value)| *value).fold(2.0, f64::max);
        let scale = if unit == Unit::Bytes { 1024_f64.powf(peak.log(1024.0).floor()) } else { 1.0 };
        let decade = scale * 10_f64.powf((peak / scale).log10().floor());
        let steps = [1.0, 1.5, 2.0, 3.0, 4.0, 6.0, 8.0].map(|step| step * decade);
        let top = steps.into_iter().find(|top| *top >= peak).unwrap_or(10.0 * decade);
        let last = points().map(|(at_ms, _)| *at_ms).max().unwrap_or(0);
        let first = points().map(|(at_ms, _)| *at_ms).fold(last - MIN_SPAN_MS, i64::min);
        Chart { title, unit, lines, top, span_ms: (first, last) }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.lines.iter().flat_map(|line| &line.points).all(|(_, value)| value.is_none())
    }

    pub(crate) fn latest(&self, line: &Line) -> String {
        self.label(line.points.last().and_then(|(_, value)| *value))
    }

    pub(crate) fn value_axis(&self) -> [String; 3] {
        [self.top, self.top / 2.0, 0.0].map(|value| self.label(Some(value)))
    }

    pub(crate) fn time_axis(&self) -> [String; 3] {
        let (first, last) = self.span_ms;
        [clock(first), clock(first.midpoint(last)), clock(last) + " UTC"]
    }

    /// The path of a line, and the path of the area below it. Unknown values leave a gap.
    pub(crate) fn paths(&self, line: &Line) -> (String, String) {
        let mut stroke = String::new();
        let mut area = String::new();
        for run in line.points.split(|(_, value)| value.is_none()) {
            let Some((first_ms, _)) = run.first() else { continue };
            let y = |value: Option<f64>| HEIGHT * (1.0 - value.unwrap_or(0.0) / self.top);
            let points: Vec<_> =
                run.iter().map(|(at_ms, value)| format!("{},{:.1}", self.x(*at_ms), y(*value))).collect();
            let points = points.join(" ");
            // `h0` makes a single point visible.
            stroke += &format!("M{points}h0");
            area += &format!("M{points}V{HEIGHT}H{}z", self.x(*first_ms));
        }
        (stroke, area)
    }

    /// Columns of the chart: left edge, width, and the values at the right edge.
    pub(crate) fn tooltips(&self) -> Vec<(f64, f64, String)> {
        let Some(Line { points, .. }) = self.lines.first() else { return Vec::new() };
        let step = points.len().div_ceil(MAX_TOOLTIPS).max(1);
        let column = |index: usize| {
            let left = self.x(points[index - step].0);
            let right = self.x(points[index].0);
            let value = |line: &Line| {
                format!("\n{}: {}", line.name, self.label(line.points.get(index).and_then(|point| point.1)))
            };
            (
                left,
                (right - left).max(0.0),
                clock(points[index].0) + &self.lines.iter().map(value).collect::<String>(),
            )
        };
        (step..points.len()).step_by(step).map(column).collect()
    }

    fn x(&self, at_ms: i64) -> f64 {
        let (first, last) = self.span_ms;
        (WIDTH * (at_ms - first) as f64 / (last - first) as f64).round()
    }

    fn label(&self, value: Option<f64>) -> String {
        match (value, self.unit) {
            (None, _) => "–".to_owned(),
            (Some(value), Unit::Count) => short(&value),
            (Some(value), Unit::Bytes) => size(value as u64).replace(".0 ", " "),
            (Some(value), Unit::Milliseconds) => duration(&value),
        }
    }
}

/// The time of day, to the second.
fn clock(at_ms: i64) -> String {
    moment(at_ms).get(11..19).unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_scaled_to_a_round_value_and_has_gaps() {
        let points = vec![(0, Some(0.0)), (30_000, Some(3600.0)), (60_000, None), (120_000, Some(1000.0))];
        let chart = Chart::new("", Unit::Count, vec![Line { name: "in", points }]);
        assert_eq!(chart.value_axis(), ["4 k", "2 k", "0"]);
        assert_eq!(chart.paths(&chart.lines[0]).0, "M0,100.0 250,10.0h0M1000,75.0h0");
        assert_eq!(chart.tooltips()[0], (0.0, 250.0, "00:00:30\nin: 3.6 k".to_owned()));
    }
}
