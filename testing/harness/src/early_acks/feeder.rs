//! Writes the input: a record for each partition at random intervals, through whichever node is up.

use super::LIMIT;
use super::topics::{INPUT, PARTITIONS};
use crate::process;
use ottla_checker::pipeline::Record;
use ottla_client::BlockingConnection;
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::codec::Compression;
use ottla_wire::messages::ProduceRequest;
use ottla_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use std::net::SocketAddr;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::{Duration, UNIX_EPOCH};

/// At a fixed pace, a pipeline can stay exactly one record behind, which looks to the doctor like an offset that is one
/// too low.
const MAX_PAUSE_MILLIS: u64 = 300;
/// The broker hands out no id as high as this one, and accepts it for an idempotent producer.
const PRODUCER_ID: i64 = 1 << 40;

pub(super) struct Feeder {
    running: Sender<()>,
    thread: JoinHandle<Result<Vec<Record>, String>>,
}

impl Feeder {
    pub(super) fn start(nodes: Vec<SocketAddr>) -> Feeder {
        let (running, stopped) = channel();
        let thread = std::thread::spawn(move || {
            let mut acknowledged = Vec::new();
            let mut connection = None;
            for sequence in
                (0..).take_while(|_| stopped.recv_timeout(pause()) == Err(RecvTimeoutError::Timeout))
            {
                let request = request(sequence)?;
                process::wait_until(LIMIT, "the input is acknowledged", || {
                    let open = |node: &SocketAddr| BlockingConnection::open(*node, "feeder", LIMIT).ok();
                    connection = connection.take().or_else(|| nodes.iter().find_map(open));
                    match connection.as_mut().and_then(|connection| send(connection, &request, sequence)) {
                        Some(records) => acknowledged.extend(records),
                        None => connection = None,
                    }
                    Ok(connection.is_some())
                })?;
            }
            Ok(acknowledged)
        });
        Feeder { running, thread }
    }

    /// Returns all records, each of which was acknowledged.
    pub(super) fn stop(self) -> Result<Vec<Record>, String> {
        drop(self.running);
        self.thread.join().map_err(|_| "the feeder has panicked")?
    }
}

fn pause() -> Duration {
    Duration::from_millis(fastrand::u64(..MAX_PAUSE_MILLIS))
}

fn value(partition: i32, sequence: i32) -> String {
    format!("v{partition}-{sequence}")
}

fn request(sequence: i32) -> Result<ProduceRequest, String> {
    let timestamp = UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as i64;
    let data = |index| {
        let mut batch = BatchBuilder::new(Compression::None).producer(PRODUCER_ID, 0, sequence);
        batch.push(&NewRecord {
            timestamp,
            key: None,
            value: Some(value(index, sequence).as_bytes()),
            headers: &[],
        });
        let records = Some(batch.build().map_err(|error| error.to_string())?.into());
        Ok(PartitionProduceData { index, records, ..Default::default() })
    };
    let partition_data = (0..PARTITIONS).map(data).collect::<Result<_, String>>()?;
    let topic_data = vec![TopicProduceData { name: INPUT.into(), partition_data, ..Default::default() }];
    Ok(ProduceRequest { acks: -1, timeout_ms: 30_000, topic_data, ..Default::default() })
}

fn send(connection: &mut BlockingConnection, request: &ProduceRequest, sequence: i32) -> Option<Vec<Record>> {
    let response = connection.call(request, 9).ok()?;
    let rows = response.responses.first()?.partition_responses.iter();
    rows.map(|row| {
        let record =
            Record { partition: row.index, offset: row.base_offset, value: value(row.index, sequence) };
        (row.error_code == 0).then_some(record)
    })
    .collect()
}
