//! A lock is a bag of claims, and the first claim holds it. Being first is a precondition of the holder's later writes.

mod claim;

use std::time::Duration;

use dhlrs_path::{ParsePathError, Path};
use dhlrs_wire::{LockRequest, Reply, Request, Revision, Ttl};
use tokio::sync::watch;
use tokio::time::Instant;

use self::claim::Claim;
use crate::api::conversions::IntoPath;
use crate::api::request::{RequestOptions, request_builder};
use crate::api::store_handle::StoreHandle;
use crate::api::write::append::new_label;
use crate::error::{Error, ErrorKind};

const DEFAULT_TTL: Duration = Duration::from_secs(15);

impl StoreHandle {
    /// Acquires the lock at a path of an owned or a strong store. Waiters are served in FIFO order, and keep waiting through
    /// an outage. Dropping the future leaves the queue. `dhlrs lock`, the Python and JavaScript clients and a cluster's
    /// `dlock` use the same lock.
    ///
    /// ```
    #[doc = example_with_store!()]
    /// let lock = store.lock("locks.import").await?;
    /// // No other caller holds this lock now.
    /// lock.release().await?;
    /// # Ok(()) }
    /// ```
    pub fn lock(&self, path: impl IntoPath) -> LockBuilder {
        LockBuilder {
            options: RequestOptions::of(self),
            path: path.into_path(),
            ttl: DEFAULT_TTL,
            wait: Duration::MAX,
        }
    }

    /// Sends one request for a lock. Returns the revision that is the fencing token.
    #[doc(hidden)]
    pub async fn ask_for_lock(
        &self,
        request: LockRequest,
        timeout: Duration,
    ) -> Result<Revision, Error> {
        let held = Duration::from_millis(request.wait_ms.min(LockRequest::HOLD_MS_MAX));
        let request = Request::Lock(Box::new(request));
        match self.ask(request, timeout.saturating_add(held)).await? {
            Reply::Written(written) => Ok(written.revision),
            _ => Err(Error::unexpected()),
        }
    }
}

request_builder! {
    /// The request of [`StoreHandle::lock`]. Its timeout applies to each request, not to the wait
    /// for the lock.
    LockBuilder { path: Result<Path<'static>, ParsePathError>, ttl: Duration, wait: Duration } -> StoreLock
}

impl LockBuilder {
    /// Sets how long the lock stays held after its holder has died. The minimum is 1 s, and the default is 15 s.
    pub const fn ttl(mut self, ttl: Duration) -> Self {
        self.ttl = ttl;
        self
    }

    /// Fails with [`PreconditionFailed`](dhlrs_wire::RefusalKind::PreconditionFailed) if another holder has the lock.
    pub const fn no_wait(self) -> Self {
        self.wait_at_most(Duration::ZERO)
    }

    /// Like [`no_wait`](Self::no_wait), but waits this long first. If the wait expires during an outage, returns the error of
    /// the outage.
    pub const fn wait_at_most(mut self, wait: Duration) -> Self {
        self.wait = wait;
        self
    }

    async fn ask(self) -> Result<StoreLock, Error> {
        let path = self.path?;
        if path.is_root() || !path.labels_only() || path.query().is_some() {
            return Err(Error::new(
                ErrorKind::BadPath,
                "a lock needs a path of labels, such as `locks.report`",
            ));
        }
        let request = LockRequest {
            path,
            label: format!("{}{}", LockRequest::LABEL_PREFIX, new_label()),
            name: self.options.handle.shared.node.to_string(),
            ttl_ms: Ttl::new(self.ttl, true).ms,
            wait_ms: 0,
        };
        let mut claim = Claim::new(self.options, request)?;
        let (token, renewed) = claim.take(self.wait).await?;
        Ok(StoreLock::new(claim, token, renewed))
    }
}

/// A held lock that is renewed in the background. Dropping this value releases the lock.
#[derive(Debug)]
#[must_use = "the lock is released when this is dropped"]
pub struct StoreLock {
    claim: Claim,
    token: u64,
    /// Why the lock was lost. `None`: the lock is still held. The renewals end when this receiver is dropped.
    loss: watch::Receiver<Option<Error>>,
}

impl StoreLock {
    fn new(mut claim: Claim, token: u64, renewed: Instant) -> Self {
        let (renewals, (report, loss)) = (claim.for_renewals(), watch::channel(None));
        tokio::spawn(async move {
            tokio::select! {
                error = renewals.keep(renewed) => drop(report.send(Some(error))),
                () = report.closed() => {}
            }
        });
        claim.may_hold = true;
        Self { claim, token, loss }
    }

    /// The fencing token: the revision that created the claim of this holder. It increases with each holder.
    #[must_use]
    pub const fn token(&self) -> u64 {
        self.token
    }

    /// The child of the lock that identifies this holder. Pass it to `if_locked` of a write.
    #[must_use]
    pub const fn holder(&self) -> &Path<'static> {
        &self.claim.holder
    }

    /// Waits until the lock is lost, or has not been renewed for four fifths of its TTL. Stop the protected work when this
    /// returns.
    pub async fn lost(&self) -> Error {
        let mut loss = self.loss.clone();
        let error = loss.wait_for(Option::is_some).await;
        error
            .ok()
            .and_then(|error| error.clone())
            .unwrap_or_else(Error::closed)
    }

    /// Releases the lock.
    ///
    /// # Errors
    ///
    /// [`PreconditionFailed`](dhlrs_wire::RefusalKind::PreconditionFailed) if the lock was already lost. After any
    /// other error, the lock is left to expire.
    pub async fn release(mut self) -> Result<(), Error> {
        drop(self.loss);
        let released = self.claim.release().await;
        self.claim.may_hold = false;
        released.map(drop)
    }
}
