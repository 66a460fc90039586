//! Assembles the OpenAPI description. `clients/tests/responses.py` checks it against real nodes.

use serde_json::{Map, Value as Json, json};

/// Defines each operation once, at its longest URL on this node, without the error responses.
const OPERATIONS: &str = include_str!("openapi/operations.json");
/// The additional parameters and responses of operations under `/v2`, keyed by operation id.
const V2_ADDITIONS: &str = include_str!("openapi/v2.json");
const PARAMETERS: &str = include_str!("openapi/parameters.json");
const SCHEMAS: [&str; 3] = [
    include_str!("openapi/data.json"),
    include_str!("openapi/events.json"),
    include_str!("openapi/status.json"),
];
const ERROR_STATUSES: [&str; 4] = ["4XX", "500", "503", "504"];

/// Returns the description, with the operations repeated for the root of a store, other nodes and `/v2`.
pub(crate) fn document() -> Json {
    let mut document = Json::from(parse(OPERATIONS));
    document["info"]["version"] = env!("CARGO_PKG_VERSION").into();
    document["components"]["parameters"] = parse(PARAMETERS).into();
    document["components"]["schemas"] = SCHEMAS.into_iter().flat_map(parse).collect();
    let paths = &mut document["paths"];
    members(paths).flat_map(members).for_each(add_errors);
    paths["/stores/{store}"] = variant(&paths["/stores/{store}/{path}"], "Root", &["store"]);
    for (url, names) in [
        ("/stores/{store}", &["machine", "process", "store"][..]),
        (
            "/stores/{store}/{path}",
            &["machine", "process", "store", "path"],
        ),
        ("/rules/{store}/evaluate", &["machine", "process", "store"]),
        ("/transactions/{store}", &["machine", "process", "store"]),
    ] {
        paths[format!("/nodes/{{machine}}/{{process}}{url}")] =
            variant(&paths[url], "AtNode", names);
    }
    let additions = parse(V2_ADDITIONS);
    for (url, mut operations) in paths.as_object().cloned().unwrap_or_default() {
        if !url.starts_with("/v2/") && operations["get"]["tags"][0] != "browser" {
            members(&mut operations).for_each(|operation| _ = make_v2(operation, &additions));
            paths[format!("/v2{url}")] = operations;
        }
    }
    document
}

fn parse(text: &str) -> Map<String, Json> {
    serde_json::from_str(text).unwrap_or_default()
}

fn members(object: &mut Json) -> impl Iterator<Item = &mut Json> {
    object.as_object_mut().into_iter().flat_map(Map::values_mut)
}

fn add_errors(operation: &mut Json) {
    if let Some(Json::Object(responses)) = operation.get_mut("responses") {
        for status in ERROR_STATUSES {
            let error = json!({ "$ref": "#/components/responses/Error" });
            responses.entry(status).or_insert(error);
        }
    }
}

/// Converts an operation to its `/v2` form. `None`: there was nothing to add.
fn make_v2(operation: &mut Json, additions: &Map<String, Json>) -> Option<()> {
    let id = operation.get("operationId")?.as_str()?.to_owned();
    operation["operationId"] = format!("{id}V2").into();
    let added = additions.get(id.trim_end_matches("AtNode").trim_end_matches("Root"))?;
    for (status, response) in added["responses"].as_object().into_iter().flatten() {
        operation["responses"][status] = response.clone();
    }
    let replaced = ["lists", "after", "limit"].map(parameter);
    let parameters = operation["parameters"].as_array_mut()?;
    parameters.retain(|parameter| !replaced.contains(parameter));
    parameters.extend_from_slice(added["parameters"].as_array()?);
    Some(())
}

/// Copies the operations of a URL, with other path parameters and a suffix on each id.
fn variant(operations: &Json, suffix: &str, parameters: &[&str]) -> Json {
    let mut variant = operations.clone();
    for operation in members(&mut variant) {
        if let Some(Json::String(id)) = operation.get_mut("operationId") {
            id.push_str(suffix);
        }
    }
    variant["parameters"] = parameters.iter().copied().map(parameter).collect();
    variant
}

fn parameter(name: &str) -> Json {
    json!({ "$ref": format!("#/components/parameters/{name}") })
}
