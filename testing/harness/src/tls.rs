//! `cargo xtask tls`: plays the stores, keys and certificates of e2e/tls/cases.tsv to Apache Kafka and to Ottla.
//!
//! The files are made anew by keytool and OpenSSL. Java's client plays each case to both brokers. Ottla's commands play
//! it to Ottla in the test `tls_cases`, and here to Kafka if both brokers accept it.

use crate::access::AUTHORIZER;
use crate::launch::{self, Node, Program, Storage, kafka};
use crate::process::{self, Guard};
use crate::{files, machine};
use clap::Args;
use ottla_test_support::tls_cases::{self, Case, Settings, properties};
use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{ChildStdout, Command, Stdio};
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(120);

/// The anonymous user is for the listeners without TLS.
const ACCESS: [(&str, &str); 2] =
    [("authorizer.class.name", AUTHORIZER), ("super.users", "User:CN=client;User:ANONYMOUS")];

/// What to run.
#[derive(Args)]
pub struct Options {
    /// Play the committed files instead of new ones.
    #[arg(long, conflicts_with = "bless")]
    committed: bool,
    /// Play only the cases whose name contains this text.
    #[arg(long, default_value = "")]
    only: String,
    /// Replace the committed files with the new ones.
    #[arg(long)]
    bless: bool,
}

/// Fails if a verdict differs from the table.
pub(crate) fn run(options: &Options) -> Result<(), String> {
    let folder = files::fresh_folder("tls")?;
    let committed = process::root().join("e2e/tls/files");
    let files = if options.committed || options.bless { committed } else { folder.join("files") };
    if !options.committed {
        make_files(&files)?;
    }
    let mut cases = tls_cases::read(&process::root().join("e2e/tls/cases.tsv"), &files)?;
    cases.retain(|case| case.name.contains(&options.only));
    if cases.is_empty() {
        return Err(format!("no case has {:?} in its name", options.only));
    }
    let mut player = Player::start(folder)?;
    let (_node, ports) = player.start_kafka(&cases)?;
    let mut differences = 0;
    for case in &cases {
        let on_kafka = match &ports[&case.broker] {
            Ok(port) => player.ask("play", &case.client_at(*port))?,
            Err(reason) => Err(reason.clone()),
        };
        let mut verdicts =
            vec![("kafka", case.kafka, on_kafka), ("java", case.java, player.play_to_ottla(case)?)];
        if let (true, Ok(port)) = (case.kafka && case.ottla, &ports[&case.broker]) {
            verdicts.push(("ottla to kafka", true, player.play_commands(case, *port)?));
        }
        for (column, expected, verdict) in verdicts {
            let mark = if verdict.is_ok() == expected { "ok" } else { "DIFFERS" };
            differences += usize::from(verdict.is_ok() != expected);
            let verdict = verdict.map_or_else(|reason| format!("no: {reason}"), |()| "yes".to_owned());
            println!("{mark}\t{}\t{column}\t{verdict}", case.name);
        }
    }
    println!("{} cases, {differences} verdicts differ from e2e/tls/cases.tsv", cases.len());
    if differences == 0 { Ok(()) } else { Err("verdicts differ".to_owned()) }
}

fn make_files(files: &Path) -> Result<(), String> {
    let root = process::root();
    let openssl = root.join("target/tools/openssl-1.1");
    if !openssl.exists() {
        machine::require(&["micromamba"])?;
        let prefix = openssl.display().to_string();
        process::run(
            &root,
            &["micromamba", "create", "-qy", "-p", &prefix, "-c", "conda-forge", "openssl=1.1.1"],
        )?;
    }
    process::install_package("openssl")?;
    files::remove_folder(files)?;
    files::create_folder(files)?;
    process::run(&root, &[&root.join("e2e/tls/make-files.sh"), files, &openssl.join("bin/openssl")])
}

/// Whether a record was produced and consumed, or why not.
type Verdict = Result<(), String>;

/// The port of Kafka's listener for the settings of a broker, or why Kafka would not start with them.
type Ports = BTreeMap<Settings, Result<u16, String>>;

/// e2e/tls/Play.java, and the binary of Ottla.
struct Player {
    java: Guard,
    answers: BufReader<ChildStdout>,
    binary: PathBuf,
    folder: PathBuf,
}

impl Player {
    fn start(folder: PathBuf) -> Result<Player, String> {
        let binary = launch::ottla::build()?;
        let mut command = Command::new("java");
        command.args([
            "-Xmx256m",
            "-XX:TieredStopAtLevel=1",
            "-XX:+UseSerialGC",
            "-Dlog4j2.level=OFF",
            "-cp",
        ]);
        command.arg(kafka::fetch()?.join("*")).arg(process::root().join("e2e/tls/Play.java"));
        let mut java = Guard::start(command.stdin(Stdio::piped()).stdout(Stdio::piped()))?;
        let answers = BufReader::new(java.child().stdout.take().ok_or("Java has no output")?);
        Ok(Player { java, answers, binary, folder })
    }

    fn ask(&mut self, command: &str, settings: &Settings) -> Result<Verdict, String> {
        let file = self.write("java.properties", &properties(settings))?;
        let input = self.java.child().stdin.as_mut().ok_or("Java has no input")?;
        let mut answer = String::new();
        writeln!(input, "{command} {}", file.display())
            .and_then(|()| self.answers.read_line(&mut answer))
            .map_err(|e| format!("Play.java has ended: {e}"))?;
        match answer.trim().split_once(' ') {
            None if answer.trim() == "yes" => Ok(Ok(())),
            Some(("no", reason)) => Ok(Err(reason.to_owned())),
            _ => Err(format!("Play.java has no verdict for {}: {answer}", file.display())),
        }
    }

    /// One node with a listener for each of the settings that Kafka can load.
    fn start_kafka(&mut self, cases: &[Case]) -> Result<(Node, Ports), String> {
        let mut node = Node::new(Program::Kafka, self.folder.join("kafka"))?;
        node.set(ACCESS);
        node.set([("num.network.threads", 1)]);
        let mut ports = Ports::new();
        for case in cases {
            if ports.contains_key(&case.broker) {
                continue;
            }
            let name = format!("L{}", node.listeners.len());
            let port = match self.ask("load", &case.broker)? {
                Ok(()) => {
                    let prefix = format!("listener.name.{}", name.to_lowercase());
                    node.set(case.broker.iter().map(|(key, value)| (format!("{prefix}.{key}"), value)));
                    Ok(listen(&mut node, &name)?)
                }
                Err(reason) => Err(reason),
            };
            ports.insert(case.broker.clone(), port);
        }
        node.start()?;
        Ok((node, ports))
    }

    fn play_to_ottla(&mut self, case: &Case) -> Result<Verdict, String> {
        let config = self.write("ottla.properties", &properties(&case.broker))?;
        let mut node = Node::new(Program::Ottla(self.binary.clone()), self.folder.join("ottla"))?;
        node.storage = Storage::Memory;
        node.start_limit = LIMIT;
        node.flags = vec!["--http=off".to_owned(), format!("--config={}", config.display())];
        node.set(ACCESS);
        let port = listen(&mut node, "SSL")?;
        match node.start() {
            Ok(()) => self.ask("play", &case.client_at(port)),
            // Ottla has refused the settings.
            Err(_) if node.check().is_err() => Ok(Err(node.output().trim().replace('\n', " "))),
            Err(why) => Err(why),
        }
    }

    fn play_commands(&self, case: &Case, port: u16) -> Result<Verdict, String> {
        let config = self.write("commands.properties", &properties(&case.client_at(port)))?;
        let input = self.write("input", &case.name)?.display().to_string();
        let mut printed = String::new();
        for arguments in [["produce", "commands", "--file", &input], ["consume", "commands", "--last", "1"]] {
            let mut command = Command::new(&self.binary);
            command.args(arguments).arg("--command-config").arg(&config);
            command.args(if arguments[0] == "consume" { &["--count", "1"][..] } else { &[] });
            let output = process::capture(&mut command, LIMIT)?;
            if !output.status.is_some_and(|status| status.success()) {
                return Ok(Err(output.stderr.trim().replace('\n', " ")));
            }
            printed = output.stdout;
        }
        Ok(if printed.trim() == case.name { Ok(()) } else { Err(format!("the record is {printed:?}")) })
    }

    fn write(&self, name: &str, text: &str) -> Result<PathBuf, String> {
        let path = self.folder.join(name);
        files::write(&path, text)?;
        Ok(path)
    }
}

/// Adds a listener with TLS. The certificates have the name localhost.
fn listen(node: &mut Node, name: &str) -> Result<u16, String> {
    let port = node.listen(name, "SSL")?;
    if let Some(listener) = node.listeners.last_mut() {
        listener.advertised = Some(format!("localhost:{port}"));
    }
    Ok(port)
}
