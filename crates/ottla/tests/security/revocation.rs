//! Open connections end when their credential is revoked.

use crate::cluster::requests::{TOPIC, fetch, produce, produced};
use crate::security::tokens::delete_credential;
use crate::security::world::{Authority, Client, builder, metric, store_user, wait_until};
use ottla::Broker;
use ottla_auth::scram::Mechanism;
use ottla_wire::messages::create_topics_request::CreatableTopic;
use ottla_wire::messages::{CreateTopicsRequest, FetchRequest, MetadataRequest};
use std::fs;

fn is_served(client: &mut Client) -> bool {
    client.try_call(&MetadataRequest::default(), 12).is_ok()
}

#[test]
fn s_135_a_deleted_user_gets_no_more_records_not_even_from_a_waiting_fetch() {
    for closes_at_new_password in ["true", "false"] {
        let broker = Broker::in_memory()
            .set("listeners", "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0")
            .set("sasl.enabled.mechanisms", "SCRAM-SHA-256")
            .set("ottla.sasl.close.revoked", closes_at_new_password)
            .metrics("127.0.0.1:0")
            .start()
            .unwrap();
        let mut admin = Client::plain(broker.address());
        let topic = CreatableTopic {
            name: TOPIC.into(),
            num_partitions: 1,
            replication_factor: 1,
            ..Default::default()
        };
        let id = admin.call(&CreateTopicsRequest { topics: vec![topic], ..Default::default() }, 7).topics[0]
            .topic_id;
        let log_in = |user| {
            let mut client = Client::with_long_timeout(broker.addresses()[1].1);
            assert_eq!(client.log_in_scram(Mechanism::Sha256, user, "secret").error_code, 0);
            client
        };
        for user in ["alice", "bob"] {
            admin.call(&store_user(Mechanism::Sha256, user, "secret"), 0);
        }
        let [mut idle, mut waiting, mut other] = ["alice", "alice", "bob"].map(log_in);
        waiting.send(&FetchRequest { max_wait_ms: 30_000, min_bytes: 1, ..fetch(id, 0) }, 13);
        wait_until(|| metric(&broker, r#"ottla_request_bytes_total{api="Fetch"}"#) > Some(0.0));

        delete_credential(&mut admin, "alice", 1);
        produced(&admin.call(&produce(10), 9)).unwrap();

        assert!(waiting.exchange(&[]).is_err());
        assert_eq!([&mut idle, &mut other].map(is_served), [false, true]);
    }
}

#[test]
fn s_43_a_connection_ends_when_the_truststore_no_longer_accepts_its_certificate() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("clients.pem");
    let [server, kept, removed] = ["Server CA", "Kept CA", "Removed CA"].map(Authority::new);
    fs::write(&file, kept.pem() + &removed.pem()).unwrap();
    let broker = builder("SSL://127.0.0.1:0", &server.identity("broker"), "")
        .set("ssl.truststore.location", file.display().to_string())
        .set("ssl.client.auth", "required")
        .start()
        .unwrap();
    let connect =
        |issuer: &Authority| Client::encrypted(broker.address(), &server.pem(), Some(&issuer.identity("a")));
    let mut clients = [&kept, &removed].map(connect);
    assert_eq!(clients.each_mut().map(is_served), [true, true]);
    fs::write(&file, kept.pem()).unwrap();
    broker.reload_certificates();
    assert_eq!(clients.each_mut().map(is_served), [true, false]);
}
