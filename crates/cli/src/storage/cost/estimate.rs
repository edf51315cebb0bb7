//! The requests of a cluster with the default configuration, under a steady load of many producers that is spread
//! evenly over the nodes.

mod bucket_traffic;
mod traffic;

use super::Requests;
use ottla_core::config::WritePath;
use ottla_disk_format::slots::Timing;

const MIB: f64 = (1 << 20) as f64;
/// `ottla.cluster.inline.bytes.per.second`.
const INLINE_BYTES_PER_SECOND: f64 = 4.0 * MIB;
/// Derived from `ottla.cluster.flush.ms`.
const OBJECTS_PER_SECOND: f64 = 4.0;
/// `ottla.bucket.puts.per.second`.
const GROUPS_PER_SECOND: f64 = 10.0;
/// How many slots begin during one PUT while producers wait for them.
const OVERLAPPING_GROUPS: f64 = 6.0;
/// The maximum rate at which a node writes partly filled objects while producers are waiting.
const URGENT_OBJECTS_PER_SECOND: f64 = 50.0;
/// What a node has in flight to the log for waiting producers.
const INLINE_IN_FLIGHT_BYTES: f64 = 8.0 * MIB;
/// A WAL takes batches of up to this size at any rate.
const LARGE_BATCH_BYTES: f64 = 32.0 * 1024.0;
const GROUP_BYTES: f64 = 4.0 * MIB;
/// The size of a full data object or bundle, and of a part of a run's upload.
const OBJECT_BYTES: f64 = 8.0 * MIB;
/// Half of `ottla.tail.max.bytes`.
const JOB_BYTES: f64 = 256.0 * MIB;
/// `ottla.rewrite.buffer.bytes`. A job reads a range of each object for each buffer that it fills.
const BUFFER_BYTES: f64 = 32.0 * MIB;
/// `ottla.cluster.cache.bytes`.
const CACHE_BYTES: f64 = 64.0 * MIB;
/// One sweep every half `ottla.bucket.delete.delay.ms`.
const SWEEPS_PER_SECOND: f64 = 1.0 / 30.0;
/// With a WAL, each node reads from the bucket every 2 s, to learn whether it still can.
const HEALTH_CHECKS_PER_SECOND: f64 = 0.5;
/// Each node lists the keys of the others once a minute.
const KEY_LISTINGS_PER_SECOND: f64 = 1.0 / 60.0;
/// A merge must reduce the number of parts to a third, and a part holds at most 64 MiB.
const MAX_MERGED_PART_BYTES: f64 = 64.0 * MIB / 3.0;
const MERGE_READ_BYTES: f64 = 2.0 * MIB;
/// The average download for a consumer of a backlog, as `cargo xtask bench backlog` measures it.
const BACKLOG_READ_BYTES: f64 = 5e6;
/// The writes that a transaction of the Java client waits for in turn: its records, its offsets and its commit.
const WRITES_PER_TRANSACTION: f64 = 3.0;
/// The Java client waits for a write after five batches of 16 KiB.
const WINDOW_BYTES: f64 = 80.0 * 1024.0;
/// Records that were acknowledged early get a write of their own at this size.
const LINGER_BYTES: f64 = 0.5 * MIB;

pub(super) struct Load {
    pub(super) bytes_per_second: f64,
    pub(super) request_bytes: f64,
    pub(super) nodes: f64,
    pub(super) zones: f64,
    pub(super) write_path: WritePath,
    pub(super) groups: f64,
    pub(super) put_seconds: f64,
    pub(super) producers_wait: bool,
    /// None unless all records are in transactions.
    pub(super) transactions_per_second: Option<f64>,
    pub(super) has_early_acks: bool,
    pub(super) has_wal: bool,
    pub(super) partitions: f64,
    pub(super) backlog_bytes_per_second: f64,
}

impl Load {
    /// The bytes a second that a node writes to data objects, if it writes any.
    fn uploaded_by_node(&self) -> f64 {
        let share = self.bytes_per_second / self.nodes;
        match self.write_path {
            WritePath::Fast => return 0.0,
            WritePath::Cheap => return share,
            WritePath::Auto => {}
        }
        if self.producers_wait && !self.has_wal {
            return (share - INLINE_IN_FLIGHT_BYTES / self.put_seconds).max(0.0);
        }
        let is_bulk =
            share > INLINE_BYTES_PER_SECOND && (!self.has_wal || self.request_bytes > LARGE_BATCH_BYTES);
        if is_bulk { share } else { 0.0 }
    }

    /// How many nodes write data objects. Without a WAL, the leader writes none.
    fn uploaders(&self) -> f64 {
        if self.uploaded_by_node() > 0.0 { self.nodes - 1.0 + f64::from(self.has_wal) } else { 0.0 }
    }

    /// Whether the leader sends the log to the replicas, which otherwise read it from the bucket.
    fn is_pushed(&self) -> bool {
        let is_urgent = match self.write_path {
            WritePath::Fast => true,
            WritePath::Auto => self.uses_witness(),
            WritePath::Cheap => false,
        };
        self.has_wal || (is_urgent && self.groups > 0.0)
    }

    /// Early acknowledgements need a second node.
    fn uses_witness(&self) -> bool {
        self.has_early_acks && self.nodes > 1.0
    }

    /// The bytes per second that merges copy. A second merge is rare, and is left out.
    fn merged(&self) -> f64 {
        if JOB_BYTES / self.partitions <= MAX_MERGED_PART_BYTES { self.bytes_per_second } else { 0.0 }
    }

    /// The writes per second if no two producers shared one.
    fn wanted_writes(&self) -> f64 {
        match self.transactions_per_second {
            None => self.bytes_per_second / self.request_bytes,
            Some(commits) if self.uses_witness() => commits + self.bytes_per_second / LINGER_BYTES,
            Some(commits) => commits * WRITES_PER_TRANSACTION + self.bytes_per_second / WINDOW_BYTES,
        }
    }

    pub(super) fn requests(&self) -> Vec<Requests> {
        let Load {
            bytes_per_second, request_bytes, nodes, zones, put_seconds, producers_wait, has_wal, ..
        } = *self;
        let replicas = nodes - 1.0;
        let uploaded = self.uploaded_by_node();
        let uploaders = self.uploaders();
        let flushes = if producers_wait {
            URGENT_OBJECTS_PER_SECOND.min(uploaded / request_bytes)
        } else {
            OBJECTS_PER_SECOND
        };
        let objects = uploaders * flushes.max(uploaded / OBJECT_BYTES);
        // A group is written when none is in flight, the PUT budget allows it, a producer is waiting, or it is full.
        let in_flight = if producers_wait { OVERLAPPING_GROUPS } else { 1.0 };
        let full_groups = (bytes_per_second - uploaders * uploaded) / GROUP_BYTES;
        let most = GROUPS_PER_SECOND.max(in_flight / put_seconds).max(full_groups);
        let with_data = if has_wal { 0.0 } else { most.min(self.wanted_writes()) };
        let groups = if has_wal { 0.0 } else { with_data + heartbeats(with_data) };
        let full_bundles = (bytes_per_second - uploaders * uploaded) / OBJECT_BYTES;
        let bundles =
            if has_wal { full_bundles.max(1.0 / Timing::BUNDLE_INTERVAL.as_secs_f64()) } else { 0.0 };
        let jobs = bytes_per_second / JOB_BYTES;
        let runs_per_job = replicas.clamp(1.0, JOB_BYTES / BUFFER_BYTES);
        let rows = [
            ("log", "put", groups),
            ("log, read by replicas", "get", if self.is_pushed() { 0.0 } else { groups * replicas }),
            ("copy of the WAL", "put", bundles),
            (
                "health checks",
                "get",
                if self.is_pushed() {
                    (replicas + f64::from(has_wal)) * HEALTH_CHECKS_PER_SECOND
                } else {
                    0.0
                },
            ),
            ("node keys", "list", nodes * KEY_LISTINGS_PER_SECOND),
            ("data objects", "put", objects),
            // In one zone, the consumers of a partition use the node of its producers, which has the object in memory.
            ("data objects, read in other zones", "get", objects * (nodes - nodes / zones.min(nodes))),
            ("data objects, swept", "list", uploaders.min(1.0) * SWEEPS_PER_SECOND),
            ("rewriting", "get", objects * (JOB_BYTES - CACHE_BYTES) / BUFFER_BYTES + with_data),
            (
                "runs and snapshots",
                "put",
                bytes_per_second / OBJECT_BYTES + jobs * (2.0 * runs_per_job + 2.0),
            ),
            ("merges", "get", self.merged() / MERGE_READ_BYTES),
            ("merges", "put", self.merged() / OBJECT_BYTES),
            ("older records", "get", self.backlog_bytes_per_second / BACKLOG_READ_BYTES),
        ];
        let row = |(purpose, class, per_second): (&str, _, f64)| Requests {
            purpose: purpose.to_owned(),
            class,
            per_second,
        };
        rows.into_iter().map(row).filter(|row| row.per_second > 0.0).collect()
    }
}

/// The heartbeats per second if writes arrive randomly at this rate. A heartbeat follows each second with no write.
fn heartbeats(writes_per_second: f64) -> f64 {
    if writes_per_second > 0.0 { writes_per_second / writes_per_second.exp_m1() } else { 1.0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn load(megabytes: f64, nodes: f64) -> Load {
        Load {
            bytes_per_second: megabytes * 1e6,
            request_bytes: 100.0,
            nodes,
            zones: 1.0,
            write_path: WritePath::Auto,
            groups: 1.0,
            put_seconds: 0.2,
            producers_wait: false,
            transactions_per_second: None,
            has_early_acks: false,
            has_wal: false,
            partitions: 1.0,
            backlog_bytes_per_second: 0.0,
        }
    }

    fn rate(purpose: &str, load: &Load) -> f64 {
        load.requests().iter().filter(|one| one.purpose == purpose).map(|one| one.per_second).sum()
    }

    fn rate_of(purpose: &str, megabytes: f64, nodes: f64) -> f64 {
        rate(purpose, &load(megabytes, nodes))
    }

    #[test]
    fn early_acknowledgements_save_two_of_three_writes_until_transactions_share_them_anyway() {
        let puts = |commits, has_early_acks| {
            let pipelines =
                Load { producers_wait: true, transactions_per_second: Some(commits), ..load(0.001, 3.0) };
            rate("log", &Load { has_early_acks, ..pipelines }).round()
        };
        assert_eq!([puts(8.0, false), puts(8.0, true)], [24.0, 8.0]);
        assert_eq!([puts(1000.0, false), puts(1000.0, true)], [30.0, 30.0]);
    }

    #[test]
    fn early_acknowledgements_send_each_byte_to_a_witness_in_another_zone() {
        let megabytes = |has_early_acks, zones| {
            let pipelines = Load {
                producers_wait: true,
                transactions_per_second: Some(10.0),
                request_bytes: 16_384.0,
                ..load(10.0, 3.0)
            };
            let rows = Load { has_early_acks, zones, ..pipelines }.traffic();
            let row = rows.iter().find(|row| row.purpose == "log, sent to the witness");
            assert_eq!(rows.iter().any(|row| row.purpose == "log, sent to replicas"), row.is_some());
            row.map(|row| (row.bytes_per_second / 1e6).round())
        };
        assert_eq!(
            [megabytes(true, 3.0), megabytes(true, 1.0), megabytes(false, 3.0)],
            [Some(10.0), None, None]
        );
    }

    #[test]
    fn with_a_wal_slots_cost_only_their_bundles_and_every_node_uploads_large_batches() {
        let idle = Load { has_wal: true, ..load(0.0, 3.0) };
        assert_eq!((idle.requests().len(), rate("copy of the WAL", &idle)), (3, 1.0 / 3.0));
        assert_eq!(rate("node keys", &idle), 3.0 / 60.0);
        assert_eq!(rate("health checks", &idle), 1.5);
        for (request_bytes, objects) in [(16_384.0, 0.0), (1e6, 12.0)] {
            let load = Load { has_wal: true, request_bytes, ..load(50.0, 3.0) };
            assert_eq!(
                ["log", "log, read by replicas", "data objects"].map(|purpose| rate(purpose, &load)),
                [0.0, 0.0, objects]
            );
        }
    }

    #[test]
    fn many_partitions_cost_merges_and_a_backlog_costs_reads() {
        let merges = |partitions| rate("merges", &Load { partitions, ..load(50.0, 3.0) }).round();
        assert_eq!([1.0, 11.0, 13.0, 1000.0].map(merges), [0.0, 0.0, 30.0, 30.0]);
        assert_eq!(rate("older records", &Load { backlog_bytes_per_second: 1e8, ..load(0.0, 3.0) }), 20.0);
    }

    #[test]
    fn waiting_producers_cost_overlapping_slots_instead_of_objects() {
        let load = Load { producers_wait: true, ..load(50.0, 3.0) };
        assert_eq!(["log", "data objects"].map(|purpose| rate(purpose, &load).round()), [30.0, 0.0]);
    }

    #[test]
    fn a_fast_topic_crosses_zones_twice_and_a_cheap_one_hardly_at_all() {
        let crossings = |write_path, zones| {
            let load = Load { write_path, zones, request_bytes: 1e6, ..load(9.0, 3.0) };
            (load.traffic().iter().map(|one| one.bytes_per_second).sum::<f64>() / 1e6).round()
        };
        assert_eq!(
            [WritePath::Fast, WritePath::Auto, WritePath::Cheap].map(|path| crossings(path, 3.0)),
            [12.0, 6.0, 0.0]
        );
        assert_eq!(crossings(WritePath::Fast, 1.0), 0.0);
    }

    #[test]
    fn a_byte_in_the_log_is_written_twice_and_read_by_each_replica_and_by_the_flush() {
        let megabytes =
            |load: Load| load.bucket_traffic().iter().map(|row| row.bytes_per_second / 1e6).sum::<f64>();
        assert_eq!(megabytes(load(1.0, 1.0)), 3.0);
        assert_eq!(megabytes(load(1.0, 3.0)), 5.0);
        assert_eq!(megabytes(Load { partitions: 100.0, ..load(1.0, 3.0) }), 7.0);
        assert_eq!(megabytes(Load { has_wal: true, ..load(1.0, 3.0) }), 2.0);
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
