//! Quotes text for the commands that Ottla suggests.

use std::fmt::Display;

/// `text` as one word of a POSIX shell, in quotes only if it needs them.
#[expect(clippy::expect_used, reason = "the message says why it cannot fail")]
pub fn shell_word(text: impl Display) -> String {
    let text = text.to_string();
    let quoted = shlex::Quoter::new().allow_nul(true).quote(&text);
    quoted.expect("only a forbidden NUL makes quoting fail").into_owned()
}

/// A flag with its quoted value, after a blank, for a suggested command. It is empty if there is no value.
pub fn shell_flag(name: &str, value: Option<&str>) -> String {
    value.map(|value| format!(" --{name} {}", shell_word(value))).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::shell_word;

    #[test]
    fn only_text_that_a_shell_would_change_is_quoted() {
        assert_eq!(shell_word("s3://events/shop-1"), "s3://events/shop-1");
        assert_eq!(shell_word("my backups/$(date)"), "'my backups/$(date)'");
        assert_eq!(shell_word(""), "''");
    }
}
