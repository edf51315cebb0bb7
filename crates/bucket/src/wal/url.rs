//! The kinds of WAL, by their URLs.

/// What the URL of a WAL names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WalKind {
    /// `postgres://` or `postgresql://`.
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
        let (kind, rest) = match url.split_once("://") {
            Some(("postgres" | "postgresql", rest)) => (WalKind::Postgres, rest),
            Some(("s3" | "gs" | "az", rest)) => (WalKind::Bucket, rest),
            _ => return Err("it must be postgres://USER@HOST:PORT/DATABASE or s3://BUCKET/PREFIX"),
        };
        let follows_user = rest.rsplit_once('@').is_some_and(|(user, _)| user.contains(':'));
        if follows_user || rest.to_ascii_lowercase().contains("password=") {
            return Err(
                "the URL has a password, which lists of processes and settings would show: put it into \
                        PGPASSWORD, or into a file that PGPASSFILE names",
            );
        }
        Ok(kind)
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
            "postgresql://h/d?sslmode=require&password=secret",
            "postgres://h/d?sslpassword=secret",
            "host=h password=secret",
            "jdbc:postgresql://h/d?password=secret",
        ] {
            assert!(WalKind::of(url).is_err(), "{url}");
        }
        assert_eq!(WalKind::of("postgres://u@a:1,[::1]:2/d?passfile=/run/password"), Ok(WalKind::Postgres));
        assert_eq!(WalKind::of("s3://fast/shop"), Ok(WalKind::Bucket));
    }
}
