//! The servers that a connection string names, and how to log in to them.

use crate::connection_string::{self, url_body};
use crate::error::invalid;
use crate::parameters::{Settings, Variables};
use crate::password::Password;
use crate::server::Server;
use crate::tls::Tls;
use crate::transport::SocketOptions;
use std::io;
use std::time::Duration;
use tokio_postgres::Config;
use tokio_postgres::config::{ChannelBinding, SslMode, SslNegotiation};

const DEFAULT_PORT: u16 = 5432;
const DEFAULT_CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// The servers of a database, and how to log in.
pub struct Address {
    /// For messages: without parameters.
    pub url: String,
    /// In the order of the string.
    pub servers: Vec<Server>,
    password: Password,
    pub(crate) tls: Tls,
    pub(crate) socket: SocketOptions,
    pub(crate) connect_timeout: Duration,
}

impl Address {
    /// Reads the files that the string and the variables name, but opens no connection.
    pub fn parse(text: &str, variable: Variables<'_>) -> io::Result<Address> {
        Address::parse_except(text, &[], variable)
    }

    /// As [`Address::parse`], but skips the parameters that the caller interprets itself.
    pub fn parse_except(text: &str, skipped: &[&str], variable: Variables<'_>) -> io::Result<Address> {
        let mut parameters = connection_string::parse(text).map_err(invalid)?;
        parameters.retain(|keyword, _| !skipped.contains(&keyword.as_str()));
        let settings = Settings::resolve(parameters, variable)?;
        let tls = Tls::new(&settings)?;
        let config = login(&settings, tls.mode)?;
        let servers = servers(&settings, &config)?;
        let url = match url_body(text) {
            Some(_) => text.split('?').next().unwrap_or(text).to_owned(),
            None => url_of(&servers, &config),
        };
        let connect_timeout = settings.duration("connect_timeout", Duration::from_secs(1))?;
        Ok(Address {
            url,
            servers,
            password: Password::choose(&settings),
            tls,
            socket: SocketOptions::new(&settings)?,
            connect_timeout: connect_timeout.unwrap_or(DEFAULT_CONNECT_TIMEOUT),
        })
    }

    pub(crate) fn password_for(&self, server: &Server) -> io::Result<Option<String>> {
        let database = server.config.get_dbname().unwrap_or_default();
        let user = server.config.get_user().unwrap_or_default();
        self.password.find([&server.host, &server.port.to_string(), database, user])
    }
}

impl std::fmt::Debug for Address {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.url)
    }
}

fn login(settings: &Settings, mode: SslMode) -> io::Result<Config> {
    let user = settings.get("user");
    let user =
        user.ok_or_else(|| invalid("specify the user, as in postgres://USER@HOST/DATABASE, or set PGUSER"))?;
    let application = settings.get("application_name").or(settings.get("fallback_application_name"));
    let mut config = Config::new();
    config.user(user).dbname(settings.get("dbname").unwrap_or(user)).ssl_mode(mode);
    config.application_name(application.unwrap_or("ottla"));
    config.channel_binding(match settings.get("channel_binding") {
        Some("disable") => ChannelBinding::Disable,
        Some("require") => ChannelBinding::Require,
        _ => ChannelBinding::Prefer,
    });
    if settings.get("sslnegotiation") == Some("direct") {
        config.ssl_negotiation(SslNegotiation::Direct);
    }
    if let Some(options) = settings.get("options") {
        config.options(options);
    }
    Ok(config)
}

fn servers(settings: &Settings, config: &Config) -> io::Result<Vec<Server>> {
    let hosts = settings.list("host");
    let ips = settings.list("hostaddr");
    let ports = settings.list("port");
    let count = hosts.len().max(ips.len()).max(1);
    if [&hosts, &ips].iter().any(|list| !list.is_empty() && list.len() != count) {
        return Err(invalid("host and hostaddr must have the same number of items"));
    }
    if ports.len() > 1 && ports.len() != count {
        return Err(invalid("specify one port, or one per host"));
    }
    let server = |index: usize| {
        let item = |list: &[&str], index: usize| {
            list.get(index).filter(|item| !item.is_empty()).map(|item| item.to_string())
        };
        let ip = item(&ips, index);
        let host = item(&hosts, index).or_else(|| ip.clone()).ok_or_else(|| {
            invalid("specify the servers, as in postgres://USER@HOST:PORT,HOST:PORT/DATABASE, or set PGHOST")
        })?;
        let ip =
            ip.map(|ip| ip.parse().map_err(|_| invalid("hostaddr must be an IP address"))).transpose()?;
        let port = item(&ports, if ports.len() == 1 { 0 } else { index });
        let port = port.map_or(Some(DEFAULT_PORT), |port| port.parse().ok().filter(|port| *port > 0));
        let port = port.ok_or_else(|| invalid("a port must be a number from 1 to 65535"))?;
        let mut server = Server { host, ip, port, config: config.clone() };
        // As in libpq, because no server offers TLS there.
        if server.is_unix_socket() {
            server.config.ssl_mode(SslMode::Disable);
        }
        Ok(server)
    };
    (0..count).map(server).collect()
}

fn url_of(servers: &[Server], config: &Config) -> String {
    let server = |Server { host, port, .. }: &Server| match host.contains(':') {
        true => format!("[{host}]:{port}"),
        false => format!("{}:{port}", host.replace('/', "%2F")),
    };
    format!(
        "postgres://{}@{}/{}",
        config.get_user().unwrap_or_default().replace('@', "%40"),
        Vec::from_iter(servers.iter().map(server)).join(","),
        config.get_dbname().unwrap_or_default()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str, variables: &[(&str, &str)]) -> Result<Address, String> {
        let variable = |name: &str| {
            let mut all = variables.iter().chain(&[("PGUSER", "me")]);
            all.find(|(known, _)| *known == name).map(|(_, value)| (*value).to_owned())
        };
        Address::parse(text, &variable).map_err(|error| error.to_string())
    }

    fn servers(text: &str, variables: &[(&str, &str)]) -> Vec<String> {
        let text_of = |server: &Server| {
            format!("{} {server} {}", server.config.get_user().unwrap(), server.config.get_dbname().unwrap())
        };
        parse(text, variables).unwrap().servers.iter().map(text_of).collect()
    }

    #[test]
    fn the_urls_of_libpq_are_read() {
        let pair = "postgresql://a%40b@one,[::1]:6432/shop?target_session_attrs=read-write&connect_timeout=3";
        assert_eq!(servers(pair, &[]), ["a@b one:5432 shop", "a@b ::1:6432 shop"]);
        assert_eq!(servers("postgres://db", &[]), ["me db:5432 me"]);
        assert_eq!(servers("postgres:///shop?host=/run/postgresql", &[]), ["me /run/postgresql:5432 shop"]);
        assert_eq!(servers("host=a,b dbname=shop", &[("PGPORT", "7")]), ["me a:7 shop", "me b:7 shop"]);
        assert_eq!(parse("hostaddr=::1 user=a@b", &[]).unwrap().url, "postgres://a%40b@[::1]:5432/a@b");
    }

    #[test]
    fn a_wrong_part_is_named() {
        for (url, text) in [
            ("postgres://db:port/shop", "port"),
            ("postgres:///shop", "specify the servers"),
            ("postgres://db/shop?currentSchema=a", "currentSchema"),
            ("postgres://db/shop?sslmode=on", "sslmode"),
            ("postgres://db/shop?sslmode=verify-ca", "sslrootcert"),
            ("postgres://db/shop?sslmode=require&sslrootcert=/nowhere.pem", "/nowhere.pem"),
            ("postgres://db/shop?target_session_attrs=standby", "target_session_attrs"),
            ("host=a,b port=1,2,3", "one per host"),
            ("host=a service=missing", "PGSERVICEFILE"),
        ] {
            let error = parse(url, &[]).err().unwrap();
            assert!(error.contains(text), "{url}: {error}");
        }
    }

    #[test]
    fn idle_connections_are_probed_before_a_gateway_forgets_them() {
        let idle =
            |text| parse(text, &[]).unwrap().socket.keepalive.map(|keepalive| keepalive.idle.as_secs());
        assert_eq!(
            ["host=a", "host=a keepalives_idle=5", "host=a keepalives=0"].map(idle),
            [Some(30), Some(5), None]
        );
    }
}
