//! The URL of a store without `/v2`.

use axum::Router;
use axum::routing::get;
use dhlrs_http::{Options, Tokens};
use dhlrs_node::{Node, StoreOptions};
use serde_json::json;

use crate::world::{Answer, World};

#[track_caller]
fn points_to(answer: &Answer, url: &str) {
    let error = json!({
        "kind": "no_url",
        "message": "the URL of a store needs the prefix /v2",
        "hint": format!("use {url}"),
    });
    assert_eq!(
        (answer.status, answer.json()),
        (404, json!({ "error": error }))
    );
    assert_eq!(answer.header("content-type"), Some("application/json"));
    assert_eq!(answer.header("x-content-type-options"), Some("nosniff"));
    assert_eq!(answer.header("location"), None);
}

#[tokio::test]
async fn each_method_gets_the_right_url_and_changes_nothing() {
    let world = World::new().await;
    world.ok("PUT /v2/stores/main/a", "1").await;
    for url in [
        "/stores",
        "/stores/",
        "/stores/main",
        "/stores/main/a?add&reason=a+b%21",
        "/stores/main/%3Cb%3E%0D%0A%FF/\"\\?x=%22",
        "/transactions/main?reason=r",
        "/nodes/test/main/stores/main/a",
        "/nodes/far/away/transactions/main",
    ] {
        for method in ["GET", "PUT", "PATCH", "POST", "DELETE", "OPTIONS", "TRACE"] {
            let answer = world.ask(&format!("{method} {url}"), "2").await;
            points_to(&answer, &format!("/v2{url}"));
        }
        assert_eq!(world.ask(&format!("HEAD {url}"), "").await.status, 404);
        points_to(
            &world.follow(url, &[]).await.whole().await,
            &format!("/v2{url}"),
        );
    }
    assert_eq!(world.json("/v2/stores/main").await, json!({ "a": 1 }));
}

#[tokio::test]
async fn the_url_of_the_hint_accepts_the_option_lists() {
    let world = World::new().await;
    world.ok("PUT /v2/stores/main/l", r#"[{"a":1}]"#).await;
    let url = "/v2/stores/main/l?lists";
    points_to(&world.ask("GET /stores/main/l?lists", "").await, url);
    assert_eq!(world.json(url).await, json!([{ "a": 1 }]));
}

#[tokio::test]
async fn the_answer_depends_on_neither_the_token_nor_the_store() {
    let tokens = Tokens::parse("till-0123456789abcde read main/a").unwrap();
    let world = World::with(Options::new().tokens(tokens)).await;
    for header in ["Accept: */*", "Authorization: Bearer till-0123456789abcde"] {
        for url in ["/stores/main/a", "/stores/field", "/stores/nope"] {
            let answer = world.ask_with(&format!("GET {url}"), &[header], "").await;
            points_to(&answer, &format!("/v2{url}"));
        }
    }
}

#[tokio::test]
async fn a_page_of_an_allowed_origin_can_read_the_hint() {
    let site = "https://app.example.org";
    let world = World::with(Options::new().trust_all_callers().origin(site)).await;
    let origin = format!("Origin: {site}");
    let headers = [&origin, "Access-Control-Request-Method: PUT"];
    let preflight = world.ask_with("OPTIONS /stores/main/a", &headers, "").await;
    assert_eq!(preflight.status, 204);
    assert!(
        preflight
            .header("access-control-allow-methods")
            .unwrap()
            .contains("PUT")
    );
    let answer = world.ask_with("PUT /stores/main/a", &[&origin], "1").await;
    points_to(&answer, "/v2/stores/main/a");
    assert_eq!(answer.header("access-control-allow-origin"), Some(site));
}

#[tokio::test]
async fn a_nested_router_names_its_prefix_and_leaves_other_urls_to_the_application() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir(folder.path().join("stores")).unwrap();
    std::fs::write(folder.path().join("stores/main"), "a file").unwrap();
    let node = Node::builder("test/main".parse().unwrap()).store(StoreOptions::owned("main"));
    let node = node.start().await.unwrap();
    let options = Options::new().trust_all_callers().files(folder.path());
    let router = Router::new()
        .route("/stores/main", get(async || "a shop"))
        .nest("/api/db", dhlrs_http::router(&node, options));
    let world = World::of(node, router).await;
    let url = "/api/db/v2/stores/main?children";
    points_to(
        &world.ask("GET /api/db/stores/main?children", "").await,
        url,
    );
    world.json(url).await;
    assert_eq!(world.ok("GET /stores/main", "").await, "a shop");
    assert_eq!(world.ok("GET /api/db/app/stores/main", "").await, "a file");
}

#[tokio::test]
async fn monitoring_and_evaluation_answer_with_and_without_the_prefix() {
    let world = World::new().await;
    for prefix in ["", "/v2"] {
        for url in [
            "/status",
            "/metrics",
            "/healthz",
            "/readyz",
            "/openapi.json",
        ] {
            world.ok(&format!("GET {prefix}{url}"), "").await;
        }
        for node in ["", "/nodes/test/main"] {
            let request = format!("POST {prefix}{node}/rules/alarms/evaluate");
            let facts = r#"{"Well":[{"well":"w","level":0}]}"#;
            assert_eq!(
                world.ask(&request, facts).await.json(),
                json!({ "Dry": [{ "well": "w" }] })
            );
        }
    }
}
