//! The handshake of a WebSocket.

use axum::body::Body;
use axum::http::request::Parts;
use axum::response::Response;
use dhlrs_transport_websocket::upgraded;
use hyper::upgrade::OnUpgrade;

use crate::response::failure::Failure;

/// Returns the response that accepts the handshake, and the future of the connection that follows it.
pub(super) fn accept(request: &Parts) -> Result<(Response, OnUpgrade), Failure> {
    match (upgraded::answer(request), request.extensions.get()) {
        (Some(answer), Some(upgrade)) => Ok((answer.map(|()| Body::empty()), OnUpgrade::clone(upgrade))),
        _ => Err(Failure::usage("this URL accepts only WebSocket connections").hint(
            "a proxy has to pass on the headers `Upgrade`, `Connection` and `Host`, with HTTP/1.1",
        )),
    }
}
