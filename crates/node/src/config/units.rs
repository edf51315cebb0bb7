//! Sizes and times with units. The protocol takes plain numbers only, as in Kafka, so units are converted before.

use bytesize::ByteSize;

/// The endings of keys for times, with their unit in milliseconds.
const TIME_UNITS: [(&str, u128); 4] =
    [(".ms", 1), (".seconds", 1000), (".minutes", 60_000), (".hours", 3_600_000)];

/// Converts a value such as `7d` or `1GiB` to a number in the unit that the name of its key ends with. Any other value
/// stays as it is, also a time that is no whole number of that unit.
///
/// ```
/// # use ottla_node as ottla;
/// assert_eq!(ottla::without_unit("retention.ms", "7d"), "604800000");
/// assert_eq!(ottla::without_unit("log.retention.hours", "2d 1h"), "49");
/// assert_eq!(ottla::without_unit("log.retention.hours", "90min"), "90min");
/// assert_eq!(ottla::without_unit("retention.bytes", "1GiB"), "1073741824");
/// assert_eq!(ottla::without_unit("retention.bytes", "-1"), "-1");
/// ```
pub fn without_unit(name: &str, value: &str) -> String {
    convert(name, value.trim()).map_or_else(|| value.to_owned(), |number| number.to_string())
}

fn convert(name: &str, value: &str) -> Option<u128> {
    if [".bytes", ".buffer.size", ".receive.size"].iter().any(|ending| name.ends_with(ending)) {
        let size = value.parse::<ByteSize>().ok().filter(|_| value.ends_with(char::is_alphabetic))?;
        return Some(size.as_u64().into());
    }
    let unit_nanos = TIME_UNITS.iter().find(|(ending, _)| name.ends_with(ending))?.1 * 1_000_000;
    let nanos = humantime::parse_duration(value).ok()?.as_nanos();
    nanos.is_multiple_of(unit_nanos).then_some(nanos / unit_nanos)
}
