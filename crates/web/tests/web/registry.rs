//! The REST API of the schema registry, and a client of it.

mod browsers;
mod errors;
mod other_registries;
mod rights;
mod routes;

use crate::web::secured::LOCAL;
use crate::web::world::{Answer, World};
use axum::Router;
use axum::body::{Body, to_bytes};
use axum::http::{HeaderMap, HeaderValue, Request};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_web::Peer;
use serde_json::{Value, json};
use tower::ServiceExt;

const MEDIA_TYPE: &str = "application/vnd.schemaregistry.v1+json";

#[derive(Clone)]
struct Api {
    router: Router,
    prefix: String,
    peer: Peer,
    headers: HeaderMap,
}

impl Api {
    fn at_own_address(world: &World) -> Api {
        let api = Api {
            router: ottla_web::registry::routes_at_own_address(&world.app),
            prefix: String::new(),
            peer: Peer::plain(LOCAL.parse().unwrap()),
            headers: HeaderMap::new(),
        };
        api.with("host", "127.0.0.1:8081").with("content-type", MEDIA_TYPE)
    }

    fn at_console(world: &World) -> Api {
        let api = Api { router: world.router.clone(), ..Api::at_own_address(world) };
        api.below("/registry").with("host", "127.0.0.1:9080")
    }

    fn below(&self, prefix: &str) -> Api {
        Api { prefix: self.prefix.clone() + prefix, ..self.clone() }
    }

    fn with(&self, name: &'static str, value: &str) -> Api {
        let mut api = self.clone();
        api.headers.insert(name, HeaderValue::from_str(value).unwrap());
        api
    }

    fn as_user(&self, user: &str) -> Api {
        self.with("authorization", &format!("Basic {}", STANDARD.encode(format!("{user}:{user}-secret"))))
    }

    /// `line` is the method and the path.
    async fn send_body(&self, line: &str, body: impl Into<Body>) -> Answer {
        let (method, path) = line.split_once(' ').unwrap();
        let request = Request::builder().method(method).uri(format!("{}{path}", self.prefix));
        let mut request = request.extension(self.peer.clone()).body(body.into()).unwrap();
        *request.headers_mut() = self.headers.clone();
        let (parts, body) = self.router.clone().oneshot(request).await.unwrap().into_parts();
        let bytes = to_bytes(body, 64 << 20).await.unwrap();
        let text = String::from_utf8(bytes.to_vec()).unwrap();
        Answer { address: String::new(), status: parts.status, headers: parts.headers, text, bytes }
    }

    async fn send(&self, line: &str, body: &Value) -> Answer {
        self.send_body(line, if body.is_null() { String::new() } else { body.to_string() }).await
    }

    /// The JSON of a request that must succeed.
    async fn ok(&self, line: &str, body: &Value) -> Value {
        let answer = self.send(line, body).await;
        assert_eq!(answer.status, 200, "{line}: {}", answer.text);
        assert_eq!(answer.headers["content-type"], MEDIA_TYPE);
        serde_json::from_str(&answer.text).unwrap()
    }

    async fn get(&self, path: &str) -> Value {
        self.ok(&format!("GET {path}"), &Value::Null).await
    }

    async fn delete(&self, path: &str) -> Value {
        self.ok(&format!("DELETE {path}"), &Value::Null).await
    }

    /// Returns the id.
    async fn register(&self, subject: &str, body: &Value) -> i64 {
        self.ok(&format!("POST /subjects/{subject}/versions"), body).await["id"].as_i64().unwrap()
    }

    /// 200, or the code of the error.
    async fn code(&self, line: &str, body: &Value) -> u64 {
        code(&self.send(line, body).await)
    }

    async fn code_of(&self, line: &str) -> u64 {
        self.code(line, &Value::Null).await
    }
}

/// 200, or the code of an error, which must have its exact form.
fn code(answer: &Answer) -> u64 {
    assert_eq!(answer.headers["content-type"], MEDIA_TYPE, "{}", answer.text);
    if answer.status == 200 {
        return 200;
    }
    let error: Value = serde_json::from_str(&answer.text).unwrap();
    assert_eq!(error.as_object().unwrap().keys().collect::<Vec<_>>(), ["error_code", "message"]);
    assert!(!error["message"].as_str().unwrap().is_empty());
    assert!(error["error_code"].to_string().starts_with(answer.status.as_str()), "{}", answer.text);
    error["error_code"].as_u64().unwrap()
}

/// The body with an Avro record whose fields are ints with a default.
fn record(name: &str, fields: &[&str]) -> Value {
    let fields: Vec<_> =
        fields.iter().map(|name| json!({"name": name, "type": "int", "default": 0})).collect();
    avro(&json!({"type": "record", "name": name, "fields": fields}))
}

/// The body with an Avro record whose only field has the type of version 1 of a subject.
fn referring(name: &str, field_type: &str, subject: &str) -> Value {
    let schema = json!({"type": "record", "name": name, "fields": [{"name": "inner", "type": field_type}]});
    with(avro(&schema), json!({"references": [{"name": field_type, "subject": subject, "version": 1}]}))
}

fn avro(schema: &Value) -> Value {
    json!({"schema": schema.to_string()})
}

fn with(mut body: Value, more: Value) -> Value {
    body.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    body
}

/// Each route with values for its parameters, as a line for [`Api::send`].
fn every_route(subject: &str, id: i64, guid: &str) -> Vec<String> {
    let id = id.to_string();
    let values =
        [("{subject}", subject), ("{version}", "1"), ("{id}", &id), ("{guid}", guid), ("{context}", ".x")];
    let fill = |path| values.iter().fold(path, |path: String, (from, to)| path.replace(from, to));
    let routes = ottla_web::registry::all_routes().into_iter();
    routes.map(|(method, path)| format!("{method} {}", fill(path))).collect()
}

/// A body that every route accepts.
fn any_body(schema: &Value) -> Value {
    with(schema.clone(), json!({"compatibility": "NONE", "mode": "READWRITE"}))
}
