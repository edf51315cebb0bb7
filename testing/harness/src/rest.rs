//! Requests to a schema registry on 127.0.0.1, without a registry client in between.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;
use std::net::SocketAddr;
use std::time::Duration;
use ureq::Agent;
use ureq::http::Request;

const CONTENT_TYPE: &str = "application/vnd.schemaregistry.v1+json";
const TIMEOUT: Duration = Duration::from_secs(60);

/// One address of a registry.
#[derive(Clone)]
pub struct Endpoint {
    /// Without a slash at its end.
    pub(crate) url: String,
    authorization: Option<String>,
    agent: Agent,
}

/// A response with any status.
#[derive(Debug)]
pub(crate) struct Response {
    pub(crate) status: u16,
    /// Without parameters such as the charset.
    pub(crate) content_type: String,
    /// A body that is no JSON is a string.
    pub(crate) body: Value,
}

impl Endpoint {
    /// `base_path` is empty, or begins with a slash.
    pub fn new(address: SocketAddr, base_path: &str) -> Endpoint {
        let config = Agent::config_builder().proxy(None).max_redirects(0).http_status_as_error(false);
        let agent = config.timeout_global(Some(TIMEOUT)).build().into();
        Endpoint { url: format!("http://{address}{base_path}"), authorization: None, agent }
    }

    /// The same address with Basic authentication.
    pub(crate) fn with_login(&self, user: &str, password: &str) -> Endpoint {
        let authorization = Some(format!("Basic {}", STANDARD.encode(format!("{user}:{password}"))));
        Endpoint { authorization, ..self.clone() }
    }

    pub(crate) fn without_login(&self) -> Endpoint {
        Endpoint { authorization: None, ..self.clone() }
    }

    /// Fails only if no response arrives.
    pub(crate) fn send(&self, method: &str, path: &str, body: &str) -> Result<Response, String> {
        let url = format!("{}{path}", self.url);
        let failed = |error: ureq::Error| format!("{method} {url}: {error}");
        let mut request = Request::builder().method(method).uri(&url);
        if let Some(authorization) = &self.authorization {
            request = request.header("Authorization", authorization);
        }
        let response = match method {
            "GET" | "DELETE" => request.body(()).map(|request| self.agent.run(request)),
            _ => {
                request.header("Content-Type", CONTENT_TYPE).body(body).map(|request| self.agent.run(request))
            }
        };
        let mut response = response.map_err(|error| failed(error.into()))?.map_err(failed)?;
        let text = response.body_mut().read_to_string().map_err(failed)?;
        Ok(Response {
            status: response.status().as_u16(),
            content_type: response.body().mime_type().unwrap_or_default().to_owned(),
            body: serde_json::from_str(&text).unwrap_or(Value::String(text)),
        })
    }

    /// Returns the body of the response. Fails unless its status is 200.
    pub fn call(&self, method: &str, path: &str, body: &Value) -> Result<Value, String> {
        match self.send(method, path, &body.to_string())? {
            Response { status: 200, body, .. } => Ok(body),
            Response { status, body, .. } => {
                Err(format!("{method} {}{path} answers {status}: {body}", self.url))
            }
        }
    }

    /// [`Endpoint::call`] with GET.
    pub fn get(&self, path: &str) -> Result<Value, String> {
        self.call("GET", path, &Value::Null)
    }
}
