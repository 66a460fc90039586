//! Probes, the status and metrics.

use dhlrs_http::Options;
use dhlrs_node::{Node, StoreOptions};

use crate::world::World;

#[tokio::test]
async fn metrics_have_the_numbers_of_the_status() {
    let world = World::new().await;
    world.ok("PUT /v2/stores/main/wells/w1/level", "1").await;
    world.ok("PUT /v2/stores/field/a", "1").await;
    let stores = &world.json("/status").await["stores"];
    assert_eq!(stores[0]["rules"]["health"], "healthy");
    let metrics = world.ok("GET /metrics", "").await;
    for line in [
        r#"dhlrs_store_nodes{store="main"} 3"#.to_owned(),
        r#"dhlrs_store_ready{store="main"} 1"#.to_owned(),
        r#"dhlrs_rule_running{store="alarms",rule="dry"} 1"#.to_owned(),
        format!(
            r#"dhlrs_replica_events{{store="field"}} {}"#,
            stores[1]["feeds"]["events"]
        ),
        r#"dhlrs_http_request_duration_seconds_count{method="PUT",code="2xx"} 2"#.to_owned(),
    ] {
        assert!(
            metrics
                .lines()
                .any(|own| own.trim_end_matches(".0") == line),
            "{line}\n{metrics}"
        );
    }
}

#[tokio::test]
async fn a_mirror_without_a_copy_is_not_ready_and_a_stopped_node_is_not_healthy() {
    let node = Node::builder("test/main".parse().unwrap())
        .store(StoreOptions::mirror("copy", "far/away/main"));
    let node = node.start().await.unwrap();
    let router = dhlrs_http::router(&node, Options::new().trust_all_callers());
    let other = Node::builder("test/other".parse().unwrap())
        .start()
        .await
        .unwrap();
    let world = World::of(other, router).await;
    let readiness = world.ask("GET /readyz", "").await;
    assert_eq!(
        (readiness.status, &readiness.json()["waiting"][0]["name"]),
        (503, &"copy".into())
    );
    assert_eq!(
        world.json("/status").await["stores"][0]["mirror"]["health"],
        "failed"
    );
    world.ok("GET /healthz", "").await;
    let mut stream = world.follow("/v2/stores/copy?state=false", &[]).await;
    assert_eq!(stream.event().await.name, "begin");
    node.shutdown().await;
    assert_eq!(world.ask("GET /healthz", "").await.status, 503);
    assert_eq!(stream.event().await.name, "end");
}

#[tokio::test]
async fn the_description_has_each_url_with_its_parameters() {
    let description = World::new().await.json("/openapi.json").await;
    let urls = description["paths"].as_object().unwrap();
    assert!(urls.contains_key("/v2/nodes/{machine}/{process}/stores/{store}"));
    for (url, operations) in urls {
        let parameters = operations["parameters"].as_array().map_or(0, Vec::len);
        assert_eq!(parameters, url.matches('{').count(), "{url}");
    }
}
