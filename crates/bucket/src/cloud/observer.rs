//! Counts the HTTP requests of a bucket, and reads its properties from the response headers. The headers need no
//! permission to read the bucket's configuration. It also makes the completion of a multipart upload conditional, for
//! which object_store has no public method.

use crate::bucket::Properties;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpRequest, HttpResponse, HttpService, ReqwestConnector,
};
use ottla_sync::{Mutex, MutexGuard};
use reqwest::StatusCode;
use reqwest::header::{HeaderValue, IF_NONE_MATCH};
use std::sync::Arc;

#[derive(Clone, Debug, Default)]
pub(super) struct Observer(Arc<Mutex<Properties>>);

impl Observer {
    pub(super) fn properties(&self) -> MutexGuard<'_, Properties> {
        self.0.lock()
    }

    fn count(&self, request: &HttpRequest) {
        let query = request.uri().query().unwrap_or_default();
        let class = match request.method().as_str() {
            "GET" if query.contains("list-type=") => "list",
            "GET" => "get",
            "DELETE" => "delete",
            "POST" if query.starts_with("delete") => "delete",
            _ => "put",
        };
        *self.properties().requests.entry(class).or_default() += 1;
    }

    fn inspect(&self, response: &HttpResponse) {
        let header =
            |name| response.headers().get(name)?.to_str().ok().filter(|value| !["", "null"].contains(value));
        let mut properties = self.properties();
        properties.date = header("date").and_then(|date| httpdate::parse_http_date(date).ok());
        properties.locks_objects |= header("x-amz-object-lock-mode").is_some();
        properties.keeps_versions |= header("x-amz-version-id").is_some();
        if let Some(region) = header("x-amz-bucket-region").filter(|_| !response.status().is_success()) {
            properties.region = Some(region.to_owned());
        }
        if let Some(rule) = header("x-amz-expiration").filter(|value| value.contains("expiry-date"))
            && !std::mem::replace(&mut properties.expires_objects, true)
        {
            tracing::error!(
                rule,
                "a lifecycle rule of the bucket will delete objects of the log; remove the rule"
            );
        }
    }
}

impl HttpConnector for Observer {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(ObservedClient {
            observer: self.clone(),
            client: ReqwestConnector::default().connect(options)?,
        }))
    }
}

#[derive(Debug)]
struct ObservedClient {
    observer: Observer,
    client: HttpClient,
}

impl ObservedClient {
    async fn send(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        self.observer.count(&request);
        self.client.execute(request).await.inspect(|response| self.observer.inspect(response))
    }

    /// A bucket policy may demand the condition. A store that does not know it here gets the request without it, which
    /// is as safe, because no other writer uses the key. As in object_store's own copies, the header is not signed.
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
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let names_upload = request.uri().query().is_some_and(|query| query.starts_with("uploadId="));
        if request.method() == "POST" && names_upload {
            return self.complete_upload(request).await;
        }
        self.send(request).await
    }
}
