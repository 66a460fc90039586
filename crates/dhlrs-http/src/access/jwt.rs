//! Signed tokens of one issuer, and the users that they identify.

mod claims;
mod key_refresh;
mod keys;
mod lines;
mod settings;
mod signatures;
pub(crate) mod user;

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::fmt;
use std::panic::AssertUnwindSafe;
use std::path::Path;
use std::sync::Arc;

use dhlrs_node_access::{FileChange, end_sign_in};
use dhlrs_node_core::NodeHandle;
use dhlrs_wire::RefusalKind;
use dhlrs_wire::access::{Principal, PrincipalKind};
use jsonwebtoken::{AlgorithmFamily, Header};
use tokio::sync::watch;

use crate::access::jwt::claims::Claims;
use crate::access::jwt::key_refresh::Fetches;
use crate::access::jwt::keys::Key;
use crate::access::jwt::settings::{Jwks, Settings};
use crate::access::jwt::user::{User, Verified, invalid};
use crate::access::tokens::{TokensError, text_of};
use crate::response::failure::Failure;

/// The first characters of a JWT: `{"` in Base64.
const TOKEN_START: &str = "eyJ";

/// The issuer whose JSON Web Tokens a server accepts, and the rights of its users.
///
/// ```
/// let jwt = dhlrs_http::Jwt::parse(
///     "issuer https://login.example.org/
///      audience shop
///      jwks https://login.example.org/.well-known/jwks.json
///      write main/users.{sub}
///      read main/teams.{groups}
///      if \"cook\" in roles: write main/kitchen",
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

    /// Parses the lines `issuer ISSUER`, `audience AUDIENCE`, `secret SECRET` or `jwks URL|FILE`,
    /// `trust email|phone_number`, and lines of rights: `[if CONDITION:] read|write [nodes] [STORE[/PATH]]…`. A label of a
    /// path can be `{CLAIM}`, and a store can be `PREFIX*` or, for a template, `PREFIX{CLAIM}`. If `jwks` is a URL, the router fetches the keys and keeps them up to date.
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
                "the JWT rights or keys have changed in {}",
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
        let mistakes = settings.lines.iter().flat_map(|line| line.mistakes(node));
        for mistake in BTreeSet::from_iter(mistakes) {
            tracing::warn!("{mistake}");
        }
    }

    /// Verifies a token. If the signing key may be new, waits for the next fetch of the JWKS.
    pub(crate) async fn user_of(&self, token: &[u8], node: &NodeHandle) -> Result<User, Failure> {
        User::new(self.verify(token).await?, node)
    }

    async fn verify(&self, token: &[u8]) -> Result<Verified, Failure> {
        let header = jsonwebtoken::decode_header(token)
            .map_err(|_| invalid("is malformed, unsigned, or has an unknown algorithm"))?;
        let trust = self.trust();
        let mut verified = Verified::new(&trust, &header, token)?;
        if verified.is_none() && trust.may_lack_key_of(&header) {
            if !self.wait_for_key(&header).await {
                let message = "the JWT is signed with an unknown key, and the issuer's keys cannot be fetched";
                return Err(Failure::refused(RefusalKind::Unavailable, message)
                    .hint("try again in a moment; the node's status shows the cause"));
            }
            verified = Verified::new(&self.trust(), &header, token)?;
        }
        verified
            .ok_or_else(|| invalid("is not signed with any of the issuer's keys and algorithms"))
    }

    /// Returns the principal of a token, and why each other line of rights does not apply. Instead of a token, `text` can
    /// be the subject of a valid one, or its claims as a JSON object.
    pub(crate) async fn explain(
        &self,
        text: &str,
        node: &NodeHandle,
    ) -> Result<(Principal, Vec<String>), String> {
        let claims = if text.starts_with('{') {
            serde_json::from_str(text)
                .map_err(|why| format!("the claims are not valid JSON: {why}"))?
        } else if text.starts_with(TOKEN_START) && text.matches('.').count() == 2 {
            let verified = self.verify(text.as_bytes()).await;
            verified.map_err(|failure| failure.message)?.claims
        } else {
            serde_json::json!({ "sub": text })
        };
        let mut permits = Vec::new();
        let mut unmet = Vec::new();
        let settings = self.trust().settings;
        for line in &settings.lines {
            match line
                .grant(Claims::new(&claims, &settings.trusted), node)
                .map_err(|failure| failure.message)?
            {
                Ok(granted) => permits.push(granted.permit),
                Err(why) => unmet.push(format!("`{line}` grants nothing: {why}")),
            }
        }
        let subject = claims::label_of(&claims["sub"]).ok_or("a JWT needs the claim `sub`")?;
        Ok((Principal::new(PrincipalKind::Jwt, subject, permits), unmet))
    }

    /// Completes when the settings change, or the key that signed the user's token is removed.
    pub(crate) fn withdrawal(&self, user: Arc<User>) -> impl Future<Output = ()> + use<> {
        let shared = self.shared.clone();
        async move {
            let mut trust = shared.trust.subscribe();
            _ = trust.wait_for(|trust| !user.rests_on(trust)).await;
        }
    }

    pub(crate) fn still_admits(&self, user: &User) -> bool {
        user.rests_on(&self.trust())
    }

    /// Ends the sign-ins of all replicas whenever the settings change, or a signing key is removed. They then sign in again.
    pub(crate) fn end_outdated_sign_ins(
        &self,
        node: NodeHandle,
    ) -> impl Future<Output = Infallible> + use<> {
        let shared = self.shared.clone();
        let mut changes = shared.trust.subscribe();
        let mut known = changes.borrow_and_update().clone();
        async move {
            // The sender must outlive the loop.
            let _shared = shared;
            loop {
                _ = changes.changed().await;
                let trust = changes.borrow_and_update().clone();
                let is_kept =
                    |old: &Key| trust.keys().any(|key| key.fingerprint == old.fingerprint);
                if !Arc::ptr_eq(&known.settings, &trust.settings) || !known.keys().all(is_kept) {
                    end_sign_in(&node, None).await;
                }
                known = trust;
            }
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
