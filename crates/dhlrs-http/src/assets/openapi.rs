//! The description of the API.

use serde_json::{Value as Json, json};

/// Has each operation once, at its longest URL on this node.
const DESCRIPTION: &str = include_str!("openapi.json");
/// What the operations below `/v2` add, by their method.
const ADDITIONS: &str = include_str!("openapi_v2.json");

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
    let additions: Json = serde_json::from_str(ADDITIONS).unwrap_or_default();
    for (url, mut operations) in paths.as_object().cloned().unwrap_or_default() {
        if url.contains("/stores/") || url.contains("/transactions/") {
            let methods = operations.as_object_mut().into_iter().flatten();
            methods.for_each(|(method, operation)| _ = extend(operation, &additions, method));
            paths[format!("/v2{url}")] = operations;
        }
    }
    paths["/v2/streams"] = additions["streams"].clone();
    document
}

/// Turns an operation into its twin below `/v2`. `None`: it is no operation.
fn extend(operation: &mut Json, additions: &Json, method: &str) -> Option<()> {
    if operation
        .get("operationId")?
        .as_str()?
        .starts_with("append")
    {
        // `?move` and `?expire` have no body.
        operation["requestBody"]["required"] = false.into();
    }
    operation["operationId"] = format!("{}V2", operation.get("operationId")?.as_str()?).into();
    for (status, response) in additions["responses"][method]
        .as_object()
        .into_iter()
        .flatten()
    {
        operation["responses"][status] = response.clone();
    }
    let replaced = ["lists", "after", "limit"]
        .map(|name| Json::from(format!("#/components/parameters/{name}")));
    let parameters = operation["parameters"].as_array_mut()?;
    parameters.retain(|parameter| !replaced.contains(&parameter["$ref"]));
    parameters.extend_from_slice(additions["parameters"][method].as_array()?);
    Some(())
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
