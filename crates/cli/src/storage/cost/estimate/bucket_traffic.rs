//! The bytes of records that travel to and from the bucket. Headers, snapshots and a WAL's own store are left out.

use super::super::Traffic;
use super::Load;

impl Load {
    pub(in super::super) fn bucket_traffic(&self) -> Vec<Traffic> {
        let Load { bytes_per_second, nodes, zones, has_wal, .. } = *self;
        let uploaded = self.uploaded_by_node() * self.uploaders();
        let logged = bytes_per_second - uploaded;
        let rows = [
            (if has_wal { "copy of the WAL" } else { "log" }, logged),
            ("log, read by replicas", if self.is_pushed() { 0.0 } else { logged * (nodes - 1.0) }),
            ("data objects", uploaded),
            ("data objects, read in other zones", uploaded * (nodes - nodes / zones.min(nodes))),
            ("read by flushes", if has_wal { uploaded } else { bytes_per_second }),
            ("runs", bytes_per_second),
            ("merges", 2.0 * self.merged()),
            ("older records", self.backlog_bytes_per_second),
        ];
        let row = |(purpose, bytes_per_second): (&str, f64)| Traffic {
            purpose: purpose.to_owned(),
            bytes_per_second,
        };
        rows.into_iter().map(row).filter(|row| row.bytes_per_second >= 1.0).collect()
    }
}
