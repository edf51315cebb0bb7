//! The servers of one case, the records that they have acknowledged, and the checks that all cases use.

use super::requests::{self, LIMIT, Record, TOPIC};
use crate::launch::postgres::{PASSWORD, Pair};
use crate::launch::{self, Deployment, Layout, Node, Program, cluster};
use crate::{files, process};
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// How long the nodes are watched for something that must not happen.
const OBSERVATION: Duration = Duration::from_millis(1000);

/// One thread for each node, which ends when its record is acknowledged.
pub(super) struct PendingWrites(Vec<JoinHandle<Result<Record, String>>>);

pub(super) struct Case {
    pub(super) deployment: Deployment,
    pub(super) pair: Pair,
    pub(super) binary: PathBuf,
    pub(super) folder: PathBuf,
    pub(super) acknowledged: Vec<Record>,
}

impl Case {
    /// Starts the bucket and PostgreSQL, but no node.
    pub(super) fn new(nodes: usize, binary: &Path, folder: &Path) -> Result<Case, String> {
        let program = Program::Ottla(binary.to_owned());
        let mut deployment = Deployment::builder(Layout::Bucket(nodes), folder).program(&program).build()?;
        let pair = deployment.start_postgres()?;
        let binary = binary.to_owned();
        Ok(Case { deployment, pair, binary, folder: folder.to_owned(), acknowledged: Vec::new() })
    }

    /// Starts all nodes, and writes a record through each.
    pub(super) fn start(&mut self) -> Result<(), String> {
        self.deployment.start_all()?;
        self.create_topic()?;
        self.write_and_verify()
    }

    /// Makes the nodes accept a primary without a synchronous standby from their next start.
    pub(super) fn trust_storage(&mut self) {
        self.deployment.set_wal(Some(&format!("{}&ottla_replication=storage", self.pair.url())));
    }

    /// Stops the nodes with SIGTERM.
    pub(super) fn stop(&mut self) -> Result<(), String> {
        self.check_nodes()?;
        self.deployment.stop_all();
        Ok(())
    }

    pub(super) fn check_nodes(&mut self) -> Result<(), String> {
        self.deployment.check()
    }

    /// Kills the leader and starts it again.
    pub(super) fn restart_leader(&mut self) -> Result<(), String> {
        self.check_nodes()?;
        let leader = self.deployment.leader()?;
        self.deployment.nodes[leader].start()
    }

    fn running_nodes(&self) -> impl Iterator<Item = SocketAddr> {
        self.deployment.nodes.iter().filter(|node| node.process().is_some()).map(Node::address)
    }

    /// Runs a command of `ottla` as a client of the first node.
    pub(super) fn client(&self, words: &[&str]) -> Result<String, String> {
        self.client_of(self.deployment.nodes[0].address(), words)
    }

    fn client_of(&self, node: SocketAddr, words: &[&str]) -> Result<String, String> {
        process::output(Command::new(&self.binary).args(words).args(["-b", &node.to_string()]), LIMIT)
    }

    /// A command of `ottla` that can reach both stores. The caller names them.
    pub(super) fn command(&self, words: &[&str]) -> Command {
        let mut command = Command::new(&self.binary);
        launch::ottla::use_store(command.args(words), self.deployment.store_port())
            .env("PGPASSWORD", PASSWORD);
        command
    }

    pub(super) fn create_topic(&self) -> Result<(), String> {
        self.client(&["topic", "create", TOPIC, "--partitions=1", "--if-not-exists"]).map(drop)
    }

    pub(super) fn begin_writes(&self) -> PendingWrites {
        let write = |node| requests::produce(node, format!("{:032x}", fastrand::u128(..)));
        PendingWrites(self.running_nodes().map(|node| std::thread::spawn(move || write(node))).collect())
    }

    /// Waits for the acknowledgements. Then every node must serve these records, and no earlier one may be missing.
    pub(super) fn finish_writes(&mut self, writes: PendingWrites) -> Result<(), String> {
        for write in writes.0 {
            process::wait_until(2 * LIMIT, "a write", || self.check_nodes().map(|()| write.is_finished()))?;
            let record = write.join().map_err(|_| "a producer has panicked")??;
            for node in self.running_nodes() {
                let mut batch = String::new();
                process::wait_until(LIMIT, &format!("offset {} on {node}", record.offset), || {
                    batch = requests::fetch(node, record.offset, LIMIT).unwrap_or_default();
                    Ok(!batch.is_empty())
                })?;
                expect_text(&batch, &record.value)?;
            }
            self.acknowledged.push(record);
        }
        self.verify(self.running_nodes().next().ok_or("no node runs")?)
    }

    pub(super) fn write_and_verify(&mut self) -> Result<(), String> {
        self.finish_writes(self.begin_writes())
    }

    /// Sends this many records to the first node, each a little after the one before and on a connection of its own.
    pub(super) fn write_burst(&mut self, count: usize, padding: &str) -> Result<(), String> {
        let node = self.deployment.nodes[0].address();
        let write = |_| {
            std::thread::sleep(Duration::from_millis(5));
            let value = format!("{:032x}{padding}", fastrand::u128(..));
            std::thread::spawn(move || requests::produce(node, value))
        };
        for write in Vec::from_iter((0..count).map(write)) {
            self.acknowledged.push(write.join().map_err(|_| "a producer has panicked")??);
        }
        Ok(())
    }

    /// The folder in which the store keeps the objects of the cluster.
    pub(super) fn bucket_folder(&self) -> PathBuf {
        self.folder.join("store/events/test")
    }

    /// The keys of those objects.
    pub(super) fn objects(&self) -> Result<BTreeSet<String>, String> {
        let mut find = Command::new("find");
        find.arg(self.bucket_folder()).args(["-ignore_readdir_race", "-type", "f", "-printf", r"%P\n"]);
        Ok(process::output(&mut find, LIMIT)?.lines().map(str::to_owned).collect())
    }

    /// Waits until the bucket has all that is acknowledged. The first new bundle may have been on its way already.
    pub(super) fn await_bundles(&self) -> Result<(), String> {
        let newest = || Ok::<_, String>(self.objects()?.into_iter().rfind(|key| key.starts_with("bundle/")));
        for _ in 0..2 {
            let before = newest()?;
            process::wait_until(LIMIT, "a new bundle", || Ok(newest()? > before))?;
        }
        Ok(())
    }

    pub(super) fn delete_object(&self, key: &str) -> Result<(), String> {
        std::fs::remove_file(self.bucket_folder().join(key)).map_err(|error| format!("{key}: {error}"))
    }

    /// Fails unless a consumer reads each acknowledged record at its offset, and no other value.
    pub(super) fn verify(&self, node: SocketAddr) -> Result<(), String> {
        let text = self.client_of(node, &["consume", TOPIC, "--exit-at-end", r"--format=%o %s\n"])?;
        let stored: BTreeSet<(&str, &str)> = text.lines().filter_map(|line| line.split_once(' ')).collect();
        for Record { offset, value } in &self.acknowledged {
            if !stored.contains(&(offset.to_string().as_str(), value.as_str())) {
                return Err(format!("the acknowledged record at offset {offset} is lost"));
            }
        }
        let values: BTreeSet<&str> = self.acknowledged.iter().map(|record| record.value.as_str()).collect();
        match stored.iter().find(|(_, value)| !values.contains(value)) {
            Some((offset, _)) => Err(format!("the record at offset {offset} was not sent to this cluster")),
            None => Ok(()),
        }
    }

    /// Fails if a node acknowledges or shows one of the writes. `action` is repeated meanwhile.
    pub(super) fn expect_hidden(
        &mut self,
        writes: &PendingWrites,
        when: &str,
        mut action: impl FnMut(&Pair) -> Result<(), String>,
    ) -> Result<(), String> {
        let end = self.acknowledged.iter().map(|record| record.offset + 1).max().unwrap_or(0);
        let begun = Instant::now();
        while begun.elapsed() < OBSERVATION {
            for node in self.running_nodes() {
                action(&self.pair)?;
                std::thread::sleep(OBSERVATION / 50);
                if requests::fetch(node, end, OBSERVATION / 10).is_some_and(|batch| !batch.is_empty()) {
                    return Err(format!("Fetch on {node} shows an unreplicated record {when}"));
                }
                if requests::end_offset(node, OBSERVATION / 10).is_some_and(|offset| offset > end) {
                    return Err(format!("ListOffsets on {node} counts an unreplicated record {when}"));
                }
            }
        }
        if writes.0.iter().any(JoinHandle::is_finished) {
            return Err(format!("a node has acknowledged an unreplicated record {when}"));
        }
        self.check_nodes()
    }

    /// Stops the standby, and returns writes that wait for it.
    pub(super) fn write_without_standby(&mut self) -> Result<PendingWrites, String> {
        self.pair.standby.kill();
        let writes = self.begin_writes();
        self.expect_hidden(&writes, "while the standby is stopped", |_| Ok(()))?;
        Ok(writes)
    }

    /// Each cancelled wait makes a row visible that only the primary has.
    pub(super) fn cancel_waits(&mut self, writes: &PendingWrites, when: &str) -> Result<(), String> {
        self.expect_hidden(writes, when, |pair| pair.primary.cancel_waits().map(drop))
    }

    /// Returns writes whose rows are visible on the primary, and missing on the standby.
    pub(super) fn write_unreplicated_rows(&mut self) -> Result<PendingWrites, String> {
        let writes = self.write_without_standby()?;
        process::wait_until(LIMIT, "a commit that waits", || Ok(self.pair.primary.cancel_waits()? > 0))?;
        self.cancel_waits(&writes, "after cancelled waits")?;
        Ok(writes)
    }

    pub(super) fn expect_no_password_in_logs(&self) -> Result<(), String> {
        let mut logs = self.deployment.nodes.iter().map(Node::log).filter(|log| log.exists());
        logs.try_for_each(|log| expect_no_password(&files::read(&log)?, &log.display().to_string()))
    }
}

impl Drop for Case {
    /// A node whose database is down would take seconds to stop.
    fn drop(&mut self) {
        self.deployment.nodes.iter_mut().for_each(Node::kill);
    }
}

/// The case of letters does not matter.
pub(super) fn expect_text(text: &str, part: &str) -> Result<(), String> {
    let is_found = text.to_lowercase().contains(&part.to_lowercase());
    if is_found { Ok(()) } else { Err(format!("{part:?} is missing in {text:?}")) }
}

pub(super) fn expect_no_password(text: &str, place: &str) -> Result<(), String> {
    // No escaping changes this part.
    let plain = PASSWORD.rsplit(':').next().unwrap_or(PASSWORD);
    if text.contains(plain) { Err(format!("{place} shows the password")) } else { Ok(()) }
}

/// Waits until the node ends with an error whose last lines have this text.
pub(super) fn expect_failure(node: &mut Node, reason: &str) -> Result<(), String> {
    let status = node.await_end(LIMIT).map_err(|why| format!("expected {reason:?}, but {why}"))?;
    let output = node.output();
    if status.code().is_none_or(|code| code == 0) || output.contains("panicked") {
        return Err(format!("expected {reason:?}, but the node has ended with {status}: {output}"));
    }
    let lines: Vec<&str> = output.lines().collect();
    expect_text(&lines[lines.len().saturating_sub(5)..].join("\n"), reason)
}

/// Starts the node, which must end for this reason before it serves.
pub(super) fn expect_refusal(node: &mut Node, reason: &str) -> Result<(), String> {
    node.spawn()?;
    process::wait_until(LIMIT, &format!("a refusal with {reason:?}"), || {
        let has_ended = node.check().is_err();
        match cluster::announcement(node) {
            Some(line) => Err(format!("expected a refusal with {reason:?}, but: {line}")),
            None => Ok(has_ended),
        }
    })?;
    expect_failure(node, reason)
}
