//! The setting that selects the transactional ids which get early acknowledgements.

use super::{ConfigError, Settings};
use ottla_pattern::{Alphabet, Re2Pattern};

const KEY: &str = "ottla.transactions.early.ack.pattern";
/// The value that also keeps Kafka Streams from getting them.
const OFF: &str = "off";
/// Limits the pattern's size, because it is matched on a network thread for every commit. This is enough for a list of
/// about a hundred names.
const MAX_PROGRAM_BYTES: usize = 128 << 10;

impl Settings {
    /// Whether Kafka Streams gets early acknowledgements without matching the pattern.
    pub fn has_early_acks_for_streams(&self) -> bool {
        self.value(KEY).is_none_or(|value| !value.trim().eq_ignore_ascii_case(OFF))
    }

    /// Compiles `ottla.transactions.early.ack.pattern`; none if it is empty or `off`.
    ///
    /// # Errors
    /// The value is not a regular expression, or is too large.
    pub fn early_ack_pattern(&self) -> Result<Option<Re2Pattern>, ConfigError> {
        let Some(value) =
            self.value(KEY).filter(|value| !value.trim().is_empty() && self.has_early_acks_for_streams())
        else {
            return Ok(None);
        };
        let expected = match Re2Pattern::compile(value.trim(), Alphabet::Unicode) {
            Ok(pattern) if pattern.program_bytes() <= MAX_PROGRAM_BYTES => return Ok(Some(pattern)),
            Ok(_) => "a shorter regular expression, such as billing-.*".to_owned(),
            Err(error) => format!("a regular expression, such as billing-.* ({error})"),
        };
        Err(ConfigError::BadValue { name: KEY.to_owned(), value, expected })
    }
}
