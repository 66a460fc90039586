//! One request and its response, within limits.

use std::pin::pin;

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::{Body, Incoming};
use hyper::client::conn::http1;
use hyper::header::{self, HeaderMap, HeaderName, HeaderValue};
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::time::{Instant, timeout_at};
use url::{Position, Url};

use super::connect::Connection;
use super::{HTTP_HEADER_BYTES_MAX, HttpAnswer};
use crate::error::{IoError, IoErrorKind};

/// The response of a server.
pub(crate) enum Exchange {
    Received(Received),
    Redirect(String),
}

pub(crate) struct Received {
    pub(crate) content_type: Option<String>,
    pub(crate) body: Vec<u8>,
}

pub(crate) async fn get(
    connection: Connection,
    url: &Url,
    headers: &[(HeaderName, HeaderValue)],
    body_bytes_max: usize,
) -> Result<Exchange, IoError> {
    let request = request(url, Method::GET, headers, Bytes::new())?;
    exchange(connection, url, request, async |response| {
        take(url, response, body_bytes_max).await
    })
    .await
}

/// Posts a string, and returns the response whatever its status.
pub(crate) async fn post(
    connection: Connection,
    url: &Url,
    headers: &[(HeaderName, HeaderValue)],
    text: String,
    body_bytes_max: usize,
) -> Result<HttpAnswer, IoError> {
    let request = request(url, Method::POST, headers, text.into())?;
    exchange(connection, url, request, async |response| {
        let status = response.status().as_u16();
        let bytes = whole(url, response.into_body(), body_bytes_max).await?;
        let body = String::from_utf8_lossy(&bytes).into_owned();
        Ok(HttpAnswer { status, body })
    })
    .await
}

/// Sends a string. Once the status has arrived, the call cannot fail: the body is instead truncated at the size limit,
/// at the deadline, or where the connection breaks. The returned flag indicates truncation.
pub(crate) async fn deliver(
    connection: Connection,
    url: &Url,
    headers: &[(HeaderName, HeaderValue)],
    body: String,
    (body_bytes_max, deadline): (usize, Instant),
) -> Result<(HttpAnswer, HeaderMap, bool), IoError> {
    let request = request(url, Method::POST, headers, body.into())?;
    exchange(connection, url, request, async |response| {
        let (head, mut body) = response.into_parts();
        let mut bytes = Vec::new();
        let is_cut = loop {
            if is_redirect(head.status) || bytes.len() > body_bytes_max {
                break true;
            }
            match timeout_at(deadline, body.frame()).await {
                Ok(Some(Ok(frame))) => bytes.extend(frame.into_data().unwrap_or_default()),
                Ok(None) => break false,
                Ok(Some(Err(_))) | Err(_) => break true,
            }
        };
        bytes.truncate(body_bytes_max);
        let answer = HttpAnswer {
            status: head.status.as_u16(),
            body: String::from_utf8_lossy(&bytes).into_owned(),
        };
        Ok((answer, head.headers, is_cut))
    })
    .await
}

async fn exchange<T>(
    connection: Connection,
    url: &Url,
    request: Request<Full<Bytes>>,
    take: impl AsyncFnOnce(Response<Incoming>) -> Result<T, IoError>,
) -> Result<T, IoError> {
    let broken = |error: hyper::Error| {
        let message = format!(
            "{} closed the connection early",
            url.origin().ascii_serialization()
        );
        IoError::new(IoErrorKind::Unavailable, message).because(error)
    };
    let mut builder = http1::Builder::new();
    builder.max_buf_size(HTTP_HEADER_BYTES_MAX);
    let (mut sender, driver) = builder
        .handshake(TokioIo::new(connection))
        .await
        .map_err(broken)?;
    let mut work = pin!(async {
        let response = sender.send_request(request).await.map_err(broken)?;
        take(response).await
    });
    let mut driver = pin!(driver);
    tokio::select! {
        done = &mut work => done,
        // The server has closed the connection, but buffered data must still be read.
        _ = &mut driver => work.await,
    }
}

fn request(
    url: &Url,
    method: Method,
    headers: &[(HeaderName, HeaderValue)],
    body: Bytes,
) -> Result<Request<Full<Bytes>>, IoError> {
    // This includes the port, unless it is the scheme's default port.
    let host = &url[Position::BeforeHost..Position::AfterPort];
    let target = &url[Position::BeforePath..Position::AfterQuery];
    let mut request = Request::builder()
        .method(method)
        .uri(target)
        .header(header::HOST, host)
        .header(header::ACCEPT_ENCODING, "identity")
        .header(
            header::USER_AGENT,
            concat!("dhlrs/", env!("CARGO_PKG_VERSION")),
        )
        .header(header::CONNECTION, "close");
    if let Some(own) = request.headers_mut() {
        own.extend(headers.iter().cloned());
    }
    request.body(Full::new(body)).map_err(|error| {
        IoError::new(
            IoErrorKind::Parameter,
            format!("cannot build a request for {url}"),
        )
        .because(error)
    })
}

async fn take(
    url: &Url,
    response: Response<Incoming>,
    body_bytes_max: usize,
) -> Result<Exchange, IoError> {
    let (head, body) = response.into_parts();
    let bad = |message: String| IoError::new(IoErrorKind::BadContent, message);
    if is_redirect(head.status) {
        let location = text(&head.headers, header::LOCATION);
        let location =
            location.ok_or_else(|| bad(format!("{url} redirects without a `Location` header")))?;
        return Ok(Exchange::Redirect(location));
    }
    if head.status != StatusCode::OK {
        let message = format!("{url} answered {}", head.status);
        return Err(IoError::new(IoErrorKind::Status, message));
    }
    if let Some(encoding) = text(&head.headers, header::CONTENT_ENCODING)
        && !encoding.eq_ignore_ascii_case("identity")
    {
        let message =
            format!("{url} answered with the encoding {encoding:?}, which was not requested");
        return Err(bad(message));
    }
    Ok(Exchange::Received(Received {
        content_type: text(&head.headers, header::CONTENT_TYPE),
        body: whole(url, body, body_bytes_max).await?,
    }))
}

async fn whole(url: &Url, mut body: Incoming, body_bytes_max: usize) -> Result<Vec<u8>, IoError> {
    let too_large = || {
        let message = format!("{url} answers with more than {body_bytes_max} bytes");
        IoError::new(IoErrorKind::TooLarge, message)
    };
    if body.size_hint().lower() > body_bytes_max as u64 {
        return Err(too_large());
    }
    let mut bytes = Vec::new();
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|error| {
            let message = format!("the answer of {url} ended early");
            IoError::new(IoErrorKind::Unavailable, message).because(error)
        })?;
        let Ok(data) = frame.into_data() else {
            continue;
        };
        if bytes.len() + data.len() > body_bytes_max {
            return Err(too_large());
        }
        bytes.extend_from_slice(&data);
    }
    Ok(bytes)
}

fn is_redirect(status: StatusCode) -> bool {
    matches!(status.as_u16(), 301 | 302 | 303 | 307 | 308)
}

pub(crate) fn text(headers: &HeaderMap, name: HeaderName) -> Option<String> {
    let value = headers.get(name)?.to_str().ok()?;
    Some(value.to_owned())
}
