//! A secured broker, and the HTTP clients of its users.

use crate::web::aborts::fields;
use crate::web::world::{Answer, World, request};
use axum::body::Body;
use axum::http::{Method, StatusCode, header};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_broker::{LocalUser, answer_locally};
use ottla_types::acl::{Operation, ResourceType};
use ottla_web::Peer;
use ottla_wire::messages::CreateAclsRequest;
use ottla_wire::messages::create_acls_request::AclCreation;
use ottla_wire::{Request, Response};
use serde_json::Value;

pub(crate) const LOCAL: &str = "127.0.0.1:50000";
/// An address for documentation. No connection has it.
pub(crate) const REMOTE: &str = "192.0.2.7:50000";

/// The client of the world is anonymous and a super user. An HTTP request without a login must not be taken for it.
const SETTINGS: [(&str, &str); 7] = [
    // The listeners are on loopback, and some visitors are not.
    ("ottla.http.login.listeners", "plaintext,sasl_plaintext"),
    ("listeners", "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0"),
    ("sasl.enabled.mechanisms", "PLAIN"),
    (
        "sasl.jaas.config",
        "org.apache.kafka.common.security.plain.PlainLoginModule required user_admin=\"admin-secret\" \
         user_alice=\"alice-secret\" user_eve=\"eve-secret\";",
    ),
    ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
    ("super.users", "User:ANONYMOUS;User:admin"),
    ("connection.failed.authentication.delay.ms", "0"),
];

pub(crate) async fn secured(more: &[(&str, &str)]) -> World {
    World::with(&[&SETTINGS, more].concat(), false).await
}

/// Sends a request as a super user. It must succeed.
pub(crate) async fn administer<R: Request>(world: &World, request: R, version: i16) {
    let user = LocalUser::anonymous(&world.context, LOCAL.parse().unwrap());
    let response = answer_locally(&user, request, version).await.unwrap();
    response.error_codes(&mut |code| assert!(code.is_none(), "{}: {}", R::KEY, code.name()));
}

/// An ACL that allows alice an operation from every host.
pub(crate) fn acl(operation: Operation, resource_type: ResourceType, name: &str) -> AclCreation {
    AclCreation {
        resource_type: resource_type.number().cast_signed(),
        resource_name: name.into(),
        resource_pattern_type: 3,
        principal: "User:alice".into(),
        host: "*".into(),
        operation: operation.number().cast_signed(),
        permission_type: 3,
        ..Default::default()
    }
}

pub(crate) async fn add_acls(world: &World, creations: impl IntoIterator<Item = AclCreation>) {
    administer(
        world,
        CreateAclsRequest { creations: creations.into_iter().collect(), ..Default::default() },
        3,
    )
    .await;
}

/// A browser or a script.
#[derive(Clone)]
pub(crate) struct Visitor<'a> {
    world: &'a World,
    pub(crate) peer: Peer,
    headers: Vec<(&'static str, String)>,
    /// Goes into every form.
    pub(crate) token: String,
}

impl<'a> Visitor<'a> {
    pub(crate) fn new(world: &'a World) -> Visitor<'a> {
        Visitor {
            world,
            peer: Peer::plain(LOCAL.parse().unwrap()),
            headers: Vec::new(),
            token: String::new(),
        }
    }

    /// A user of the settings, after the login with the form.
    pub(crate) async fn logged_in(world: &'a World, user: &str) -> Visitor<'a> {
        Visitor::new(world).log_in(user, &format!("{user}-secret")).await
    }

    pub(crate) async fn log_in(self, user: &str, password: &str) -> Visitor<'a> {
        let answer = self.post("/login", &[("user", user), ("password", password)]).await;
        assert_eq!(answer.status, StatusCode::SEE_OTHER, "{}", answer.text);
        let cookie = answer.headers[header::SET_COOKIE].to_str().unwrap().split(';').next().unwrap();
        let mut visitor = self.with("cookie", &format!("other=1; {cookie}"));
        visitor.token = fields(visitor.get("/decode").await.text.split("<main").next().unwrap()).remove(0).1;
        visitor
    }

    pub(crate) fn at(mut self, address: &str) -> Visitor<'a> {
        self.peer.address = address.parse().unwrap();
        self
    }

    pub(crate) fn with(mut self, name: &'static str, value: &str) -> Visitor<'a> {
        self.headers.push((name, value.to_owned()));
        self
    }

    pub(crate) fn with_basic(self, user: &str, password: &str) -> Visitor<'a> {
        self.with("authorization", &format!("Basic {}", STANDARD.encode(format!("{user}:{password}"))))
    }

    pub(crate) async fn get(&self, path: &str) -> Answer {
        self.send(Method::GET, path, &[]).await
    }

    pub(crate) async fn post(&self, path: &str, form: &[(&str, &str)]) -> Answer {
        self.send(Method::POST, path, form).await
    }

    /// Sends the hidden fields of a confirmation page with this visitor's token.
    pub(crate) async fn confirm(&self, page: &Answer, more: &[(&str, &str)]) -> Answer {
        assert_eq!(page.status, StatusCode::OK, "{}", page.text);
        let hidden = fields(&page.text);
        let hidden = hidden.iter().skip(1).map(|(name, value)| (name.as_str(), value.as_str()));
        self.post(&page.address, &Vec::from_iter(hidden.chain(more.iter().copied()))).await
    }

    pub(crate) async fn status(&self, path: &str) -> u16 {
        self.get(path).await.status.as_u16()
    }

    pub(crate) async fn json(&self, path: &str) -> Value {
        let answer = self.get(&format!("/api/v1{path}")).await;
        assert_eq!(answer.status, StatusCode::OK, "{path}: {}", answer.text);
        answer.json()
    }

    pub(crate) async fn send(&self, method: Method, path: &str, form: &[(&str, &str)]) -> Answer {
        let mut body = form_urlencoded::Serializer::new(String::new());
        let body = body.append_pair("token", &self.token).extend_pairs(form).finish();
        let request = request(method, path).extension(self.peer.clone());
        let request =
            self.headers.iter().fold(request, |request, (name, value)| request.header(*name, value));
        self.world.send(request.body(Body::from(body)).unwrap()).await
    }
}
