//! Every broker key of Kafka, given to a broker with its default and with a changed value: at the start, and while it
//! runs. After each step a client reads the configuration, produces and consumes.
//!
//! The files are in `e2e/settings`. `cargo xtask settings` records Kafka's answers.

mod cases;
mod probe;

pub use cases::{Case, cases};

use probe::{ALL_BROKERS, Api, BROKER, GROUP, Probe, Resource, TOPIC};
use std::collections::BTreeMap;
use std::fmt::Write;
use std::io;
use std::net::SocketAddr;

/// The columns of the answers.
const STEPS: [&str; 6] = ["definition", "defaults", "changed", "validation", "incremental", "replaced"];
/// The settings of a topic and of a group, not in Kafka's spelling.
const TOPIC_VALUES: [(&str, &str); 5] = [
    ("cleanup.policy", " delete, compact ,delete"),
    ("compression.type", " gzip "),
    ("min.cleanable.dirty.ratio", "1e-4"),
    ("preallocate", "TRUE"),
    ("retention.ms", "+0086400000"),
];
const GROUP_VALUES: [(&str, &str); 3] = [
    ("consumer.session.timeout.ms", " +50000"),
    ("share.renew.acknowledge.enable", "False"),
    ("streams.rack.aware.assignment.tags", "a, b"),
];

/// What a broker has answered, by subject and step. A subject is a key, or something that a client does.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Answers(BTreeMap<(String, &'static str), String>);

impl Answers {
    /// Plays all cases. `start` starts a broker with id 1 and these settings, which runs until the result is dropped.
    ///
    /// # Errors
    /// A broker does not start, or does not answer.
    pub fn of_broker<B>(
        cases: &[Case],
        mut start: impl FnMut(Vec<(String, String)>) -> Result<(B, SocketAddr), String>,
    ) -> Result<Answers, String> {
        let mut answers = Answers::default();
        let owned = |case: &Case, value: &Option<String>| Some((case.key.clone(), value.clone()?));
        let (broker, address) = start(cases.iter().filter_map(|case| owned(case, &case.changed)).collect())?;
        let played = Probe::open(address).and_then(|mut probe| answers.observe(&mut probe, cases, "changed"));
        played.map_err(|error| format!("with changed values: {error}"))?;
        drop(broker);
        let (_broker, address) = start(cases.iter().filter_map(|case| owned(case, &case.default)).collect())?;
        let played = Probe::open(address).and_then(|mut probe| answers.alter(&mut probe, cases));
        played.map_err(|error| format!("with the defaults: {error}"))?;
        Ok(answers)
    }

    fn alter(&mut self, probe: &mut Probe, cases: &[Case]) -> io::Result<()> {
        self.observe(probe, cases, "defaults")?;
        let mut of_broker = Vec::new();
        let mut of_all = Vec::new();
        for case in cases.iter().filter(|case| !case.is_own) {
            let key = case.key.as_str();
            let changed = case.changed.as_deref();
            let of_listener = format!("listener.name.plaintext.{key}");
            let mut validate = |api, resource, key, value: Option<&str>| {
                value.map(|value| probe.validate(api, resource, (key, value))).transpose()
            };
            let codes = [
                validate(Api::Incremental, BROKER, key, changed)?,
                validate(Api::Incremental, ALL_BROKERS, key, changed)?,
                validate(Api::Replacing, BROKER, key, case.default.as_deref())?,
                validate(Api::Incremental, BROKER, &of_listener, changed)?,
                validate(Api::Incremental, BROKER, key, case.malformed)?,
            ];
            of_broker.extend(changed.filter(|_| codes[0] == Some(0)).map(|value| (key, value)));
            of_all.extend(changed.filter(|_| codes[1] == Some(0)).map(|value| (key, value)));
            let codes = codes.map(|code| code.map_or_else(|| "-".to_owned(), |code| code.to_string()));
            self.0.insert((key.to_owned(), "validation"), codes.join(" "));
        }
        of_broker.push(("log.message.format.version", "2.8"));
        probe.alter(Api::Incremental, BROKER, &of_broker)?;
        self.observe(probe, cases, "incremental")?;
        probe.alter(Api::Replacing, BROKER, &[("num.io.threads", "+5")])?;
        probe.alter(Api::Replacing, ALL_BROKERS, &of_all)?;
        self.observe(probe, cases, "replaced")?;
        probe.alter(Api::Incremental, (TOPIC, "replaced"), &TOPIC_VALUES)?;
        probe.alter(Api::Incremental, (GROUP, "group"), &GROUP_VALUES)?;
        self.describe(probe, (TOPIC, "replaced"), "own topic: ", "incremental")?;
        self.describe(probe, (GROUP, "group"), "group: ", "incremental")
    }

    fn observe(&mut self, probe: &mut Probe, cases: &[Case], step: &'static str) -> io::Result<()> {
        self.0.insert(("a client".to_owned(), step), probe.produce_and_consume(step)?);
        self.describe(probe, (TOPIC, step), "topic: ", step)?;
        self.describe(probe, BROKER, "", step)?;
        let is_compared = |subject: &str| {
            subject.contains(' ')
                || subject == "log.message.format.version"
                || cases.iter().any(|case| case.key == subject && !case.is_own)
        };
        self.0.retain(|(subject, _), _| is_compared(subject));
        Ok(())
    }

    fn describe(
        &mut self,
        probe: &mut Probe,
        resource: Resource<'_>,
        prefix: &str,
        step: &'static str,
    ) -> io::Result<()> {
        for row in probe.describe(resource)? {
            let subject = format!("{prefix}{}", row.name);
            let flags = [(row.read_only, " read-only"), (row.is_sensitive, " sensitive")];
            let flags: String = flags.iter().filter(|(is_set, _)| *is_set).map(|(_, flag)| *flag).collect();
            self.0.insert((subject.clone(), "definition"), format!("type {}{flags}", row.config_type));
            let mut answer = format!("{}:{}", row.config_source, row.value.as_deref().unwrap_or("null"));
            if let Some(first) = row.synonyms.first().filter(|first| first.value != row.value) {
                answer += &format!(" ({})", first.value.as_deref().unwrap_or("null"));
            }
            self.0.insert((subject, step), answer);
        }
        Ok(())
    }

    /// Reads the result of [`Answers::table`].
    pub fn parse(table: &str) -> Answers {
        let mut answers = Answers::default();
        for (subject, cells) in table.lines().skip(1).filter_map(|line| line.split_once('\t')) {
            let cells = STEPS.into_iter().zip(cells.split('\t')).filter(|(_, cell)| !cell.is_empty());
            answers.0.extend(cells.map(|(step, cell)| ((subject.to_owned(), step), cell.to_owned())));
        }
        answers
    }

    /// A row for each subject, and a column for each step.
    pub fn table(&self) -> String {
        let mut subjects: Vec<&String> = self.0.keys().map(|(subject, _)| subject).collect();
        subjects.dedup();
        subjects.into_iter().fold(format!("subject\t{}\n", STEPS.join("\t")), |mut table, subject| {
            let cells = STEPS.map(|step| self.answer(subject, step));
            // Writing to a string cannot fail.
            let _ = writeln!(table, "{subject}\t{}", cells.join("\t").trim_end_matches('\t'));
            table
        })
    }

    /// A line for each answer that differs from Kafka's: subject, step, Kafka's answer, and this one.
    pub fn differences(&self, kafka: &Answers) -> Vec<String> {
        let places: std::collections::BTreeSet<_> = self.0.keys().chain(kafka.0.keys()).collect();
        let difference = |(subject, step): &(String, &'static str)| {
            let theirs = kafka.answer(subject, step);
            let ours = self.answer(subject, step);
            (theirs != ours).then(|| format!("{subject}\t{step}\t{theirs}\t{ours}"))
        };
        places.into_iter().filter_map(difference).collect()
    }

    /// Checks that the differences from Kafka are exactly the lines of `listed` that are no comments.
    ///
    /// # Errors
    /// The differences that are not listed, and the lines that are not found.
    pub fn check(&self, kafka: &Answers, listed: &str) -> Result<(), String> {
        let found = self.differences(kafka);
        let listed: Vec<&str> =
            listed.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).collect();
        let new = found
            .iter()
            .filter(|line| !listed.contains(&line.as_str()))
            .map(|line| format!("not listed: {line}"));
        let gone = listed.iter().filter(|line| !found.iter().any(|other| other == *line));
        let all: Vec<String> = new.chain(gone.map(|line| format!("not found: {line}"))).collect();
        if all.is_empty() { Ok(()) } else { Err(all.join("\n")) }
    }

    fn answer(&self, subject: &str, step: &'static str) -> &str {
        self.0.get(&(subject.to_owned(), step)).map_or("", String::as_str)
    }
}
