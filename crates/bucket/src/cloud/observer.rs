//! Counts the HTTP requests of a bucket, and reads its properties from the response headers. The headers need no
//! permission to read the bucket's configuration. It also adds what object_store has no setting for: checksums, the
//! condition on the completion of a multipart upload, and hedging of the request for a session.

use super::checksums::{self, SharedKey};
use super::settings::Network;
use crate::bucket::Properties;
use crate::clock::{Clock, SystemClock};
use crate::dates::Dates;
use crate::hedging::Hedging;
use crate::service::Service;
use futures_util::FutureExt;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
};
use ottla_sync::{Mutex, MutexGuard};
use reqwest::StatusCode;
use reqwest::header::{HeaderValue, IF_NONE_MATCH};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

const LOCK_HEADERS: [&str; 3] =
    ["x-amz-object-lock-mode", "x-goog-object-lock-mode", "x-ms-immutability-policy-until-date"];
/// Google has no such header.
const VERSION_HEADERS: [&str; 2] = ["x-amz-version-id", "x-ms-version-id"];

#[derive(Clone, Debug)]
pub(super) struct Observer {
    pub(super) service: Service,
    pub(super) shared_key: Option<Arc<SharedKey>>,
    network: Network,
    properties: Arc<Mutex<Properties>>,
    dates: Arc<Mutex<Dates>>,
    /// The store has reported a missing object with an error code.
    names_missing_keys: Arc<AtomicBool>,
}

impl Observer {
    pub(super) fn new(service: Service, network: Network) -> Observer {
        Observer {
            service,
            shared_key: None,
            network,
            properties: Arc::default(),
            dates: Arc::default(),
            names_missing_keys: Arc::default(),
        }
    }

    fn properties(&self) -> MutexGuard<'_, Properties> {
        self.properties.lock()
    }

    pub(super) fn current_properties(&self) -> Properties {
        let date = self.dates.lock().current(SystemClock.now(), SystemClock.wall());
        Properties { date, ..self.properties().clone() }
    }

    fn count(&self, request: &HttpRequest) {
        let has = |parameter| has_parameter(request, parameter);
        let class = match request.method().as_str() {
            "GET" if has("list-type=") || has("comp=list") => "list",
            "GET" => "get",
            "DELETE" => "delete",
            "POST" if has("delete") || has("comp=batch") => "delete",
            _ => "put",
        };
        let mut properties = self.properties();
        *properties.requests.entry(class).or_default() += 1;
        properties.sent_bytes += request.body().content_length() as u64;
    }

    fn inspect(&self, response: &HttpResponse) {
        let header =
            |name| response.headers().get(name)?.to_str().ok().filter(|value| !["", "null"].contains(value));
        if let Some(date) = header("date").and_then(|date| httpdate::parse_http_date(date).ok()) {
            self.dates.lock().add(date, SystemClock.now(), SystemClock.wall());
        }
        let mut properties = self.properties();
        let is_throttled =
            matches!(response.status(), StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE);
        properties.throttled_requests += u64::from(is_throttled);
        properties.received_bytes +=
            header("content-length").and_then(|length| length.parse().ok()).unwrap_or(0);
        properties.lacks_bucket_key |= header("x-amz-server-side-encryption")
            .is_some_and(|kind| kind.starts_with("aws:kms"))
            && header("x-amz-server-side-encryption-bucket-key-enabled") != Some("true");
        properties.locks_objects |= LOCK_HEADERS.into_iter().any(|name| header(name).is_some());
        properties.keeps_versions |= VERSION_HEADERS.into_iter().any(|name| header(name).is_some());
        if let Some(region) = header("x-amz-bucket-region").filter(|_| !response.status().is_success()) {
            properties.region = Some(region.to_owned());
        }
        let expiration = header("x-amz-expiration").filter(|value| value.contains("expiry-date"));
        if let Some(rule) = expiration.or(header("x-goog-expiration"))
            && !std::mem::replace(&mut properties.expires_objects, true)
        {
            tracing::error!(rule, "a lifecycle rule on the bucket will delete log objects; remove the rule");
        }
    }
}

fn has_parameter(request: &HttpRequest, beginning: &str) -> bool {
    request.uri().query().is_some_and(|query| query.split('&').any(|pair| pair.starts_with(beginning)))
}

impl HttpConnector for Observer {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(ObservedClient { observer: self.clone(), client: self.network.connect(options)? }))
    }
}

#[derive(Clone, Debug)]
struct ObservedClient {
    observer: Observer,
    client: HttpClient,
}

impl ObservedClient {
    async fn send(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        self.observer.count(&request);
        let response = self.client.execute(request).await?;
        self.observer.inspect(&response);
        if response.status() == StatusCode::NOT_FOUND {
            self.check_not_found(response).await
        } else {
            Ok(response)
        }
    }

    /// Some proxies answer 404 while they have no backend. Once the store is known to send an error code with its own
    /// 404, one without a code counts as an outage, because it says nothing about the object.
    async fn check_not_found(&self, response: HttpResponse) -> Result<HttpResponse, HttpError> {
        let (head, body) = response.into_parts();
        let body = body.bytes().await?;
        let text = String::from_utf8_lossy(&body);
        if text.contains("<Code>NoSuchKey<") || text.contains("<Code>BlobNotFound<") {
            self.observer.names_missing_keys.store(true, Relaxed);
        } else if !text.contains("<Code>") && self.observer.names_missing_keys.load(Relaxed) {
            let why = "a 404 response has no error code, so it probably comes from a proxy that cannot reach the store";
            return Err(HttpError::new(HttpErrorKind::Unknown, std::io::Error::other(why)));
        }
        Ok(HttpResponse::from_parts(head, body.into()))
    }

    /// `object_store` renews the session every four minutes as part of a request, and all other requests wait for it,
    /// including hedges. Unless the renewal is hedged too, one slow response could outlast the leader's lease.
    async fn create_session(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let attempt = || {
            let client = self.clone();
            let request = request.clone();
            async move { client.send(request).await }.boxed()
        };
        Hedging::default().run(attempt).await
    }

    /// A bucket policy may require `If-None-Match`. If the store does not support it on this request, the request is
    /// resent without it, which is just as safe because no other writer uses the key. The header is unsigned, as it is
    /// in `object_store`'s own copy requests.
    async fn complete_upload(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let mut conditional = request.clone();
        conditional.headers_mut().insert(IF_NONE_MATCH, HeaderValue::from_static("*"));
        let response = self.send(conditional).await?;
        match response.status() {
            StatusCode::NOT_IMPLEMENTED | StatusCode::BAD_REQUEST => self.send(request).await,
            _ => Ok(response),
        }
    }
}

#[async_trait::async_trait]
impl HttpService for ObservedClient {
    async fn call(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        match (self.observer.service, request.method().as_str()) {
            (Service::S3 | Service::S3Express, "POST") if has_parameter(&request, "uploadId=") => {
                return self.complete_upload(request).await;
            }
            (Service::S3Express, "GET") if has_parameter(&request, "session") => {
                return self.create_session(request).await;
            }
            (Service::Google, "PUT") => checksums::add_for_google(&mut request).await?,
            (Service::Azure, "PUT") if !has_parameter(&request, "comp=blocklist") => {
                checksums::add_for_azure(&mut request, self.observer.shared_key.as_deref()).await?;
            }
            _ => {}
        }
        self.send(request).await
    }
}
