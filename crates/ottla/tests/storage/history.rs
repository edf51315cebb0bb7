//! `ottla history` and `ottla restore --until` on a folder, an archive and a cluster, and the guide to them.

use crate::storage::world::{Serving, World, finish, wait_until};
use serde_json::Value;

const GUIDE: &str = include_str!("../../../../docs/guide/undo.md");
const HISTORY: &str = "--set ottla.history.ms=1h";
const BUCKET: &str = "s3://events/s";

fn ask(world: &World, broker: &Serving, line: &str, input: &str) -> String {
    world.out(&format!("{line} -b {}", broker.address), input)
}

fn await_history(world: &World, source: &str) {
    wait_until("the history has begun", || world.run(&format!("history {source}"), "").status == Some(0));
}

fn listing(world: &World, arguments: &str) -> Value {
    serde_json::from_str(&world.out(&format!("history {arguments} -o json"), "")).unwrap()
}

/// The value for `--until` of the first change with this action. An archive may not have it yet.
fn before(world: &World, source: &str, action: &str) -> String {
    let find = || {
        let listing = listing(world, source);
        let change = listing["changes"].as_array()?.iter().find(|change| change["action"] == action)?;
        Some(change["until"].as_str()?.to_owned())
    };
    wait_until("the change is listed", || find().is_some());
    find().unwrap()
}

fn restores_the_state_before_each_change(place: &str, source: &str) {
    let world = World::new();
    let broker = world.serve(&format!("{place} {HISTORY}"));
    await_history(&world, source);
    ask(&world, &broker, "produce orders", "one\ntwo\n");
    ask(&world, &broker, "topic delete-records orders --before end", "");
    ask(&world, &broker, "produce orders", "three\n");
    broker.stop();
    world.out(&format!("user add ann {place}"), "secret\n");
    let broker = world.serve(&format!("{place} {HISTORY}"));
    ask(&world, &broker, "topic delete orders", "");
    for (action, records, has_user) in
        [("records deleted", "one\ntwo\n", false), ("topic deleted", "three\n", true)]
    {
        let folder = action.replace(' ', "-");
        world.out(&format!("restore {source} {folder} --until {}", before(&world, source, action)), "");
        let copy = world.serve(&format!("--data {folder}"));
        assert_eq!(ask(&world, &copy, "consume orders --exit-at-end", ""), records);
        assert_eq!(ask(&world, &copy, "user list", "").contains("ann"), has_user);
    }
}

#[test]
fn a_folder_in_use_is_restored() {
    restores_the_state_before_each_change("--data data", "data");
}

#[test]
fn an_archive_in_use_is_restored() {
    restores_the_state_before_each_change(&format!("--data data --archive --bucket {BUCKET}"), BUCKET);
}

#[test]
fn a_cluster_in_use_is_restored() {
    restores_the_state_before_each_change(&format!("--bucket {BUCKET}"), BUCKET);
}

#[test]
fn a_cluster_continues_on_a_restored_copy_and_has_a_history_again() {
    let world = World::new();
    let mut bucket = BUCKET.to_owned();
    for round in 1..=3 {
        let node = world.serve(&format!("--bucket {bucket} {HISTORY}"));
        await_history(&world, &bucket);
        ask(&world, &node, "produce orders", "one\n");
        assert_eq!(ask(&world, &node, "consume orders --exit-at-end", ""), "one\n".repeat(round));
        ask(&world, &node, "topic delete orders", "");
        let until = before(&world, &bucket, "topic deleted");
        world.out(&format!("restore {bucket} copy-{round} --until {until}"), "");
        bucket = format!("s3://events/{round}");
        world.out(&format!("import folder copy-{round} --bucket {bucket}"), "");
    }
}

#[test]
fn what_cannot_be_restored_is_refused_and_leaves_no_folder() {
    let world = World::new();
    world.out("user add ann --data plain", "secret\n");
    world.out(&format!("user add ann --data archived --archive --bucket {BUCKET}"), "secret\n");
    let _broker = world.serve(&format!("--data data {HISTORY}"));
    await_history(&world, "data");
    let window = format!("which covers {} to ", listing(&world, "data")["from"].as_str().unwrap());
    for (line, status, words) in [
        ("restore data copy --until -2h", 1, window.as_str()),
        ("restore data copy --until 2999-01-01T00:00Z", 1, &window),
        ("restore data copy --until now/7", 1, "the position does not correspond"),
        ("restore data copy --until yesterday", 2, "expected a time"),
        ("restore data copy --until now --resume", 2, "cannot be used with"),
        ("restore data data --until now", 1, "not empty"),
        ("restore plain copy --until now", 1, "ottla.history.ms"),
        ("restore archived copy --until now", 2, "use the bucket as the source"),
        ("restore copy other --until now", 2, "SOURCE must be a backup, a broker's data directory"),
        ("history s3://events/s", 1, "has no history"),
        ("history s3://events/other", 2, "no log in the bucket"),
    ] {
        let message = world.err(line, status);
        assert!(message.contains(words), "{line}: {message}");
        assert!(!world.path("copy").exists(), "{line}");
    }
    world.out("restore data copy --until now", "");
}

#[test]
fn the_list_is_filtered_and_names_stay_text() {
    let world = World::new();
    let broker = world.serve(&format!("--data data {HISTORY}"));
    await_history(&world, "data");
    for user in ["ann", "bob", "red\u{1b}[31m"] {
        ask(&world, &broker, &format!("quota set --user {user} producer_byte_rate=1MiB"), "");
    }
    let text = world.out("history data", "");
    assert!(
        text.contains("3 destructive changes") && text.contains("red") && !text.contains('\u{1b}'),
        "{text}"
    );
    let second = &listing(&world, "data --subject bob")["changes"];
    assert_eq!([&second[0]["principal"], &second[0]["host"]], ["User:ANONYMOUS", "127.0.0.1"]);
    let limited = listing(&world, &format!("data --limit 1 --since @{}", second[0]["timestamp"]));
    assert_eq!((&limited["changes"], limited["omitted"].as_u64()), (second, Some(1)));
}

#[test]
fn without_the_setting_nothing_of_a_history_is_written() {
    let world = World::new();
    let broker = world.serve("--data data");
    ask(&world, &broker, "produce orders", "one\n");
    ask(&world, &broker, "topic delete orders", "");
    broker.stop();
    let dump = world.out("log dump data", "");
    assert!(dump.contains("TopicDeleted") && !dump.contains("TimeMarked"), "{dump}");
    assert!(world.err("history data", 1).contains("has no history"));
}

/// The commands of the page, each with the lines that are printed below it.
fn guide_commands() -> Vec<(&'static str, Vec<&'static str>)> {
    let blocks = GUIDE.split("```console").skip(1).filter_map(|rest| rest.split("```").next());
    let commands = blocks.flat_map(|block| block.split("\n$ ottla ").skip(1)).map(str::lines);
    commands.map(|mut lines| (lines.next().unwrap(), lines.collect())).collect()
}

/// The words that are the same in each run: those without a digit.
fn fixed_words(text: &str) -> Vec<&str> {
    text.split_whitespace().filter(|word| !word.contains(|letter: char| letter.is_ascii_digit())).collect()
}

#[test]
fn after_a_mistake_runs_as_printed() {
    let world = World::new();
    let commands = guide_commands();
    let mut broker = world.serve(commands[0].0.strip_prefix("serve ").unwrap());
    await_history(&world, "data");
    ask(&world, &broker, "produce orders", "one\ntwo\n");
    // The first column of the last line that was printed, in the guide and in this run.
    let mut pasted = [String::new(), String::new()];
    for (line, expected) in &commands[1..] {
        if let Some(flags) = line.strip_prefix("serve ") {
            assert_eq!(ask(&world, &broker, "consume orders --exit-at-end", ""), "");
            broker.stop();
            broker = world.serve(flags);
            continue;
        }
        let mut command = world
            .command(&line.replace(&format!("--until {}", pasted[0]), &format!("--until {}", pasted[1])));
        let outcome = finish(command.env("OTTLA_BOOTSTRAP_SERVER", &broker.address).spawn().unwrap(), "");
        assert_eq!(outcome.status, Some(0), "{line}: {outcome:?}");
        let expected = expected.join("\n");
        assert!(
            expected.is_empty() || fixed_words(&expected) == fixed_words(&outcome.out),
            "{line}: {}",
            outcome.out
        );
        let first_column = |text: &str| Some(text.lines().last()?.split(' ').next()?.to_owned());
        pasted = [&expected, &outcome.out].map(|text| first_column(text).unwrap_or_default());
    }
    assert!(world.path("restored").exists());
    assert_eq!(ask(&world, &broker, "consume orders --exit-at-end", ""), "one\ntwo\n");
}
