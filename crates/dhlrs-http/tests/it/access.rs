//! Origins, host names and tokens.

use dhlrs_http::{Options, Tokens};
use serde_json::{Value as Json, json};

use crate::world::World;

const TOKENS: &str = "# a comment\r\n\
    everything-0123456789 write nodes\n\
    reading-0123456789ab read\n\
    till-0123456789abcde write main/orders field/mine\n\
    rules-0123456789abcd write alarms\n";
const ALL: &str = "Authorization: Bearer everything-0123456789";
const READER: &str = "Authorization: bearer reading-0123456789ab";
const TILL: &str = "Authorization: Bearer till-0123456789abcde";

async fn with_tokens() -> World {
    let tokens = Tokens::parse(TOKENS).into_iter();
    let world = World::with(
        tokens
            .fold(Options::new(), Options::tokens)
            .trust_all_callers(),
    )
    .await;
    for (url, body) in [
        (
            "main",
            r#"{"orders":{"o1":1},"orders2":"secret","secret":"secret"}"#,
        ),
        ("field/mine", "{}"),
    ] {
        assert_eq!(
            world
                .ask_with(&format!("PUT /v2/stores/{url}"), &[ALL], body)
                .await
                .status,
            200
        );
    }
    world
}

#[tokio::test]
async fn no_token_keeps_rules_from_reacting() {
    let world = with_tokens().await;
    for (reason, status) in [("restored%20without%20reactions", 403), ("restored", 200)] {
        let request = format!("PUT /v2/stores/main/orders/o1?reason={reason}");
        for token in [TILL, ALL] {
            assert_eq!(world.ask_with(&request, &[token], "2").await.status, status);
        }
    }
}

#[tokio::test]
async fn a_router_without_options_admits_its_user_only_at_a_listener_that_knows_it() {
    let world = World::with(Options::new()).await;
    assert_eq!(world.ask("PUT /v2/stores/main/a", "1").await.status, 200);
    let forwarded = ["X-Forwarded-Host: example.org"];
    let answer = world
        .ask_with("GET /v2/stores/main/a", &forwarded, "")
        .await;
    assert!(
        answer.status == 401 && answer.body.contains("--http-tokens"),
        "{answer:?}"
    );

    let router = dhlrs_http::router(&world.node, Options::new());
    let nested = hyper_util::service::TowerToHyperService::new(router);
    let request = axum::http::Request::get("/v2/stores/main/a").header("host", "localhost");
    let request = request.body(axum::body::Body::empty()).unwrap();
    let answer = hyper::service::Service::call(&nested, request)
        .await
        .unwrap();
    assert_eq!(answer.status(), 401);
}

#[tokio::test]
async fn foreign_pages_and_rebound_names_get_nothing() {
    let world = World::with(
        Options::new()
            .trust_all_callers()
            .origin("https://app.example.org/"),
    )
    .await;
    for header in [
        "Origin: https://other.example.org",
        "Origin: http://localhost:8080",
        "Origin: null",
        "Sec-Fetch-Site: cross-site",
        "Sec-Fetch-Site: same-site",
        "Host: rebound.example.org:7480",
        "Host: localhost.example.org",
        "Host: 127.0.0.1.example.org",
    ] {
        for request in [
            "GET /v2/stores/main",
            "POST /v2/stores/main",
            "OPTIONS /v2/stores/main",
            "GET /status",
        ] {
            let answer = world
                .ask_with(request, &[header, "Content-Type: text/plain"], "1")
                .await;
            assert_eq!(answer.status, 403, "{header} {request}");
            assert_eq!(answer.header("access-control-allow-origin"), None);
            assert!(
                answer
                    .header("content-security-policy")
                    .unwrap()
                    .contains("frame-ancestors 'none'")
            );
        }
    }
    assert_eq!(world.json("/v2/stores/main").await, json!({}));
    assert_eq!(
        world
            .ask_with("GET /", &["Sec-Fetch-Site: cross-site"], "")
            .await
            .status,
        200
    );
    for header in [
        "Origin: http://localhost",
        "Host: [::1]:7480",
        "Host: 127.0.0.1:7480",
    ] {
        assert_eq!(
            world
                .ask_with("PUT /v2/stores/main/a", &[header], "1")
                .await
                .status,
            200
        );
    }
    let listed = world
        .ask_with(
            "OPTIONS /v2/stores/main",
            &["Origin: https://app.example.org"],
            "",
        )
        .await;
    assert_eq!(
        listed.header("access-control-allow-origin"),
        Some("https://app.example.org")
    );
}

#[tokio::test]
async fn only_the_page_and_the_probes_need_no_token() {
    let world = with_tokens().await;
    for header in [
        "Accept: */*",
        "Authorization: Bearer everything-012345678",
        "Authorization: Basic everything-0123456789",
    ] {
        for url in [
            "/v2/stores",
            "/v2/stores/main",
            "/status",
            "/metrics",
            "/v2/stores/nope/%FF",
        ] {
            let answer = world.ask_with(&format!("GET {url}"), &[header], "").await;
            assert_eq!(
                (answer.status, answer.header("www-authenticate")),
                (401, Some("Bearer"))
            );
        }
    }
    assert_eq!(world.json("/readyz").await, json!({ "ready": true }));
    world.ok("GET /healthz", "").await;
    world.ok("GET /", "").await;
}

#[tokio::test]
async fn a_token_for_reading_writes_nothing_and_reaches_no_other_node() {
    let world = with_tokens().await;
    assert_eq!(
        world
            .ask_with("GET /v2/stores/main/secret", &[READER], "")
            .await
            .status,
        200
    );
    for request in [
        "PUT /v2/stores/main/a",
        "PATCH /v2/stores/main/a",
        "POST /v2/stores/main/a?add",
        "DELETE /v2/stores/main/secret",
        "PUT /v2/stores/main/a?attachment",
        "POST /v2/transactions/main",
        "GET /v2/nodes/far/away/stores/main",
    ] {
        assert_eq!(
            world.ask_with(request, &[READER], "1").await.status,
            403,
            "{request}"
        );
    }
}

#[tokio::test]
async fn a_refusal_reveals_no_label_outside_the_scope_of_a_token() {
    let world = with_tokens().await;
    world
        .ask_with("PATCH /v2/stores/main", &[ALL], r#"{"orders.x":1}"#)
        .await;
    for (token, statuses) in [(ALL, [400, 400]), (TILL, [404, 200])] {
        for (method, status) in ["GET", "DELETE"].into_iter().zip(statuses) {
            let request = format!("{method} /v2/stores/main/orders.x");
            assert_eq!(world.ask_with(&request, &[token], "").await.status, status);
        }
    }
}

#[tokio::test]
async fn a_token_with_places_stays_in_them() {
    let world = with_tokens().await;
    let step = |op: &str| format!(r#"[{{"op":"set","path":"orders.o2","value":2}},{{{op}}}]"#);
    for (request, body) in [
        ("GET /v2/stores/main", String::new()),
        ("GET /v2/stores/main/orders2", String::new()),
        ("GET /v2/stores/main/orders.%23parent.secret", String::new()),
        ("GET /v2/stores/main/%232", String::new()),
        ("GET /v2/stores/main/*", String::new()),
        ("GET /v2/stores/main/**/orders", String::new()),
        ("GET /v2/stores/main?children", String::new()),
        ("GET /v2/stores/field?history", String::new()),
        ("GET /v2/stores/field/orders", String::new()),
        ("GET /v2/stores/main/secret?attachment", String::new()),
        ("GET /v2/nodes/test/main/stores/main/secret", String::new()),
        ("GET /status", String::new()),
        ("GET /metrics", String::new()),
        ("PATCH /v2/stores/main", r#"{"orders":1}"#.to_owned()),
        ("PUT /v2/stores/main/secret?attachment", "x".to_owned()),
        ("PUT /v2/stores/main/orders/o1%3Fblob", r#""00""#.to_owned()),
        (
            "PUT /v2/stores/main/orders/o1?typed",
            r#"{"$value":1,"attrs":{"blob":"00"}}"#.to_owned(),
        ),
        (
            "PUT /v2/stores/main/orders?typed",
            r#"{"$bag":[["a",1,{"blob":"00"}]]}"#.to_owned(),
        ),
        ("POST /v2/transactions/alarms", "[]".to_owned()),
        (
            "POST /v2/transactions/main",
            step(r#""op":"remove","path":"secret""#),
        ),
        (
            "POST /v2/transactions/main",
            step(r#""op":"remove","path":"orders.#parent.secret""#),
        ),
        (
            "POST /v2/transactions/main",
            step(r#""op":"add","path":"n","value":1"#),
        ),
        (
            "POST /v2/transactions/main",
            step(r#""op":"check","path":"secret","if":"present""#),
        ),
        (
            "POST /v2/transactions/main",
            step(r#""op":"check","path":"secret","if":"1""#),
        ),
    ] {
        let answer = world.ask_with(request, &[TILL], &body).await;
        assert_eq!(answer.status, 403, "{request} {body}: {answer:?}");
    }
    assert_eq!(
        world.follow("/v2/stores/main", &[TILL]).await.head.status,
        403
    );
    let get = async |url: &str| world.ask_with(&format!("GET {url}"), &[TILL], "").await;
    assert_eq!(
        get("/v2/stores/main/orders").await.json(),
        json!({ "o1": 1 })
    );
    assert_eq!(get("/v2/stores/main/orders/*").await.status, 200);
    let stores = get("/v2/stores").await;
    assert!(
        !stores.body.contains("alarms")
            && stores.json()["stores"][1]["places"] == json!(["orders"])
    );
}

#[tokio::test]
async fn history_and_streams_do_not_name_other_places() {
    let world = with_tokens().await;
    let field = world.store("field").await;
    let mut stream = world.follow("/v2/stores/field/mine", &[TILL]).await;
    stream.event().await;
    field.set("mine.a", 1).await.unwrap();
    assert_eq!(stream.event().await.name, "change");
    field.move_to("mine.a", "secret").await.unwrap();
    assert_eq!(stream.event().await.data, json!({}));
    field.set("secret", "secret").await.unwrap();
    field.move_to("secret", "mine.a").await.unwrap();
    field.set("mine.a", "cleaned").await.unwrap();
    for url in ["mine?history", "mine/a?history", "mine/a?history&siblings"] {
        let history = world
            .ask_with(&format!("GET /v2/stores/field/{url}"), &[TILL], "")
            .await;
        assert!(!history.body.contains("secret"), "{history:?}");
    }
}

#[tokio::test]
async fn a_token_with_places_writes_back_a_record_that_has_an_attachment() {
    let world = with_tokens().await;
    let ask = async |request: &str, body: &str| world.ask_with(request, &[TILL], body).await;
    ask("PUT /v2/stores/main/orders/o2/photo?attachment", "bytes").await;
    let record = ask("GET /v2/stores/main/orders/o2?typed", "").await.body;
    assert_eq!(
        ask("PUT /v2/stores/main/orders/o2?typed", &record)
            .await
            .status,
        200
    );
    assert_eq!(
        ask("GET /v2/stores/main/orders/o2/photo?attachment", "")
            .await
            .body,
        "bytes"
    );
}

#[tokio::test]
async fn rules_and_resolvers_are_not_written_by_every_caller() {
    let text = r#""fact A(x) at \"main/a.*\"""#;
    let open = World::new().await;
    assert_eq!(
        open.ask("PUT /v2/stores/alarms/rules", text).await.status,
        403
    );
    let resolver = r#"{"$bag":[["a",null,{},{"$res":{"name":"file","cache_time":0,"read_only":true,"kw":{}}}]]}"#;
    assert_eq!(
        open.ask("PUT /v2/stores/main/r?typed", resolver)
            .await
            .status,
        403
    );
    let world = with_tokens().await;
    assert_eq!(
        world
            .ask_with("PUT /v2/stores/alarms/rules", &[ALL], text)
            .await
            .status,
        403
    );
    let named = world
        .ask_with(
            "PUT /v2/stores/alarms/rules",
            &["Authorization: Bearer rules-0123456789abcd"],
            text,
        )
        .await;
    assert_eq!(named.status, 200, "{named:?}");
}

#[test]
fn a_wrong_line_of_tokens_is_named_and_not_quoted() {
    const TOKEN: &str = "0123456789abcdef";
    for line in [
        format!("write {TOKEN}"),
        TOKEN.to_owned(),
        format!("{TOKEN} admin"),
        format!("{TOKEN} read main/a.*"),
        format!("{TOKEN} read main/#0"),
        format!("{TOKEN} read main/a/b"),
        format!("{TOKEN} read # for the till"),
        format!("{TOKEN} name=a read\n{TOKEN} name=b write"),
        format!("{TOKEN} name= read"),
        format!("{TOKEN} name={TOKEN} read"),
    ] {
        let message = Tokens::parse(&line).unwrap_err().to_string();
        assert!(
            message.starts_with("line ") && !message.contains(TOKEN),
            "{message}"
        );
    }
    assert!(Tokens::parse("# none\n").is_err());
}

#[test]
fn a_typo_in_the_scopes_of_a_token_is_refused_with_its_cause() {
    for (scopes, cause) in [
        ("main/a, main/b", "without commas or quotes"),
        ("\"main/a\"", "without commas or quotes"),
        ("main/", "the path after the slash is missing"),
        ("main/a read field", "only one right"),
        ("admin", "only one right"),
        ("main #till", "a line of its own"),
    ] {
        let error =
            Tokens::parse(&format!("# tills\n0123456789abcdef write {scopes}")).unwrap_err();
        let message = error.to_string();
        assert!(
            message.starts_with("line 2: ") && message.contains(cause),
            "{message}"
        );
    }
    Tokens::parse("0123456789abcdef write nodes main/a read/").unwrap();
}

/// Sends a request with a token, and returns the status and the JSON of the answer.
async fn ask_as(world: &World, token: &str, request: &str, body: &Json) -> (u16, Json) {
    let answer = world.ask_with(request, &[token], &body.to_string()).await;
    (answer.status, answer.json())
}

#[tokio::test]
async fn a_token_with_scopes_gains_no_file_by_its_hash() {
    let world = with_tokens().await;
    ask_as(
        &world,
        ALL,
        "PUT /v2/stores/main/vault?attachment",
        &json!("secret"),
    )
    .await;
    let (_, stored) = ask_as(&world, ALL, "GET /v2/stores/main/vault", &Json::Null).await;
    let (_, uploaded) = ask_as(
        &world,
        ALL,
        "POST /v2/transactions/main?upload",
        &json!("new"),
    )
    .await;
    for file in [stored, uploaded] {
        let fields = &file["$file"];
        for (request, body) in [
            ("PUT /v2/stores/main/orders/o2", file.clone()),
            ("PUT /v2/stores/main/orders/o2?update", json!([file])),
            (
                "PUT /v2/stores/main/orders/o2%3Fblob",
                fields["hash"].clone(),
            ),
            ("PATCH /v2/stores/main/orders", json!({ "o2": file })),
            (
                "POST /v2/stores/main/orders?typed",
                json!({ "$value": null, "attrs": { "blob": fields["hash"] } }),
            ),
            (
                "POST /v2/stores/main/orders?typed",
                json!({ "$bag": [["a", null, { "blob": fields["hash"] }]] }),
            ),
            ("POST /v2/stores/main/orders", json!({ "scan": file })),
            (
                "PUT /v2/stores/main/orders?base",
                json!({ "base": { "a": file }, "value": { "a": file, "b": file } }),
            ),
            (
                "POST /v2/transactions/main",
                json!([{ "op": "set", "path": "orders.o2", "value": file }]),
            ),
        ] {
            assert_eq!(
                ask_as(&world, TILL, request, &body).await.0,
                403,
                "{request}"
            );
        }
        // Without the key `mask`, this data looks like a description.
        let record = "/v2/stores/main/orders/o3";
        let masked = json!({ "f": { "$file": fields, "mask": 1 } });
        for (below, body, status) in [
            ("", masked, 400),
            ("", json!({ "f": { "mask": 1 } }), 200),
            ("/f/$file", fields.clone(), 200),
        ] {
            let request = format!("PUT {record}{below}");
            assert_eq!(ask_as(&world, TILL, &request, &body).await.0, status);
        }
        let unmask = json!({ "base": { "f": { "mask": 1 } }, "value": { "f": {} } });
        ask_as(&world, TILL, &format!("PUT {record}?base"), &unmask).await;
        let download = format!("GET {record}/f?attachment");
        assert_eq!(world.ask_with(&download, &[TILL], "").await.status, 404);
    }
}

#[tokio::test]
async fn a_token_with_scopes_attaches_its_uploads_and_copies_its_files() {
    let world = with_tokens().await;
    let orders = "/v2/stores/main/orders";
    let (_, uploaded) = ask_as(
        &world,
        TILL,
        "POST /v2/transactions/main?upload",
        &json!("own"),
    )
    .await;
    ask_as(
        &world,
        ALL,
        &format!("PUT {orders}/o2/scan?attachment"),
        &json!("given"),
    )
    .await;
    let (_, read) = ask_as(&world, TILL, &format!("GET {orders}/o2"), &Json::Null).await;
    let copy = json!({ "own": uploaded, "given": read["scan"] });
    assert_eq!(
        ask_as(&world, TILL, &format!("PUT {orders}/o3"), &copy)
            .await
            .0,
        200
    );
    for name in ["own", "given"] {
        let download = format!("GET {orders}/o3/{name}?attachment");
        assert_eq!(
            ask_as(&world, TILL, &download, &Json::Null).await,
            (200, json!(name))
        );
    }

    // A form still has a file that was replaced meanwhile.
    ask_as(&world, ALL, &format!("DELETE {orders}/o3"), &Json::Null).await;
    ask_as(
        &world,
        ALL,
        &format!("PUT {orders}/o2/scan?attachment"),
        &json!("newer"),
    )
    .await;
    let save = json!({ "base": read, "value": { "scan": read["scan"], "paid": true } });
    assert_eq!(
        ask_as(&world, TILL, &format!("PUT {orders}/o2?base"), &save)
            .await
            .0,
        200
    );
    let download = format!("GET {orders}/o2/scan?attachment");
    assert_eq!(
        ask_as(&world, TILL, &download, &Json::Null).await.1,
        "newer"
    );
}

#[tokio::test]
async fn the_hint_tells_a_wrong_token_from_none() {
    let world = with_tokens().await;
    let wrong = ["Authorization: Bearer wrong-0123456789abcde"];
    for (headers, hint) in [(&wrong[..], "does not know"), (&[], "send the header")] {
        let answer = world.ask_with("GET /v2/stores/main", headers, "").await;
        assert!(answer.body.contains(hint), "{}", answer.body);
    }
}
