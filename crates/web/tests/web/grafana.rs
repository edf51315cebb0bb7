//! The dashboard and the alert rules in integrations/grafana use only metrics and labels that the broker has.

use crate::web::actions::{review, share_group};
use crate::web::world::{World, open_transaction};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Words of PromQL, and the names that Prometheus adds.
const BUILT_IN: &str = "absent and by changes histogram_quantile increase instance job max max_over_time min min_over_time \
    namespace offset on predict_linear rate service sum time unless up without";

/// Metrics with their labels.
type Families<'a> = BTreeMap<&'a str, BTreeSet<&'a str>>;

fn read(name: &str) -> String {
    std::fs::read_to_string(format!("{}/../../integrations/grafana/{name}", env!("CARGO_MANIFEST_DIR")))
        .unwrap()
}

/// The identifiers outside of quotes.
fn names(text: &str) -> impl Iterator<Item = &str> {
    let words = text
        .split('"')
        .step_by(2)
        .flat_map(|part| part.split(|c: char| !c.is_alphanumeric() && !"_$".contains(c)));
    words.filter(|word| word.starts_with(char::is_alphabetic))
}

fn families(scrape: &str) -> Families<'_> {
    let mut families = Families::new();
    for line in scrape.lines() {
        if let Some((name, "gauge" | "counter")) =
            line.strip_prefix("# TYPE ").and_then(|rest| rest.split_once(' '))
        {
            families.entry(name).or_default();
        } else if !line.starts_with('#') {
            let mut names = names(line);
            families.entry(names.next().unwrap()).or_default().extend(names);
        }
    }
    families
}

/// The names in a query, and in the `{{ }}` of its text, that are neither a metric nor a label of one of its metrics.
fn unknown<'a>(families: &Families<'_>, query: &'a str, text: &'a str) -> Vec<&'a str> {
    let labels = names(query).filter_map(|name| families.get(name)).flatten();
    let known: BTreeSet<_> = labels.chain(families.keys()).copied().chain(BUILT_IN.split(' ')).collect();
    let in_text = text.split("{{").skip(1).flat_map(|rest| names(rest).take(1));
    names(query).chain(in_text).filter(|name| !known.contains(name)).collect()
}

#[tokio::test]
async fn every_metric_and_label_of_the_dashboard_and_the_alerts_exists() {
    let world = World::with(&[("ottla.outbox.shop.delete", "true")], false).await;
    let _producer = open_transaction(&world).await;
    world.commit("g", 0, 0).await;
    share_group(&world, "queue").await;
    // A request that fails.
    review(&world, "create-topic", &[("name", "letters")]).await;
    let scrape = world.get("/metrics").await.text;
    let families = families(&scrape);
    let wrong =
        unknown(&families, "sum by (topic) (ottla_requests_total + ottla_request)", "{{api}} {{group}}");
    assert_eq!(wrong, ["topic", "ottla_request", "group"]);

    let dashboard: Value = serde_json::from_str(&read("dashboard.json")).unwrap();
    let targets =
        dashboard["panels"].as_array().unwrap().iter().flat_map(|panel| panel["targets"].as_array().unwrap());
    let panels = targets.map(|one| (one["expr"].as_str().unwrap(), one["legendFormat"].as_str().unwrap()));
    let alerts = read("alerts.yml");
    let rules = alerts.split("expr: ").skip(1).map(|rule| rule.split_once('\n').unwrap());
    for queries in [panels.collect::<Vec<_>>(), rules.collect()] {
        assert!(queries.len() >= 10);
        for (query, text) in queries {
            assert_eq!(unknown(&families, query, text), [""; 0], "{query}");
        }
    }
}

/// `OttlaRestarting` counts the changes of this value. A node has a new `App` for each role.
#[tokio::test]
async fn the_start_time_is_the_same_in_every_scrape_of_a_process() {
    let mut lines = BTreeSet::new();
    for _ in 0..2 {
        let scrape = World::with(&[], false).await.get("/metrics").await.text;
        let line = scrape.lines().find(|line| line.starts_with("process_start_time_seconds "));
        lines.insert(line.unwrap().to_owned());
    }
    assert_eq!(lines.len(), 1, "{lines:?}");
}
