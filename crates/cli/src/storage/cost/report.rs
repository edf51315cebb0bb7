//! Prints the usage with its monthly prices.

use super::prices::{BUCKET, CROSS_ZONE, Prices};
use super::{Requests, Traffic, Usage};
use crate::failure::Failure;
use crate::output::out::Out;
use serde_json::{Value, json};

impl Usage {
    pub(super) fn json(&self, prices: &Prices) -> Value {
        let requests = self.requests.iter().map(|Requests { purpose, class, per_second }| {
            let per_month = prices.of_requests(class, *per_second);
            json!({ "purpose": purpose, "class": class, "per_second": per_second, "per_month": per_month })
        });
        let rows = |kind, traffic: &[Traffic]| {
            Vec::from_iter(traffic.iter().map(|Traffic { purpose, bytes_per_second }| {
                let per_month = prices.of_traffic(kind, *bytes_per_second);
                json!({ "purpose": purpose, "bytes_per_second": bytes_per_second, "per_month": per_month })
            }))
        };
        json!({
            "requests": Vec::from_iter(requests),
            "per_second": self.requests_per_second(),
            "per_month": self.price_of_requests(prices),
            "traffic": rows(CROSS_ZONE, &self.traffic),
            "traffic_per_month": prices.of_traffic(CROSS_ZONE, total(&self.traffic)),
            "bucket_traffic": rows(BUCKET, &self.bucket_traffic),
            "bucket_traffic_per_month": prices.of_traffic(BUCKET, total(&self.bucket_traffic)),
        })
    }

    pub(super) fn print(&self, prices: &Prices, out: &mut Out) -> Result<(), Failure> {
        let row = |purpose: &str, class: &str, per_second: f64, price: f64| {
            vec![purpose.to_owned(), class.to_owned(), format!("{per_second:.2}"), format!("{price:.2}")]
        };
        let mut rows = Vec::from_iter(self.requests.iter().map(|one| {
            row(&one.purpose, one.class, one.per_second, prices.of_requests(one.class, one.per_second))
        }));
        rows.push(row("all", "", self.requests_per_second(), self.price_of_requests(prices)));
        out.table(&["FOR", "CLASS", "REQUESTS/S", "PRICE/MONTH"], &rows)?;
        let tables = [
            ("BETWEEN ZONES", CROSS_ZONE, &self.traffic),
            ("TO AND FROM THE BUCKET", BUCKET, &self.bucket_traffic),
        ];
        for (title, kind, traffic) in tables.into_iter().filter(|(.., traffic)| !traffic.is_empty()) {
            let rows = traffic
                .iter()
                .map(|one| (&*one.purpose, one.bytes_per_second))
                .chain([("total", total(traffic))]);
            let rows = Vec::from_iter(rows.map(|(purpose, bytes)| {
                let price = prices.of_traffic(kind, bytes);
                vec![purpose.to_owned(), format!("{:.3}", bytes / 1e6), format!("{price:.2}")]
            }));
            out.line("")?;
            out.table(&[title, "MB/S", "PRICE/MONTH"], &rows)?;
        }
        Ok(())
    }

    fn requests_per_second(&self) -> f64 {
        self.requests.iter().map(|one| one.per_second).sum()
    }

    fn price_of_requests(&self, prices: &Prices) -> f64 {
        self.requests.iter().map(|one| prices.of_requests(one.class, one.per_second)).sum()
    }
}

/// Unlike `sum`, this is not -0 for an empty list.
fn total(traffic: &[Traffic]) -> f64 {
    traffic.iter().fold(0.0, |sum, one| sum + one.bytes_per_second)
}
