//! The brokers of a soak, and what they use of the machine.

use super::Options;
use super::metrics::Metrics;
use super::sample::Brokers;
use crate::files;
use crate::launch::{Deployment, Layout, Node, Program};
use crate::throttled_volume::{Device, FileSystem};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The folder of a broker that is not part of a cluster.
const SINGLE_NODE: &str = "node-1";

/// How long each request to a cluster's store takes.
const STORE_DELAY: Duration = Duration::from_millis(30);

/// With these, every kind of job runs many times within three minutes.
const SMALL_LIMITS: [(&str, u64); 7] = [
    ("ottla.runs.max", 8),
    ("ottla.run.max.bytes", 64 << 20),
    ("ottla.tail.max.batches", 20_000),
    ("ottla.snapshot.bytes", 64 << 20),
    ("ottla.erase.delay.ms", 2000),
    ("log.retention.check.interval.ms", 10_000),
    ("log.cleaner.backoff.ms", 2000),
];

#[derive(Clone, Copy, PartialEq, clap::ValueEnum)]
pub(super) enum Target {
    /// One node of Ottla with a data folder.
    Disk,
    /// Three nodes of Ottla on a store in memory whose requests take 30 ms.
    Cluster,
    /// One node of Apache Kafka. Latency and memory are not judged.
    Kafka,
}

impl Target {
    pub(super) fn name(self) -> &'static str {
        match self {
            Target::Disk => "disk",
            Target::Cluster => "cluster",
            Target::Kafka => "kafka",
        }
    }
}

/// Dropping this ends the processes and removes their data. Their logs stay.
pub(super) struct Subject {
    pub(super) deployment: Deployment,
    pub(super) metrics: Metrics,
    pub(super) kills: usize,
    target: Target,
    pub(super) volume: Option<Device>,
    data: PathBuf,
}

impl Subject {
    pub(super) fn start(options: &Options, folder: &Path) -> Result<Subject, String> {
        let program = Program::named(options.against.name(), None)?;
        let target = options.against;
        let builder = if target == Target::Cluster {
            // A store on the disk would take as much CPU as the brokers, and its stalls would count against them.
            Deployment::builder(Layout::Bucket(3), folder).store_in_memory(STORE_DELAY)
        } else {
            Deployment::builder(Layout::Folder, folder)
        };
        let deployment = builder.program(&program).build()?;
        let data = deployment.nodes[0].data();
        // With room to spare, because a broker behaves differently on a nearly full disk.
        let volume_bytes = (1.5 * options.max_space_bytes()) as u64;
        let file_system = if options.varied { FileSystem::Ext4WithDiscard } else { FileSystem::Ext4 };
        let volume =
            options.throttled.then(|| Device::mount(&data, volume_bytes, file_system)).transpose()?;
        let mut subject = Subject { deployment, metrics: Metrics::default(), kills: 0, target, volume, data };
        for node in &mut subject.deployment.nodes {
            if options.against == Target::Kafka {
                // Kafka frees the space of DeleteRecords only at this check, so its default overfills the disk.
                node.set([("log.retention.check.interval.ms", 30_000)]);
            } else {
                let address = subject.metrics.add_node(node.reserve_port()?);
                node.flags = vec!["--http=off".into(), "--stalls=200".into(), format!("--metrics={address}")];
            }
            if options.kill {
                node.set(SMALL_LIMITS);
            }
            node.start_limit = Duration::from_secs(240);
            node.start()?;
        }
        Ok(subject)
    }

    /// Unmounts the volume that an interrupted soak has left in its folder.
    pub(super) fn remove_leftover_volume(folder: &Path) {
        Device::remove_leftover(&folder.join(SINGLE_NODE).join("data"));
    }

    pub(super) fn bootstrap(&self) -> String {
        self.deployment.nodes.iter().map(|node| node.address().to_string()).collect::<Vec<_>>().join(",")
    }

    pub(super) fn observe(&mut self) -> Brokers {
        let resident_bytes = |node| 1024.0 * process_figure(node, "status", "VmRSS:").unwrap_or(0.0);
        let mut brokers = Brokers {
            resident_bytes: self.deployment.nodes.iter().map(resident_bytes).collect(),
            space_bytes: self.space_bytes() as f64,
            kills: self.kills,
            ..self.metrics.observe()
        };
        if let Some(kafka) = self.deployment.nodes.iter().find(|node| matches!(node.program, Program::Kafka))
        {
            brokers.log_bytes = process_figure(kafka, "io", "write_bytes:").unwrap_or(0.0);
            brokers
                .jobs
                .insert("compaction", kafka.output().matches(" cleaned log compacted-").count() as f64);
        }
        brokers
    }

    fn space_bytes(&self) -> u64 {
        if self.target == Target::Cluster {
            self.deployment.memory_store().objects().values().map(|object| object.len() as u64).sum()
        } else {
            allocated_bytes(&self.data)
        }
    }
}

impl Drop for Subject {
    fn drop(&mut self) {
        self.deployment.kill_all();
        self.volume = None;
        if let Err(error) = files::remove_folder(&self.data) {
            eprintln!("{error}");
        }
    }
}

fn process_figure(node: &Node, file: &str, label: &str) -> Option<f64> {
    let text = std::fs::read_to_string(format!("/proc/{}/{file}", node.process()?.id())).ok()?;
    text.lines().find_map(|line| line.strip_prefix(label))?.split_whitespace().next()?.parse().ok()
}

/// Holes do not count, and neither do files that the broker removes during the walk.
fn allocated_bytes(folder: &Path) -> u64 {
    let entries = folder.read_dir().into_iter().flatten().flatten();
    let sizes = entries.map(|entry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => allocated_bytes(&entry.path()),
        Ok(metadata) => 512 * metadata.blocks(),
        Err(_) => 0,
    });
    sizes.sum()
}
