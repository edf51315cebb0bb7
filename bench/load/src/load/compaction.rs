//! Background work for latency measurements: a topic of 1,000,000 records, half of which compaction removes.

use super::fetch;
use crate::connection::Connection;
use ottla_wire::Text;
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::codec::Compression;
use ottla_wire::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use ottla_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use ottla_wire::messages::{IncrementalAlterConfigsRequest, ProduceRequest};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

const RECORDS: u64 = 1_000_000;
const BATCH_RECORDS: u64 = 1000;
/// Compaction counts as done when it has reached this offset. Apache Kafka does not compact its last segment.
const PROBED_OFFSET: i64 = 900_000;
const PATIENCE: Duration = Duration::from_secs(60);
const TOPIC_RESOURCE: i8 = 2;

/// Writes records of 100 bytes to partition 0, each key twice in a row.
pub(super) fn fill(broker: &str, name: &Text) -> Result<(), String> {
    let mut connection = Connection::open(broker)?;
    let timestamp = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |now| now.as_millis() as i64);
    for first in (0..RECORDS).step_by(BATCH_RECORDS as usize) {
        let mut batch = BatchBuilder::new(Compression::None);
        for number in first..first + BATCH_RECORDS {
            let key = (number / 2).to_be_bytes();
            batch.push(&NewRecord { timestamp, key: Some(&key), value: Some(&[b'v'; 100]), headers: &[] });
        }
        let records = Some(batch.build().map_err(|e| e.to_string())?.into());
        let partition_data = vec![PartitionProduceData { index: 0, records, ..Default::default() }];
        let topic_data = vec![TopicProduceData { name: name.clone(), partition_data, ..Default::default() }];
        let request = ProduceRequest { acks: -1, timeout_ms: 30_000, topic_data, ..Default::default() };
        let answer = connection.call(&request, 9)?;
        let mut rows = answer.responses.iter().flat_map(|topic| &topic.partition_responses);
        if let Some(row) = rows.find(|row| row.error_code != 0) {
            return Err(format!("Produce answered error {}", row.error_code));
        }
    }
    Ok(())
}

/// Turns compaction on for a topic that [`fill`] wrote, and waits until records are removed.
pub(super) fn compact(broker: &str, name: &Text) -> Result<(), String> {
    let configs = [("cleanup.policy", "compact"), ("max.compaction.lag.ms", "1")].map(|(name, value)| {
        AlterableConfig { name: name.into(), value: Some(value.into()), ..Default::default() }
    });
    let resource = AlterConfigsResource {
        resource_type: TOPIC_RESOURCE,
        resource_name: name.clone(),
        configs: configs.into(),
        ..Default::default()
    };
    let request = IncrementalAlterConfigsRequest { resources: vec![resource], ..Default::default() };
    let answer = Connection::open(broker)?.call(&request, 1)?;
    if let Some(row) = answer.responses.iter().find(|row| row.error_code != 0) {
        return Err(format!("IncrementalAlterConfigs answered error {}", row.error_code));
    }
    let begun = Instant::now();
    while !(1..BATCH_RECORDS).contains(&fetch::records_at(broker, name, PROBED_OFFSET)?) {
        if begun.elapsed() > PATIENCE {
            return Err(format!("{} is not compacted after {PATIENCE:?}", &**name));
        }
        std::thread::sleep(Duration::from_millis(100));
    }
    Ok(())
}
