//! One call of a batch or a socket, and the request that it stands for.

use std::borrow::Cow;

use axum::body::Body;
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, Request, header};
use dhlrs_node_core::{LocalLookup, LocalTree};
use dhlrs_path::StoreAddress;
use dhlrs_wire::RefusalKind;
use dhlrs_wire::access::{Principal, Right};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

use crate::access::jwt::user::User;
use crate::access::{check_place, keys};
use crate::request::target::Target;
use crate::response::failure::Failure;
use crate::state::large_bodies::LARGE_BYTES_MIN;

const BATCH_CALLS_MAX: usize = 64;
/// The options with which a write waits for nothing but its store.
const QUICK_OPTIONS: [&str; 12] = [
    "add", "base", "expire", "files", "held", "keyed", "list", "lock", "reason", "ttl", "typed",
    "update",
];

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Call<'a> {
    #[serde(default)]
    method: CallMethod,
    /// In a batch, the rest of the URL after `/v2/stores/STORE/`. Over a socket, the whole path and query.
    #[serde(borrow)]
    pub(super) url: Cow<'a, str>,
    key: Option<String>,
    if_match: Option<String>,
    if_none_match: Option<String>,
    /// Unparsed, because an idempotency key belongs to the bytes of a request.
    #[serde(default, borrow, deserialize_with = "raw")]
    body: &'a str,
}

#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "UPPERCASE")]
enum CallMethod {
    #[default]
    Get,
    Put,
    Patch,
    Post,
    Delete,
}

impl<'a> Call<'a> {
    pub(super) fn parse_all(text: &'a str) -> Result<Vec<Self>, Failure> {
        let calls: Vec<Self> = serde_json::from_str(text).map_err(|error| {
            Failure::bad_input(error).hint(
                r#"a batch has this form: [{"url":"a.b"},{"method":"PUT","url":"c","body":1}]"#,
            )
        })?;
        if calls.len() > BATCH_CALLS_MAX {
            let message = format!(
                "the batch has {} calls, limit {BATCH_CALLS_MAX}",
                calls.len()
            );
            return Err(Failure::refused(RefusalKind::TooLarge, message));
        }
        Ok(calls)
    }

    pub(super) fn is_read(&self) -> bool {
        self.method == CallMethod::Get
    }

    /// Whether the call may replace all of its bag node.
    pub(super) const fn replaces(&self) -> bool {
        matches!(
            self.method,
            CallMethod::Put | CallMethod::Patch | CallMethod::Delete
        )
    }

    /// `url` is the rest of the call's URL after `/v2/stores/STORE/`. `None`: the call may be slow, whatever the store holds.
    pub(super) fn quick_target(&self, store: &StoreAddress, url: &str) -> Option<Target> {
        let (path, query) = url.split_once('?').unwrap_or((url, ""));
        let is_quick = if self.is_read() {
            query.is_empty() && self.if_none_match.is_none()
        } else {
            let mut names = query
                .split_terminator('&')
                .filter_map(|pair| pair.split('=').next());
            self.body.len() < LARGE_BYTES_MIN && names.all(|name| QUICK_OPTIONS.contains(&name))
        };
        // A URL would end at the `#`.
        if !is_quick || url.contains('#') {
            return None;
        }
        Target::below(store, path)
    }

    /// Returns the request that the sender of `outer` would send for this call, with `prefix` before its URL. `None`: HTTP cannot
    /// carry it.
    pub(super) fn request(&self, prefix: &str, outer: &Parts) -> Option<(Parts, Body)> {
        let (mut request, body) = Request::new(Body::from(self.body.to_owned())).into_parts();
        request.method = match self.method {
            CallMethod::Get => Method::GET,
            CallMethod::Put => Method::PUT,
            CallMethod::Patch => Method::PATCH,
            CallMethod::Post => Method::POST,
            CallMethod::Delete => Method::DELETE,
        };
        request.uri = [prefix, &self.url].concat().try_into().ok()?;
        let headers = &mut request.headers;
        // The `Accept` of a read could ask for a stream.
        let inherited = [header::AUTHORIZATION]
            .into_iter()
            .chain((!self.is_read()).then_some(header::ACCEPT));
        for name in inherited {
            if let Some(value) = outer.headers.get(&name) {
                headers.insert(name, value.clone());
            }
        }
        for (name, text) in [
            (keys::HEADER, &self.key),
            (header::IF_MATCH, &self.if_match),
            (header::IF_NONE_MATCH, &self.if_none_match),
        ] {
            if let Some(text) = text {
                headers.insert(name, HeaderValue::from_str(text.trim_ascii()).ok()?);
            }
        }
        if let Some(user) = User::of(outer) {
            request.extensions.insert(user.clone());
        }
        Some((request, body))
    }
}

/// Follows the path of a quick call. A path that the caller may not read counts as missing, so its refusal reveals nothing about
/// its content.
pub(super) fn look_up<'t>(
    tree: &'t LocalTree,
    principal: &Principal,
    target: &Target,
) -> LocalLookup<'t> {
    match target.path() {
        Ok(path) if check_place(principal, Right::Read, target, path).is_ok() => tree.look_up(path),
        Ok(_) => LocalLookup::Missing,
        Err(_) => LocalLookup::NeedsStore,
    }
}

fn raw<'a, D: Deserializer<'a>>(json: D) -> Result<&'a str, D::Error> {
    <&RawValue>::deserialize(json).map(RawValue::get)
}
