//! Apicurio Registry, fetched from Maven: the schema registry with which Ottla's is compared.

use crate::files;
use crate::process::{self, Guard, ReservedPort};
use crate::rest::Endpoint;
use aws_lc_rs::digest::{SHA256, digest};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

/// The release of Apicurio Registry.
pub const VERSION: &str = "3.0.9";
/// The path below which it has Confluent's API.
pub const BASE_PATH: &str = "/apis/ccompat/v7";

const ARCHIVE_SHA256: &str = "2b28181501a20cbf6efcd77f9b7153908fc01f3d3a7c32024c0bd9e1b04c8a43";
const START_LIMIT: Duration = Duration::from_secs(240);

/// A process with its default store, a database in memory. It is stopped when this is dropped.
pub struct Apicurio {
    guard: Guard,
    port: ReservedPort,
}

impl Apicurio {
    /// Starts it on 127.0.0.1 with its log in the folder, and waits until it answers.
    pub fn start(folder: &Path) -> Result<Apicurio, String> {
        let jar = fetch()?;
        let port = ReservedPort::new()?;
        let itself = format!("http://{}", process::local(port.number));
        let properties = [
            ("quarkus.http.host", "127.0.0.1"),
            ("quarkus.http.port", &port.number.to_string()),
            // Logins are off. The defaults of these two name a server of its makers.
            ("quarkus.oidc.tenant-enabled", "false"),
            ("quarkus.oidc.auth-server-url", &itself),
            ("quarkus.oidc.token-path", &itself),
            // Ottla logs no requests either.
            ("quarkus.http.access-log.enabled", "false"),
            ("quarkus.log.category.\"io.apicurio\".level", "WARN"),
        ];
        files::create_folder(folder)?;
        let log = folder.join("server.log");
        let mut command = Command::new("java");
        command.arg("-Xmx512m").args(properties.map(|(name, value)| format!("-D{name}={value}")));
        command.arg("-jar").arg(jar).current_dir(folder);
        command.stdin(Stdio::null()).stdout(files::append(&log)?).stderr(files::append(&log)?);
        let mut apicurio = Apicurio { guard: Guard::start(&mut command)?, port };
        let endpoint = apicurio.endpoint();
        let outcome = apicurio.guard.await_ready(START_LIMIT, || endpoint.get("/subjects").map(drop));
        outcome.map_err(|why| format!("Apicurio {why}; see {}", log.display()))?;
        Ok(apicurio)
    }

    /// The address of its HTTP server.
    pub fn address(&self) -> SocketAddr {
        process::local(self.port.number)
    }

    /// Its version of Confluent's API.
    pub fn endpoint(&self) -> Endpoint {
        Endpoint::new(self.address(), BASE_PATH)
    }
}

/// Fetches and unpacks the archive, once, and returns the jar to run.
pub fn fetch() -> Result<PathBuf, String> {
    let name = format!("apicurio-{VERSION}");
    let home = process::root().join("target").join(&name);
    let jar = home.join(format!("apicurio-registry-app-{VERSION}-runner.jar"));
    let done = home.join("unpacked");
    if files::read(&done).is_ok_and(|checksum| checksum == ARCHIVE_SHA256) {
        return Ok(jar);
    }
    files::fresh_folder(&name)?;
    let artifact = format!("-Dartifact=io.apicurio:apicurio-registry-app:{VERSION}:tar.gz:all");
    process::run(&home, &["mvn", "-q", "-B", "dependency:copy", &artifact, "-DoutputDirectory=."])?;
    let archive = format!("apicurio-registry-app-{VERSION}-all.tar.gz");
    let bytes = std::fs::read(home.join(&archive)).map_err(|e| format!("cannot read {archive}: {e}"))?;
    let checksum: String =
        digest(&SHA256, &bytes).as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
    if checksum != ARCHIVE_SHA256 {
        return Err(format!("{archive} has the SHA-256 {checksum}, and not {ARCHIVE_SHA256}"));
    }
    process::run(&home, &["tar", "-xzf", &archive])?;
    files::write(&done, checksum)?;
    Ok(jar)
}
