//! Client telemetry, from the subscription to `/metrics` and the page of clients.

use crate::security::world::{Client, alter_request, http_get, metric};
use ottla::{Broker, Builder};
use ottla_wire::codec::{Compression, compress};
use ottla_wire::messages::{ApiVersionsRequest, GetTelemetrySubscriptionsRequest, PushTelemetryRequest};

const SUBSCRIPTION: (i8, &str) = (16, "all");

fn subscribed(builder: Builder) -> (Broker, Client) {
    let broker = builder.http("127.0.0.1:0").start().unwrap();
    let mut client = Client::plain(broker.address());
    assert_eq!(client.alter(SUBSCRIPTION, &[("metrics", "app.")]).0, 0);
    (broker, client)
}

/// The first push of a new instance.
fn first_push(client: &mut Client, codec: Compression, payload: &[u8]) -> PushTelemetryRequest {
    let subscription = client.call(&GetTelemetrySubscriptionsRequest::default(), 0);
    PushTelemetryRequest {
        client_instance_id: subscription.client_instance_id,
        subscription_id: subscription.subscription_id,
        compression_type: codec.number().cast_signed(),
        metrics: compress(codec, payload).unwrap().into(),
        ..Default::default()
    }
}

/// A protobuf field with a length below 128.
fn field(number: u8, content: &[u8]) -> Vec<u8> {
    [&[number << 3 | 2, i8::try_from(content.len()).unwrap().cast_unsigned()], content].concat()
}

/// `MetricsData` with one data point: a gauge, or a sum with delta temporality.
fn payload(name: &str, is_sum: bool, value: f64) -> Vec<u8> {
    let attribute = [field(1, b"client-id"), field(2, &field(1, b"<b>\"\n"))].concat();
    let points = field(1, &[&[4 << 3 | 1], &value.to_le_bytes()[..], &field(7, &attribute)].concat());
    let data = if is_sum { field(7, &[&points[..], &[2 << 3, 1]].concat()) } else { field(5, &points) };
    field(1, &field(2, &field(2, &[field(1, name.as_bytes()), data].concat())))
}

#[test]
fn a_60_telemetry_is_advertised_while_a_subscription_exists() {
    let (_broker, mut client) = subscribed(Broker::in_memory());
    let advertised = |client: &mut Client| {
        let apis = client.call(&ApiVersionsRequest::default(), 0).api_keys;
        apis.iter().filter(|api| [71, 72].contains(&api.api_key)).count()
    };
    assert_eq!(advertised(&mut client), 2);
    client.alter(SUBSCRIPTION, &[("metrics", "")]);
    assert_eq!(advertised(&mut client), 0);
}

#[test]
fn a_25_lists_can_be_appended_to_and_clients_are_matched_by_their_library() {
    let (broker, mut client) = subscribed(Broker::in_memory());
    let mut append = alter_request(
        SUBSCRIPTION,
        &[("metrics", "more."), ("match", r"client_software_name=(?!library)\p{Lower}[\w-.&&[^_]]++")],
    );
    append.resources[0].configs.iter_mut().for_each(|config| config.config_operation = 2);
    assert_eq!(client.call(&append, 1).responses[0].error_code, 0);
    for (library, expected) in [("lib", &["app.", "more."][..]), ("library", &[])] {
        let mut client = Client::plain(broker.address());
        let hello = ApiVersionsRequest {
            client_software_name: library.into(),
            client_software_version: "1".into(),
            ..Default::default()
        };
        client.call(&hello, 3);
        assert_eq!(client.call(&GetTelemetrySubscriptionsRequest::default(), 0).requested_metrics, expected);
    }
}

#[test]
fn a_67_gauges_are_replaced_deltas_are_added_and_the_connection_names_the_client() {
    let (broker, mut client) = subscribed(Broker::in_memory());
    let all = [payload("app.gauge", false, 1.5), payload("app.sum", true, 4.0), payload("other", false, 1.0)];
    let push = first_push(&mut client, Compression::Zstd, &all.concat());
    let id = push.client_instance_id;
    assert_eq!(client.call(&push, 0).error_code, 0);
    assert_eq!(client.call(&PushTelemetryRequest { terminating: true, ..push }, 0).error_code, 0);
    let labels = format!(r#"client_id="test",client_instance_id="{id}",principal="User:ANONYMOUS""#);
    let series = |name| format!(r#"ottla_client_metric{{name="{name}",{labels},attr_client_id="<b>\"\n"}}"#);
    assert_eq!(
        ["app.gauge", "app.sum", "other"].map(|name| metric(&broker, &series(name))),
        [Some(1.5), Some(8.0), None]
    );
    assert_eq!(metric(&broker, "ottla_client_points_dropped_total"), Some(2.0));
    assert!(http_get(&broker, "/clients").body.contains(&format!("/client?id={id}")));
    let page = http_get(&broker, &format!("/client?id={id}")).body;
    assert!(page.contains("app.gauge") && !page.contains("<b>"), "{page}");
}

#[test]
fn a_63_large_and_malformed_payloads_are_refused() {
    let (_broker, mut client) = subscribed(Broker::in_memory().set("telemetry.max.bytes", "1000"));
    let one = payload("app.gauge", false, 1.0);
    for codec in Compression::ALL {
        for (payload, error) in [(&one[..], 0), (&one.repeat(50), 118), (&one[..one.len() - 1], 87)] {
            let push = first_push(&mut client, codec, payload);
            assert_eq!(client.call(&push, 0).error_code, error, "{codec:?}");
        }
    }
}

#[test]
fn a_64_only_an_accepted_push_terminates_an_instance_and_permanently() {
    let (_broker, mut client) = subscribed(Broker::in_memory());
    let ordinary = first_push(&mut client, Compression::None, &[]);
    let last = PushTelemetryRequest { terminating: true, ..ordinary.clone() };
    let refused = PushTelemetryRequest { compression_type: 9, ..last.clone() };
    assert_eq!(
        [&refused, &last, &ordinary, &last].map(|push| client.call(push, 0).error_code),
        [76, 0, 42, 42]
    );
}

#[test]
fn a_65_a_client_continues_to_push_after_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let (broker, mut client) = subscribed(Broker::on_folder(folder.path()));
    let push = first_push(&mut client, Compression::None, &[]);
    assert_eq!([client.call(&push, 0).error_code, client.call(&push, 0).error_code], [0, 89]);
    drop(broker);
    let broker = Broker::on_folder(folder.path()).start().unwrap();
    assert_eq!(Client::plain(broker.address()).call(&push, 0).error_code, 0);
}
