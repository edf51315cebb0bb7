//! Logins, and what the ACLs of topics allow on subjects.

use super::{Api, any_body, avro, code, every_route, record, referring};
use crate::web::secured::{REMOTE, Visitor, acl, add_acls, secured};
use crate::web::world::{World, column};
use ottla_types::acl::Operation::{self, All, AlterConfigs, Delete, Describe, Read, Write};
use ottla_types::acl::ResourceType::{Cluster, Topic};
use ottla_wire::messages::create_acls_request::AclCreation;
use serde_json::{Value, json};

/// Is part of every name that alice may not see.
const HIDDEN: &str = "classified";
const PREFIXED: i8 = 4;
const DENY: i8 = 2;

/// A broker on which alice has these rights on topics, with the clients of admin and alice.
async fn start(rights: &[(Operation, &str)]) -> (World, Api, Api) {
    let world = secured(&[]).await;
    add_acls(&world, rights.iter().map(|(operation, topic)| acl(*operation, Topic, topic))).await;
    let api = Api::at_own_address(&world);
    (world, api.as_user("admin"), api.as_user("alice"))
}

#[tokio::test]
async fn every_route_needs_a_login() {
    let world = secured(&[]).await;
    for api in [Api::at_own_address(&world), Api::at_console(&world)] {
        for line in every_route("s", 1, "0") {
            let answer = api.send(&line, &any_body(&record("R", &[]))).await;
            assert_eq!(code(&answer), 40101, "{line}");
            assert!(
                answer.headers["www-authenticate"].to_str().unwrap().starts_with("Basic realm=\"Ottla\"")
            );
        }
        assert_eq!(api.as_user("unknown").code_of("GET /subjects").await, 40101);
        assert_eq!(api.with("authorization", "Basic ?").code_of("GET /subjects").await, 40101);
        let mut remote = api.as_user("admin");
        remote.peer.address = REMOTE.parse().unwrap();
        assert_eq!(remote.code_of("GET /subjects").await, 40301, "a password from the network needs TLS");
        remote.peer.has_tls = true;
        assert_eq!(remote.code_of("GET /subjects").await, 200);
    }
}

#[tokio::test]
async fn a_password_is_checked_once_for_many_requests() {
    let (world, admin, _) = start(&[(Read, "orders")]).await;
    for _ in 0..5 {
        admin.get("/subjects").await;
    }
    let listeners = world.context.listeners().iter();
    assert_eq!(listeners.map(|served| served.metrics().successful_authentications.get()).sum::<u64>(), 1);
}

#[tokio::test]
async fn a_session_of_the_console_reads_and_does_not_change() {
    let world = secured(&[]).await;
    let login = Visitor::new(&world).post("/login", &[("user", "admin"), ("password", "admin-secret")]).await;
    let cookie = login.headers["set-cookie"].to_str().unwrap().split(';').next().unwrap();
    let api = Api::at_console(&world).with("cookie", cookie);
    assert_eq!(api.code_of("GET /subjects").await, 200);
    assert_eq!(api.code("POST /subjects/s/versions", &record("R", &[])).await, 40101);
}

#[tokio::test]
async fn an_anonymous_reader_sees_everything_and_changes_nothing() {
    let world = secured(&[("ottla.http.anonymous.read", "true")]).await;
    let api = Api::at_own_address(&world);
    let known = record("R", &[]);
    api.as_user("admin").register("s", &known).await;
    assert_eq!(api.get("/schemas/ids/1/subjects").await, json!(["s"]));
    for line in every_route("s", 1, "0").iter().filter(|line| line.starts_with(['P', 'D'])) {
        let expected = if line.starts_with("POST") { 200 } else { 40101 };
        assert_eq!(api.code(line, &any_body(&known)).await, expected, "{line}");
    }
    assert_eq!(api.code("POST /subjects/s/versions", &record("R", &["a"])).await, 40101);
}

#[tokio::test]
async fn without_users_the_own_address_serves_the_anonymous_user_of_the_kafka_port() {
    let world = secured(&[("listeners", "PLAINTEXT://127.0.0.1:0")]).await;
    Api::at_own_address(&world).register("s", &record("R", &[])).await;
    assert_eq!(Api::at_console(&world).code_of("GET /subjects").await, 40301);
    let limited = secured(&[("listeners", "PLAINTEXT://127.0.0.1:0"), ("super.users", "User:admin")]).await;
    assert_eq!(
        Api::at_own_address(&limited).code("POST /subjects/s/versions", &record("R", &[])).await,
        40301
    );
    let with_users = secured(&[("ottla.http.login.listeners", "PLAINTEXT")]).await;
    assert_eq!(Api::at_own_address(&with_users).code_of("GET /subjects").await, 40301);
}

#[tokio::test]
async fn a_producer_registers_for_its_topic_and_a_consumer_reads_by_id() {
    let (_world, admin, alice) = start(&[(Write, "orders"), (Read, "payments")]).await;
    for subject in ["orders-key", "orders-value", "orders-shop.Order", ":.staging:orders-value"] {
        alice.register(subject, &record("Order", &[])).await;
    }
    let payment = record("Payment", &[]);
    let id = admin.register("payments-value", &payment).await;
    for query in ["", "?subject=payments-value", "?subject=orders-value"] {
        assert_eq!(alice.get(&format!("/schemas/ids/{id}/schema{query}")).await["name"], "Payment");
    }
    assert_eq!(alice.register("payments-value", &payment).await, id, "it changes nothing");
    for subject in ["payments-value", "orders2-value", "orders-archive", "shop.Order"] {
        let answer =
            alice.send(&format!("POST /subjects/{subject}/versions"), &record("Payment", &["a"])).await;
        assert_eq!(code(&answer), 40301);
        assert!(
            answer.text.contains("User:alice does not have WRITE permission on topic"),
            "{}",
            answer.text
        );
    }
    for line in ["DELETE /subjects/orders-value", "PUT /config/orders-value", "PUT /mode/orders-value"] {
        assert_eq!(alice.code(line, &any_body(&payment)).await, 40301, "{line}");
    }
}

#[tokio::test]
async fn a_producer_may_set_the_level_that_is_in_force_as_kafkajs_does() {
    let (_world, admin, alice) = start(&[(Write, "orders")]).await;
    let level = json!({"compatibility": "BACKWARD"});
    assert_eq!(alice.code_of("GET /config/orders-value").await, 40408);
    assert_eq!(alice.ok("PUT /config/orders-value", &level).await, level);
    assert_eq!(alice.code("PUT /config/payments-value", &level).await, 40301);
    admin.ok("PUT /config", &json!({"compatibility": "FULL"})).await;
    assert_eq!(alice.get("/config/orders-value?defaultToGlobal=true").await["compatibilityLevel"], "FULL");
}

#[tokio::test]
async fn the_name_of_another_subject_is_a_topic_resource() {
    let (world, _, alice) = start(&[(Delete, "shop.Order")]).await;
    add_acls(&world, [AclCreation { resource_pattern_type: PREFIXED, ..acl(Write, Topic, "shop.") }]).await;
    for subject in ["shop.Order", "shop.Item"] {
        alice.register(subject, &record("R", &[])).await;
    }
    assert_eq!(alice.code_of("DELETE /subjects/shop.Order").await, 200);
    assert_eq!(alice.code_of("DELETE /subjects/shop.Item").await, 40301);
}

#[tokio::test]
async fn what_reaches_beyond_a_subject_needs_a_right_on_the_cluster() {
    let (world, _, alice) = start(&[(All, "orders")]).await;
    let body = any_body(&json!({}));
    let changes = [
        ("PUT /config", &body),
        ("PUT /config/:.:", &body),
        ("PUT /contexts/.staging/config", &body),
        ("PUT /mode/:.staging", &body),
        ("DELETE /config", &body),
        ("DELETE /mode", &body),
        ("PUT /mode/orders-value", &json!({"mode": "IMPORT"})),
        ("PUT /config/orders-key", &json!({"alias": "classified-value"})),
    ];
    for (line, body) in changes {
        assert_eq!(alice.code(line, body).await, 40301, "{line}");
    }
    for line in
        ["GET /config", "GET /contexts/.staging/mode", "PUT /config/orders-value", "PUT /mode/orders-value"]
    {
        assert_eq!(alice.code(line, &body).await, 200, "{line}");
    }
    add_acls(&world, [acl(AlterConfigs, Cluster, "kafka-cluster")]).await;
    for (line, body) in changes {
        assert_eq!(alice.code(line, body).await, 200, "{line}");
    }
}

#[tokio::test]
async fn no_route_shows_or_changes_what_is_hidden() {
    let (_world, admin, alice) = start(&[(All, "orders")]).await;
    let order = record("Order", &[]);
    let secret = record(HIDDEN, &[HIDDEN]);
    let own = admin.ok("POST /subjects/orders-value/versions", &order).await;
    let hidden = admin.ok("POST /subjects/classified-value/versions", &secret).await;
    for subject in ["classified-key", ":.classified:classified-key"] {
        admin.register(subject, &order).await;
    }
    admin.register("classified.Wrapper", &referring("Wrapper", "Order", "orders-value")).await;
    let before = admin.get("/schemas?subjectPrefix=:*:").await;
    let routes = |subject, names: &Value| {
        every_route(subject, names["id"].as_i64().unwrap(), names["guid"].as_str().unwrap())
    };
    for line in routes("orders-value", &own) {
        let answer = alice.send(&line, &any_body(&order)).await;
        assert!(!answer.text.contains(HIDDEN), "{line}: {}", answer.text);
    }
    assert_eq!(alice.get("/subjects?limit=1").await, json!(["orders-value"]));
    assert_eq!(column(&alice.get("/schemas?subjectPrefix=:*:").await, "subject"), json!(["orders-value"]));
    assert_eq!(alice.get("/subjects/orders-value/versions/1/referencedby").await, json!([]));
    for subject in ["classified-value", "classified.Wrapper", "classified.Missing"] {
        let is_about_it =
            |line: &&String| [HIDDEN, "/ids/", "/guids/"].iter().any(|part| line.contains(part));
        for line in routes(subject, &hidden).iter().filter(is_about_it) {
            let answer = alice.send(&format!("{line}?subject=orders-value"), &any_body(&secret)).await;
            assert_eq!(code(&answer), 40301, "{line}");
            assert!(line.contains(HIDDEN) || !answer.text.contains(HIDDEN), "{line}: {}", answer.text);
        }
    }
    assert_eq!(admin.get("/schemas?subjectPrefix=:*:").await, before);
    assert!(
        admin.send("DELETE /subjects/orders-value", &Value::Null).await.text.contains("classified.Wrapper")
    );
}

#[tokio::test]
async fn a_reference_does_not_open_a_hidden_schema() {
    let (_world, admin, alice) = start(&[(All, "orders"), (Describe, "open")]).await;
    for subject in ["classified-value", "classified.proto"] {
        admin.register(subject, &record("Secret", &[HIDDEN])).await;
    }
    admin.register("open-value", &referring("Open", "Secret", "classified-value")).await;
    admin.register("orders-value", &avro(&json!("int"))).await;
    let targets = [
        ("Secret", "classified-value"),
        ("Secret", "classified.proto"),
        ("Open", "open-value"),
        ("A", "missing"),
    ];
    for (name, subject) in targets {
        for path in [
            "/subjects/orders-key/versions",
            "/subjects/orders-value",
            "/compatibility/subjects/orders-value/versions",
        ] {
            let body = referring("Order", name, subject);
            assert_eq!(alice.code(&format!("POST {path}"), &body).await, 40301, "{path} {subject}");
        }
    }
    assert_eq!(alice.code_of("GET /subjects/classified-value/versions/1").await, 40301);
}

#[tokio::test]
async fn the_imports_of_a_readable_schema_are_readable_unless_an_acl_denies_them() {
    let (world, admin, alice) = start(&[(Write, "orders")]).await;
    let money = record("Money", &[]);
    admin.register("money.avsc", &money).await;
    admin.register("money.avsc", &record("Money", &[HIDDEN])).await;
    admin.register("item.avsc", &referring("Item", "Money", "money.avsc")).await;
    assert_eq!(alice.code_of("GET /subjects/money.avsc/versions/1").await, 40301);
    let order = referring("Order", "Item", "item.avsc");
    admin.register("orders-value", &order).await;
    // The calls of a serializer.
    assert_eq!(alice.register("money.avsc", &money).await, 1);
    assert_eq!(alice.ok("POST /subjects/money.avsc", &money).await["version"], 1);
    alice.register("orders-key", &order).await;
    assert_eq!(alice.get("/subjects/money.avsc/versions/1?deleted=true").await["id"], 1);
    assert_eq!(alice.code_of("GET /subjects/money.avsc/versions/2").await, 40301);
    assert_eq!(alice.code("POST /subjects/money.avsc/versions", &record("Money", &["new"])).await, 40301);
    add_acls(&world, [AclCreation { permission_type: DENY, ..acl(Describe, Topic, "money.avsc") }]).await;
    assert_eq!(alice.code_of("GET /subjects/money.avsc/versions/1").await, 40301);
}

#[tokio::test]
async fn the_reasons_of_an_incompatibility_do_not_quote_a_hidden_reference() {
    let (world, admin, alice) = start(&[(Write, "orders")]).await;
    let kind = |symbol| json!({"type": "enum", "name": "Kind", "symbols": [symbol]});
    admin.register("kinds-value", &avro(&kind(HIDDEN))).await;
    admin.register("orders-value", &referring("Order", "Kind", "kinds-value")).await;
    let guess =
        avro(&json!({"type": "record", "name": "Order", "fields": [{"name": "inner", "type": kind("A")}]}));
    for is_allowed in [false, true] {
        for (path, expected) in
            [("/compatibility/subjects/orders-value", 200), ("/subjects/orders-value", 409)]
        {
            let answer = alice.send(&format!("POST {path}/versions?verbose=true"), &guess).await;
            assert_eq!(
                (code(&answer), answer.text.contains(HIDDEN)),
                (expected, is_allowed),
                "{}",
                answer.text
            );
        }
        add_acls(&world, [acl(Describe, Topic, "kinds")]).await;
    }
}
