//! `ottla produce`: sends standard input or files as records.

mod chunk_queue;
mod console_flags;
mod input;
mod json_record;
mod json_stream;
mod serializer;

use super::format::unescape;
use crate::arguments::position::parse_time;
use crate::arguments::{bounded, lookup, name_and_value};
use crate::connection::Connect;
use crate::failure::Failure;
use crate::output::out::Out;
use crate::output::progress::Progress;
use crate::output::terminal::say;
use crate::signals::stop_signal;
use bytes::Bytes;
use chunk_queue::Chunk;
use clap::builder::PossibleValuesParser;
use clap::{Args, ValueEnum};
use console_flags::ConsoleFlags;
use input::{Input, Split};
use ottla_admin::units::parse_duration_ms;
use ottla_client::{Client, Compression, Producer, ProducerOptions, Record, RecordMetadata};
use ottla_wire::ErrorCode;
use serde_json::json;
use serializer::{SchemaFlags, Serializers};
use std::ffi::OsString;
use std::io::{self, IsTerminal};
use std::path::PathBuf;
use std::time::Duration;

/// Send each line of standard input, or of the given files, as a record.
///
/// With --schema, each value is read as JSON, encoded with that schema, and prefixed with the schema id.
///
/// The command only exits once all replicas have acknowledged every record, and retries never create duplicates. With a
/// transactional id, all lines are sent in one transaction, which commits at the end of the input and aborts if the
/// command fails.
///
/// Text with a byte order mark is sent as UTF-8 without the mark. Any other input, and everything read with --input
/// whole, is sent unconverted.
#[derive(Args)]
#[command(mut_arg("command_config", |flag| flag.alias("producer.config")))]
pub(crate) struct Produce {
    #[command(flatten)]
    connect: Connect,
    /// Topic to send to; created if the broker allows automatic topic creation.
    #[arg(required_unless_present = "topic_flag", default_value = "", hide_default_value = true)]
    topic: String,
    /// Read these files instead of standard input.
    #[arg(short, long, value_name = "FILE", num_args = 1..)]
    file: Vec<PathBuf>,
    /// Input format.
    #[arg(short, long, value_enum, value_name = "FORM", default_value_t = InputForm::Text)]
    input: InputForm,
    /// Split records at DELIM instead of at \n or \r\n. DELIM may contain \n, \t, \0 and \xNN.
    #[arg(short = 'D', long, value_name = "DELIM", value_parser = delimiter)]
    delimiter: Option<Bytes>,
    /// Do not treat the input as text: keep byte order marks, UTF-16, zero bytes, and the \r before \n.
    #[arg(long)]
    exact: bool,
    /// Key for every record. Records with the same key go to the same partition and stay in order.
    #[arg(short, long, group = "key_source")]
    key: Option<OsString>,
    /// Use the contents of this file as the key for every record.
    #[arg(long, value_name = "FILE", group = "key_source")]
    key_file: Option<PathBuf>,
    /// Split each line into key and value at the first DELIM, such as : or \t. A line without DELIM has no key.
    #[arg(short = 'K', long, value_name = "DELIM", value_parser = delimiter, group = "key_source")]
    key_delimiter: Option<Bytes>,
    /// Send empty values as null, which deletes their keys from a compacted topic.
    #[arg(short = 'Z', long)]
    tombstones: bool,
    /// Timestamp for every record: now, -15m, 2026-01-31T12:00Z or @MILLISECONDS.
    #[arg(long, value_name = "TIME", value_parser = parse_time, allow_hyphen_values = true)]
    timestamp: Option<i64>,
    /// With --input json: send each record to the partition given in its JSON object.
    #[arg(long, conflicts_with = "partition")]
    keep_partitions: bool,
    /// Send to this partition instead of partitioning by key.
    #[arg(short, long, value_name = "NUMBER", allow_negative_numbers = true)]
    partition: Option<i32>,
    /// Whose default hash chooses the partition of a key. A tombstone only works in the partition of its key's records.
    #[arg(long, value_enum, value_name = "CLIENT", default_value_t = Partitioner::Java, conflicts_with_all = ["partition", "keep_partitions"])]
    partitioner: Partitioner,
    /// Add a header to every record; may be repeated.
    #[arg(short = 'H', long, value_name = "NAME=VALUE", value_parser = name_and_value)]
    header: Vec<(String, String)>,
    /// Compress batches with this codec.
    #[arg(short = 'z', long, visible_alias = "compression-codec", value_name = "CODEC", default_value = "none",
        value_parser = PossibleValuesParser::new(["none", "gzip", "snappy", "lz4", "zstd"]))]
    compression: String,
    /// Send everything in one transaction with this transactional id; any other producer using the id is fenced.
    #[arg(long, value_name = "ID")]
    transactional_id: Option<String>,
    /// The broker aborts the transaction if it stays open for longer than this.
    #[arg(long, value_name = "DURATION", default_value = "1m", value_parser = parse_duration_ms)]
    #[arg(requires = "transactional_id")]
    transaction_timeout: i64,
    /// Print the partition and offset of every record.
    #[arg(short, long)]
    verbose: bool,
    #[command(flatten)]
    schemas: SchemaFlags,
    #[command(flatten)]
    console: ConsoleFlags,
    /// Whether a line without the key delimiter is an error, as in kafka-console-producer.
    #[arg(skip)]
    requires_key: bool,
    #[arg(skip)]
    serializers: Serializers,
    #[arg(skip)]
    partition_count: u32,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum InputForm {
    /// Each line is a value.
    Text,
    /// Objects with key, value, headers and timestamp, as printed by `ottla consume -o json`, kcat -J and rpk.
    Json,
    /// Each file, or all of standard input, is one value.
    Whole,
}

#[derive(Clone, Copy, ValueEnum)]
enum Partitioner {
    /// murmur2, as in the Java client, Kafka Streams, franz-go, KafkaJS and outboxes.
    #[value(alias = "murmur2")]
    Java,
    /// CRC-32, as in librdkafka, kcat and the Python, Go and .NET clients that are built on it.
    #[value(alias = "crc32")]
    Librdkafka,
}

impl Partitioner {
    /// None leaves the choice to the producer.
    fn choose(self, key: &[u8], partitions: u32) -> Option<i32> {
        match self {
            Partitioner::Java => None,
            Partitioner::Librdkafka => crc32fast::hash(key).checked_rem(partitions).map(u32::cast_signed),
        }
    }
}

fn delimiter(text: &str) -> Result<Bytes, String> {
    if text.is_empty() {
        return Err("expected at least one character".to_owned());
    }
    unescape(text).map(Bytes::from)
}

impl Produce {
    pub(crate) async fn run(mut self, out: &mut Out) -> Result<(), Failure> {
        self.topic = self.console.topic_flag.take().unwrap_or(self.topic);
        if let Some(separator) = self.console.key_delimiter()? {
            self.key_delimiter = Some(separator);
            self.requires_key = true;
        }
        self.check_flags()?;
        let key = self.fixed_key()?;
        let is_exact = self.exact || (self.input == InputForm::Whole && !self.schemas.has_value_schema());
        let mut input = Input::new(&self.file, self.split(), is_exact)?;
        let cluster = self.connect.access()?;
        let client = cluster.client().await?;
        self.serializers = self.schemas.load(&cluster).await?;
        let has_only_values = self.key_delimiter.is_none() && !self.tombstones;
        if has_only_values && matches!(input.split, Split::Lines) && self.serializers.values_are_objects() {
            input.split = Split::Json(Bytes::new());
        }
        self.prepare_topic(&client).await?;
        self.partition_count = client.topic(&self.topic, false).await?.partitions.len() as u32;
        let options = ProducerOptions {
            transactional_id: self.transactional_id.clone(),
            compression: Compression::from_name(&self.compression).unwrap_or_default(),
            transaction_timeout: Duration::from_millis(self.transaction_timeout.unsigned_abs()),
        };
        let mut producer = Producer::start(client, options).await?;
        if self.transactional_id.is_none() {
            return self.send_all(&mut producer, input, key, out).await;
        }
        producer.begin().await?;
        let sent = tokio::select! {
            sent = self.send_all(&mut producer, input, key, out) => sent,
            () = stop_signal() => Err(Failure::new("interrupted; nothing was committed")),
        };
        match sent {
            Ok(()) => Ok(producer.commit().await?),
            Err(failure) => {
                if let Err(error) = producer.abort().await {
                    say(format!(
                        "cannot abort the transaction, so it stays open until it times out: {error}"
                    ));
                }
                Err(failure)
            }
        }
    }

    /// Waits until the topic has leaders. If the broker creates it, the name may be a typo, so that is reported.
    async fn prepare_topic(&self, client: &Client) -> Result<(), Failure> {
        let name = &self.topic;
        let known = client.topic(name, false).await;
        if let Err(error) = client.ready_topic(name, true).await {
            return Err(lookup::suggest_topic(client, name, error).await);
        }
        if known.is_err_and(|error| error.is(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)) {
            let mut others = lookup::names(&client.topics().await.unwrap_or_default());
            others.retain(|other| other != name);
            say(Failure::new(format!("created topic {name:?}, which did not exist"))
                .suggest(name, others)
                .to_string());
        }
        Ok(())
    }

    fn check_flags(&self) -> Result<(), Failure> {
        let conflict = match self.input {
            InputForm::Json if self.key_delimiter.is_some() => {
                "--input json cannot be used with --key-delimiter"
            }
            InputForm::Json if self.exact => "--input json is text and cannot be used with --exact",
            InputForm::Whole if self.delimiter.is_some() => "--input whole cannot be used with --delimiter",
            InputForm::Text | InputForm::Whole if self.keep_partitions => {
                "--keep-partitions requires --input json"
            }
            _ => return Ok(()),
        };
        Err(Failure::usage(conflict))
    }

    fn fixed_key(&self) -> Result<Option<Bytes>, Failure> {
        let Some(path) = &self.key_file else {
            return Ok(self.key.clone().map(|key| key.into_encoded_bytes().into()));
        };
        let key = bounded::read_file(path, input::LARGEST_CHUNK_MIB);
        Ok(Some(key.map_err(|error| input::unreadable(path.display(), &error))?.into()))
    }

    fn split(&self) -> Split {
        match (self.input, &self.delimiter) {
            (InputForm::Whole, _) => Split::Never,
            (InputForm::Json, delimiter) => Split::Json(delimiter.clone().unwrap_or_default()),
            (_, Some(delimiter)) => Split::At(delimiter.clone()),
            (_, None) if self.exact => Split::At(Bytes::from_static(b"\n")),
            (_, None) => Split::Lines,
        }
    }

    async fn send_all(
        &self,
        producer: &mut Producer,
        input: Input,
        key: Option<Bytes>,
        out: &mut Out,
    ) -> Result<(), Failure> {
        if self.file.is_empty() && io::stdin().is_terminal() {
            say(format!(
                "reading records for topic {} from the terminal; press Ctrl-D to finish",
                self.topic
            ));
        }
        let prints = (self.verbose || self.connect.is_json()) && io::stdout().is_terminal();
        let progress =
            input.total_bytes.filter(|_| !prints).map(|total| Progress::bytes("sending", Some(total)));
        let mut chunks = input.spawn();
        let mut batch = Vec::new();
        while chunks.receive(&mut batch).await {
            let mut records = Vec::with_capacity(batch.len());
            let mut bytes = 0;
            let parsed = batch.drain(..).try_for_each(|chunk| {
                let Chunk { content, source, number, input_bytes } = chunk?;
                bytes += input_bytes;
                if self.is_blank_line(&content) {
                    return Ok(());
                }
                let wrong = |why| Failure::new(format!("{source}, line {number}: {why}"));
                records.push(self.record(content, key.clone()).map_err(wrong)?);
                Ok::<(), Failure>(())
            });
            // The records before a wrong line are always sent, so that the user knows where to continue.
            self.send(producer, records, out).await?;
            parsed?;
            progress.iter().for_each(|progress| progress.advance(bytes));
        }
        Ok(())
    }

    /// Sends records, each to its partition if it has one, and prints their offsets in the order of the input.
    async fn send(
        &self,
        producer: &mut Producer,
        records: Vec<(Option<i32>, Record)>,
        out: &mut Out,
    ) -> Result<(), Failure> {
        let place = |(partition, record): (Option<i32>, Record)| {
            (
                partition.or_else(|| self.partitioner.choose(record.key.as_deref()?, self.partition_count)),
                record,
            )
        };
        let offsets = producer.send_each(&self.topic, records.into_iter().map(place).collect()).await?;
        offsets.into_iter().try_for_each(|placed| self.print(placed, out))?;
        Ok(out.flush()?)
    }

    /// Whether this is an empty line that cannot be a record, because records need a key or are JSON.
    fn is_blank_line(&self, line: &Bytes) -> bool {
        if self.requires_key {
            return line.trim_ascii().is_empty() && self.split_key(line.clone()).key.is_none();
        }
        let is_tombstone = self.tombstones && line.is_empty();
        self.schemas.has_value_schema()
            && self.input == InputForm::Text
            && line.trim_ascii().is_empty()
            && !is_tombstone
    }

    /// The partition and the record of one line. Flags override the fields of a JSON object, and add to its headers.
    fn record(&self, line: Bytes, key: Option<Bytes>) -> Result<(Option<i32>, Record), String> {
        let (partition, mut record) = match self.input {
            InputForm::Json => json_record::parse(&line, self.tombstones, &self.serializers.parts())?,
            InputForm::Text | InputForm::Whole => (None, self.split_key(line)),
        };
        if self.requires_key && record.key.is_none() {
            return Err(
                "it has no key.separator; to send such lines without a key, use --key-delimiter".to_owned()
            );
        }
        record.key = key.or(record.key);
        record.value.take_if(|value| self.tombstones && value.is_empty());
        self.serializers.encode(&mut record)?;
        record.timestamp = self.timestamp.or(record.timestamp);
        record
            .headers
            .extend(self.header.iter().map(|(name, value)| (name.clone(), Some(value.clone().into()))));
        Ok((if self.keep_partitions { partition } else { self.partition }, record))
    }

    fn split_key(&self, mut line: Bytes) -> Record {
        let mut key = None;
        if let Some(delimiter) = &self.key_delimiter
            && let Some(at) = line.windows(delimiter.len()).position(|window| window == &delimiter[..])
        {
            key = Some(line.split_to(at));
            line = line.slice(delimiter.len()..);
        }
        Record { key, value: Some(line), ..Default::default() }
    }

    fn print(&self, placed: RecordMetadata, out: &mut Out) -> Result<(), Failure> {
        let RecordMetadata { partition, offset } = placed;
        if self.connect.is_json() {
            let topic = &self.topic;
            out.json_line(&json!({ "topic": topic, "partition": partition, "offset": offset }))?;
        } else if self.verbose {
            out.line(format!("partition {partition} offset {offset}"))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Parser)]
    struct Wrapped {
        #[command(flatten)]
        produce: Produce,
    }

    fn record(arguments: &[&str], line: &'static str) -> (Option<Bytes>, Option<Bytes>) {
        let arguments = ["produce", "t"].iter().chain(arguments);
        let produce = Wrapped::parse_from(arguments).produce;
        let (_, record) = produce.record(line.into(), produce.fixed_key().unwrap()).unwrap();
        (record.key, record.value)
    }

    #[test]
    fn keys_come_from_the_flag_or_from_the_line() {
        assert_eq!(record(&[], "a:b"), (None, Some("a:b".into())));
        assert_eq!(record(&["--key", "k"], "a:b"), (Some("k".into()), Some("a:b".into())));
        assert_eq!(record(&["-K", ":"], "a:b:c"), (Some("a".into()), Some("b:c".into())));
        assert_eq!(record(&["-K", "=>"], "a=>b"), (Some("a".into()), Some("b".into())));
        assert_eq!(record(&["-K", ":"], "ab"), (None, Some("ab".into())));
        assert_eq!(record(&["-K", ":"], ":b"), (Some("".into()), Some("b".into())));
    }

    #[test]
    fn wrong_flags_are_refused() {
        for wrong in [["--compression", "zip"], ["--header", "novalue"], ["-K", ""]] {
            let arguments = ["produce", "t"].iter().chain(&wrong);
            assert!(Wrapped::try_parse_from(arguments).is_err(), "{wrong:?}");
        }
    }
}
