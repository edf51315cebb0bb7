//! Reads the tables of recorded verdicts that e2e/logins writes.
#![expect(clippy::unwrap_used, reason = "a missing or malformed table fails the test that reads it")]

/// The text of a file in `tests/data` of the crate under test, or in the directory `OTTLA_VERDICTS`, where
/// `cargo xtask logins` has larger tables.
pub fn read(name: &str) -> String {
    // Cargo runs a test in the directory of its crate.
    let directory = std::env::var("OTTLA_VERDICTS").unwrap_or("tests/data".to_owned());
    std::fs::read_to_string(format!("{directory}/{name}")).unwrap()
}

/// Gives each row to `check`, which returns what is wrong with it. Fails with the shortest wrong rows.
pub fn check_rows(name: &str, mut check: impl FnMut(&[String]) -> Option<String>) {
    let text = read(name);
    let lines: Vec<&str> = text.lines().filter(|line| !line.starts_with('#')).collect();
    assert!(lines.len() > 100, "{name} has only {} rows", lines.len());
    let judge = |line: &&str| {
        let columns: Vec<String> = line.split('\t').map(unescape).collect();
        check(&columns).map(|own| format!("{line:.200}\n    Ottla: {own}"))
    };
    let mut wrong: Vec<String> = lines.iter().filter_map(judge).collect();
    let count = wrong.len();
    wrong.sort_by_key(String::len);
    wrong.truncate(40);
    assert!(count == 0, "{count} of {} rows of {name} differ:\n{}", lines.len(), wrong.join("\n"));
}

/// `<U+0041>` stands for the character A. Half a surrogate pair becomes U+FFFD.
fn unescape(text: &str) -> String {
    let mut parts = text.split("<U+");
    let mut result = parts.next().unwrap().to_owned();
    for part in parts {
        let (digits, rest) = part.split_once('>').unwrap();
        result.push(char::from_u32(u32::from_str_radix(digits, 16).unwrap()).unwrap_or('\u{fffd}'));
        result.push_str(rest);
    }
    result
}
