//! Child processes that never outlive the chore: each in its own process group, told to end when xtask ends, with a
//! deadline.

use rustix::process::{Pid, Signal, kill_process_group};
use std::ffi::OsStr;
use std::io::Read;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// The repository's root folder.
pub fn root() -> PathBuf {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    here.ancestors().nth(2).unwrap_or(here).to_path_buf()
}

/// A file that cargo builds, such as `release/ottla`, in the target folder that cargo uses.
pub fn built(path: &str) -> PathBuf {
    std::env::var_os("CARGO_TARGET_DIR").map_or_else(|| root().join("target"), PathBuf::from).join(path)
}

/// A port of 127.0.0.1.
pub fn local(port: u16) -> SocketAddr {
    (Ipv4Addr::LOCALHOST, port).into()
}

/// A TCP port of 127.0.0.1 that was free a moment ago.
pub fn free_port() -> Result<u16, String> {
    let listener = TcpListener::bind(("127.0.0.1", 0)).map_err(|e| format!("no free port: {e}"))?;
    let address = listener.local_addr().map_err(|e| format!("no free port: {e}"))?;
    Ok(address.port())
}

/// A TCP port for a server that is restarted. It lies below the ports that the system gives to connections.
pub(crate) struct ReservedPort {
    pub(crate) number: u16,
    /// The UDP port of the same number, which makes other runs of xtask choose another one.
    _lock: UdpSocket,
}

impl ReservedPort {
    pub(crate) fn new() -> Result<ReservedPort, String> {
        let reserve = |number| {
            let lock = UdpSocket::bind(local(number)).ok()?;
            TcpListener::bind(local(number)).ok().map(|_| ReservedPort { number, _lock: lock })
        };
        (fastrand::u16(10_000..19_000)..20_000).find_map(reserve).ok_or_else(|| "no free port".to_owned())
    }
}

/// Runs a command to its end with its output shown; an error names the command.
pub fn run<S: AsRef<OsStr>>(folder: &Path, words: &[S]) -> Result<(), String> {
    let mut command = command(folder, words)?;
    let shown = format!("{command:?}");
    let status = command.status().map_err(|e| format!("cannot run {shown}: {e}"))?;
    match status.success() {
        true => Ok(()),
        false => Err(format!("{shown} in {} ended with {status}", folder.display())),
    }
}

/// Polls until the condition holds or fails. `what` names the awaited thing in the error.
pub fn wait_until(
    limit: Duration,
    what: &str,
    mut condition: impl FnMut() -> Result<bool, String>,
) -> Result<(), String> {
    let begun = Instant::now();
    while !condition()? {
        if begun.elapsed() > limit {
            return Err(format!("not within {} s: {what}", limit.as_secs()));
        }
        std::thread::sleep(Duration::from_millis(20));
    }
    Ok(())
}

/// Installs a Debian package unless its command of the same name is there.
pub fn install_package(package: &str) -> Result<(), String> {
    let root = root();
    let found = Command::new("sh").args(["-c", "command -v \"$0\" >/dev/null", package]).status();
    if found.is_ok_and(|status| status.success()) {
        return Ok(());
    }
    run(&root, &["apt-get", "update", "-qq"])?;
    run(&root, &["apt-get", "install", "-y", "-qq", "--no-install-recommends", package])
}

/// Builds `release/examples/count`. Its libraries have the simulator's features, as they had for the committed counts.
pub fn build_counter() -> Result<(), String> {
    // With several units per crate, unrelated edits would move functions between them and change the counts.
    let line = "cargo build --release --quiet -p ottla-sim -p ottla-broker --example count \
                --config profile.release.package.ottla-broker.codegen-units=1 \
                --config profile.release.package.ottla-core.codegen-units=1";
    run(&root(), &line.split(' ').collect::<Vec<_>>())
}

/// A command from its words, to be run in `folder`.
pub fn command<S: AsRef<OsStr>>(folder: &Path, words: &[S]) -> Result<Command, String> {
    let (program, arguments) = words.split_first().ok_or("an empty command")?;
    let mut command = Command::new(program);
    command.args(arguments).current_dir(folder);
    Ok(command)
}

/// The same command in the network namespace of the process with this id.
pub(crate) fn in_namespace(process_id: u32, command: &Command) -> Command {
    wrapped("nsenter", &format!("--net=/proc/{process_id}/ns/net"), command)
}

/// The same command with this soft and hard limit on open files.
pub(crate) fn with_open_files(limit: u32, command: &Command) -> Command {
    wrapped("prlimit", &format!("--nofile={limit}"), command)
}

fn wrapped(wrapper: &str, flag: &str, command: &Command) -> Command {
    let mut outer = Command::new(wrapper);
    outer.arg(flag).arg(command.get_program()).args(command.get_args());
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => outer.env(name, value),
            None => outer.env_remove(name),
        };
    }
    if let Some(folder) = command.get_current_dir() {
        outer.current_dir(folder);
    }
    outer
}

/// A running child whose whole process group is killed when this is dropped.
pub struct Guard {
    child: Child,
}

impl Guard {
    /// Starts the command in a process group of its own. Call it from the main thread: on Linux the child receives a
    /// signal to end when the thread that started it is gone.
    pub fn start(command: &mut Command) -> Result<Guard, String> {
        Guard::start_with_signal(command, Signal::TERM)
    }

    /// Like [`Guard::start`], with the signal that the child receives when that thread is gone.
    pub(crate) fn start_with_signal(command: &mut Command, signal: Signal) -> Result<Guard, String> {
        command.process_group(0);
        end_with_parent(command, signal);
        let child = command.spawn().map_err(|e| format!("cannot start {command:?}: {e}"))?;
        Ok(Guard { child })
    }

    /// The child's process id.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// The child itself, to take its pipes.
    pub fn child(&mut self) -> &mut Child {
        &mut self.child
    }

    /// Kills the whole process group at once (`kill -9`) and waits for its end.
    pub fn kill(mut self) {
        self.signal(Signal::KILL);
        // It cannot refuse; the drop that follows finds it gone.
        let _ = self.child.wait();
    }

    /// Stops the whole process group where it is, until [`Guard::resume`].
    pub fn pause(&self) {
        self.signal(Signal::STOP);
    }

    /// Lets it go on.
    pub fn resume(&self) {
        self.signal(Signal::CONT);
    }

    /// The exit status, when the child has ended.
    pub fn ended(&mut self) -> Result<Option<ExitStatus>, String> {
        self.child.try_wait().map_err(|e| format!("cannot wait for process {}: {e}", self.child.id()))
    }

    /// Waits for the end of the child, at most until the deadline.
    pub fn wait(&mut self, deadline: Instant) -> Result<Option<ExitStatus>, String> {
        loop {
            if let Some(status) = self.ended()? {
                return Ok(Some(status));
            }
            if Instant::now() >= deadline {
                return Ok(None);
            }
            std::thread::sleep(Duration::from_millis(10));
        }
    }

    /// Polls until `probe` succeeds. The error continues a sentence that begins with the name of the program.
    pub fn await_ready(
        &mut self,
        limit: Duration,
        probe: impl Fn() -> Result<(), String>,
    ) -> Result<(), String> {
        let deadline = Instant::now() + limit;
        while let Err(why) = probe() {
            if let Some(status) = self.wait(Instant::now() + Duration::from_millis(20))? {
                return Err(format!("ended with {status}"));
            }
            if Instant::now() >= deadline {
                return Err(format!("is not ready after {} s: {why}", limit.as_secs()));
            }
        }
        Ok(())
    }

    /// Like [`Guard::await_ready`], until a port of 127.0.0.1 accepts connections.
    pub fn await_port(&mut self, limit: Duration, port: u16) -> Result<(), String> {
        self.await_ready(limit, || TcpStream::connect(local(port)).map(drop).map_err(|e| e.to_string()))
    }

    fn signal(&self, signal: Signal) {
        if let Some(group) = Pid::from_raw(self.child.id() as i32) {
            // The group may be gone already; then there is nothing to end.
            let _ = kill_process_group(group, signal);
        }
    }
}

impl Drop for Guard {
    /// Sends SIGTERM, and SIGKILL after ten seconds, as Docker does.
    fn drop(&mut self) {
        if matches!(self.child.try_wait(), Ok(None)) {
            self.signal(Signal::TERM);
            let _ = self.wait(Instant::now() + Duration::from_secs(10));
        }
        self.signal(Signal::KILL);
        let _ = self.child.wait();
    }
}

#[cfg(not(target_os = "linux"))]
fn end_with_parent(_: &mut Command, _: Signal) {}

#[cfg(target_os = "linux")]
fn end_with_parent(command: &mut Command, signal: Signal) {
    // SAFETY: the closure runs between fork and exec and makes one system call that is safe there; it allocates
    // nothing.
    unsafe {
        command.pre_exec(move || {
            rustix::process::set_parent_process_death_signal(Some(signal))?;
            Ok(())
        });
    }
}

/// What a finished command left.
pub struct Output {
    /// The exit status; none when the deadline passed and the child was killed.
    pub status: Option<ExitStatus>,
    /// Everything written to stdout, invalid UTF-8 replaced.
    pub stdout: String,
    /// Everything written to stderr, invalid UTF-8 replaced.
    pub stderr: String,
}

/// Runs a command to its end or the deadline and returns what it printed.
pub fn capture(command: &mut Command, limit: Duration) -> Result<Output, String> {
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut guard = Guard::start(command)?;
    let stdout = collect(guard.child.stdout.take());
    let stderr = collect(guard.child.stderr.take());
    let status = guard.wait(Instant::now() + limit)?;
    drop(guard);
    Ok(Output { status, stdout: text(stdout), stderr: text(stderr) })
}

/// Runs a command that must succeed within the limit, and returns its stdout. The error has all its output.
pub fn output(command: &mut Command, limit: Duration) -> Result<String, String> {
    let Output { status, stdout, stderr } = capture(command, limit)?;
    let outcome = match status {
        Some(status) if status.success() => return Ok(stdout),
        Some(status) => format!("ended with {status}"),
        None => format!("did not end within {} s", limit.as_secs()),
    };
    Err(format!("{command:?} {outcome}: {}", (stdout + &stderr).trim()))
}

fn collect<R: Read + Send + 'static>(pipe: Option<R>) -> JoinHandle<Vec<u8>> {
    std::thread::spawn(move || {
        let mut bytes = Vec::new();
        if let Some(mut pipe) = pipe {
            // What was read before an error is still worth showing.
            let _ = pipe.read_to_end(&mut bytes);
        }
        bytes
    })
}

fn text(reader: JoinHandle<Vec<u8>>) -> String {
    String::from_utf8_lossy(&reader.join().unwrap_or_default()).into_owned()
}
