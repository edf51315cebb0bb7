//! The parts of docs/evidence/benchmarks.md that `bench goals` writes: one for each section, and the table of all
//! goals, which is assembled from the parts that the page has.

use super::sections::{FULL_SPEED, Section};
use super::{Options, charts, criteria};
use crate::data::figures::{Figure, Figures, P50, P99, Sample};
use crate::data::sides::Side;
use crate::goal::COMPARISON_HEAD;
use crate::{page, spread_of};
use clap::ValueEnum;
use std::fmt::Write;

const SUMMARY: &str = "All goals";
/// The first section that another command writes.
const OLDER: &str = "Start";

/// Title, figure, factor and digits. A table has the columns for which it has values.
const COLUMNS: [(&str, Figure, f64, usize); 15] = [
    ("MB/s", Figure::Megabytes, 1.0, 1),
    ("requests or transactions/s", Figure::Requests, 1.0, 0),
    ("p50, ms", P50, 1e-3, 2),
    ("p99, ms", P99, 1e-3, 2),
    ("broker CPU, s/GB", Figure::CpuPerGigabyte, 1.0, 2),
    ("written / bytes", Figure::WrittenPerByte, 1.0, 2),
    ("raw scan, MB/s", Figure::Named("scan"), 1.0, 0),
    ("backlog read, MB/s", Figure::Named("drained"), 1.0, 0),
    ("compaction and deletion, s", Figure::Named("compaction"), 1.0, 1),
    ("resident, MiB", Figure::Named("resident"), 1.0, 0),
    ("start after kill -9, ms", Figure::Named("restart"), 1.0, 0),
    ("ottla produce, s", Figure::Named("ottla_produce"), 1.0, 2),
    ("kcat -P, s", Figure::Named("kcat_produce"), 1.0, 2),
    ("ottla consume, s", Figure::Named("ottla_consume"), 1.0, 2),
    ("kcat -C, s", Figure::Named("kcat_consume"), 1.0, 2),
];

/// The figures of one measurement in one line.
pub(super) fn progress(sample: &Sample) -> String {
    let shown = COLUMNS.iter().filter_map(|(title, figure, factor, digits)| {
        Some(format!("{title} {:.digits$}", sample.get(*figure)? * factor))
    });
    shown.collect::<Vec<_>>().join("; ")
}

/// The part of a section, without its title.
pub(super) fn text(section: Section, figures: &Figures, options: &Options) -> String {
    let ((seconds, rounds), command) = (options.durations(section), options.command(section));
    let cores = std::thread::available_parallelism().map_or(0, std::num::NonZero::get);
    let length =
        if section.is_timed() { format!(" Each measurement takes {seconds} s.") } else { String::new() };
    let facts =
        format!("Rounds: {rounds}.{length} Load and broker share {cores} cores.\n\n{}\n", note(section));
    let mut text = match section {
        Section::Plots => format!("{}{facts}", charts::images(figures, &command)),
        _ => {
            let (goals, values) = (criteria::rows(section, figures), values(section, figures));
            format!("`{command}`\n\n{facts}\n{COMPARISON_HEAD}{goals}\n{values}")
        }
    };
    for failure in figures.failures() {
        let _ = write!(text, "\n**Failed**: {failure}.\n");
    }
    text
}

fn values(section: Section, figures: &Figures) -> String {
    let names = section.scenarios().into_iter().map(|scenario| scenario.name);
    let mut rows = Vec::new();
    for name in std::iter::once(FULL_SPEED.to_owned()).chain(names) {
        for side in Side::value_variants().iter().chain(&[Side::SinkTransactions]) {
            let row = COLUMNS.map(|(_, figure, factor, _)| {
                figures
                    .of(&name, *side, figure)
                    .map(|(middle, least, most)| (middle * factor, least * factor, most * factor))
            });
            if row.iter().any(Option::is_some) {
                rows.push((format!("| {name} | {} |", side.title()), row));
            }
        }
    }
    let used: Vec<usize> =
        (0..COLUMNS.len()).filter(|at| rows.iter().any(|(_, row)| row[*at].is_some())).collect();
    let titles: String = used.iter().map(|at| format!(" {} |", COLUMNS[*at].0)).collect();
    let mut text = format!("| | broker |{titles}\n| --- | --- |{}\n", " ---: |".repeat(used.len()));
    for (head, row) in rows {
        let cells: String =
            used.iter().map(|at| format!(" {} |", spread_of(row[*at], COLUMNS[*at].3))).collect();
        let _ = writeln!(text, "{head}{cells}");
    }
    text
}

/// Replaces the part of a section, and assembles the table of all goals again.
pub(super) fn write(section: Section, text: &str, figures: &Figures) -> Result<(), String> {
    if section == Section::Plots {
        charts::write(figures)?;
    }
    page::edit(|page| with_part(page, section, text))
}

fn with_goals() -> impl Iterator<Item = Section> {
    Section::value_variants().iter().copied().filter(|section| *section != Section::Plots)
}

fn with_part(page: &str, section: Section, text: &str) -> String {
    let order: Vec<&str> =
        [Section::Plots].into_iter().chain(with_goals()).map(Section::title).chain([OLDER]).collect();
    let later: Vec<&str> = order.iter().copied().skip_while(|title| *title != section.title()).collect();
    let page = page::placed(page, section.title(), text, &later);
    let rows = |section: Section| {
        let table = page::section(&page, section.title()).and_then(|part| part.split_once(COMPARISON_HEAD));
        match table {
            Some((_, rest)) => rest.split_inclusive('\n').take_while(|line| line.starts_with('|')).collect(),
            None => criteria::rows(section, &Figures::default()),
        }
    };
    let rows: String = with_goals().map(rows).collect();
    let summary = format!(
        "{INTRODUCTION}\n\n{COMPARISON_HEAD}{rows}\n{}",
        page::by_hand("what holds back the missed ones")
    );
    page::placed(&page, SUMMARY, &summary, &order)
}

const INTRODUCTION: &str = "The first column names the section of `cargo xtask bench goals`. Its part below has the command, the durations and\n\
    the figures. A ratio compares measurements of one run. \"before\" is an older build, measured in the same run.";

fn note(section: Section) -> &'static str {
    match section {
        Section::Large => {
            "Each producer has its own partition and four requests in flight (five with 16 KiB). Retention keeps 4 GiB of the topic and is checked\n\
             every second, in Ottla and in Apache Kafka. Bytes written are `write_bytes` of `/proc/PID/io` in the measured time."
        }
        Section::Readback => {
            "The producers write twice `--megabytes`. When the broker has stopped writing, its files are dropped from the page cache, and one\n\
             consumer reads all three partitions. The raw scan reads a file of the same size in pieces of 1 MiB with direct I/O."
        }
        Section::Idle => {
            "A transaction has one record and one offset, in raw frames of version 2. Its limit is a sink that syncs each of the three requests."
        }
        Section::P99 => {
            "Batches of 16 KiB at a tenth of Kafka's rate at full speed; during background work, a tenth of its rate from the page cache. A goal's\n\
             value compares the p99 of the requests of all rounds together; the brackets have the ratios of single rounds.\n\n\
             - Backlog: a consumer reads 256 MiB from the disk repeatedly. Next to the sink, a thread reads a file.\n\
             - Rewriting: the load goes to 100 partitions, and Ottla's tail may have 2,000 batches. Next to the sink, a thread writes, syncs and\n  \
               reads a file of 8 MiB for each 8 MiB of load. Kafka has no such work.\n\
             - Snapshots: Ottla has 10,000 more partitions, and begins a snapshot after each 4 MiB. Next to the sink, the file has 1 MiB for each\n  \
               4 MiB of load. Kafka has no such work.\n\
             - Compaction: once in each measurement, a topic with 1,000,000 records of 100 bytes and 500,000 keys is compacted, and deleted when\n  \
               nine tenths are done. Next to the sink, the file has 56 MiB."
        }
        Section::Partitions => {
            "With 1 KiB, a request is one record to one partition, from four producers with 16 requests in flight each. The resident memory is\n\
             read at the end of the load. Then the broker is killed, and the start lasts from exec to the first answer."
        }
        Section::Consumers => {
            "A consumer fetches at most 1 MiB at a time, compares every checksum, and begins again at the end. \"What was just written\" is 8 MiB.\n\
             Each of the 100 consumers reads the same 32 MiB. The sink sends one prepared response again and again, so it shows the limit."
        }
        Section::Commands => {
            "Each tool sends a file from standard input to its own topic of one partition, and reads that topic to `/dev/null`. The broker syncs.\n\
             kcat runs with `enable.idempotence=true` and otherwise with its defaults."
        }
        Section::Plots => {
            "Only \"Ottla, synced\" waits for the disk before it answers. Both axes are logarithmic."
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_of_all_goals_keeps_the_rows_of_earlier_runs() {
        let part = |row: &str| format!("text\n\n{COMPARISON_HEAD}| {row} |\n\n| values |\n");
        let page = with_part("# P\n\n## Start\n\nold\n", Section::Idle, &part("idle row"));
        let page = with_part(&page, Section::Large, &part("large row"));
        let page = with_part(&page, Section::Plots, "images");
        let titles: Vec<&str> = page.lines().filter_map(|line| line.strip_prefix("## ")).collect();
        assert_eq!(titles, [SUMMARY, "Plots", Section::Large.title(), Section::Idle.title(), OLDER]);
        let summary = page::section(&page, SUMMARY).unwrap();
        assert!(
            summary.contains("| large row |\n| readback |")
                && summary.contains("not measured |\n| idle row |\n")
        );
        assert!(!summary.contains("| values |"));
    }
}
