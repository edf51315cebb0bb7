//! A build without features refuses what it lacks, and names the feature.

use ottla::Broker;

#[test]
fn tls_and_http_name_their_features() {
    let error = |builder: ottla::Builder| builder.start().unwrap_err().to_string();
    assert!(error(Broker::in_memory().set("listeners", "SSL://127.0.0.1:0")).contains("feature `tls`"));
    assert!(error(Broker::in_memory().http("127.0.0.1:0")).contains("feature `http`"));
}

#[test]
fn the_registry_names_its_feature() {
    let error = Broker::in_memory().registry("127.0.0.1:0").start().unwrap_err();
    assert!(error.to_string().contains("feature `registry`"), "{error}");
}
