//! `/link`: the WebSocket over which a browser replica links to the node.

use std::net::SocketAddr;

use axum::extract::ConnectInfo;
use axum::http::request::Parts;
use axum::response::Response;
use dhlrs_transport_websocket::upgraded;
use hyper_util::rt::TokioIo;

use crate::response::failure::Failure;
use crate::server::upgrade;
use crate::state::Api;

pub(crate) fn open(api: &Api, request: &Parts) -> Result<Response, Failure> {
    let (answer, upgrade) = upgrade::accept(request)?;
    let peer = request
        .extensions
        .get::<ConnectInfo<SocketAddr>>()
        .map_or_else(|| "the HTTP port".to_owned(), |peer| peer.to_string());
    let node = api.node.clone();
    // The task ends as soon as the response is written, or the connection closes.
    tokio::spawn(async move {
        if let Ok(stream) = upgrade.await {
            node.accept_listed(upgraded::channel(TokioIo::new(stream), peer).await)
                .await;
        }
    });
    Ok(answer)
}
