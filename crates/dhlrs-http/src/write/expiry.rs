//! The options `ttl`, `expire`, `held` and `lock`.

use axum::http::StatusCode;
use axum::response::Response;
use dhlrs_wire::Ttl;
use serde_json::json;

use crate::request::parameters::Parameters;
use crate::request::target::Target;
use crate::response::failure::Failure;
use crate::response::json_answer;
use crate::state::Api;
use crate::write::Writer;

/// Handles `GET ?ttl`.
pub(crate) async fn time_to_live(
    api: &Api,
    target: &Target,
    parameters: &Parameters,
) -> Result<Response, Failure> {
    parameters.only(&["ttl"])?;
    let left = target
        .handle(&api.node)
        .time_to_live(target.bag_node()?)
        .await?;
    Ok(json_answer(
        StatusCode::OK,
        json!({ "ttl_ms": left.map(|left| left.as_millis()) }).to_string(),
    ))
}

/// Handles `POST ?expire=`.
pub(crate) async fn expire(writer: &Writer<'_>) -> Result<Response, Failure> {
    writer
        .parameters
        .only(&["expire", "held", "lock", "reason"])?;
    if !writer.body.is_empty() {
        return Err(
            Failure::usage("`expire` changes only the TTL, and accepts no body")
                .hint("omit the body, or use `ttl` to write a value with a TTL"),
        );
    }
    writer.apply(Vec::new()).await
}

/// Returns the TTL of a write. `None`: the request specifies none. `Some(None)`: never expire.
pub(crate) fn ttl_of(parameters: &Parameters) -> Result<Option<Option<Ttl>>, Failure> {
    let is_held = parameters.flag("held")?;
    let parse = |text| match dhlrs_json::duration(text) {
        Some(time) => Ok(Some(Ttl::new(time, is_held))),
        None if text == "never" => Ok(None),
        None => Err(Failure::usage("a TTL must be between 1ms and 100y")
            .hint("write a number with its unit, such as 30s, or `never`")),
    };
    parameters
        .text("ttl")
        .or(parameters.text("expire"))
        .map(parse)
        .transpose()
}
