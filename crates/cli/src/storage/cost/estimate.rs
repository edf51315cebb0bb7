//! The requests of a cluster with the default configuration, under a steady load of many producers that is spread
//! evenly over the nodes. Consumers read the newest records. docs/guide/cluster.md compares this with measurements.

use super::Requests;

const MIB: f64 = (1 << 20) as f64;
/// `ottla.cluster.inline.bytes.per.second`.
const INLINE_BYTES_PER_SECOND: f64 = 4.0 * MIB;
/// By `ottla.cluster.flush.ms`.
const OBJECTS_PER_SECOND: f64 = 4.0;
/// `ottla.bucket.puts.per.second`.
const GROUPS_PER_SECOND: f64 = 10.0;
const GROUP_BYTES: f64 = 4.0 * MIB;
/// The size of a full data object, and of a part of a run's upload.
const OBJECT_BYTES: f64 = 8.0 * MIB;
/// Half of `ottla.tail.max.bytes`.
const JOB_BYTES: f64 = 256.0 * MIB;
/// `ottla.rewrite.buffer.bytes`. A job reads a range of each object for each buffer that it fills.
const BUFFER_BYTES: f64 = 32.0 * MIB;
/// `ottla.cluster.cache.bytes`.
const CACHE_BYTES: f64 = 64.0 * MIB;
/// How many buffers of a job have a batch from one slot. It depends on the producers, and lies between 1 and 8.
const READS_PER_SLOT: f64 = 2.0;
/// By half of `ottla.bucket.delete.delay.ms`.
const SWEEPS_PER_SECOND: f64 = 1.0 / 30.0;

pub(super) struct Load {
    pub(super) bytes_per_second: f64,
    pub(super) request_bytes: f64,
    pub(super) nodes: f64,
    pub(super) zones: f64,
    pub(super) put_seconds: f64,
}

impl Load {
    pub(super) fn requests(&self) -> Vec<Requests> {
        let Load { bytes_per_second, request_bytes, nodes, zones, put_seconds } = *self;
        let replicas = nodes - 1.0;
        let share = bytes_per_second / nodes;
        let uploaders = if share > INLINE_BYTES_PER_SECOND { replicas } else { 0.0 };
        let objects = uploaders * OBJECTS_PER_SECOND.max(share / OBJECT_BYTES);
        // A group leaves when none is in flight, or within the budget, or when it is full.
        let most = GROUPS_PER_SECOND.max(1.0 / put_seconds).max(share * (nodes - uploaders) / GROUP_BYTES);
        // A group with data needs a request.
        let with_data = most.min(bytes_per_second / request_bytes);
        let groups = with_data + heartbeats(with_data);
        let jobs = bytes_per_second / JOB_BYTES;
        let runs_per_job = replicas.clamp(1.0, JOB_BYTES / BUFFER_BYTES);
        let rows = [
            ("log", "put", groups),
            ("log, read by replicas", "get", groups * replicas),
            ("data objects", "put", objects),
            // In one zone, the consumers of a partition use the node of its producers, which has the object in memory.
            ("data objects, read in other zones", "get", objects * (nodes - nodes / zones.min(nodes))),
            ("data objects, swept", "list", uploaders.min(1.0) * SWEEPS_PER_SECOND),
            (
                "rewriting",
                "get",
                objects * (JOB_BYTES - CACHE_BYTES) / BUFFER_BYTES + with_data * READS_PER_SLOT,
            ),
            (
                "runs and snapshots",
                "put",
                bytes_per_second / OBJECT_BYTES + jobs * (2.0 * runs_per_job + 2.0),
            ),
        ];
        let row = |(purpose, class, per_second): (&str, _, f64)| Requests {
            purpose: purpose.to_owned(),
            class,
            per_second,
        };
        rows.into_iter().map(row).filter(|row| row.per_second > 0.0).collect()
    }
}

/// Heartbeats a second, which follow each second without a write, if writes arrive at random at this rate.
fn heartbeats(writes_per_second: f64) -> f64 {
    if writes_per_second > 0.0 { writes_per_second / writes_per_second.exp_m1() } else { 1.0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rate_of(purpose: &str, megabytes: f64, nodes: f64) -> f64 {
        let load = Load {
            bytes_per_second: megabytes * 1e6,
            request_bytes: 100.0,
            nodes,
            zones: 1.0,
            put_seconds: 0.2,
        };
        load.requests().iter().filter(|one| one.purpose == purpose).map(|one| one.per_second).sum()
    }

    #[test]
    fn only_busy_replicas_write_data_objects() {
        assert_eq!(
            [(9.0, 3.0), (50.0, 1.0), (50.0, 3.0)].map(|(rate, nodes)| rate_of("data objects", rate, nodes)),
            [0.0, 0.0, 8.0]
        );
        assert_eq!(rate_of("data objects", 300.0, 3.0).round(), 24.0);
        assert_eq!([0.0, 9.0].map(|rate| rate_of("log, read by replicas", rate, 3.0).round()), [2.0, 20.0]);
    }

    #[test]
    fn a_trickle_costs_its_own_requests_and_the_heartbeats_between_them() {
        let tenths = |bytes: f64| (10.0 * rate_of("log", bytes / 1e6, 3.0)).round();
        assert_eq!([1.0, 100.0, 500.0, 100_000.0].map(tenths), [10.0, 16.0, 50.0, 100.0]);
    }

    #[test]
    fn the_constants_are_the_defaults_of_the_broker() {
        let settings = ottla_core::config::Settings::default();
        let default = |key| settings.value(key).unwrap().parse::<f64>().unwrap();
        assert_eq!(default("ottla.cluster.inline.bytes.per.second"), INLINE_BYTES_PER_SECOND);
        assert_eq!(1000.0 / default("ottla.cluster.flush.ms"), OBJECTS_PER_SECOND);
        assert_eq!(default("ottla.bucket.puts.per.second"), GROUPS_PER_SECOND);
        assert_eq!(default("ottla.tail.max.bytes") / 2.0, JOB_BYTES);
        assert_eq!(default("ottla.rewrite.buffer.bytes"), BUFFER_BYTES);
        assert_eq!(default("ottla.cluster.cache.bytes"), CACHE_BYTES);
        assert_eq!(2000.0 / default("ottla.bucket.delete.delay.ms"), SWEEPS_PER_SECOND);
    }
}
