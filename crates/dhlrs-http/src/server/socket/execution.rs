//! Executes one call of a socket.

use std::sync::Arc;

use axum::body::{Body, Bytes, HttpBody, to_bytes};
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, Request, StatusCode, header};
use axum::response::IntoResponse;
use dhlrs_bag::formats::append_document;
use dhlrs_node_core::{LocalLookup, LocalTree};
use dhlrs_path::{StoreAddress, StoreName};
use dhlrs_wire::RefusalKind;
use dhlrs_wire::access::Principal;
use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt, TryStreamExt};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Instant;

use crate::access;
use crate::request::target::decoded;
use crate::response::failure::Failure;
use crate::server::call::{Call, look_up};
use crate::server::routes::{Route, admit, dispatch, unknown};
use crate::server::socket::outbox::{CallId, Outbox, headers_json};
use crate::state::stream_slots::OverSocket;
use crate::state::users::Share;
use crate::state::{Api, SOCKET_READS_MAX};

/// The maximum size of a piece, and of a body within a line. Other answers wait for at most one piece.
const PIECE_BYTES_MAX: usize = 16 << 10;
/// The maximum size in bytes of the documents that one message reads straight from the published tree.
const LOCAL_READS_BYTES_MAX: usize = 256 << 10;

/// The sender of a message.
pub(super) struct Caller {
    principal: Arc<Principal>,
    /// The headers and the user that its calls inherit.
    request: Parts,
}

pub(super) struct Answer {
    pub(super) status: StatusCode,
    /// A JSON object.
    pub(super) headers: String,
    pub(super) body: AnswerBody,
}

pub(super) enum AnswerBody {
    /// A text without line breaks.
    Line(String),
    /// No piece is empty.
    Pieces(BoxStream<'static, Result<Bytes, axum::Error>>),
}

impl Caller {
    pub(super) fn without_token(principal: Arc<Principal>) -> Self {
        let request = inherited_request();
        Self { principal, request }
    }

    pub(super) async fn with_token(api: &Api, token: &str) -> Result<Self, Failure> {
        let mut request = inherited_request();
        if !token.is_empty() {
            let bearer = HeaderValue::try_from(["Bearer ", token].concat());
            request.headers.insert(
                header::AUTHORIZATION,
                bearer.map_err(|_| access::no_token())?,
            );
        }
        let principal = admit(api, &mut request).await?;
        // Each call counts against the quota of its user, so the message must not count too.
        request.extensions.remove::<Arc<Share>>();
        Ok(Self { principal, request })
    }

    /// Returns the future that executes a call as if it were a request of its own.
    pub(super) fn execute(
        &self,
        api: &Arc<Api>,
        call: &Call<'_>,
    ) -> Result<impl Future<Output = Answer> + use<>, Failure> {
        let began = Instant::now();
        let request = call
            .request("", &self.request)
            .filter(|_| call.url.starts_with('/') && !call.url.contains('#'));
        let (mut request, body) = request
            .ok_or_else(|| Failure::usage("the call has an invalid URL, key or precondition"))?;
        let route = Route::of_call(request.uri.path()).ok_or_else(unknown)?;
        if let Some(users) = &api.users {
            users.charge(&mut request)?;
        }
        if matches!(route, Route::Streams | Route::Work) {
            request.extensions.insert(OverSocket);
        }
        // A client that does not read keeps its permits, so others must not wait for them.
        let turn = call
            .is_read()
            .then(|| api.socket_reads.clone().try_acquire_owned())
            .transpose()
            .map_err(|_| {
                let message =
                    format!("limit reached: {SOCKET_READS_MAX} reads over sockets are in progress");
                Failure::refused(RefusalKind::Overloaded, message)
                    .hint("send the read as a request of its own")
            })?;
        let (api, principal) = (api.clone(), self.principal.clone());
        Ok(async move {
            let response = dispatch(&api, route, &request, Ok(&principal), body).await;
            let (head, body) = response.into_response().into_parts();
            api.durations
                .observe(&request.method, head.status, began.elapsed());
            // The response to a write must be delivered, and is already complete in memory.
            let body = match body.size_hint().exact() {
                Some(bytes) if bytes <= PIECE_BYTES_MAX as u64 => {
                    let bytes = to_bytes(body, usize::MAX).await;
                    let line = bytes
                        .as_deref()
                        .ok()
                        .and_then(json_line)
                        .filter(|_| is_json(&head.headers));
                    match line {
                        Some(line) => AnswerBody::Line(line.to_owned()),
                        None => pieces(Body::from_stream(stream::iter([bytes])), None),
                    }
                }
                Some(_) => pieces(body, turn),
                None => pieces(
                    access::until_withdrawn(&api.options, &request, Some(&principal), body),
                    turn,
                ),
            };
            Answer {
                status: head.status,
                headers: headers_json(&head.headers),
                body,
            }
        })
    }
}

/// A write gets its whole outcome, also if it has an idempotency key.
fn inherited_request() -> Parts {
    let (mut request, ()) = Request::new(()).into_parts();
    let accepted = HeaderValue::from_static("application/json; details=true");
    request.headers.insert(header::ACCEPT, accepted);
    request
}

fn is_json(headers: &header::HeaderMap) -> bool {
    headers
        .get(header::CONTENT_TYPE)
        .is_some_and(|own| own == crate::response::JSON)
        && !headers.contains_key(header::CONTENT_DISPOSITION)
}

fn json_line(json: &[u8]) -> Option<&str> {
    let line = json.trim_ascii_end();
    str::from_utf8(line).ok().filter(|_| !line.contains(&b'\n'))
}

/// The stream holds `turn` until it is dropped.
fn pieces(body: Body, turn: Option<OwnedSemaphorePermit>) -> AnswerBody {
    let pieces = body.into_data_stream().map_ok(move |bytes| {
        let _kept = &turn;
        let starts = (0..bytes.len()).step_by(PIECE_BYTES_MAX);
        stream::iter(
            starts
                .map(move |start| Ok(bytes.slice(start..bytes.len().min(start + PIECE_BYTES_MAX)))),
        )
    });
    AnswerBody::Pieces(pieces.try_flatten().boxed())
}

/// Answers the plain reads of one message straight from the published tree.
#[derive(Default)]
pub(super) struct LocalReads {
    /// The store of the previous read, its tree, and the headers of its answers.
    store: Option<(StoreAddress, LocalTree, String)>,
    document: Vec<u8>,
    bytes: usize,
}

impl LocalReads {
    /// `None`: the call must be executed.
    pub(super) fn answer(
        &mut self,
        api: &Api,
        caller: &Caller,
        (id, call): (CallId, &Call<'_>),
        outbox: &mut Outbox,
    ) -> Option<()> {
        let url = call
            .url
            .strip_prefix("/v2/stores/")
            .filter(|_| call.is_read())?;
        let (name, url) = url.split_once('/')?;
        let name = decoded(name).ok()?;
        if self
            .store
            .as_ref()
            .is_none_or(|(store, ..)| store.store().as_str() != name)
        {
            let store = StoreAddress::new(api.node.name().clone(), StoreName::new(&name).ok()?);
            let tree = api.node.handle(&store).local_tree()?;
            let headers = format!(r#"{{"etag":"\"{}\""}}"#, tree.revision());
            self.store = Some((store, tree, headers));
        }
        let (store, tree, headers) = self
            .store
            .as_ref()
            .filter(|(_, tree, _)| tree.answers_reads())?;
        let target = call.quick_target(store, url)?;
        let LocalLookup::Found(node) = look_up(tree, &caller.principal, &target) else {
            return None;
        };
        self.document.clear();
        let room = PIECE_BYTES_MAX.min(LOCAL_READS_BYTES_MAX.saturating_sub(self.bytes));
        let is_whole = append_document(node, &mut self.document, room);
        self.bytes += if is_whole { self.document.len() } else { room };
        let line = json_line(&self.document).filter(|_| is_whole)?;
        outbox.push_answer(id, StatusCode::OK, headers, Some(line));
        api.durations
            .observe(&Method::GET, StatusCode::OK, std::time::Duration::ZERO);
        Some(())
    }
}
