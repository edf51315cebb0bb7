//! Exact comparison and division of JSON numbers, which are integers of 64 bits or floats.

use serde_json::Number;
use std::cmp::Ordering;

/// One end of a range of numbers.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Bound {
    pub(super) limit: Number,
    pub(super) exclusive: bool,
}

/// Which end of a range a bound is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    Lower,
    Upper,
}

impl Bound {
    /// Whether every number within this bound is within `other`, a bound of the same end.
    pub(super) fn implies(&self, other: &Bound, end: End) -> bool {
        match compare(&self.limit, &other.limit) {
            Ordering::Equal => self.exclusive || !other.exclusive,
            order => (order == Ordering::Greater) == (end == End::Lower),
        }
    }

    pub(super) fn admits(&self, number: &Number, end: End) -> bool {
        Bound { limit: number.clone(), exclusive: false }.implies(self, end)
    }

    /// The bound of the other end that admits exactly the other numbers.
    pub(super) fn complement(&self) -> Bound {
        Bound { limit: self.limit.clone(), exclusive: !self.exclusive }
    }

    /// The tightest bound that admits the same integers.
    pub(super) fn for_integers(&self, end: End) -> Bound {
        let limit = float(&self.limit);
        if limit.abs() >= 1e15 {
            return self.clone();
        }
        let limit = match (end, self.exclusive) {
            (End::Lower, false) => limit.ceil(),
            (End::Lower, true) => limit.floor() + 1.0,
            (End::Upper, false) => limit.floor(),
            (End::Upper, true) => limit.ceil() - 1.0,
        };
        Bound { limit: Number::from(limit as i64), exclusive: false }
    }
}

fn float(number: &Number) -> f64 {
    number.as_f64().unwrap_or_default()
}

pub(super) fn is_integer(number: &Number) -> bool {
    float(number).fract() == 0.0
}

/// One form for equal numbers: `1.0` becomes `1`.
pub(super) fn canonical(number: &Number) -> Number {
    let integer = (number.is_f64() && is_integer(number)).then(|| float(number) as i128);
    integer.and_then(Number::from_i128).unwrap_or_else(|| number.clone())
}

fn compare(left: &Number, right: &Number) -> Ordering {
    // Integers above 2^53 may differ and round to the same float.
    let whole = |number: &Number| number.as_i128().unwrap_or_else(|| float(number) as i128);
    let rounded = float(left).partial_cmp(&float(right)).unwrap_or(Ordering::Equal);
    rounded.then_with(|| whole(left).cmp(&whole(right)))
}

/// Whether `number` is a multiple of `divisor`, with both read as the decimals that they print as.
pub(super) fn is_multiple(number: &Number, divisor: &Number) -> bool {
    let Some((digits, exponent)) = decimal(number) else { return false };
    let Some((divisor, divisor_exponent)) = decimal(divisor).filter(|(digits, _)| *digits != 0) else {
        return false;
    };
    let shift = exponent - divisor_exponent;
    if shift >= 0 {
        // The divisor has fewer than 80 factors 2 or 5, so further zeros change nothing.
        return (0..shift.min(80)).fold(digits % divisor, |rest, _| rest * 10 % divisor) == 0;
    }
    let scaled = 10_u128.checked_pow(shift.unsigned_abs()).and_then(|scale| scale.checked_mul(divisor));
    scaled.map_or(digits == 0, |divisor| digits.is_multiple_of(divisor))
}

/// The digits of a number without its sign, and their power of ten.
fn decimal(number: &Number) -> Option<(u128, i32)> {
    let text = number.to_string();
    let (mantissa, exponent) = text.split_once('e').unwrap_or((&text, "0"));
    let mantissa = mantissa.trim_start_matches('-');
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let digits = format!("{whole}{fraction}").parse().ok()?;
    Some((digits, exponent.parse::<i32>().ok()? - fraction.len() as i32))
}
