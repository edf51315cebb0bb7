//! AWS's list prices, and the file that replaces them.

use crate::arguments::bounded;
use crate::failure::Failure;
use std::collections::BTreeMap;
use std::path::Path;

const SECONDS_PER_MONTH: f64 = 30.0 * 86_400.0;
/// Dollars for a million requests of each class, in Amazon S3 Standard in us-east-1.
pub(super) const REQUEST_PRICES: [(&str, f64); 4] =
    [("put", 5.0), ("list", 5.0), ("get", 0.4), ("delete", 0.0)];
pub(super) const CROSS_ZONE: &str = "cross_zone_gb";
pub(super) const BUCKET: &str = "bucket_gb";
/// Dollars for a GB. Between zones, AWS charges half of the price at each end. Traffic to a bucket is free unless it
/// passes through a NAT gateway.
const TRAFFIC_PRICES: [(&str, f64); 2] = [(CROSS_ZONE, 0.02), (BUCKET, 0.0)];

#[derive(Debug)]
pub(super) struct Prices(BTreeMap<&'static str, f64>);

impl Prices {
    pub(super) fn read(file: Option<&Path>) -> Result<Prices, Failure> {
        let Some(file) = file else { return Ok(Prices::defaults()) };
        let refused = |why: String| Failure::usage(format!("--prices {}: {why}", file.display()));
        let bytes =
            bounded::read_file(file, bounded::SMALL_FILE_MIB).map_err(|error| refused(error.to_string()))?;
        let text = ottla_text::decode("", &bytes).map_err(|error| refused(error.to_string()))?;
        Prices::parse(&text).map_err(refused)
    }

    fn defaults() -> Prices {
        Prices(REQUEST_PRICES.into_iter().chain(TRAFFIC_PRICES).collect())
    }

    fn parse(text: &str) -> Result<Prices, String> {
        let line_at = |index: usize| 1 + text.bytes().take(index).filter(|byte| *byte == b'\n').count();
        let given: BTreeMap<toml::Spanned<String>, toml::Value> = toml::from_str(text).map_err(|error| {
            format!("line {}: {}", line_at(error.span().map_or(0, |span| span.start)), error.message())
        })?;
        let mut prices = Prices::defaults();
        for (key, value) in given {
            let name = key.get_ref().as_str();
            let wrong = |why| format!("line {}: {} {why}", line_at(key.span().start), name.escape_debug());
            let Some(price) = prices.0.get_mut(name) else {
                return Err(wrong("is not one of put, list, get, delete, cross_zone_gb and bucket_gb"));
            };
            let number = value.as_float().or(value.as_integer().map(|whole| whole as f64));
            *price = number.ok_or_else(|| wrong("must be a number without quotes, such as 0.02"))?;
        }
        Ok(prices)
    }

    /// The monthly price of so many requests of a class per second.
    pub(super) fn of_requests(&self, class: &str, per_second: f64) -> f64 {
        per_second * SECONDS_PER_MONTH / 1e6 * self.0[class]
    }

    /// The monthly price of traffic of the kind [`CROSS_ZONE`] or [`BUCKET`].
    pub(super) fn of_traffic(&self, kind: &str, bytes_per_second: f64) -> f64 {
        bytes_per_second * SECONDS_PER_MONTH / 1e9 * self.0[kind]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_replaces_some_prices() {
        let prices = Prices::parse("put = 8\nbucket_gb = 0.045").unwrap();
        let monthly = [
            prices.of_requests("put", 10.0),
            prices.of_traffic(BUCKET, 1e6),
            prices.of_traffic(CROSS_ZONE, 1e6),
        ];
        assert_eq!(monthly.map(f64::round), [207.0, 117.0, 52.0]);
    }

    #[test]
    fn an_error_names_its_line() {
        for (text, start) in [
            ("put = 5\nget = \"0.4\"", "line 2: get must be a number"),
            ("\n\npost = 5", "line 3: post is not one of"),
            ("put = 5\nget = 0,4", "line 2: "),
        ] {
            let error = Prices::parse(text).unwrap_err();
            assert!(error.starts_with(start), "{error}");
        }
    }
}
