//! Names of subjects and versions on the command line: `SUBJECT[:VERSION]`.

use std::fmt;
use std::str::FromStr;

/// A subject, or one of its versions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct VersionName {
    pub(crate) subject: String,
    /// None if the name is only a subject.
    pub(crate) version: Option<Version>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Version {
    Latest,
    Number(i32),
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Version::Latest => f.write_str("latest"),
            Version::Number(number) => number.fmt(f),
        }
    }
}

impl FromStr for VersionName {
    type Err = String;

    /// A subject may contain colons. One that ends like a version, such as `a:1`, is written as `a:1:latest`.
    fn from_str(text: &str) -> Result<VersionName, String> {
        let name = &text[context_of(text).len()..];
        let suffix = name.rsplit_once(':').map(|(_, suffix)| suffix);
        let version = match suffix {
            Some("latest" | "-1") => Version::Latest,
            Some(digits) if digits.bytes().all(|byte| byte.is_ascii_digit()) => {
                let number = digits.parse().ok().filter(|number| *number > 0);
                Version::Number(number.ok_or("a version must be a positive number or latest")?)
            }
            _ => return Ok(VersionName { subject: subject(text)?, version: None }),
        };
        let (before, _) = text.rsplit_once(':').unwrap_or_default();
        Ok(VersionName { subject: subject(before)?, version: Some(version) })
    }
}

/// Refuses the names that the path of a URL would lose, so that a request cannot reach another subject or all of them.
pub(crate) fn subject(text: &str) -> Result<String, String> {
    if matches!(text, "" | "." | "..") || text.contains(char::is_control) {
        return Err("expected a subject name, such as orders-value".to_owned());
    }
    Ok(text.to_owned())
}

/// The `:.context:` in front of a subject; empty if it has none.
pub(super) fn context_of(subject: &str) -> &str {
    let length = subject.strip_prefix(":.").and_then(|rest| rest.find(':'));
    length.map_or("", |length| &subject[..length + ":.:".len()])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_number_or_latest_after_the_last_colon_is_a_version() {
        for (text, subject, version) in [
            ("a-value", "a-value", None),
            ("a:2", "a", Some(Version::Number(2))),
            ("urn:a", "urn:a", None),
            ("a:1:latest", "a:1", Some(Version::Latest)),
            (":.test:7", ":.test:7", None),
            (":.test:a:7", ":.test:a", Some(Version::Number(7))),
        ] {
            assert_eq!(text.parse(), Ok(VersionName { subject: subject.to_owned(), version }));
        }
        for wrong in ["", "..", ".:1", ":1", "a:", "a:0", "a:99999999999", "a\tb"] {
            assert!(wrong.parse::<VersionName>().is_err(), "{wrong:?}");
        }
    }
}
