//! Figures of the process: requests, connections, memory, the log.

use super::{Labels, MetricsEncoder};
use crate::{App, build_info};
use ottla_broker::host::RoleEnd;
use ottla_broker::{ApiMetrics, Metrics};
use ottla_wire::ApiKey;
use std::fmt;
use std::time::SystemTime;

const NANOS: f64 = 1e9;

pub(super) fn process(app: &App, encoder: &mut MetricsEncoder<'_>) -> fmt::Result {
    let build = vec![("version", env!("CARGO_PKG_VERSION").into()), ("commit", build_info::commit().into())];
    encoder.gauges("ottla_build_info", "The running Ottla version and its commit", [(build, 1_u32)])?;
    encoder.gauge(
        "process_start_time_seconds",
        "When the broker started, in seconds since the Unix epoch",
        app.started_at.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs_f64(),
    )?;
    encoder.gauge(
        "ottla_uptime_seconds",
        "Time since the broker started",
        app.started.elapsed().as_secs_f64(),
    )?;
    let address = app.broker.advertised().to_string();
    let id = app.broker.node_id().to_string();
    let labels = vec![("address", address.into()), ("id", id.into())];
    encoder.gauges("kafka_broker_info", "The advertised address and id of a broker", [(labels, 1_u32)])?;
    let is_leader = u32::from(!app.broker.is_replica());
    encoder.gauge("ottla_is_leader", "1 if this node writes the log, 0 on a replica", is_leader)?;
    let spares = app.broker.health().spares().len() as u32;
    encoder.gauge("ottla_spares", "Spares of the cluster that are ready to take over", spares)?;
    encoder.gauge("kafka_brokers", "Brokers in the cluster", app.broker.nodes().len().max(1) as u32)
}

pub(super) fn requests(metrics: &Metrics, encoder: &mut MetricsEncoder<'_>) -> fmt::Result {
    let name = |key: ApiKey| -> Labels<'static> { vec![("api", key.name().into())] };
    let used: Vec<(ApiKey, &ApiMetrics)> = metrics.apis().filter(|(_, api)| api.bytes_in.get() > 0).collect();
    let by_api =
        |figure: fn(&ApiMetrics) -> u64| used.iter().map(move |(key, api)| (name(*key), figure(api)));
    encoder.counters("ottla_requests", "Completed requests", by_api(|api| api.latency().count()))?;
    encoder.counters(
        "ottla_requests_forwarded",
        "Requests that this replica forwarded to the leader, which also counts them",
        by_api(|api| api.forwarded.get()),
    )?;
    let errors = used.iter().flat_map(|(key, api)| {
        let row = move |(code, count): (ottla_wire::ErrorCode, u64)| {
            let mut labels = name(*key);
            labels.push(("error", code.name().into()));
            (labels, count)
        };
        api.errors().into_iter().map(row)
    });
    encoder.counters(
        "ottla_request_errors",
        "Error codes in responses, including topic-level and partition-level errors",
        errors,
    )?;
    encoder.histograms(
        "ottla_request_duration_seconds",
        "Time from the start of a request until its response was ready, including any wait that the client \
         asked for",
        NANOS,
        used.iter().map(|(key, api)| (name(*key), api.latency())),
    )?;
    encoder.histograms(
        "ottla_request_work_seconds",
        "Request duration, excluding time spent waiting for records or group members",
        NANOS,
        used.iter().map(|(key, api)| (name(*key), api.work())),
    )?;
    encoder.counters(
        "ottla_request_wait_seconds",
        "Time that requests spent waiting for records or group members",
        by_api(|api| api.wait_nanos.get()).map(|(labels, nanos)| (labels, nanos as f64 / NANOS)),
    )?;
    encoder.counters("ottla_request_bytes", "Request bytes received", by_api(|api| api.bytes_in.get()))?;
    encoder.counters("ottla_response_bytes", "Response bytes sent", by_api(|api| api.bytes_out.get()))?;
    encoder.counters(
        "ottla_requests_broken",
        "Requests whose connection was closed without a response",
        by_api(|api| api.broken.get()),
    )?;
    encoder.counter(
        "ottla_requests_malformed",
        "Requests that were unreadable or used an unsupported API or version; their connections were closed",
        metrics.malformed.get(),
    )
}

pub(super) fn connections(app: &App, encoder: &mut MetricsEncoder<'_>) -> fmt::Result {
    let metrics = app.broker.metrics();
    let accepted = metrics.accepted.get();
    let open = accepted.saturating_sub(metrics.closed.get());
    encoder.gauge("ottla_connections", "Open Kafka client connections", open)?;
    encoder.counter("ottla_connections_accepted", "Accepted connections", accepted)?;
    encoder.counter(
        "ottla_connections_turned_away",
        "Connections closed immediately because max.connections was reached",
        metrics.turned_away.get(),
    )?;
    encoder.gauge(
        "ottla_forwarded_connections",
        "Open connections between nodes that carry the requests of a replica's client",
        app.broker.forwarded_connections(),
    )?;
    encoder.counters(
        "ottla_limit_reached",
        "Forwarded connections, fetch sessions and active producers that a limit has turned away",
        metrics.limits.counts().map(|(name, count)| (vec![("limit", name.into())], count)),
    )?;
    let ottla_broker::CrossZoneMetrics { to_leader, from_leader, to_consumers } = &metrics.cross_zone;
    let traffic = [("to_leader", to_leader), ("from_leader", from_leader), ("to_consumers", to_consumers)];
    encoder.counters(
        "ottla_cross_zone_bytes",
        "Bytes that this node has exchanged with the leader or sent to consumers in another zone",
        traffic.map(|(name, bytes)| (vec![("traffic", name.into())], bytes.get())),
    )?;
    let memory = app.broker.memory();
    let budget =
        |name: &'static str, bytes: u64| -> (Labels<'static>, u64) { (vec![("of", name.into())], bytes) };
    encoder.gauges(
        "ottla_buffer_held_bytes",
        "Bytes held by in-flight requests, and by responses with records that clients have not yet received",
        [budget("requests", memory.requests_held), budget("responses", memory.answers_held)],
    )?;
    encoder.gauges(
        "ottla_buffer_limit_bytes",
        "Limit on the bytes held by requests and by responses",
        [budget("requests", memory.requests_limit), budget("responses", memory.answers_limit)],
    )?;
    let ended = |result: &'static str, count: u64| -> (Labels<'static>, u64) {
        (vec![("result", result.into())], count)
    };
    encoder.counter(
        "ottla_early_acks",
        "Steps of transactions that were acknowledged without waiting for the log",
        metrics.early_acks.get(),
    )?;
    encoder.counter(
        "ottla_early_ack_refused_commits",
        "Commits that were refused because a crash may have lost steps that were acknowledged early",
        metrics.refused_commits.get(),
    )?;
    encoder.gauge(
        "ottla_early_ack_witness",
        "The id of the replica that holds the steps which are acknowledged early, or -1",
        app.broker.witness().unwrap_or(-1),
    )?;
    encoder.counter(
        "ottla_witness_sent_bytes",
        "Bytes of records that the leader has sent to its witness",
        metrics.witness_bytes.get(),
    )?;
    encoder.counter(
        "ottla_witness_recovered_records",
        "Log records that this leader has fetched from the witness of its predecessor",
        metrics.recovered_records.get(),
    )?;
    encoder.counters(
        "ottla_transactions_ended",
        "Transactions that committed, or aborted for any reason",
        [ended("commit", metrics.committed.get()), ended("abort", metrics.aborted.get())],
    )
}

pub(super) fn log(app: &App, encoder: &mut MetricsEncoder<'_>) -> fmt::Result {
    let reader = app.broker.reader();
    let failed = u32::from(app.ended.borrow().as_ref().is_some_and(RoleEnd::is_log_failure));
    encoder.gauge(
        "ottla_log_failed",
        "1 once the log has failed and no more writes are acknowledged",
        failed,
    )?;
    encoder.gauge("ottla_log_end_bytes", "Position of the end of the log", reader.end().0)?;
    encoder.gauge(
        "ottla_log_durable_bytes",
        "Position up to which the log is durable",
        reader.durable().0,
    )?;
    let stats = reader.stats();
    encoder.histograms(
        "ottla_log_sync_duration_seconds",
        "Log sync duration; the count is the number of syncs",
        NANOS,
        [(Labels::new(), stats.syncs.view())],
    )?;
    encoder.histograms(
        "ottla_log_group_bytes",
        "Bytes written per log sync",
        1.0,
        [(Labels::new(), stats.group_bytes.view())],
    )?;
    encoder.histograms(
        "ottla_log_group_records",
        "Log records written per log sync",
        1.0,
        [(Labels::new(), stats.group_records.view())],
    )?;
    tail(app.broker.metrics(), encoder)?;
    let requests = reader.bucket_requests().map(|(class, count)| (vec![("class", class.into())], count));
    encoder.counters("ottla_bucket_requests", "Requests to the bucket, by pricing class", requests)?;
    let bytes =
        reader.bucket_bytes().map(|(direction, bytes)| (vec![("direction", direction.into())], bytes));
    encoder.counters("ottla_bucket_bytes", "Bytes sent to the bucket and received from it", bytes)?;
    encoder.counters(
        "ottla_bucket_throttled_requests",
        "Bucket requests that returned status 429 or 503",
        reader.throttled_requests().map(|count| (Labels::new(), count)),
    )?;
    encoder.gauges(
        "ottla_bucket_undeleted_objects",
        "Released objects that the bucket has failed to delete",
        reader.undeleted_objects().map(|count| (Labels::new(), count)),
    )?;
    let skew = reader.noticeboard().and_then(|board| board.clock_skew());
    encoder.gauges(
        "ottla_clock_skew_seconds",
        "How far this node's clock is ahead of the bucket's",
        skew.map(|skew| (Labels::new(), skew.millis as f64 / 1000.0)),
    )?;
    read_cache(app, encoder)?;
    let lag = reader.archive_lag().map(|bytes| (Labels::new(), bytes));
    encoder.gauges(
        "ottla_archive_lag_bytes",
        "Acknowledged log bytes that are not yet in the archive",
        lag,
    )?;
    encoder.gauges(
        "ottla_archive_backfill_bytes",
        "About how much data from before the archive was added is not in it yet; 0 once it is complete",
        reader.backfill_bytes().map(|bytes| (Labels::new(), bytes)),
    )?;
    let lag = reader.wal_lag().map(|bytes| (Labels::new(), bytes));
    encoder.gauges("ottla_wal_bucket_lag_bytes", "Acknowledged log bytes that exist only in the WAL", lag)?;
    let stall = reader.wal_stall().map(|time| (Labels::new(), time.as_secs_f64()));
    encoder.gauges("ottla_wal_stall_seconds", "How long the oldest write has waited for the WAL", stall)?;
    let free = app.disk_free().map(|free| (Labels::new(), free));
    encoder.gauges("ottla_disk_free_bytes", "Free space on the volume that holds the data", free)
}

fn read_cache(app: &App, encoder: &mut MetricsEncoder<'_>) -> fmt::Result {
    let stats = app.broker.reader().read_cache_stats();
    encoder.gauges(
        "ottla_read_cache_bytes",
        "Memory used by ranges downloaded for consumers of older records",
        stats.map(|stats| (Labels::new(), stats.held_bytes)),
    )?;
    encoder.counters(
        "ottla_read_cache_downloaded_bytes",
        "Bytes downloaded into the read cache",
        stats.map(|stats| (Labels::new(), stats.downloaded_bytes)),
    )?;
    encoder.counters(
        "ottla_read_cache_served_bytes",
        "Bytes served from the read cache",
        stats.map(|stats| (Labels::new(), stats.served_bytes)),
    )?;
    encoder.counters(
        "ottla_read_cache_refusals",
        "Downloads needed by a request that did not fit in the read cache",
        stats.map(|stats| (Labels::new(), stats.refused_downloads)),
    )
}

fn tail(metrics: &Metrics, encoder: &mut MetricsEncoder<'_>) -> fmt::Result {
    encoder.gauge(
        "ottla_tail_bytes",
        "Bytes from the first batch that is not yet in a run to the end of the log",
        metrics.tail_bytes.get(),
    )?;
    encoder.gauge(
        "ottla_tail_batches",
        "Batches and markers that are not yet in a run",
        metrics.tail_batches.get(),
    )?;
    encoder.gauge(
        "ottla_adopted_bytes",
        "Bytes of batches that are kept in their original segments",
        metrics.adopted_bytes.get(),
    )?;
    encoder.counter(
        "ottla_uploaded_bytes",
        "Batch bytes that this replica has written to data objects",
        metrics.uploaded.get(),
    )?;
    encoder.counter(
        "ottla_jobs_for_leader",
        "Rewrite jobs completed by this replica",
        metrics.jobs_for_leader.get(),
    )?;
    encoder.gauge("ottla_runs", "Number of runs", metrics.runs.get())?;
    encoder.counter(
        "ottla_rewrites_failed",
        "Failed attempts to write runs; each is retried",
        metrics.rewrites_failed.get(),
    )?;
    encoder.counter(
        "ottla_produce_throttled",
        "Produce requests whose connection was muted because the tail was nearly full",
        metrics.throttled.get(),
    )?;
    encoder.counter(
        "ottla_produce_waited",
        "Produce requests that waited because the tail was full",
        metrics.waited.get(),
    )?;
    encoder.counter(
        "ottla_producers_forgotten",
        "Producers evicted from a partition because they were idle or exceeded ottla.producers.max; a batch \
         that such a producer retries is appended again",
        metrics.producers_forgotten.get(),
    )
}
