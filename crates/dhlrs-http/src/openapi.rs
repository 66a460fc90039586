//! The description of the API.

use serde_json::{Value as Json, json};

/// Has each operation once, at its longest URL on this node.
const DESCRIPTION: &str = include_str!("openapi.json");

/// The description, with the operations also at the root of a store and at other nodes.
pub(crate) fn document() -> Json {
    let mut document: Json = serde_json::from_str(DESCRIPTION).unwrap_or_default();
    document["info"]["version"] = env!("CARGO_PKG_VERSION").into();
    let paths = &mut document["paths"];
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
    document
}

/// The operations of a URL with other parameters in its path, and with a suffix at their ids.
fn variant(operations: &Json, suffix: &str, parameters: &[&str]) -> Json {
    let mut variant = operations.clone();
    for operation in variant
        .as_object_mut()
        .into_iter()
        .flat_map(|all| all.values_mut())
    {
        if let Some(Json::String(id)) = operation.get_mut("operationId") {
            id.push_str(suffix);
        }
    }
    let named = parameters
        .iter()
        .map(|name| json!({ "$ref": format!("#/components/parameters/{name}") }));
    variant["parameters"] = named.collect();
    variant
}
