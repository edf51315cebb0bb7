//! JAAS lines and files.

use ottla_auth::jaas::{JaasConfig, JaasError, JaasFile, LoginModule};
use ottla_test_support::verdicts::check_rows;
use std::collections::BTreeMap;

fn with_classes(text: &str) -> String {
    text.replace("%P", LoginModule::Plain.class()).replace("%S", LoginModule::Scram.class())
}

fn columns(config: &JaasConfig) -> Vec<String> {
    let options = config.options().flat_map(|(name, value)| [name, str::from_utf8(value.bytes()).unwrap()]);
    [format!("{:?}", config.module)].into_iter().chain(options.map(str::to_owned)).collect()
}

/// Of the lines that Kafka refuses, Ottla takes some; the tests of the module have those.
#[test]
fn s_123_a_line_that_kafka_takes_has_the_same_options() {
    check_rows("jaas_lines.tsv", |row| {
        let own = match JaasConfig::parse(&with_classes(&row[0])) {
            Ok(config) => columns(&config),
            Err(JaasError::Module(_)) => vec!["other".to_owned()],
            Err(error) => vec![error.to_string()],
        };
        (row[1] != "refused" && own != row[1..]).then(|| format!("{own:?}"))
    });
}

#[test]
fn s_123_a_file_is_read_as_kafka_reads_it() {
    let properties = [("set", "from-property"), ("empty", "")];
    let properties = BTreeMap::from(properties.map(|(name, value)| (name.to_owned(), value.to_owned())));
    check_rows("jaas_files.tsv", |row| {
        let file = JaasFile::parse(&with_classes(&row[0]), &properties);
        let own = match file.as_ref().map(|file| Some(file.server("OUT")?.module(LoginModule::Plain))) {
            Ok(Some(Some(config))) => columns(&config),
            Ok(Some(None)) => vec!["Plain".to_owned()],
            Ok(None) => vec!["none".to_owned()],
            Err(_) => vec!["refused".to_owned()],
        };
        (own != row[1..]).then(|| format!("{own:?} {:?}", file.err()))
    });
}
