//! The HTTP options of `serve`.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;

use crate::error::{Failure, FailureKind};

/// The HTTP arguments of `serve`.
#[derive(Debug, clap::Args)]
#[command(next_help_heading = "HTTP")]
pub struct HttpArgs {
    /// Serves the HTTP API, metrics and the web inspector at this address, e.g. 127.0.0.1:7480
    ///
    /// By default, a loopback address admits only your own programs, on Linux. Any other address requires
    /// authentication (--http-tokens or --http-jwt). It also requires either TLS (--tls-cert and --tls-key) or
    /// --http-plain.
    #[arg(long, value_name = "HOST:PORT", value_parser = parse_http_address)]
    pub http: Option<SocketAddr>,
    /// Requires HTTP requests to carry an access token listed in this file; keep the file private, e.g. mode 0600
    ///
    /// Each line is `TOKEN [name=NAME] read|write [nodes] [STORE[/PATH]]...`. If a line lists no stores, the token is
    /// valid for all stores on this node. The word `nodes` extends the token's rights to the nodes reachable through
    /// this node. `TOKEN work STORE/FUNCTION` lets a worker fetch the calls of a function.
    #[arg(long, value_name = "FILE", requires = "http")]
    pub http_tokens: Option<PathBuf>,
    /// Accepts JWTs from the issuer configured in this file; keep the file private, e.g. mode 0600
    ///
    /// The file contains the lines `issuer ISSUER`, `audience AUDIENCE`, and either `secret SECRET` or `jwks URL|FILE`.
    /// Further lines give rights, such as `write main/users.{sub}`. With this option, every caller needs a JWT or a
    /// token from --http-tokens.
    #[arg(long, value_name = "FILE", requires = "http")]
    pub http_jwt: Option<PathBuf>,
    /// Allows cross-origin (CORS) requests from this origin (repeatable)
    #[arg(long, value_name = "ORIGIN", requires = "http", value_parser = parse_origin)]
    pub http_origin: Vec<String>,
    /// Serves plain HTTP, for use behind a proxy that terminates TLS
    #[arg(long, requires = "http")]
    pub http_plain: bool,
    /// Limits the number of open event streams; a single token can use up to 90 % of the limit
    ///
    /// The default is 60 % of the open-file limit, but at least 320 and at most 100,000.
    #[arg(long, value_name = "N", requires = "http", value_parser = clap::value_parser!(u32).range(1..))]
    pub streams_max: Option<u32>,
    /// Serves the static files in this directory under /app/, without authentication
    #[arg(long, value_name = "DIR", requires = "http")]
    pub http_files: Option<PathBuf>,
}

pub(super) fn parse_http_address(text: &str) -> Result<SocketAddr, Failure> {
    let address = text
        .strip_prefix("http://")
        .unwrap_or(text)
        .trim_end_matches('/');
    let port = address
        .strip_prefix("localhost:")
        .unwrap_or(address)
        .parse();
    let on_loopback = port.map(|port| (Ipv4Addr::LOCALHOST, port).into());
    on_loopback.or_else(|_| address.parse()).map_err(|_| {
        Failure::new(FailureKind::Usage, "expected an IP address with a port")
            .hint("write 127.0.0.1:7480 for this machine, or 0.0.0.0:7480 for all of its addresses")
    })
}

fn parse_origin(text: &str) -> Result<String, Failure> {
    let origin = text.trim_end_matches('/');
    let Some((scheme, host)) = origin.split_once("://").filter(|(_, host)| {
        !host.is_empty()
            && host
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || b".-_:[]".contains(&byte))
    }) else {
        return Err(Failure::new(
            FailureKind::Usage,
            "an origin must be SCHEME://HOST[:PORT], without a path or a wildcard",
        )
        .hint("specify each origin: --http-origin https://app.example.org"));
    };
    // Browsers omit the default port from the `Origin` header.
    let default = if scheme == "https" { ":443" } else { ":80" };
    Ok(format!(
        "{scheme}://{}",
        host.strip_suffix(default).unwrap_or(host)
    ))
}
