//! `POST /v2/batches/STORE`: independent calls in one request.
//!
//! The calls run concurrently in one task, so their writes reach the driver together. A call that could keep the others
//! waiting is not executed: its answer is null, and the caller sends it alone.
//!
//! Each call has its own idempotency key, so that a retry can be split. HTTP pipelining would give each write its own sync.

use std::io::Write;
use std::sync::Arc;

use axum::body::{Body, to_bytes};
use axum::http::request::Parts;
use axum::http::{Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use dhlrs_bag::formats::append_document;
use dhlrs_node_core::LocalLookup;
use dhlrs_path::StoreAddress;
use dhlrs_wire::access::Principal;
use futures_util::future::join_all;
use tokio::task::unconstrained;
use tokio::time::Instant;

use crate::read::LOCAL_BYTES_MAX;
use crate::request::body::{self, BODY_BYTES_MAX};
use crate::request::target::Target;
use crate::response::failure::Failure;
use crate::response::{JSON, answer, notes};
use crate::server::call::{Call, look_up};
use crate::server::store_requests::{self, Resource};
use crate::state::Api;

/// The maximum number of bag nodes that a write in a batch may replace. The write may have to read them first.
const REPLACED_NODES_MAX: usize = 1_024;
/// The maximum size in bytes of the documents that one batch reads.
const BATCH_READ_BYTES_MAX: usize = 256 << 10;
const NOT_EXECUTED: &[u8] = b"null";

pub(super) async fn execute(
    api: &Arc<Api>,
    principal: &Arc<Principal>,
    store: &StoreAddress,
    request: &Parts,
    body: Body,
) -> Result<Response, Failure> {
    let text = body::text(body).await?;
    let calls = Call::parse_all(&text)?;
    let writes = calls.iter().filter(|call| !call.is_read()).count();
    let _writes = api
        .batched_writes
        .turn(&api.node, store.store(), writes)
        .await;
    let _turn = api.large_bodies.turn(&api.node, text.len()).await;
    let name = request.uri.path().rsplit('/').next().unwrap_or_default();
    let batch = Batch {
        api,
        principal,
        store,
        request,
        prefix: format!("/v2/stores/{name}/"),
        began: Instant::now(),
    };
    let mut answers = vec![Vec::new(); calls.len()];
    let pending = batch.begin(&calls, &mut answers);
    let pending = pending
        .into_iter()
        .map(|(call, target, out)| batch.ask_store(call, target, out));
    // If the task yielded between two writes, they would get separate commit groups.
    unconstrained(join_all(Vec::from_iter(pending))).await;

    let answers = Vec::from_iter(
        answers
            .iter()
            .map(|own| if own.is_empty() { NOT_EXECUTED } else { own }),
    );
    let json = [b"[", &answers.join(&b',')[..], b"]\n"].concat();
    let response = answer(StatusCode::OK, JSON, json.into());
    if writes == 0 {
        return Ok(response);
    }
    Ok(api.leaders.name_in(response, &api.node, store).await)
}

struct Batch<'a> {
    api: &'a Arc<Api>,
    principal: &'a Arc<Principal>,
    store: &'a StoreAddress,
    request: &'a Parts,
    /// The start of the URL of each call.
    prefix: String,
    began: Instant,
}

impl Batch<'_> {
    /// Answers the reads that the published tree can answer, and returns the calls that go to the store.
    fn begin<'c>(
        &self,
        calls: &'c [Call<'c>],
        answers: &'c mut [Vec<u8>],
    ) -> Vec<(&'c Call<'c>, Target, &'c mut Vec<u8>)> {
        let mut pending = Vec::new();
        let Some(tree) = self.api.node.handle(self.store).local_tree() else {
            return pending;
        };
        let head = format!(r#"{{"status":200,"revision":"{}","body":"#, tree.revision());
        let mut document = Vec::new();
        let mut room = BATCH_READ_BYTES_MAX;
        for (call, out) in calls.iter().zip(answers) {
            let Some(target) = call.quick_target(self.store, &call.url) else {
                continue;
            };
            match look_up(&tree, self.principal, &target) {
                LocalLookup::NeedsStore => continue,
                LocalLookup::Found(node) if call.is_read() => {
                    document.clear();
                    if !append_document(node, &mut document, room.min(LOCAL_BYTES_MAX)) {
                        continue;
                    }
                    room -= document.len();
                    if tree.answers_reads() {
                        *out = [head.as_bytes(), &document, b"}"].concat();
                        self.observe(&Method::GET, StatusCode::OK);
                        continue;
                    }
                }
                LocalLookup::Found(node)
                    if call.replaces() && node.walk().nth(REPLACED_NODES_MAX).is_some() =>
                {
                    continue;
                }
                LocalLookup::Found(_) | LocalLookup::Missing => {}
            }
            pending.push((call, target, out));
        }
        pending
    }

    /// Executes a call as if it had come alone. `None`: `out` stays empty.
    async fn ask_store(&self, call: &Call<'_>, target: Target, out: &mut Vec<u8>) -> Option<()> {
        let (mut request, body) = call.request(&self.prefix, self.request)?;
        if let Some(users) = &self.api.users {
            users.charge(&mut request).ok()?;
        }
        let response = store_requests::execute(
            self.api,
            (Resource::Tree, self.principal, target),
            &request,
            body,
        )
        .await;
        let (head, body) = response.into_response().into_parts();
        self.observe(&request.method, head.status);
        // A document may have grown since it was measured. The answer to a write is in memory, and must be delivered.
        let body = to_bytes(
            body,
            if call.is_read() {
                BODY_BYTES_MAX
            } else {
                usize::MAX
            },
        )
        .await
        .ok()?;
        out.reserve(body.len() + 96);
        for part in [r#"{"status":"#, head.status.as_str()] {
            out.extend(part.as_bytes());
        }
        let text = |name| head.headers.get(name)?.to_str().ok();
        if call.is_read()
            && let Some(tag) =
                text(header::ETAG).and_then(|tag| tag.trim_matches('"').split(';').next())
        {
            _ = write!(out, r#","revision":"{tag}""#);
        }
        if let Some(notes) = text(notes::HEADER) {
            _ = write!(out, r#","notes":{notes}"#);
        }
        for part in [br#","body":"#, body.trim_ascii_end(), b"}"] {
            out.extend(part);
        }
        Some(())
    }

    fn observe(&self, method: &Method, status: StatusCode) {
        self.api
            .durations
            .observe(method, status, self.began.elapsed());
    }
}
