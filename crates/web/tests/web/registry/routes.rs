//! Every route with its parameters.

use super::{Api, MEDIA_TYPE, avro, record, referring, with};
use crate::web::world::{World, column};
use serde_json::{Value, json};

#[tokio::test]
async fn a_registration_is_found_by_version_id_guid_and_content() {
    let world = World::new().await;
    let api = Api::at_own_address(&world);
    let body = record("Order", &["a"]);
    let registered = api.ok("POST /subjects/orders-value/versions", &body).await;
    let guid = registered["guid"].as_str().unwrap();
    assert_eq!(registered, json!({"id": 1, "version": 1, "guid": guid}));
    assert_eq!(api.ok("POST /subjects/orders-value/versions", &body).await, registered);
    let schema = json!({"guid": guid, "schemaType": "AVRO", "schema": body["schema"]});
    let version = with(schema.clone(), json!({"subject": "orders-value", "version": 1, "id": 1}));
    for name in ["1", "latest", "-1"] {
        assert_eq!(api.get(&format!("/subjects/orders-value/versions/{name}")).await, version);
    }
    assert_eq!(api.ok("POST /subjects/orders-value", &body).await, version);
    assert_eq!(api.get("/schemas").await, json!([version]));
    assert_eq!(api.get("/schemas/ids/1?subject=orders-value&format=serialized").await, schema);
    assert_eq!(Api::at_console(&world).get(&format!("/schemas/guids/{guid}")).await, schema);
    assert_eq!(api.get(&format!("/schemas/guids/{guid}/ids")).await, json!([{"context": ".", "id": 1}]));
    for path in ["/schemas/ids/1/schema", "/subjects/orders-value/versions/1/schema"] {
        assert_eq!(api.send(&format!("GET {path}"), &Value::Null).await.text, body["schema"]);
    }
    assert_eq!(api.register("copy", &body).await, 1);
    assert_eq!(api.register("copy", &record("Order", &["a", "b"])).await, 2);
    assert_eq!(api.get("/schemas/ids/1?fetchMaxId=true").await["maxId"], 2);
    assert_eq!(api.get("/schemas/ids/1/subjects").await, json!(["copy", "orders-value"]));
    assert_eq!(api.get("/schemas/ids/2/versions").await, json!([{"subject": "copy", "version": 2}]));
    assert_eq!(api.get("/schemas/types").await, json!(["AVRO", "PROTOBUF", "JSON"]));
}

#[tokio::test]
async fn lists_are_filtered_and_paged() {
    let world = World::new().await;
    let api = Api::at_own_address(&world);
    for subject in ["a", "b1", "b2", "c"] {
        api.register(subject, &record("R", &[])).await;
    }
    api.register("b1", &record("R", &["x"])).await;
    api.delete("/subjects/c").await;
    for (path, expected) in [
        ("/subjects", json!(["a", "b1", "b2"])),
        ("/subjects?deleted=False&deleted_only=False&offset=0&limit=-1", json!(["a", "b1", "b2"])),
        ("/subjects?deleted=True", json!(["a", "b1", "b2", "c"])),
        ("/subjects?deletedOnly=true", json!(["c"])),
        ("/subjects?deleted_only=true", json!(["c"])),
        ("/subjects?subjectPrefix=b", json!(["b1", "b2"])),
        ("/subjects?offset=1&limit=1", json!(["b1"])),
        ("/subjects?offset=9", json!([])),
        ("/subjects/b1/versions", json!([1, 2])),
        ("/subjects/b1/versions?offset=1", json!([2])),
        ("/schemas/ids/1/subjects?offset=2&deleted=true", json!(["b2", "c"])),
        ("/schemas/ids/1/versions?limit=1", json!([{"subject": "a", "version": 1}])),
        ("/schemas/ids/1/versions?offset=3", json!([])),
    ] {
        assert_eq!(api.get(path).await, expected, "{path}");
    }
    for (query, versions) in [
        ("subjectPrefix=b", json!([1, 2, 1])),
        ("subjectPrefix=b&latestOnly=true", json!([2, 1])),
        ("deleted=true&offset=2&limit=9", json!([2, 1, 1])),
    ] {
        assert_eq!(column(&api.get(&format!("/schemas?{query}")).await, "version"), versions, "{query}");
    }
}

#[tokio::test]
async fn paths_may_have_extra_slashes_and_subjects_any_character() {
    let world = World::new().await;
    for api in [Api::at_own_address(&world), Api::at_console(&world)] {
        api.register("shop%2Fa+b%20%25%C3%A9.proto", &record("R", &[])).await;
        assert_eq!(api.get("/subjects/").await, json!(["shop/a+b %é.proto"]));
        assert_eq!(api.get("//subjects//shop%2fa%2Bb%20%25%C3%A9.proto/versions/").await, json!([1]));
        assert_eq!(api.get("/").await, json!({}));
        assert_eq!(api.ok("POST /", &json!({})).await, json!({}));
        assert_eq!(api.send("HEAD /subjects", &Value::Null).await.status, 200);
    }
    assert_eq!(Api::at_console(&world).get("").await, json!({}));
    assert_eq!(world.get("/registryx").await.status, 404);
}

#[tokio::test]
async fn a_context_is_a_prefix_of_the_path_or_of_the_subject() {
    let world = World::new().await;
    let api = Api::at_console(&world);
    let staging = api.below("/contexts/.staging");
    api.register("s", &record("Default", &[])).await;
    assert_eq!(staging.register("s", &record("Staged", &[])).await, 1);
    assert_eq!(api.register(":.staging:t", &record("Staged", &[])).await, 1);
    assert_eq!(api.get("/contexts").await, json!([".", ".staging"]));
    assert_eq!(api.get("/contexts?contextPrefix=.s").await, json!([".staging"]));
    assert_eq!(api.get("/subjects").await.as_array().unwrap().len(), 3);
    assert_eq!(api.get("/contexts/./subjects").await, json!(["s"]));
    assert_eq!(api.get("/contexts/staging/subjects").await, json!([":.staging:s", ":.staging:t"]));
    assert_eq!(staging.get("/subjects?subjectPrefix=t").await, json!([":.staging:t"]));
    assert_eq!(staging.get("/subjects/%3A.staging%3At/versions").await, json!([1]));
    assert_eq!(api.get("/schemas/ids/1/schema").await["name"], "Default");
    assert_eq!(api.get("/schemas/ids/1/schema?subject=:.staging:").await["name"], "Staged");
    for query in ["", "?subject=s"] {
        assert_eq!(staging.get(&format!("/schemas/ids/1/schema{query}")).await["name"], "Staged");
    }
    assert_eq!(staging.get("/config").await, json!({"compatibilityLevel": "BACKWARD"}));
    staging.ok("PUT /config", &json!({"compatibility": "FULL"})).await;
    assert_eq!(api.get("/config/:.staging:").await, json!({"compatibilityLevel": "FULL"}));
    assert_eq!(api.get("/config").await, json!({"compatibilityLevel": "BACKWARD"}));
    assert_eq!(api.code_of("DELETE /contexts/.staging").await, 42211);
    for path in ["s", "s?permanent=true", "t", "t?permanent=true"] {
        staging.delete(&format!("/subjects/{path}")).await;
    }
    assert_eq!(api.send("DELETE /contexts/.staging", &Value::Null).await.status, 204);
    assert_eq!(api.get("/contexts").await, json!(["."]));
}

#[tokio::test]
async fn a_check_gives_its_reasons_only_if_asked() {
    let world = World::new().await;
    let api = Api::at_own_address(&world);
    api.register("s", &avro(&json!("long"))).await;
    for path in ["versions", "versions/1", "versions/latest"] {
        let line = format!("POST /compatibility/subjects/s/{path}");
        assert_eq!(api.ok(&line, &avro(&json!("double"))).await, json!({"is_compatible": true}));
        assert_eq!(api.ok(&line, &avro(&json!("int"))).await, json!({"is_compatible": false}));
        let verbose = api.ok(&format!("{line}?normalize=False&verbose=True"), &avro(&json!("int"))).await;
        assert_eq!(verbose["is_compatible"], false);
        assert!(verbose["messages"].to_string().contains("TYPE_MISMATCH"), "{verbose}");
    }
}

#[tokio::test]
async fn normalization_ignores_the_order_of_properties() {
    let world = World::new().await;
    let api = Api::at_own_address(&world);
    let [one, other] = [r#"{"type":"object","title":"T"}"#, r#"{"title":"T","type":"object"}"#]
        .map(|text| json!({"schemaType": "JSON", "schema": text}));
    let first = api.ok("POST /subjects/s/versions?normalize=True", &one).await;
    assert_eq!(api.ok("POST /subjects/s/versions?normalize=true", &other).await, first);
    assert_eq!(api.ok("POST /subjects/s?normalize=true", &one).await["id"], first["id"]);
    let plain = [api.register("t", &one).await, api.register("u", &other).await];
    assert_ne!(plain[0], plain[1]);
}

#[tokio::test]
async fn a_soft_deletion_hides_and_a_permanent_one_removes() {
    let world = World::new().await;
    let api = Api::at_own_address(&world);
    for fields in [&[][..], &["a"], &["a", "b"]] {
        api.register("s", &record("R", fields)).await;
    }
    assert_eq!(api.delete("/subjects/s/versions/latest").await, 3);
    assert_eq!(api.get("/subjects/s/versions?deletedOnly=true").await, json!([3]));
    assert_eq!(api.get("/subjects/s/versions/3?deleted=true").await["id"], 3);
    assert_eq!(api.code("POST /subjects/s", &record("R", &["a", "b"])).await, 40403);
    assert_eq!(api.ok("POST /subjects/s?deleted=True", &record("R", &["a", "b"])).await["version"], 3);
    assert_eq!(api.code_of("GET /schemas/ids/3").await, 200);
    assert_eq!(api.delete("/subjects/s/versions/3?permanent=true").await, 3);
    assert_eq!(api.code_of("GET /schemas/ids/3").await, 40403);
    assert_eq!(api.delete("/subjects/s?permanent=false").await, json!([1, 2]));
    assert_eq!(api.delete("/subjects/s?permanent=true").await, json!([1, 2]));
    assert_eq!(api.get("/subjects?deleted=true").await, json!([]));
}

#[tokio::test]
async fn a_configuration_is_written_and_read_under_different_names() {
    let world = World::new().await;
    let api = Api::at_own_address(&world);
    for path in ["/config", "/config/s"] {
        let line = format!("PUT {path}");
        let given =
            json!({"compatibility": "full", "normalize": true, "alias": null, "defaultRuleSet": null});
        assert_eq!(api.ok(&line, &given).await, json!({"compatibility": "FULL", "normalize": true}));
        assert_eq!(
            api.ok(&line, &json!({"compatibilityLevel": "NONE"})).await,
            json!({"compatibility": "NONE"})
        );
        assert_eq!(api.get(path).await, json!({"compatibilityLevel": "NONE", "normalize": true}));
        assert_eq!(api.delete(path).await["compatibilityLevel"], "NONE");
        let inherited = api.get(&format!("{path}?defaultToGlobal=true")).await;
        assert_eq!(inherited, json!({"compatibilityLevel": "BACKWARD"}));
    }
    api.register("s", &record("R", &[])).await;
    assert_eq!(api.ok("PUT /config/old", &json!({"alias": "s"})).await, json!({"alias": "s"}));
    assert_eq!(api.get("/subjects/old/versions/1").await["subject"], "s");
}

#[tokio::test]
async fn an_import_keeps_its_id_version_and_guid() {
    let world = World::new().await;
    let api = Api::at_own_address(&world);
    api.register("s", &record("R", &[])).await;
    let import = json!({"mode": "IMPORT"});
    for path in ["/mode/s", "/mode"] {
        assert_eq!(api.code(&format!("PUT {path}?force=False"), &import).await, 42205);
        assert_eq!(api.ok(&format!("PUT {path}?force=True"), &import).await, import);
        assert_eq!(api.get(path).await, import);
    }
    let names = json!({"id": 70, "version": 7, "guid": "0123abcd-4567-89ef-0011-223344556677"});
    assert_eq!(api.ok("POST /subjects/s/versions", &with(avro(&json!("int")), names.clone())).await, names);
    assert_eq!([api.delete("/mode/s").await, api.delete("/mode").await], [import.clone(), import]);
    assert_eq!(api.get("/mode/s?defaultToGlobal=true").await, json!({"mode": "READWRITE"}));
    assert_eq!(api.register("t", &with(avro(&json!("long")), json!({"id": -1, "version": -1}))).await, 71);
}

#[tokio::test]
async fn references_are_given_back_and_listed() {
    let world = World::new().await;
    let api = Api::at_own_address(&world);
    api.register("money", &record("Money", &[])).await;
    let body = referring("Order", "Money", "money");
    api.register("orders-value", &body).await;
    assert_eq!(api.get("/schemas/ids/2").await["references"], body["references"]);
    assert_eq!(api.get("/subjects/money/versions/latest/referencedby?offset=0&limit=-1").await, json!([2]));
}

#[tokio::test]
async fn the_latest_version_with_properties_is_found() {
    let world = World::new().await;
    let api = Api::at_own_address(&world);
    for (fields, major) in [(&[][..], "1"), (&["a"], "1"), (&["a", "b"], "2")] {
        let metadata = json!({"metadata": {"properties": {"major": major, "team": "shop"}}});
        api.register("s", &with(record("R", fields), metadata)).await;
    }
    assert_eq!(
        api.get("/subjects/s/metadata?deleted=false&&key=major&value=1&key=team&value=shop").await["version"],
        2
    );
    assert_eq!(api.code_of("GET /subjects/s/metadata?key=major&value=3").await, 40403);
}

#[tokio::test]
async fn every_json_type_is_accepted_and_can_be_asked_for() {
    let world = World::new().await;
    let api = Api::at_own_address(&world);
    let others = ["application/vnd.schemaregistry+json", "application/json"];
    for given in others.into_iter().chain(["Application/JSON; charset=utf-8", "application/octet-stream"]) {
        api.with("content-type", given).register("s", &record("R", &[])).await;
    }
    let mut without_type = api.clone();
    without_type.headers.remove("content-type");
    without_type.register("s", &record("R", &[])).await;
    let answered = async |accepted| {
        api.with("accept", accepted).send("GET /", &Value::Null).await.headers["content-type"].clone()
    };
    for accepted in others {
        assert_eq!(answered(accepted).await, accepted);
    }
    assert_eq!(answered("application/json, text/plain, */*").await, MEDIA_TYPE);
}

#[tokio::test]
async fn large_schemas_and_lists_arrive_whole() {
    let world = World::new().await;
    let api = Api::at_own_address(&world);
    let large = json!({"type": "enum", "name": "E", "doc": "é\"".repeat(50_000), "symbols": ["A"]});
    let names: Vec<String> = (0..80).map(|number| format!("{number:0>900}")).collect();
    api.register("a", &avro(&large)).await;
    for name in &names {
        api.register(name, &avro(&json!("int"))).await;
    }
    assert_eq!(api.get("/schemas/ids/1/schema").await, large);
    assert_eq!(api.get("/subjects?subjectPrefix=0").await, json!(names));
    let all = api.get("/schemas").await;
    assert_eq!(all.as_array().unwrap().len(), 81);
    assert_eq!(all[80]["schema"], api.get("/schemas/ids/1").await["schema"]);
}
