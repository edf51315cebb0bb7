//! `cargo xtask early-acks`: stock clients run exactly-once pipelines while the leader is killed with acknowledged
//! steps in its memory. e2e/early-acks/README.md describes the check.

mod feeder;
mod pipeline;
mod topics;

use crate::e2e::clients;
use crate::launch::postgres::Pair;
use crate::launch::{Storage, cluster, ottla};
use crate::takeovers::deployment::{Delays, Deployment};
use crate::{false_alarms, process};
use feeder::Feeder;
use pipeline::Pipeline;
use std::ops::Range;
use std::thread::sleep;
use std::time::{Duration, Instant};

const STORE_DELAY: Duration = Duration::from_millis(50);
/// The longest time for a client to continue.
const LIMIT: Duration = Duration::from_secs(120);
/// Less than a consumer's session timeout, which no pipeline should have to wait for.
const MAX_PAUSE: Duration = Duration::from_secs(35);
/// The check fails if it needs more kills than this for each one that loses a step.
const MAX_KILLS_PER_LOSS: usize = 6;

/// What to run.
#[derive(clap::Args)]
pub struct Options {
    /// Where the log is.
    log: LogStore,
    /// How many kills must lose an acknowledged record.
    #[arg(long, default_value_t = 20)]
    kills: usize,
    /// The clients of e2e/early-acks/clients.toml that run side by side.
    #[arg(long, value_delimiter = ',', default_value = "java,streams,librdkafka,franz-go")]
    clients: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum LogStore {
    /// One broker
    Disk,
    /// Three nodes on a bucket with 50 ms per request
    Bucket,
    /// The same with a WAL in PostgreSQL
    Wal,
}

/// The fields are dropped in their order.
struct Run {
    pipelines: Vec<Pipeline>,
    deployment: Deployment,
    _database: Option<Pair>,
    /// For each kill: from a time at which all pipelines worked, until the end of the process.
    kills: Vec<Range<Instant>>,
}

pub(crate) fn run(options: &Options) -> Result<(), String> {
    let mut run = Run::start(options)?;
    let feeder = Feeder::start(run.deployment.nodes.iter().map(|node| node.address()).collect());
    let outcome = run.restart_cleanly().and_then(|()| run.kill_until_losses(options.kills));
    let input = feeder.stop();
    let outcome = outcome.and(input).and_then(|input| {
        run.pipelines.iter_mut().try_for_each(|pipeline| pipeline.verify(&input, &run.deployment.nodes))?;
        println!("{} records are exact in each pipeline", input.len());
        let alarms = false_alarms::find(&run.deployment.folder)?;
        alarms.first().map_or(Ok(()), |alarm| Err(format!("the doctor blames an application: {alarm}")))
    });
    outcome.map_err(|why| format!("{why}; see {}", run.deployment.folder.display()))
}

impl Run {
    fn start(options: &Options) -> Result<Run, String> {
        ottla::build()?;
        let clients = clients::load_from("e2e/early-acks", &options.clients)?;
        clients.iter().try_for_each(clients::Client::prepare)?;
        let name = format!("early-acks-{:?}-{}", options.log, options.clients.join("-")).to_lowercase();
        let mut deployment = Deployment::new(&name, Delays { request: STORE_DELAY, ..Delays::default() })?;
        let database = (options.log == LogStore::Wal).then(|| Pair::start(&deployment.folder)).transpose()?;
        if let Some(pair) = &database {
            cluster::use_postgres(&mut deployment.nodes, pair);
        }
        if options.log == LogStore::Disk {
            deployment.nodes.truncate(1);
            deployment.nodes[0].storage = Storage::Folder;
        }
        for node in &mut deployment.nodes {
            node.set([("ottla.transactions.early.ack.pattern", ".*")]);
        }
        deployment.start_all()?;
        let bootstrap = cluster::bootstrap(&deployment.nodes);
        topics::create(&bootstrap, options.clients.iter().map(String::as_str).chain([topics::INPUT]))?;
        let pipelines = clients.iter().map(|client| Pipeline::start(client, &bootstrap, &deployment.folder));
        let pipelines = pipelines.collect::<Result<_, _>>()?;
        Ok(Run { pipelines, deployment, _database: database, kills: Vec::new() })
    }

    fn leader(&self) -> Result<usize, String> {
        if self.deployment.nodes.len() == 1 { Ok(0) } else { self.deployment.leader() }
    }

    /// Returns when each pipeline has a permit again. Its first commit may be a retry from before a kill.
    fn await_commits(&mut self) -> Result<(), String> {
        let since = Instant::now();
        self.pipelines.iter_mut().try_for_each(|pipeline| {
            process::wait_until(LIMIT, &format!("{} commits", pipeline.name), || {
                pipeline.has_committed(2, since)
            })
        })
    }

    /// A clean stop of any node and the crash of a replica must abort nothing.
    fn restart_cleanly(&mut self) -> Result<(), String> {
        self.await_commits()?;
        let count = self.deployment.nodes.len();
        for step in [0, 1, 2, 0] {
            let index = (self.leader()? + step) % count;
            if step == 2 && count > 1 {
                self.deployment.nodes[index].kill();
            } else {
                self.deployment.nodes[index].stop();
            }
            self.deployment.start(index)?;
            self.await_commits()?;
        }
        match self.pipelines.iter().find(|pipeline| pipeline.refusals() > 0) {
            Some(pipeline) => {
                Err(format!("a rolling restart has aborted a transaction of {}", pipeline.name))
            }
            None => {
                println!("a rolling restart aborts no transaction");
                Ok(())
            }
        }
    }

    fn kill_until_losses(&mut self, wanted: usize) -> Result<(), String> {
        let mut missing = wanted;
        while self.kills.len() < MAX_KILLS_PER_LOSS * wanted {
            (0..missing).try_for_each(|_| self.kill_leader())?;
            let losses = self.pipelines.iter().map(|pipeline| pipeline.losses(&self.kills));
            let losses = losses.collect::<Result<Vec<_>, _>>()?;
            let lossy =
                (0..self.kills.len()).filter(|kill| losses.iter().any(|of_one| of_one[*kill])).count();
            let spared = losses.iter().filter(|of_one| !of_one.contains(&true)).count();
            missing = wanted.saturating_sub(lossy).max(spared);
            if missing == 0 {
                println!("{lossy} of {} kills have lost acknowledged records", self.kills.len());
                self.pipelines.iter().zip(&losses).for_each(|(one, losses)| one.report(&self.kills, losses));
                return Ok(());
            }
        }
        Err(format!("{} kills have not lost enough acknowledged records of every client", self.kills.len()))
    }

    /// Most kills directly follow an acknowledgement, and the others come at any moment.
    fn kill_leader(&mut self) -> Result<(), String> {
        let begun = Instant::now();
        let leader = self.leader()?;
        sleep(Duration::from_millis(fastrand::u64(..200)));
        if fastrand::u8(..8) > 0 {
            self.pipelines[self.kills.len() % self.pipelines.len()].await_acknowledgement()?;
        }
        self.deployment.nodes[leader].kill();
        self.kills.push(begun..Instant::now());
        self.deployment.start(leader)?;
        let restarted = Instant::now();
        self.await_commits()?;
        match restarted.elapsed() {
            pause if pause > MAX_PAUSE => Err(format!("a pipeline has paused for {pause:.0?} after a kill")),
            _ => Ok(()),
        }
    }
}
