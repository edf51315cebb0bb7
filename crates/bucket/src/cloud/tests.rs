//! The requests to each store, and the meaning of its responses. A script takes the place of the network, so no test
//! opens a socket. e2e/bucket runs the binary against servers.

mod responses;

use super::*;
use crate::{Client, Clock, Probe, SystemClock};
use object_store::ClientOptions;
use object_store::client::{HttpClient, HttpConnector, HttpError, HttpRequest, HttpResponse, HttpService};
use ottla_sync::Mutex;
use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

const S3: &str = "s3://events/shop";
const GOOGLE: &str = "gs://events/shop";
const AZURE: &str = "az://events/shop";
const EXPRESS: &str = "s3://wal--use1-az4--x-s3/shop";
const ENDPOINT: Option<&str> = Some("http://127.0.0.1:1");
/// It is valid Base64.
const SECRET: &str = "hush0000";
const ACCOUNT: (&str, &str) = ("AZURE_STORAGE_ACCOUNT_NAME", "ottla");
const CREDENTIALS: [(&str, &str); 6] = [
    ("AWS_ACCESS_KEY_ID", "ottla"),
    ("AWS_SECRET_ACCESS_KEY", SECRET),
    // It must have no effect on an ordinary bucket.
    ("AWS_S3_EXPRESS", "true"),
    ("GOOGLE_BEARER_TOKEN", SECRET),
    ACCOUNT,
    ("AZURE_STORAGE_ACCOUNT_KEY", SECRET),
];
/// The standard input for the check values in CRC catalogs.
const BODY: Bytes = Bytes::from_static(b"123456789");
/// A response with this status never arrives.
const NEVER: u16 = 999;

/// Returns its responses in order, and records the requests.
#[derive(Clone, Debug, Default)]
pub(super) struct Script {
    responses: Arc<Mutex<VecDeque<HttpResponse>>>,
    requests: Arc<Mutex<Vec<HttpRequest>>>,
}

impl Script {
    fn of(responses: impl IntoIterator<Item = HttpResponse>) -> Script {
        let script = Script::default();
        script.responses.lock().extend(responses);
        script
    }

    pub(super) fn settings<'a>(&self, endpoint: Option<&'a str>, variables: &[(&str, &str)]) -> Settings<'a> {
        let variables = variables.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())).collect();
        Settings {
            endpoint,
            variables,
            network: Network(Arc::new(self.clone())),
            threads: 2,
            max_connections: 16,
        }
    }

    fn open(&self, url: &str) -> CloudBucket {
        CloudBucket::new(url, &self.settings(ENDPOINT.filter(|_| url != EXPRESS), &CREDENTIALS)).unwrap()
    }

    fn probe_error(&self, url: &str) -> String {
        Probe::SHORT.run(&Client::new(Arc::new(self.open(url))), &[]).unwrap_err().to_string()
    }

    fn uri(&self, number: usize) -> String {
        self.requests.lock()[number].uri().to_string()
    }

    fn header(&self, number: usize, name: &str) -> String {
        self.requests.lock()[number].headers()[name].to_str().unwrap().to_owned()
    }
}

impl HttpConnector for Script {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait::async_trait]
impl HttpService for Script {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        self.requests.lock().push(request);
        let response = self.responses.lock().pop_front().unwrap_or_else(|| error(501, "EndOfScript"));
        if response.status() == NEVER {
            std::future::pending::<()>().await;
        }
        Ok(response)
    }
}

fn response(status: u16, body: &str) -> HttpResponse {
    let mut response = HttpResponse::new(body.to_owned().into());
    *response.status_mut() = status.try_into().unwrap();
    response.headers_mut().insert("content-length", body.len().into());
    with(with(response, "etag", "1"), "last-modified", "Thu, 01 Jan 2026 00:00:00 GMT")
}

fn with(mut response: HttpResponse, name: &'static str, value: &str) -> HttpResponse {
    response.headers_mut().insert(name, value.parse().unwrap());
    response
}

fn ok() -> HttpResponse {
    response(200, "")
}

fn error(status: u16, code: &str) -> HttpResponse {
    response(status, &format!("<Error><Code>{code}</Code><Message>no\nRequestId:1</Message></Error>"))
}

/// Azure's response to a bulk delete, with a status for each key.
fn batch(statuses: &[u16]) -> HttpResponse {
    let part = |(id, status)| format!("--b\r\nContent-ID: {id}\r\n\r\nHTTP/1.1 {status} Reason\r\n\r\n");
    let parts: String = statuses.iter().enumerate().map(part).collect();
    with(response(202, &(parts + "--b--")), "content-type", "multipart/mixed; boundary=b")
}

/// A page of a listing in the format of S3 and Google, and in that of Azure. Each client ignores the other's elements.
fn page(key: &str, next: Option<&str>) -> HttpResponse {
    let next = next.map(|next| {
        format!("<NextContinuationToken>{next}</NextContinuationToken><NextMarker>{next}</NextMarker>")
    });
    let document = format!(
        "<R><Contents><Key>shop/{key}</Key><Size>9</Size><LastModified>2026-01-01T00:00:00Z</LastModified></Contents>\
         <Blobs><Blob><Name>shop/{key}</Name><Properties><Last-Modified>Thu, 01 Jan 2026 00:00:00 GMT</Last-Modified>\
         <Content-Length>9</Content-Length><Content-Type>a</Content-Type></Properties></Blob></Blobs>{}</R>",
        next.unwrap_or_default()
    );
    response(200, &document)
}

fn session() -> HttpResponse {
    let document = "<R><Credentials><SessionToken>session</SessionToken><SecretAccessKey>s</SecretAccessKey>\
                    <AccessKeyId>k</AccessKeyId><Expiration>2100-01-01T00:00:00Z</Expiration></Credentials></R>";
    response(200, document)
}

fn keys(count: usize) -> Vec<String> {
    (0..count).map(|number| format!("log/{number}")).collect()
}

#[test]
fn c_01_a_create_has_the_condition_and_the_checksum_of_its_store() {
    // The check values are 0xAE8B14860A799888 for CRC-64/NVME and 0xE3069283 for CRC-32C.
    for (url, headers) in [
        (S3, [("if-none-match", "*"), ("x-amz-checksum-crc64nvme", "rosUhgp5mIg=")]),
        (GOOGLE, [("x-goog-if-generation-match", "0"), ("x-goog-hash", "crc32c=4waSgw==")]),
        (AZURE, [("if-none-match", "*"), ("x-ms-content-crc64", "iJh5CoYUi64=")]),
    ] {
        let script = Script::of([ok()]);
        assert_eq!(script.open(url).create("log/1", &BODY).unwrap(), Creation::Created);
        for (name, value) in headers {
            assert_eq!(script.header(0, name), value, "{url}");
        }
    }
}

#[test]
fn c_03_c_05_a_hedge_that_finds_the_object_decides_and_a_conflict_does_not() {
    for (url, exists) in [
        (S3, error(412, "PreconditionFailed")),
        (GOOGLE, error(412, "PreconditionFailed")),
        (AZURE, error(412, "ConditionNotMet")),
        (AZURE, error(409, "BlobAlreadyExists")),
    ] {
        let script = Script::of([response(NEVER, ""), exists, ok()]);
        assert_eq!(script.open(url).create_hedged("log/1", &BODY).unwrap(), Creation::Exists, "{url}");
        let script = Script::of([response(NEVER, ""), error(409, "Conflict"), ok()]);
        assert_eq!(script.open(url).create_hedged("log/1", &BODY).unwrap(), Creation::Created, "{url}");
        assert!(Script::of([error(503, "Busy"), ok()]).open(url).create("log/1", &BODY).is_err(), "{url}");
    }
}

#[test]
fn a_listing_begins_after_a_key_and_counts_each_page() {
    for (url, parameter) in [(S3, "start-after"), (GOOGLE, "start-after"), (AZURE, "startFrom")] {
        let script = Script::of([page("log/2", Some("next")), page("log/3", None)]);
        let bucket = script.open(url);
        let expected = ["log/2", "log/3"].map(|key| Object { key: key.to_owned(), size: 9 });
        assert_eq!(bucket.list("log/", "log/1").unwrap(), expected);
        assert!(script.uri(0).contains(&format!("{parameter}=shop%2Flog%2F1")), "{}", script.uri(0));
        assert_eq!(bucket.properties().requests, [("list", 2)].into());
    }
}

#[test]
fn a_listing_repeats_only_the_page_that_has_failed() {
    for url in [S3, GOOGLE, AZURE] {
        let script = Script::of([page("log/2", Some("second")), error(503, "SlowDown"), page("log/3", None)]);
        let listed = Client::new(Arc::new(script.open(url))).list("log/", "").unwrap();
        assert_eq!(Vec::from_iter(listed.iter().map(|object| &object.key)), ["log/2", "log/3"]);
        assert!(script.uri(2).contains("=second"), "{}", script.uri(2));
    }
}

#[test]
fn a_read_whose_response_is_lost_is_sent_again_before_it_times_out() {
    let script = Script::of([response(NEVER, ""), response(200, "slot")]);
    assert_eq!(script.open(S3).get("log/1", None).unwrap().unwrap(), "slot");
}

#[test]
fn a_delete_continues_after_a_refusal_and_names_the_key() {
    let keys = keys(3);
    let undeleted = Script::of([batch(&[404, 403, 202])]).open(AZURE).delete_each(&keys).unwrap().unwrap();
    assert_eq!(undeleted.keys, keys[1..2]);
    let google = Script::of([error(403, "RetentionPolicyNotMet"), error(404, "NoSuchKey"), ok()]);
    assert_eq!(google.open(GOOGLE).delete_each(&keys).unwrap().unwrap().keys.len(), 1);
}

#[test]
fn a_delete_continues_after_keys_without_an_object() {
    let google = Script::of((0..1000).map(|_| error(404, "NoSuchKey")));
    let azure = Script::of((0..4).map(|_| batch(&[404, 202])));
    for (bucket, requests) in [(google.open(GOOGLE), 1000), (azure.open(AZURE), 4)] {
        bucket.delete(&keys(1000)).unwrap();
        assert_eq!(bucket.properties().requests, [("delete", requests)].into());
    }
    for (url, refusal, text) in [
        (GOOGLE, error(404, "NoSuchBucket"), "bucket does not exist"),
        (GOOGLE, error(403, "RetentionPolicyNotMet"), "retention policy"),
        (AZURE, batch(&[404, 403]), "access is denied"),
        (AZURE, batch(&[202, 409]), "retention policy"),
    ] {
        let message = Script::of([refusal, ok()]).open(url).delete(&keys(2)).unwrap_err().to_string();
        assert!(message.contains(text), "{message}");
    }
}

#[test]
fn a_repeated_completion_succeeds_only_if_the_object_exists() {
    for (url, status, code) in
        [(S3, 404, "NoSuchUpload"), (GOOGLE, 404, "NoSuchUpload"), (AZURE, 400, "InvalidBlockList")]
    {
        let beginning = (url != AZURE).then(|| response(200, "<R><UploadId>1</UploadId></R>"));
        let first_byte = with(response(206, "1"), "content-range", "bytes 0-0/9");
        let rest = [ok(), error(status, code), error(404, "NoSuchKey"), error(status, code), first_byte];
        let bucket = Script::of(beginning.into_iter().chain(rest)).open(url);
        let upload = bucket.upload("run/1").unwrap();
        upload.put_part(0, &BODY).unwrap();
        assert!(upload.complete().unwrap_err().to_string().contains(code));
        upload.complete().unwrap();
        assert_eq!(
            bucket.properties().requests,
            [("get", 2), ("put", if url == AZURE { 3 } else { 4 })].into()
        );
    }
}

#[test]
fn a_refusal_is_not_repeated_and_has_the_advice_of_its_store() {
    for (url, responses, advice) in [
        (S3, vec![error(400, "ExpiredToken")], "AWS_ACCESS_KEY_ID"),
        (S3, vec![with(response(301, ""), "x-amz-bucket-region", "eu-west-1")], "AWS_REGION=eu-west-1"),
        (S3, vec![ok(), error(403, "AccessDenied")], "grant s3:ListBucket"),
        (S3, vec![error(501, "NotImplemented")], "If-None-Match"),
        (EXPRESS, vec![error(403, "AccessDenied")], "s3express:CreateSession"),
        (GOOGLE, vec![error(401, "AuthenticationRequired")], "GOOGLE_APPLICATION_CREDENTIALS"),
        (GOOGLE, vec![response(400, "invalid uploadType")], "XML API"),
        (GOOGLE, vec![ok(), error(403, "AccessDenied")], "grant storage.objects.list"),
        (AZURE, vec![error(403, "AuthenticationFailed")], "AZURE_STORAGE_ACCOUNT_KEY"),
        (AZURE, vec![error(404, "ContainerNotFound")], "container does not exist"),
        (
            AZURE,
            vec![ok(), error(403, "AuthorizationPermissionMismatch")],
            "listing: grant the Storage Blob Data Contributor role",
        ),
    ] {
        let message = Script::of(responses).probe_error(url);
        assert!(message.contains(advice) && !message.contains("EndOfScript"), "{message}");
        assert!(url.starts_with("s3") || !message.contains("AWS"), "{message}");
    }
}

#[test]
fn c_36_the_headers_of_each_store_show_its_rules() {
    for (url, header, text) in [
        (GOOGLE, "x-goog-expiration", "lifecycle"),
        (GOOGLE, "x-goog-object-lock-mode", "object lock"),
        (AZURE, "x-ms-immutability-policy-until-date", "object lock"),
    ] {
        assert!(Script::of([with(ok(), header, "set")]).probe_error(url).contains(text), "{header}");
    }
    let bucket = Script::of([with(ok(), "x-ms-version-id", "1")]).open(AZURE);
    bucket.create("log/1", &BODY).unwrap();
    assert!(bucket.properties().keeps_versions);
}

#[test]
fn a_directory_bucket_gets_a_hedged_session_and_listings_without_start_after() {
    let script =
        Script::of([response(NEVER, ""), session(), ok(), page("log/3", Some("next")), page("log/1", None)]);
    let bucket = script.open(EXPRESS);
    bucket.create("log/3", &BODY).unwrap();
    assert_eq!(bucket.list("log/", "log/2").unwrap(), [Object { key: "log/3".to_owned(), size: 9 }]);
    assert_eq!(
        script.uri(2),
        "https://wal--use1-az4--x-s3.s3express-use1-az4.us-east-1.amazonaws.com/shop/log/3"
    );
    assert_eq!(script.header(2, "x-amz-s3session-token"), "session");
    assert!(script.uri(3).ends_with("?list-type=2&prefix=shop%2Flog%2F"), "{}", script.uri(3));
}

#[test]
fn the_name_of_a_directory_bucket_on_another_store_causes_no_request_to_amazon() {
    let script = Script::of([ok()]);
    CloudBucket::new(EXPRESS, &script.settings(ENDPOINT, &CREDENTIALS)).unwrap().create("a", &BODY).unwrap();
    assert_eq!(script.uri(0), "http://127.0.0.1:1/wal--use1-az4--x-s3/shop/a");
}

fn assert_is_refused(url: &str, settings: &Settings<'_>, text: &str) {
    let message = CloudBucket::new(url, settings).unwrap_err().to_string();
    assert!(message.contains(text) && !message.contains(SECRET), "{message}");
}

#[test]
fn a_wrong_variable_is_named_without_its_value() {
    for (url, name, value) in [
        (S3, "AWS_SESSION_TOKEN", "hush0000\n"),
        (GOOGLE, "GOOGLE_BEARER_TOKEN", "hush0000\n"),
        (GOOGLE, "GOOGLE_APPLICATION_CREDENTIALS", r#"{"private_key": "hush0000"}"#),
        (GOOGLE, "GOOGLE_SERVICE_ACCOUNT_KEY", r#""hush0000""#),
        (
            GOOGLE,
            "GOOGLE_SERVICE_ACCOUNT_KEY",
            r#"{"private_key":"hush0000","private_key_id":"","client_email":""}"#,
        ),
        (AZURE, "AZURE_STORAGE_ACCOUNT_NAME", "hush0000=="),
        (AZURE, "AZURE_STORAGE_ACCOUNT_KEY", "hush0000\n"),
        (AZURE, "AZURE_STORAGE_TOKEN", "hush0000\n"),
        (AZURE, "AZURE_STORAGE_CONNECTION_STRING", "hush0000"),
        (AZURE, "AZURE_STORAGE_USE_EMULATOR", "true"),
    ] {
        assert_is_refused(url, &Script::default().settings(ENDPOINT, &[ACCOUNT, (name, value)]), name);
    }
}

#[test]
fn a_wrong_address_is_refused_without_its_credentials() {
    let settings = |endpoint| Script::default().settings(endpoint, &CREDENTIALS);
    for url in [
        "gcs://events",
        "gs://",
        "gs://events/a//b",
        "az://events/shop?sig=hush0000",
        "s3://a:hush0000@events",
    ] {
        assert_is_refused(url, &settings(ENDPOINT), "az://CONTAINER/PREFIX");
    }
    assert_is_refused("az://account.blob.example/events", &settings(ENDPOINT), "valid container name");
    for endpoint in
        ["http://127.0.0.1:1?sig=hush0000", "http://a:hush0000@127.0.0.1:1", "AccountKey=hush0000"]
    {
        assert_is_refused(AZURE, &settings(Some(endpoint)), "not an endpoint");
    }
}

#[test]
fn a_response_that_repeats_the_request_is_shown_without_credentials() {
    let connection = "BlobEndpoint=http://127.0.0.1:1/ottla/;SharedAccessSignature=sp=rwdl&sig=hush0000";
    for body in [
        "<html>Authorization: Bearer hush0000</html>",
        "<Error><Code>A</Code><Message>\x1b[2J /a?sig=hush0000</Message></Error>",
        "<Error><Code>A</Code><AuthenticationErrorDetail>hush0000</AuthenticationErrorDetail></Error>",
    ] {
        let script = Script::of([response(502, body)]);
        let settings = script.settings(None, &[ACCOUNT, ("AZURE_STORAGE_CONNECTION_STRING", connection)]);
        let error = CloudBucket::new(AZURE, &settings).unwrap().create("a", &BODY).unwrap_err();
        assert_eq!(script.uri(0), "http://127.0.0.1:1/ottla/events/shop/a?sp=rwdl&sig=hush0000");
        let shown = format!("{error} {error:?}");
        assert!(!shown.contains(SECRET) && !shown.contains('\x1b'), "{shown}");
    }
}

#[test]
fn requests_for_tokens_are_not_counted_and_their_refusal_is_not_a_missing_object() {
    let script = Script::of([
        response(404, r#"{"error_description": "no such tenant"}"#),
        response(200, r#"{"access_token": "token", "expires_in": 3600}"#),
        error(404, "BlobNotFound"),
    ]);
    let variables = [
        ACCOUNT,
        ("AZURE_AUTHORITY_HOST", "http://127.0.0.1:1"),
        ("AZURE_TENANT_ID", "tenant"),
        ("AZURE_CLIENT_ID", "client"),
        ("AZURE_CLIENT_SECRET", SECRET),
    ];
    let bucket = CloudBucket::new(AZURE, &script.settings(ENDPOINT, &variables)).unwrap();
    let message = bucket.get("a", None).unwrap_err().to_string();
    assert!(message.starts_with("access is denied") && message.contains("no such tenant"), "{message}");
    assert_eq!(bucket.get("a", None).unwrap(), None);
    assert_eq!(script.header(2, "authorization"), "Bearer token");
    assert_eq!(bucket.properties().requests, [("get", 1)].into());
}

#[test]
fn writers_that_were_throttled_together_pause_for_different_times() {
    let pause = Duration::from_secs(1);
    let pauses: BTreeSet<_> = (0..32).map(|_| SystemClock.with_jitter(pause)).collect();
    assert!(
        pauses.len() > 16 && pauses.iter().all(|longer| (pause..pause * 2).contains(longer)),
        "{pauses:?}"
    );
}

#[test]
fn a_throttled_read_is_counted_and_repeated() {
    for (url, status, code) in [(S3, 503, "SlowDown"), (GOOGLE, 429, "SlowDown"), (AZURE, 503, "ServerBusy")]
    {
        let found = with(response(206, "a"), "content-range", "bytes 0-0/5000");
        let script = Script::of([error(status, code), error(500, "InternalError"), found]);
        let client = Client::new(Arc::new(script.open(url)));
        assert_eq!(client.read("run/1", Some(0..1)).unwrap(), "a");
        assert_eq!(client.bucket.properties().throttled_requests, 1);
    }
}

#[test]
fn the_size_of_an_object_takes_a_read_of_one_byte() {
    for url in [S3, GOOGLE, AZURE] {
        let script = Script::of([
            with(response(206, "a"), "content-range", "bytes 0-0/5000"),
            error(404, "NoSuchKey"),
        ]);
        let bucket = script.open(url);
        assert_eq!(bucket.size("run/1").unwrap(), Some(5000));
        assert_eq!(script.header(0, "range"), "bytes=0-0");
        assert_eq!(bucket.size("run/2").unwrap(), None);
    }
}

#[test]
fn large_uploads_that_keep_their_threads_busy_do_not_delay_a_slot() {
    const DEADLINE: Duration = Duration::from_secs(60);
    let bucket = &Script::of([ok()]).open(S3);
    std::thread::scope(|scope| {
        let mut releases = Vec::new();
        for _ in 0..4 {
            let (begin, begun) = std::sync::mpsc::channel();
            let (release, released) = std::sync::mpsc::channel();
            let checksum = async move {
                begin.send(()).unwrap();
                released.recv_timeout(DEADLINE).unwrap();
                Ok(())
            };
            scope.spawn(move || bucket.executor.send(Priority::Bulk, 8 << 20, |_| checksum).unwrap());
            begun.recv_timeout(DEADLINE).unwrap();
            releases.push(release);
        }
        assert_eq!(bucket.create_hedged("log/1", &BODY).unwrap(), Creation::Created);
        for release in releases {
            release.send(()).unwrap();
        }
    });
}

#[test]
fn a_large_body_is_sent_whole() {
    let script = Script::of([ok()]);
    assert_eq!(script.open(S3).create("run/1", &vec![7; 2 << 20].into()).unwrap(), Creation::Created);
    assert_eq!(script.requests.lock()[0].body().content_length(), 2 << 20);
}
