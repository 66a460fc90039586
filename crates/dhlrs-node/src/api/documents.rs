//! The reads needed to plan the write of a document.

#![expect(
    clippy::missing_errors_doc,
    reason = "the type says it for all methods"
)]

use std::time::Duration;

use dhlrs_json::FoundConflict;
use dhlrs_json::document::{Old, OldContent, Pending};
use dhlrs_path::Path;
use dhlrs_wire::{RefusalKind, Reply, Request, View};
use tokio::time::{Instant, sleep};

use crate::api::read::rows::RowStream;
use crate::api::store_handle::StoreHandle;
use crate::api::write::append::new_label;
use crate::error::Error;

const RETRY_PAUSE: Duration = Duration::from_millis(100);

impl StoreHandle {
    #[doc(hidden)]
    #[must_use]
    pub const fn documents(&self, timeout: Duration) -> Documents<'_> {
        Documents {
            store: self,
            timeout,
        }
    }
}

/// Each method returns the errors of its requests.
#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
pub struct Documents<'a> {
    store: &'a StoreHandle,
    timeout: Duration,
}

impl Documents<'_> {
    /// Retries a planning read during a short outage, just as the subsequent write would be retried.
    pub async fn retrying<T, F: IntoFuture<Output = Result<T, Error>>>(
        self,
        read: impl Fn() -> F,
    ) -> Result<T, Error> {
        let began = Instant::now();
        loop {
            match read().await {
                Err(error) if error.is_outage() && began.elapsed() < self.timeout => {
                    sleep(RETRY_PAUSE).await
                }
                result => return result,
            }
        }
    }
}

impl<E: From<Error>> OldContent<E> for Documents<'_> {
    fn read<'a>(&'a self, path: &'a Path<'_>, levels: u16) -> Pending<'a, Option<Old>, E> {
        Box::pin(async move {
            let read = || {
                self.store
                    .read(path)
                    .depth(levels)
                    .view(View::Stored)
                    .timeout(self.timeout)
            };
            match self.retrying(read).await {
                // A key may have rights to an item but not to its list. The store still authorises
                // the write.
                Err(error) if error.refusal() == Some(RefusalKind::Denied) => Ok(None),
                rows => Ok(old_of(rows?).await?),
            }
        })
    }

    fn is_replica(&self) -> Pending<'_, bool, E> {
        Box::pin(async move {
            match self
                .retrying(|| self.store.ask(Request::IsReplica, self.timeout))
                .await?
            {
                Reply::IsReplica(is_replica) => Ok(is_replica),
                _ => Err(Error::unexpected().into()),
            }
        })
    }

    fn conflicts<'a>(&'a self, path: &'a Path<'static>) -> Pending<'a, Vec<FoundConflict>, E> {
        Box::pin(async move {
            Ok(self
                .retrying(|| self.store.conflicts(path).timeout(self.timeout))
                .await?)
        })
    }

    fn new_label(&self) -> uuid::Uuid {
        new_label()
    }
}

async fn old_of(mut rows: RowStream) -> Result<Option<Old>, Error> {
    let revision = rows.revision();
    let Some(top) = rows.next().await? else {
        return Ok(None);
    };
    let content = match top.value.clone() {
        Some(value) => value.into(),
        None => rows.into_branch().await?.into(),
    };
    Ok(Some(Old::new(top, content, revision)?))
}
