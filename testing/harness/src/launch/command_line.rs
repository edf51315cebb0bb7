//! The launcher for people and for programs in other languages: `cargo xtask launch` and `cargo xtask kafka`.

use super::{Node, Program, Storage};
use crate::files;
use crate::process::Guard;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// The broker to run.
#[derive(clap::Args)]
pub struct Options {
    #[arg(value_parser = ["ottla", "kafka"])]
    program: String,
    #[command(flatten)]
    node: NodeOptions,
    /// The binary of Ottla [default: OTTLA_BINARY, or a release build of this tree]
    #[arg(long)]
    binary: Option<PathBuf>,
    /// Let the further arguments choose Ottla's storage, instead of keeping the data in --dir.
    #[arg(long)]
    custom_storage: bool,
    /// Further arguments of `ottla serve`; Apache Kafka ignores them.
    #[arg(last = true)]
    flags: Vec<String>,
}

/// The options that both brokers have.
#[derive(clap::Args)]
pub struct NodeOptions {
    /// The port of 127.0.0.1 to listen on.
    #[arg(long, default_value_t = 9092)]
    port: u16,
    /// Keep the data in this folder, where a later start finds it [default: a fresh one below target/]
    #[arg(long)]
    dir: Option<PathBuf>,
    /// The address that clients receive.
    #[arg(long, value_name = "HOST:PORT")]
    advertise: Option<String>,
    /// The id that the nodes of one cluster of Apache Kafka share; Ottla ignores it.
    #[arg(long, value_name = "ID")]
    cluster_id: Option<String>,
    /// A setting under Kafka's name; may be given more than once.
    #[arg(long, value_name = "NAME=VALUE", value_parser = setting)]
    set: Vec<(String, String)>,
}

fn setting(text: &str) -> Result<(String, String), String> {
    let (name, value) = text.split_once('=').ok_or("a setting is NAME=VALUE")?;
    Ok((name.to_owned(), value.to_owned()))
}

impl NodeOptions {
    fn node(self, program: Program) -> Result<Node, String> {
        let folder = self.dir.map_or_else(|| files::fresh_folder(&format!("launch/{}", self.port)), Ok)?;
        let mut node = Node::new(program, folder)?;
        node.port = self.port;
        node.advertised = self.advertise;
        node.cluster_id = self.cluster_id;
        node.settings = self.set;
        Ok(node)
    }
}

/// Replaces this process by the broker, so that the caller has its output and can send it signals.
pub(crate) fn exec(options: Options) -> Result<(), String> {
    let mut node = options.node.node(Program::named(&options.program, options.binary)?)?;
    node.flags = options.flags;
    if options.custom_storage {
        node.storage = Storage::Custom;
    }
    let mut command = node.command()?;
    let error = command.exec();
    Err(format!("cannot start {command:?}: {error}"))
}

/// Runs Apache Kafka until it is interrupted, and prints one line when it answers.
pub(crate) fn run_kafka(options: NodeOptions) -> Result<(), String> {
    let started = Instant::now();
    let mut node = options.node(Program::Kafka)?;
    node.start()?;
    println!(
        "{} is ready on {} after {} ms, process {}, data in {}",
        node.program.title(),
        node.address(),
        started.elapsed().as_millis(),
        node.process().map_or(0, Guard::id),
        node.folder.display()
    );
    loop {
        node.check()?;
        std::thread::sleep(Duration::from_millis(100));
    }
}
