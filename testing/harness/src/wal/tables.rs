//! The tables of a cluster: their size, and to which bucket they belong.

use super::case::{Case, expect_refusal, expect_text};
use super::{requests, stored};
use crate::launch::{Deployment, Layout};
use crate::launch::{Node, Program};
use crate::process::{self, Guard};
use std::process::Stdio;

/// The end of a query for Ottla's tables.
pub(super) const TABLES: &str = "pg_class WHERE relkind = 'r' AND relname LIKE 'ottla_wal%'";

/// VACUUM frees no row that an old snapshot can see, so DELETE alone would let the tables grow with the load.
pub(super) fn bounded_size(case: &mut Case) -> Result<(), String> {
    const HOLD: &str = "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT pg_sleep(3600)";
    const IS_HELD: &str =
        "SELECT count(*) = 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep' AND backend_xmin IS NOT NULL";
    for node in &mut case.deployment.nodes {
        node.set([("ottla.snapshot.bytes", 1 << 20), ("ottla.bucket.delete.delay.ms", 0)]);
        // All records go through PostgreSQL, and soon into runs.
        node.set([("ottla.cluster.inline.bytes.per.second", 1 << 30), ("ottla.tail.max.batches", 256)]);
    }
    case.start()?;
    let mut psql = case.pair.primary.client("psql")?;
    let _session = Guard::start(psql.args(["-Xc", HOLD]).stdout(Stdio::null()).stderr(Stdio::null()))?;
    case.pair.primary.await_true(IS_HELD)?;
    write_several_times_the_peak(case)?;
    case.pair.primary.await_true(IS_HELD)?;
    case.stop()?;
    case.start()
}

/// Writes until the tables have taken in three times their largest size.
fn write_several_times_the_peak(case: &mut Case) -> Result<(), String> {
    const MAX_PEAK_BYTES: u64 = 256 << 20;
    let primary = &case.pair.primary;
    // PostgreSQL cannot compress this.
    let padding: String = std::iter::repeat_with(fastrand::alphanumeric).take(30_000).collect();
    let first_position = primary.log_position()?;
    let mut written = 0;
    let mut peak = 1;
    while written < 3 * peak {
        if peak > MAX_PEAK_BYTES {
            return Err(format!("the tables have grown to {peak} bytes after {written} bytes of records"));
        }
        let write = |(index, node): (usize, &Node)| {
            let address = node.address();
            let value = format!("{written}-{index}-{padding}");
            std::thread::spawn(move || requests::produce(address, value))
        };
        let writes: Vec<_> = case.deployment.nodes.iter().cycle().take(64).enumerate().map(write).collect();
        for write in writes {
            case.acknowledged.push(write.join().map_err(|_| "a producer has panicked")??);
            written += padding.len() as u64;
        }
        peak = peak.max(primary.number(&format!("SELECT sum(pg_total_relation_size(oid)) FROM {TABLES}"))?);
    }
    if primary.log_position()? - first_position < written {
        return Err("the records have not gone through PostgreSQL".to_owned());
    }
    println!("wal: the tables had at most {} MiB during {} MiB of records", peak >> 20, written >> 20);
    Ok(())
}

/// A node with no or another `--wal` is refused, whether the cluster runs or not, and does no harm.
pub(super) fn other_wal(case: &mut Case) -> Result<(), String> {
    case.pair.primary.sql("ALTER DATABASE postgres OWNER TO ottla")?;
    case.start()?;
    let url = case.pair.url();
    let endpoint = format!("--wal-endpoint=http://{}", process::local(case.deployment.store_port()));
    for _ in ["running", "stopped"] {
        let node = &mut case.deployment.nodes[2];
        for wal in [None, Some(url.replace("/ottla?", "/postgres?"))] {
            node.wal = wal;
            expect_refusal(node, "--wal")?;
        }
        node.wal = Some("s3://events/wal".to_owned());
        node.flags.push(endpoint.clone());
        expect_refusal(node, "--wal")?;
        node.flags.pop();
        case.stop()?;
    }
    case.deployment.set_wal(Some(&url));
    case.start()
}

/// Their buckets have the same name in two stores.
pub(super) fn two_clusters(case: &mut Case) -> Result<(), String> {
    let program = Program::Ottla(case.binary.clone());
    let mut other =
        Deployment::builder(Layout::Bucket(3), &case.folder.join("other")).program(&program).build()?;
    other.use_postgres(&case.pair);
    let mut other_records = Vec::new();
    // Each starts twice, and the other one runs meanwhile.
    for _ in 0..4 {
        case.stop()?;
        case.start()?;
        std::mem::swap(&mut case.deployment, &mut other);
        std::mem::swap(&mut case.acknowledged, &mut other_records);
    }
    case.write_and_verify()
}

/// The default `search_path` begins with the schema that has the name of the user. The cluster is one whose function
/// names no schema.
pub(super) fn new_schema(case: &mut Case) -> Result<(), String> {
    let expect_one_schema = |case: &Case| {
        let schemas = format!("SELECT DISTINCT relnamespace::regnamespace FROM {TABLES}");
        let schemas = case.pair.primary.sql(&schemas)?;
        if schemas == "public" { Ok(()) } else { Err(format!("the tables are in the schemas {schemas:?}")) }
    };
    stored::load(case, "format-0")?;
    case.start()?;
    case.pair.primary.sql("CREATE SCHEMA AUTHORIZATION ottla")?;
    case.restart_leader()?;
    case.write_and_verify()?;
    expect_one_schema(case)?;
    case.stop()?;

    // A version that names no schema has put the later rows into a second table.
    let primary = &case.pair.primary;
    let table = primary.sql(&format!("SELECT max(relname::text) FROM {TABLES}"))?;
    primary.sql(&format!(
        "SET ROLE ottla; CREATE TABLE ottla.{table} (LIKE public.{table} INCLUDING ALL);
        WITH later AS (DELETE FROM public.{table} WHERE key > 'log/0000000003' RETURNING *)
        INSERT INTO ottla.{table} SELECT * FROM later"
    ))?;
    primary.sql("ALTER ROLE ottla SET search_path = ottla")?;
    case.start()?;
    expect_text(&case.deployment.nodes[0].output(), "was in another schema")?;
    expect_one_schema(case)
}
