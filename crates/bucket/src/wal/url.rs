//! The kinds of WAL, by their URLs.

use ottla_postgres::connection_string::{self, HAS_PASSWORD, is_keyword, url_body};

/// What the URL of a WAL names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WalKind {
    /// `postgres://`, `postgresql://`, or libpq's `KEYWORD=VALUE` pairs.
    Postgres,
    /// A second bucket.
    Bucket,
}

impl WalKind {
    /// A URL that passes has no password, so it may be shown.
    ///
    /// # Errors
    /// What to write instead. The text never quotes the URL.
    pub fn of(url: &str) -> Result<WalKind, &'static str> {
        let has_keywords = url.split_once('=').is_some_and(|(first, _)| is_keyword(first.trim()));
        if url_body(url).is_some() || has_keywords {
            return connection_string::parse(url).map(|_| WalKind::Postgres);
        }
        match url.split_once("://") {
            Some(("s3" | "gs" | "az", rest))
                if rest.rsplit_once('@').is_some_and(|(login, _)| login.contains(':')) =>
            {
                Err(HAS_PASSWORD)
            }
            Some(("s3" | "gs" | "az", _)) => Ok(WalKind::Bucket),
            _ => Err(
                "it must be postgres://USER@HOST:PORT/DATABASE, 'host=HOST user=USER …' or s3://BUCKET/PREFIX",
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_is_refused_wherever_it_stands() {
        for url in [
            "postgres://u:secret@h/d",
            "postgres://u:se/c?r@et@h/d",
            "postgres://u:se=cret@h/d",
            "postgres://u:se/c=ret@h/d",
            "postgresql://h/d?sslmode=require&password=secret",
            "postgres://h/d?sslpassword=secret",
            "host=h password=secret",
            "jdbc:postgresql://h/d?password=secret",
        ] {
            assert!(WalKind::of(url).is_err(), "{url}");
        }
        assert_eq!(WalKind::of("postgres://u@a:1,[::1]:2/d?passfile=/run/password"), Ok(WalKind::Postgres));
        assert_eq!(WalKind::of("postgres://a:1/d?user=me@corp.example"), Ok(WalKind::Postgres));
        assert_eq!(WalKind::of("s3://fast/shop"), Ok(WalKind::Bucket));
    }
}
