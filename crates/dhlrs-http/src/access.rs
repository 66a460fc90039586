//! Access checks: origins, host names, tokens and scopes.

pub(crate) mod files;
pub(crate) mod jwt;
pub(crate) mod keys;
pub(crate) mod options;
pub(crate) mod rule_stores;
pub(crate) mod tokens;

use std::net::IpAddr;
use std::sync::Arc;

use axum::body::Body;
use axum::http::request::Parts;
use axum::http::uri::Authority;
use axum::http::{HeaderValue, Method, StatusCode, header};
use dhlrs_path::{NodeName, Path};
use dhlrs_wire::access::{AccessScope, Permit, Principal, PrincipalKind, Right};

use crate::access::jwt::user::User;
use crate::access::options::{Callers, Options};
use crate::request::target::Target;
use crate::response::failure::Failure;
use crate::response::revocable::Revocable;

/// The maximum number of scopes that a 403 lists.
const LISTED_SCOPES_MAX: usize = 16;

/// Refuses a request from a web page whose origin is not allowed. Returns the `Origin` header if the origin is allowed.
pub(crate) fn check_site(
    options: &Options,
    request: &Parts,
    is_page: bool,
) -> Result<Option<HeaderValue>, Failure> {
    let text = |name| {
        request
            .headers
            .get(name)
            .map(|value| value.to_str().unwrap_or_default())
    };
    let host = text("host").or_else(|| request.uri.authority().map(Authority::as_str));
    let host = host.unwrap_or_default();
    if !options.callers.need_tokens() && !is_known_host(options, host) {
        return Err(Failure::denied(
            "the node has no access tokens, so the `Host` header must be a loopback name",
        )
        .hint("use localhost or 127.0.0.1, or start the node with --http-tokens FILE"));
    }
    let Some(origin) = text("origin") else {
        let is_foreign = matches!(text("sec-fetch-site"), Some("cross-site" | "same-site"));
        return match is_foreign && !(is_page && request.method == Method::GET) {
            true => Err(Failure::denied(
                "cross-site request refused: a page of another site has caused this request",
            )),
            false => Ok(None),
        };
    };
    if options
        .origins
        .iter()
        .any(|own| own.eq_ignore_ascii_case(origin))
    {
        return Ok(request.headers.get(header::ORIGIN).cloned());
    }
    match origin.split_once("://") {
        Some(("http" | "https", authority)) if authority.eq_ignore_ascii_case(host) => Ok(None),
        _ => Err(
            Failure::denied("web pages from this origin may not call the node")
                .hint("start the node with --http-origin ORIGIN"),
        ),
    }
}

fn is_known_host(options: &Options, host: &str) -> bool {
    let name = match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => name,
        _ => host,
    };
    let address = name.trim_start_matches('[').trim_end_matches(']');
    address
        .parse()
        .is_ok_and(|address: IpAddr| address.is_loopback())
        || name.eq_ignore_ascii_case("localhost")
        || options
            .hosts
            .iter()
            .any(|own| own.eq_ignore_ascii_case(name))
}

/// Returns the caller of the request. `None`: the request has no valid token.
pub(crate) fn principal(options: &Options, request: &Parts) -> Option<Arc<Principal>> {
    match &options.callers {
        Callers::OwnUser => is_of_own_user(request).then(|| Arc::new(anonymous())),
        Callers::All => Some(Arc::new(anonymous())),
        Callers::With(tokens) => tokens.principal_of(bearer(request)?),
    }
}

/// Marks the requests of a connection that a process of the node's own user has opened to a loopback listener.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OwnUser;

fn is_of_own_user(request: &Parts) -> bool {
    request.extensions.get::<OwnUser>().is_some() && !is_forwarded(request)
}

/// Whether a proxy has marked the request.
pub(crate) fn is_forwarded(request: &Parts) -> bool {
    let mut names = request.headers.keys();
    names.any(|name| dhlrs_net::is_forwarding_header(name.as_str()))
}

/// Returns the refusal of a request that has no principal.
pub(crate) fn unknown_caller(options: &Options, request: &Parts) -> Failure {
    if let Callers::With(tokens) = &options.callers {
        if tokens.is_empty() && options.jwt.is_none() {
            return no_token().hint("the node has no tokens: add one to the file of --http-tokens");
        }
        if bearer(request).is_some() {
            return no_token().hint(
                "the node does not know this token: compare it with the file of --http-tokens",
            );
        }
        return no_token();
    }
    let message = "without tokens, the node admits only the programs of its own user, on Linux and not through a proxy";
    Failure::new(StatusCode::UNAUTHORIZED, "no_token", message).hint(
        "start the node with --http-tokens FILE, and send the header `Authorization: Bearer TOKEN`",
    )
}

/// Returns the principal of the admitted callers if the router requires no token.
pub(crate) fn anonymous() -> Principal {
    Principal::new(PrincipalKind::Anonymous, "http", vec![Permit::UNLIMITED])
}

pub(crate) fn no_token() -> Failure {
    Failure::new(
        StatusCode::UNAUTHORIZED,
        "no_token",
        "the request has no valid token",
    )
    .hint("send the header `Authorization: Bearer TOKEN`")
}

/// Aborts a request or response body when the rights of its token change. The caller then has to retry.
pub(crate) fn until_withdrawn(
    options: &Options,
    request: &Parts,
    principal: Option<&Arc<Principal>>,
    body: Body,
) -> Body {
    let (Callers::With(tokens), Some(token), Some(principal)) =
        (&options.callers, bearer(request), principal)
    else {
        return body;
    };
    let withdrawal = Some(match options.jwt.as_ref().zip(User::of(request)) {
        Some((jwt, user)) => Box::pin(jwt.withdrawal(user.clone())) as _,
        None => Box::pin(tokens.withdrawal(token, principal.clone())) as _,
    });
    Body::new(Revocable { body, withdrawal })
}

/// Returns the owner of the request's idempotency key and of its stream: an access token, or the issuer and subject of
/// a JWT.
pub(crate) fn identity(request: &Parts) -> &[u8] {
    match User::of(request) {
        Some(user) => user.identity.as_bytes(),
        None => bearer(request).unwrap_or_default(),
    }
}

pub(crate) fn bearer(request: &Parts) -> Option<&[u8]> {
    let value = request.headers.get(header::AUTHORIZATION)?.as_bytes();
    let (scheme, token) = value.split_at_checked("Bearer ".len())?;
    scheme
        .eq_ignore_ascii_case(b"Bearer ")
        .then(|| token.trim_ascii())
}

/// Parses the path of a URL, and refuses a node that the token has no access to.
pub(crate) fn target(
    principal: &Principal,
    url_path: &str,
    here: &NodeName,
) -> Result<Target, Failure> {
    let target = Target::parse(url_path, here)?;
    match target.is_here || principal.reaches_nodes() {
        true => Ok(target),
        false => Err(Failure::denied("the token is valid for this node only")
            .hint("to reach other nodes, add the word `nodes` to the token's line")),
    }
}

pub(crate) fn check_place(
    principal: &Principal,
    right: Right,
    target: &Target,
    path: &Path<'_>,
) -> Result<(), Failure> {
    check_places(
        principal.scope(right, target.is_here),
        target,
        std::slice::from_ref(path),
    )
}

pub(crate) fn check_places(
    scope: AccessScope<'_>,
    target: &Target,
    paths: &[Path<'_>],
) -> Result<(), Failure> {
    scope.check(target.store.store(), paths).map_err(|what| {
        lacking_right(&format!("the token may not {what}"), scope.all_permits())
            .hint("a path must begin with one of the token's scopes, and have no `#` step; in a scope, escape each dot of a label")
    })
}

/// Returns a 403 that lists the rights of the token.
pub(crate) fn lacking_right(why: &str, permits: &[Permit]) -> Failure {
    let mut rights = permits.iter().flat_map(|permit| {
        let everywhere = permit
            .places
            .is_empty()
            .then(|| format!("`{}`", permit.right));
        let scopes = permit
            .places
            .iter()
            .map(|place| format!("`{} {place}`", permit.right));
        everywhere.into_iter().chain(scopes)
    });
    let listed = Vec::from_iter(rights.by_ref().take(LISTED_SCOPES_MAX)).join(", ");
    Failure::denied(match rights.count() {
        _ if listed.is_empty() => format!("{why}; the token has no rights"),
        0 => format!("{why}; the token has {listed}"),
        more => format!("{why}; the token has {listed}, and {more} more"),
    })
}
