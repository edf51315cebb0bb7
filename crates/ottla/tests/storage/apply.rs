//! `ottla apply` and `ottla serve --apply` in a cluster.

use crate::storage::world::World;
use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

const NODE: &str = "--bucket s3://events/s --set super.users=User:ANONYMOUS \
    --set authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
const MATCHES: &str = "the cluster matches the files\n";

#[test]
fn a_replica_applies_its_file_through_the_leader() {
    let world = World::new();
    let declare = |file: &str, name: &str| {
        let text = format!(
            "topics: [{{name: shared}}, {{name: {name}}}]\n\
             acls: [{{principal: User:{name}, producer: true, topics: [{name}]}}]\n\
             quotas: [{{user: {name}, limits: {{producer_byte_rate: 1MiB}}}}]\n\
             schemas: [{{subject: {name}-value, type: avro, schema: '\"int\"'}}]\n"
        );
        fs::write(world.path(file), text).unwrap();
    };
    declare("old.yaml", "old");
    declare("new.yaml", "new");
    let leader = world.serve(&format!("{NODE} --registry 127.0.0.1:0 --apply old.yaml"));
    let _replica = world.serve(&format!("{NODE} --apply new.yaml"));
    for file in ["old.yaml", "new.yaml"] {
        let check =
            format!("apply {file} --dry-run -b {} --registry {}", leader.address, leader.registry_url());
        assert_eq!(world.out(&check, ""), MATCHES);
    }
}

#[test]
fn thousands_of_objects_share_few_writes_to_a_slow_bucket() {
    let writes = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&writes);
    let world = World::with_store(move |request, store| {
        counted.fetch_add(usize::from(request.operation() == "PutObject"), Relaxed);
        std::thread::sleep(Duration::from_millis(50));
        store.answer(&request)
    });
    let topic = |number| format!("  - {{name: t{number}, config: {{retention.ms: 30d}}}}\n");
    let acl = |number| {
        format!("  - {{principal: User:u{number}, operations: [read], topics: [t{}]}}\n", number % 1000)
    };
    let [topics, acls] = [String::from_iter((0..1000).map(topic)), String::from_iter((0..10_000).map(acl))];
    fs::write(world.path("all.yaml"), format!("topics:\n{topics}acls:\n{acls}")).unwrap();
    let _leader = world.serve(NODE);
    let replica = world.serve(NODE);
    let apply = format!("apply all.yaml -b {}", replica.address);

    let before = writes.load(Relaxed);
    assert!(world.out(&apply, "").ends_with("\n11000 created, 0 updated, 0 deleted\n"));
    let writes = writes.load(Relaxed) - before;
    assert!(writes < 200, "{writes} writes");
    assert_eq!(world.out(&apply, ""), MATCHES);
}

#[test]
fn no_start_undoes_a_revocation() {
    const FILE: &str = "users: [{name: ann, password_file: ann}, {name: bob, password_file: bob}]\n\
        acls: [{principal: User:ann, operations: [read, write], topics: [orders]}]\n";
    let world = World::new();
    for (name, text) in [("shop.yaml", FILE), ("ann", "leaked"), ("bob", "leaked")] {
        fs::write(world.path(name), text).unwrap();
    }
    let flags = format!(
        "{NODE} --apply shop.yaml --set listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0 \
         --set sasl.enabled.mechanisms=SCRAM-SHA-512"
    );
    let leader = world.serve(&flags);
    let ask = |line: &str, input| world.out(&format!("{line} -b {}", leader.address), input);
    let logs_in = |password: &str| {
        let login = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nsasl.username=ann";
        fs::write(world.path("login"), format!("{login}\nsasl.password={password}\n")).unwrap();
        let address = leader.address_of("SASL_PLAINTEXT");
        world.run(&format!("topic list --command-config login -b {address}"), "").status == Some(0)
    };
    assert!(logs_in("leaked") && ask("acl list", "").contains("WRITE"));
    ask("user delete bob", "");
    ask("user add ann", "rotated\n");
    ask("acl remove --principal User:ann --operation write --topic orders", "");

    // The file grows, and still has everything that was revoked.
    fs::write(world.path("shop.yaml"), FILE.replace("[read, write]", "[read, write, describe]")).unwrap();
    let log = world.serve(&flags).stop();
    assert!(log.contains("user bob was deleted after an earlier start"), "{log}");
    let acls = ask("acl list", "");
    assert!(acls.contains("DESCRIBE") && !acls.contains("WRITE"), "{acls}");
    assert!(logs_in("rotated") && !ask("user list", "").contains("bob"));

    fs::write(world.path("ann"), "newer").unwrap();
    world.serve(&flags).stop();
    assert!(logs_in("newer") && !ask("acl list", "").contains("WRITE"));
    ask("apply shop.yaml", "");
    assert!(ask("user list", "").contains("bob") && ask("acl list", "").contains("WRITE"));
}
