//! Arguments that several commands take: topics and partitions, positions and times, and `NAME=VALUE`.

pub(crate) mod bounded;
pub(crate) mod deleted_topics;
pub(crate) mod lookup;
pub(crate) mod password;
pub(crate) mod position;
pub(crate) mod secrets;

/// Parses `NAME=VALUE`.
pub(crate) fn name_and_value(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((name, value)) if !name.is_empty() => Ok((name.to_owned(), value.to_owned())),
        _ => Err("expected NAME=VALUE".to_owned()),
    }
}

/// The same for a configuration key, whose value may have a unit.
pub(crate) fn config_entry(text: &str) -> Result<(String, String), String> {
    let (name, value) = name_and_value(text)?;
    let value = ottla_admin::units::without_unit(&name, &value);
    Ok((name, value))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_values_are_split_at_the_first_equals_sign() {
        assert_eq!(name_and_value("a=b=c"), Ok(("a".to_owned(), "b=c".to_owned())));
        assert_eq!(name_and_value("a="), Ok(("a".to_owned(), String::new())));
        assert!(name_and_value("=b").is_err());
        assert!(name_and_value("a").is_err());
    }
}
pub(crate) mod wal;
