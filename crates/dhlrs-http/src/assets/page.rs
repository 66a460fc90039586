//! The files of the inspector.

use axum::body::Body;
use axum::http::StatusCode;
use axum::response::Response;

use crate::response::answer;

macro_rules! files {
    ($($name:literal,)* client: $($module:literal,)*) => {
        &[
            $(($name, include_str!(concat!("../../page/", $name))),)*
            $((concat!("client/", $module), include_str!(concat!("../../", env!("DHLRS_CLIENT_FOLDER"), "/", $module))),)*
        ]
    };
}

const FILES: &[(&str, &str)] = files![
    "index.html",
    "style.css",
    "icon.svg",
    "attachment.js",
    "changes.js",
    "conflicts.js",
    "details.js",
    "document.js",
    "dom.js",
    "drafts.js",
    "editor.js",
    "fields.js",
    "finder.js",
    "form.js",
    "format.js",
    "graph.js",
    "history.js",
    "importer.js",
    "input.js",
    "levels.js",
    "main.js",
    "monitor.js",
    "network.js",
    "pace.js",
    "places.js",
    "records.js",
    "requests.js",
    "session.js",
    "sidebar.js",
    "status.js",
    "token.js",
    "tree.js",
    "unseen.js",
    client:
    "backoff.js",
    "bearer.js",
    "connection.js",
    "document-store.js",
    "documents.js",
    "edits.js",
    "errors.js",
    "followed.js",
    "http.js",
    "index.js",
    "json.js",
    "keys.js",
    "lock.js",
    "mistakes.js",
    "node-socket.js",
    "nodes.js",
    "order.js",
    "own-writes.js",
    "patches.js",
    "paths.js",
    "present-user.js",
    "queries.js",
    "rows.js",
    "runtime.js",
    "slots.js",
    "socket.js",
    "sockets.js",
    "sse.js",
    "streams.js",
    "update-turn.js",
    "values.js",
    "view.js",
    "warnings.js",
    "watch.js",
    "work.js",
    "writes.js",
];

/// Returns the file at `/` or below `/page/`.
pub(crate) fn file(url_path: &str) -> Option<Response> {
    let name = url_path.strip_prefix("/page/").unwrap_or("index.html");
    let (_, text) = FILES.iter().find(|(own, _)| *own == name)?;
    let media_type = match name.rsplit_once('.')?.1 {
        "html" => "text/html; charset=utf-8",
        "css" => "text/css; charset=utf-8",
        "svg" => "image/svg+xml",
        _ => "text/javascript; charset=utf-8",
    };
    Some(answer(StatusCode::OK, media_type, Body::from(*text)))
}
