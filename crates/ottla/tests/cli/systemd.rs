//! What `ottla serve` tells systemd. e2e/bucket/systemd.py has the nodes of a cluster that works.

use crate::broker_process::BrokerProcess;
use std::ffi::OsStr;
use std::io::ErrorKind;
use std::net::TcpListener;
use std::os::unix::net::UnixDatagram;
use std::process::{Command, Stdio};
use std::time::Duration;

/// `ottla serve`, and the socket that it notifies.
struct Service {
    process: BrokerProcess,
    socket: UnixDatagram,
}

impl Service {
    fn start(socket: UnixDatagram, name: impl AsRef<OsStr>, flags: &[&str]) -> Service {
        socket.set_read_timeout(Some(Duration::from_secs(120))).unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
        command.args(["serve", "--listen", "127.0.0.1:0", "--http", "off"]).args(flags);
        command.env_clear().env("NOTIFY_SOCKET", name);
        command.env("AWS_ACCESS_KEY_ID", "ottla").env("AWS_SECRET_ACCESS_KEY", "ottla-secret");
        Service { process: BrokerProcess::spawn(command.stderr(Stdio::null())), socket }
    }

    fn receive(&self) -> std::io::Result<String> {
        let mut message = [0; 4096];
        let length = self.socket.recv(&mut message)?;
        Ok(String::from_utf8(message[..length].to_vec()).unwrap())
    }

    /// The next message that does more than extend the timeout.
    fn next_state(&self) -> std::io::Result<String> {
        loop {
            let message = self.receive()?;
            if !is_extension(&message) {
                return Ok(message);
            }
        }
    }

    fn terminate(&mut self) {
        self.process.terminate();
        self.socket.set_nonblocking(true).unwrap();
    }
}

fn is_extension(message: &str) -> bool {
    message == "EXTEND_TIMEOUT_USEC=60000000\nSTATUS=opening the log"
}

#[test]
fn a_node_whose_bucket_does_not_answer_asks_for_time_and_is_not_ready() {
    let folder = tempfile::tempdir().unwrap();
    let name = folder.path().join("notify");
    let silent_store = TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = format!("http://{}", silent_store.local_addr().unwrap());
    let flags = ["--bucket", "s3://events/shop", "--bucket-endpoint", &endpoint];
    let mut service = Service::start(UnixDatagram::bind(&name).unwrap(), &name, &flags);
    for _ in 0..2 {
        let message = service.receive().unwrap();
        assert!(is_extension(&message), "{message}");
    }
    service.terminate();
    assert_eq!(service.next_state().unwrap_err().kind(), ErrorKind::WouldBlock);
}

/// Without a handler, the signal would kill the broker here, and would be lost in a container.
#[test]
fn a_single_broker_handles_sigterm_while_it_starts() {
    let folder = tempfile::tempdir().unwrap();
    let name = folder.path().join("notify");
    let data = folder.path().join("data");
    let silent_store = TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = format!("http://{}", silent_store.local_addr().unwrap());
    let archive = ["--archive", "--bucket", "s3://events/shop", "--bucket-endpoint", &endpoint];
    let flags = [&["--data", data.to_str().unwrap()], &archive[..]].concat();
    let mut service = Service::start(UnixDatagram::bind(&name).unwrap(), &name, &flags);
    assert!(is_extension(&service.receive().unwrap()));
    assert_eq!(service.process.terminate().code(), Some(0));
}

#[test]
fn the_name_of_a_folder_stays_within_the_status_line() {
    let folder = tempfile::tempdir().unwrap();
    let name = folder.path().join("notify");
    let data = folder.path().join("data\nMAINPID=1");
    let service =
        Service::start(UnixDatagram::bind(&name).unwrap(), &name, &["--data", data.to_str().unwrap()]);
    let message = service.next_state().unwrap();
    assert!(message.starts_with("READY=1\nSTATUS=") && message.contains("MAINPID"), "{message}");
    assert_eq!(message.lines().count(), 2, "{message}");
}

#[cfg(target_os = "linux")]
#[test]
fn an_abstract_socket_is_notified() {
    use std::os::linux::net::SocketAddrExt;
    let name = format!("ottla-test/{}", std::process::id());
    let address = std::os::unix::net::SocketAddr::from_abstract_name(&name).unwrap();
    let socket = UnixDatagram::bind_addr(&address).unwrap();
    let mut service = Service::start(socket, format!("@{name}"), &["--memory"]);
    assert!(service.next_state().unwrap().starts_with("READY=1\n"));
    service.terminate();
    assert!(service.receive().unwrap().starts_with("STOPPING=1\n"));
}
