//! Commands, flags, configuration keys, routes, JSON fields and metrics: interfaces.txt has a line for each that a
//! release has had. So a removal shows in the diff of a change, where a reviewer can ask for its entry in the
//! changelog.

use crate::compatibility::fixture::{FIRST, Medium, Storage};
use crate::compatibility::program::{HISTORY, Program, Server, http_request};
use crate::compatibility::script::Player;
use crate::compatibility::session::Session;
use crate::compatibility::{files, here, wait_for};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use tempfile::TempDir;

type Lines = BTreeSet<String>;

const LOGIN: &str = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=\
    org.apache.kafka.common.security.plain.PlainLoginModule required username=\"admin\" password=\"admin\";";
/// The pages of a secured broker have no forms.
const UNSECURED: [&str; 3] = [
    "listeners=PLAINTEXT://127.0.0.1:0",
    "authorizer.class.name=",
    "ottla.security.off=authentication,authorizer",
];

#[test]
fn the_list_of_interfaces_has_nothing_that_is_gone() {
    let path = here("interfaces.txt");
    let present = collect(&Program::of_this_build());
    if std::env::var_os("BLESS").is_some() {
        fs::write(&path, String::from_iter(present.iter().flat_map(|line| [line, "\n"]))).unwrap();
    }
    let listed: Lines = fs::read_to_string(&path).unwrap().lines().map(str::to_owned).collect();
    let missing = Vec::from_iter(listed.difference(&present));
    assert!(
        !listed.is_empty() && missing.is_empty(),
        "gone from this build: {missing:#?}; give users an upgrade step, and run this test with BLESS=1"
    );
}

fn collect(program: &Program) -> Lines {
    let mut lines = Lines::new();
    add_commands(program, &[], &mut lines);
    for (scope, flags) in [("broker", &[][..]), ("topic", &["--topic"]), ("group", &["--group"])] {
        let keys: Vec<Value> =
            serde_json::from_str(&program.output(&[&["config", "--json"], flags].concat())).unwrap();
        lines.extend(keys.iter().map(|key| format!("key {scope} {}", key["name"].as_str().unwrap())));
    }
    let failures = ["folder", "unsecured folder", "bucket", "undelete", "registry"]
        .map(|section| add_probes(program, section, &mut lines));
    assert!(failures.iter().all(Vec::is_empty), "probes fail: {failures:#?}");
    lines
}

/// What `--help` shows of a command and its subcommands.
fn add_commands(program: &Program, path: &[&str], lines: &mut Lines) {
    let help = program.output(&[path, &["--help"]].concat());
    let command = format!("command {}", [&["ottla"], path].concat().join(" "));
    let mut section = "";
    let mut flag = "";
    for line in help.lines() {
        let text = line.trim_start();
        let indent = line.len() - text.len();
        let word = text.split(' ').next().unwrap();
        match indent {
            0 if !text.is_empty() => section = text,
            2 if section == "Commands:" && word != "help" => {
                add_commands(program, &[path, &[word]].concat(), lines)
            }
            2 | 6 if text.starts_with(['-', '<', '[']) && section.ends_with(':') => {
                let names = text.split([' ', ',', '[', '.']).filter(|name| name.starts_with('-'));
                let names: Vec<_> = names.take(if text.starts_with("--") { 1 } else { 2 }).collect();
                flag = names.last().unwrap_or(&"argument");
                lines.extend(names.iter().map(|name| format!("{command} {name}")));
            }
            10 if word == "-" => {
                lines.insert(format!("{command} {flag} {}", text[2..].split(':').next().unwrap()));
            }
            _ => {}
        }
    }
    let unwrapped = help.split_whitespace().collect::<Vec<_>>().join(" ");
    for (start, kind) in [("[env: ", "variable"), ("[alias: ", "alias"), ("[possible values: ", "value")] {
        let lists = unwrapped.split(start).skip(1).filter_map(|rest| rest.split([']', '=']).next());
        lines.extend(lists.flat_map(|list| list.split(", ")).map(|name| format!("{command} {kind} {name}")));
    }
    lines.insert(command);
}

/// Runs a section of probes.txt on a broker of its own. Returns the probes that fail.
fn add_probes(program: &Program, section: &str, lines: &mut Lines) -> Vec<String> {
    let storage =
        Storage::of_fixture(if section == "bucket" { Medium::Bucket } else { Medium::Folder }, FIRST);
    let is_secured = section != "unsecured folder";
    let settings: &[&str] = if section == "undelete" { &[HISTORY] } else { &[] };
    let server = storage.serve(program, if is_secured { settings } else { &UNSECURED });
    let mut instance = String::new();
    if is_secured {
        let telemetry = Player::new("").play("telemetry", &mut Session::log_in(&server), None);
        instance += telemetry[0]["response"]["clientInstanceId"].as_str().unwrap();
    }
    let mut data = String::new();
    if let (Storage::Folder(folder), "undelete") = (&storage, section) {
        data = folder.path().display().to_string();
        wait_for("a history", || {
            program.command().args(["history", &data]).output().unwrap().status.success()
        });
    }
    let workspace = workspace();
    let mut program = program.clone();
    program.environment = vec![
        ("OTTLA_BOOTSTRAP_SERVER", server.address.to_string().into()),
        ("OTTLA_COMMAND_CONFIG", "client.properties".into()),
    ];
    if let Storage::Bucket(store) = &storage {
        program.environment.push(("AWS_ENDPOINT_URL", format!("http://{}", store.address).into()));
    }
    let probes = fs::read_to_string(here("probes.txt")).unwrap();
    let probes = probes.split("\n== ").find_map(|text| text.strip_prefix(&format!("{section}\n"))).unwrap();
    let mut failures = Vec::new();
    for probe in probes.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let filled = probe
            .replace("$HTTP", &server.http.to_string())
            .replace("$BOOTSTRAP", &server.address.to_string())
            .replace("$INSTANCE", &instance)
            .replace("$DATA", &data);
        let output = run_probe(&program, &server, workspace.path(), &filled).unwrap_or_else(|why| {
            failures.push(format!("{probe}: {why:.300}"));
            String::new()
        });
        for document in serde_json::Deserializer::from_str(&output).into_iter().map_while(Result::ok) {
            add_fields(&document, &format!("json {probe}: "), lines);
        }
        lines.insert(format!("works {probe}"));
    }
    add_metrics(&server.request("GET", "/metrics").1, lines);
    failures
}

/// The folder in which the commands run.
fn workspace() -> TempDir {
    let workspace = tempfile::tempdir().unwrap();
    let write = |name: &str, content: &[u8]| fs::write(workspace.path().join(name), content).unwrap();
    write("password", b"admin");
    write("1.avsc", br#""int""#);
    write("2.avsc", br#""long""#);
    write("number", b"7");
    write("topics.yaml", b"topics: [{name: applied}]");
    write("request.hex", b"00000013000c000400000000ffff000100000000010000");
    write("client.properties", LOGIN.as_bytes());
    fs::create_dir(workspace.path().join("stopped")).unwrap();
    for (name, content) in files::unpack(&Medium::Folder.file(FIRST, "zip")) {
        write(&format!("stopped/{name}"), &content);
    }
    workspace
}

/// The output of a probe.
fn run_probe(program: &Program, server: &Server, workspace: &Path, probe: &str) -> Result<String, String> {
    let (kind, rest) = probe.split_once(' ').unwrap();
    let arguments = match kind {
        _ if rest.starts_with("/registry") => {
            let (path, body) = rest.split_once(' ').unwrap_or((rest, ""));
            let (status, body) = http_request(server.http, kind, path, body);
            return if status < 300 { Ok(body) } else { Err(format!("{status} {body}")) };
        }
        "GET" | "POST" => {
            return match server.request(kind, rest) {
                (..400, body) => Ok(body),
                // An empty form is refused, but only at a route that exists.
                (400 | 403 | 415, _) if kind == "POST" => Ok(String::new()),
                (status, body) => Err(format!("{status} {body}")),
            };
        }
        "toml" => {
            fs::write(workspace.join("ottla.toml"), rest.replace("; ", "\n")).unwrap();
            "config --config ottla.toml"
        }
        _ => rest,
    };
    let output = program.command().current_dir(workspace).args(arguments.split(' ')).output().unwrap();
    let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
    if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
}

fn add_fields(value: &Value, path: &str, lines: &mut Lines) {
    match value {
        Value::Object(fields) => {
            for (name, field) in fields {
                add_fields(field, &format!("{path}.{name}"), lines);
                lines.insert(format!("{path}.{name}"));
            }
        }
        Value::Array(elements) => {
            elements.iter().for_each(|element| add_fields(element, &format!("{path}[]"), lines))
        }
        _ => {}
    }
}

fn add_metrics(text: &str, lines: &mut Lines) {
    lines.extend(text.lines().filter_map(|line| Some(format!("metric {}", line.strip_prefix("# TYPE ")?))));
    for (name, labels) in
        text.lines().filter(|line| !line.starts_with('#')).filter_map(|line| line.split_once('{'))
    {
        let labels = labels.split("\",").filter_map(|label| label.split_once('='));
        lines.extend(labels.map(|(label, _)| format!("metric {name} label {label}")));
    }
}
