//! The task that keeps the keys of a JWKS current.
//!
//! Requests only signal that a fetch is needed, so callers can neither make fetches more frequent nor cancel a fetch by
//! disconnecting.

use std::convert::Infallible;
use std::time::Duration;

use dhlrs_node_core::NodeHandle;
use dhlrs_wire::ProblemKind;
use jsonwebtoken::Header;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep, timeout};

use crate::access::jwt::Jwt;
use crate::access::jwt::keys::{self, JWKS_BYTES_MAX, Key};
use crate::access::jwt::settings::Jwks;

const URL_PAUSE_MIN: Duration = Duration::from_secs(5);
const URL_PAUSE_MAX: Duration = Duration::from_secs(300);
const FILE_PAUSE: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Fetches {
    wanted: Notify,
    last: watch::Sender<Option<Fetch>>,
}

#[derive(Clone, Copy)]
struct Fetch {
    began: Instant,
    has_failed: bool,
}

impl Fetches {
    pub(super) fn ask(&self) {
        self.wanted.notify_one();
    }

    /// Waits for a fetch that begins after this call. During an outage, returns immediately.
    async fn next_succeeds(&self) -> bool {
        let asked = Instant::now();
        self.ask();
        let answers = |fetch: Fetch| fetch.has_failed || fetch.began >= asked;
        let mut last = self.last.subscribe();
        let last = last.wait_for(|last| last.is_some_and(answers)).await;
        last.is_ok_and(|last| last.is_some_and(|fetch| !fetch.has_failed))
    }
}

impl Jwt {
    /// Waits until the key of a token is known, or a new fetch has ended. `false`: that fetch has failed.
    pub(super) async fn wait_for_key(&self, header: &Header) -> bool {
        let mut trust = self.shared.trust.subscribe();
        // After start-up or a key rotation, most tokens arrive while their key is being fetched.
        tokio::select! {
            biased;
            _ = trust.wait_for(|trust| !trust.may_lack_key_of(header)) => true,
            has_succeeded = self.shared.fetches.next_succeeds() => has_succeeded,
        }
    }

    /// Keeps the keys up to date. After a failed fetch, the known keys stay valid, and the node's status reports a
    /// problem.
    pub(crate) async fn follow_keys(self, node: NodeHandle) -> Infallible {
        let fetches = &self.shared.fetches;
        loop {
            let began = Instant::now();
            let jwks = self.trust().settings.jwks.clone();
            let mut problem = None;
            if let Some(jwks) = &jwks
                && let Err(why) = self.refresh(jwks).await
            {
                problem = Some(format!("cannot get the keys for JWTs from {jwks}: {why}"));
            }
            let has_failed = problem.is_some();
            node.report_problem(ProblemKind::JwksFailing, problem).await;
            fetches.last.send_replace(Some(Fetch { began, has_failed }));
            match jwks {
                None => fetches.wanted.notified().await,
                Some(Jwks::File(_)) => sleep(FILE_PAUSE).await,
                Some(Jwks::Url(_)) if has_failed => sleep(URL_PAUSE_MIN).await,
                Some(Jwks::Url(_)) => {
                    let wanted = timeout(URL_PAUSE_MAX, fetches.wanted.notified());
                    _ = tokio::join!(sleep(URL_PAUSE_MIN), wanted);
                }
            }
        }
    }

    async fn refresh(&self, jwks: &Jwks) -> Result<(), String> {
        let keys = self.fetch(jwks).await?;
        let count = keys.len();
        self.shared.trust.send_if_modified(|trust| {
            let is_news = trust.settings.jwks.as_ref() == Some(jwks) && *trust.published != *keys;
            if is_news {
                tracing::info!(
                    "the keys for JWTs have changed: the number of keys at {jwks} is now {count}"
                );
                trust.published = keys.into();
            }
            is_news
        });
        match count {
            0 => Err("it has no signing key of type RSA, P-256, P-384 or Ed25519".to_owned()),
            _ => Ok(()),
        }
    }

    async fn fetch(&self, jwks: &Jwks) -> Result<Vec<Key>, String> {
        match jwks.clone() {
            Jwks::File(file) => tokio::task::spawn_blocking(move || keys::read(&file))
                .await
                .map_err(|error| error.to_string())?,
            Jwks::Url(url) => {
                let authorities = self.authorities.as_deref();
                let json = dhlrs_resolver_io::download(&url, authorities, JWKS_BYTES_MAX).await;
                keys::parse(&json.map_err(|error| error.to_string())?)
            }
        }
    }
}
