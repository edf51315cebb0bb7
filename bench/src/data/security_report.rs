//! The section of docs/evidence/benchmarks.md that `bench data --tls` writes, with its goals.

use super::cells::Cell;
use super::figures::{Figure, Figures};
use super::secured::ACL_COUNT;
use super::sides::Side;
use super::{Options, report};
use crate::goal::{self, Bound, Goal};
use crate::page;
use crate::{kafka, process};
use std::process::Command;
use std::time::Duration;

pub(super) fn text(figures: &Figures, cells: &[Cell], options: &Options, duration: Duration) -> String {
    let Options { rounds, millis, .. } = options;
    let cores = std::thread::available_parallelism().map_or(0, std::num::NonZero::get);
    let (seconds, version, java) = (duration.as_secs(), kafka::VERSION, java_version());
    format!(
        "`cargo xtask bench data --tls --rounds {rounds} --millis {millis} --docs`: {rounds} rounds of {millis} ms for each figure, {seconds} s in all. Load and\n\
         broker share {cores} cores. The loads are those of \"Produce and fetch\". Each is measured on one broker after the other, beginning with another\n\
         broker in each round. All brokers acknowledge from the page cache, so that the disk does not hide the cost of security.\n\n\
         TLS is version 1.3 with AES-256-GCM on both brokers. Apache Kafka {version} runs on {java} with 512 MiB of heap, and\n\
         runs each load once before the first round. With SASL the load logs in with PLAIN, without encryption. Its user is not a super user: one\n\
         prefixed ACL among {ACL_COUNT} allows its requests. Handshakes and logins happen before the measured time.\n\n\
         A ratio compares two measurements of one round. The value is the median of the ratios, with the smallest and the largest.\n\n\
         {}\n{}\n{}",
        goal::table(&goals(figures, cells)),
        page::by_hand("security"),
        report::values(figures, cells),
    )
}

/// The speed of Kafka's TLS depends on it.
fn java_version() -> String {
    let output = process::capture(Command::new("java").arg("--version"), Duration::from_secs(30));
    let text = output.map(|output| output.stdout).unwrap_or_default();
    text.lines().next().unwrap_or("an unknown Java").to_owned()
}

fn goals(figures: &Figures, cells: &[Cell]) -> Vec<Goal> {
    use Side::{KafkaTls, OttlaOs, OttlaSasl, OttlaTls};
    let (rate, cpu) = (Figure::Megabytes, Figure::CpuPerGigabyte);
    let comparisons = [
        ("rate over TLS / Kafka's", OttlaTls, KafkaTls, rate, Bound::AtLeast(1.3)),
        ("CPU for a GB over TLS / plaintext", OttlaTls, OttlaOs, cpu, Bound::AtMost(2.2)),
        ("rate with SASL and ACLs / without", OttlaSasl, OttlaOs, rate, Bound::AtLeast(0.97)),
    ];
    let mut goals = Vec::new();
    for (name, side, baseline, figure, bound) in comparisons {
        for cell in cells {
            let value = figures.ratio((&cell.name, side), (&cell.name, baseline), figure);
            goals.push(Goal { name, what: cell.name.clone(), bound, value });
        }
    }
    goals
}

#[cfg(test)]
mod tests {
    use super::super::cells::Shape;
    use super::super::figures::Sample;
    use super::*;

    #[test]
    fn each_goal_compares_the_sides_that_it_names() {
        let cells = &Shape::Security.cells()[..1];
        let mut figures = Figures::default();
        for (side, bytes) in
            [(Side::OttlaOs, 100), (Side::OttlaSasl, 96), (Side::OttlaTls, 50), (Side::KafkaTls, 10)]
        {
            let line = format!("requests=1 seconds=1 broker_cpu=1 bytes={bytes}");
            figures.add(&cells[0].name, side, 0, Sample::read(&line).unwrap());
        }
        let table = goal::table(&goals(&figures, cells));
        assert!(table.contains("at least 1.3 | 5.00 [5.00 - 5.00] | met"), "{table}");
        assert!(table.contains("at most 2.2 | 2.00 [2.00 - 2.00] | met"), "{table}");
        assert!(table.contains("at least 0.97 | 0.96 [0.96 - 0.96] | **missed**"), "{table}");
    }
}
