//! The three plots of Ottla, Apache Kafka and kfake at the top of the page.

use super::sections::{PLOTTED, Scenario, Section};
use super::tasks::Task;
use crate::data::cells::Work;
use crate::data::figures::{Figure, Figures, P99};
use crate::data::plot::{self, AxisNames, COLOURS, LATENCY_AXES, Line};
use crate::data::sides::Side;

/// File, title, axes and description. [`point`] refers to them by their index.
const CHARTS: [(&str, &str, AxisNames, &str); 3] = [
    (
        "throughput.svg",
        "Produce: throughput by batch size",
        ("batch size, KiB", "MB/s"),
        "Three producers, five requests in flight each. A measurement ends early after 4 GiB.",
    ),
    (
        "latency-under-load.svg",
        "Produce: p99 of the latency by rate",
        LATENCY_AXES,
        "Three producers send batches of 16 KiB at a fixed rate. The latency counts from when a request is due.",
    ),
    (
        "transactions.svg",
        "Transactions per second",
        ("producers", "transactions per second"),
        "One record and one offset in each transaction. Raw frames, version 1 of the transaction protocol.",
    ),
];

/// The index of the plot that a load belongs to, and its point for one side.
fn point(scenario: &Scenario, side: Side, figures: &Figures) -> Option<(usize, (f64, f64))> {
    let of = |figure| figures.of(&scenario.name, side, figure).map(|(middle, ..)| middle);
    match &scenario.task {
        Task::Data(Work::Produce(load)) => Some((0, (f64::from(load.batch >> 10), of(Figure::Megabytes)?))),
        Task::Data(Work::Paced { .. }) => Some((1, (of(Figure::Megabytes)?, of(P99)? / 1e3))),
        Task::Transactions { producers, .. } => Some((2, (f64::from(*producers), of(Figure::Requests)?))),
        _ => None,
    }
}

fn lines(chart: usize, figures: &Figures) -> Vec<Line> {
    let scenarios = Section::Plots.scenarios();
    let line = |(side, colour): (Side, usize)| {
        let points = scenarios.iter().filter_map(|scenario| point(scenario, side, figures));
        let points = points.filter(|(index, _)| *index == chart).map(|(_, point)| point).collect();
        Line {
            label: side.title().to_owned(),
            colour: COLOURS[colour],
            dashed: side == Side::OttlaOs,
            points,
        }
    };
    PLOTTED.into_iter().zip([0, 0, 1, 2]).map(line).collect()
}

/// Writes the plots that have points to docs/evidence.
pub(super) fn write(figures: &Figures) -> Result<(), String> {
    let mut charts = CHARTS.iter().enumerate();
    charts.try_for_each(|(index, (file, title, axes, _))| {
        plot::save(file, title, *axes, &lines(index, figures))
    })
}

/// The plots that have points, each with the command under it.
pub(super) fn images(figures: &Figures, command: &str) -> String {
    let drawn = |(index, _): &(usize, _)| lines(*index, figures).iter().any(|line| !line.points.is_empty());
    let image =
        |(_, (file, title, _, description))| format!("![{title}]({file})\n\n{description}\n`{command}`\n\n");
    CHARTS.into_iter().enumerate().filter(drawn).map(image).collect()
}
