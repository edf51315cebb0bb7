//! What a topic checks of the schemas of its records.

const TOPIC_NAME: &str = "io.confluent.kafka.serializers.subject.TopicNameStrategy";
const RECORD_NAME: &str = "io.confluent.kafka.serializers.subject.RecordNameStrategy";
const TOPIC_RECORD_NAME: &str = "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy";
/// The values of the keys `confluent.*.subject.name.strategy`. The first is the default.
pub(super) const STRATEGIES: &[&str] = &[TOPIC_NAME, RECORD_NAME, TOPIC_RECORD_NAME];

/// What a topic checks of the schemas of its records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SchemaValidation {
    /// The subject that must have the schema of a key; none if keys are not checked.
    pub key: Option<SubjectStrategy>,
    /// The same for values.
    pub value: Option<SubjectStrategy>,
    /// Whether all bytes of such a key or value must fit its schema.
    pub checks_payloads: bool,
}

/// How the name of a subject is made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SubjectStrategy {
    /// `TOPIC-key` or `TOPIC-value`.
    TopicName,
    /// The full name of the record's type.
    RecordName,
    /// The topic, a hyphen, and the full name of the record's type.
    TopicRecordName,
}

impl SchemaValidation {
    /// Whether anything is checked.
    pub fn is_on(self) -> bool {
        self.key.is_some() || self.value.is_some()
    }

    /// `value` gives the value of a key of the topic.
    pub(super) fn resolve(value: impl Fn(&str) -> String) -> SchemaValidation {
        let is_on = |name| value(name).trim().eq_ignore_ascii_case("true");
        let strategy = |name| match value(name).trim() {
            RECORD_NAME => SubjectStrategy::RecordName,
            TOPIC_RECORD_NAME => SubjectStrategy::TopicRecordName,
            _ => SubjectStrategy::TopicName,
        };
        let checks_payloads = is_on("ottla.payload.validation");
        let checks_keys = is_on("confluent.key.schema.validation");
        let checks_values = checks_payloads || is_on("confluent.value.schema.validation");
        SchemaValidation {
            key: checks_keys.then(|| strategy("confluent.key.subject.name.strategy")),
            value: checks_values.then(|| strategy("confluent.value.subject.name.strategy")),
            checks_payloads,
        }
    }
}
