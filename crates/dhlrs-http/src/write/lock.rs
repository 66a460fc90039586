//! Handles `PUT ?acquire`, a single request to acquire a lock.

use std::collections::BTreeMap;
use std::time::Duration;

use axum::http::StatusCode;
use axum::response::Response;
use dhlrs_node_core::DEFAULT_TIMEOUT_MS;
use dhlrs_wire::{LockRequest, RefusalKind, WriteOutcome};

use crate::response::failure::Failure;
use crate::response::written;
use crate::state::{Api, LOCK_WAITS_MAX};
use crate::write::Writer;
use crate::write::expiry::ttl_of;

pub(crate) async fn acquire(api: &Api, writer: &Writer<'_>) -> Result<Response, Failure> {
    let mut request = request_of(writer)?;
    let permit = api.lock_waits.try_acquire();
    // Even if no waiting slot is left, a request can acquire a free lock.
    let lacks_room = permit.is_err() && std::mem::take(&mut request.wait_ms) > 0;
    let timeout = Duration::from_millis(DEFAULT_TIMEOUT_MS);
    let granted = writer.store.ask_for_lock(request, timeout).await;
    match granted.map_err(Failure::from) {
        Ok(revision) => Ok(written(StatusCode::OK, &WriteOutcome::at(revision), "")),
        Err(failure) if !failure.is(RefusalKind::PreconditionFailed) => Err(failure),
        Err(_) if lacks_room => Err(Failure::refused(
            RefusalKind::Overloaded,
            format!("{LOCK_WAITS_MAX} requests are waiting for locks at this node"),
        )),
        Err(busy) => Err(busy.hint("to wait longer, repeat the request")),
    }
}

fn request_of(writer: &Writer<'_>) -> Result<LockRequest, Failure> {
    let parameters = writer.parameters;
    parameters.only(&["acquire", "ttl", "wait"])?;
    writer.refuse_conditions("omit the header: a lock is granted only while it is free")?;
    let ttl = ttl_of(parameters)?.flatten();
    let ttl = ttl.ok_or_else(|| Failure::usage("a lock needs a TTL, such as ttl=15s"))?;
    let wait_ms = match parameters.text("wait") {
        None => u64::MAX,
        Some("0" | "0ms" | "0s") => 0,
        Some(text) => dhlrs_json::duration(text)
            .and_then(|wait| wait.as_millis().try_into().ok())
            .ok_or_else(|| {
                Failure::usage("`wait` must be 0, or a duration up to 100y, such as 30s")
            })?,
    };
    let (label, name) = serde_json::from_str::<BTreeMap<String, String>>(&writer.body)
        .ok()
        .filter(|children| children.len() == 1)
        .and_then(|mut children| children.pop_first())
        .ok_or_else(|| {
            Failure::bad_input(r#"the body of a lock must be {"holder-RANDOM":"NAME"}"#)
        })?;
    Ok(LockRequest {
        path: writer.target.bag_node()?.clone(),
        label,
        name,
        ttl_ms: ttl.ms,
        wait_ms,
    })
}
