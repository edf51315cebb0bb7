//! The disasters of docs/guide/recovery.md: a database that is lost, outdated or cloned, and a lost folder.

use super::case::{Case, expect_refusal, expect_text};
use super::commands::expect_error;
use super::durability::LOSS;
use super::requests::{self, LIMIT};
use super::{guide, pipeline, stored};
use crate::launch::ottla::BUCKET;
use crate::launch::{Node, Program, Storage};
use crate::process::ReservedPort;
use crate::{files, process};

/// The database is dropped while a worker has a backlog, and another producer has an open transaction.
pub(super) fn dropped_database(case: &mut Case) -> Result<(), String> {
    const BACKLOG: usize = 1500;
    case.pair.primary.sql_in("postgres", "CREATE DATABASE template1 TEMPLATE ottla")?;
    case.start()?;
    pipeline::prepare(case)?;
    pipeline::send(case, 0..BACKLOG)?;
    let unfinished = pipeline::open_transaction(case)?;
    let worker = pipeline::start_worker(case, 1)?;
    process::wait_until(LIMIT, "the first output", || Ok(pipeline::count_output(case)? > 0))?;
    let moved = pipeline::count_output(case)?;
    case.await_bundles()?;
    pipeline::send(case, BACKLOG..BACKLOG + 100)?;

    case.pair.primary.sql_in("postgres", "DROP DATABASE ottla WITH (FORCE)")?;
    case.deployment.nodes.iter_mut().for_each(Node::kill);
    worker.kill();
    unfinished.kill();
    case.pair.primary.sql_in("postgres", "CREATE DATABASE ottla OWNER ottla")?;
    expect_refusal(&mut case.deployment.nodes[0], "ottla wal recover")?;
    let report = guide::follow(case, guide::LOST_DATABASE)?;
    expect_text(&report, "the newest recovered record was written at 2")?;
    if report.contains("aborted 0") {
        return Err(format!("the open transaction was not aborted: {report}"));
    }

    case.start()?;
    let input = pipeline::input(case)?.len();
    let output = pipeline::count_output(case)?;
    if input < BACKLOG || output < moved {
        return Err(format!("{input} of {BACKLOG} inputs and {output} of {moved} outputs were recovered"));
    }
    pipeline::send(case, BACKLOG + 100..BACKLOG + 200)?;
    pipeline::expect_exactly_once(case, pipeline::start_worker(case, 2)?)
}

/// Makes a database with the present content of Ottla's.
fn copy_database(case: &Case, name: &str) -> Result<(), String> {
    let primary = &case.pair.primary;
    let dump = case.folder.join("dump.sql");
    primary.sql(&format!("CREATE DATABASE {name} OWNER ottla TEMPLATE postgres"))?;
    process::output(primary.client("pg_dump")?.arg("--file").arg(&dump), LIMIT)?;
    let mut psql = primary.client("psql")?;
    process::output(psql.args(["-Xq1", "--set=ON_ERROR_STOP=1", "-d", name, "-f"]).arg(&dump), LIMIT)
        .map(drop)
}

/// The backup is older than a snapshot, and the cluster has deleted what it refers to.
pub(super) fn old_backup(case: &mut Case) -> Result<(), String> {
    stored::use_small_limits(case);
    case.start()?;
    copy_database(case, "backup")?;
    stored::write_runs_and_snapshots(case)?;
    // A clean stop leaves nothing that only the database has.
    case.stop()?;
    let recover = ["wal", "recover", "--bucket", BUCKET, "--wal", &case.pair.url()];
    expect_text(&process::output(&mut case.command(&recover), LIMIT)?, "the log is intact")?;
    case.pair.primary.sql_in("postgres", "DROP DATABASE ottla WITH (FORCE)")?;
    case.pair.primary.sql_in("postgres", "ALTER DATABASE backup RENAME TO ottla")?;
    expect_refusal_without_change(case, 0)?;
    expect_text(&guide::follow(case, guide::OUTDATED_DATABASE)?, "aborted 0 open transactions")?;
    case.start()
}

fn expect_refusal_without_change(case: &mut Case, node: usize) -> Result<(), String> {
    let before = case.objects()?;
    expect_refusal(&mut case.deployment.nodes[node], LOSS)?;
    expect_kept(case, before)
}

fn expect_kept(case: &Case, before: impl IntoIterator<Item = String>) -> Result<(), String> {
    let after = case.objects()?;
    let deleted = Vec::from_iter(before.into_iter().filter(|key| !after.contains(key)));
    if deleted.is_empty() { Ok(()) } else { Err(format!("a refused node has deleted {deleted:?}")) }
}

/// The node on the clone cannot reach the leader, as from another network.
pub(super) fn clone(case: &mut Case) -> Result<(), String> {
    let url = case.pair.url();
    let closed = ReservedPort::new()?;
    let [leader, _, stranger] = &mut case.deployment.nodes[..] else {
        return Err("no three nodes".to_owned());
    };
    leader.advertised = Some(process::local(closed.number).to_string());
    leader.set([("ottla.bucket.delete.delay.ms", 3_600_000)]);
    leader.start()?;
    let leader = leader.address();
    stranger.set([("ottla.bucket.delete.delay.ms", 0)]);
    stranger.wal = Some(url.replace("/ottla?", "/clone?"));
    requests::create_topic(leader)?;
    case.acknowledged.push(requests::produce(leader, "before".to_owned())?);

    copy_database(case, "clone")?;
    let before = case.objects()?;
    expect_refusal(&mut case.deployment.nodes[2], LOSS)?;
    // The leader replaces its note of how far it has come.
    expect_kept(case, before.into_iter().filter(|key| !key.starts_with("reached/")))?;
    let recover = ["wal", "recover", "--bucket", BUCKET, "--wal", &url.replace("/ottla?", "/clone?")];
    expect_error(case.command(&recover), "stop all nodes")?;
    case.acknowledged.push(requests::produce(leader, "after".to_owned())?);
    case.stop()?;
    expect_refusal_without_change(case, 2)?;

    case.deployment.nodes[0].advertised = None;
    case.deployment.set_wal(Some(&url));
    case.start()?;
    guide::follow(case, guide::CLONE)?;
    case.verify(start_on_prefix(case, "staging", None)?.address())?;
    case.write_and_verify()
}

/// Starts a node of another cluster in the same store.
fn start_on_prefix(case: &Case, prefix: &str, wal: Option<String>) -> Result<Node, String> {
    let mut node =
        Node::new(Program::Ottla(case.binary.clone()), case.folder.join(format!("{prefix}-node")))?;
    node.storage = Storage::Bucket(case.deployment.store_port());
    node.bucket = format!("s3://events/{prefix}");
    node.flags.push("--http=off".to_owned());
    node.environment.clone_from(&case.deployment.nodes[0].environment);
    node.settings.clone_from(&case.deployment.nodes[0].settings);
    node.wal = wal;
    node.start()?;
    Ok(node)
}

/// The bucket is that of a version without bundles, and its tables are only loaded after the refusals.
pub(super) fn older_bucket(case: &mut Case) -> Result<(), String> {
    let url = case.pair.url();
    stored::load_bucket(case, "format-0-runs")?;
    let before = case.objects()?;
    let target = case.folder.join("nothing").display().to_string();
    let restore = case.command(&["restore", BUCKET, &target, "--without-wal"]);
    let recover = case.command(&["wal", "recover", "--bucket", BUCKET, "--wal", &url]);
    for command in [restore, recover] {
        expect_error(command, "version 0.1.1 recovers what remains")?;
    }
    expect_kept(case, before)?;
    stored::load(case, "format-0-runs")?;
    case.start()
}

/// The broker then becomes a cluster, as after the loss of a bucket.
pub(super) fn lost_folder(case: &mut Case) -> Result<(), String> {
    let mut node = Node::new(Program::Ottla(case.binary.clone()), case.folder.clone())?;
    node.flags.push("--http=off".to_owned());
    node.start()?;
    requests::create_topic(node.address())?;
    case.acknowledged.push(requests::produce(node.address(), "before".to_owned())?);
    let mut backup = std::process::Command::new(&case.binary);
    backup.arg("backup").arg("--data").arg(node.data()).arg(case.folder.join("last-backup"));
    process::output(&mut backup, LIMIT)?;
    requests::produce(node.address(), "lost".to_owned())?;
    node.kill();
    files::remove_folder(&node.data())?;

    guide::follow(case, guide::LOST_FOLDER)?;
    node.start()?;
    case.acknowledged.push(requests::produce(node.address(), "after".to_owned())?);
    case.verify(node.address())?;
    node.stop();
    let folder = node.data().display().to_string();
    let url = case.pair.url();
    process::output(
        &mut case.command(&["import", "folder", &folder, "--bucket", BUCKET, "--wal", &url]),
        LIMIT,
    )?;
    case.start()
}
