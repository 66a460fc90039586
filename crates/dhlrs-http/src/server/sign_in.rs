//! `/v2/replicas`: a JWT lends its rights to the key of a replica.

use std::collections::{BTreeMap, BTreeSet};

use axum::body::Body;
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::response::Response;
use dhlrs_node_access::{SignIn, SignedIn, end_sign_in};
use dhlrs_path::StoreName;
use dhlrs_wire::RefusalKind;
use serde::Deserialize;
use serde_json::json;

use crate::access::bearer;
use crate::access::jwt::user::User;
use crate::request::body;
use crate::response::failure::Failure;
use crate::response::json_answer;
use crate::state::Api;

/// The maximum number of stores of one replica.
const STORES_MAX: usize = 256;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Asked {
    proof: String,
    old_proof: Option<String>,
    /// Names, or spellings of the JWT file such as `tech-{sub}`.
    stores: BTreeSet<String>,
}

pub(super) async fn execute(api: &Api, request: &Parts, body: Body) -> Result<Response, Failure> {
    let (Some(jwt), Some(user), Some(token)) =
        (&api.options.jwt, User::of(request), bearer(request))
    else {
        return Err(Failure::denied("a replica must sign in with a JWT")
            .hint("start the node with --http-jwt FILE, and send a token of its issuer"));
    };
    let asked: Asked =
        serde_json::from_str(&body::text(body).await?).map_err(Failure::bad_input)?;
    if asked.stores.len() > STORES_MAX {
        let message = format!("a replica can have at most {STORES_MAX} stores");
        return Err(Failure::refused(RefusalKind::TooLarge, message));
    }
    let names = asked.stores.iter().map(|text| (text, store_of(user, text)));
    let names = BTreeMap::from_iter(names);
    let signing_in = dhlrs_node_access::sign_in(
        &api.node,
        SignIn {
            token,
            principal: &user.principal,
            valid: user.time_left(),
            proof: asked.proof.parse().map_err(Failure::bad_input)?,
            old_proof: asked
                .old_proof
                .as_deref()
                .map(str::parse)
                .transpose()
                .map_err(Failure::bad_input)?,
            stores: names.values().flatten().cloned().collect(),
        },
    );
    let SignedIn {
        key,
        welcome,
        refused,
    } = signing_in.await?;
    if !jwt.still_admits(user) {
        end_sign_in(&api.node, Some(key)).await;
        let message = "the rights of JWTs have just changed: try again";
        return Err(Failure::refused(RefusalKind::Unavailable, message));
    }
    let outcomes = names.into_iter().map(|(text, name)| {
        let outcome = match name {
            Ok(name) => match refused.get(&name) {
                None => json!({ "store": name.as_str() }),
                Some(why) => {
                    json!({ "error": { "kind": why.kind().name(), "message": why.to_string() } })
                }
            },
            Err(why) => json!({ "error": { "kind": "denied", "message": why } }),
        };
        (text, outcome)
    });
    let mut answer = dhlrs_json::welcome_value(&welcome);
    answer["base"] = api.node.key().to_string().into();
    answer["asked"] = json!(BTreeMap::from_iter(outcomes));
    answer["valid_ms"] = u64::try_from(user.time_left().as_millis())
        .unwrap_or(u64::MAX)
        .into();
    answer["lacks_grant"] = welcome.lacks_grant.into();
    Ok(json_answer(StatusCode::OK, answer.to_string()))
}

fn store_of(user: &User, text: &str) -> Result<StoreName, String> {
    let claimed = user.claimed.iter().filter(|(spelling, _)| spelling == text);
    let mut names = BTreeSet::from_iter(claimed.map(|(_, name)| name)).into_iter();
    match (names.next(), names.next()) {
        (Some(name), None) => Ok(name.clone()),
        (Some(one), Some(other)) => Err(format!(
            "{text} names several stores of this token, such as {one} and {other}: open one by its name"
        )),
        _ if text.contains('{') => Err(format!(
            "no line of the JWT file gives this token the store {text}: `dhlrs access check jwt:TOKEN` shows why"
        )),
        _ => text
            .parse()
            .map_err(|why| format!("invalid store name {text:?}: {why}")),
    }
}
