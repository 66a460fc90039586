//! The resolver that fetches URLs from the hosts that the configuration allows.

mod address;
mod connect;
mod download;
mod exchange;
mod post;
mod template;

use std::collections::BTreeSet;
use std::fmt;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use dhlrs_bag::{Content, formats::TextEncoding};
use dhlrs_resolver::{Call, ResolveError};
use futures_util::future::BoxFuture;
use hyper::header::{HeaderName, HeaderValue};
use rustls_pki_types::CertificateDer;
use tokio::time::timeout;
use url::{Origin, Url};

use crate::code::code;
use crate::error::{IoError, IoErrorKind};
use crate::format::{Format, ReadSettings};

pub use address::is_public;
use connect::Connector;
pub use download::download;
use exchange::{Exchange, Received};
pub use post::{HTTP_ANSWER_BYTES_MAX, HttpAnswer, HttpDelivery, HttpLogin, HttpPost};
use template::UrlTemplate;

/// Default of [`HttpConfig::body_bytes_max`]: 4 MiB.
pub const HTTP_BODY_BYTES_MAX: usize = 4 << 20;
/// The maximum size of a response's status line and headers, in bytes.
pub const HTTP_HEADER_BYTES_MAX: usize = 64 << 10;
/// Default of [`HttpConfig::redirects_max`].
pub const HTTP_REDIRECTS_MAX: usize = 5;
/// Default of [`HttpConfig::timeout`].
pub const HTTP_TIMEOUT: Duration = Duration::from_secs(10);

/// A function that resolves a host and port to socket addresses.
pub type Lookup =
    Arc<dyn Fn(String, u16) -> BoxFuture<'static, io::Result<Vec<SocketAddr>>> + Send + Sync>;

/// The URL to fetch, and the restrictions on the request.
#[derive(Clone)]
pub struct HttpConfig {
    /// The URL template. `{name}` in the path or query is replaced by a call parameter, which is escaped so that it
    /// stays a single segment or value. `{{` and `}}` are literal braces.
    pub url: String,
    /// Additional hosts that a redirect may lead to, such as `cdn.example.com`, or `cdn.example.com:8443` for a
    /// non-default port. A redirect from `http` to `https` on the URL's own host is always allowed if both use the
    /// default port. A redirect from `https` to `http` is never allowed.
    pub hosts: BTreeSet<String>,
    /// Non-public IP addresses to which connections are allowed.
    pub addresses: BTreeSet<IpAddr>,
    /// The format of the response.
    pub format: Format,
    /// The maximum size of a response body in bytes.
    pub body_bytes_max: usize,
    /// The timeout for the whole request, including name resolution, connecting, redirects and reading the body.
    pub timeout: Duration,
    /// The maximum number of redirects.
    pub redirects_max: usize,
    /// Headers that are sent only to the URL's own host. They are omitted after a redirect to another host.
    pub headers: Vec<(String, String)>,
    /// The trusted root certificates. If empty, the system's roots are used.
    pub roots: Vec<CertificateDer<'static>>,
    /// A custom function for resolving host names. `None` uses the system resolver.
    pub lookup: Option<Lookup>,
}

impl HttpConfig {
    /// Creates a configuration for this URL with the default limits. Redirects to other hosts and private addresses are
    /// not allowed.
    pub fn new(url: impl Into<String>) -> Self {
        Self {
            url: url.into(),
            hosts: BTreeSet::new(),
            addresses: BTreeSet::new(),
            format: Format::ByName,
            body_bytes_max: HTTP_BODY_BYTES_MAX,
            timeout: HTTP_TIMEOUT,
            redirects_max: HTTP_REDIRECTS_MAX,
            headers: Vec::new(),
            roots: Vec::new(),
            lookup: None,
        }
    }
}

impl fmt::Debug for HttpConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Headers may hold secrets.
        f.debug_struct("HttpConfig")
            .field("url", &self.url)
            .field("hosts", &self.hosts)
            .field("addresses", &self.addresses)
            .field("format", &self.format)
            .finish_non_exhaustive()
    }
}

/// Reads a URL with GET, over HTTP/1.1.
///
/// - Requests, including redirects, go only to the URL's own host and to the configured hosts.
/// - A host name is resolved once per request. If any of its addresses is neither public nor allowed, the request
///   fails. The connection uses one of the checked addresses.
/// - Proxies, cookies, built-in authentication and decompression are not supported. A compressed response is rejected.
/// - Any status other than 200 is an error. The error includes the status, but not the body.
///
/// Each call makes its own connection. Dropping the future closes the connection.
#[derive(Debug)]
pub struct HttpResolver {
    config: HttpConfig,
    template: UrlTemplate,
    headers: Vec<(HeaderName, HeaderValue)>,
    connector: Connector,
    settings: ReadSettings,
}

impl HttpResolver {
    /// Checks the configuration, and sends no request.
    ///
    /// # Errors
    ///
    /// [`Config`](IoErrorKind::Config): the URL is not `http` or `https`, or has a user, a fragment or misplaced
    /// braces; or a host, header or certificate is invalid.
    pub fn new(config: HttpConfig) -> Result<Self, IoError> {
        let template = UrlTemplate::parse(&config.url)?;
        for host in &config.hosts {
            let url = Url::parse(&format!("http://{host}/")).ok();
            if url.is_none_or(|url| url.path() != "/" || !url.username().is_empty()) {
                let message = format!("{host:?} is not a valid host name");
                return Err(IoError::new(IoErrorKind::Config, message));
            }
        }
        let header = |(name, value): &(String, String)| {
            let bad = || IoError::new(IoErrorKind::Config, format!("invalid header {name:?}"));
            let own_name = name.parse::<HeaderName>().map_err(|e| bad().because(e))?;
            let mut value = HeaderValue::from_str(value).map_err(|e| bad().because(e))?;
            value.set_sensitive(true);
            Ok((own_name, value))
        };
        let headers = config.headers.iter().map(header);
        let headers = headers.collect::<Result<_, IoError>>()?;
        let connector = Connector::new(&config)?;
        Ok(Self {
            config,
            template,
            headers,
            connector,
            settings: ReadSettings::default(),
        })
    }

    /// Reads the URL for these parameters.
    ///
    /// # Errors
    ///
    /// [`NotAllowed`](IoErrorKind::NotAllowed) for a host or an address that may not be reached. See [`IoErrorKind`]
    /// for the other errors.
    pub async fn resolve(&self, call: &Call) -> Result<Content, IoError> {
        let url = self.template.render(call)?;
        let received = self.receive(url).await?;
        let content_type = received.content_type.unwrap_or_default();
        let format = match content_type.is_empty() {
            true => self.config.format,
            false => self.config.format.of_content_type(&content_type),
        };
        let charset = || TextEncoding::of_content_type(&content_type);
        let settings = ReadSettings {
            encoding: self.settings.encoding.or_else(charset),
            ..self.settings
        };
        format.read(&received.body, &self.config.url, settings)
    }

    async fn receive(&self, url: Url) -> Result<Received, IoError> {
        let limit = self.config.timeout;
        timeout(limit, self.follow(url)).await.map_err(|_| {
            let message = format!("{} took longer than {limit:?}", self.config.url);
            IoError::new(IoErrorKind::Timeout, message)
        })?
    }

    async fn follow(&self, mut url: Url) -> Result<Received, IoError> {
        let origin = url.origin();
        let began_secure = url.scheme() == "https";
        for _ in 0..=self.config.redirects_max {
            self.check_host(&url, began_secure)?;
            let own = url.origin() == origin;
            let headers: &[_] = if own { &self.headers } else { &[] };
            let body_bytes_max = self.config.body_bytes_max;
            let connection = self.connector.connect(&url).await?;
            match exchange::get(connection, &url, headers, body_bytes_max).await? {
                Exchange::Received(received) => return Ok(received),
                Exchange::Redirect(location) => {
                    url = url.join(&location).map_err(|error| {
                        let message = format!("{url} redirects to an invalid URL");
                        IoError::new(IoErrorKind::BadContent, message).because(error)
                    })?;
                }
            }
        }
        let message = format!("more than {} redirects", self.config.redirects_max);
        Err(IoError::new(IoErrorKind::TooLarge, message))
    }

    fn check_host(&self, url: &Url, needs_tls: bool) -> Result<(), IoError> {
        let refuse = |why: &str| {
            let message = format!("{why}: {}", url.origin().ascii_serialization());
            Err(IoError::new(IoErrorKind::NotAllowed, message))
        };
        match url.scheme() {
            "https" => {}
            "http" if !needs_tls => {}
            "http" => return refuse("redirect from https to http is not allowed"),
            _ => return refuse("the scheme must be http or https"),
        }
        if !url.username().is_empty() || url.password().is_some() {
            return refuse("the URL must not contain a user name");
        }
        if url.origin() == *self.template.origin() || is_upgrade(self.template.origin(), url) {
            return Ok(());
        }
        if self.config.hosts.iter().any(|entry| is_host(entry, url)) {
            return Ok(());
        }
        refuse("this host is not allowed")
    }

    /// Sets the encoding for text that has no byte order mark.
    #[must_use]
    pub fn encoded_in(mut self, encoding: TextEncoding) -> Self {
        self.settings.encoding = Some(encoding);
        self
    }

    /// Sets the ASCII character that separates the columns of tables.
    #[must_use]
    pub fn separated_by(mut self, separator: u8) -> Self {
        self.settings.separator = Some(separator);
        self
    }

    /// Converts this resolver into a callback that can be registered with a node.
    pub fn into_code(
        self,
    ) -> impl Fn(Call) -> BoxFuture<'static, Result<Content, ResolveError>> + Send + Sync + 'static
    {
        code(self, |own, call| async move { own.resolve(&call).await })
    }
}

/// Returns whether `to` is the HTTPS equivalent of `from`: the same host, with both on their scheme's default port.
fn is_upgrade(from: &Origin, to: &Url) -> bool {
    let Origin::Tuple(scheme, host, 80) = from else {
        return false;
    };
    let is_same_host = to.host().is_some_and(|to| to.to_owned() == *host);
    scheme == "http" && to.scheme() == "https" && to.port().is_none() && is_same_host
}

/// Returns whether a configured host entry matches the URL's host and port.
fn is_host(entry: &str, url: &Url) -> bool {
    // Parsing as a URL normalises the host, but drops the scheme's default port. So parse the entry under two schemes
    // to find an explicit port.
    let plain = Url::parse(&format!("http://{entry}/"));
    let secure = Url::parse(&format!("https://{entry}/"));
    let (Ok(plain), Ok(secure)) = (plain, secure) else {
        return false;
    };
    let port = plain.port().or(secure.port());
    let is_port = match port {
        Some(port) => url.port_or_known_default() == Some(port),
        None => url.port().is_none(),
    };
    is_port && plain.host() == url.host()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_may_lead_to_itself_behind_tls() {
        let url = |text: &str| Url::parse(text).unwrap();
        let leads = |from: &str, to: &str| is_upgrade(&url(from).origin(), &url(to));
        assert!(leads("http://example.com/a", "https://example.com/b"));
        for (from, to) in [
            ("http://example.com/", "https://other.example.com/"),
            ("http://example.com/", "https://example.com:8443/"),
            ("http://example.com:8080/", "https://example.com/"),
            ("https://example.com/", "http://example.com/"),
            ("https://example.com/", "https://example.com/"),
        ] {
            assert!(!leads(from, to), "{from} to {to}");
        }
    }
}
