//! Where a dead letter came from and why, by the headers of share groups, Kafka Connect, Kafka Streams and Spring.

const SHARE_GROUP: &str = "__dlq.errors.";
const SPRING: &str = "kafka_dlt-";
/// Each convention's header prefix, and the headers that can describe the error, most useful first.
const CONVENTIONS: [(&str, &[&str]); 4] = [
    (SHARE_GROUP, &["message"]),
    ("__connect.errors.", &["exception.message", "exception.class.name"]),
    ("__streams.errors.", &["message", "exception"]),
    (SPRING, &["exception-message", "exception-cause-fqcn", "exception-fqcn"]),
];
const MAX_TOPIC_BYTES: usize = 249;
const MAX_ERROR_BYTES: usize = 500;

/// What the headers of a dead letter say. Any producer can write them.
#[derive(Clone, Debug)]
pub struct Origin {
    prefix: &'static str,
    /// The topic of the record that failed.
    pub topic: String,
    /// Its partition.
    pub partition: Option<i32>,
    /// Its offset.
    pub offset: Option<i64>,
    /// The beginning of the error message.
    pub error: Option<String>,
}

impl Origin {
    /// `header` returns the value of the last header with a given name. `None` if the record is not a dead letter.
    pub fn of<'a>(header: impl Fn(&str) -> Option<&'a [u8]>) -> Option<Origin> {
        CONVENTIONS.into_iter().find_map(|(prefix, error_headers)| {
            let infix = if prefix == SPRING { "original-" } else { "" };
            let place = |name: &str| header(&format!("{prefix}{infix}{name}"));
            let number = |name: &str| match (prefix, place(name)?) {
                (SPRING, &[a, b, c, d]) => Some(i32::from_be_bytes([a, b, c, d]).into()),
                (SPRING, bytes) => bytes.try_into().ok().map(i64::from_be_bytes),
                (_, bytes) => str::from_utf8(bytes).ok()?.parse().ok(),
            };
            let topic = str::from_utf8(place("topic")?).ok().filter(|name| name.len() <= MAX_TOPIC_BYTES)?;
            let error = error_headers.iter().find_map(|name| header(&format!("{prefix}{name}")));
            Some(Origin {
                prefix,
                topic: topic.to_owned(),
                partition: number("partition").and_then(|number| number.try_into().ok()),
                offset: number("offset"),
                error: error.map(|text| {
                    String::from_utf8_lossy(&text[..text.len().min(MAX_ERROR_BYTES)]).into_owned()
                }),
            })
        })
    }

    /// The dead letter of a share group lacks the record's headers, and by default also its key and its value.
    pub fn is_incomplete(&self) -> bool {
        self.prefix == SHARE_GROUP
    }

    /// Whether a header was added to describe the failure.
    pub fn has_added(&self, header: &[u8]) -> bool {
        header.starts_with(self.prefix.as_bytes())
    }
}
