//! Every parameter of libpq, from the connection string, a service file and the `PG…` variables, in this order. Each is
//! honoured or refused by name, so that no setting that protects a connection is ignored.

use self::Values::{Any, Only, Unsupported};
use crate::connection_string::Parameters;
use crate::error::invalid;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::time::Duration;

const MAX_FILE_BYTES: u64 = 1 << 20;

/// Gives the value of an environment variable.
pub type Variables<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Which values of a parameter can be honoured.
#[derive(Clone, Copy)]
enum Values {
    Any,
    Only(&'static [&'static str]),
    /// With what to do instead.
    Unsupported(&'static str),
}

const NO_REVOCATION: Values = Unsupported("certificates are not checked for revocation");
const TLS_VERSIONS: Values = Only(&["TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3"]);

/// The keyword, its variable, and its values.
const KEYWORDS: [(&str, &str, Values); 43] = [
    ("host", "PGHOST", Any),
    ("hostaddr", "PGHOSTADDR", Any),
    ("port", "PGPORT", Any),
    ("dbname", "PGDATABASE", Any),
    ("user", "PGUSER", Any),
    ("password", "PGPASSWORD", Any),
    ("passfile", "PGPASSFILE", Any),
    ("service", "PGSERVICE", Any),
    ("options", "PGOPTIONS", Any),
    ("application_name", "PGAPPNAME", Any),
    ("fallback_application_name", "", Any),
    ("connect_timeout", "PGCONNECT_TIMEOUT", Any),
    ("keepalives", "", Any),
    ("keepalives_idle", "", Any),
    ("keepalives_interval", "", Any),
    ("keepalives_count", "", Any),
    ("keepalives_retries", "", Any),
    ("tcp_user_timeout", "", Any),
    ("target_session_attrs", "PGTARGETSESSIONATTRS", Only(&["any", "read-write", "primary"])),
    // Only the primary is used, so the order of the servers does not matter.
    ("load_balance_hosts", "PGLOADBALANCEHOSTS", Only(&["disable", "random"])),
    // Every connection asks for UTF-8.
    ("client_encoding", "PGCLIENTENCODING", Any),
    ("replication", "", Only(&["false", "off", "no", "0"])),
    ("min_protocol_version", "PGMINPROTOCOLVERSION", Only(&["3.0"])),
    ("max_protocol_version", "PGMAXPROTOCOLVERSION", Only(&["3.0", "3.2", "latest"])),
    ("channel_binding", "PGCHANNELBINDING", Only(&["disable", "prefer", "require"])),
    ("require_auth", "PGREQUIREAUTH", Unsupported("channel_binding=require allows only SCRAM over TLS")),
    ("requirepeer", "PGREQUIREPEER", Unsupported("the owner of a socket is not checked")),
    ("sslmode", "PGSSLMODE", Only(&["disable", "allow", "prefer", "require", "verify-ca", "verify-full"])),
    ("requiressl", "PGREQUIRESSL", Only(&["0", "1"])),
    ("sslnegotiation", "PGSSLNEGOTIATION", Only(&["postgres", "direct"])),
    ("sslrootcert", "PGSSLROOTCERT", Any),
    ("sslcert", "PGSSLCERT", Any),
    ("sslkey", "PGSSLKEY", Any),
    ("sslcertmode", "PGSSLCERTMODE", Only(&["disable", "allow"])),
    ("sslcrl", "PGSSLCRL", NO_REVOCATION),
    ("sslcrldir", "PGSSLCRLDIR", NO_REVOCATION),
    ("sslsni", "PGSSLSNI", Only(&["0", "1"])),
    // Servers have not compressed since PostgreSQL 14.
    ("sslcompression", "PGSSLCOMPRESSION", Only(&["0", "1"])),
    ("ssl_min_protocol_version", "PGSSLMINPROTOCOLVERSION", TLS_VERSIONS),
    ("ssl_max_protocol_version", "PGSSLMAXPROTOCOLVERSION", Only(&["TLSv1.2", "TLSv1.3"])),
    ("gssencmode", "PGGSSENCMODE", Only(&["disable", "prefer"])),
    // These matter only if the server asks for GSSAPI, and then the login fails.
    ("krbsrvname", "PGKRBSRVNAME", Any),
    ("gssdelegation", "PGGSSDELEGATION", Only(&["0", "1"])),
];

/// The parameters in force. An empty value means the default, as in libpq.
pub(crate) struct Settings {
    values: Parameters,
    pub(crate) home: Option<PathBuf>,
}

impl Settings {
    pub(crate) fn resolve(mut values: Parameters, variable: Variables<'_>) -> io::Result<Settings> {
        let home = variable("HOME").map(PathBuf::from);
        if let Some(service) = values.get("service").cloned().or_else(|| variable("PGSERVICE")) {
            for (keyword, value) in read_service(&service, home.as_deref(), variable)? {
                values.entry(keyword).or_insert(value);
            }
        }
        values.iter().try_for_each(|(keyword, value)| check(keyword, keyword, value))?;
        for (keyword, name, _) in KEYWORDS.into_iter().filter(|(_, name, _)| !name.is_empty()) {
            if let Some(value) = variable(name).filter(|_| !values.contains_key(keyword)) {
                check(keyword, name, &value)?;
                values.insert(keyword.to_owned(), value);
            }
        }
        Ok(Settings { values, home })
    }

    pub(crate) fn get(&self, keyword: &str) -> Option<&str> {
        assert!(KEYWORDS.iter().any(|(known, ..)| *known == keyword), "{keyword}");
        self.values.get(keyword).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// The items of a value with commas.
    pub(crate) fn list(&self, keyword: &str) -> Vec<&str> {
        self.get(keyword).map(|value| value.split(',').map(str::trim).collect()).unwrap_or_default()
    }

    pub(crate) fn number(&self, keyword: &str) -> io::Result<Option<i32>> {
        let number =
            |value: &str| value.trim().parse().map_err(|_| invalid(format!("{keyword} must be a number")));
        self.get(keyword).map(number).transpose()
    }

    /// None also for a number that is not positive.
    pub(crate) fn duration(&self, keyword: &str, unit: Duration) -> io::Result<Option<Duration>> {
        Ok(self.number(keyword)?.filter(|count| *count > 0).map(|count| unit * count.unsigned_abs()))
    }
}

/// `name` is what the user has written: the keyword, or its variable.
fn check(keyword: &str, name: &str, value: &str) -> io::Result<()> {
    let name = name.escape_debug();
    match KEYWORDS.iter().find(|(known, ..)| *known == keyword).map(|(.., values)| *values) {
        None => Err(invalid(format!("the parameter {name} is not supported: remove it"))),
        Some(Only(values)) if !value.is_empty() && !values.contains(&value) => {
            Err(invalid(format!("{name} must be one of: {}", values.join(", "))))
        }
        Some(Unsupported(why)) if !value.is_empty() => {
            Err(invalid(format!("{name} is not supported: remove it; {why}")))
        }
        Some(_) => Ok(()),
    }
}

/// The parameters of a section in the user's service file, or else in that of the system.
fn read_service(service: &str, home: Option<&Path>, variable: Variables<'_>) -> io::Result<Parameters> {
    let of_user =
        variable("PGSERVICEFILE").map(PathBuf::from).or(home.map(|home| home.join(".pg_service.conf")));
    let of_system = variable("PGSYSCONFDIR").map(|folder| Path::new(&folder).join("pg_service.conf"));
    let heading = format!("[{service}]");
    for path in of_user.into_iter().chain(of_system).filter(|path| path.exists()) {
        let failed = |why: String| invalid(format!("the service file {}: {why}", path.display()));
        let text = read_text(&path).map_err(|error| failed(error.to_string()))?;
        let mut lines =
            text.split(['\r', '\n']).map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
        if lines.any(|line| line == heading) {
            let pair = |line: &str| match line.split_once('=') {
                Some((keyword, value)) => Ok((keyword.to_owned(), value.to_owned())),
                None => Err(failed(format!("a line in {heading} is not KEYWORD=VALUE"))),
            };
            return lines.take_while(|line| !line.starts_with('[')).map(pair).collect();
        }
    }
    Err(invalid(format!(
        "the service {service:?} is not defined: set PGSERVICEFILE to the file that defines it"
    )))
}

/// Reads a service file or a password file.
pub(crate) fn read_text(path: &Path) -> io::Result<String> {
    let mut bytes = Vec::new();
    std::fs::File::open(path)?.take(MAX_FILE_BYTES).read_to_end(&mut bytes)?;
    ottla_text::decode("its content", &bytes).map_err(io::Error::other)
}
