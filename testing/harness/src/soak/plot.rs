//! An SVG plot of latency, memory and space over time.

use super::sample::Sample;
use super::{GB, MB};

const PANEL_WIDTH: f64 = 800.0;
const PANEL_HEIGHT: f64 = 150.0;
const COLOURS: [&str; 3] = ["#0072b2", "#009e73", "#d55e00"];

struct Curve {
    name: String,
    values: Vec<f64>,
}

pub(super) fn svg(title: &str, samples: &[Sample]) -> String {
    let curve = |name: &str, figure: &dyn Fn(&Sample) -> f64| Curve {
        name: name.to_owned(),
        values: samples.iter().map(figure).collect(),
    };
    let latency = [("p50", 0.5), ("p99", 0.99), ("max", 1.0)]
        .map(|(name, quantile)| curve(name, &|sample| sample.load.latencies.millis(quantile)));
    let nodes = samples.first().map_or(0, |sample| sample.brokers.resident_bytes.len());
    let memory: Vec<_> = (0..nodes)
        .map(|node| curve(&format!("node {}", node + 1), &|sample| sample.brokers.resident_bytes[node] / MB))
        .collect();
    let space = [
        curve("stored", &|sample| sample.brokers.space_bytes / GB),
        curve("tail", &|sample| sample.brokers.tail_bytes / GB),
        curve("debt", &|sample| sample.brokers.debt_bytes / GB),
    ];
    let minutes: Vec<_> = samples.iter().map(|sample| sample.load.seconds.round() / 60.0).collect();
    format!(
        "<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 900 680' font-family='sans-serif' font-size='12'>\n\
         <rect width='900' height='680' fill='white'/>\n<text x='60' y='25' font-size='16'>{title}</text>\n\
         <g transform='translate(60 70)'>\n{}\n</g>\n\
         <g transform='translate(60 280)'>\n{}\n</g>\n\
         <g transform='translate(60 490)'>\n{}\n</g>\n</svg>\n",
        panel("Acknowledgement latency (ms)", &minutes, &latency),
        panel("Resident memory (MB)", &minutes, &memory),
        panel("Space (GB)", &minutes, &space),
    )
}

fn panel(title: &str, minutes: &[f64], curves: &[Curve]) -> String {
    let end = minutes.iter().copied().fold(1.0, f64::max);
    let highest = curves.iter().flat_map(|curve| &curve.values).copied().fold(1.0, f64::max);
    let top = (highest.ceil() as usize).next_multiple_of(tick_step(highest));
    let to_x = |minute: f64| PANEL_WIDTH * minute / end;
    let to_y = |value: f64| PANEL_HEIGHT * (1.0 - value / top as f64);
    let mut elements = vec![format!("<text y='-12' font-weight='bold'>{title}</text>")];
    for tick in (0..=top).step_by(tick_step(highest)) {
        let y = to_y(tick as f64);
        elements.push(format!("<path d='M0 {y:.1}h{PANEL_WIDTH}' stroke='#ddd'/>"));
        elements.push(format!("<text x='-6' y='{:.1}' text-anchor='end'>{tick}</text>", y + 4.0));
    }
    for tick in (0..=end as usize).step_by(tick_step(end)) {
        let x = to_x(tick as f64);
        let y = PANEL_HEIGHT + 18.0;
        elements.push(format!("<text x='{x:.1}' y='{y}' text-anchor='middle'>{tick} min</text>"));
    }
    for (index, (curve, colour)) in curves.iter().zip(COLOURS).enumerate() {
        let points = minutes.iter().zip(&curve.values);
        let points: Vec<_> = points.map(|(x, y)| format!("{:.1},{:.1}", to_x(*x), to_y(*y))).collect();
        elements.push(format!("<polyline fill='none' stroke='{colour}' points='{}'/>", points.join(" ")));
        elements.push(format!(
            "<text x='{}' y='-12' fill='{colour}'>{}</text>",
            620 + 65 * index,
            curve.name
        ));
    }
    elements.join("\n")
}

/// The smallest round step that divides an axis into at most six intervals.
fn tick_step(highest: f64) -> usize {
    let mut steps = (0..9).flat_map(|exponent| [1, 2, 5].map(|digit| digit * 10_usize.pow(exponent)));
    steps.find(|step| 6.0 * *step as f64 >= highest).unwrap_or(highest as usize)
}
