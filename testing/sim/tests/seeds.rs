//! A fixed set of seeds, each twice: what CI runs of the simulator.

use std::collections::BTreeMap;

#[test]
#[ignore = "slow: .ci/run slow-tests"]
fn both_runs_of_a_seed_agree_and_no_promise_is_broken() {
    let mut compared = 0;
    for seed in 0..10 {
        let report = ottla_sim::run(seed);
        assert!(report.findings.is_empty(), "seed {seed}: {:#?}", report.findings);
        compared += report.figures.iter().find(|figure| figure.0 == "states compared").map_or(0, |one| one.1);
    }
    assert!(compared > 0, "no replay was compared with what was live");
}

#[test]
fn c_03_c_35_no_promise_is_broken_on_a_bucket_with_faults() {
    for seed in (ottla_sim::BUCKET_SEEDS..).take(2) {
        assert_eq!(ottla_sim::run(seed).findings, [""; 0], "seed {seed}");
    }
}

#[test]
fn c_01_c_09_c_10_c_30_competing_nodes_lose_nothing_and_leave_no_orphans() {
    for seed in (ottla_sim::TAKEOVER_SEEDS..).take(20) {
        assert_eq!(ottla_sim::run(seed).findings, [""; 0], "seed {seed}");
    }
}

#[test]
fn c_18_c_23_c_24_c_29_c_30_a_cluster_loses_no_batch_of_a_data_object_and_leaves_no_orphans() {
    let mut by_reference = 0;
    for seed in (ottla_sim::CLUSTER_SEEDS..).take(10) {
        let report = ottla_sim::run(seed);
        assert_eq!(report.findings, [""; 0], "seed {seed}");
        by_reference +=
            report.figures.iter().find(|one| one.0 == "batches by reference").map_or(0, |one| one.1);
    }
    assert!(by_reference > 0);
}

/// Runs seeds that must pass, and returns the sum of each figure.
fn totals(first: u64, seeds: usize) -> BTreeMap<&'static str, u64> {
    let mut totals = BTreeMap::new();
    for seed in (first..).take(seeds) {
        let report = ottla_sim::run(seed);
        assert_eq!(report.findings, [""; 0], "seed {seed}");
        report.figures.into_iter().for_each(|(name, count)| *totals.entry(name).or_default() += count);
    }
    totals
}

#[test]
fn c_24_c_25_transactions_through_any_node_are_exact_and_continue_after_each_fault() {
    let totals = totals(ottla_sim::NETWORKED_SEEDS, 5);
    assert!(totals["takeovers"] > 5, "only the first leader of each seed has led");
    for name in [
        "commits",
        "aborts",
        "bytes in data objects",
        "checks of progress",
        "jobs on replicas",
        "steps of concurrent jobs",
    ] {
        assert!(totals[name] > 0, "no {name}");
    }
}

#[test]
fn t_059_no_transaction_of_librdkafka_tears_after_an_abort_with_one_unanswered_batch() {
    let totals = totals(ottla_sim::LIBRDKAFKA_SEEDS, 3);
    for name in ["commits", "aborts with unanswered batches", "false duplicates refused"] {
        assert!(totals[name] > 0, "no {name}");
    }
}

#[test]
fn t_059_a_retry_is_no_false_duplicate_if_its_transaction_times_out_and_is_compacted() {
    assert_eq!(ottla_sim::run(ottla_sim::BUCKET_SEEDS + 11).findings, [""; 0]);
}

#[test]
#[ignore = "slow: .ci/run slow-tests"]
fn acknowledged_schemas_keep_their_ids_through_crashes_and_takeovers() {
    let totals = totals(ottla_sim::REGISTRY_SEEDS, 4);
    assert!(totals["takeovers"] > 2, "only the first leader of each cluster has led");
    for name in ["registrations", "states compared"] {
        assert!(totals[name] > 0, "no {name}");
    }
}

#[test]
#[ignore = "slow: .ci/run slow-tests"]
fn a_restored_instant_has_the_state_and_the_batches_of_that_time() {
    let totals = totals(ottla_sim::HISTORY_SEEDS, 4);
    for name in
        ["instants restored", "aborts in restored copies", "instants restored in clusters", "undeletions"]
    {
        assert!(totals[name] > 0, "no {name}");
    }
}

#[test]
fn c_40_c_41_c_42_c_45_a_cluster_is_exact_through_failovers_of_its_wal_and_stops_after_a_loss() {
    let totals = totals(ottla_sim::WAL_SEEDS, 3);
    for name in [
        "commits",
        "bytes in objects of leaders",
        "failovers of the WAL",
        "refusals of a WAL that has lost slots",
        "refusals of a copy of the WAL",
    ] {
        assert!(totals[name] > 0, "no {name}");
    }
}

#[test]
fn t_302_pipelines_are_exact_although_the_loss_of_two_nodes_loses_acknowledged_steps() {
    let totals = totals(ottla_sim::EARLY_ACK_SEEDS + 2, 1);
    assert!(totals["commits"] > 0 && totals["commits refused after a crash"] > 0, "{totals:?}");
}

#[test]
fn t_308_no_commit_is_refused_while_the_witness_survives() {
    let totals = totals(ottla_sim::EARLY_ACK_SEEDS + 1, 1);
    assert!(totals["records recovered from a witness"] > 0, "{totals:?}");
    assert_eq!(totals["commits refused after a crash"], 0);
}

#[test]
fn c_51_clients_that_keep_running_through_recoveries_lose_only_the_end_of_the_log() {
    let totals = totals(ottla_sim::RECOVERY_SEEDS, 3);
    for name in ["recoveries", "commits", "fenced", "registrations", "skipped records"] {
        assert!(totals[name] > 0, "no {name}");
    }
}

#[test]
fn each_order_gets_one_invoice_while_the_disk_is_replaced_from_its_archive() {
    let totals = totals(ottla_sim::CHAIN_SEEDS, 2);
    for name in ["recoveries", "records applied to the database"] {
        assert!(totals[name] > 0, "no {name}");
    }
}

#[test]
fn an_archive_is_added_to_a_disk_whose_broker_keeps_failing() {
    let totals = totals(ottla_sim::BACKFILL_SEEDS, 2);
    for name in ["interrupted backfills", "completed backfills"] {
        assert!(totals[name] > 0, "no {name}");
    }
}

#[test]
fn an_outbox_publishes_each_row_once_while_the_broker_and_the_database_fail() {
    let totals = totals(ottla_sim::OUTBOX_SEEDS, 2);
    for name in ["outbox rows", "outbox recoveries", "power failures"] {
        assert!(totals[name] > 0, "no {name}");
    }
}
