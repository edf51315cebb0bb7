//! Stores that differ from Amazon S3, or have settings that harm a log.

use crate::storage::world::{World, finish, terminate, wait_until};
use ottla_test_support::s3::{Request, Response, Store};
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::time::Duration;

const PROBE: &str = "bucket probe s3://events/s";
/// It runs the probe of a start, and writes a log.
const ADD_USER: &str = "user add admin --bucket s3://events/s";

fn assert_is_empty(world: &World) {
    assert_eq!(Vec::from_iter(world.store.objects().keys()), Vec::<&String>::new());
}

fn refusing(operation: &'static str, status: u16, code: &'static str) -> World {
    World::with_store(move |request, store| match request.operation() == operation {
        true => Response::error(status, code),
        false => store.answer(&request),
    })
}

#[test]
fn a_bucket_that_enforces_conditional_writes_passes_and_keeps_nothing() {
    let operations = Arc::new(Mutex::new(BTreeSet::new()));
    let seen = Arc::clone(&operations);
    let world = World::with_store(move |request, store| {
        seen.lock().unwrap().insert(request.operation());
        match request.operation() {
            "PutObject" | "CompleteMultipartUpload" if !request.is_conditional() => {
                Response::error(403, "AccessDenied")
            }
            _ => store.answer(&request),
        }
    });
    let outcome = world.run(PROBE, "");
    assert!(outcome.out.contains("can hold a log"), "{outcome:?}");
    assert!(
        outcome.err.contains("multipart upload\n") && outcome.err.contains("race 1 of 20"),
        "{outcome:?}"
    );
    assert_eq!(operations.lock().unwrap().len(), 8, "{operations:?}");
    assert_is_empty(&world);
    assert!(world.store.uploads().is_empty());
}

#[test]
fn a_refused_operation_is_named_with_its_remedy() {
    for (operation, status, code, remedy) in [
        ("CreateMultipartUpload", 403, "AccessDenied", "s3:PutObject"),
        ("UploadPart", 501, "NotImplemented", "AWS_CHECKSUM_ALGORITHM"),
        ("CompleteMultipartUpload", 403, "AccessDenied", "completing a multipart upload: grant s3:PutObject"),
        ("AbortMultipartUpload", 403, "AccessDenied", "s3:AbortMultipartUpload"),
        ("ListObjectsV2", 403, "AccessDenied", "s3:ListBucket"),
        ("GetObject", 403, "AccessDenied", "s3:GetObject"),
    ] {
        let world = refusing(operation, status, code);
        let message = world.err(PROBE, 1);
        assert!(message.contains(remedy) && message.contains(code), "{operation}: {message}");
        assert_is_empty(&world);
    }
}

#[test]
fn a_store_without_checksum_headers_works_with_signed_bodies() {
    let world = World::with_store(|request, store| {
        if request.headers.keys().any(|name| name.starts_with("x-amz-checksum-")) {
            return Response::error(400, "InvalidArgument");
        }
        match request.headers["x-amz-content-sha256"].len() {
            64 => store.answer(&request),
            _ => Response::error(400, "UnprotectedBody"),
        }
    });
    let refusal = world.err("bucket probe s3://events/shop", 1);
    assert!(refusal.contains("AWS_CHECKSUM_ALGORITHM"), "{refusal}");
    let mut probe = world.command("bucket probe s3://events/shop");
    let outcome = finish(probe.env("AWS_CHECKSUM_ALGORITHM", "none").spawn().unwrap(), "");
    assert_eq!(outcome.status, Some(0), "{outcome:?}");
    assert_is_empty(&world);
}

#[test]
fn a_start_needs_uploads_but_not_their_abort() {
    assert!(refusing("UploadPart", 501, "NotImplemented").err(ADD_USER, 1).contains("multipart upload"));
    let log = refusing("AbortMultipartUpload", 403, "AccessDenied").serve("--bucket s3://events/s").stop();
    assert!(log.contains("s3:AbortMultipartUpload"), "{log}");
}

#[test]
fn a_refusal_of_single_keys_names_the_right_to_delete() {
    let refusal = "<DeleteResult><Error><Key>k</Key><Code>AccessDenied</Code><Message>no</Message></Error></DeleteResult>";
    let world = World::with_store(move |request, store| match request.operation() {
        "DeleteObjects" => {
            let key = String::from_utf8(request.body.to_vec()).unwrap();
            Response::ok(refusal.replace(
                ">k<",
                &format!(">{}<", key.split("<Key>").nth(1).unwrap().split('<').next().unwrap()),
            ))
        }
        _ => store.answer(&request),
    });
    assert!(world.err(PROBE, 1).contains("grant s3:DeleteObject"));
}

#[test]
fn a_store_that_denies_the_read_of_a_missing_key_is_refused() {
    let world = World::with_store(|request, store| match store.answer(&request) {
        response if response.status == 404 => Response::error(403, "AccessDenied"),
        response => response,
    });
    assert!(world.err(PROBE, 1).contains("without a condition on s3:prefix"));
    assert_is_empty(&world);
}

#[test]
fn a_rule_that_expires_only_large_objects_is_found() {
    for (least_bytes, command) in [(100_000, ADD_USER), (30 << 20, PROBE)] {
        let world = World::with_store(move |request, store| {
            let response = store.answer(&request);
            match store.objects().get(&request.key).is_some_and(|object| object.len() > least_bytes) {
                true => response.with("x-amz-expiration", "expiry-date=\"Fri, 01 Jan 2100 00:00:00 GMT\""),
                false => response,
            }
        });
        assert!(world.err(command, 1).contains("a lifecycle rule deletes"));
        assert_is_empty(&world);
    }
}

#[test]
fn another_region_is_named() {
    let world = World::with_store(|_, _| {
        Response::error(301, "PermanentRedirect").with("x-amz-bucket-region", "eu-west-1")
    });
    assert!(world.err(PROBE, 1).contains("AWS_REGION=eu-west-1"));
}

#[test]
fn a_store_that_loses_objects_after_start_after_is_refused() {
    let world = World::with_store(|request, store| match request.query.contains_key("start-after") {
        true => Store::default().answer(&request),
        false => store.answer(&request),
    });
    assert!(world.err(PROBE, 1).contains("start-after"));
}

#[test]
fn a_log_opens_after_a_kill_on_a_store_that_ignores_start_after() {
    let world = World::with_store(|mut request, store| {
        request.query.remove("start-after");
        store.answer(&request)
    });
    let node = world.serve("--bucket s3://events/s");
    world.out(&format!("produce t -b {}", node.address), "kept\n");
    drop(node);
    // The command takes over when the lease of the killed node has ended.
    world.out(ADD_USER, "password\n");
    assert!(world.out("user list --bucket s3://events/s", "").contains("admin"));
}

#[test]
fn uploads_complete_without_the_condition_and_after_a_lost_response() {
    let is_lost = AtomicBool::new(true);
    let world = World::with_store(move |request, store| match request.operation() {
        "CompleteMultipartUpload" if request.is_conditional() => Response::error(501, "NotImplemented"),
        "CompleteMultipartUpload" if is_lost.swap(false, SeqCst) => {
            store.answer(&request);
            Response::error(500, "InternalError")
        }
        _ => store.answer(&request),
    });
    world.out(ADD_USER, "password\n");
}

#[test]
fn writers_that_are_throttled_lose_the_race() {
    let throttled = Arc::new(AtomicUsize::new(0));
    let count = Arc::clone(&throttled);
    let world = World::with_store(move |request, store| {
        // The body of a race consists of the number of its writer.
        if request.operation() == "PutObject" && request.key.contains("/race-") && request.body[0] > 0 {
            count.fetch_add(1, SeqCst);
            return Response::error(429, "TooManyRequests");
        }
        store.answer(&request)
    });
    world.out(ADD_USER, "password\n");
    assert!(throttled.load(SeqCst) >= 2 * 7);
}

/// The first PUT of each slot continues only when a second one has received HTTP 409. If the client has given it up by
/// then, it is as good as discarded, because the client asks for the slot.
#[test]
fn a_conflict_of_a_hedge_does_not_cancel_the_first_request() {
    let attempts = Mutex::new(Vec::<String>::new());
    let early_reads = Arc::new(AtomicUsize::new(0));
    let in_flight = Mutex::new(BTreeSet::new());
    let reads = Arc::clone(&early_reads);
    let answer = move |request: Request, store: &Store| {
        let key = &request.key;
        if request.operation() == "GetObject" && in_flight.lock().unwrap().contains(key) {
            reads.fetch_add(1, SeqCst);
        }
        // The durations of the first slots would make later hedges wait longer and longer.
        let is_slow = request.operation() == "PutObject" && key.starts_with("s/log/");
        if !is_slow || attempts.lock().unwrap().first().is_some_and(|first| first != key) {
            return store.answer(&request);
        }
        attempts.lock().unwrap().push(key.clone());
        if !in_flight.lock().unwrap().insert(key.clone()) {
            return Response::error(409, "ConditionalRequestConflict");
        }
        wait_until("the request was hedged", || attempts.lock().unwrap().len() > 1);
        std::thread::sleep(Duration::from_millis(300));
        in_flight.lock().unwrap().remove(key);
        store.answer(&request)
    };
    World::with_store(answer).out(ADD_USER, "password\n");
    assert_eq!(early_reads.load(SeqCst), 0);
}

#[test]
fn a_probe_that_is_interrupted_deletes_its_objects() {
    let world = World::with_store(|request, store| {
        // The probe takes far longer than the signal.
        std::thread::sleep(Duration::from_millis(300));
        store.answer(&request)
    });
    let probe = world.command(PROBE).spawn().unwrap();
    wait_until("the probe wrote", || !world.store.objects().is_empty());
    terminate(&probe);
    let outcome = finish(probe, "");
    assert!(outcome.status == Some(1) && outcome.err.contains("interrupted"), "{outcome:?}");
    assert_is_empty(&world);
}

#[test]
fn a_trickle_costs_little_more_than_an_idle_cluster() {
    let estimate: serde_json::Value =
        serde_json::from_str(&World::new().out("cost --rate 100B/s --json", "")).unwrap();
    assert_eq!(estimate["per_month"].as_f64().unwrap().round(), 25.0);
}
