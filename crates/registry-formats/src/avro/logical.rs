//! Which logical type a type has. One that is unknown or does not fit its type is ignored, as the specification says.

use super::decimal;
use super::syntax::{Json, Members};
use super::time::TimeType;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Logical {
    Decimal { precision: u32, scale: u32 },
    BigDecimal,
    Uuid,
    Duration,
    Time(TimeType),
}

/// The logical type of a primitive type with this name.
pub(super) fn of_primitive(type_name: &str, properties: &Members) -> Option<Logical> {
    let time = match (type_name, name(properties)?) {
        ("bytes", "decimal") => return decimal_type(properties, u32::MAX),
        ("bytes", "big-decimal") => return Some(Logical::BigDecimal),
        ("string", "uuid") => return Some(Logical::Uuid),
        ("int", "date") => TimeType::Date,
        ("int", "time-millis") => TimeType::Time { digits: 3 },
        ("long", "time-micros") => TimeType::Time { digits: 6 },
        ("long", "timestamp-millis") => TimeType::Timestamp { digits: 3 },
        ("long", "timestamp-micros") => TimeType::Timestamp { digits: 6 },
        ("long", "timestamp-nanos") => TimeType::Timestamp { digits: 9 },
        ("long", "local-timestamp-millis") => TimeType::LocalTimestamp { digits: 3 },
        ("long", "local-timestamp-micros") => TimeType::LocalTimestamp { digits: 6 },
        ("long", "local-timestamp-nanos") => TimeType::LocalTimestamp { digits: 9 },
        _ => return None,
    };
    Some(Logical::Time(time))
}

/// The logical type of a `fixed` with `size` bytes.
pub(super) fn of_fixed(size: usize, properties: &Members) -> Option<Logical> {
    match (name(properties)?, size) {
        ("uuid", 16) => Some(Logical::Uuid),
        ("duration", 12) => Some(Logical::Duration),
        ("decimal", 1..=decimal::MAX_BYTES) => {
            decimal_type(properties, ((8 * size - 1) as f64 * std::f64::consts::LOG10_2) as u32)
        }
        _ => None,
    }
}

pub(super) fn name(properties: &Members) -> Option<&str> {
    if let Json::String(name) = properties.get("logicalType")? { Some(name) } else { None }
}

fn decimal_type(properties: &Members, max_precision: u32) -> Option<Logical> {
    let number = |json: &Json| u32::try_from(json.as_i32()?).ok();
    let precision = number(properties.get("precision")?)?;
    let scale = properties.get("scale").map_or(Some(0), number)?;
    ((1..=max_precision).contains(&precision) && scale <= precision)
        .then_some(Logical::Decimal { precision, scale })
}
