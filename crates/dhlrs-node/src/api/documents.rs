//! A store as the target of JSON documents, for the command line and for HTTP.

#![expect(
    clippy::missing_errors_doc,
    reason = "the type says it for all methods"
)]

use std::time::Duration;

use dhlrs_bag::{Branch, Content, Edit};
use dhlrs_json::document::{Found, OldContent, Pending, Planner};
use dhlrs_path::Path;
use dhlrs_wire::{ReadRow, Refusal, RefusalCause, RefusalKind, Revision, View, views};
use tokio::time::{Instant, sleep};

use crate::api::read::Reading;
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

/// Each method fails as its requests do.
#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
pub struct Documents<'a> {
    store: &'a StoreHandle,
    timeout: Duration,
}

impl Documents<'_> {
    #[must_use]
    pub fn plan(&self) -> Planner<'_, Error> {
        Planner(self)
    }

    /// Repeats the read of a plan through a short outage, as the write after it would be repeated.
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

    /// Writes the parts one after the other, and returns the last revision.
    pub async fn fill(
        self,
        path: &Path<'static>,
        parts: Vec<Branch>,
        mut revision: Revision,
        reason: Option<&str>,
    ) -> Result<Revision, Error> {
        for branch in parts {
            let mut write = self
                .store
                .batch(vec![
                    Edit::Merge {
                        path: path.clone(),
                        branch,
                    }
                    .into(),
                ])
                .timeout(self.timeout);
            // Two writers of one list would add each item twice.
            write = write.guard(path, revision);
            if let Some(reason) = reason {
                write = write.reason(reason);
            }
            let incomplete = |why: &dyn std::fmt::Display| {
                let message =
                    format!("`{path}` has only a part of the document, so write it again: {why}");
                Error::from(Refusal::new(RefusalKind::Unavailable, message).with_unknown_outcome())
            };
            let written = write.await.map_err(|error| incomplete(&error))?;
            if let Some(refusal) = written.refusals().next() {
                return Err(incomplete(refusal));
            }
            revision = written.revision;
        }
        Ok(revision)
    }
}

impl OldContent<Error> for Documents<'_> {
    fn get<'a>(&'a self, path: &'a Path<'_>) -> Pending<'a, Option<Found>, Error> {
        Box::pin(async move {
            let reading = self
                .retrying(|| {
                    self.store
                        .get(path)
                        .view(View::Stored)
                        .timeout(self.timeout)
                })
                .await?;
            Ok(reading.map(|Reading { row, revision }| Found { row, revision }))
        })
    }

    fn content<'a>(
        &'a self,
        path: &'a Path<'_>,
        levels: u16,
    ) -> Pending<'a, Option<(ReadRow, Content)>, Error> {
        Box::pin(async move {
            let mut rows = self
                .retrying(|| {
                    self.store
                        .read(path)
                        .depth(levels)
                        .view(View::Stored)
                        .timeout(self.timeout)
                })
                .await?;
            let Some(top) = rows.next().await? else {
                return Ok(None);
            };
            let content = match top.value.clone() {
                Some(value) => value.into(),
                None => rows.into_branch().await?.into(),
            };
            Ok(Some((top, content)))
        })
    }

    fn is_replica(&self) -> Pending<'_, bool, Error> {
        Box::pin(async move {
            match self
                .retrying(|| {
                    self.store
                        .get(Path::ROOT)
                        .reduced_by(views::UNCONFIRMED)
                        .timeout(self.timeout)
                })
                .await
            {
                Ok(_) => Ok(true),
                Err(error) if error.refusal_cause() == Some(RefusalCause::NoReducer) => Ok(true),
                Err(error) if error.refusal() == Some(RefusalKind::Unsupported) => Ok(false),
                Err(error) => Err(error),
            }
        })
    }

    fn new_label(&self) -> uuid::Uuid {
        new_label()
    }
}
