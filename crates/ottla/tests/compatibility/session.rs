//! A client's connection, with requests and responses in the JSON of `ottla encode`; and its requests to
//! the schema registry.

use crate::compatibility::PATIENCE;
use crate::compatibility::program::{Server, http_request};
use ottla_client::BlockingConnection;
use ottla_microscope::json;
use ottla_wire::tables::TableSet;
use serde_json::{Value, json};
use std::net::SocketAddr;

/// Fields that depend on the ports and the node ids of the brokers that answer.
const VOLATILE: [&str; 8] = [
    "brokers",
    "controllerId",
    "leaderId",
    "leaderEpoch",
    "replicaNodes",
    "isrNodes",
    "offlineReplicas",
    "throttleTimeMs",
];

/// The fields of the registry's answers that are compared. A later version may add others.
const REGISTRY_FIELDS: [&str; 14] = [
    "subject",
    "version",
    "id",
    "guid",
    "schemaType",
    "schema",
    "references",
    "metadata",
    "ruleSet",
    "compatibilityLevel",
    "normalize",
    "alias",
    "mode",
    "error_code",
];

pub(crate) struct Session {
    kafka: BlockingConnection,
    http: SocketAddr,
}

impl Session {
    pub(crate) fn log_in(server: &Server) -> Session {
        let kafka = BlockingConnection::open(server.address, "fixture", PATIENCE).unwrap();
        let mut session = Session { kafka, http: server.http };
        session.call("SaslHandshake", 1, &json!({"mechanism": "PLAIN"}));
        // "\0admin\0admin"
        let login = session.call("SaslAuthenticate", 1, &json!({"authBytes": "AGFkbWluAGFkbWlu"}));
        assert_eq!(login["errorCode"], 0);
        session
    }

    /// The response has record batches in decoded form.
    pub(crate) fn call(&mut self, api: &str, version: i16, request: &Value) -> Value {
        let info = TableSet::built_in().api_named(api).unwrap();
        let frame = json::encode_request(info, version, request, 1, Some("fixture"));
        self.kafka.send_bytes(&frame.unwrap_or_else(|error| panic!("{api}: {error}"))).unwrap();
        let frame = self.kafka.receive_bytes().unwrap_or_else(|error| panic!("{api}: {error}"));
        json::decode_response(info, version, &frame, json::Options { opened: true }).unwrap()["body"].take()
    }

    /// Sends the request of an exchange, and returns what is compared of the response.
    pub(crate) fn answer(&mut self, exchange: &Value) -> Value {
        if let Some(path) = exchange["path"].as_str() {
            return self.call_registry(exchange["api"].as_str().unwrap(), path, &exchange["request"]);
        }
        let version = exchange["version"].as_i64().unwrap() as i16;
        let mut response = self.call(exchange["api"].as_str().unwrap(), version, &exchange["request"]);
        let without = exchange["without"].as_array().unwrap().iter().filter_map(Value::as_str);
        reduce(&mut response, &without.chain(VOLATILE).collect::<Vec<_>>());
        response
    }

    fn call_registry(&self, method: &str, path: &str, request: &Value) -> Value {
        let body = if *request == json!({}) { String::new() } else { request.to_string() };
        let (_, text) = http_request(self.http, method, &format!("/registry{path}"), &body);
        let mut response: Value = serde_json::from_str(&text).unwrap_or_else(|_| panic!("{path}: {text}"));
        let objects = match &mut response {
            Value::Array(elements) => &mut elements[..],
            one => std::slice::from_mut(one),
        };
        for fields in objects.iter_mut().filter_map(Value::as_object_mut) {
            fields.retain(|name, _| REGISTRY_FIELDS.contains(&name.as_str()));
        }
        response
    }
}

/// Removes fields and encoded batches, and shortens long values. The checksum of their batch covers the rest.
fn reduce(value: &mut Value, without: &[&str]) {
    match value {
        Value::Object(fields) => {
            fields.retain(|name, field| {
                !(without.contains(&name.as_str()) || name == "records" && field.is_string())
            });
            fields.values_mut().for_each(|field| reduce(field, without));
        }
        Value::Array(elements) => elements.iter_mut().for_each(|element| reduce(element, without)),
        Value::String(text) if text.len() > 1000 => *text = format!("{text:.20}... of {} bytes", text.len()),
        _ => {}
    }
}

/// Whether any error code in a response is not 0, or any batch cannot be read.
pub(crate) fn has_error(value: &Value) -> bool {
    match value {
        Value::Object(fields) => fields.iter().any(|(name, field)| {
            ["error", "error_code"].contains(&name.as_str())
                || (name.to_lowercase().ends_with("errorcode") && field != 0)
                || has_error(field)
        }),
        Value::Array(elements) => elements.iter().any(has_error),
        _ => false,
    }
}
