//! The password: from `PGPASSWORD`, or from a password file of libpq.

use super::error::invalid;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

const MAX_FILE_BYTES: u64 = 1 << 20;

pub(super) enum Password {
    Given(String),
    /// It is read for each new connection, so the password can change while the node runs.
    File(PathBuf),
    None,
}

impl Password {
    pub(super) fn choose(given: Option<String>, file: Option<String>, home: Option<String>) -> Password {
        let in_home = || Some(Path::new(&home?).join(".pgpass")).filter(|path| path.is_file());
        let file = file.map(PathBuf::from).or_else(in_home).map(Password::File);
        given.map(Password::Given).or(file).unwrap_or(Password::None)
    }

    /// `login` has the host, the port, the database and the user.
    pub(super) fn find(&self, login: [&str; 4]) -> io::Result<Option<String>> {
        match self {
            Password::Given(password) => Ok(Some(password.clone())),
            Password::File(path) => match read(path) {
                Ok(text) => Ok(find_in(&text, login)),
                Err(error) => Err(invalid(format!("the password file {}: {error}", path.display()))),
            },
            Password::None => Ok(None),
        }
    }
}

fn read(path: &Path) -> io::Result<String> {
    let mut bytes = Vec::new();
    std::fs::File::open(path)?.take(MAX_FILE_BYTES).read_to_end(&mut bytes)?;
    ottla_text::decode("its content", &bytes).map_err(io::Error::other)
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
