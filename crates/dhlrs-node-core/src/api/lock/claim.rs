//! The requests with which one holder acquires, renews and releases a lock.

use std::time::Duration;

use dhlrs_clock::RetryDelay;
use dhlrs_path::Path;
use dhlrs_wire::{LockRequest, Refusal, RefusalKind};
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use crate::api::request::RequestOptions;
use crate::api::write::WriteBuilder;
use crate::error::Error;

/// The initial pause in ms after a failure. The pause doubles up to [`PAUSE_MS_MAX`].
const PAUSE_MS_MIN: u64 = 20;
const PAUSE_MS_MAX: u64 = 500;
/// The minimum request timeout, even when the wait for the lock is about to expire.
const LAST_ANSWER_MS: u64 = 2_000;

#[derive(Debug)]
pub(super) struct Claim {
    options: RequestOptions,
    request: LockRequest,
    pub(super) holder: Path<'static>,
    /// Whether the store may have granted the lock. If so, dropping the claim releases the lock.
    pub(super) may_hold: bool,
}

impl Claim {
    pub(super) fn new(options: RequestOptions, request: LockRequest) -> Result<Self, Error> {
        Ok(Self {
            holder: request.holder()?,
            options,
            request,
            may_hold: false,
        })
    }

    /// Returns a copy that never releases the lock.
    pub(super) fn for_renewals(&self) -> Self {
        Self {
            options: self.options.clone(),
            request: self.request.clone(),
            holder: self.holder.clone(),
            may_hold: false,
        }
    }

    /// Retries until the lock is granted. Returns the fencing token, and an instant from before the
    /// store started the TTL.
    pub(super) async fn take(&mut self, wait: Duration) -> Result<(u64, Instant), Error> {
        let began = Instant::now();
        let left = || wait.saturating_sub(began.elapsed());
        let mut pause = RetryDelay::new(PAUSE_MS_MIN, PAUSE_MS_MAX);
        let mut has_reached_store = false;
        let is_limited = !wait.is_zero() && wait != Duration::MAX;
        loop {
            self.may_hold = true;
            let mut timeout = self.options.timeout();
            if is_limited {
                timeout = timeout.min(left().max(Duration::from_millis(LAST_ANSWER_MS)));
            }
            let result = self.attempt(left(), timeout).await;
            self.may_hold = result.as_ref().is_err_and(may_pass);
            let Err(error) = &result else {
                return result;
            };
            has_reached_store |= is_busy(error) || error.refusal() == Some(RefusalKind::Overloaded);
            // If the store was never reached, the address may be wrong. So even an unlimited wait
            // then fails after one request timeout.
            let goes_on = match has_reached_store || is_limited {
                true => !left().is_zero(),
                false => began.elapsed() < self.options.timeout(),
            };
            if !goes_on || !is_busy(error) && !may_pass(error) {
                return result;
            }
            if !is_busy(error) {
                sleep(pause.advance()).await;
            }
        }
    }

    async fn attempt(&self, wait: Duration, timeout: Duration) -> Result<(u64, Instant), Error> {
        let began = Instant::now();
        let request = LockRequest {
            wait_ms: u64::try_from(wait.as_nanos().div_ceil(1_000_000)).unwrap_or(u64::MAX),
            ..self.request.clone()
        };
        let store = &self.options.handle;
        let token = store.ask_for_lock(request, timeout).await?.number;
        match began.elapsed() < self.ttl() / 3 {
            true => Ok((token, began)),
            false => Ok((token, self.renew().await?)),
        }
    }

    /// Renews the lock until renewal fails permanently.
    pub(super) async fn keep(&self, mut renewed: Instant) -> Error {
        loop {
            sleep_until(renewed + self.ttl() / 4).await;
            match timeout_at(renewed + self.ttl() * 4 / 5, self.renew()).await {
                Ok(Ok(began)) => renewed = began,
                Ok(Err(error)) if may_pass(&error) => {
                    sleep(Duration::from_millis(PAUSE_MS_MIN)).await
                }
                Ok(Err(error)) => return error,
                Err(_) => {
                    let path = &self.request.path;
                    let message = format!("the lock {path} could not be renewed in time");
                    return Refusal::new(RefusalKind::Timeout, message).into();
                }
            }
        }
    }

    async fn renew(&self) -> Result<Instant, Error> {
        let began = Instant::now();
        let write = self
            .options
            .handle
            .transaction(Vec::new())
            .with_ttl(&self.request.path, Some(self.request.ttl()))
            .timeout(self.options.timeout());
        write.if_locked(&self.holder).await.map(|_| began)
    }

    pub(super) fn release(&self) -> WriteBuilder {
        let write = self.options.handle.remove(&self.request.path);
        write
            .if_locked(&self.holder)
            .timeout(self.options.timeout())
    }

    const fn ttl(&self) -> Duration {
        Duration::from_millis(self.request.ttl_ms)
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        if self.may_hold {
            let shared = &self.options.handle.shared;
            let (release, pending) = (self.release(), shared.releases.subscribe());
            // The request timeout limits how long the task runs. If the release fails, the lock expires.
            shared.runtime.spawn(async move {
                let _ = release.await;
                drop(pending);
            });
        }
    }
}

fn is_busy(error: &Error) -> bool {
    error.refusal() == Some(RefusalKind::PreconditionFailed)
}

fn may_pass(error: &Error) -> bool {
    error.is_outage() || error.refusal().is_some() && error.outcome_unknown()
}
