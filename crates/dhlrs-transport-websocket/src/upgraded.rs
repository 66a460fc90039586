//! A channel over a connection that an HTTP server has already upgraded to a WebSocket.

use std::sync::Arc;

use dhlrs_transport::{Channel, Medium};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::handshake::server::{Request, Response, create_response};
use tokio_tungstenite::tungstenite::http::request::Parts;
use tokio_tungstenite::tungstenite::protocol::Role;

use crate::builder::Limits;
use crate::channel::WebSocketChannel;
use crate::observed::Observed;

/// Returns the response that accepts the WebSocket upgrade. `None`: the request is not a WebSocket handshake.
#[must_use]
pub fn answer(request: &Parts) -> Option<Response> {
    create_response(&Request::from_parts(request.clone(), ())).ok()
}

/// A proxy may be in between, so the channel counts as neither local nor encrypted.
pub async fn channel(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    peer: String,
) -> Box<dyn Channel> {
    let (limits, advance) = (Limits::default(), Arc::default());
    let socket = WebSocketStream::from_raw_socket(
        Observed::new(stream, &advance),
        Role::Server,
        Some(limits.config()),
    )
    .await;
    Box::new(WebSocketChannel::new(
        socket,
        advance,
        peer,
        Medium::Network,
        false,
        limits,
        None,
    ))
}
