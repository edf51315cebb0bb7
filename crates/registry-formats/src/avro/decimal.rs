//! Decimals as text. The binary form is an integer in big-endian two's complement, and a scale.

use super::fault::Fault;
use num_bigint::{BigInt, Sign};

/// The longest integer, in bytes. A conversion takes quadratic time.
pub(super) const MAX_BYTES: usize = 1024;
/// The largest scale that is written without an exponent.
const MAX_PLAIN_SCALE: i64 = 1000;
/// The most digits that [`MAX_BYTES`] always hold.
const MAX_DIGITS: usize = 2465;

/// The number `digits` times ten to the power of minus `scale`.
pub(super) struct Decimal {
    is_negative: bool,
    /// Without zeros at the start, so empty for 0.
    digits: String,
    pub(super) scale: i64,
}

impl Decimal {
    pub(super) fn from_bytes(bytes: &[u8], scale: i64) -> Result<Decimal, Fault> {
        if bytes.len() > MAX_BYTES {
            return Err(Fault::limit(format!(
                "the decimal has {} bytes, but the limit is {MAX_BYTES}",
                bytes.len()
            )));
        }
        let number = BigInt::from_signed_bytes_be(bytes);
        let (is_negative, digits) = (number.sign() == Sign::Minus, number.magnitude().to_string());
        Ok(Decimal { is_negative, digits: digits.trim_start_matches('0').to_owned(), scale })
    }

    /// Reads a number such as `-12.50` or `1e-7`.
    pub(super) fn parse(text: &str) -> Option<Decimal> {
        let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
        let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let digits = [whole, fraction].concat();
        if digits.is_empty() || !digits.bytes().all(|digit| digit.is_ascii_digit()) {
            return None;
        }
        let scale = i64::try_from(fraction.len()).ok()?.checked_sub(exponent.parse().ok()?)?;
        let digits = digits.trim_start_matches('0').to_owned();
        let is_in_range = digits.len() <= MAX_DIGITS && i32::try_from(scale).is_ok();
        is_in_range.then(|| Decimal { is_negative: text.starts_with('-'), digits, scale })
    }

    fn significant_digits(&self) -> usize {
        self.digits.trim_end_matches('0').len()
    }

    /// The same number with the scale of a schema. It is never rounded.
    pub(super) fn rescale(mut self, precision: usize, scale: i64) -> Result<Decimal, Fault> {
        if !self.digits.is_empty() {
            let length = self.digits.len() as i64 + scale - self.scale;
            if length < self.significant_digits() as i64 {
                return Err(Fault::new(format!(
                    "the decimal has more than {scale} digits after the point; round it"
                )));
            }
            let limit = precision.min(MAX_DIGITS);
            let Some(length) = usize::try_from(length).ok().filter(|length| *length <= limit) else {
                return Err(Fault::new(format!(
                    "the decimal has {length} digits, but its type allows {limit}"
                )));
            };
            self.digits = format!("{:0<length$.length$}", self.digits);
        }
        self.scale = scale;
        Ok(self)
    }

    /// The integer in the fewest bytes, but in `min_bytes` at least.
    pub(super) fn to_bytes(&self, min_bytes: usize) -> Vec<u8> {
        // Zero has no digits.
        let magnitude: BigInt = self.digits.parse().unwrap_or_default();
        let number = if self.is_negative { -magnitude } else { magnitude };
        let bytes = number.to_signed_bytes_be();
        let padding = if number.sign() == Sign::Minus { 0xff } else { 0 };
        [vec![padding; min_bytes.saturating_sub(bytes.len())], bytes].concat()
    }

    pub(super) fn to_text(&self) -> String {
        let sign = if self.is_negative { "-" } else { "" };
        match self.scale {
            0 => format!("{sign}{:0>1}", self.digits),
            1..=MAX_PLAIN_SCALE => {
                let scale = self.scale as usize;
                let padded = format!("{:0>width$}", self.digits, width = scale + 1);
                let (whole, fraction) = padded.split_at(padded.len() - scale);
                format!("{sign}{whole}.{fraction}")
            }
            _ => format!("{sign}{:0>1}E{:+}", self.digits, -self.scale),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn conversions_agree_with_i128(number: i128, shift in 0..128u32) {
            let number = number >> shift;
            let text = Decimal::from_bytes(&number.to_be_bytes(), 0).unwrap().to_text();
            prop_assert_eq!(&text, &number.to_string());
            let decimal = Decimal::parse(&text).unwrap();
            prop_assert_eq!(decimal.to_bytes(16), number.to_be_bytes());
            let bits = 129 - (number ^ (number >> 127)).leading_zeros() as usize;
            prop_assert_eq!(decimal.to_bytes(1), &number.to_be_bytes()[16 - bits.div_ceil(8)..]);
        }
    }
}
