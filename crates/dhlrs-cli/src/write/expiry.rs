//! The `expire` command, and the TTL renewals of `set --keep-alive`.

use std::time::Duration;

use dhlrs::StoreHandle;
use dhlrs_wire::{RefusalKind, Revision, Ttl};
use serde_json::json;
use tokio::time::sleep;

use crate::client::Client;
use crate::command::ExpireArgs;
use crate::error::{Exit, Failure, FailureKind};
use crate::output::Output;
use crate::output::notes::remark;
use crate::process::signals::Stop;
use crate::render::written;
use crate::values::target::PathTarget;
use crate::write::outcome;

const RETRY_PAUSE: Duration = Duration::from_millis(200);

pub(crate) async fn expire(
    client: &Client,
    args: &ExpireArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let (store, path) = (client.store(&args.target.store), &args.target.path);
    let address = client.address(&args.target).to_string();
    let line = match args.ttl {
        Some(ttl) => {
            let done = store
                .expire(path, ttl)
                .timeout(client.timeout())
                .outcome()
                .await?;
            outcome::line(&address, &done, "", json)
        }
        None => match store
            .time_to_live(path)
            .timeout(client.timeout())
            .await?
            .map(|left| left.as_millis())
        {
            ms if json => json!({ "address": address, "ttl_ms": ms }).to_string(),
            Some(ms) => format!("{}s", ms.div_ceil(1_000)),
            None => "never".to_owned(),
        },
    };
    out.line(&line).map(|()| Exit::Done)
}

/// A bag node whose TTL is renewed for as long as this process runs.
pub(crate) struct KeptEntry<'a, W> {
    pub(crate) client: &'a Client,
    pub(crate) target: &'a PathTarget,
    pub(crate) ttl: Duration,
    pub(crate) json: bool,
    /// Writes the value with its TTL.
    pub(crate) write: W,
}

impl<W: Fn() -> F, F: Future<Output = Result<Revision, Failure>>> KeptEntry<'_, W> {
    /// Writes the bag node, renews its TTL until `stop`, and then removes it.
    pub(crate) async fn keep(&self, stop: Stop, out: &mut Output) -> Result<Exit, Failure> {
        let mut revision = self.register().await?;
        out.line(&written(
            &self.client.address(self.target).to_string(),
            revision,
            self.json,
        ))?;
        out.flush()?;
        tokio::select! {
            failure = self.renew_for_ever(&mut revision) => return Err(failure),
            () = stop.asked() => {}
        }
        match self
            .store()
            .remove(&self.target.path)
            .if_unchanged_since(revision)
            .timeout(self.client.timeout())
            .await
        {
            Err(cause) if cause.refusal() != Some(RefusalKind::PreconditionFailed) => {
                Err(Failure::from(cause).hint("the entry expires automatically"))
            }
            _ => Ok(Exit::Done),
        }
    }

    async fn register(&self) -> Result<Revision, Failure> {
        let (store, path, timeout) = (self.store(), &self.target.path, self.client.timeout());
        let has_predecessor =
            matches!(store.time_to_live(path).timeout(timeout).await, Ok(Some(_)));
        let revision = (self.write)().await?;
        if !has_predecessor {
            return Ok(revision);
        }
        // Set `_keeper` to force a change, because rewriting an equal value is a no-op. Otherwise an earlier
        // `--keep-alive` process would see the bag node as unchanged, and remove it on exit.
        Ok(store
            .set(
                format!("{path}?_keeper"),
                self.client.node().name().as_str(),
            )
            .if_present()
            .timeout(timeout)
            .await?
            .revision)
    }

    async fn renew_for_ever(&self, revision: &mut Revision) -> Failure {
        let (mut pause, mut was_renewed) = (self.ttl / 4, true);
        let mut was_denied = false;
        loop {
            sleep(pause).await;
            let result = self.renew(revision).await;
            was_denied &= result.is_err();
            // A node refuses the link itself, so the renewal only finds no route.
            if result.is_err()
                && !was_denied
                && let Err(cause) = self.client.node().connected(Duration::ZERO).await
                && cause.kind() == dhlrs::NodeErrorKind::Denied
            {
                was_denied = true;
                was_renewed = false;
                let message = format!(
                    "{} cannot be renewed, because access is denied: {cause}",
                    self.target.path
                );
                remark("denied", &message, "this command keeps trying", self.json);
            }
            pause = if result.is_ok() {
                self.ttl / 4
            } else {
                RETRY_PAUSE
            };
            let obstacle = match result {
                Err(failure)
                    if matches!(
                        failure.kind(),
                        FailureKind::Refused(RefusalKind::Denied | RefusalKind::Invalid)
                    ) =>
                {
                    return failure;
                }
                Err(failure) => Some(failure.to_string()),
                Ok(is_renewed) => (!is_renewed)
                    .then(|| "another writer has given the entry a longer TTL".to_owned()),
            };
            if std::mem::replace(&mut was_renewed, obstacle.is_none())
                && let Some(why) = obstacle
            {
                remark(
                    "not_renewed",
                    &format!("{} could not be renewed: {why}", self.target.path),
                    "this command keeps trying",
                    self.json,
                );
            }
        }
    }

    /// Renews the TTL. `revision` is the revision of this process's last write. Returns `false` if renewing would make another
    /// writer's value expire early.
    async fn renew(&self, revision: &mut Revision) -> Result<bool, Failure> {
        let (store, path, timeout) = (self.store(), &self.target.path, self.client.timeout());
        let renewal = || {
            store
                .transaction(Vec::new())
                .with_ttl(path, Some(Ttl::new(self.ttl, true)))
                .timeout(timeout)
        };
        match renewal().guard(path, *revision).await {
            Err(cause) if cause.refusal() == Some(RefusalKind::PreconditionFailed) => {}
            result => return Ok(result.map(|_| true)?),
        }
        match store.time_to_live(path).timeout(timeout).await {
            Err(cause) if cause.refusal() == Some(RefusalKind::Missing) => {
                *revision = (self.write)().await?;
                remark(
                    "written_again",
                    &format!("{path} had expired or was removed"),
                    "the entry has been written again",
                    self.json,
                );
                Ok(true)
            }
            Ok(Some(left)) if left <= self.ttl => Ok(renewal().await.map(|_| true)?),
            other => Ok(other.map(|_| false)?),
        }
    }

    fn store(&self) -> StoreHandle {
        self.client.store(&self.target.store)
    }
}
