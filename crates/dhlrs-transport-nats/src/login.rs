//! The login settings for one server, from its table in the `--credentials` file.

use async_nats::{Auth, AuthError, ConnectOptions};
use dhlrs_transport::{ServerCredentials, TransportError, TransportErrorKind, TransportUrl};
use nkeys::KeyPair;

const PROPERTIES: &[&str] = &[
    "user",
    "password",
    "token",
    "creds",
    "domain",
    "cert",
    "key",
    "handshake_first",
];

/// How a node authenticates to a server.
pub(crate) enum Login {
    Anonymous,
    Password {
        user: String,
        password: String,
    },
    Token(String),
    /// The user's signed JWT, and the key that the JWT refers to.
    Jwt {
        jwt: String,
        key: Box<KeyPair>,
    },
}

impl Login {
    /// Builds the login from the settings, reading the `creds` file if one is specified.
    pub(crate) async fn new(
        url: &TransportUrl,
        credentials: &ServerCredentials,
    ) -> Result<Self, TransportError> {
        credentials.only(url, PROPERTIES)?;
        let get = |name| credentials.get(name);
        match (get("user"), get("password"), get("token"), get("creds")) {
            (None, None, None, None) => Ok(Self::Anonymous),
            (Some(user), Some(password), None, None) => Ok(Self::Password {
                user: user.to_owned(),
                password: password.to_owned(),
            }),
            (None, None, Some(token), None) => Ok(Self::Token(token.to_owned())),
            (None, None, None, Some(path)) => {
                let read = tokio::fs::read_to_string(path).await;
                let text = read.map_err(|err| {
                    let why = format!("cannot read the file {path:?} of `creds`: {err}");
                    bad(url, &why)
                })?;
                Self::from_creds(&text).ok_or_else(|| {
                    let why = "is not in the format that `nsc generate creds` writes";
                    bad(url, &format!("the file {path:?} of `creds` {why}"))
                })
            }
            _ => Err(bad(
                url,
                "specify exactly one kind of login: `user` and `password`, or `token`, or `creds`",
            )),
        }
    }

    /// Parses a credentials file, which contains two one-line blocks, each after a `-----BEGIN` line: a JWT and the
    /// seed of a key.
    fn from_creds(text: &str) -> Option<Self> {
        let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
        let lines: Vec<&str> = lines.collect();
        let mut blocks = lines.windows(2).filter_map(|lines| match lines {
            [begin, block] if begin.contains("-BEGIN ") => Some(*block),
            _ => None,
        });
        let jwt = blocks.next()?.to_owned();
        let key = Box::new(KeyPair::from_seed(blocks.next()?).ok()?);
        Some(Self::Jwt { jwt, key })
    }

    /// Answers the server's `nonce`.
    pub(crate) fn auth(&self, nonce: &[u8]) -> Result<Auth, AuthError> {
        let mut auth = Auth::new();
        match self {
            Self::Anonymous => {}
            Self::Password { user, password } => {
                auth.username = Some(user.clone());
                auth.password = Some(password.clone());
            }
            Self::Token(token) => auth.token = Some(token.clone()),
            Self::Jwt { jwt, key } => {
                auth.jwt = Some(jwt.clone());
                auth.signature = Some(key.sign(nonce).map_err(AuthError::new)?);
            }
        }
        Ok(auth)
    }
}

/// Adds the client certificate, and the option to start the connection with the TLS handshake.
pub(crate) fn with_tls(
    mut connect: ConnectOptions,
    url: &TransportUrl,
    credentials: &ServerCredentials,
) -> Result<ConnectOptions, TransportError> {
    let tls = url.scheme() == "nats+tls";
    match (credentials.get("cert"), credentials.get("key")) {
        (None, None) => {}
        (Some(cert), Some(key)) if tls => {
            if let Some(file) = [cert, key]
                .iter()
                .find(|file| std::fs::File::open(file).is_err())
            {
                return Err(bad(url, &format!("cannot read the file {file:?}")));
            }
            connect = connect.add_client_certificate(cert.into(), key.into());
        }
        _ => {
            return Err(bad(
                url,
                "a client certificate needs both `cert` and `key`, and the scheme nats+tls://",
            ));
        }
    }
    match credentials.get("handshake_first") {
        None | Some("false") => Ok(connect),
        Some("true") if tls => Ok(connect.tls_first()),
        _ => Err(bad(
            url,
            "`handshake_first` must be true or false, and needs nats+tls://",
        )),
    }
}

fn bad(url: &TransportUrl, why: &str) -> TransportError {
    let (scheme, server) = (url.scheme(), url.authority());
    TransportError::new(
        TransportErrorKind::BadOptions,
        format!("credentials for {scheme}://{server}: {why}"),
    )
}
