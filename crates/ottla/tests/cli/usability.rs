//! Messages, suggestions, colours, completions and man pages.

use crate::cli::{TestBroker, command, run};

#[test]
fn a_typo_gets_a_suggestion() {
    let broker =
        TestBroker(ottla::Broker::in_memory().set("auto.create.topics.enable", "false").start().unwrap());
    broker.out("topic create letters", "");
    broker.out("produce letters --transactional-id writer", "a\n");
    broker.out("group reset readers -t letters --to 0 --create", "");
    broker.out("user add alice", "secret\n");
    for (line, name) in [
        ("topic describe leters", "letters"),
        ("topic delete LETTERS", "letters"),
        ("produce leters", "letters"),
        ("consume leters -g g", "letters"),
        ("txn producers leters", "letters"),
        ("group describe reader", "readers"),
        ("group offsets reader", "readers"),
        ("group delete reader", "readers"),
        ("txn fence wirter", "writer"),
        ("user delete alcie", "alice"),
        ("topic create t -c retntion.ms=1", "retention.ms"),
        ("topic alter letters -c retntion.ms=1", "retention.ms"),
        ("topic alter letters --delete-config retntion.ms", "retention.ms"),
        ("cluster config num.partition", "num.partitions"),
        ("cluster config --set mesage.max.bytes=1", "message.max.bytes"),
    ] {
        let error = broker.err(line);
        assert!(error.contains(&format!("Did you mean {name:?}?")), "{line}: {error}");
    }
    assert!(broker.err("topic describe other").contains("`ottla topic list`"));
    assert!(!broker.err("topic create t -c retention.ms=x").contains("Did you mean"));
}

#[test]
fn a_refusal_is_stated_once() {
    let broker = TestBroker::with_digits("t", 1);
    let error = broker.err("topic create t");
    assert!(
        error.starts_with("ottla: topic 't' already exists. Use --if-not-exists")
            && error.ends_with(". [TOPIC_ALREADY_EXISTS]\n"),
        "{error}"
    );
    assert!(broker.run("topic create u --partitions -1", "").err.contains("invalid value '-1'"));
    assert!(!broker.0.describe().contains(" 1 segments"));
}

#[test]
fn offline_commands_accept_both_flags_for_json() {
    for line in ["apis", "errors", "explain Heartbeat"] {
        let [short, long] = ["-o json", "--json"].map(|flag| run("", &format!("{line} {flag}"), "").out);
        assert!(short == long && short.starts_with(['[', '{']), "{line}");
    }
    for line in ["explain Heartbeat", "decode", "tap", "log dump"] {
        assert!(run("", &format!("{line} --tree -o json"), "").err.contains("cannot be used with"), "{line}");
    }
}

#[test]
fn colours_follow_the_environment() {
    let has_colour = |variables: &[&str]| {
        command("", "errors")
            .envs(variables.iter().map(|name| (name, "1")))
            .output()
            .unwrap()
            .stdout
            .contains(&0x1b)
    };
    assert!(
        has_colour(&["CLICOLOR_FORCE"]) && !has_colour(&[]) && !has_colour(&["CLICOLOR_FORCE", "NO_COLOR"])
    );
}

#[test]
fn completions_and_man_pages_cover_all_commands() {
    for shell in ["bash", "zsh", "fish", "elvish", "powershell"] {
        let script = run("", &format!("completions {shell}"), "").out;
        assert!(script.contains("find-hanging") && script.contains("advertise"), "{shell}");
    }
    let folder = tempfile::tempdir().unwrap();
    let pages = folder.path().join("man1");
    assert_eq!(run("", &format!("man {}", pages.display()), "").status, 0);
    for (page, word) in
        [("ottla.1", "consume"), ("ottla-serve.1", "advertise"), ("ottla-group-reset.1", "shift")]
    {
        assert!(std::fs::read_to_string(pages.join(page)).unwrap().contains(word), "{page}");
    }
    assert_eq!(run("", "man /dev/null/x", "").status, 1);
}
