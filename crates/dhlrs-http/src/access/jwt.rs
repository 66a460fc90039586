//! Signed tokens of one issuer, and the users that they identify.

mod fetching;
mod keys;
mod lines;
mod settings;
mod signatures;
pub(crate) mod user;

use std::fmt;
use std::panic::AssertUnwindSafe;
use std::path::Path;
use std::sync::Arc;

use dhlrs_node::{FileChange, NodeHandle};
use dhlrs_wire::RefusalKind;
use dhlrs_wire::access::{Principal, PrincipalKind};
use jsonwebtoken::{AlgorithmFamily, Header};
use tokio::sync::watch;

use crate::access::jwt::fetching::Fetches;
use crate::access::jwt::keys::Key;
use crate::access::jwt::settings::{Jwks, Settings};
use crate::access::jwt::user::{User, invalid};
use crate::access::tokens::{TokensError, text_of};
use crate::response::failure::Failure;

/// The issuer whose JSON Web Tokens a server accepts, and the rights of its users.
///
/// ```
/// let jwt = dhlrs_http::Jwt::parse(
///     "issuer https://login.example.org/
///      audience shop
///      jwks https://login.example.org/.well-known/jwks.json
///      write main/users.{sub}
///      read main/teams.{groups}",
/// )?;
/// let options = dhlrs_http::Options::new().jwt(jwt);
/// # Ok::<(), dhlrs_http::TokensError>(())
/// ```
///
/// The crate `jsonwebtoken` has one `CryptoProvider` for the process. This crate uses the provider that the program has
/// chosen, by a feature of `jsonwebtoken` or by `install_default`. If no provider is set when the first token arrives,
/// this crate installs a provider that can only verify. So call `install_default` before the router serves requests.
#[derive(Clone)]
pub struct Jwt {
    shared: Arc<AssertUnwindSafe<Shared>>,
    /// Extra certificate authorities, in PEM. `None`: only the system's authorities are trusted.
    authorities: Option<Arc<[u8]>>,
}

struct Shared {
    trust: watch::Sender<Trust>,
    fetches: Fetches,
}

/// Everything that decides whether a token is valid, except for the time.
#[derive(Clone)]
struct Trust {
    settings: Arc<Settings>,
    /// The keys of the JWKS.
    published: Arc<[Key]>,
}

impl Jwt {
    /// Reads a file; see [`parse`](Self::parse). Relative paths are resolved against the file's directory.
    ///
    /// # Errors
    ///
    /// The file cannot be read, other users can access it, or it is invalid.
    pub fn read(file: impl AsRef<Path>) -> Result<Self, TokensError> {
        let file = file.as_ref();
        Self::new(Settings::parse(&text_of(file)?, file.parent())?)
    }

    /// Parses the lines `issuer ISSUER`, `audience AUDIENCE`, `secret SECRET` or `jwks URL|FILE`, and lines of rights:
    /// `read|write [nodes] [STORE[/PATH]]…`. A label of a path can be `{CLAIM}`. If `jwks` is a URL, the router fetches
    /// the keys and keeps them up to date.
    ///
    /// # Errors
    ///
    /// A line is invalid or missing, or the `jwks` file cannot be read. The message quotes no secret.
    pub fn parse(text: &str) -> Result<Self, TokensError> {
        Self::new(Settings::parse(text, None)?)
    }

    fn new(settings: Settings) -> Result<Self, TokensError> {
        settings.check_complete()?;
        let shared = Shared {
            trust: watch::Sender::new(Trust::new(settings)?),
            fetches: Fetches::default(),
        };
        Ok(Self {
            shared: Arc::new(AssertUnwindSafe(shared)),
            authorities: None,
        })
    }

    /// Trusts these PEM certificate authorities for the `jwks` URL, in addition to the system's.
    #[must_use]
    pub fn also_trusting(mut self, pem: &[u8]) -> Self {
        self.authorities = Some(pem.into());
        self
    }

    /// Reloads the settings of all clones from a file, which may be empty.
    ///
    /// # Errors
    ///
    /// Fails like [`read`](Self::read). The previous settings then stay in effect.
    #[doc(hidden)]
    pub fn reload(&self, file: &Path, change: FileChange) -> Result<(), TokensError> {
        let text = text_of(file)?;
        let settings = Settings::parse(&text, file.parent())?;
        if settings != *self.trust().settings {
            change
                .check_complete(&text)
                .map_err(|why| TokensError(why.to_owned()))?;
            if settings != Settings::default() {
                settings.check_complete()?;
            }
            let new = Trust::new(settings)?;
            self.shared.trust.send_modify(|trust| {
                if trust.settings.jwks != new.settings.jwks {
                    trust.published = new.published;
                }
                trust.settings = new.settings;
            });
            tracing::info!(
                target: "dhlrs::access",
                "the rights or keys of JWTs have changed in {}",
                file.display()
            );
        }
        self.shared.fetches.ask();
        Ok(())
    }

    /// Logs a warning for each store that the rights mention but the node does not have.
    #[doc(hidden)]
    pub fn warn_of_lacking_stores(&self, node: &NodeHandle) {
        let settings = self.trust().settings;
        for store in node.lacking_stores(settings.lines.iter().map(|line| &line.pattern)) {
            tracing::warn!(
                "the rights of JWTs refer to the store {store}, which does not exist on this node: correct the name, or add the store"
            );
        }
    }

    /// Verifies a token. If the signing key may be new, waits for the next fetch of the JWKS.
    pub(crate) async fn user_of(&self, node: &NodeHandle, token: &[u8]) -> Result<User, Failure> {
        let header = jsonwebtoken::decode_header(token)
            .map_err(|_| invalid("is malformed, unsigned, or has an unknown algorithm"))?;
        let trust = self.trust();
        let mut user = User::verify(&trust, node, &header, token).await?;
        if user.is_none() && trust.may_lack_key_of(&header) {
            if !self.wait_for_key(&header).await {
                let message = "the JWT has an unknown key, and the issuer's keys cannot be fetched";
                return Err(Failure::refused(RefusalKind::Unavailable, message)
                    .hint("try again in a moment; the status of the node has the cause"));
            }
            user = User::verify(&self.trust(), node, &header, token).await?;
        }
        user.ok_or_else(|| invalid("is not signed with a key and an algorithm of the issuer"))
    }

    /// Returns the principal that a valid token would yield, given its subject or its claims as a JSON object.
    pub(crate) async fn supposed(
        &self,
        node: &NodeHandle,
        text: &str,
    ) -> Result<Principal, String> {
        let claims = match text.starts_with('{') {
            true => serde_json::from_str(text)
                .map_err(|why| format!("the claims are not valid JSON: {why}"))?,
            false => serde_json::json!({ "sub": text }),
        };
        let mut permits = Vec::new();
        for line in &self.trust().settings.lines {
            let permit = line.permit(node, &claims).await;
            permits.extend(permit.map_err(|failure| failure.message)?);
        }
        let subject = lines::label_of(&claims["sub"]).ok_or("a JWT needs the claim `sub`")?;
        Ok(Principal::new(PrincipalKind::Jwt, subject, permits))
    }

    /// Completes when the settings change, or the key that signed the user's token is removed.
    pub(crate) fn withdrawal(&self, user: Arc<User>) -> impl Future<Output = ()> + use<> {
        let shared = self.shared.clone();
        async move {
            let mut trust = shared.trust.subscribe();
            _ = trust.wait_for(|trust| !user.rests_on(trust)).await;
        }
    }

    fn trust(&self) -> Trust {
        self.shared.trust.borrow().clone()
    }
}

impl fmt::Debug for Jwt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Jwt({})", self.trust().settings.issuer)
    }
}

impl Trust {
    fn new(settings: Settings) -> Result<Self, TokensError> {
        let published = match &settings.jwks {
            Some(jwks @ Jwks::File(file)) => {
                keys::read(file).map_err(|why| TokensError(format!("jwks {jwks}: {why}")))?
            }
            _ => Vec::new(),
        };
        Ok(Self {
            settings: Arc::new(settings),
            published: published.into(),
        })
    }

    fn keys(&self) -> impl Iterator<Item = &Key> {
        self.settings.secrets.iter().chain(self.published.iter())
    }

    fn may_lack_key_of(&self, header: &Header) -> bool {
        let is_known = header.kid.is_some() && self.keys().any(|key| key.id == header.kid);
        self.settings.jwks.is_some() && header.alg.family() != AlgorithmFamily::Hmac && !is_known
    }
}
