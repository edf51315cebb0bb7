//! `ottla tap`: prints the frames that pass the proxy of `ottla-tap`.

mod backlog;
mod capture;
mod diagnosis;
pub(super) mod filter;
pub(super) mod inspect;
pub(super) mod print;
mod records;
mod summary;

use crate::connection::ClusterAccess;
use crate::connection::security::{TlsFlags, read_bytes, read_password};
use crate::failure::Failure;
use crate::output::out::{Out, OutputFlags};
use crate::output::terminal::say;
use crate::registry::locator::RegistryFlags;
use crate::signals::stop_signal;
use backlog::Backlog;
use capture::Capture;
use clap::Args;
use diagnosis::Diagnosis;
use filter::{Filter, Filters};
use inspect::Inspector;
use ottla_client::{Properties, Security};
use ottla_doctor::Silences;
use ottla_tap::{Event, RelayedFrame, Tap as Proxy, TlsOptions, listener_config_with_password};
use ottla_wire::tables::TableSet;
use print::FramePrinter;
use records::RecordWorker;
use std::net::ToSocketAddrs;
use std::path::{Path, PathBuf};
use std::time::Duration;
use summary::Summary;
use tokio::sync::mpsc::Receiver;

/// How long the frames that are not yet printed at the end may wait for their records.
const LAST_WAIT: Duration = Duration::from_secs(3);

/// Proxy the traffic between clients and a cluster, and show each frame.
///
/// Point your clients at the --listen address. In responses that list brokers, each address is replaced with the tap's
/// own, using the next free port for each additional broker, so that all connections go through the tap. Everything
/// else is relayed unchanged. Frames are shown as they were received. Press Ctrl-C to stop and print a summary table.
///
/// Records that use a registry schema are shown as JSON below their frame. The mistakes that `ottla doctor` detects are
/// written to standard error as they occur, whichever Kafka cluster is behind the tap.
#[derive(Args)]
pub(crate) struct Tap {
    /// Address for clients to connect to; port 0 picks a free port. Additional brokers get the next free ports.
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:19092")]
    listen: String,
    /// Any broker in the cluster; the others are discovered from its responses.
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:9092")]
    to: String,
    /// Only show matching frames: a comma-separated list of api=Fetch, client=ID or topic=NAME. A name may end in *.
    /// Conditions with the same key are combined with OR, and different keys with AND.
    #[arg(long, value_name = "KEY=VALUE,...", value_delimiter = ',')]
    filter: Vec<Filter>,
    /// Show each frame as a tree that explains every byte.
    #[arg(long, conflicts_with_all = ["json", "output"])]
    tree: bool,
    /// Show each frame's bytes in hexadecimal, including the size prefix.
    #[arg(long)]
    bytes: bool,
    /// Do not decode records or contact a schema registry.
    #[arg(long, conflicts_with = "registry")]
    raw: bool,
    #[command(flatten)]
    registry: RegistryFlags,
    #[command(flatten)]
    output: OutputFlags,
    /// Suppress these findings: a comma-separated list of CODE or CODE:NAME.
    #[arg(long, value_name = "CODE[:NAME],...", value_parser = Silences::parse)]
    silence: Option<Silences>,
    /// Also write the frames to a capture file for Wireshark and `ottla decode`.
    #[arg(long, value_name = "FILE")]
    pcapng: Option<PathBuf>,
    /// Accept TLS connections from clients, and present this certificate chain (PEM, PKCS12 or JKS).
    #[arg(long, value_name = "FILE", requires = "listen_key", help_heading = "Security")]
    listen_cert: Option<PathBuf>,
    /// Private key for --listen-cert; for PKCS12 and JKS, use the same file.
    #[arg(long, value_name = "FILE", requires = "listen_cert", help_heading = "Security")]
    listen_key: Option<PathBuf>,
    /// File with the password for --listen-key on its first line.
    #[arg(long, value_name = "FILE", requires = "listen_key", help_heading = "Security")]
    listen_password_file: Option<PathBuf>,
    /// Listen on the network although the tap has a client certificate. Any client that can reach the tap then acts
    /// as that certificate's principal.
    #[arg(long, help_heading = "Security")]
    share_certificate: bool,
    #[command(flatten)]
    cluster_tls: TlsFlags,
}

/// The state of a running command.
struct Session<'a> {
    out: &'a mut Out,
    filters: Filters,
    inspector: Inspector,
    backlog: Backlog,
    printer: FramePrinter,
    summary: Summary,
    diagnosis: Diagnosis,
    /// The capture file, and its path for error messages.
    capture: Option<(Capture, PathBuf)>,
}

impl Tap {
    pub(crate) async fn run(self, out: &mut Out) -> Result<(), Failure> {
        out.fail_when_closed();
        let properties = self.cluster_tls.properties()?;
        let tls = self.tls(&properties)?;
        let worker = if self.raw { None } else { Some(self.record_worker(&properties)?) };
        let has_identity =
            tls.cluster.as_ref().is_some_and(|config| config.client_auth_cert_resolver.has_certs());
        if has_identity && !self.share_certificate {
            self.check_is_local()?;
        }
        let capture = match self.pcapng {
            Some(path) => Some((Capture::create(&path).map_err(|e| unwritten(&path, &e))?, path)),
            None => None,
        };
        let (tap, events) = Proxy::start_with(&self.listen, &self.to, tls)
            .await
            .map_err(|error| Failure::new(error.to_string()))?;
        say(format!("clients connect to {}, the tap to {}; press Ctrl-C to stop", tap.address(), self.to));
        if has_identity {
            say(format!(
                "any client that can reach {} authenticates to the cluster with the tap's certificate",
                tap.address()
            ));
        }
        warn_of(properties);
        let printer = FramePrinter::new(self.output.is_json(), self.bytes);
        let mut session = Session {
            out,
            filters: Filters::new(self.filter),
            inspector: Inspector::new(TableSet::built_in(), self.tree),
            backlog: Backlog::new(worker),
            printer,
            summary: Summary::default(),
            diagnosis: Diagnosis::new(self.silence.unwrap_or_default()),
            capture,
        };
        tokio::select! {
            ended = session.follow(events) => ended?,
            () = stop_signal() => {}
        }
        drop(tap);
        session.print_backlog().await?;
        session.end(self.output.is_json())
    }

    fn record_worker(&self, properties: &Properties) -> Result<RecordWorker, Failure> {
        let cluster =
            ClusterAccess { addresses: self.to.clone(), properties: properties.clone(), timeout_seconds: 0 };
        RecordWorker::start(self.registry.locator(&cluster.without_login()?)?)
            .map_err(|error| Failure::new(format!("cannot start: {error}")))
    }

    fn check_is_local(&self) -> Result<(), Failure> {
        let addresses = self.listen.to_socket_addrs();
        let mut addresses =
            addresses.map_err(|error| Failure::new(format!("cannot listen on {}: {error}", self.listen)))?;
        if addresses.all(|address| address.ip().is_loopback()) {
            return Ok(());
        }
        Err(Failure::usage(format!(
            "any client that can reach {} would use the tap's certificate",
            self.listen
        ))
        .remedy("Listen on 127.0.0.1, or allow this with --share-certificate."))
    }

    fn tls(&self, properties: &Properties) -> Result<TlsOptions, Failure> {
        let cluster = Security::tls_from_properties(properties)?;
        let (Some(chain), Some(key)) = (&self.listen_cert, &self.listen_key) else {
            return Ok(TlsOptions { listener: None, cluster });
        };
        let password =
            self.listen_password_file.as_deref().map(read_password).transpose()?.unwrap_or_default();
        let listener = listener_config_with_password(&read_bytes(chain)?, &read_bytes(key)?, &password)
            .map_err(|error| {
                Failure::new(format!("cannot use {} with {}: {error}", chain.display(), key.display()))
            })?;
        Ok(TlsOptions { listener: Some(listener), cluster })
    }
}

impl Session<'_> {
    async fn follow(&mut self, mut events: Receiver<Event>) -> Result<(), Failure> {
        loop {
            tokio::select! {
                biased;
                Some((frame, inspection)) = self.backlog.next() => self.printer.frame(self.out, &frame, &inspection)?,
                event = events.recv() => match event {
                    Some(event) => self.event(event)?,
                    None => return Ok(()),
                },
            }
            if events.is_empty() {
                self.out.flush()?;
                self.captured(Capture::flush)?;
            }
        }
    }

    async fn print_backlog(&mut self) -> Result<(), Failure> {
        let deadline = tokio::time::Instant::now() + LAST_WAIT;
        loop {
            let next = tokio::time::timeout_at(deadline, self.backlog.next()).await;
            let Some((frame, inspection)) = next.unwrap_or_else(|_| self.backlog.next_without_waiting())
            else {
                return Ok(());
            };
            self.printer.frame(self.out, &frame, &inspection)?;
        }
    }

    fn event(&mut self, event: Event) -> Result<(), Failure> {
        self.diagnosis.observe(&event);
        match event {
            Event::Frame(frame) => self.frame(frame)?,
            Event::ConnectionOpened { connection, client, local, .. } => {
                self.captured(|capture| {
                    capture.opened(connection, client, local);
                    Ok(())
                })?;
            }
            Event::ConnectionClosed { connection } => {
                self.filters.closed(connection);
                self.captured(|capture| capture.closed(connection))?;
            }
            Event::PortOpened { local, broker } => say(format!("{local} forwards to the broker {broker}")),
            Event::Note { connection: Some(number), text } => say(format!("connection {number}: {text}")),
            Event::Note { connection: None, text } => say(text),
        }
        Ok(())
    }

    fn frame(&mut self, frame: RelayedFrame) -> Result<(), Failure> {
        let may_fit = self.filters.may_fit(&frame);
        if !may_fit && !inspect::names_topics(&frame) {
            return Ok(());
        }
        let inspection = self.inspector.inspect(&frame);
        if !may_fit || !self.filters.fits(&frame, &inspection.topics) {
            return Ok(());
        }
        self.summary.count(&frame, &inspection);
        self.captured(|capture| capture.frame(&frame))?;
        self.backlog.push(frame, inspection);
        Ok(())
    }

    /// Calls `act` with the capture file, if there is one.
    fn captured(&mut self, act: impl FnOnce(&mut Capture) -> std::io::Result<()>) -> Result<(), Failure> {
        match &mut self.capture {
            Some((capture, path)) => act(capture).map_err(|error| unwritten(path, &error)),
            None => Ok(()),
        }
    }

    fn end(mut self, json: bool) -> Result<(), Failure> {
        self.captured(Capture::flush)?;
        let table = self.summary.table();
        if json {
            eprint!("{table}");
        } else {
            self.out.line("")?;
            self.out.text(&table)?;
            self.out.flush()?;
        }
        self.diagnosis.summarize();
        Ok(())
    }
}

/// Names the security properties that the tap does not use.
fn warn_of(mut properties: Properties) {
    for (key, _) in properties.extract_if(.., |key, _| key.starts_with("sasl.")) {
        say(format!(
            "the property {key} has no effect: each client of the tap logs in with its own credentials"
        ));
    }
    Security::warnings(&properties).iter().for_each(say);
}

fn unwritten(path: &Path, error: &std::io::Error) -> Failure {
    Failure::new(format!("cannot write {}: {error}", path.display()))
}
