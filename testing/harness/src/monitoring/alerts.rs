//! Causes each lasting failure of the guides, and waits for its alerts.

use super::prometheus::Prometheus;
use super::scraped::{LIMIT, deploy, poll, produce, start};
use crate::launch::{Deployment, Layout};
use crate::launch::{Node, Program};
use crate::{files, process};
use std::fs::{File, Permissions};
use std::io;
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt;
use std::time::{Duration, Instant};

/// Longer than the time that any rule about availability waits.
const WATCH_TIME: Duration = Duration::from_secs(7 * 60);

/// Writes records until these alerts have fired. The writes may fail.
fn expect(deployment: &Deployment, prometheus: &Prometheus, expected: &[&str]) -> Result<String, String> {
    let outcome = poll(WATCH_TIME, &format!("the alerts {expected:?}"), || {
        let _ = produce(deployment, "record\n", &["--timeout=2"]);
        let fired = prometheus.fired()?;
        Ok(expected.iter().all(|name| fired.contains(*name)))
    });
    let summary = format!("fired: {:?}", prometheus.fired()?);
    outcome.map_err(|why| format!("{why}; {summary}")).map(|()| summary)
}

/// Writes records until `end`, and fails if any alert has fired.
fn expect_none(deployment: &Deployment, prometheus: &Prometheus, end: Instant) -> Result<String, String> {
    poll(2 * WATCH_TIME, "the end of the watch", || {
        produce(deployment, "record\n", &[]).map(|()| Instant::now() > end)
    })?;
    let fired = prometheus.fired()?;
    if fired.is_empty() {
        Ok("no alert has fired".to_owned())
    } else {
        Err(format!("false alerts: {fired:?}"))
    }
}

pub(super) fn rolling_restart(program: &Program, name: &str) -> Result<String, String> {
    let mut deployment = deploy(Layout::Wal(3), program, name)?;
    let prometheus = start(&mut deployment)?;
    let end = Instant::now() + WATCH_TIME;
    for index in 0..deployment.nodes.len() {
        deployment.nodes[index].stop();
        // Long enough for two scrapes to miss the node.
        expect_none(&deployment, &prometheus, Instant::now() + Duration::from_secs(20))?;
        deployment.nodes[index].start()?;
    }
    expect_none(&deployment, &prometheus, end)
}

pub(super) fn healthy_archive(program: &Program, name: &str) -> Result<String, String> {
    let mut deployment = deploy(Layout::Archive, program, name)?;
    let prometheus = start(&mut deployment)?;
    expect_none(&deployment, &prometheus, Instant::now() + WATCH_TIME)
}

pub(super) fn bucket_away(program: &Program, name: &str) -> Result<String, String> {
    let mut deployment = deploy(Layout::Bucket(3), program, name)?;
    let prometheus = start(&mut deployment)?;
    deployment.store_server().guard.pause();
    expect(&deployment, &prometheus, &["OttlaUnavailable", "OttlaNodeNotReady"])
}

/// The replicas cannot take over without the bucket.
pub(super) fn no_leader(program: &Program, name: &str) -> Result<String, String> {
    let mut deployment = deploy(Layout::Bucket(3), program, name)?;
    let prometheus = start(&mut deployment)?;
    let leader = deployment.leader()?;
    deployment.store_server().guard.pause();
    deployment.nodes[leader].kill();
    expect(&deployment, &prometheus, &["OttlaUnavailable", "OttlaDown"])
}

pub(super) fn missing_node(program: &Program, name: &str) -> Result<String, String> {
    let mut deployment = deploy(Layout::Bucket(3), program, name)?;
    let prometheus = start(&mut deployment)?;
    let leader = deployment.leader()?;
    deployment.nodes[leader].kill();
    let summary = expect(&deployment, &prometheus, &["OttlaDown", "OttlaNodeMissing"])?;
    if prometheus.fired()?.contains("OttlaUnavailable") {
        return Err(format!("the remaining nodes count as unavailable; {summary}"));
    }
    Ok(summary)
}

pub(super) fn standby_down(program: &Program, name: &str) -> Result<String, String> {
    let mut deployment = deploy(Layout::Wal(3), program, name)?;
    let prometheus = start(&mut deployment)?;
    deployment.database.iter_mut().for_each(|pair| pair.standby.kill());
    expect(&deployment, &prometheus, &["OttlaWalStalled", "OttlaUnavailable"])
}

pub(super) fn bucket_away_with_wal(program: &Program, name: &str) -> Result<String, String> {
    let mut deployment = deploy(Layout::Wal(3), program, name)?;
    let prometheus = start(&mut deployment)?;
    deployment.store_server().guard.pause();
    expect(&deployment, &prometheus, &["OttlaWalNotCopied", "OttlaNodeFault"])
}

pub(super) fn archive_away(program: &Program, name: &str) -> Result<String, String> {
    let mut deployment = deploy(Layout::Archive, program, name)?;
    let prometheus = start(&mut deployment)?;
    deployment.store_server().guard.pause();
    expect(&deployment, &prometheus, &["OttlaArchiveBehind"])
}

/// The store accepts the log, but no run: it keeps objects as files, and a file blocks the directory of the runs.
pub(super) fn stalled_maintenance(program: &Program, name: &str) -> Result<String, String> {
    let mut deployment = deploy(Layout::Bucket(3), program, name)?;
    deployment.set([("ottla.tail.max.batches", 20)]);
    let prometheus = start(&mut deployment)?;
    files::write(&deployment.folder.join("store/events/test/run"), "")?;
    expect(&deployment, &prometheus, &["OttlaRewritesFailing"])
}

/// Each write comes from a new producer, and the topic has more partitions than series.
pub(super) fn limits(program: &Program, name: &str) -> Result<String, String> {
    let mut deployment = deploy(Layout::Folder, program, name)?;
    deployment.nodes[0].set([
        ("ottla.producers.max", 1),
        ("ottla.metrics.series.max", 1),
        ("max.connections", 20),
    ]);
    let prometheus = start(&mut deployment)?;
    expect(&deployment, &prometheus, &["OttlaLimitReached", "OttlaSeriesLeftOut"])?;
    let _crowd: Vec<_> = (0..30).map(|_| TcpStream::connect(deployment.nodes[0].address())).collect();
    expect(&deployment, &prometheus, &["OttlaConnectionsTurnedAway"])
}

/// The broker runs in a mount namespace of its own, in which its data is on a small file system. Another
/// program then fills that.
pub(super) fn full_disk(program: &Program, name: &str) -> Result<String, String> {
    const SCRIPT: &str = r#"#!/bin/sh
exec unshare --map-root-user --mount sh -c 'mount -t tmpfs -o size=3g disk "$DISK" && exec "$OTTLA" "$@"' sh "$@"
"#;
    let mut deployment = deploy(Layout::Folder, program, name)?;
    let script = deployment.folder.join("on-small-disk");
    files::write(&script, SCRIPT)?;
    std::fs::set_permissions(&script, Permissions::from_mode(0o755)).map_err(|error| error.to_string())?;
    let node = &mut deployment.nodes[0];
    files::create_folder(&node.data())?;
    node.environment.push(("DISK", node.data().display().to_string()));
    node.environment.push(("OTTLA", crate::launch::ottla::binary().display().to_string()));
    node.program = Program::Ottla(script);
    let prometheus = start(&mut deployment)?;

    let has_room = || Ok(!prometheus.query("ottla_disk_free_bytes > 2 * 1024 ^ 3")?.is_empty());
    poll(LIMIT, "a scrape of the empty disk", has_room)?;
    fill_disk(&deployment.nodes[0])?;
    let megabytes = format!("{}\n", "x".repeat(500_000)).repeat(8);
    process::wait_until(LIMIT, "the disk is full", || {
        Ok(produce(&deployment, &megabytes, &["--timeout=5"]).is_err())
    })?;
    expect(&deployment, &prometheus, &["OttlaDiskAlmostFull"])
}

fn fill_disk(node: &Node) -> Result<(), String> {
    let id = node.process().ok_or("the broker has exited")?.id();
    let path = format!("/proc/{id}/root{}/filler", node.data().display());
    let filled = File::create(&path).and_then(|mut file| io::copy(&mut io::repeat(0), &mut file));
    match filled {
        Err(error) if error.kind() != io::ErrorKind::StorageFull => {
            Err(format!("cannot write {path}: {error}"))
        }
        _ => Ok(()),
    }
}

/// The outbox has no URL.
pub(super) fn outbox_stopped(program: &Program, name: &str) -> Result<String, String> {
    let mut deployment = deploy(Layout::Archive, program, name)?;
    deployment.nodes[0].set([("ottla.outbox.shop.delete", true)]);
    let prometheus = start(&mut deployment)?;
    expect(&deployment, &prometheus, &["OttlaOutboxStopped"])
}
