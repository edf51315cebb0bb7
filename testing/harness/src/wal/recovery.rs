//! The disasters of docs/guide/recovery.md: a database that is lost, outdated or cloned, and a lost folder.

use super::commands::expect_error;
use super::deployment::{Deployment, expect_refusal, expect_text};
use super::durability::LOSS;
use super::requests::{self, LIMIT};
use super::{guide, pipeline, stored};
use crate::launch::ottla::BUCKET;
use crate::launch::{Node, Program, Storage};
use crate::process::ReservedPort;
use crate::{files, process};

/// The database is dropped while a worker has a backlog, and another producer has an open transaction.
pub(super) fn dropped_database(deployment: &mut Deployment) -> Result<(), String> {
    const BACKLOG: usize = 1500;
    deployment.pair.primary.sql_in("postgres", "CREATE DATABASE template1 TEMPLATE ottla")?;
    deployment.start()?;
    pipeline::prepare(deployment)?;
    pipeline::send(deployment, 0..BACKLOG)?;
    let unfinished = pipeline::open_transaction(deployment)?;
    let worker = pipeline::start_worker(deployment, 1)?;
    process::wait_until(LIMIT, "the first output", || Ok(pipeline::count_output(deployment)? > 0))?;
    let moved = pipeline::count_output(deployment)?;
    deployment.await_bundles()?;
    pipeline::send(deployment, BACKLOG..BACKLOG + 100)?;

    deployment.pair.primary.sql_in("postgres", "DROP DATABASE ottla WITH (FORCE)")?;
    deployment.cluster.nodes.iter_mut().for_each(Node::kill);
    worker.kill();
    unfinished.kill();
    deployment.pair.primary.sql_in("postgres", "CREATE DATABASE ottla OWNER ottla")?;
    expect_refusal(&mut deployment.cluster.nodes[0], "ottla wal recover")?;
    let report = guide::follow(deployment, guide::LOST_DATABASE)?;
    expect_text(&report, "the newest recovered record was written at 2")?;
    if report.contains("aborted 0") {
        return Err(format!("the open transaction was not aborted: {report}"));
    }

    deployment.start()?;
    let input = pipeline::input(deployment)?.len();
    let output = pipeline::count_output(deployment)?;
    if input < BACKLOG || output < moved {
        return Err(format!("{input} of {BACKLOG} inputs and {output} of {moved} outputs were recovered"));
    }
    pipeline::send(deployment, BACKLOG + 100..BACKLOG + 200)?;
    pipeline::expect_exactly_once(deployment, pipeline::start_worker(deployment, 2)?)
}

/// Makes a database with the present content of Ottla's.
fn copy_database(deployment: &Deployment, name: &str) -> Result<(), String> {
    let primary = &deployment.pair.primary;
    let dump = deployment.folder.join("dump.sql");
    primary.sql(&format!("CREATE DATABASE {name} OWNER ottla TEMPLATE postgres"))?;
    process::output(primary.client("pg_dump")?.arg("--file").arg(&dump), LIMIT)?;
    let mut psql = primary.client("psql")?;
    process::output(psql.args(["-Xq1", "--set=ON_ERROR_STOP=1", "-d", name, "-f"]).arg(&dump), LIMIT)
        .map(drop)
}

/// The backup is older than a snapshot, and the cluster has deleted what it refers to.
pub(super) fn old_backup(deployment: &mut Deployment) -> Result<(), String> {
    stored::use_small_limits(deployment);
    deployment.start()?;
    copy_database(deployment, "backup")?;
    stored::write_runs_and_snapshots(deployment)?;
    // A clean stop leaves nothing that only the database has.
    deployment.stop()?;
    let recover = ["wal", "recover", "--bucket", BUCKET, "--wal", &deployment.pair.url()];
    expect_text(&process::output(&mut deployment.command(&recover), LIMIT)?, "the log is intact")?;
    deployment.pair.primary.sql_in("postgres", "DROP DATABASE ottla WITH (FORCE)")?;
    deployment.pair.primary.sql_in("postgres", "ALTER DATABASE backup RENAME TO ottla")?;
    expect_refusal_without_change(deployment, 0)?;
    expect_text(&guide::follow(deployment, guide::OUTDATED_DATABASE)?, "aborted 0 open transactions")?;
    deployment.start()
}

fn expect_refusal_without_change(deployment: &mut Deployment, node: usize) -> Result<(), String> {
    let before = deployment.objects()?;
    expect_refusal(&mut deployment.cluster.nodes[node], LOSS)?;
    expect_kept(deployment, before)
}

fn expect_kept(deployment: &Deployment, before: impl IntoIterator<Item = String>) -> Result<(), String> {
    let after = deployment.objects()?;
    let deleted = Vec::from_iter(before.into_iter().filter(|key| !after.contains(key)));
    if deleted.is_empty() { Ok(()) } else { Err(format!("a refused node has deleted {deleted:?}")) }
}

/// The node on the clone cannot reach the leader, as from another network.
pub(super) fn clone(deployment: &mut Deployment) -> Result<(), String> {
    let url = deployment.pair.url();
    let closed = ReservedPort::new()?;
    let [leader, _, stranger] = &mut deployment.cluster.nodes[..] else {
        return Err("no three nodes".to_owned());
    };
    leader.advertised = Some(process::local(closed.number).to_string());
    leader.set([("ottla.bucket.delete.delay.ms", 3_600_000)]);
    leader.start()?;
    let leader = leader.address();
    stranger.set([("ottla.bucket.delete.delay.ms", 0)]);
    stranger.wal = Some(url.replace("/ottla?", "/clone?"));
    requests::create_topic(leader)?;
    deployment.acknowledged.push(requests::produce(leader, "before".to_owned())?);

    copy_database(deployment, "clone")?;
    let before = deployment.objects()?;
    expect_refusal(&mut deployment.cluster.nodes[2], LOSS)?;
    // The leader replaces its note of how far it has come.
    expect_kept(deployment, before.into_iter().filter(|key| !key.starts_with("reached/")))?;
    let recover = ["wal", "recover", "--bucket", BUCKET, "--wal", &url.replace("/ottla?", "/clone?")];
    expect_error(deployment.command(&recover), "stop all nodes")?;
    deployment.acknowledged.push(requests::produce(leader, "after".to_owned())?);
    deployment.stop()?;
    expect_refusal_without_change(deployment, 2)?;

    deployment.cluster.nodes[0].advertised = None;
    deployment.cluster.set_wal(Some(&url));
    deployment.start()?;
    guide::follow(deployment, guide::CLONE)?;
    deployment.verify(start_on_prefix(deployment, "staging", None)?.address())?;
    deployment.write_and_verify()
}

/// Starts a node of another cluster in the same store.
fn start_on_prefix(deployment: &Deployment, prefix: &str, wal: Option<String>) -> Result<Node, String> {
    let mut node = Node::new(
        Program::Ottla(deployment.binary.clone()),
        deployment.folder.join(format!("{prefix}-node")),
    )?;
    node.storage = Storage::Bucket(deployment.cluster.store_port());
    node.bucket = format!("s3://events/{prefix}");
    node.flags.push("--http=off".to_owned());
    node.environment.clone_from(&deployment.cluster.nodes[0].environment);
    node.settings.clone_from(&deployment.cluster.nodes[0].settings);
    node.wal = wal;
    node.start()?;
    Ok(node)
}

/// The bucket is that of a version without bundles, and its tables are not loaded.
pub(super) fn older_bucket(deployment: &mut Deployment) -> Result<(), String> {
    let url = deployment.pair.url();
    stored::load_bucket(deployment, "format-0-runs")?;
    let before = deployment.objects()?;
    let target = deployment.folder.join("nothing").display().to_string();
    let restore = deployment.command(&["restore", BUCKET, &target, "--without-wal"]);
    let recover = deployment.command(&["wal", "recover", "--bucket", BUCKET, "--wal", &url]);
    for command in [restore, recover] {
        expect_error(command, "version 0.1.1 recovers what remains")?;
    }
    expect_kept(deployment, before)
}

/// The broker then becomes a cluster, as after the loss of a bucket.
pub(super) fn lost_folder(deployment: &mut Deployment) -> Result<(), String> {
    let mut node = Node::new(Program::Ottla(deployment.binary.clone()), deployment.folder.clone())?;
    node.flags.push("--http=off".to_owned());
    node.start()?;
    requests::create_topic(node.address())?;
    deployment.acknowledged.push(requests::produce(node.address(), "before".to_owned())?);
    let mut backup = std::process::Command::new(&deployment.binary);
    backup.arg("backup").arg("--data").arg(node.data()).arg(deployment.folder.join("last-backup"));
    process::output(&mut backup, LIMIT)?;
    requests::produce(node.address(), "lost".to_owned())?;
    node.kill();
    files::remove_folder(&node.data())?;

    guide::follow(deployment, guide::LOST_FOLDER)?;
    node.start()?;
    deployment.acknowledged.push(requests::produce(node.address(), "after".to_owned())?);
    deployment.verify(node.address())?;
    node.stop();
    let folder = node.data().display().to_string();
    let url = deployment.pair.url();
    process::output(
        &mut deployment.command(&["import", "folder", &folder, "--bucket", BUCKET, "--wal", &url]),
        LIMIT,
    )?;
    deployment.start()
}
