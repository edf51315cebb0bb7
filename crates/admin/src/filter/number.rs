//! A JSON number of any size, which compares exactly.

use std::cmp::Ordering;

/// The number `0.DIGITS` times ten to the power of `exponent`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ExactNumber {
    /// -1, 0 or 1.
    sign: i8,
    exponent: i64,
    /// Without zeros at either end.
    digits: String,
}

impl ExactNumber {
    /// None unless the text is a number in JSON's syntax.
    pub(super) fn parse(text: &str) -> Option<ExactNumber> {
        let unsigned = text.strip_prefix('-').unwrap_or(text);
        let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, "0"));
        let is_digits = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
        if !is_digits(whole) || !is_digits(fraction) || (whole.len() > 1 && whole.starts_with('0')) {
            return None;
        }
        let all = [whole, fraction].concat();
        let significant = all.trim_start_matches('0');
        let point = significant.len() as i64 - fraction.len() as i64;
        let exponent = exponent.parse::<i64>().ok()?.checked_add(point)?;
        if significant.is_empty() {
            return Some(ExactNumber::default());
        }
        let sign = if text.starts_with('-') { -1 } else { 1 };
        Some(ExactNumber { sign, exponent, digits: significant.trim_end_matches('0').to_owned() })
    }
}

impl Ord for ExactNumber {
    fn cmp(&self, other: &ExactNumber) -> Ordering {
        let magnitude = (self.exponent, &self.digits).cmp(&(other.exponent, &other.digits));
        self.sign.cmp(&other.sign).then(if self.sign < 0 { magnitude.reverse() } else { magnitude })
    }
}

impl PartialOrd for ExactNumber {
    fn partial_cmp(&self, other: &ExactNumber) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_ordered_by_their_values() {
        let ascending = [
            "-1e3",
            "-20",
            "-1.5",
            "-0.01",
            "0",
            "0.009",
            "0.01",
            "1",
            "1.000000000000000000001",
            "9",
            "1e1",
        ];
        let numbers = ascending.map(|text| ExactNumber::parse(text).unwrap());
        assert!(numbers.is_sorted_by(|left, right| left < right));
        assert_eq!(ExactNumber::parse("100e-2"), ExactNumber::parse("1.0"));
        assert_eq!(["007", "1.", "", "1e"].map(ExactNumber::parse), [None, None, None, None]);
    }
}
