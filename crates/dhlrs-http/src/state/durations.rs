//! The histogram of the durations of requests.

use std::time::Duration;

use axum::http::{Method, StatusCode};
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};

type RequestLabels = [(&'static str, &'static str); 2];

/// The time to the response headers, by method and status class.
#[derive(Debug)]
pub(crate) struct Durations(pub(crate) Family<RequestLabels, Histogram, fn() -> Histogram>);

impl Durations {
    pub(crate) fn new() -> Self {
        Self(Family::new_with_constructor(|| {
            Histogram::new(exponential_buckets(0.000_25, 4.0, 9))
        }))
    }

    pub(crate) fn observe(&self, method: &Method, status: StatusCode, took: Duration) {
        let known = ["GET", "PUT", "POST", "PATCH", "DELETE", "HEAD", "OPTIONS"];
        let method = known.into_iter().find(|name| *name == method.as_str());
        let class = match status.as_u16() {
            ..400 => "2xx",
            400..500 => "4xx",
            _ => "5xx",
        };
        let labels = [("method", method.unwrap_or("other")), ("code", class)];
        self.0.get_or_create(&labels).observe(took.as_secs_f64());
    }
}
