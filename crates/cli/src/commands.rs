//! The table of all commands, and how one of them is run.

mod grouped_help;
mod manual;

use crate::admin::{acl, cluster, doctor, group, health, outbox, quota, schema, top, topic, txn, user};
use crate::arguments::secrets;
use crate::declarations::apply;
use crate::failure::Failure;
use crate::output::advice::{self, Invocation};
use crate::output::out::Out;
use crate::output::terminal::say;
use crate::protocol::{apis, decode, encode, errors, explain, site, tap};
use crate::records::{consume, erase, produce, redrive};
use crate::serve::show_config;
use crate::storage::{backup, bucket, cost, history, log, promote, restore, wal};
use crate::{demo, export, import, serve};
use clap::builder::{PathBufValueParser, TypedValueParser, ValueParser};
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use grouped_help::{Group, group_subcommands};
use ottla_web::build_info;
use std::ffi::OsString;
use std::process::ExitCode;
use std::sync::LazyLock;
use std::time::Instant;

static LONG_VERSION: LazyLock<String> = LazyLock::new(|| {
    format!("{} (protocol of Apache Kafka 4.4), commit {}", env!("CARGO_PKG_VERSION"), build_info::commit())
});

/// The commands by task, as the help lists them.
const GROUPS: &[Group] = &[
    ("Run a broker", &["serve", "config", "demo"]),
    ("Work with topics and records", &["topic", "produce", "consume", "redrive", "erase", "schema"]),
    ("Look after applications", &["group", "txn", "outbox", "doctor"]),
    ("Operate a cluster", &["apply", "cluster", "top", "health", "bucket", "wal", "cost"]),
    ("Control access", &["user", "acl", "quota"]),
    ("Migrate, back up and recover", &["import", "export", "backup", "restore", "promote", "history", "log"]),
    ("Inspect the protocol", &["explain", "decode", "encode", "tap", "apis", "errors", "site"]),
    ("Get help", &["completions", "man"]),
];

/// The whole command line. Without a command it serves.
#[derive(Parser)]
#[command(
    name = "ottla",
    version,
    long_version = LONG_VERSION.as_str(),
    about = "A Kafka-compatible event broker: embed one in a test, or run the binary",
    max_term_width = 110
)]
struct Arguments {
    #[command(subcommand)]
    command: Option<AnyCommand>,
}

/// The commands.
#[derive(Subcommand)]
enum AnyCommand {
    /// Run a broker (the default)
    ///
    /// Configuration is read from the built-in defaults, the --config file, KAFKA_... environment variables and flags,
    /// with later sources overriding earlier ones. Run `ottla config` to list every key.
    Serve(serve::ServeArgs),
    #[command(flatten)]
    Cluster(Command),
}

/// The commands: first those that need a running cluster.
#[derive(Subcommand)]
enum Command {
    #[command(visible_alias = "topics")]
    Topic(topic::Topic),
    Produce(Box<produce::Produce>),
    Consume(Box<consume::Consume>),
    Redrive(Box<redrive::Redrive>),
    Erase(Box<erase::Erase>),
    #[command(visible_alias = "schemas")]
    Schema(Box<schema::SchemaCommand>),
    #[command(visible_alias = "groups")]
    Group(group::Group),
    #[command(visible_alias = "transactions")]
    Txn(txn::Txn),
    Outbox(outbox::Outbox),
    Doctor(doctor::Doctor),
    Apply(Box<apply::Apply>),
    Cluster(cluster::Cluster),
    Top(top::Top),
    #[command(visible_alias = "acls")]
    Acl(Box<acl::AclCommand>),
    #[command(visible_alias = "users")]
    User(user::User),
    #[command(visible_alias = "quotas")]
    Quota(Box<quota::Quota>),
    Demo(demo::Demo),
    Health(health::Health),
    Config(Box<show_config::ShowConfig>),
    Import(Box<import::Import>),
    Export(Box<export::Export>),
    Backup(backup::Backup),
    Restore(restore::RestoreCommand),
    Promote(promote::Promote),
    History(history::HistoryCommand),
    Bucket(bucket::Bucket),
    Wal(wal::Wal),
    Cost(cost::Cost),
    Apis(apis::Apis),
    Errors(errors::Errors),
    Explain(explain::Explain),
    /// Write the protocol reference as static HTML pages.
    Site(site::WriteSite),
    Encode(encode::Encode),
    Decode(decode::Decode),
    Tap(tap::Tap),
    Log(log::Log),
    Completions(manual::Completions),
    Man(manual::Man),
}

/// Makes every argument that is a path refuse URLs, also those of subcommands.
fn refuse_urls(command: clap::Command) -> clap::Command {
    let path =
        || PathBufValueParser::new().try_map(|path| ottla_node::Config::check_path(&path).map(|()| path));
    let is_path =
        |argument: &clap::Arg| argument.get_value_parser().type_id() == ValueParser::path_buf().type_id();
    command
        .mut_args(|argument| if is_path(&argument) { argument.value_parser(path()) } else { argument })
        .mut_subcommands(refuse_urls)
}

/// Parses the command line. Exits the process on a usage error or a request for help.
fn parse(words: impl IntoIterator<Item = impl Into<OsString>>) -> Arguments {
    let words: Vec<OsString> = words.into_iter().map(Into::into).collect();
    let program = || refuse_urls(Arguments::command());
    // Laying out the help would delay every start, so only a command line that fails or asks for help pays for it.
    let mut matches = program()
        .try_get_matches_from(&words)
        .unwrap_or_else(|_| group_subcommands(program(), GROUPS).get_matches_from(&words));
    advice::remember(Invocation {
        program: Arguments::command,
        matches: matches.clone(),
        mask: secrets::mask,
    });
    Arguments::from_arg_matches_mut(&mut matches).unwrap_or_else(|error| error.exit())
}

/// Runs the command in the arguments of this process, and returns its exit status. `commit` identifies the build.
pub fn main(commit: &'static str) -> ExitCode {
    let started = Instant::now();
    build_info::set_commit(commit);
    match parse(secrets::hide_and_read()).command {
        Some(AnyCommand::Serve(args)) => serve::run(&args, started),
        Some(AnyCommand::Cluster(command)) => run(command),
        None => {
            let Arguments { command } = parse(["ottla", "serve"]);
            match command {
                Some(AnyCommand::Serve(args)) => serve::run(&args, started),
                _ => ExitCode::FAILURE,
            }
        }
    }
}

/// Runs a command, reports a failure, and returns the exit status.
fn run(command: Command) -> ExitCode {
    let mut out = Out::stdout();
    let done = execute(command, &mut out).and_then(|()| Ok(out.flush()?));
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) if failure.is_quiet() => ExitCode::SUCCESS,
        Err(failure) => {
            // Output printed before the failure is kept.
            let _ = out.flush();
            say(failure.to_string());
            ExitCode::from(failure.status())
        }
    }
}

fn execute(command: Command, out: &mut Out) -> Result<(), Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| Failure::new(format!("cannot start: {error}")))?;
    runtime.block_on(async {
        match command {
            Command::Topic(command) => command.run(out).await,
            Command::Produce(command) => command.run(out).await,
            Command::Consume(command) => command.run(out).await,
            Command::Redrive(command) => command.run(out).await,
            Command::Erase(command) => command.run(out).await,
            Command::Schema(command) => command.run(out).await,
            Command::Group(command) => command.run(out).await,
            Command::Txn(command) => command.run(out).await,
            Command::Cluster(command) => command.run(out).await,
            Command::Outbox(command) => command.run(out).await,
            Command::Doctor(command) => command.run(out).await,
            Command::Top(command) => command.run(out).await,
            Command::Completions(command) => command.run(out),
            Command::Man(command) => command.run(out),
            Command::Acl(command) => command.run(out).await,
            Command::Quota(command) => command.run(out).await,
            Command::Demo(command) => command.run(out).await,
            Command::Health(command) => command.run(out),
            Command::Config(command) => command.run(out),
            Command::Import(command) => command.run(out).await,
            Command::Export(command) => Box::pin(command.run(out)).await,
            Command::Apply(command) => command.run(out).await,
            Command::Backup(command) => command.run(out),
            Command::Restore(command) => command.run(out),
            Command::Promote(command) => command.run(out),
            Command::History(command) => command.run(out),
            Command::Bucket(command) => command.run(out).await,
            Command::Wal(command) => command.run(out),
            Command::Cost(command) => command.run(out).await,
            Command::Apis(command) => command.run(out),
            Command::Errors(command) => command.run(out),
            Command::Explain(command) => command.run(out),
            Command::Site(command) => command.run(out),
            Command::Encode(command) => command.run(out),
            Command::Decode(command) => command.run(out),
            Command::Tap(command) => command.run(out).await,
            Command::Log(command) => command.run(out),
            Command::User(command) => command.run(out).await,
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Parser)]
    #[command(name = "ottla")]
    struct Cli {
        #[command(subcommand)]
        _command: Command,
    }

    /// The commands that need no cluster, or name it by an argument.
    const STANDALONE_COMMANDS: &[&str] = &[
        "ottla health",
        "ottla config",
        "ottla import kafka",
        "ottla import folder",
        "ottla backup",
        "ottla history",
        "ottla restore",
        "ottla promote",
        "ottla bucket probe",
        "ottla wal add",
        "ottla wal recover",
        "ottla wal remove",
        "ottla cost",
        "ottla completions",
        "ottla man",
        "ottla serve",
        "ottla apis",
        "ottla errors",
        "ottla explain",
        "ottla site",
        "ottla encode",
        "ottla decode",
        "ottla tap",
        "ottla log dump",
        "ottla log verify",
        "ottla log salvage",
    ];

    /// Every command with the words that lead to it.
    fn commands() -> Vec<(String, clap::Command)> {
        fn walk(path: &str, command: &clap::Command, found: &mut Vec<(String, clap::Command)>) {
            let path = format!("{path} {}", command.get_name()).trim().to_owned();
            command.get_subcommands().for_each(|child| walk(&path, child, found));
            found.push((path, command.clone()));
        }
        let mut root = Cli::command();
        root.build();
        let mut found = Vec::new();
        walk("", &root, &mut found);
        found
    }

    #[test]
    fn the_table_of_commands_is_sound() {
        Cli::command().debug_assert();
    }

    #[test]
    fn every_command_and_flag_says_what_it_is_for() {
        let commands = commands();
        assert!(commands.len() > 20, "only {} commands", commands.len());
        for (path, command) in commands.iter().filter(|(path, _)| !path.split(' ').any(|word| word == "help"))
        {
            let about = command.get_about().map(ToString::to_string).unwrap_or_default();
            assert!(about.len() > 10, "`{path}` has no help");
            for argument in command.get_arguments() {
                let help = argument.get_help().map(ToString::to_string).unwrap_or_default();
                assert!(!help.is_empty(), "`{path}`: {} has no help", argument.get_id());
            }
        }
    }

    #[test]
    fn the_page_of_commands_names_every_command_and_flag() {
        let page = include_str!("../../../docs/guide/commands.md");
        for (path, command) in commands() {
            if path == "ottla" || path.contains("help") {
                continue;
            }
            assert!(page.contains(&format!("`{path}")) || page.contains(&format!("    {path}")), "`{path}`");
            for flag in command.get_arguments().filter_map(|argument| argument.get_long()) {
                assert!(flag == "help" || page.contains(&format!("--{flag}")), "`{path}`: --{flag}");
            }
        }
    }

    #[test]
    fn every_command_that_talks_to_a_cluster_takes_the_shared_flags() {
        for (path, command) in commands() {
            let alone = STANDALONE_COMMANDS.contains(&path.as_str());
            if command.has_subcommands() || path.contains("help") || alone {
                continue;
            }
            for flag in ["bootstrap_server", "output", "timeout"] {
                let has = command.get_arguments().any(|argument| argument.get_id() == flag);
                assert!(has, "`{path}` lacks {flag}");
            }
        }
    }

    #[test]
    fn json_has_the_same_two_flags_in_every_command() {
        for (path, command) in commands() {
            let has = |flag| command.get_arguments().any(|argument| argument.get_long() == Some(flag));
            let prints_bytes = ["ottla encode", "ottla completions"].contains(&path.as_str());
            let is_exempt = prints_bytes || command.has_subcommands() || path.contains("help");
            assert!(is_exempt || (has("json") && has("output")), "`{path}`");
        }
    }
}
