//! Splits a connection string of libpq into its parameters. It is either a URL, or `KEYWORD=VALUE` pairs.
//!
//! No error quotes the string, because a string that cannot be read may have a password anywhere.

use percent_encoding::percent_decode_str;
use std::collections::BTreeMap;

/// The values by libpq's keywords. Several hosts or ports are one value with commas.
pub type Parameters = BTreeMap<String, String>;

/// The error for a string with a password.
pub const HAS_PASSWORD: &str = "the connection string contains a password, which would be visible in \
    process lists and settings: put it in PGPASSWORD, or in the file named by PGPASSFILE";
const SECRETS: [&str; 5] =
    ["password", "sslpassword", "oauth_client_secret", "scram_client_key", "scram_server_key"];

/// Fails if the string has a password.
pub fn parse(text: &str) -> Result<Parameters, &'static str> {
    let parameters = match url_body(text) {
        Some(body) => parse_url(body)?,
        None => parse_keywords(text)?,
    };
    if parameters.keys().any(|keyword| SECRETS.contains(&keyword.to_ascii_lowercase().as_str())) {
        return Err(HAS_PASSWORD);
    }
    Ok(parameters)
}

/// What follows the scheme, if the string is a URL of PostgreSQL.
pub fn url_body(text: &str) -> Option<&str> {
    text.strip_prefix("postgres://").or_else(|| text.strip_prefix("postgresql://"))
}

fn parse_url(body: &str) -> Result<Parameters, &'static str> {
    // A password that is not escaped may contain `/` or `?`. Only the value of a parameter may have an `@` of its own.
    let before_values = body.split('=').next().unwrap_or(body);
    if before_values.rsplit_once('@').is_some_and(|(login, _)| login.contains(':')) {
        return Err(HAS_PASSWORD);
    }
    let (address, query) = body.split_once('?').unwrap_or((body, ""));
    let (authority, database) = address.split_once('/').unwrap_or((address, ""));
    let (user, servers) = authority.rsplit_once('@').unwrap_or(("", authority));
    let (hosts, ports): (Vec<&str>, Vec<&str>) = servers.split(',').map(split_port).unzip();
    if user.contains(':')
        || (body.contains('@') && user.is_empty() && !ports.iter().all(|port| is_number(port)))
    {
        return Err(HAS_PASSWORD);
    }
    let mut parameters = Parameters::new();
    for (keyword, value) in
        [("user", user), ("host", &hosts.join(",")), ("port", &ports.join(",")), ("dbname", database)]
    {
        if !value.is_empty() {
            parameters.insert(keyword.to_owned(), unescape(value)?);
        }
    }
    for pair in query.split('&').filter(|pair| !pair.is_empty()) {
        let (keyword, value) = match pair.split_once('=') {
            // JDBC's spelling, which libpq also takes.
            Some(("ssl", "true")) => ("sslmode", "require"),
            other => other.ok_or("a URL parameter has no `=`: write NAME=VALUE")?,
        };
        parameters.insert(unescape(keyword)?, unescape(value)?);
    }
    Ok(parameters)
}

fn is_number(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}

fn split_port(server: &str) -> (&str, &str) {
    match server.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        Some((address, rest)) => (address, rest.strip_prefix(':').unwrap_or(rest)),
        None => server.split_once(':').unwrap_or((server, "")),
    }
}

fn unescape(text: &str) -> Result<String, &'static str> {
    const WRONG: &str = "the URL has a `%` that does not begin an escape: write it as `%25`";
    let bytes = Vec::from_iter(percent_decode_str(text));
    // The decoder keeps a malformed escape, and shortens the text by two bytes for each other one.
    if bytes.len() + 2 * text.matches('%').count() != text.len() || bytes.contains(&0) {
        return Err(WRONG);
    }
    String::from_utf8(bytes).map_err(|_| "an escape in the URL is not UTF-8")
}

fn parse_keywords(text: &str) -> Result<Parameters, &'static str> {
    let mut parameters = Parameters::new();
    let mut rest = text.trim_start();
    while !rest.is_empty() {
        let pair = rest.split_once('=').filter(|(keyword, _)| is_keyword(keyword.trim_end()));
        let (keyword, after) =
            pair.ok_or("expected KEYWORD=VALUE; put single quotes around a value that contains spaces")?;
        let (value, after) = take_value(after.trim_start())?;
        parameters.insert(keyword.trim_end().to_owned(), value);
        rest = after.trim_start();
    }
    Ok(parameters)
}

/// Whether the text has the form of a keyword.
pub fn is_keyword(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

/// Returns the value at the start of a text, and what follows it. A backslash escapes the next character.
fn take_value(text: &str) -> Result<(String, &str), &'static str> {
    let is_quoted = text.starts_with('\'');
    let mut characters = text[usize::from(is_quoted)..].chars();
    let mut value = String::new();
    loop {
        match characters.next() {
            Some('\\') => value.extend(characters.next()),
            Some('\'') if is_quoted => break,
            None if is_quoted => return Err("a value is missing its closing quote"),
            Some(character) if is_quoted || !character.is_whitespace() => value.push(character),
            Some(_) | None => break,
        }
    }
    Ok((value, characters.as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_forms_give_the_same_parameters() {
        for (url, keywords) in [
            ("postgres://a%40b@one,[::1]:6432/shop", "user=a@b host=one,::1 port=,6432 dbname=shop"),
            (
                "postgresql://h:1/d?user=me@corp.example&port=2",
                " host = h dbname='d' port=2 user=me@corp.example",
            ),
            (
                "postgres://%2Frun%2Fpg?options=-c%20a='b'&ssl=true",
                r"host=/run/pg options='-c a=\'b\'' sslmode=require",
            ),
        ] {
            assert_eq!(parse(url).unwrap(), parse(keywords).unwrap());
        }
        for wrong in ["postgres://h/%zz", "postgres://h/%00", "postgres://h?sslmode", "host='h", "host=h db"]
        {
            assert!(parse(wrong).is_err(), "{wrong}");
        }
    }
}
