//! Counts the HTTP requests of a bucket, and reads its properties from the response headers. The headers need no
//! permission to read the bucket's configuration.

use crate::bucket::Properties;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpRequest, HttpResponse, HttpService, ReqwestConnector,
};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

#[derive(Clone, Debug, Default)]
pub(super) struct Observer(Arc<Mutex<Properties>>);

impl Observer {
    pub(super) fn properties(&self) -> MutexGuard<'_, Properties> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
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

#[async_trait::async_trait]
impl HttpService for ObservedClient {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        self.observer.count(&request);
        self.client.execute(request).await.inspect(|response| self.observer.inspect(response))
    }
}
