//! `cargo xtask tls`: plays the stores, keys and certificates of e2e/tls/cases.tsv to Apache Kafka and to Ottla.
//!
//! The files are made anew by keytool and OpenSSL. Java's client plays each case to both brokers. Ottla's commands play
//! it to Ottla in the test `tls_cases`, and here to Kafka if both brokers accept it.

mod cases;

use crate::access::AUTHORIZER;
use crate::e2e::broker;
use crate::launch::kafka;
use crate::process::{self, Guard, ReservedPort};
use crate::raw;
use cases::{Case, Settings, properties};
use clap::Args;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{ChildStdout, Command, Stdio};
use std::time::{Duration, Instant};

const LIMIT: Duration = Duration::from_secs(120);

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
    let folder = kafka::fresh_folder("tls")?;
    let committed = process::root().join("e2e/tls/files");
    let files = if options.committed || options.bless { committed } else { folder.join("files") };
    fs::create_dir_all(&folder).map_err(|e| format!("cannot make {}: {e}", folder.display()))?;
    if !options.committed {
        make_files(&files)?;
    }
    let mut cases = cases::read(&process::root().join("e2e/tls/cases.tsv"), &files)?;
    cases.retain(|case| case.name.contains(&options.only));
    if cases.is_empty() {
        return Err(format!("no case has {:?} in its name", options.only));
    }
    let mut player = Player::start(folder)?;
    let (_node, ports) = player.start_kafka(&cases)?;
    let mut differences = 0;
    for case in &cases {
        let on_kafka = match &ports[&case.broker] {
            Ok(port) => player.ask("play", &case.client_at(port.number))?,
            Err(reason) => Err(reason.clone()),
        };
        let mut verdicts =
            vec![("kafka", case.kafka, on_kafka), ("java", case.java, player.play_to_ottla(case)?)];
        if let (true, Ok(port)) = (case.kafka && case.ottla, &ports[&case.broker]) {
            verdicts.push(("ottla to kafka", true, player.play_commands(case, port.number)?));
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
        let prefix = openssl.display().to_string();
        process::run(
            &root,
            &["micromamba", "create", "-qy", "-p", &prefix, "-c", "conda-forge", "openssl=1.1.1"],
        )?;
    }
    if files.exists() {
        fs::remove_dir_all(files).map_err(|e| format!("cannot empty {}: {e}", files.display()))?;
    }
    fs::create_dir_all(files).map_err(|e| format!("cannot make {}: {e}", files.display()))?;
    process::run(&root, &[&root.join("e2e/tls/make-files.sh"), files, &openssl.join("bin/openssl")])
}

/// Whether a record was produced and consumed, or why not.
type Verdict = Result<(), String>;

/// The port of Kafka's listener for the settings of a broker, or why Kafka would not start with them.
type Ports = BTreeMap<Settings, Result<ReservedPort, String>>;

/// e2e/tls/Play.java, and the binary of Ottla.
struct Player {
    java: Guard,
    answers: BufReader<ChildStdout>,
    binary: PathBuf,
    folder: PathBuf,
}

impl Player {
    fn start(folder: PathBuf) -> Result<Player, String> {
        let binary = broker::build_ottla()?;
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
    fn start_kafka(&mut self, cases: &[Case]) -> Result<(kafka::Node, Ports), String> {
        let plain = ReservedPort::new()?;
        let mut ports = Ports::new();
        let mut listeners = Vec::new();
        let mut settings = access();
        let mut protocols = "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT".to_owned();
        let mut advertised = format!("PLAINTEXT://127.0.0.1:{}", plain.number);
        for case in cases {
            if ports.contains_key(&case.broker) {
                continue;
            }
            let port = ReservedPort::new()?;
            let loaded = self.ask("load", &case.broker)?;
            if loaded.is_ok() {
                let name: &str = format!("L{}", listeners.len()).leak();
                let prefix = format!("listener.name.{}", name.to_lowercase());
                settings.extend(
                    case.broker.iter().map(|(key, value)| (format!("{prefix}.{key}"), value.clone())),
                );
                protocols += &format!(",{name}:SSL");
                advertised += &format!(",{name}://localhost:{}", port.number);
                listeners.push((name, port.number));
            }
            ports.insert(case.broker.clone(), loaded.map(|()| port));
        }
        settings.insert("listener.security.protocol.map".to_owned(), protocols);
        settings.insert("advertised.listeners".to_owned(), advertised);
        settings.insert("num.network.threads".to_owned(), "1".to_owned());
        let options = kafka::Options {
            port: plain.number,
            advertised: plain.number,
            listeners,
            folder: self.folder.join("kafka"),
            settings: settings.into_iter().collect(),
        };
        Ok((kafka::start(&options)?, ports))
    }

    fn play_to_ottla(&mut self, case: &Case) -> Result<Verdict, String> {
        let plain = ReservedPort::new()?;
        let port = ReservedPort::new()?;
        let mut settings = access();
        settings.extend(case.broker.clone());
        let listeners = format!("PLAINTEXT://127.0.0.1:{},SSL://127.0.0.1:{}", plain.number, port.number);
        settings.insert("listeners".to_owned(), listeners);
        settings.insert("advertised.listeners".to_owned(), format!("SSL://localhost:{}", port.number));
        let log = self.write("ottla.log", "")?;
        let mut command = Command::new(&self.binary);
        command.args(["serve", "--memory", "--http", "off", "--config"]);
        command.arg(self.write("ottla.properties", &properties(&settings))?);
        command.stdout(Stdio::null()).stderr(File::create(&log).map_err(|e| e.to_string())?);
        let mut ottla = Guard::start(&mut command)?;
        let deadline = Instant::now() + LIMIT;
        while raw::api_versions(process::local(plain.number)).is_err() {
            if ottla.wait(Instant::now() + Duration::from_millis(20))?.is_some() {
                return Ok(Err(fs::read_to_string(&log)
                    .map_err(|e| e.to_string())?
                    .trim()
                    .replace('\n', " ")));
            }
            if Instant::now() > deadline {
                return Err(format!("Ottla is not ready; see {}", log.display()));
            }
        }
        self.ask("play", &case.client_at(port.number))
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
        fs::write(&path, text).map_err(|e| format!("cannot write {}: {e}", path.display()))?;
        Ok(path)
    }
}

/// The anonymous user is for the listeners without TLS.
fn access() -> Settings {
    let settings = [("authorizer.class.name", AUTHORIZER), ("super.users", "User:CN=client;User:ANONYMOUS")];
    settings.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}
