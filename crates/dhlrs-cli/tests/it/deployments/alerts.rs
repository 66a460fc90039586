//! The alerts use only names that a node exports. `promtool` cannot know these names.

use super::files::{repository_file, yaml};
use crate::world::World;

#[test]
fn each_metric_label_and_problem_kind_of_the_alerts_exists() {
    let world = World::new();
    let node = world.serve(&["--store", "main"]);
    let status = node.dhlrs(&world, &["status", "--json"]).ok();
    let status: serde_json::Value = serde_json::from_str(&status).unwrap();
    let promtool_test = repository_file("packaging/prometheus-alerts.test.yml");
    let file = yaml("packaging/prometheus-alerts.yml");
    let groups = file["groups"].as_array().unwrap().iter();
    for rule in groups.flat_map(|group| group["rules"].as_array().unwrap()) {
        let alert = &rule["alert"];
        assert!(
            promtool_test.contains(&format!("alertname={alert}")),
            "{alert} has no test"
        );
        let summary = rule["annotations"]["summary"].as_str().unwrap();
        for selector in rule["expr"].as_str().unwrap().split("dhlrs_").skip(1) {
            let metric = first_word(selector);
            let mut used = Vec::from_iter(summary.split("$labels.").skip(1).map(first_word));
            let matchers = selector.split(['{', '}']).nth(1).unwrap_or_default();
            for matcher in matchers.split_terminator(',') {
                used.push(first_word(matcher.trim()));
                if metric == "problems" {
                    for kind in matcher.split('"').nth(1).unwrap().split('|') {
                        assert!(
                            status["problem_counts"][kind].is_number(),
                            "{alert}: {kind}"
                        );
                    }
                }
            }
            let labels = labels_of(metric);
            for label in used {
                assert!(
                    labels.iter().any(|own| own == label),
                    "{alert}: {metric} lacks {label}"
                );
            }
        }
    }
}

/// The labels of a metric after a scrape. The reference page is generated from the exporter's table.
fn labels_of(metric: &str) -> Vec<String> {
    let page = repository_file("docs/reference/metrics.md");
    let Some((_, row)) = page.split_once(&format!("| `dhlrs_{metric}` |")) else {
        panic!("there is no metric dhlrs_{metric}");
    };
    let labels = row.split('|').next().unwrap().split(',');
    labels
        .chain(["instance", "job"])
        .map(|label| label.trim().to_owned())
        .collect()
}

fn first_word(text: &str) -> &str {
    text.split(|c: char| !c.is_alphanumeric() && c != '_')
        .next()
        .unwrap()
}
