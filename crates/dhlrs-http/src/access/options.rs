//! The options that determine which callers a router accepts.

use std::path::Path;
use std::sync::Arc;

use crate::access::jwt::Jwt;
use crate::access::tokens::Tokens;

/// The options of [`router`](crate::router). Without [`tokens`](Self::tokens), [`jwt`](Self::jwt) or
/// [`trust_all_callers`](Self::trust_all_callers), the router admits only the programs of the node's own user. Only a
/// [`Listener`](crate::Listener) on loopback recognises them, and only on Linux.
#[derive(Debug, Default)]
#[must_use]
pub struct Options {
    pub(crate) callers: Callers,
    pub(crate) jwt: Option<Jwt>,
    pub(crate) origins: Vec<String>,
    pub(crate) hosts: Vec<String>,
    pub(crate) streams_max: Option<usize>,
    pub(crate) files: Option<Arc<Path>>,
    pub(crate) has_links: bool,
    pub(crate) has_sockets: bool,
}

#[derive(Debug, Default)]
pub(crate) enum Callers {
    #[default]
    OwnUser,
    All,
    With(Tokens),
}

impl Callers {
    pub(crate) const fn need_tokens(&self) -> bool {
        matches!(self, Self::With(_))
    }
}

impl Options {
    /// Options that admit only the node's own user.
    pub fn new() -> Self {
        Self::default()
    }

    /// Accepts only callers that have one of these tokens.
    pub fn tokens(mut self, tokens: Tokens) -> Self {
        self.callers = Callers::With(tokens);
        self
    }

    /// Accepts only callers that have a JWT of this issuer, or one of the [`tokens`](Self::tokens).
    pub fn jwt(mut self, jwt: Jwt) -> Self {
        self.jwt = Some(jwt);
        match self.callers {
            Callers::With(_) => self,
            _ => self.tokens(Tokens::none()),
        }
    }

    /// Lets every caller read and write all stores except rule stores, unless tokens are configured. That includes the
    /// other users of the machine, so use this option only behind the program's own login. It has no effect at a node that
    /// has an access file, or requires authentication with `NodeBuilder::require_auth`.
    pub fn trust_all_callers(mut self) -> Self {
        if matches!(self.callers, Callers::OwnUser) {
            self.callers = Callers::All;
        }
        self
    }

    /// Accepts requests from the pages of an origin, such as `https://app.example.org`.
    pub fn origin(mut self, origin: &str) -> Self {
        self.origins.push(origin.trim_end_matches('/').to_owned());
        self
    }

    /// Accepts this name in the `Host` header, in addition to loopback names. If tokens are configured, every name is
    /// accepted.
    pub fn host(mut self, name: &str) -> Self {
        self.hosts.push(name.to_owned());
        self
    }

    /// Accepts links at `/link` from browser replicas whose keys are in the node's access file. The server must allow
    /// WebSocket upgrades.
    pub const fn links(mut self) -> Self {
        self.has_links = true;
        self
    }

    /// Accepts WebSockets at `/v2/socket`, over which the JavaScript client sends its calls. The router checks the rights of each
    /// call, but the program's own middleware sees only the handshake. The server must allow WebSocket upgrades.
    pub const fn sockets(mut self) -> Self {
        self.has_sockets = true;
        self
    }

    /// Serves a directory under `/app/`, without requiring a token. Dotfiles, and symbolic links that lead out of the
    /// directory, are not served. A request that accepts Brotli or gzip gets `FILE.br` or `FILE.gz`, unless `FILE` is newer.
    pub fn files(mut self, folder: impl AsRef<Path>) -> Self {
        self.files = Some(folder.as_ref().into());
        self
    }

    /// Sets the maximum number of event streams. A single token can use up to 90 % of the streams. Streams and
    /// [sockets](Self::sockets) together use as many of the server's [connections](crate::Listener::connections_max).
    pub const fn streams_max(mut self, streams: usize) -> Self {
        self.streams_max = Some(streams);
        self
    }
}
