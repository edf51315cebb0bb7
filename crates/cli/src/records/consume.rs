//! `ottla consume`: prints records.

mod console_flags;
mod held_back;
mod last;

use super::filter::RecordFilter;
use super::format::{self, Pattern, Rendering};
use super::selector::Selector;
use crate::arguments::lookup::{PartitionFlag, TopicSelection};
use crate::arguments::position::Position;
use crate::connection::{ClusterAccess, Connect};
use crate::failure::Failure;
use crate::output::advice::last_argument;
use crate::output::out::{Out, wants_colour};
use crate::output::pretty;
use crate::output::terminal::say;
use crate::registry::decoder::{DecodedRecord, RecordPart};
use crate::registry::locator::RegistryFlags;
use crate::signals::stop_signal;
use clap::{Args, ValueEnum};
use console_flags::{ConsoleFlags, ConsoleFormat};
use ottla_client::{
    Client, ConsumedRecord, Consumer, GroupConsumer, GroupOffset, GroupOptions, Isolation, Topic,
    TopicPartition,
};
use std::collections::BTreeMap;
use std::io::{self, IsTerminal};
use std::time::{Duration, Instant};

/// How long one fetch waits for records.
const WAIT: Duration = Duration::from_millis(500);
/// The fetch wait when the command exits at the end of the topics.
const SHORT_WAIT: Duration = Duration::from_millis(20);
/// How long an interrupted or failed member tries to leave its group.
const LEAVE_WAIT: Duration = Duration::from_secs(2);

/// Print records from topics, starting at the beginning, then wait for new records.
///
/// Stops on Ctrl-C, after --count records, at --until, or with --exit-at-end. On a terminal, control characters in
/// records are escaped; a pipe or file gets the bytes unchanged.
///
/// Keys and values that use a registry schema are printed as JSON on a terminal, or when --decode, --registry or
/// --pretty is given. With JSON output, they appear in the key_decoded and value_decoded fields.
#[derive(Args)]
#[command(mut_arg("command_config", |flag| flag.alias("consumer.config")))]
#[command(mut_arg("topics", |names| names.required(false).required_unless_present_any(["topic", "include"])))]
pub(crate) struct Consume {
    #[command(flatten)]
    connect: Connect,
    #[command(flatten)]
    selection: TopicSelection,
    /// Where to start: beginning, end, an offset, -N for N offsets before the end, or a time (-15m, 2026-01-31T12:00Z,
    /// @MILLISECONDS). With --group, this only applies to partitions without a committed offset.
    #[arg(long, value_name = "POSITION", default_value = "beginning", allow_hyphen_values = true)]
    #[arg(visible_alias = "offset")]
    from: Position,
    /// Stop before this position (same syntax as --from), or at the current end if that comes first.
    #[arg(long, value_name = "POSITION", allow_hyphen_values = true, conflicts_with = "group")]
    #[arg(value_parser = crate::arguments::position::parse_end)]
    until: Option<Position>,
    /// Start with the last N records in each partition that match the filters.
    #[arg(short = 'n', long, value_name = "N", allow_negative_numbers = true)]
    #[arg(conflicts_with_all = ["from", "group"])]
    last: Option<u32>,
    #[command(flatten)]
    partitions: PartitionFlag,
    /// Consume as a member of this consumer group: partitions are shared with the other members, and offsets are
    /// committed as records are printed.
    #[arg(short, long, value_name = "GROUP", conflicts_with = "partition")]
    group: Option<String>,
    /// Which transactional records to print.
    #[arg(short, long, value_enum, value_name = "LEVEL", default_value_t = IsolationLevel::ReadCommitted)]
    #[arg(visible_alias = "isolation-level")]
    isolation: IsolationLevel,
    /// Exit after N records.
    #[arg(short, long, value_name = "N", allow_negative_numbers = true)]
    #[arg(visible_alias = "max-messages")]
    count: Option<usize>,
    /// Exit after reaching the end of every partition.
    #[arg(short, long)]
    exit_at_end: bool,
    /// Format each record with this pattern: %t topic, %p partition, %o offset, %k key, %s value, %h headers, %T
    /// timestamp, %d date and time, %K and %S key and value size, %V and %v key and value subject and version. The
    /// escapes \n, \t and \xNN work as usual.
    #[arg(short, long, value_name = "PATTERN", default_value = format::DEFAULT)]
    format: Pattern,
    /// Pretty-print JSON values; other values are printed unchanged.
    #[arg(long, conflicts_with = "hex")]
    pretty: bool,
    /// Print keys, values and header values in hexadecimal.
    #[arg(long)]
    hex: bool,
    /// Decode keys and values that have a schema to JSON, even when writing to a pipe or file.
    #[arg(long, conflicts_with_all = ["hex", "raw"])]
    decode: bool,
    /// Print keys and values as they are, without schema decoding or hex dumps. Filters still see the decoded JSON.
    #[arg(long)]
    raw: bool,
    #[command(flatten)]
    registry: RegistryFlags,
    #[command(flatten)]
    filter: RecordFilter,
    #[command(flatten)]
    console: ConsoleFlags,
    #[arg(skip)]
    console_format: Option<ConsoleFormat>,
}

/// Isolation level.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
#[value(rename_all = "snake_case")]
enum IsolationLevel {
    /// Records from committed transactions, and non-transactional records.
    ReadCommitted,
    /// All records, including those from open and aborted transactions.
    ReadUncommitted,
}

/// A consumer without or with a group.
enum Reader {
    /// A consumer without a group, and the partitions that it reads to the end.
    Alone(Consumer, Vec<TopicPartition>),
    Member(GroupConsumer),
}

impl Consume {
    pub(crate) async fn run(mut self, out: &mut Out) -> Result<(), Failure> {
        out.fail_when_closed();
        self.console_format = self.console.format()?;
        if let Some(name) = self.console.topic.as_ref().or(self.console.include.as_ref()) {
            self.selection = TopicSelection::one(name, self.console.include.is_some());
        }
        if self.format.prints_schema(RecordPart::Value) && !self.format.prints(RecordPart::Value) {
            say("%v prints the subject and version of the value, unlike in rpk; %s prints the value");
        }
        let cluster = self.connect.access()?;
        let mut selector = self.selector(&cluster)?;
        let client = cluster.client().await?;
        let topics = self.selection.resolve(&client).await?;
        let mut reader = match &self.group {
            Some(group) => self.member(&client, group, &topics)?,
            None => self.alone(&client, &topics, &mut selector).await?,
        };
        let read = tokio::select! {
            read = self.read(&client, &mut reader, &mut selector, out) => Some(read),
            _ = tokio::signal::ctrl_c() => None,
            // Only a member has work to do on SIGTERM.
            () = stop_signal(), if self.group.is_some() => None,
        };
        match (reader, &read) {
            (Reader::Alone(..), _) => {}
            (Reader::Member(member), Some(Ok(()))) => member.leave().await?,
            // The broker may be down. Then the session timeout removes the member.
            (Reader::Member(member), _) => drop(tokio::time::timeout(LEAVE_WAIT, member.leave()).await),
        }
        read.unwrap_or(Ok(()))
    }

    fn rendering(&self) -> Rendering {
        // A terminal acts on control characters; a program that reads a pipe gets the bytes as they are.
        let is_terminal = io::stdout().is_terminal();
        let is_for_people = !self.raw && !self.hex;
        let asks_for_json = self.decode || self.pretty || self.registry.has_url() || self.connect.is_json();
        let prints_only_values =
            self.console_format.is_none() && format::DEFAULT.parse().as_ref() == Ok(&self.format);
        Rendering {
            escape: is_terminal,
            hex: self.hex,
            pretty: self.pretty,
            colour: wants_colour(),
            decoded: is_for_people && (is_terminal || asks_for_json),
            annotated: is_for_people && is_terminal && prints_only_values,
        }
    }

    fn selector(&self, cluster: &ClusterAccess) -> Result<Selector<'_>, Failure> {
        let locator = self.registry.locator(cluster)?;
        let prints = |part| match &self.console_format {
            Some(console) => console.prints(part),
            None => self.connect.is_json() || self.format.prints(part),
        };
        let prints_json = |part| self.rendering().decoded && prints(part);
        let is_printed = |part| self.format.prints_schema(part) || prints_json(part);
        Ok(Selector::new(&self.filter, locator, self.decode, is_printed))
    }

    fn isolation(&self) -> Isolation {
        match self.isolation {
            IsolationLevel::ReadCommitted => Isolation::ReadCommitted,
            IsolationLevel::ReadUncommitted => Isolation::ReadUncommitted,
        }
    }

    fn member(&self, client: &Client, group: &str, topics: &[Topic]) -> Result<Reader, Failure> {
        let Position::Query(start) = self.from else {
            return Err(Failure::new("a group cannot start from an explicit offset").remedy(format!(
                "Set it with `ottla group reset --create --topic TOPIC --to OFFSET {}`, or start from beginning, end or a time.",
                last_argument(group)
            )));
        };
        let names: Vec<&str> = topics.iter().map(|topic| topic.name.as_str()).collect();
        let options = GroupOptions { start, isolation: self.isolation(), ..GroupOptions::new(group, &names) };
        Ok(Reader::Member(GroupConsumer::new(client, options)))
    }

    async fn alone(
        &self,
        client: &Client,
        topics: &[Topic],
        selector: &mut Selector<'_>,
    ) -> Result<Reader, Failure> {
        let isolation = self.isolation();
        let partitions = self.partitions.resolve_all(topics)?;
        let ends = self.until.unwrap_or(Position::END).resolve(client, &partitions, isolation).await?;
        let starts = self.from.resolve(client, &partitions, isolation).await?;
        let mut ranges = BTreeMap::from_iter(
            ends.iter().map(|(at, until)| (at.clone(), starts[at].offset..until.clamped())),
        );
        if let Some(count) = self.last {
            last::keep_last(Consumer::new(client, isolation), &mut ranges, count, selector).await?;
        }
        let mut consumer = Consumer::new(client, isolation);
        for (at, range) in ranges {
            match self.until {
                Some(_) => consumer.assign_range(at, range),
                None => consumer.assign(&at.topic, at.partition, range.start),
            }
        }
        let to_end = ends.into_iter().filter(|(_, until)| until.offset >= until.end).map(|(at, _)| at);
        Ok(Reader::Alone(consumer, to_end.collect()))
    }

    async fn read(
        &self,
        client: &Client,
        reader: &mut Reader,
        selector: &mut Selector<'_>,
        out: &mut Out,
    ) -> Result<(), Failure> {
        let rendering = self.rendering();
        let ends = self.exit_at_end || self.until.is_some();
        let idle_limit = self.console.timeout_ms.map_or(Duration::MAX, Duration::from_millis);
        let wait = if ends { SHORT_WAIT } else { WAIT.min(idle_limit).max(SHORT_WAIT) };
        let mut last_arrival = Instant::now();
        let mut announce_end = true;
        let mut remaining = self.count.unwrap_or(usize::MAX);
        while remaining > 0 {
            let records = match reader {
                Reader::Alone(consumer, _) => consumer.poll(wait).await?,
                Reader::Member(member) => member.poll(wait).await?,
            };
            let mut handled = 0;
            while remaining > 0
                && let Some(record) = records.get(handled)
            {
                handled += 1;
                if let Some(decoded) = selector.select(record).await? {
                    self.print(record, &decoded, rendering, out)?;
                    remaining -= 1;
                }
            }
            out.flush()?;
            let at_end = match reader {
                Reader::Alone(consumer, _) => consumer.at_end(),
                Reader::Member(member) => {
                    if handled == records.len() {
                        member.commit().await?;
                    } else {
                        member.commit_at(&behind(&records[..handled])).await?;
                    }
                    member.at_end()
                }
            };
            if !records.is_empty() {
                last_arrival = Instant::now();
            }
            if at_end && remaining > 0 && std::mem::take(&mut announce_end) {
                self.filter.warn_of_unseen_paths();
                self.announce_end(client, reader, ends).await;
            }
            if at_end && (ends || last_arrival.elapsed() >= idle_limit) {
                break;
            }
        }
        Ok(())
    }

    /// Says why no more records arrive.
    async fn announce_end(&self, client: &Client, reader: &Reader, ends: bool) {
        let partitions = match reader {
            _ if self.isolation == IsolationLevel::ReadUncommitted => Vec::new(),
            Reader::Alone(_, to_end) => to_end.clone(),
            Reader::Member(member) => {
                member.positions().iter().map(|at| TopicPartition::new(&at.topic, at.partition)).collect()
            }
        };
        // The records have already been printed, so failing to produce this hint does not fail the command.
        match held_back::describe(client, &partitions).await {
            Ok(Some(sentence)) => say(sentence),
            _ if !ends && io::stderr().is_terminal() => {
                say("reached the end, waiting for new records; press Ctrl-C to stop")
            }
            _ => {}
        }
    }

    fn print(
        &self,
        record: &ConsumedRecord,
        decoded: &DecodedRecord,
        rendering: Rendering,
        out: &mut Out,
    ) -> io::Result<()> {
        if let Some(console) = &self.console_format {
            let pattern: Pattern = console.pattern(record).parse().map_err(io::Error::other)?;
            return out.raw(&pattern.print(record, decoded, rendering));
        }
        if !self.connect.is_json() {
            return out.raw(&self.format.print(record, decoded, rendering));
        }
        let object = format::json(record, self.hex);
        let text = if rendering.decoded { decoded.add_to(object) } else { object };
        let indented = self.pretty.then(|| pretty::indent(text.as_bytes(), false)).flatten();
        out.json_text(&indented.unwrap_or(text))
    }
}

/// The offsets after these records, one for each partition.
fn behind(records: &[ConsumedRecord]) -> Vec<GroupOffset> {
    let mut next = BTreeMap::new();
    for record in records {
        next.insert((&*record.topic, record.partition), record.offset + 1);
    }
    next.into_iter()
        .map(|((topic, partition), offset)| GroupOffset { topic: topic.to_owned(), partition, offset })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Parser)]
    struct Wrapped {
        #[command(flatten)]
        consume: Consume,
    }

    fn parse(arguments: &[&str]) -> Result<Consume, clap::Error> {
        let arguments = ["consume", "t"].iter().chain(arguments);
        Wrapped::try_parse_from(arguments).map(|wrapped| wrapped.consume)
    }

    #[test]
    fn flags_are_read_and_contradictions_refused() {
        let consume = parse(&["-e", "-c", "5", "-f", "%k", "--isolation", "read_uncommitted"]).unwrap();
        assert!(consume.exit_at_end && consume.isolation == IsolationLevel::ReadUncommitted);
        assert_eq!(consume.count, Some(5));
        assert!(parse(&["--group", "g", "--partition", "1"]).is_err());
        assert!(parse(&["--format", "%z"]).is_err());
        assert!(parse(&["--isolation", "serializable"]).is_err());
    }

    #[test]
    fn only_what_was_printed_is_committed() {
        let record = |partition, offset| ConsumedRecord {
            topic: "t".into(),
            partition,
            offset,
            timestamp: -1,
            key: None,
            value: None,
            headers: Vec::new(),
        };
        let offsets = behind(&[record(0, 4), record(1, 9), record(0, 5)]);
        let offsets: Vec<(i32, i64)> = offsets.iter().map(|o| (o.partition, o.offset)).collect();
        assert_eq!(offsets, [(0, 6), (1, 10)]);
    }
}
