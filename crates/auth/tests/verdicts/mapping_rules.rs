//! `ssl.principal.mapping.rules`.

use ottla_auth::mapping_rules::MappingRules;
use ottla_test_support::verdicts::check_rows;

#[test]
fn s_53_rules_map_names_as_kafka_maps_them() {
    let mut compared = 0;
    let mut unsupported = 0;
    check_rows("mapping_rules.tsv", |row| {
        let [rules, name, kind, result] = row else { panic!("{row:?}") };
        let (own_kind, own_result) = match MappingRules::parse(rules).map(|rules| rules.apply(name)) {
            Ok(Ok(Some(name))) => ("name", name),
            Ok(Ok(None)) => ("none", String::new()),
            Ok(Err(_)) => ("applyerror", String::new()),
            Err(error) if kind != "ruleerror" && error.to_string().ends_with("is not supported") => {
                unsupported += 1;
                return None;
            }
            Err(_) => ("ruleerror", String::new()),
        };
        compared += 1;
        // Where Kafka fails at each name, Ottla refuses the rule at startup, or takes a `$` literally.
        let is_refused_early = kind == "applyerror" && (own_kind == "ruleerror" || own_result.contains('$'));
        (!is_refused_early && (own_kind != kind || own_result != *result))
            .then(|| format!("{own_kind} {own_result:?}"))
    });
    assert!(unsupported * 5 < compared, "{unsupported} are not supported, {compared} are compared");
}
