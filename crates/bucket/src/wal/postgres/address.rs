//! Reads a URL of libpq: `postgres://USER@HOST:PORT,HOST:PORT/DATABASE?NAME=VALUE`.

use super::error::{invalid, with_causes};
use super::password::Password;
use super::tls::{Tls, TlsSettings};
use crate::wal::WalKind;
use percent_encoding::percent_decode_str;
use std::collections::BTreeMap;
use std::io;
use tokio_postgres::Config;
use tokio_postgres::config::Host;

const DEFAULT_PORT: u16 = 5432;

/// The servers of a database, and how to log in.
pub(super) struct Address {
    /// Without the parameters.
    pub(super) url: String,
    pub(super) servers: Vec<Server>,
    pub(super) password: Password,
    pub(super) tls: Tls,
}

pub(super) struct Server {
    pub(super) host: String,
    pub(super) port: u16,
    /// It has no password.
    pub(super) config: Config,
}

impl std::fmt::Display for Server {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}:{}", self.host, self.port)
    }
}

impl Address {
    pub(super) fn parse(url: &str, variable: &dyn Fn(&str) -> Option<String>) -> io::Result<Address> {
        WalKind::of(url).map_err(invalid)?;
        let (url, query) = url.split_once('?').unwrap_or((url, ""));
        let pairs = query.split('&').filter(|pair| !pair.is_empty());
        let mut parameters: BTreeMap<_, _> =
            pairs.map(|pair| pair.split_once('=').unwrap_or((pair, ""))).collect();
        let mut take = |name: &str, variable_name: &str| {
            let given = parameters
                .remove(name)
                .map(|value| percent_decode_str(value).decode_utf8_lossy().into_owned());
            given.or_else(|| variable(variable_name))
        };
        let tls = Tls::new(&TlsSettings {
            mode: take("sslmode", "PGSSLMODE"),
            roots: take("sslrootcert", "PGSSLROOTCERT"),
            certificate: take("sslcert", "PGSSLCERT"),
            key: take("sslkey", "PGSSLKEY"),
            home: variable("HOME"),
        })?;
        let password =
            Password::choose(variable("PGPASSWORD"), take("passfile", "PGPASSFILE"), variable("HOME"));
        let wanted = take("target_session_attrs", "PGTARGETSESSIONATTRS");
        if !matches!(wanted.as_deref(), None | Some("any" | "read-write" | "primary")) {
            return Err(invalid(
                "only the primary is used: remove target_session_attrs, or set it to read-write",
            ));
        }
        let query =
            Vec::from_iter(parameters.iter().map(|(name, value)| format!("{name}={value}"))).join("&");
        let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
        let (authority, database) = rest.split_once('/').unwrap_or((rest, ""));
        let (user, hosts) = authority.split_at(authority.rfind('@').map_or(0, |at| at + 1));
        let server =
            |host| Server::parse(&format!("postgres://{user}{host}/{database}?{query}"), &tls, variable);
        let servers = hosts.split(',').map(server).collect::<io::Result<_>>()?;
        Ok(Address { url: url.to_owned(), servers, password, tls })
    }
}

impl Server {
    fn parse(url: &str, tls: &Tls, variable: &dyn Fn(&str) -> Option<String>) -> io::Result<Server> {
        let mut config: Config = url.parse().map_err(|error| invalid(with_causes(&error)))?;
        let host = match config.get_hosts() {
            [Host::Tcp(name)] if !name.contains(',') => name.clone(),
            [Host::Unix(folder)] => folder.display().to_string(),
            _ => return Err(invalid("name the servers as in postgres://USER@HOST:PORT,HOST:PORT/DATABASE")),
        };
        let user = config.get_user().map(str::to_owned).or_else(|| variable("PGUSER"));
        let user =
            user.ok_or_else(|| invalid("name the user as in postgres://USER@HOST/DATABASE, or set PGUSER"))?;
        let database = config.get_dbname().map(str::to_owned).or_else(|| variable("PGDATABASE"));
        config.dbname(database.as_ref().unwrap_or(&user)).user(&user).ssl_mode(tls.mode);
        if config.get_application_name().is_none() {
            config.application_name("ottla");
        }
        Ok(Server { host, port: config.get_ports().first().copied().unwrap_or(DEFAULT_PORT), config })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn servers(url: &str) -> Result<Vec<String>, String> {
        let variable = |name: &str| (name == "PGUSER").then(|| "me".to_owned());
        let address = Address::parse(url, &variable).map_err(|error| error.to_string())?;
        let text = |server: &Server| {
            format!("{} {server} {}", server.config.get_user().unwrap(), server.config.get_dbname().unwrap())
        };
        Ok(address.servers.iter().map(text).collect())
    }

    #[test]
    fn the_urls_of_libpq_are_read() {
        let pair = "postgresql://a%40b@one,[::1]:6432/shop?target_session_attrs=read-write&connect_timeout=3";
        assert_eq!(servers(pair).unwrap(), ["a@b one:5432 shop", "a@b ::1:6432 shop"]);
        assert_eq!(servers("postgres://db").unwrap(), ["me db:5432 me"]);
        assert_eq!(
            servers("postgres:///shop?host=/run/postgresql").unwrap(),
            ["me /run/postgresql:5432 shop"]
        );
    }

    #[test]
    fn a_wrong_part_is_named() {
        for (url, text) in [
            ("postgres://db:port/shop", "port"),
            ("postgres:///shop", "name the servers"),
            ("postgres://db/shop?currentSchema=a", "currentSchema"),
            ("postgres://db/shop?sslmode=on", "sslmode"),
            ("postgres://db/shop?sslmode=verify-ca", "sslrootcert"),
            ("postgres://db/shop?sslmode=require&sslrootcert=/nowhere.pem", "/nowhere.pem"),
            ("postgres://db/shop?target_session_attrs=standby", "only the primary"),
        ] {
            let error = servers(url).unwrap_err();
            assert!(error.contains(text), "{url}: {error}");
        }
    }
}
