//! Keeps passwords out of the process list, which every local user can read.
//!
//! A process whose arguments contain secrets executes itself again with masked arguments. It passes the real ones in
//! its environment, which only its own user can read.

use crate::output::terminal::say;
use ottla_core::config::{Kind, broker_key};
use std::env;
use std::ffi::{OsStr, OsString};
use std::io;
use std::os::unix::process::CommandExt;
use std::process::Command;

const MASK: &str = "[hidden]";

/// The real arguments of this process. If they show a secret, it replaces the process, so call it first.
pub(crate) fn hide_and_read() -> Vec<OsString> {
    let shown: Vec<OsString> = env::args_os().collect();
    if shown.iter().any(|word| mask(word).is_some_and(|masked| *word != *masked)) {
        let error = execute_masked(&shown);
        say(format!("other users can see a secret among the arguments, so move it to a file: {error}"));
    }
    let real = |(index, word): (usize, OsString)| {
        mask(&word).and_then(|_| env::var_os(variable(index))).unwrap_or(word)
    };
    shown.into_iter().enumerate().map(real).collect()
}

/// Returns only if it fails.
fn execute_masked(words: &[OsString]) -> io::Error {
    let mut command = match env::current_exe() {
        Ok(program) => Command::new(program),
        Err(error) => return error,
    };
    command.arg0(&words[0]);
    for (index, word) in words.iter().enumerate().skip(1) {
        match mask(word) {
            Some(masked) => command.arg(masked).env(variable(index), word),
            None => command.arg(word),
        };
    }
    command.exec()
}

fn variable(index: usize) -> String {
    format!("OTTLA_HIDDEN_ARGUMENT_{index}")
}

/// The argument without its secret: the value of a broker's key, or the login in a URL. `None` if it has none.
pub(crate) fn mask(word: &OsStr) -> Option<String> {
    let word = word.to_str()?;
    let setting = word.strip_prefix("--set=").unwrap_or(word);
    if let Some((name, value)) = setting.split_once('=')
        && broker_key(name.trim()).is_some_and(|key| key.kind == Kind::Password)
    {
        return Some(format!("{}{MASK}", word.strip_suffix(value)?));
    }
    // Passwords contain unescaped slashes and at signs, and the scheme of a registry is optional.
    let (before, address) = word.rsplit_once('@')?;
    let flag = before.split_once('=').filter(|(flag, _)| flag.starts_with("--"));
    let url = flag.map_or(before, |(_, url)| url);
    let login = url.split_once("://").map_or(url, |(_, login)| login);
    let (_, password) = login.split_once(':')?;
    Some(format!("{}{MASK}@{address}", before.strip_suffix(password)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_masked_and_masking_again_changes_nothing() {
        for (word, masked) in [
            ("ssl.key.password=a=b", "ssl.key.password=[hidden]"),
            ("--set=ottla.outbox.shop.password=", "--set=ottla.outbox.shop.password=[hidden]"),
            ("listener.name.x.plain.sasl.jaas.config=M;", "listener.name.x.plain.sasl.jaas.config=[hidden]"),
            ("https://me:a/@b=@host", "https://me:[hidden]@host"),
            ("--registry=me:secret@host:8081", "--registry=me:[hidden]@host:8081"),
        ] {
            assert_eq!(mask(word.as_ref()).as_deref(), Some(masked));
            assert_eq!(mask(masked.as_ref()).as_deref(), Some(masked));
        }
        for word in ["num.partitions=3", "--password-file=x", "postgres://me@host:5432/db", "@5"] {
            assert_eq!(mask(word.as_ref()), None);
        }
    }
}
