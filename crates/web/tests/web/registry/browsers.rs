//! Host names, pages of other sites, and `--http-read-only`.

use super::{Api, any_body, every_route, record};
use crate::web::world::World;
use serde_json::json;

const FIREFOX: &str = "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0";
const REGISTER: &str = "POST /subjects/s/versions";

#[tokio::test]
async fn a_program_may_use_any_name_of_a_service() {
    let local = World::new().await;
    let exposed = World::listening_at("0.0.0.0:9080").await;
    for host in ["schema-registry:8081", "ottla.events.svc.cluster.local", "my_registry"] {
        for api in [Api::at_own_address(&local), Api::at_console(&exposed)] {
            // Node's fetch sends this header.
            api.with("host", host).with("sec-fetch-mode", "cors").register("s", &record("R", &[])).await;
        }
        assert_eq!(Api::at_console(&local).with("host", host).code_of("GET /subjects").await, 421);
    }
}

#[tokio::test]
async fn a_page_of_another_site_changes_nothing() {
    let world = World::listening_at("0.0.0.0:9080").await;
    for api in [Api::at_own_address(&world), Api::at_console(&world)] {
        let rebound = api.with("host", "other.example:8081");
        let pages = [
            (api.with("origin", "http://other.example"), 40301),
            (api.with("origin", "null"), 40301),
            (api.with("sec-fetch-site", "same-site"), 40301),
            (rebound.with("origin", "http://other.example:8081").with("sec-fetch-site", "same-origin"), 421),
        ];
        for line in every_route("s", 1, "0").iter().filter(|line| !line.starts_with("GET")) {
            for (page, expected) in &pages {
                assert_eq!(page.code(line, &any_body(&record("R", &[]))).await, *expected, "{line}");
            }
        }
        for of_form in [
            "text/plain",
            "text/plain;application/json",
            "application/x-www-form-urlencoded",
            "multipart/form-data",
        ] {
            assert_eq!(api.with("content-type", of_form).code(REGISTER, &record("R", &[])).await, 415);
        }
        assert_eq!(rebound.with("user-agent", FIREFOX).code_of("GET /subjects").await, 421);
        let answer = api.with("user-agent", FIREFOX).send("GET /subjects", &json!(null)).await;
        assert_eq!(answer.text, "[]");
        assert_eq!(answer.headers["x-content-type-options"], "nosniff");
        assert!(!answer.headers.contains_key("access-control-allow-origin"));
    }
}

#[tokio::test]
async fn a_read_only_console_changes_no_schema_and_the_own_address_does() {
    let world = World::with(&[], true).await;
    let known = record("R", &[]);
    Api::at_own_address(&world).register("s", &known).await;
    let console = Api::at_console(&world);
    for line in every_route("s", 1, "0").iter().filter(|line| line.starts_with(['P', 'D'])) {
        let expected = if line.starts_with("POST") { 200 } else { 40301 };
        assert_eq!(console.code(line, &any_body(&known)).await, expected, "{line}");
    }
    let refusal = console.send(REGISTER, &record("R", &["a"])).await;
    assert!(refusal.status == 403 && refusal.text.contains("--http-read-only"), "{}", refusal.text);
    assert_eq!(console.get("/subjects/s/versions").await, json!([1]));
}
