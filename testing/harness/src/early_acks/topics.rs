//! Creates and reads the topics of the check.

use super::LIMIT;
use crate::launch::{Node, ottla};
use crate::process;
use ottla_checker::pipeline::{Record, TopicRead};
use ottla_client::BlockingConnection;
use ottla_wire::Request;
use ottla_wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use ottla_wire::messages::{ListOffsetsRequest, OffsetFetchRequest};
use std::collections::BTreeMap;
use std::process::Command;

pub(super) const INPUT: &str = "input";
pub(super) const PARTITIONS: i32 = 3;

pub(super) fn create<'a>(bootstrap: &str, names: impl Iterator<Item = &'a str>) -> Result<(), String> {
    let mut command = Command::new(ottla::binary());
    command.args(["topic", "create", &format!("--partitions={PARTITIONS}"), "-b", bootstrap]).args(names);
    process::output(&mut command, LIMIT).map(drop)
}

pub(super) fn records(bootstrap: &str, topic: &str, isolation: &str) -> Result<Vec<Record>, String> {
    let mut command = Command::new(ottla::binary());
    command.args([
        "consume",
        topic,
        "--exit-at-end",
        r"--format=%p %o %s\n",
        "-i",
        isolation,
        "-b",
        bootstrap,
    ]);
    let parse = |line: &str| {
        let (partition, rest) = line.split_once(' ')?;
        let (offset, value) = rest.split_once(' ')?;
        Some(Record {
            partition: partition.parse().ok()?,
            offset: offset.parse().ok()?,
            value: value.to_owned(),
        })
    };
    let text = process::output(&mut command, LIMIT)?;
    text.lines().map(|line| parse(line).ok_or_else(|| format!("{line:?} is no record"))).collect()
}

/// What a read_committed consumer sees of a topic that no longer grows.
pub(super) fn read(node: &Node, topic: &str) -> Result<TopicRead, String> {
    let end = |partition_index, isolation_level| {
        let partitions = vec![ListOffsetsPartition { partition_index, timestamp: -1, ..Default::default() }];
        let topics = vec![ListOffsetsTopic { name: topic.into(), partitions, ..Default::default() }];
        let request = ListOffsetsRequest { replica_id: -1, isolation_level, topics, ..Default::default() };
        call(node, &request, 2).map(|response| response.topics[0].partitions[0].offset)
    };
    let ends = (0..PARTITIONS).map(|partition| Ok((partition, (end(partition, 0)?, end(partition, 1)?))));
    Ok(TopicRead {
        reader: "ottla consume".to_owned(),
        ends: ends.collect::<Result<_, String>>()?,
        records: records(&node.address().to_string(), topic, "read_committed")?,
    })
}

/// The offsets of a group that reads only the input.
pub(super) fn committed(nodes: &[Node], group: &str) -> Result<BTreeMap<i32, i64>, String> {
    let request = OffsetFetchRequest { group_id: group.into(), topics: None, ..Default::default() };
    let mut responses = nodes.iter().filter_map(|node| call(node, &request, 5).ok());
    let response = responses.find(|response| response.error_code == 0).ok_or("no node is the coordinator")?;
    let rows = response.topics.iter().flat_map(|topic| &topic.partitions);
    Ok(rows.map(|row| (row.partition_index, row.committed_offset)).collect())
}

fn call<R: Request>(node: &Node, request: &R, version: i16) -> Result<R::Response, String> {
    let mut connection =
        BlockingConnection::open(node.address(), "xtask", LIMIT).map_err(|error| error.to_string())?;
    connection.call(request, version).map_err(|error| error.to_string())
}
