//! One login module in JAAS text: a class, a control flag, options, and a semicolon.

use super::tokens::{Dialect, Token, Tokens};
use crate::secret::Secret;
use std::collections::BTreeMap;
use thiserror::Error;

/// Why JAAS text is refused. Any word of the text may be part of a password, so only the name of a class is shown.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum JaasError {
    /// The class is not one of Kafka's for PLAIN and SCRAM.
    #[error(
        "the login module {} is not supported; use PlainLoginModule or ScramLoginModule from org.apache.kafka",
        .0.escape_debug()
    )]
    Module(String),
    /// A login module does not begin with a class and a control flag.
    #[error("a login module must begin with its class and a control flag such as 'required'")]
    NoModule,
    /// An option has no value that can be read. The number of the option counts from 1.
    #[error(
        "option {0} of the login module is not name=\"value\"; put double quotes around each value, and \
         around any name with characters other than letters, digits, '.', '_' and '-'"
    )]
    Option(usize),
    /// The text ends within a login module.
    #[error("the login module must end with a semicolon; also check that all quotes and comments are closed")]
    NoSemicolon,
    /// A line continues after its login module.
    #[error("there is text after the login module's semicolon; the setting takes exactly one module")]
    SeveralModules,
    /// A section of a file has another form.
    #[error("a section must have the form NAME {{ MODULE required OPTIONS; }}; with both semicolons")]
    Section,
    /// Two sections of a file have one name.
    #[error("an earlier section has the same name")]
    RepeatedSection,
    /// A value in a file names a system property that is not set, or has only empty ones.
    #[error("a value uses ${{NAME}}, but the system property NAME is not set; set it with -DNAME=VALUE")]
    Property,
}

/// A login module of any class.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub(super) class: String,
    pub(super) options: BTreeMap<String, Secret>,
}

impl Entry {
    /// Reads the entry that begins with the token `class`. Of an option that occurs twice, the last value counts.
    /// `expand` makes the value of its text.
    pub(super) fn read(
        class: &Token,
        tokens: &mut Tokens<'_>,
        expand: impl Fn(&str) -> Result<Secret, JaasError>,
    ) -> Result<Entry, JaasError> {
        let flag = tokens.next();
        let is_flag =
            |word: &str| ["REQUIRED", "REQUISITE", "SUFFICIENT", "OPTIONAL"].contains(&&*word.to_uppercase());
        let class = tokens.text(class).filter(|class| !class.is_empty());
        let class = class.filter(|_| tokens.text(&flag).is_some_and(is_flag)).ok_or(JaasError::NoModule)?;
        let mut entry = Entry { class: class.to_owned(), options: BTreeMap::new() };
        let mut number = 0;
        loop {
            number += 1;
            let name = tokens.next();
            if name.is(';') {
                return Ok(entry);
            }
            if matches!(name, Token::End) || (name.is('}') && tokens.dialect == Dialect::File) {
                return Err(JaasError::NoSemicolon);
            }
            let name = tokens.text(&name);
            // Kafka's reader of lines ignores an option whose name is a number or a sign.
            if (name.is_none() && tokens.dialect != Dialect::Line) || !tokens.next().is('=') {
                return Err(JaasError::Option(number));
            }
            let value = tokens.next_value();
            let value = expand(tokens.text(&value).ok_or(JaasError::Option(number))?)?;
            entry.options.extend(name.map(|name| (name.to_owned(), value)));
        }
    }
}
