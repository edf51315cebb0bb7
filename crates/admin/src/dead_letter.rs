//! Where a dead letter came from and why, by the headers of share groups, Kafka Connect, Kafka Streams and Spring.

const MAX_TOPIC_BYTES: usize = 249;
const MAX_ERROR_BYTES: usize = 500;

/// The headers that one framework writes.
#[derive(Debug)]
struct Convention {
    /// The prefix of the headers `topic`, `partition` and `offset`.
    place: &'static str,
    /// Whether numbers are big-endian integers instead of text.
    has_binary_numbers: bool,
    /// The headers that can describe the error, most useful first.
    errors: &'static [&'static str],
    /// The prefixes of all headers that describe the failure or count the attempts.
    added: &'static [&'static str],
}

const SHARE_GROUP: &str = "__dlq.errors.";
const SPRING_RETRY: &str = "kafka_original-";
/// A record can collect the headers of both of Spring Kafka's conventions.
const SPRING_HEADERS: &[&str] = &[
    "kafka_dlt-",
    SPRING_RETRY,
    "kafka_exception-",
    "kafka_key-exception-",
    "retry_topic-",
    "springDeserializerException",
];

const CONVENTIONS: &[Convention] = &[
    Convention {
        place: SHARE_GROUP,
        has_binary_numbers: false,
        errors: &["__dlq.errors.message"],
        added: &[SHARE_GROUP],
    },
    Convention {
        place: "__connect.errors.",
        has_binary_numbers: false,
        errors: &["__connect.errors.exception.message", "__connect.errors.exception.class.name"],
        added: &["__connect.errors."],
    },
    Convention {
        place: "__streams.errors.",
        has_binary_numbers: false,
        errors: &["__streams.errors.message", "__streams.errors.exception"],
        added: &["__streams.errors."],
    },
    // Spring Kafka's DeadLetterPublishingRecoverer.
    Convention {
        place: "kafka_dlt-original-",
        has_binary_numbers: true,
        errors: &[
            "kafka_dlt-exception-message",
            "kafka_dlt-exception-cause-fqcn",
            "kafka_dlt-exception-fqcn",
        ],
        added: SPRING_HEADERS,
    },
    // Spring Kafka's @RetryableTopic.
    Convention {
        place: SPRING_RETRY,
        has_binary_numbers: true,
        errors: &["kafka_exception-message", "kafka_exception-cause-fqcn", "kafka_exception-fqcn"],
        added: SPRING_HEADERS,
    },
    // Spring Cloud Stream. Applications have headers of their own that begin with `x-original-`.
    Convention {
        place: "x-original-",
        has_binary_numbers: true,
        errors: &["x-exception-message", "x-exception-fqcn"],
        added: &[
            "x-original-topic",
            "x-original-partition",
            "x-original-offset",
            "x-original-timestamp",
            "x-exception-",
        ],
    },
];

/// What the headers of a dead letter say. Any producer can write them.
#[derive(Clone, Debug)]
pub struct Origin {
    convention: &'static Convention,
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
    /// Takes the names and values of a record's headers, in their order. `None` if the record is not a dead letter.
    pub fn of<'a>(headers: impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)> + Clone) -> Option<Origin> {
        // Frameworks append their headers, so the last ones describe the latest failure.
        let convention = headers.clone().filter_map(|(name, _)| Convention::with_topic_in(name)).last()?;
        let values = |name: String| {
            headers.clone().filter(move |(own, _)| *own == name.as_bytes()).map(|(_, value)| value)
        };
        let place = |name: &str| {
            let mut values = values(format!("{}{name}", convention.place));
            // The later places of a retried record are its retry topics.
            if convention.place == SPRING_RETRY { values.next()? } else { values.last()? }
        };
        let topic = str::from_utf8(place("topic")?).ok().filter(|name| name.len() <= MAX_TOPIC_BYTES)?;
        let number = |name| convention.number(place(name)?);
        let error = convention.errors.iter().find_map(|name| values((*name).to_owned()).last()?);
        Some(Origin {
            convention,
            topic: topic.to_owned(),
            partition: number("partition").and_then(|number| number.try_into().ok()),
            offset: number("offset"),
            error: error
                .map(|text| String::from_utf8_lossy(&text[..text.len().min(MAX_ERROR_BYTES)]).into_owned()),
        })
    }

    /// The dead letter of a share group lacks the record's headers, and by default also its key and its value.
    pub fn is_incomplete(&self) -> bool {
        self.convention.place == SHARE_GROUP
    }

    /// Whether a header was added to describe the failure or to count the attempts.
    pub fn has_added(&self, header: &[u8]) -> bool {
        self.convention.added.iter().any(|prefix| header.starts_with(prefix.as_bytes()))
    }
}

impl Convention {
    /// The convention in which this header names the original topic.
    fn with_topic_in(header: &[u8]) -> Option<&'static Convention> {
        let prefix = header.strip_suffix(b"topic")?;
        CONVENTIONS.iter().find(|convention| convention.place.as_bytes() == prefix)
    }

    fn number(&self, bytes: &[u8]) -> Option<i64> {
        match bytes {
            _ if !self.has_binary_numbers => str::from_utf8(bytes).ok()?.parse().ok(),
            &[a, b, c, d] => Some(i32::from_be_bytes([a, b, c, d]).into()),
            _ => bytes.try_into().ok().map(i64::from_be_bytes),
        }
    }
}
