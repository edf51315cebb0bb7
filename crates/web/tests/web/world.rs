//! A broker in memory, a client of it, and its HTTP side without a socket.

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::http::{HeaderMap, Method, Request, StatusCode, header};
use bytes::Bytes;
use ottla_broker::host::{self, Host, HostOptions, RoleEnd, Snapshots};
use ottla_broker::{AdvertisedAddress, Context, ContextOptions, ListenerConfig, Server};
use ottla_client::{Client, GroupOffset, Membership, Node, Producer, ProducerOptions, Record};
use ottla_core::config::Settings;
use ottla_store::{MemoryMedium, Options};
use ottla_web::{App, routes};
use ottla_wire::messages::create_topics_request::CreatableTopic;
use ottla_wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use ottla_wire::messages::{CreateTopicsRequest, OffsetCommitRequest};
use serde_json::Value;
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tower::ServiceExt;

/// A text that is a script unless it is escaped, and that turns the direction of the following text around.
pub(crate) const HOSTILE: &str = "<script>alert('&\"')</script>\u{202e}";
/// [`HOSTILE`] in a query.
pub(crate) const HOSTILE_IN_QUERY: &str = "%3Cscript%3Ealert%28%27%26%22%27%29%3C%2Fscript%3E%E2%80%AE";

pub(crate) struct World {
    pub(crate) client: Client,
    pub(crate) app: Arc<App>,
    pub(crate) router: Router,
    pub(crate) context: Arc<Context>,
    pub(crate) host: Host,
    /// Says why the host has ended.
    pub(crate) ended: watch::Sender<Option<RoleEnd>>,
    server: Option<Server>,
}

/// An answer, read.
pub(crate) struct Answer {
    /// The path and the query of its request, to which the forms of a page are sent.
    pub(crate) address: String,
    pub(crate) status: StatusCode,
    pub(crate) headers: HeaderMap,
    pub(crate) text: String,
    pub(crate) bytes: Bytes,
}

impl Answer {
    pub(crate) fn json(&self) -> Value {
        assert_eq!(self.headers[header::CONTENT_TYPE], "application/json", "{}", self.text);
        serde_json::from_str(&self.text).unwrap()
    }
}

impl World {
    pub(crate) async fn new() -> World {
        World::listening_at("127.0.0.1:9080").await
    }

    /// A broker whose HTTP side believes that it listens at this address.
    pub(crate) async fn listening_at(address: &str) -> World {
        World::start(address, &[], false).await
    }

    pub(crate) async fn with(settings: &[(&str, &str)], is_read_only: bool) -> World {
        World::start("127.0.0.1:9080", settings, is_read_only).await
    }

    async fn start(address: &str, settings: &[(&str, &str)], is_read_only: bool) -> World {
        let settings =
            settings.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        let settings = Settings::from_configs(&settings).unwrap();
        let mut listeners = Vec::new();
        for config in ListenerConfig::all(&settings, "127.0.0.1:0").unwrap() {
            let socket = TcpListener::bind(&config.bind).await.unwrap();
            let served = config.serve(&settings, socket.local_addr().unwrap()).unwrap();
            listeners.push((socket, served));
        }
        let options = HostOptions {
            settings,
            log: Options::memory(),
            cluster_id: "ottla-test-cluster-id0".to_owned(),
            snapshots: Snapshots::every(1 << 20),
        };
        let started = host::start(Arc::new(MemoryMedium::new()), options).unwrap();
        let bootstrap = listeners[0].0.local_addr().unwrap();
        let advertised = AdvertisedAddress { host: "127.0.0.1".to_owned(), port: bootstrap.port() };
        let host = started.host.clone();
        let options = ContextOptions::new(advertised, "memory");
        let context = Context::new(started.host, started.reader, options).await.unwrap();
        let server = Server::bind_all(listeners, context).unwrap();
        let context = Arc::clone(server.context());
        let (ended, end_seen) = watch::channel(None);
        let names = vec!["Named.Example".to_owned()];
        let app = App::new(Arc::clone(server.context()), end_seen, address.parse().unwrap(), names);
        let client = Client::connect(&bootstrap.to_string()).await.unwrap();
        let app = Arc::new(app.read_only(is_read_only));
        World { client, router: routes(Arc::clone(&app)), app, context, host, ended, server: Some(server) }
    }

    pub(crate) async fn send(&self, request: Request<Body>) -> Answer {
        let address = request.uri().to_string();
        let response = self.router.clone().oneshot(request).await.unwrap();
        let (parts, body) = response.into_parts();
        let body = to_bytes(body, 64 << 20).await.unwrap();
        Answer {
            address,
            status: parts.status,
            headers: parts.headers,
            text: String::from_utf8_lossy(&body).into_owned(),
            bytes: body,
        }
    }

    pub(crate) async fn get(&self, path: &str) -> Answer {
        self.send(request(Method::GET, path).body(Body::empty()).unwrap()).await
    }

    /// A page that must be there.
    pub(crate) async fn page(&self, path: &str) -> String {
        let answer = self.get(path).await;
        assert_eq!(answer.status, StatusCode::OK, "{path}: {}", answer.text);
        assert_eq!(answer.headers[header::CONTENT_TYPE], "text/html; charset=utf-8");
        assert!(!answer.text.contains("<script>alert"), "{path} is not escaped: {}", answer.text);
        for (at, _) in answer.text.match_indices('\u{202e}') {
            // Only values of form fields have it, which are sent back.
            let tag = answer.text[..at].rsplit('<').next().unwrap_or_default();
            assert!(tag.contains("value=\"") && !tag.contains('>'), "{path} is turned around at <{tag}");
        }
        answer.text
    }

    /// The JSON behind a page that must be there.
    pub(crate) async fn json(&self, path: &str) -> Value {
        let answer = self.get(&format!("/api/v1{path}")).await;
        assert_eq!(answer.status, StatusCode::OK, "{path}: {}", answer.text);
        answer.json()
    }

    /// Stops the listener and the background writers. The pages and the host continue.
    pub(crate) async fn stop_server(&mut self) {
        self.server.take().unwrap().stop().await;
    }

    pub(crate) async fn create(&self, name: &str, partitions: i32) {
        let topic = CreatableTopic {
            name: name.into(),
            num_partitions: partitions,
            replication_factor: -1,
            ..Default::default()
        };
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 30_000, ..Default::default() };
        let answer = self.client.call(Node::Any, request).await.unwrap();
        assert_eq!(answer.topics[0].error_code, 0, "{answer:?}");
    }

    /// Appends a batch to "letters" with a record for each timestamp. Its key is `k` and the timestamp.
    pub(crate) async fn append(&self, partition: i32, times: impl IntoIterator<Item = i64>, value: &str) {
        let records = times
            .into_iter()
            .map(|time| Record { timestamp: Some(time), ..record(&format!("k{time}"), value) });
        self.producer(None).await.send("letters", Some(partition), records.collect()).await.unwrap();
    }

    /// Commits an offset in "letters".
    pub(crate) async fn commit(&self, group: &str, partition_index: i32, committed_offset: i64) {
        let partitions =
            vec![OffsetCommitRequestPartition { partition_index, committed_offset, ..Default::default() }];
        let topic_id = self.json("/topics/letters").await["id"].as_str().unwrap().parse().unwrap();
        let topics = vec![OffsetCommitRequestTopic {
            name: "letters".into(),
            topic_id,
            partitions,
            ..Default::default()
        }];
        let request = OffsetCommitRequest { group_id: group.into(), topics, ..Default::default() };
        assert_eq!(self.client.call(Node::Any, request).await.unwrap().topics[0].partitions[0].error_code, 0);
    }

    /// The value of a series of `/metrics`.
    pub(crate) async fn metric(&self, series: &str) -> f64 {
        let text = self.get("/metrics").await.text;
        let value = text.lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' '));
        value.unwrap_or_else(|| panic!("no series {series}")).parse().unwrap()
    }

    pub(crate) async fn producer(&self, transactional_id: Option<&str>) -> Producer {
        let transactional_id = transactional_id.map(str::to_owned);
        let options = ProducerOptions { transactional_id, ..Default::default() };
        Producer::start(self.client.clone(), options).await.unwrap()
    }
}

/// A request to 127.0.0.1.
pub(crate) fn request(method: Method, path: &str) -> axum::http::request::Builder {
    Request::builder().method(method).uri(path).header(header::HOST, "127.0.0.1:9080")
}

pub(crate) fn record(key: &str, value: &str) -> Record {
    let bytes = |text: &str| Some(Bytes::copy_from_slice(text.as_bytes()));
    Record { key: bytes(key), value: bytes(value), ..Default::default() }
}

/// An open transaction of [`HOSTILE`] with a record on partition 0 of "letters" and an offset for the group
/// [`HOSTILE`].
pub(crate) async fn open_transaction(world: &World) -> Producer {
    world.create("letters", 2).await;
    let mut producer = world.producer(Some(HOSTILE)).await;
    producer.begin().await.unwrap();
    producer.send("letters", Some(0), vec![record(HOSTILE, HOSTILE)]).await.unwrap();
    let offset = GroupOffset { topic: "letters".to_owned(), partition: 1, offset: 0 };
    producer.send_offsets(&Membership::outside(HOSTILE), &[offset]).await.unwrap();
    producer
}

/// One field of each row.
pub(crate) fn column(rows: &Value, name: &str) -> Value {
    rows.as_array().unwrap().iter().map(|row| row[name].clone()).collect()
}
