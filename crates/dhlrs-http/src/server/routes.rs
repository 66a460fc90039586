//! The routes, and the processing common to all requests.

use std::sync::Arc;

use axum::Router;
use axum::body::{Body, HttpBody};
use axum::extract::{OriginalUri, Request, State};
use axum::http::request::Parts;
use axum::http::{HeaderName, HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use dhlrs_node_core::NodeHandle;
use dhlrs_path::Path;
use dhlrs_wire::access::{Principal, Right};
use tokio::time::Instant;

use crate::access;
use crate::access::options::Options;
use crate::assets::{files, openapi, page};
use crate::monitoring::{metrics, status};
use crate::read::evaluation::evaluate;
use crate::read::groups::GroupTarget;
use crate::request::body;
use crate::request::parameters::Parameters;
use crate::request::target::V2;
use crate::response::failure::Failure;
use crate::response::json_answer;
use crate::server::store_requests::{self, Resource};
use crate::server::{batch, link, sign_in, socket};
use crate::state::Api;
use crate::state::large_bodies::LARGE_BYTES_MIN;
use crate::stream::{self, bundle};
use crate::write::work;

const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
    base-uri 'none'; form-action 'none'; frame-ancestors 'none'";
/// Other responses can contain user content, such as an attached HTML page.
const DATA_POLICY: &str = "default-src 'none'; sandbox; frame-ancestors 'none'";

/// An application sets its own Content Security Policy in its pages.
const APP_POLICY: &str = "frame-ancestors 'self'";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Route {
    Page,
    Files,
    Link,
    SignIn,
    OpenApi,
    Health,
    Readiness,
    Status,
    Metrics,
    Stores,
    Tree,
    Transaction,
    Evaluation,
    Work,
    Streams,
    Batch,
    Socket,
    /// The URL of a store that lacks [`V2`].
    Unversioned,
}

const ROUTES: &[(&str, Route)] = &[
    ("/", Route::Page),
    ("/page/{*file}", Route::Page),
    ("/app", Route::Files),
    ("/app/", Route::Files),
    ("/app/{*file}", Route::Files),
    ("/link", Route::Link),
    ("/replicas", Route::SignIn),
    ("/openapi.json", Route::OpenApi),
    ("/healthz", Route::Health),
    ("/readyz", Route::Readiness),
    ("/status", Route::Status),
    ("/metrics", Route::Metrics),
    ("/stores", Route::Stores),
    ("/stores/", Route::Stores),
    ("/stores/{*rest}", Route::Tree),
    ("/streams", Route::Streams),
    ("/socket", Route::Socket),
    ("/batches/{store}", Route::Batch),
    ("/transactions/{store}", Route::Transaction),
    ("/nodes/{machine}/{process}/stores/{*rest}", Route::Tree),
    (
        "/nodes/{machine}/{process}/transactions/{store}",
        Route::Transaction,
    ),
    ("/rules/{store}/workers/{function}", Route::Work),
    ("/rules/{store}/workers/{function}/{attempt}", Route::Work),
    ("/rules/{store}/evaluate", Route::Evaluation),
    (
        "/nodes/{machine}/{process}/rules/{store}/evaluate",
        Route::Evaluation,
    ),
];

/// Returns the routes of the API and of the inspector, for a [`Listener`](crate::Listener) or for a program's own
/// server.
///
/// In a program's own server, a router cannot recognise the node's own user. It then refuses every caller, unless the
/// options specify tokens or trust all callers.
pub fn router(node: impl Into<NodeHandle>, options: Options) -> Router {
    let mut router = Router::new();
    for &(path, route) in ROUTES {
        let mounts: &[(&str, Route)] = match route {
            // Leave `/app/` free for the embedding program's own routes.
            Route::Files if options.files.is_none() => &[],
            Route::Link | Route::SignIn if !options.has_links => &[],
            Route::Socket if !options.has_sockets => &[],
            _ => &route.mounts(),
        };
        for &(prefix, route) in mounts {
            router = router.route(
                &format!("{prefix}{path}"),
                any(move |State(api), request| handle(api, route, request)),
            );
        }
    }
    let api = Arc::new(Api::new(node.into(), options));
    api.node.add_principals(Arc::<Api>::downgrade(&api));
    router.with_state(api)
}

async fn handle(api: Arc<Api>, route: Route, request: Request) -> Response {
    let began = Instant::now();
    let (mut request, body) = request.into_parts();
    let (body, progress) = body::Progress::of(body);
    let principal = admit(&api, &mut request).await;
    let revocable =
        |body| access::until_withdrawn(&api.options, &request, principal.as_ref().ok(), body);
    let (mut answer, origin) = match access::check_site(
        &api.options,
        &request,
        matches!(route, Route::Page | Route::Files),
    ) {
        Ok(origin) => (
            dispatch(&api, route, &request, principal.as_ref(), revocable(body))
                .await
                .into_response(),
            origin,
        ),
        Err(failure) => (failure.into_response(), None),
    };
    protect(
        &mut answer,
        match route {
            Route::Page => POLICY,
            Route::Files => APP_POLICY,
            _ => DATA_POLICY,
        },
    );
    if matches!(
        answer.status(),
        StatusCode::METHOD_NOT_ALLOWED | StatusCode::NO_CONTENT
    ) {
        set(&mut answer, header::ALLOW, route.methods());
    }
    // hyper closes the connection if an unread body is still arriving. The client must not send its next request on it.
    if progress.has_rest() {
        set(&mut answer, header::CONNECTION, "close");
    }
    if let Some(origin) = origin {
        share_with(&mut answer, origin, route);
    }
    if route == Route::Files {
        set(&mut answer, header::CACHE_CONTROL, "no-cache");
        set(&mut answer, header::VARY, "Origin, Accept-Encoding");
    }
    api.durations
        .observe(&request.method, answer.status(), began.elapsed());
    // The response to a write must be delivered, and is already complete in memory.
    match answer.body().size_hint().exact() {
        Some(_) => answer,
        None => answer.map(revocable),
    }
}

/// Returns the caller of a request. It adds a signed-in user, and that user's quota, to the request.
pub(super) async fn admit(api: &Api, request: &mut Parts) -> Result<Arc<Principal>, Failure> {
    match (access::principal(&api.options, request), &api.users) {
        (Some(principal), _) => Ok(principal),
        (None, Some(users)) => Box::pin(users.admit(request)).await,
        (None, None) => Err(access::unknown_caller(&api.options, request)),
    }
}

pub(super) async fn dispatch(
    api: &Arc<Api>,
    route: Route,
    request: &Parts,
    caller: Result<&Arc<Principal>, &Failure>,
    body: Body,
) -> Result<Response, Failure> {
    // If its preflight failed, a page of another origin could not read the hint.
    if route == Route::Unversioned && !is_preflight(request) {
        return Err(unversioned(request));
    }
    if request.method == Method::OPTIONS {
        return Ok(StatusCode::NO_CONTENT.into_response());
    }
    if !route
        .methods()
        .split(", ")
        .any(|name| name == request.method.as_str())
    {
        let message = format!("this URL accepts only {}", route.methods());
        return Err(Failure::new(
            StatusCode::METHOD_NOT_ALLOWED,
            "usage",
            message,
        ));
    }
    // A batch of reads must not wait for writes, and one of writes has its own limit. So do the polls of workers.
    let is_exempt = matches!(route, Route::Batch | Route::Work)
        && body
            .size_hint()
            .exact()
            .is_some_and(|bytes| bytes <= LARGE_BYTES_MIN as u64);
    let _turn = if request.method.is_safe() || is_exempt {
        None
    } else {
        api.bodies.acquire().await.ok()
    };
    let principal = || caller.map_err(Failure::clone);
    let parameters = || Parameters::parse(request.uri.query());
    let target = || access::target(principal()?, request.uri.path(), api.node.name());
    let sees_all = || match principal()?.scope(Right::Read, true).has_all_stores() {
        false => Err(Failure::denied("this URL needs a token without scopes")),
        true => parameters()?.only(&[]),
    };
    match route {
        Route::Page => page::file(request.uri.path()).ok_or_else(unknown),
        Route::Unversioned => Err(unversioned(request)),
        Route::Files => Box::pin(files::get(api.options.files.as_ref(), request)).await,
        Route::Link => link::open(api, request),
        Route::SignIn => {
            principal()?;
            parameters()?.only(&[])?;
            Box::pin(sign_in::execute(api, request, body)).await
        }
        Route::Socket => socket::open(api, request, caller),
        Route::OpenApi => Ok(json_answer(StatusCode::OK, openapi::document().to_string())),
        Route::Health => {
            api.node.status_of(None).await?;
            Ok(json_answer(
                StatusCode::OK,
                r#"{"running":true}"#.to_owned(),
            ))
        }
        Route::Readiness => status::readiness(&api.node, sees_all().is_ok()).await,
        Route::Status => {
            sees_all()?;
            Ok(json_answer(
                StatusCode::OK,
                status::document(api).await?.to_string(),
            ))
        }
        Route::Metrics => {
            sees_all()?;
            metrics::scrape(api).await
        }
        Route::Stores => {
            let principal = principal()?;
            parameters()?.only(&[])?;
            status::stores(&api.node, principal).await
        }
        Route::Streams => {
            Box::pin(bundle::open(
                api,
                principal()?,
                request,
                &parameters()?,
                body,
            ))
            .await
        }
        Route::Evaluation => {
            let target = target()?;
            // Conclusions reveal the content of the rules.
            access::check_place(principal()?, Right::Read, &target, &Path::ROOT)?;
            Box::pin(evaluate(api, &target.store, request, body)).await
        }
        Route::Work => {
            let principal = principal()?;
            parameters()?.only(&[])?;
            Box::pin(work::execute(api, principal, request, body)).await
        }
        Route::Batch => {
            let store = target()?.store;
            parameters()?.only(&[])?;
            Box::pin(batch::execute(api, principal()?, &store, request, body)).await
        }
        Route::Tree
            if request.method.is_safe()
                && let Some(group) = GroupTarget::parse(api, principal()?, request.uri.path())? =>
        {
            if stream::is_wanted(request) {
                Box::pin(stream::open_group(api, &group, request, &parameters()?)).await
            } else {
                Box::pin(group.get(api, request, &parameters()?)).await
            }
        }
        Route::Tree | Route::Transaction => {
            let resource = if route == Route::Tree {
                Resource::Tree
            } else {
                Resource::Transaction
            };
            store_requests::execute(api, (resource, principal()?, target()?), request, body).await
        }
    }
}

impl Route {
    /// Returns the route of a call over a socket. `None`: the URL is unknown, or has no prefix [`V2`].
    pub(super) fn of_call(url_path: &str) -> Option<Self> {
        let url_path = url_path.strip_prefix(V2)?;
        let matches = |pattern: &str| {
            let mut segments = url_path.split('/');
            for part in pattern.split('/') {
                match (part.as_bytes(), segments.next()) {
                    ([b'{', b'*', ..], Some(_)) => return true,
                    ([b'{', ..], Some(segment)) if !segment.is_empty() => {}
                    (_, Some(segment)) if segment == part => {}
                    _ => return false,
                }
            }
            segments.next().is_none()
        };
        let mut routes = ROUTES.iter().filter(|(_, route)| {
            !matches!(
                route,
                Self::Page | Self::Files | Self::Link | Self::SignIn | Self::Socket | Self::Batch
            )
        });
        routes.find_map(|&(pattern, route)| matches(pattern).then_some(route))
    }

    /// Returns each prefix of this route's path, with the route that answers there.
    fn mounts(self) -> Vec<(&'static str, Self)> {
        match self {
            Self::Page | Self::Files | Self::Link | Self::Unversioned => vec![("", self)],
            Self::Streams | Self::Batch | Self::Socket | Self::Work | Self::SignIn => {
                vec![(V2, self)]
            }
            Self::Stores | Self::Tree | Self::Transaction => {
                vec![(V2, self), ("", Self::Unversioned)]
            }
            Self::OpenApi
            | Self::Health
            | Self::Readiness
            | Self::Status
            | Self::Metrics
            | Self::Evaluation => {
                vec![(V2, self), ("", self)]
            }
        }
    }

    const fn methods(self) -> &'static str {
        match self {
            Self::Tree | Self::Unversioned => "GET, HEAD, PUT, PATCH, POST, DELETE, OPTIONS",
            Self::Transaction
            | Self::Evaluation
            | Self::Streams
            | Self::Batch
            | Self::Work
            | Self::SignIn => "POST, OPTIONS",
            _ => "GET, HEAD, OPTIONS",
        }
    }
}

/// Returns the response for a URL that matches no route.
pub(crate) async fn fallback() -> Response {
    let mut answer = unknown().into_response();
    protect(&mut answer, DATA_POLICY);
    answer
}

pub(super) fn unknown() -> Failure {
    Failure::new(StatusCode::NOT_FOUND, "no_url", "there is no such URL")
        .hint("a bag node is at /v2/stores/STORE/PATH; /openapi.json describes all URLs")
}

/// The answer depends on the URL alone, so it tells a caller without a token nothing about the stores.
fn unversioned(request: &Parts) -> Failure {
    let path = request.uri.path();
    // A nested router gets the path without the prefix at which it is mounted.
    let mount = request
        .extensions
        .get()
        .and_then(|OriginalUri(url)| url.path().strip_suffix(path))
        .unwrap_or_default();
    let url = request
        .uri
        .path_and_query()
        .map_or(path, |url| url.as_str());
    Failure::new(
        StatusCode::NOT_FOUND,
        "no_url",
        "the URL of a store needs the prefix /v2",
    )
    .hint(format!("use {mount}{V2}{url}"))
}

fn is_preflight(request: &Parts) -> bool {
    request.method == Method::OPTIONS
        && request
            .headers
            .contains_key(header::ACCESS_CONTROL_REQUEST_METHOD)
}

fn protect(answer: &mut Response, policy: &'static str) {
    set(answer, header::CONTENT_SECURITY_POLICY, policy);
    set(answer, header::X_CONTENT_TYPE_OPTIONS, "nosniff");
    set(answer, header::CACHE_CONTROL, "no-store");
}

/// Adds the CORS headers that let a page from an allowed origin send the request and read the response.
fn share_with(answer: &mut Response, origin: HeaderValue, route: Route) {
    answer
        .headers_mut()
        .insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
    set(answer, header::VARY, "Origin");
    set(
        answer,
        header::ACCESS_CONTROL_ALLOW_METHODS,
        route.methods(),
    );
    set(answer, header::ACCESS_CONTROL_MAX_AGE, "600");
    let sent = "Authorization, Content-Type, Idempotency-Key, If-Match, If-None-Match, If-Range, Last-Event-ID, Range, Traceparent, Tracestate";
    set(answer, header::ACCESS_CONTROL_ALLOW_HEADERS, sent);
    let read = "Accept-Ranges, Content-Disposition, Content-Range, Dhlrs-Incomplete-Until, Dhlrs-Leader, Dhlrs-Notes, ETag, Location, Retry-After";
    set(answer, header::ACCESS_CONTROL_EXPOSE_HEADERS, read);
}

fn set(answer: &mut Response, name: HeaderName, text: &'static str) {
    answer
        .headers_mut()
        .insert(name, HeaderValue::from_static(text));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_description_has_each_route_with_its_methods() {
        let description = openapi::document();
        let aliases = ["/app", "/stores/"];
        for (path, route) in ROUTES.iter().filter(|(path, _)| !aliases.contains(path)) {
            let path = path.replace("{*rest}", "{store}/{path}").replace('*', "");
            for (prefix, route) in route.mounts() {
                let operations = &description["paths"][format!("{prefix}{path}")];
                if route == Route::Unversioned {
                    assert!(operations.is_null(), "{path}");
                    continue;
                }
                for method in route.methods().to_lowercase().split(", ") {
                    let is_implied = ["head", "options"].contains(&method);
                    assert!(
                        is_implied || operations[method].is_object(),
                        "{method} {prefix}{path}"
                    );
                }
            }
        }
    }
}
