//! Bugs that other registries have had, each with the number of its report.

use super::{Api, avro, record, referring, with};
use crate::web::world::World;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

fn protobuf(text: &str) -> Value {
    json!({"schemaType": "PROTOBUF", "schema": text})
}

fn names(object: &Value) -> Vec<&str> {
    object.as_object().unwrap().keys().map(String::as_str).collect()
}

#[tokio::test]
async fn karapace_1273_an_unknown_route_has_a_json_error() {
    let world = World::new().await;
    for api in [Api::at_own_address(&world), Api::at_console(&world)] {
        assert_eq!(api.code_of("GET /associations/resources/-/orders?resourceType=topic").await, 404);
    }
}

#[tokio::test]
async fn karapace_916_unknown_and_null_fields_are_accepted() {
    let world = World::new().await;
    let api = Api::at_own_address(&world);
    let id = api.register("s", &record("R", &[])).await;
    let nulls = json!({
        "schemaType": null, "references": null, "metadata": null, "ruleSet": {}, "id": null, "version": null,
        "guid": null, "schemaTagsToAdd": [{"tags": ["PII"]}], "subject": "other",
    });
    assert_eq!(api.register("s", &with(record("R", &[]), nulls)).await, id);
    let extras = json!({"metadata": {"properties": {"b": "2", "a": "1"}}, "ruleSet": {"domainRules": []}});
    let id = api.register("s", &with(record("R", &[]), extras.clone())).await;
    let found = api.get(&format!("/schemas/ids/{id}")).await;
    assert_eq!([&found["metadata"], &found["ruleSet"]], [&extras["metadata"], &extras["ruleSet"]]);
    let reordered = with(extras, json!({"metadata": {"properties": {"a": "1", "b": "2"}}}));
    assert_eq!(api.register("s", &with(record("R", &[]), reordered)).await, id);
}

#[tokio::test]
async fn apicurio_1081_answers_have_no_fields_of_their_own() {
    let world = World::new().await;
    let api = Api::at_own_address(&world);
    assert_eq!(
        names(&api.ok("POST /subjects/s/versions", &record("R", &[])).await),
        ["id", "version", "guid"]
    );
    assert_eq!(names(&api.get("/schemas/ids/1").await), ["guid", "schemaType", "schema"]);
    let version = api.get("/subjects/s/versions/1").await;
    assert_eq!(names(&version), ["subject", "version", "id", "guid", "schemaType", "schema"]);
    assert_eq!(names(&api.get("/config").await), ["compatibilityLevel"]);
}

#[tokio::test]
async fn karapace_1060_protobuf_is_serialized_if_asked() {
    let world = World::new().await;
    let api = Api::at_own_address(&world);
    let body = protobuf("syntax = \"proto3\"; message Order { string item = 1; }");
    let id = api.register("s", &body).await;
    let plain = api.get("/schemas/ids/1").await;
    assert!(plain["schema"].as_str().unwrap().contains("message Order {"), "{plain}");
    let serialized = api.get("/schemas/ids/1?format=serialized").await["schema"].clone();
    let descriptor = STANDARD.decode(serialized.as_str().unwrap()).unwrap();
    // The field `name` of a DescriptorProto.
    assert!(descriptor.windows(7).any(|bytes| bytes == b"\x0a\x05Order"));
    let by_guid = format!("GET /schemas/guids/{}", plain["guid"].as_str().unwrap());
    for line in [&by_guid, "GET /subjects/s/versions/1", "GET /subjects/s/metadata", "POST /subjects/s"] {
        assert_eq!(api.ok(&format!("{line}?format=serialized"), &body).await["schema"], serialized, "{line}");
    }
    for line in ["GET /schemas/ids/1/schema", "GET /subjects/s/versions/1/schema"] {
        assert_eq!(api.send(&format!("{line}?format=serialized"), &Value::Null).await.text, serialized);
    }
    assert_eq!(api.register("s", &protobuf(serialized.as_str().unwrap())).await, id);
}

#[tokio::test]
async fn redpanda_5771_and_8699_well_known_imports_are_built_in() {
    let world = World::new().await;
    let text = r#"syntax = "proto3";
        import "google/protobuf/timestamp.proto";
        import "google/type/date.proto";
        import "confluent/meta.proto";
        import "confluent/type/decimal.proto";
        message Order {
          google.protobuf.Timestamp at = 1;
          google.type.Date day = 2;
          confluent.type.Decimal price = 3 [(confluent.field_meta) = {doc: "net"}];
        }"#;
    assert_eq!(Api::at_own_address(&world).register("s", &protobuf(text)).await, 1);
}

#[tokio::test]
async fn redpanda_4970_and_11912_and_karapace_411_and_422_avro_is_printed_as_java_does() {
    let world = World::new().await;
    let api = Api::at_own_address(&world);
    api.register("key", &json!({"schema": "{ \"type\": \"string\" }"})).await;
    assert_eq!(api.get("/schemas/ids/1").await["schema"], "\"string\"");
    let inner = json!({"symbols": ["A"], "namespace": "shop", "name": "Kind", "type": "enum"});
    let given = json!({"fields": [{"type": inner, "name": "kind"}], "name": "shop.Order", "type": "record"});
    let printed = r#"{"type":"record","name":"Order","namespace":"shop","fields":[{"name":"kind","type":{"type":"enum","name":"Kind","symbols":["A"]}}]}"#;
    api.register("value", &avro(&given)).await;
    assert_eq!(api.get("/schemas/ids/2").await["schema"], printed);
    assert_eq!(api.ok("POST /subjects/value", &json!({"schema": printed})).await["id"], 2);
    assert_eq!(api.register("value", &avro(&with(given, json!({"doc": "An order."})))).await, 3);
}

#[tokio::test]
async fn apicurio_2852_and_5133_avro_references_are_followed_and_not_copied() {
    let world = World::new().await;
    let api = Api::at_own_address(&world);
    api.register("money", &record("Money", &[])).await;
    api.register("item", &referring("Item", "Money", "money")).await;
    let order = referring("Order", "Item", "item");
    let id = api.register("order", &order).await;
    let found = api.ok("POST /subjects/order", &order).await;
    assert_eq!([&found["id"], &found["schema"]], [&json!(id), &order["schema"]]);
    assert_eq!(api.ok("POST /compatibility/subjects/order/versions/1", &order).await["is_compatible"], true);
}

#[tokio::test]
async fn redpanda_3633_a_missing_type_is_avro() {
    let world = World::new().await;
    let api = Api::at_own_address(&world);
    let id = api.register("s", &with(record("R", &[]), json!({"schemaType": "AVRO"}))).await;
    assert_eq!(api.ok("POST /subjects/s", &record("R", &[])).await["id"], id);
    assert_eq!(api.code("POST /subjects/t/versions", &json!({"schema": "message M {}"})).await, 42201);
}
