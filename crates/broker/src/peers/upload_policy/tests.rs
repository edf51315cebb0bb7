//! Clients against the policy, on a virtual clock.

use super::*;
use std::collections::VecDeque;

const MS: Duration = Duration::from_millis(1);
const SMALL_BATCHES: RequestShape = RequestShape {
    write_path: WritePath::Auto,
    bytes: 12 << 14,
    largest_batch_bytes: 1 << 14,
    is_transactional: false,
    has_permit: false,
    is_first_write: false,
};
const LARGE_BATCH: RequestShape = RequestShape {
    write_path: WritePath::Auto,
    bytes: 1_000_000,
    largest_batch_bytes: 1_000_000,
    is_transactional: false,
    has_permit: false,
    is_first_write: false,
};

fn policy(has_wal: bool, given: &[(&str, &str)]) -> UploadPolicy {
    let given = given.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
    UploadPolicy::new(&Settings::from_configs(&given.collect()).unwrap(), has_wal)
}

/// A client has a request ready every `period_ms`, and at most `limit` in flight. The bucket takes 50 ms, and a WAL
/// 2 ms. Returns the percentage of the requests of ten seconds that go inline.
fn inline_percent(mut policy: UploadPolicy, request: RequestShape, limit: usize, period_ms: u32) -> u32 {
    let start = Instant::now();
    let slot_ms = if policy.has_wal { 2 } else { 50 };
    let mut window = ProduceWindow::default();
    let mut responses = VecDeque::new();
    let mut sent = 0;
    let mut inline = 0;
    for millis in 0..10_000 {
        let now = start + millis * MS;
        while responses.len() < limit && sent * period_ms <= millis {
            window.begin(now, request.bytes, 128);
            let is_uploaded = policy.wants(now, request, &mut window);
            responses.push_back(millis + slot_ms + if is_uploaded { 50 } else { 0 });
            sent += 1;
            inline += u32::from(!is_uploaded);
        }
        while responses.pop_front_if(|due| *due <= millis).is_some() {
            window.finish(now);
        }
    }
    inline * 100 / sent
}

#[test]
fn without_a_wal_only_a_limited_client_sends_large_requests_inline() {
    assert!(inline_percent(policy(false, &[]), SMALL_BATCHES, 5, 0) >= 98);
    assert!(inline_percent(policy(false, &[]), LARGE_BATCH, 1, 0) >= 98);
    assert_eq!(inline_percent(policy(false, &[]), LARGE_BATCH, 5, 200), 0);
    assert_eq!(inline_percent(policy(false, &[]), LARGE_BATCH, 1000, 5), 0);
}

#[test]
fn a_small_transaction_passes_the_objects_of_a_busy_replica() {
    let busy = || UploadPolicy { is_collecting: true, ..policy(false, &[]) };
    let request = |is_transactional| RequestShape {
        bytes: 2000,
        largest_batch_bytes: 2000,
        is_transactional,
        ..SMALL_BATCHES
    };
    assert_eq!([false, true].map(|kind| inline_percent(busy(), request(kind), 5, 500)), [0, 100]);
}

#[test]
fn a_first_write_goes_inline_unless_the_log_is_full_or_limits_are_given() {
    let first = RequestShape { is_first_write: true, ..LARGE_BATCH };
    let full = UploadPolicy { inline_in_flight_bytes: 8 << 20, ..policy(false, &[]) };
    let limited = policy(false, &[("ottla.cluster.inline.max.bytes", "131072")]);
    let policies = [policy(false, &[]), policy(true, &[]), full, limited];
    assert_eq!(policies.map(|policy| inline_percent(policy, first, 1000, 5)), [100, 100, 0, 0]);
}

#[test]
fn given_limits_hold_for_a_limited_client() {
    let size = [("ottla.cluster.inline.max.bytes", "131072")];
    let rate = [("ottla.cluster.inline.bytes.per.second", "0")];
    for policy in [policy(false, &size), policy(true, &size), policy(false, &rate)] {
        assert_eq!(inline_percent(policy, SMALL_BATCHES, 5, 0), 0);
    }
}

#[test]
fn large_requests_go_into_objects_while_the_log_is_full() {
    for has_wal in [false, true] {
        let full = || UploadPolicy { inline_in_flight_bytes: 8 << 20, ..policy(has_wal, &[]) };
        assert_eq!(inline_percent(full(), SMALL_BATCHES, 5, 0), 0);
        assert_eq!(inline_percent(full(), RequestShape { bytes: 1 << 14, ..SMALL_BATCHES }, 5, 0), 100);
    }
}

#[test]
fn a_wal_takes_small_batches_at_any_rate_and_single_large_ones() {
    let busy = || UploadPolicy { is_collecting: true, ..policy(true, &[]) };
    assert_eq!(inline_percent(busy(), SMALL_BATCHES, 5, 0), 100);
    assert_eq!(inline_percent(busy(), LARGE_BATCH, 5, 500), 100);
}

#[test]
fn a_stream_of_large_batches_bypasses_a_wal_at_any_pace() {
    for period_ms in 0..50 {
        assert!(inline_percent(policy(true, &[]), LARGE_BATCH, 5, period_ms) <= 3, "every {period_ms} ms");
    }
}

#[test]
fn an_idle_wal_takes_the_large_batches_of_a_client_with_one_request_in_flight() {
    assert!(inline_percent(policy(true, &[]), LARGE_BATCH, 1, 0) >= 99);
    let busy = UploadPolicy { inline_in_flight_bytes: 1_000_000, ..policy(true, &[]) };
    assert!(inline_percent(busy, LARGE_BATCH, 1, 0) <= 3);
}

#[test]
fn an_urgent_client_shortens_the_flush_unless_it_is_given() {
    let now = Instant::now();
    let times = |policy: UploadPolicy| {
        let policy = UploadPolicy { last_upload: Some(now), ..policy };
        let time = |urgency| policy.urgent_time(now, urgency).unwrap_or(policy.flush_time(now, 1 << 20));
        [Urgency::None, Urgency::Limited, Urgency::Blocked].map(|urgency| (time(urgency) - now).as_millis())
    };
    assert_eq!(times(policy(true, &[])), [250, 50, 20]);
    assert_eq!(times(policy(true, &[("ottla.cluster.flush.ms", "250")])), [250; 3]);
    assert_eq!(policy(true, &[]).urgent_time(now, Urgency::Blocked), Some(now));
}

#[test]
fn the_write_path_of_a_topic_overrides_every_guess() {
    for (has_wal, request) in
        [false, true].into_iter().flat_map(|wal| [(wal, SMALL_BATCHES), (wal, LARGE_BATCH)])
    {
        let inline =
            |write_path| inline_percent(policy(has_wal, &[]), RequestShape { write_path, ..request }, 5, 10);
        assert_eq!([WritePath::Fast, WritePath::Cheap].map(inline), [100, 0]);
    }
}
