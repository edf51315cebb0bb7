//! Creates, writes and reads the topics of a workload, without the client under test.

use super::{LIMIT, PARTITIONS};
use crate::launch::ottla;
use crate::{files, process};
use ottla_client::BlockingConnection;
use ottla_wire::Request;
use ottla_wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use ottla_wire::messages::metadata_request::MetadataRequestTopic;
use ottla_wire::messages::{ListOffsetsRequest, MetadataRequest, OffsetFetchRequest};
use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

/// The topics of the cluster with this value of `bootstrap.servers`.
pub(crate) struct Topics {
    pub(crate) bootstrap: String,
}

impl Topics {
    /// `flags` are further ones of `ottla topic create`.
    pub(crate) fn create(&self, names: &[&str], flags: &[&str]) -> Result<(), String> {
        let mut create = self.ottla(&["topic", "create", &format!("--partitions={PARTITIONS}")]);
        process::output(create.args(flags).args(names), LIMIT)?;
        // Apache Kafka's nodes learn of a topic after its creation was acknowledged. A group leader that asks one of
        // them too early assigns no partitions, and krafka's leaves it at that for minutes.
        process::wait_until(LIMIT, "every node knows the new topics", || Ok(self.are_known_everywhere(names)))
    }

    /// Ignores the nodes that are not running.
    fn are_known_everywhere(&self, names: &[&str]) -> bool {
        let topic = |name: &&str| MetadataRequestTopic { name: Some((*name).into()), ..Default::default() };
        let request = MetadataRequest {
            topics: Some(names.iter().map(topic).collect()),
            allow_auto_topic_creation: false,
            ..Default::default()
        };
        self.ask_each_node(&request, 4)
            .flat_map(|response| response.topics)
            .all(|topic| topic.error_code == 0)
    }

    pub(crate) fn exists(&self, topic: &str) -> bool {
        process::output(&mut self.ottla(&["topic", "describe", topic]), LIMIT).is_ok()
    }

    /// Writes one record to each partition.
    pub(crate) fn feed(&self, topic: &str, value: i64, folder: &Path) -> Result<(), String> {
        let file = folder.join("record.txt");
        files::write(&file, value.to_string())?;
        for partition in 0..PARTITIONS {
            let mut produce = self.ottla(&["produce", topic, &format!("--partition={partition}")]);
            // Apache Kafka's nodes can take longer to restart than the command waits by default.
            produce.arg(format!("--timeout={}", LIMIT.as_secs()));
            process::output(produce.arg("--file").arg(&file), LIMIT)?;
        }
        Ok(())
    }

    /// A line `PARTITION VALUE` for each record.
    pub(super) fn lines(&self, topic: &str, isolation: &str) -> Result<String, String> {
        let words = ["consume", topic, "--exit-at-end", r"--format=%p %s\n", "-i", isolation];
        process::output(&mut self.ottla(&words), LIMIT)
    }

    /// The numbers with which the committed values of each partition begin.
    pub(super) fn numbers(&self, topic: &str) -> Result<Vec<Vec<i64>>, String> {
        let mut numbers = vec![Vec::new(); PARTITIONS];
        // The fillers make each transaction write to every node.
        for line in self.lines(topic, "read_committed")?.lines().filter(|line| !line.ends_with(" filler")) {
            let mut words = line.split(' ');
            let partition = words.next().and_then(|word| numbers.get_mut(word.parse::<usize>().ok()?));
            let number = words.next().and_then(|word| word.parse().ok());
            let (partition, number) =
                partition.zip(number).ok_or_else(|| format!("{topic} has the wrong record {line:?}"))?;
            partition.push(number);
        }
        Ok(numbers)
    }

    /// Whether every partition is stable up to its end. False if no node tells.
    pub(super) fn has_no_open_transaction(&self, topic: &str) -> bool {
        let end = |partition_index, isolation_level| {
            let partition = ListOffsetsPartition { partition_index, timestamp: -1, ..Default::default() };
            let topic =
                ListOffsetsTopic { name: topic.into(), partitions: vec![partition], ..Default::default() };
            let request = ListOffsetsRequest {
                replica_id: -1,
                isolation_level,
                topics: vec![topic],
                ..Default::default()
            };
            self.ask_each_node(&request, 2).find_map(|response| {
                let row = response.topics.first()?.partitions.first()?;
                (row.error_code == 0).then_some(row.offset)
            })
        };
        (0..PARTITIONS as i32)
            .all(|partition| end(partition, 0).is_some_and(|high| end(partition, 1) == Some(high)))
    }

    /// The offsets of a group that reads one topic, in the order of the partitions. None if no node tells.
    pub(super) fn committed_offsets(&self, group: &str) -> Option<Vec<i64>> {
        let request = OffsetFetchRequest { group_id: group.into(), topics: None, ..Default::default() };
        let response = self.ask_each_node(&request, 5).find(|response| response.error_code == 0)?;
        let mut rows = Vec::from_iter(response.topics.iter().flat_map(|topic| &topic.partitions));
        rows.sort_by_key(|row| row.partition_index);
        Some(rows.iter().map(|row| row.committed_offset).collect())
    }

    fn ask_each_node<R: Request>(&self, request: &R, version: i16) -> impl Iterator<Item = R::Response> {
        self.bootstrap.split(',').filter_map(move |address| {
            let address: SocketAddr = address.parse().ok()?;
            BlockingConnection::open(address, "xtask", LIMIT).ok()?.call(request, version).ok()
        })
    }

    fn ottla(&self, words: &[&str]) -> Command {
        let mut command = Command::new(ottla::binary());
        command.args(words).args(["-b", &self.bootstrap]);
        command
    }
}
