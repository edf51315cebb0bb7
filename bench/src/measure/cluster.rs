//! Measurements on three nodes. Only one cluster runs at a time.

use super::relay::Relay;
use super::worker::Worker;
use super::{clients, probe};
use crate::brokers::{self, DataFolder};
use crate::figures::Sample;
use crate::sides::Side;
use crate::work::{ClusterWork, JavaLoad};
use ottla_harness::launch::{Deployment, Layout, Node, Storage, cluster, kafka, ottla};
use ottla_harness::{files, process};
use std::process::Command;
use std::sync::Arc;
use std::thread::sleep;
use std::time::{Duration, Instant};

const STORE_DELAY: Duration = Duration::from_millis(50);
/// The zones of the nodes without a WAL, by which a producer selects its node.
const ZONES: [&str; 3] = ["a", "b", "c"];
/// The longest time of a command, and the longest time by which a load may exceed its length.
const LIMIT: Duration = Duration::from_secs(120);

/// The cluster that runs. It starts when it is needed, and anew after a failure.
#[derive(Default)]
pub(crate) struct Clusters(Option<Setup>);

impl Clusters {
    pub(crate) fn measure(&mut self, work: ClusterWork, side: Side, millis: u64) -> Result<Sample, String> {
        // A cluster that has had load still rewrites and deletes.
        let running =
            self.0.take().filter(|running| running.side == side && !matches!(work, ClusterWork::Idle));
        let mut setup = running.map_or_else(|| Setup::start(side), Ok)?;
        setup.topic_number += 1;
        let partitions = match work {
            ClusterWork::Java { partitions, .. } | ClusterWork::Librdkafka { partitions, .. } => partitions,
            _ => 6,
        };
        setup.administer(&["create", &format!("--partitions={partitions}"), "--replication-factor=3"])?;
        // Kafka confirms a topic before its partitions accept batches.
        process::wait_until(LIMIT, "the topic has leaders", || Ok(setup.administer(&["offsets"]).is_ok()))?;
        let sample = match work {
            ClusterWork::Java { load, .. } => setup.java(load, millis),
            ClusterWork::Librdkafka { settings, .. } => setup.librdkafka(settings, millis),
            ClusterWork::Takeover => setup.takeover(),
            ClusterWork::Idle => setup.idle(20 * Duration::from_millis(millis)),
        }?;
        setup.administer(&["delete"])?;
        // What the system still has to write would slow down the next measurement.
        rustix::fs::sync();
        self.0 = Some(setup);
        Ok(sample)
    }
}

struct OttlaCluster {
    cluster: Deployment,
    relay: Arc<Relay>,
}

enum Servers {
    Ottla(Box<OttlaCluster>),
    Kafka(Vec<Node>),
}

struct Setup {
    side: Side,
    java: Worker,
    /// Each measurement has a new topic.
    topic_number: u32,
    servers: Servers,
    /// Declared after `servers`, so that they stop first.
    _data: Vec<DataFolder>,
}

impl Setup {
    fn start(side: Side) -> Result<Setup, String> {
        let folder = files::fresh_folder(&format!("bench/{side}"))?;
        let mut data = vec![DataFolder(folder.join("store"))];
        let java = clients::start_java()?;
        let servers = if side.is_kafka() {
            let nodes = kafka::start_cluster(&folder)?;
            data.extend(nodes.iter().map(|node| DataFolder(node.data())));
            Servers::Kafka(nodes)
        } else {
            let mut cluster =
                Deployment::builder(Layout::cluster(3, side != Side::OttlaNoWal), &folder).build()?;
            if side == Side::OttlaNoWal {
                for (node, zone) in cluster.nodes.iter_mut().zip(ZONES) {
                    node.flags.push(format!("--zone={zone}"));
                }
            }
            let (relay, port) =
                Relay::start(cluster.store_port(), STORE_DELAY).map_err(|error| error.to_string())?;
            cluster.nodes.iter_mut().for_each(|node| node.storage = Storage::Bucket(port));
            brokers::start_nodes(&mut cluster)?;
            Servers::Ottla(Box::new(OttlaCluster { cluster, relay }))
        };
        Ok(Setup { side, java, topic_number: 0, servers, _data: data })
    }

    fn ottla(&mut self) -> Result<&mut OttlaCluster, String> {
        match &mut self.servers {
            Servers::Ottla(ottla) => Ok(ottla),
            Servers::Kafka(_) => Err("only Ottla has this measurement".to_owned()),
        }
    }

    fn bootstrap(&self) -> String {
        let nodes = match &self.servers {
            Servers::Ottla(ottla) => &ottla.cluster.nodes,
            Servers::Kafka(nodes) => nodes,
        };
        nodes.iter().map(|node| node.address().to_string()).collect::<Vec<_>>().join(",")
    }

    fn topic(&self) -> String {
        format!("load-{}", self.topic_number)
    }

    fn administer(&self, words: &[&str]) -> Result<(), String> {
        let mut command = Command::new(ottla::binary());
        command.arg("topic").args(words).args([&self.topic(), "-b", &self.bootstrap()]);
        process::output(&mut command, LIMIT).map(drop)
    }

    /// The setting that sends all requests of a producer to one replica. It is empty if the nodes have no zones.
    fn replica_setting(&mut self) -> Result<String, String> {
        if self.side != Side::OttlaNoWal {
            return Ok(String::new());
        }
        let leader = cluster::leader(&self.ottla()?.cluster.nodes).ok_or("no node leads")?;
        Ok(format!("client.id=bench,zone={}", ZONES[(leader + 1) % ZONES.len()]))
    }

    fn prepare_java(&mut self, load: JavaLoad, further_setting: &str, millis: u64) -> Result<(), String> {
        let request = load.request(&self.bootstrap(), &self.topic(), millis);
        self.java.ask(&format!("{} {further_setting}", request.trim_end()), "ready", LIMIT).map(drop)
    }

    fn finish_java(&mut self, millis: u64) -> Result<Sample, String> {
        let line = self.java.receive("done ", LIMIT + Duration::from_millis(millis))?;
        Sample::read(line.trim_start_matches("done "))
    }

    fn database_bytes(&mut self) -> Result<Option<u64>, String> {
        let pair = self.ottla().ok().and_then(|ottla| ottla.cluster.database.as_ref());
        pair.map(|pair| pair.primary.log_position()).transpose()
    }

    /// Runs a producer, and adds to its sample what Ottla has written to PostgreSQL and to the bucket meanwhile.
    fn count_writes(
        &mut self,
        produce: impl FnOnce(&mut Setup) -> Result<Sample, String>,
    ) -> Result<Sample, String> {
        let database_before = self.database_bytes()?;
        let puts_before = self.ottla().ok().map(|ottla| ottla.relay.puts());
        let begun = Instant::now();
        let mut sample = produce(self)?;
        if let Some(before) = puts_before {
            let puts = self.ottla()?.relay.puts() - before;
            sample.add("puts_per_second", f64::from(puts) / begun.elapsed().as_secs_f64());
        }
        if let Some((before, after)) = database_before.zip(self.database_bytes()?) {
            sample.add("database_bytes", (after - before) as f64);
        }
        Ok(sample)
    }

    fn java(&mut self, load: JavaLoad, millis: u64) -> Result<Sample, String> {
        let replica = self.replica_setting()?;
        self.prepare_java(load, &replica, millis)?;
        self.count_writes(|setup| {
            setup.java.send("go")?;
            setup.finish_java(millis)
        })
    }

    fn librdkafka(&mut self, settings: &str, millis: u64) -> Result<Sample, String> {
        let settings = format!("{settings} {}", self.replica_setting()?);
        let bootstrap = self.bootstrap();
        let topic = self.topic();
        self.count_writes(|_| {
            clients::run_librdkafka(&bootstrap, &topic, JavaLoad::RECORD_BYTES, millis, &settings)
        })
    }

    /// The Java client sends meanwhile, so its longest wait is that of the takeover.
    fn takeover(&mut self) -> Result<Sample, String> {
        const LOAD_MILLIS: u64 = 2000;
        self.prepare_java(JavaLoad::ACKNOWLEDGE, "", LOAD_MILLIS)?;
        let nodes = &self.ottla()?.cluster.nodes;
        let leader = cluster::leader(nodes).ok_or("no node leads")?;
        let survivor = nodes[(leader + 1) % nodes.len()].address();
        probe::first_record(survivor)?;
        self.java.send("go")?;
        sleep(Duration::from_millis(LOAD_MILLIS / 4));
        let begun = Instant::now();
        self.ottla()?.cluster.nodes[leader].kill();
        probe::first_record(survivor)?;
        let seconds = begun.elapsed().as_secs_f64();
        let mut sample = self.finish_java(LOAD_MILLIS)?;
        sample.add("takeover", seconds);
        sample.add("longest_wait", sample.get("longest").ok_or("the client has reported no longest wait")?);
        self.ottla()?.cluster.nodes[leader].start()?;
        Ok(sample)
    }

    fn idle(&mut self, time: Duration) -> Result<Sample, String> {
        let ottla = self.ottla()?;
        let write = || ottla.cluster.nodes.iter().try_for_each(|node| probe::first_record(node.address()));
        write()?;
        sleep(time / 10);
        let before = ottla.relay.dollars();
        if before == 0.0 {
            return Err("the relay has not counted the requests of the start".to_owned());
        }
        sleep(time);
        let mut sample = Sample::default();
        sample.add("dollars", ottla.relay.dollars() - before);
        sample.add("seconds", time.as_secs_f64());
        // Nodes that have ended would cost nothing too.
        write()?;
        Ok(sample)
    }
}
