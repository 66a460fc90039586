//! `/link`: the WebSocket over which a browser replica links to the node.

use std::net::SocketAddr;

use axum::body::Body;
use axum::extract::ConnectInfo;
use axum::http::request::Parts;
use axum::response::Response;
use dhlrs_transport_websocket::upgraded;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;

use crate::response::failure::Failure;
use crate::state::Api;

pub(crate) async fn open(api: &Api, request: &Parts) -> Result<Response, Failure> {
    let (Some(answer), Some(upgrade)) = (
        upgraded::answer(request),
        request.extensions.get::<OnUpgrade>().cloned(),
    ) else {
        return Err(Failure::usage("this URL accepts only WebSocket connections").hint(
            "a proxy has to pass on the headers `Upgrade`, `Connection` and `Host`, with HTTP/1.1",
        ));
    };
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
    Ok(answer.map(|()| Body::empty()))
}
