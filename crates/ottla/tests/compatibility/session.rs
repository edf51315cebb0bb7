//! A client's connection, with requests and responses in the JSON of `ottla encode`.

use crate::PATIENCE;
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

pub(crate) struct Session(BlockingConnection);

impl Session {
    pub(crate) fn log_in(address: SocketAddr) -> Session {
        let mut session = Session(BlockingConnection::open(address, "fixture", PATIENCE).unwrap());
        session.call("SaslHandshake", 1, &json!({"mechanism": "PLAIN"}));
        // "\0admin\0admin"
        let login = session.call("SaslAuthenticate", 1, &json!({"authBytes": "AGFkbWluAGFkbWlu"}));
        assert_eq!(login["errorCode"], 0);
        session
    }

    /// The response has record batches in decoded form.
    pub(crate) fn call(&mut self, api: &str, version: i16, request: &Value) -> Value {
        let info = TableSet::built_in().api_named(api).unwrap();
        let frame = json::encode_request(info, version, request, (1, Some("fixture")));
        self.0.send_bytes(&frame.unwrap_or_else(|error| panic!("{api}: {error}"))).unwrap();
        let frame = self.0.receive_bytes().unwrap_or_else(|error| panic!("{api}: {error}"));
        json::decode_response(info, version, &frame, json::Options { opened: true }).unwrap()["body"].take()
    }

    /// Sends the request of an exchange, and returns what is compared of the response.
    pub(crate) fn answer(&mut self, exchange: &Value) -> Value {
        let version = exchange["version"].as_i64().unwrap() as i16;
        let mut response = self.call(exchange["api"].as_str().unwrap(), version, &exchange["request"]);
        let without = exchange["without"].as_array().unwrap().iter().filter_map(Value::as_str);
        reduce(&mut response, &without.chain(VOLATILE).collect::<Vec<_>>());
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
            name == "error" || (name.to_lowercase().ends_with("errorcode") && field != 0) || has_error(field)
        }),
        Value::Array(elements) => elements.iter().any(has_error),
        _ => false,
    }
}
