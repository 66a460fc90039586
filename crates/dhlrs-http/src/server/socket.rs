//! `/v2/socket`: the requests of one client, over a WebSocket.
//!
//! Each call is executed as the request that it stands for, and each message carries its own token. A socket therefore has no
//! user, no order of writes and no retries of its own.
//!
//! An order or a session of the socket would be lost when a retry goes to another member, or travels as a request. A token
//! for the whole socket would need messages for its renewal and expiry.

mod calls;
mod connection;
mod execution;
mod outbox;

use std::sync::Arc;

use axum::http::header;
use axum::http::request::Parts;
use axum::response::Response;
use dhlrs_wire::RefusalKind;
use dhlrs_wire::access::Principal;
use futures_util::future::pending;
use hyper_util::rt::TokioIo;
use tracing::debug;

use crate::access;
use crate::response::failure::Failure;
use crate::server::listener::ConnectionSlot;
use crate::server::socket::calls::Calls;
use crate::server::upgrade;
use crate::state::Api;

/// `principal` is that of the handshake, which counts only if the node has no tokens.
pub(super) fn open(
    api: &Arc<Api>,
    request: &Parts,
    principal: Result<&Arc<Principal>, &Failure>,
) -> Result<Response, Failure> {
    let (answer, upgrade) = upgrade::accept(request)?;
    let need_tokens = api.options.callers.need_tokens();
    // A proxy that signs callers in decides by URL and method, and would not see those of the calls.
    if request.headers.contains_key(header::AUTHORIZATION) {
        return Err(Failure::usage(
            "a socket takes its tokens from its messages, not from the header `Authorization`",
        ));
    }
    if !need_tokens && access::is_forwarded(request) {
        return Err(
            Failure::denied("behind a proxy, a socket needs a node with tokens")
                .hint("send separate requests, or start the node with --http-tokens FILE"),
        );
    }
    let fixed_principal = if need_tokens {
        None
    } else {
        Some(principal.map_err(Failure::clone)?.clone())
    };
    let counted = api.lasting_connections.add();
    if api.lasting_connections.exceed_limit() {
        let message =
            "limit reached: as many sockets and event streams are open as --streams-max allows";
        return Err(Failure::refused(RefusalKind::Overloaded, message));
    }
    let calls = Calls::new(api.clone(), fixed_principal);
    let slot = request.extensions.get::<ConnectionSlot>().cloned();
    // The task ends with its connection, or with the listener.
    tokio::spawn(async move {
        let _counted = counted;
        let listener_ended = async {
            match slot {
                Some(slot) => slot.revoked().await,
                None => pending().await,
            }
        };
        let Ok(stream) = upgrade.await else { return };
        tokio::select! {
            biased;
            ended = connection::serve(TokioIo::new(stream), calls) => debug!("a socket has ended: {ended:?}"),
            () = listener_ended => {}
        }
    });
    Ok(answer)
}
