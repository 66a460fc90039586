//! Generates the metrics reference page from the table of metrics.

use std::{env, fs};

use serde_json::json;

use super::{DURATIONS_HELP, DURATIONS_NAME, Kind, METRICS};

const PAGE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../docs/reference/metrics.md"
);
const OPENING: &str = "\
<!-- `DHLRS_WRITE_PAGES=1 cargo test -p dhlrs-http --lib metrics` makes this page. -->

# Metrics

`/metrics` exports these Prometheus metrics. [Alert rules](../guides/containers.md#prometheus) are included. A metric is absent if
the node does not use the feature. A name that ends in `_total` is a counter, and the others are gauges. \"Whether\" means 1 or 0.

| metric | labels | meaning |
|---|---|---|
";

#[test]
fn the_page_lists_each_metric() {
    let store = json!({
        "forwards": [{}], "backlogs": [{}], "sources": [{}], "feeds": { "peers": [{}] }, "cluster": { "roster": [{}] },
        "rules": { "rules": { "a": {} }, "functions": { "a": {} } },
        "primitives": { "queues": { "a": { "jobs": { "a": 0 } } }, "actors": { "a": {} } },
    });
    let one_of_each =
        json!({ "problem_counts": { "a": 0 }, "peers": [{}], "topics": [{}], "stores": [store] });
    let mut page = OPENING.to_owned();
    for (name, rows, _, kind, help) in METRICS {
        let (labels, _) = rows.of(&one_of_each).remove(0);
        let labels = Vec::from_iter(labels.iter().map(|(label, _)| *label)).join(", ");
        let ending = match kind {
            Kind::Counter | Kind::TotalSeconds => "_total",
            Kind::Gauge | Kind::Seconds | Kind::Is(_) => "",
        };
        page += &format!("| `dhlrs_{name}{ending}` | {labels} | {help} |\n");
    }
    page += &format!(
        "| `dhlrs_{DURATIONS_NAME}` | method, code | {DURATIONS_HELP}, as a histogram |\n"
    );
    if env::var_os("DHLRS_WRITE_PAGES").is_some() {
        fs::write(PAGE, &page).unwrap();
    }
    assert!(
        fs::read_to_string(PAGE).unwrap() == page,
        "{PAGE} is outdated: run the command in its first line"
    );
}
