//! Assembles the OpenAPI description. `clients/tests/responses.py` checks it against real nodes.

use serde_json::{Map, Value as Json, json};

use crate::request::target::V2;

/// Defines each operation once, at its longest URL on this node, without the error responses.
const OPERATIONS: &str = include_str!("openapi/operations.json");
const PARAMETERS: &str = include_str!("openapi/parameters.json");
const SCHEMAS: [&str; 3] = [
    include_str!("openapi/data.json"),
    include_str!("openapi/events.json"),
    include_str!("openapi/status.json"),
];
const ERROR_STATUSES: [&str; 4] = ["4XX", "500", "503", "504"];

/// Returns the description, with the operations repeated at each URL that serves them.
pub(crate) fn document() -> Json {
    let mut document = Json::from(parse(OPERATIONS));
    document["info"]["version"] = env!("CARGO_PKG_VERSION").into();
    document["components"]["parameters"] = parse(PARAMETERS).into();
    document["components"]["schemas"] = SCHEMAS.into_iter().flat_map(parse).collect();
    let paths = &mut document["paths"];
    members(paths).flat_map(members).for_each(add_errors);
    paths["/v2/stores/{store}"] = variant(&paths["/v2/stores/{store}/{path}"], "Root", &["store"]);
    for (prefix, url, names) in [
        (V2, "/stores/{store}", &["machine", "process", "store"][..]),
        (
            V2,
            "/stores/{store}/{path}",
            &["machine", "process", "store", "path"],
        ),
        (
            V2,
            "/transactions/{store}",
            &["machine", "process", "store"],
        ),
        (
            "",
            "/rules/{store}/evaluate",
            &["machine", "process", "store"],
        ),
    ] {
        paths[format!("{prefix}/nodes/{{machine}}/{{process}}{url}")] =
            variant(&paths[format!("{prefix}{url}")], "AtNode", names);
    }
    // Monitoring, this description and the evaluation of rules answer with and without the prefix.
    for (url, operations) in paths.as_object().cloned().unwrap_or_default() {
        if !url.starts_with(V2) && operations["get"]["tags"][0] != "browser" {
            paths[format!("{V2}{url}")] = with_id_suffix(operations, "V2");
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

/// Copies the operations of a URL, with other path parameters and a suffix on each id.
fn variant(operations: &Json, suffix: &str, parameters: &[&str]) -> Json {
    let mut variant = with_id_suffix(operations.clone(), suffix);
    variant["parameters"] = parameters.iter().copied().map(parameter).collect();
    variant
}

fn with_id_suffix(mut operations: Json, suffix: &str) -> Json {
    for operation in members(&mut operations) {
        if let Some(Json::String(id)) = operation.get_mut("operationId") {
            id.push_str(suffix);
        }
    }
    operations
}

fn parameter(name: &str) -> Json {
    json!({ "$ref": format!("#/components/parameters/{name}") })
}
