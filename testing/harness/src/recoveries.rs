//! `cargo xtask recoveries`: stock clients keep running while their broker goes back to an earlier copy.
//! e2e/workload/README.md describes the check.

mod procedure;

pub(crate) use procedure::RecoveryKind;

use crate::e2e::clients::Client;
use crate::launch::{Deployment, ottla};
use crate::workload::{self, Activity, Load, Workload};
use crate::{files, process};
use clap::ValueEnum;
use std::ops::Range;
use std::thread::sleep;
use std::time::{Duration, Instant};

const LOAD: Load = Load { workers: 1, record_bytes: 10, pause: Duration::from_millis(200) };
const LIMIT: Duration = Duration::from_secs(180);
/// How long the broker stays down. The librdkafka program reports an acknowledgement only after its next pause, and a
/// recovery can be quicker than that. Its last report from the killed broker would then count for the recovered one.
const REPORT_TIME: Duration = Duration::from_secs(2);
/// The input from before the copy. The pipelines may not have processed it all by then.
const KEPT: Range<i64> = 0..5;
const LOST: Range<i64> = 5..10;
/// These take the offsets of the lost input and go beyond them, so a position from the lost part is valid again.
const LATER: Range<i64> = 10..20;

/// What to run.
#[derive(clap::Args)]
pub struct Options {
    /// The ways to recover [default: all]
    kinds: Vec<RecoveryKind>,
    /// The clients of e2e/workload/clients.toml that run side by side.
    #[arg(long, value_delimiter = ',', default_value = "java,java-old,librdkafka,franz-go")]
    clients: Vec<String>,
}

/// Two programs of one library.
struct Application<'a> {
    client: &'a Client,
    pipeline: Workload,
    producer: Workload,
    restarts: usize,
}

/// The fields are dropped in their order.
struct Run<'a> {
    applications: Vec<Application<'a>>,
    broker: Deployment,
}

pub(crate) fn run(options: &Options) -> Result<(), String> {
    ottla::build()?;
    let clients = workload::prepare_clients(&options.clients)?;
    let kinds = if options.kinds.is_empty() { RecoveryKind::value_variants() } else { &options.kinds };
    for &kind in kinds {
        println!("{kind:?}");
        let mut run = Run::start(kind, &clients)?;
        run.check(kind).map_err(|why| format!("{why}; see {}", run.broker.folder.display()))?;
    }
    Ok(())
}

impl<'a> Run<'a> {
    fn start(kind: RecoveryKind, clients: &'a [Client]) -> Result<Run<'a>, String> {
        let mut broker =
            kind.deployment(&files::fresh_folder(&format!("recoveries/{kind:?}").to_lowercase())?)?;
        broker.start_all()?;
        let start = |client: &Client, name: &str, activities| {
            let mut workload = Workload::create(name, activities, &broker.bootstrap(), &[], &broker.folder)?;
            start_program(client, &mut workload, &broker).map(|()| workload)
        };
        let mut applications = Vec::new();
        for client in clients {
            let pipeline = start(client, &client.name, &[Activity::Pipeline])?;
            let producer = start(client, &format!("{}-producer", client.name), &[Activity::Produce])?;
            applications.push(Application { client, pipeline, producer, restarts: 0 });
        }
        Ok(Run { applications, broker })
    }

    fn check(&mut self, kind: RecoveryKind) -> Result<(), String> {
        self.await_pipelines(0)?;
        self.await_producers()?;
        self.feed(KEPT)?;
        let recovery = kind.copy(&self.broker)?;
        self.feed(LOST)?;
        self.await_pipelines(KEPT.count() + LOST.count())?;
        self.await_producers()?;
        self.broker.nodes[0].kill();
        sleep(REPORT_TIME);
        let recovered = Instant::now();
        recovery.run(&mut self.broker)?;
        self.feed(LATER)?;
        self.await_pipelines(KEPT.count() + LATER.count())?;
        let expected = vec![Vec::from_iter([-1].into_iter().chain(KEPT).chain(LATER)); 3];
        self.applications.iter().try_for_each(|application| application.verify(&expected, recovered))
    }

    fn feed(&self, mut values: Range<i64>) -> Result<(), String> {
        let folder = &self.broker.folder;
        values.try_for_each(|value| {
            self.applications.iter().try_for_each(|one| one.pipeline.feed(value, folder))
        })
    }

    /// Waits until this many records that were fed to each partition are processed. A program that has ended with a
    /// fatal error is started again.
    fn await_pipelines(&mut self, fed: usize) -> Result<(), String> {
        for Application { client, pipeline, restarts, .. } in &mut self.applications {
            process::wait_until(LIMIT, &format!("{} processes {fed} records", client.name), || {
                if pipeline.has_ended()? {
                    *restarts += 1;
                    start_program(client, pipeline, &self.broker)?;
                }
                // The input begins with one more record.
                Ok(pipeline.has_processed(fed as i64 + 1))
            })?;
        }
        Ok(())
    }

    fn await_producers(&mut self) -> Result<(), String> {
        let since = Instant::now();
        self.applications.iter_mut().try_for_each(|application| application.producer.await_work(since))
    }
}

impl Application<'_> {
    fn verify(&self, expected: &[Vec<i64>], recovered: Instant) -> Result<(), String> {
        let name = &self.client.name;
        let input = self.pipeline.stored_input()?;
        if input != expected {
            return Err(format!("the input of {name} is {input:?}"));
        }
        self.pipeline.verify_pipeline(expected)?;
        let mut setbacks = self.pipeline.journal.setbacks();
        setbacks.dedup();
        println!("  {name}: the pipeline is exact after {} restarts and {setbacks:?}", self.restarts);

        let journal = &self.producer.journal;
        process::wait_until(LIMIT, &format!("the producer of {name} continues or fails"), || {
            Ok(self.producer.has_worked(recovered).is_some() || journal.first_failure().is_some())
        })?;
        let acknowledged = journal.produced_since(recovered);
        let stored = self.producer.stored_input()?;
        if let Some(lost) = acknowledged.iter().find(|(partition, value)| !stored[*partition].contains(value))
        {
            return Err(format!("{name} has lost {lost:?}, which was acknowledged after the recovery"));
        }
        let failure = journal.first_failure();
        println!("  {name}: the idempotent producer reports {}", failure.as_deref().unwrap_or("no error"));
        Ok(())
    }
}

fn start_program(client: &Client, workload: &mut Workload, broker: &Deployment) -> Result<(), String> {
    let mut command = client.command()?;
    command.env("WORKLOAD_OUTAGES", "1");
    workload.start(command, LOAD, &broker.folder)
}
