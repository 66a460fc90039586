//! The URLs that transports connect to and listen at.

mod query;

use std::fmt;
use std::net::Ipv6Addr;
use std::str::FromStr;

use dhlrs_identity::PublicKey;

use crate::{Transport, TransportError, TransportErrorKind};
use query::Query;

/// The maximum length of a URL in bytes.
pub const URL_BYTES_MAX: usize = 2_048;

const SCHEME_BYTES_MAX: usize = 32;
/// The schemes whose paths and options this crate checks, without `+tls`.
const BUILT_IN: [&str; 10] = [
    "ws", "wss", "tcp", "nats", "redis", "kafka", "rns", "http", "https", "memory",
];

/// Where a transport connects or listens: `scheme://HOST[:PORT][/PATH][?OPTION[&OPTION]]`.
///
/// ```
/// let url: dhlrs_transport::TransportUrl = "ws://[::1]:7411".parse()?;
/// assert_eq!((url.scheme(), url.host(), url.port()), ("ws", "::1", Some(7411)));
/// # Ok::<(), dhlrs_transport::TransportError>(())
/// ```
///
/// The host is a name or an address of ASCII letters, digits, `-`, `.` and `_`, or an IPv6 address in brackets. `key`
/// is the public key with which the peer must authenticate, as 64 lowercase hex digits; the link layer uses it, and
/// transports ignore it. Brokers also have the options [`also`](Self::also), [`db`](Self::db)
/// and [`history`](Self::history). A URL cannot contain `@` or a fragment. Credentials are options of the transport,
/// because in a URL they would reach logs. A URL is limited to [`URL_BYTES_MAX`] bytes.
///
/// A scheme that dhlrs does not define belongs to its [`Transport`](crate::Transport). That transport interprets the path,
/// declares its [options](Self::option), and may do without a host, as in `unix:///run/shop.sock`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TransportUrl {
    scheme: Box<str>,
    // The host. An IPv6 address is stored without brackets.
    host: Box<str>,
    port: Option<u16>,
    // The path, which is either empty or begins with a slash.
    path: Box<str>,
    query: Query,
}

impl TransportUrl {
    /// The part before `://`: lowercase letters, digits, `+`, `-`, `.`.
    pub fn scheme(&self) -> &str {
        &self.scheme
    }

    /// Returns the host, or an empty string if there is none. An IPv6 address is returned without brackets.
    pub fn host(&self) -> &str {
        &self.host
    }

    /// Returns the port, if specified. Listening on port 0 selects any free port.
    pub fn port(&self) -> Option<u16> {
        self.port
    }

    /// Returns the path with its leading slash, or an empty string if there is no path.
    pub fn path(&self) -> &str {
        &self.path
    }

    /// Returns the name of the topic that `scheme://HOST[:PORT]/TOPIC` represents.
    ///
    /// # Errors
    ///
    /// `BadUrl` if the path is missing, or if the URL has a key. With a built-in scheme, also if the path has several segments.
    pub fn topic(&self) -> Result<&str, TransportError> {
        let name = self.path.strip_prefix('/').unwrap_or_default();
        if name.is_empty()
            || name.contains('/') && is_built_in(&self.scheme)
            || self.query.key.is_some()
        {
            return Err(bad(format!(
                "{self}: write {}://{}/TOPIC; the topic must be a single path segment, and the URL must not have ?key=",
                self.scheme,
                self.authority()
            )));
        }
        Ok(name)
    }

    /// Returns the public key with which the peer must authenticate.
    pub fn key(&self) -> Option<PublicKey> {
        self.query.key
    }

    /// Returns the additional broker servers listed in `also=` options, each as `HOST[:PORT]`.
    pub fn also(&self) -> impl Iterator<Item = &str> {
        self.query.also.iter().map(AsRef::as_ref)
    }

    /// Returns the Redis database selected by `db=N`.
    pub fn db(&self) -> Option<u16> {
        self.query.db
    }

    /// Whether the option `history` asks for a topic that keeps all its records.
    pub fn history(&self) -> bool {
        self.query.history
    }

    /// The radio mesh that `mesh=NAME` joins.
    pub fn mesh(&self) -> Option<&str> {
        self.query.mesh.as_deref()
    }

    /// Returns the radio budget in bytes per hour, from an option such as `budget=5kB/h`.
    pub fn budget_bytes_per_h(&self) -> Option<u64> {
        self.query.budget_bytes_per_h
    }

    /// Returns the value of an option that the transport [declares](crate::Transport::url_options), as it is written. An option
    /// without `=` has an empty value.
    ///
    /// ```
    /// let url: dhlrs_transport::TransportUrl = "serial:///dev/ttyUSB0?baud=9600".parse()?;
    /// assert_eq!((url.path(), url.option("baud")), ("/dev/ttyUSB0", Some("9600")));
    /// # Ok::<(), dhlrs_transport::TransportError>(())
    /// ```
    pub fn option(&self, name: &str) -> Option<&str> {
        self.query
            .own_options()
            .find_map(|(own, value)| (own == name).then_some(value))
    }

    /// Refuses the parts of a custom URL that its transport does not take.
    pub(crate) fn check_for(&self, transport: &dyn Transport) -> Result<(), TransportError> {
        if self.host.is_empty() && transport.needs_host() {
            return Err(bad(format!("{self}: the host is missing")));
        }
        let declared = transport.url_options();
        let Some((name, _)) = self
            .query
            .own_options()
            .find(|(name, _)| !declared.contains(name))
        else {
            return Ok(());
        };
        if transport.messages().is_some() {
            return Err(bad(format!(
                "{self}: leave out ?{name}, because an MQTT URL cannot have options"
            )));
        }
        let known = declared.iter().map(|name| format!(", ?{name}"));
        Err(bad(format!(
            "{self}: unknown ?{name}: the supported options are ?key=KEY{}",
            String::from_iter(known)
        )))
    }

    /// Returns this URL with its server replaced by `server` (`HOST[:PORT]`), and without `also=` options.
    ///
    /// # Errors
    ///
    /// `BadUrl` if `server` is invalid.
    pub fn at_server(&self, server: &str) -> Result<Self, TransportError> {
        let (host, port) = parse_authority(server).map_err(bad)?;
        let host = host.into();
        Ok(Self {
            host,
            port,
            ..self.clone().without_also()
        })
    }

    /// Returns the URL of another topic at the same broker.
    ///
    /// # Errors
    ///
    /// `BadUrl` if the name is not valid in a URL.
    pub fn with_topic(&self, name: &str) -> Result<Self, TransportError> {
        let mut url: Self = format!("{}://{}/{name}", self.scheme, self.authority()).parse()?;
        url.query = Query {
            key: None,
            lists: false,
            history: false,
            ..self.query.clone()
        };
        Ok(url)
    }

    /// Returns this URL without its `also=` options. The result refers to the same topic.
    #[must_use]
    pub fn without_also(mut self) -> Self {
        self.query.also.clear();
        self
    }

    /// Returns this URL with a different port. A listener uses this to report its actual port.
    #[must_use]
    pub fn with_port(mut self, port: u16) -> Self {
        self.port = Some(port);
        self
    }

    /// Returns this URL without its key. Both ends of a channel have this part in common.
    #[must_use]
    pub fn without_key(mut self) -> Self {
        self.query.key = None;
        self
    }

    /// Returns the URL's authority, `HOST[:PORT]`.
    pub fn authority(&self) -> impl fmt::Display + '_ {
        Authority(self)
    }

    /// Returns this URL if its scheme is `name` or `name+tls`.
    ///
    /// # Errors
    ///
    /// `BadUrl` for any other scheme.
    #[doc(hidden)]
    pub fn require_scheme(&self, name: &str) -> Result<&Self, TransportError> {
        if !matches!(self.scheme.strip_prefix(name), Some("" | "+tls")) {
            let detail =
                format!("{self}: this transport supports {name}:// and {name}+tls:// only");
            return Err(bad(detail));
        }
        Ok(self)
    }
}

impl FromStr for TransportUrl {
    type Err = TransportError;

    /// # Errors
    ///
    /// Parses a URL. On failure, returns `BadUrl` with the problem and the expected form.
    fn from_str(text: &str) -> Result<Self, TransportError> {
        if text.len() > URL_BYTES_MAX {
            return Err(bad(format!("{} bytes, limit {URL_BYTES_MAX}", text.len())));
        }
        if text.contains('@') {
            // Do not include the URL in the error, because it may contain a password.
            return Err(bad(
                "user names and passwords belong in the options of the transport (`--credentials FILE`), not in the URL",
            ));
        }
        if let Some(wrong) = text.chars().find(|c| !c.is_ascii_graphic()) {
            return Err(bad(format!("{text:?}: a URL cannot contain {wrong:?}")));
        }
        let Some((scheme, rest)) = text.split_once("://") else {
            return Err(bad(format!(
                "{text:?}: write SCHEME://HOST:PORT, such as ws://127.0.0.1:7411"
            )));
        };
        check_scheme(scheme)?;
        if rest.contains('#') {
            let remedy = if scheme.starts_with("mqtt") {
                "leave out `#`, and end the pattern with `**`, as in 'main/home.**=mqtt://HOST/home'"
            } else {
                "leave out the fragment (#)"
            };
            return Err(bad(format!("{text:?}: {remedy}")));
        }
        let (rest, query) = match rest.split_once('?') {
            Some((rest, query)) => (rest, Some(query)),
            None => (rest, None),
        };
        let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let (host, port) = if authority.is_empty() && !path.is_empty() && !is_built_in(scheme) {
            ("", None)
        } else {
            parse_authority(authority).map_err(|why| bad(format!("{text}: {why}")))?
        };
        let query = query
            .map(|query| Query::parse(query, scheme, path))
            .transpose()?;
        Ok(Self {
            scheme: scheme.into(),
            host: host.into(),
            port,
            path: path.into(),
            query: query.unwrap_or_default(),
        })
    }
}

fn is_built_in(scheme: &str) -> bool {
    BUILT_IN.contains(&scheme.trim_end_matches("+tls"))
}

pub(crate) fn check_scheme(scheme: &str) -> Result<(), TransportError> {
    let starts_well = scheme.starts_with(|c: char| c.is_ascii_lowercase());
    let rest = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit() || b"+-.".contains(&b);
    if !starts_well || !scheme.bytes().all(rest) || scheme.len() > SCHEME_BYTES_MAX {
        return Err(bad(format!(
            "invalid scheme {scheme:?}: it must start with a letter, contain only lowercase \
             letters, digits and + - . and have at most {SCHEME_BYTES_MAX} bytes"
        )));
    }
    Ok(())
}

fn parse_authority(authority: &str) -> Result<(&str, Option<u16>), String> {
    let (host, port) = if let Some(rest) = authority.strip_prefix('[') {
        let Some((host, after)) = rest.split_once(']') else {
            return Err("the bracket of the IPv6 address is not closed".to_owned());
        };
        if host.parse::<Ipv6Addr>().is_err() {
            return Err(format!("[{host}] is not an IPv6 address"));
        }
        match after.strip_prefix(':') {
            Some(port) => (host, Some(port)),
            None if after.is_empty() => (host, None),
            None => return Err(format!("{after:?} after the IPv6 address is not a port")),
        }
    } else {
        match authority.split_once(':') {
            Some((_, port)) if port.contains(':') => {
                return Err("an IPv6 address needs brackets, such as ws://[::1]:7411".to_owned());
            }
            Some((host, port)) => (check_name(host)?, Some(port)),
            None => (check_name(authority)?, None),
        }
    };
    let port = port
        .map(|digits| {
            // `u16::from_str` accepts "+3" and "007", but a port must have exactly one string form.
            digits
                .parse::<u16>()
                .ok()
                .filter(|port| port.to_string() == digits)
                .ok_or_else(|| format!("{digits:?} is not a port from 0 to 65535"))
        })
        .transpose()?;
    Ok((host, port))
}

fn check_name(host: &str) -> Result<&str, String> {
    if host.is_empty() {
        return Err("the host is missing".to_owned());
    }
    match host
        .chars()
        .find(|c| !c.is_ascii_alphanumeric() && !"-._".contains(*c))
    {
        Some(wrong) => Err(format!("the host {host:?} cannot contain {wrong:?}")),
        None => Ok(host),
    }
}

fn bad(detail: impl Into<std::borrow::Cow<'static, str>>) -> TransportError {
    TransportError::new(TransportErrorKind::BadUrl, detail)
}

struct Authority<'a>(&'a TransportUrl);

impl fmt::Display for Authority<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0.host {
            host if host.contains(':') => write!(f, "[{host}]")?,
            host => f.write_str(host)?,
        }
        match self.0.port {
            Some(port) => write!(f, ":{port}"),
            None => Ok(()),
        }
    }
}

impl fmt::Display for TransportUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}{}", self.scheme, self.authority(), self.path)?;
        self.query.fmt(f)
    }
}

impl fmt::Debug for TransportUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "TransportUrl({self})")
    }
}
