//! Sends POST requests to a fixed URL.

use std::fmt;
use std::time::{Duration, UNIX_EPOCH};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use dhlrs_bag::Timestamp;
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HeaderName, HeaderValue, LOCATION, RETRY_AFTER};
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;
use tokio::time::{Instant, timeout};
use url::Url;

use super::connect::Connector;
use super::{HTTP_REDIRECTS_MAX, HttpConfig, exchange};
use crate::error::{IoError, IoErrorKind};

/// The maximum size of a response body in bytes.
pub const HTTP_ANSWER_BYTES_MAX: usize = 256 << 10;
/// The time in ms in which a delivery must connect, with TLS. An accepted request may take much longer.
const CONNECT_MS_MAX: u64 = 15_000;

/// Sends JSON to a URL with POST, over HTTP/1.1. [`send`](Self::send) follows no redirect.
///
/// The operator supplies the URL, so loopback and private addresses are allowed.
#[derive(Debug)]
pub struct HttpPost {
    url: Url,
    headers: Vec<(HeaderName, HeaderValue)>,
    connector: Connector,
}

/// The credentials for a server.
#[derive(Clone)]
#[non_exhaustive]
pub enum HttpLogin {
    /// A user's name and password.
    User(String, String),
    /// A bearer token.
    Token(String),
}

/// The response of a server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpAnswer {
    /// The status: 200 is success.
    pub status: u16,
    /// The response body. Invalid UTF-8 is replaced by U+FFFD.
    pub body: String,
}

/// The answer to [`HttpPost::deliver`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct HttpDelivery {
    /// The status, and the part of the body that has arrived in time, up to [`HTTP_ANSWER_BYTES_MAX`].
    pub answer: HttpAnswer,
    /// The delay requested by the `Retry-After` header. `None` if the header is missing or invalid.
    pub retry_after: Option<Duration>,
    /// Whether a part of the body is missing.
    pub is_cut: bool,
}

impl HttpPost {
    /// Checks the URL, and sends no request.
    ///
    /// # Errors
    ///
    /// [`Config`](IoErrorKind::Config) if the URL is not a valid `http` or `https` URL, or contains a user name.
    pub fn new(url: &str, login: Option<HttpLogin>) -> Result<Self, IoError> {
        let wrong = |why: &str| IoError::new(IoErrorKind::Config, format!("{url}: {why}"));
        let parsed = Url::parse(url).map_err(|error| wrong("invalid URL").because(error))?;
        if !["http", "https"].contains(&parsed.scheme()) || parsed.host().is_none() {
            return Err(wrong("expected http://HOST/PATH or https://HOST/PATH"));
        }
        if !parsed.username().is_empty() || parsed.password().is_some() {
            return Err(wrong(
                "the URL cannot contain a login: pass it as `HttpLogin`",
            ));
        }
        let mut headers = vec![(CONTENT_TYPE, HeaderValue::from_static("application/json"))];
        if let Some(login) = login {
            let text = match login {
                HttpLogin::User(user, password) => {
                    format!("Basic {}", STANDARD.encode(format!("{user}:{password}")))
                }
                HttpLogin::Token(token) => format!("Bearer {token}"),
            };
            let mut value = HeaderValue::from_str(&text).map_err(|_| {
                wrong("its login has characters that an HTTP header cannot contain")
            })?;
            value.set_sensitive(true);
            headers.push((AUTHORIZATION, value));
        }
        Ok(Self {
            connector: Connector::new(&HttpConfig::new(url))?.reaching_any_address(),
            url: parsed,
            headers,
        })
    }

    /// Sends a string. Dropping the future ends the connection.
    ///
    /// # Errors
    ///
    /// Fails if no complete response arrives. An unsuccessful status is not an error: see [`HttpAnswer::status`].
    pub async fn send(&self, body: String) -> Result<HttpAnswer, IoError> {
        let connection = self.connector.connect(&self.url).await?;
        exchange::post(
            connection,
            &self.url,
            &self.headers,
            body,
            HTTP_ANSWER_BYTES_MAX,
        )
        .await
    }

    /// Trusts the CA certificates in `pem`, in addition to the system's CAs.
    ///
    /// # Errors
    ///
    /// [`Config`](IoErrorKind::Config) if `pem` contains no certificate, or an invalid certificate.
    pub fn also_trusting(self, pem: &[u8]) -> Result<Self, IoError> {
        let connector = self.connector.also_trusting(certificates_of(pem)?)?;
        Ok(Self { connector, ..self })
    }

    /// Sends a string, and returns the status even if reading the response body fails, so that the caller does not
    /// retry needlessly. The body is read until `patience` has passed since the start.
    ///
    /// Follows up to [`HTTP_REDIRECTS_MAX`] redirects with status 307 or 308, if the scheme, host and port stay the
    /// same.
    ///
    /// # Errors
    ///
    /// Fails if no status arrives. [`NotAllowed`](IoErrorKind::NotAllowed) for a redirect that cannot be followed; the
    /// message includes the redirect's target.
    pub async fn deliver(&self, body: String, patience: Duration) -> Result<HttpDelivery, IoError> {
        self.deliver_with(&self.headers, body, patience).await
    }

    /// Like [`deliver`](Self::deliver), with the W3C header `traceparent`.
    ///
    /// # Errors
    ///
    /// The errors of [`deliver`](Self::deliver), and [`Config`](IoErrorKind::Config) if the value is not valid in a
    /// header.
    pub async fn deliver_traced(
        &self,
        body: String,
        patience: Duration,
        traceparent: &str,
    ) -> Result<HttpDelivery, IoError> {
        let value = HeaderValue::from_str(traceparent);
        let value = value.map_err(|error| {
            IoError::new(IoErrorKind::Config, "invalid traceparent").because(error)
        })?;
        let mut headers = self.headers.clone();
        headers.push((HeaderName::from_static("traceparent"), value));
        self.deliver_with(&headers, body, patience).await
    }

    async fn deliver_with(
        &self,
        headers: &[(HeaderName, HeaderValue)],
        body: String,
        patience: Duration,
    ) -> Result<HttpDelivery, IoError> {
        let limits = (HTTP_ANSWER_BYTES_MAX, Instant::now() + patience);
        let mut url = self.url.clone();
        let mut redirects = 0;
        loop {
            let connecting = self.connector.connect(&url);
            let connection = timeout(Duration::from_millis(CONNECT_MS_MAX), connecting).await;
            let connection = connection.map_err(|_| {
                let message =
                    format!("the server did not accept a connection within {CONNECT_MS_MAX} ms");
                IoError::new(IoErrorKind::Unavailable, message)
            })??;
            let sent = exchange::deliver(connection, &url, headers, body.clone(), limits);
            let (answer, headers, is_cut) = sent.await?;
            let location = exchange::text(&headers, LOCATION);
            let Some(location) = location.filter(|_| (300..400).contains(&answer.status)) else {
                let asked = exchange::text(&headers, RETRY_AFTER);
                let now = UNIX_EPOCH.elapsed().unwrap_or_default();
                let retry_after = asked.and_then(|asked| pause(&asked, now));
                return Ok(HttpDelivery {
                    answer,
                    retry_after,
                    is_cut,
                });
            };
            let why = match url.join(&location) {
                Err(_) => "it is not a URL".to_owned(),
                Ok(_) if !matches!(answer.status, 307 | 308) => {
                    "only 307 and 308 preserve the POST method".to_owned()
                }
                Ok(target) if target.origin() != self.url.origin() => {
                    "it has another scheme, host or port".to_owned()
                }
                Ok(_) if redirects == HTTP_REDIRECTS_MAX => {
                    format!("the limit is {HTTP_REDIRECTS_MAX} redirects")
                }
                Ok(target) => {
                    (url, redirects) = (target, redirects + 1);
                    continue;
                }
            };
            let status = answer.status;
            let message = format!("the redirect {status} to {location} is not followed: {why}");
            return Err(IoError::new(IoErrorKind::NotAllowed, message));
        }
    }
}

pub(super) fn certificates_of(pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, IoError> {
    let wrong = || IoError::new(IoErrorKind::Config, "no valid PEM certificates");
    let roots: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    let roots = roots.map_err(|error| wrong().because(error))?;
    if roots.is_empty() {
        return Err(wrong());
    }
    Ok(roots)
}

/// Parses the delay in a `Retry-After` header: seconds, or a date like `Sun, 06 Nov 1994 08:49:37 GMT`. `now` is the
/// time since 1970.
fn pause(header: &str, now: Duration) -> Option<Duration> {
    const MONTHS: [&str; 12] = [
        "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec",
    ];
    let words: Vec<&str> = header.split_whitespace().collect();
    match words[..] {
        [seconds] => seconds.parse().ok().map(Duration::from_secs),
        [_, day, month, year, time, "GMT"] => {
            let month = 1 + MONTHS.iter().position(|name| *name == month)?;
            let at: Timestamp = format!("{year}-{month:02}-{day}T{time}Z").parse().ok()?;
            Some(Duration::from_nanos(u64::try_from(at.as_ns()).ok()?).saturating_sub(now))
        }
        _ => None,
    }
}

impl fmt::Debug for HttpLogin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("HttpLogin")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_is_seconds_or_a_date() {
        // 2001-09-09T01:46:40Z
        let now = Duration::from_secs(1_000_000_000);
        let seconds = |header| pause(header, now).map(|pause| pause.as_secs());
        assert_eq!(seconds("120"), Some(120));
        assert_eq!(seconds("Sun, 09 Sep 2001 01:48:00 GMT"), Some(80));
        assert_eq!(seconds("Sat, 08 Sep 2001 01:48:00 GMT"), Some(0));
        assert_eq!(seconds("-1"), None);
        assert_eq!(seconds("soon"), None);
    }
}
