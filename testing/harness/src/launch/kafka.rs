//! Apache Kafka itself, fetched from Maven and run as one combined KRaft node: the judge beside Ottla.

use super::{Node, Program};
use crate::{files, process};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The release of Apache Kafka that Ottla is held against.
pub const VERSION: &str = "4.4.0";

const LOGGING: &str = "status=error
appender.console.type=Console
appender.console.name=console
appender.console.layout.type=PatternLayout
appender.console.layout.pattern=%d %p %c{1}: %m%n
rootLogger.level=info
rootLogger.appenderRef.console.ref=console
";

pub(super) fn command(node: &Node) -> Result<Command, String> {
    let jars = fetch()?;
    let properties = node.folder.join("server.properties");
    files::write(&properties, server_properties(node)?)?;
    let logging = node.folder.join("log4j2.properties");
    files::write(&logging, LOGGING)?;
    let java = |class: &str| {
        let mut command = Command::new("java");
        command.arg("-Xmx512m").arg(format!("-Dlog4j2.configurationFile={}", logging.display()));
        command.arg("-cp").arg(jars.join("*")).arg(class);
        command
    };
    if !node.data().join("meta.properties").exists() {
        // 22 digits of Base64. Two clusters of one test need different ids.
        let cluster_id =
            node.cluster_id.clone().unwrap_or_else(|| format!("ottla-launcher-{:06}A", node.port));
        let mut format = java("kafka.tools.StorageTool");
        format.args(["format", "--cluster-id", &cluster_id, "--config"]).arg(&properties);
        process::output(&mut format, node.start_limit)?;
    }
    let mut command = java("kafka.Kafka");
    command.arg(properties);
    Ok(command)
}

/// Starts three combined nodes. Each partition has three replicas, of which two must be in sync.
pub fn start_cluster(folder: &Path) -> Result<Vec<Node>, String> {
    let mut nodes = Vec::new();
    let mut voters = Vec::new();
    for id in 1..=3 {
        let mut node = Node::new(Program::Kafka, folder.join(format!("node-{id}")))?;
        let controller = process::local(node.reserve_port()?);
        voters.push(format!("{id}@{controller}"));
        node.cluster_id = Some("ottla-launcher-threeAA".to_owned());
        node.set([("listeners", node.bound_listeners(&format!(",CONTROLLER://{controller}")))]);
        node.set([
            ("node.id", id),
            ("default.replication.factor", 3),
            ("min.insync.replicas", 2),
            ("offsets.topic.replication.factor", 3),
            ("transaction.state.log.replication.factor", 3),
            ("transaction.state.log.min.isr", 2),
            // Deleted topics free their space at once.
            ("log.segment.delete.delay.ms", 200),
        ]);
        nodes.push(node);
    }
    for node in &mut nodes {
        node.set([("controller.quorum.voters", voters.join(","))]);
        node.spawn()?;
    }
    nodes.iter_mut().try_for_each(Node::await_ready)?;
    Ok(nodes)
}

/// Fetches the broker and its dependencies with Maven, once, and returns the folder of jars.
pub fn fetch() -> Result<PathBuf, String> {
    fetch_jars(&process::root().join(format!("target/kafka-{VERSION}")), &["kafka_2.13"], VERSION)
}

/// Fetches Kafka's command line tools, which a broker does without, in the same way.
pub fn fetch_tools() -> Result<PathBuf, String> {
    fetch_jars(&process::root().join(format!("target/kafka-tools-{VERSION}")), &["kafka-tools"], VERSION)
}

/// Fetches Kafka Streams in the same way.
pub fn fetch_streams() -> Result<PathBuf, String> {
    fetch_jars(&process::root().join(format!("target/kafka-streams-{VERSION}")), &["kafka-streams"], VERSION)
}

fn fetch_jars(home: &Path, names: &[&str], release: &str) -> Result<PathBuf, String> {
    let jars = home.join("jars");
    let done = home.join("pom.xml.done");
    let pom = pom(names, release);
    if files::read(&done).is_ok_and(|fetched| fetched == pom) {
        return Ok(jars);
    }
    files::write(&home.join("pom.xml"), &pom)?;
    let target = format!("-DoutputDirectory={}", jars.display());
    let goal = "dependency:copy-dependencies";
    process::run(home, &["mvn", "-q", "-B", goal, target.as_str()])?;
    files::write(&done, &pom)?;
    Ok(jars)
}

fn pom(names: &[&str], release: &str) -> String {
    let dependency = |group: &str, name: &str, version: &str| {
        format!(
            "    <dependency><groupId>{group}</groupId><artifactId>{name}</artifactId>\
             <version>{version}</version></dependency>\n"
        )
    };
    format!(
        "<project xmlns=\"http://maven.apache.org/POM/4.0.0\">\n  <modelVersion>4.0.0</modelVersion>\n  \
         <groupId>ottla</groupId><artifactId>judge</artifactId><version>1</version><packaging>pom</packaging>\n  \
         <dependencies>\n{}{}  </dependencies>\n</project>\n",
        names.iter().map(|name| dependency("org.apache.kafka", name, release)).collect::<String>(),
        dependency("org.apache.logging.log4j", "log4j-slf4j-impl", "2.25.5"),
    )
}

fn server_properties(node: &Node) -> Result<String, String> {
    let controller = process::local(process::free_port()?);
    let mut text = format!(
        "process.roles=broker,controller\n\
         node.id=1\n\
         controller.quorum.voters=1@{controller}\n\
         controller.listener.names=CONTROLLER\n\
         listeners={}\n\
         advertised.listeners={}\n\
         listener.security.protocol.map={}\n\
         log.dirs={}\n\
         offsets.topic.num.partitions=5\n\
         offsets.topic.replication.factor=1\n\
         transaction.state.log.num.partitions=5\n\
         transaction.state.log.replication.factor=1\n\
         transaction.state.log.min.isr=1\n\
         share.coordinator.state.topic.num.partitions=5\n\
         share.coordinator.state.topic.replication.factor=1\n\
         share.coordinator.state.topic.min.isr=1\n\
         group.initial.rebalance.delay.ms=0\n\
         auto.create.topics.enable=true\n",
        node.bound_listeners(&format!(",CONTROLLER://{controller}")),
        node.advertised_listeners(),
        node.protocol_map(),
        node.data().display()
    );
    for (name, value) in &node.settings {
        text.push_str(&format!("{name}={}\n", value.replace('\\', r"\\")));
    }
    Ok(text)
}
