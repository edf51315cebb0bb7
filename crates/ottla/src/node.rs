//! The threads and tasks of a broker, from one start to the next stop.

use crate::config::{BadConfig, Config};
use crate::error::StartError;
use crate::sockets::Sockets;
use crate::storage::{bytes, storage_name};
use ottla_broker::host::{Host, RunningHost};
use ottla_broker::{AdvertisedAddress, Context, ContextOptions, Faults, Limits, Server, Trace};
use ottla_core::config::Settings;
use ottla_store::LogReader;
use std::io;
use std::net::TcpListener;
use std::thread::JoinHandle;
use std::time::Duration;
use tokio::runtime::{Handle, Runtime};
use tokio::sync::watch;

/// Limit of the threads that read the disk for consumers.
const MAX_READER_THREADS: usize = 16;
/// How long a stop waits for reads from the disk. They keep the data folder locked.
const READS_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) description: String,
    pub(crate) failure: watch::Receiver<Option<String>>,
    /// None after the end, like the threads.
    pub(crate) server: Option<Server>,
    #[cfg(feature = "http")]
    web: Option<ottla_web::Web>,
    handle: Handle,
    threads: Option<(Runtime, Host, JoinHandle<()>)>,
}

impl Node {
    pub(crate) fn start(
        config: &Config,
        sockets: &Sockets,
        RunningHost { host, reader, failure, description, thread, .. }: RunningHost,
        faults: &Faults,
    ) -> Result<Node, StartError> {
        let settings = config.settings()?;
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(2)
            .max_blocking_threads(MAX_READER_THREADS)
            .thread_name("ottla-net")
            .enable_all()
            .build()
            .inspect_err(|_| host.stop())
            .map_err(|source| StartError::System { what: "threads", source })?;
        let mut node = Node {
            description,
            failure,
            server: None,
            #[cfg(feature = "http")]
            web: None,
            handle: runtime.handle().clone(),
            threads: Some((runtime, host.clone(), thread)),
        };
        let advertised = sockets.kafka.first().map(|(_, served)| served.advertised().clone());
        let advertised = advertised.unwrap_or_else(|| AdvertisedAddress { host: String::new(), port: 0 });
        let options = ContextOptions {
            limits: Limits::of(&settings),
            trace: Trace::new(bytes(&settings, "ottla.trace.bytes")),
            faults: faults.clone(),
            ..ContextOptions::new(advertised, storage_name(config))
        };
        if let Some(ring) = config.trace {
            options.trace.start(ring);
        }
        node.server = Some(node.block_on(async {
            restore_stores(&host, &settings, sockets).await?;
            serve(host, reader, options, sockets).await.map_err(server_error)
        })?);
        #[cfg(feature = "http")]
        node.start_web(config, sockets).map_err(server_error)?;
        Ok(node)
    }

    #[cfg(feature = "http")]
    fn start_web(&mut self, config: &Config, sockets: &Sockets) -> io::Result<()> {
        let (Some(server), Some((socket, names))) = (&self.server, &sockets.http) else { return Ok(()) };
        let _entered = self.handle.enter();
        let app = ottla_web::App::new(
            server.context().clone(),
            self.failure.clone(),
            socket.local_addr()?,
            names.clone(),
        )
        .map_err(|error| io::Error::other(error.to_string()))?;
        let app = app.with_units(crate::config::without_unit);
        self.web = Some(ottla_web::Web::start(register(socket)?, app.read_only(config.http_read_only))?);
        Ok(())
    }

    /// Runs work on the broker's runtime.
    pub(crate) fn block_on<T: Send>(&self, work: impl Future<Output = T> + Send) -> T {
        outside_any_runtime(|| self.handle.block_on(work))
    }

    /// Makes the timer thread compute again how long it may sleep.
    pub(crate) fn wake_timers(&self) {
        if let Some((_, _, timers)) = &self.threads {
            timers.thread().unpark();
        }
    }

    /// Sends the responses in progress, and then ends.
    pub(crate) fn stop(&mut self) {
        if let Some(server) = self.server.take() {
            self.block_on(server.stop());
        }
        self.kill();
    }

    /// Cuts all connections, and waits until the log is closed.
    pub(crate) fn kill(&mut self) {
        #[cfg(feature = "http")]
        drop(self.web.take());
        self.server = None;
        if let Some((runtime, host, timers)) = self.threads.take() {
            outside_any_runtime(|| runtime.shutdown_timeout(READS_TIMEOUT));
            host.stop();
            drop(timers.join());
        }
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.stop();
    }
}

/// A runtime must not be entered or dropped inside another one, and an async test calls from inside one.
fn outside_any_runtime<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    std::thread::scope(|scope| scope.spawn(work).join())
        .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

async fn serve(
    host: Host,
    reader: LogReader,
    options: ContextOptions,
    sockets: &Sockets,
) -> io::Result<Server> {
    let context = Context::new(host, reader, options).await.map_err(io::Error::other)?;
    let listeners = sockets.kafka.iter().map(|(socket, served)| Ok((register(socket)?, served.clone())));
    Server::bind_all(listeners.collect::<io::Result<_>>()?, context)
}

fn register(socket: &TcpListener) -> io::Result<tokio::net::TcpListener> {
    tokio::net::TcpListener::from_std(socket.try_clone()?)
}

fn server_error(source: io::Error) -> StartError {
    StartError::System { what: "the server", source }
}

/// Loads the keystores and truststores that clients configured before this start (S-40).
async fn restore_stores(host: &Host, settings: &Settings, sockets: &Sockets) -> Result<(), StartError> {
    let dynamic = host.read(|shard, _| shard.catalog().broker_configs().clone()).await;
    let dynamic = dynamic.map_err(|gone| server_error(io::Error::other(gone)))?;
    sockets.kafka.iter().try_for_each(|(_, served)| served.restore_stores(settings, &dynamic)).map_err(
        |error| {
            let why = format!("{error}; restore the file or the secret, or give the listener another name");
            BadConfig::new("dynamic broker configuration", why).into()
        },
    )
}
