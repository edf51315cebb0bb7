//! The `ottla` binary: a broker, and the commands to work with one.

/// musl's own allocator has one lock for all threads (docs/decisions/0041-the-static-binary-uses-mimalloc.md).
#[cfg(target_env = "musl")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    ottla_cli::main(env!("OTTLA_COMMIT"))
}
