//! The password: from `PGPASSWORD`, or from a password file of libpq.

use crate::error::invalid;
use crate::parameters::{Settings, read_text};
use std::io;
use std::path::PathBuf;

pub(crate) enum Password {
    Given(String),
    /// It is read for each new connection, so the password can change while the node runs.
    File(PathBuf),
    None,
}

impl Password {
    pub(crate) fn choose(settings: &Settings) -> Password {
        let in_home = || Some(settings.home.as_ref()?.join(".pgpass")).filter(|path| path.is_file());
        let file = settings.get("passfile").map(PathBuf::from).or_else(in_home).map(Password::File);
        let given = settings.get("password").map(|password| Password::Given(password.to_owned()));
        given.or(file).unwrap_or(Password::None)
    }

    /// `login` has the host, the port, the database and the user.
    pub(crate) fn find(&self, login: [&str; 4]) -> io::Result<Option<String>> {
        match self {
            Password::Given(password) => Ok(Some(password.clone())),
            Password::File(path) => match read_text(path) {
                Ok(text) => Ok(find_in(&text, login)),
                Err(error) => Err(invalid(format!("the password file {}: {error}", path.display()))),
            },
            Password::None => Ok(None),
        }
    }
}

/// The first line `HOST:PORT:DATABASE:USER:PASSWORD` that matches counts. `*` matches every value.
fn find_in(text: &str, login: [&str; 4]) -> Option<String> {
    let matches =
        |fields: &Vec<String>| fields.iter().zip(login).all(|(field, value)| field == "*" || field == value);
    let lines = text.split(['\r', '\n']).filter(|line| !line.starts_with('#'));
    lines.map(fields).filter(matches).find_map(|fields| fields.into_iter().nth(login.len()))
}

/// Splits at colons. A backslash escapes the next character.
fn fields(line: &str) -> Vec<String> {
    let mut fields = Vec::new();
    let mut field = String::new();
    let mut characters = line.chars();
    while let Some(character) = characters.next() {
        match character {
            ':' => fields.push(std::mem::take(&mut field)),
            '\\' => field.push(characters.next().unwrap_or('\\')),
            other => field.push(other),
        }
    }
    fields.push(field);
    fields
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_line_that_matches_has_the_password() {
        let text =
            "#*:*:*:*:no\r\ndb\r\ndb:6432:*:*:pooled\r\n\\:\\:1:*:shop:ottla:a\\:b\\\\ c\r\n*:*:*:ottla:any";
        assert_eq!(find_in(text, ["::1", "5432", "shop", "ottla"]).unwrap(), "a:b\\ c");
        assert_eq!(find_in(text, ["db", "6432", "shop", "ottla"]).unwrap(), "pooled");
        assert_eq!(find_in(text, ["db", "5432", "shop", "ottla"]).unwrap(), "any");
        assert_eq!(find_in(text, ["db", "5432", "shop", "other"]), None);
    }
}
