//! Lets tasks send requests to the engine and to the database.

use std::future::poll_fn;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::Poll;

use dhlrs_bag::{Attributes, BranchBuilder, Content, Name};
use dhlrs_engine::Input;
use dhlrs_engine::{CallId, Write};
use dhlrs_json::FoundConflict;
use dhlrs_path::{NodeName, Path, StoreAddress, StoreName};
use dhlrs_store::Recovered;
use dhlrs_wire::{
    Page, Read, ReadRow, ReadTree, Reply, Request, Selection, View, WriteOutcome, views,
};
use serde::de::DeserializeOwned;

use crate::failure::{Failure, Result};
use crate::instruction::Instruction;
use crate::log::Log;
use crate::process::{Kept, Process};

/// The request timeout. A piece of an attachment may take this long on a slow link.
pub(crate) const TIMEOUT_MS: u64 = 120_000;

/// The process state, shared by the driver and all tasks. They share one thread, so the lock is never contended.
#[derive(Clone, Debug)]
pub(crate) struct Shared(Arc<Mutex<Process>>);

impl Shared {
    pub(crate) fn new(process: Process) -> Self {
        Self(Arc::new(Mutex::new(process)))
    }

    pub(crate) fn with<T>(&self, act: impl FnOnce(&mut Process) -> T) -> T {
        act(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Waits for a value. It needs no waker, because the driver polls all tasks after each event.
    pub(crate) fn until<T>(
        &self,
        mut find: impl FnMut(&mut Process) -> Option<T>,
    ) -> impl Future<Output = T> {
        poll_fn(move |_| {
            self.with(|process| {
                let found = find(process);
                process.has_advanced |= found.is_some();
                found.map_or(Poll::Pending, Poll::Ready)
            })
        })
    }

    pub(crate) async fn sleep(&self, ms: u64) {
        let end_ms = self.with(|process| process.now.monotonic_ms + ms);
        self.until(|process| {
            process.wake_ms = Some(process.wake_ms.unwrap_or(end_ms).min(end_ms));
            (process.now.monotonic_ms >= end_ms).then_some(())
        })
        .await;
    }

    /// Returns the values whose keys begin with `prefix`, in the order of the keys.
    pub(crate) async fn values(&self, prefix: String) -> Result<Vec<Vec<u8>>> {
        let job = self.with(Process::next_id);
        self.with(|process| {
            process
                .instructions
                .push_back(Instruction::new("read", job).with_key(prefix))
        });
        self.until(|process| process.results.remove(&job)).await
    }

    pub(crate) async fn decoded<T: DeserializeOwned>(&self, prefix: String) -> Result<Vec<T>> {
        self.values(prefix)
            .await?
            .iter()
            .map(|value| dhlrs_codec::decode(value, usize::MAX).map_err(Failure::corrupt))
            .collect()
    }

    pub(crate) async fn commit(&self, changes: Vec<Instruction>) -> Result<()> {
        let job = self.with(|process| process.commit(changes));
        self.until(|process| process.results.remove(&job))
            .await
            .map(drop)
    }

    pub(crate) async fn ask(
        &self,
        node: NodeName,
        store: Option<StoreName>,
        request: Request,
    ) -> Result<Reply> {
        let call = self.begin(|call| Input::Request {
            call,
            node,
            store,
            request,
            timeout_ms: TIMEOUT_MS,
            is_default_timeout: false,
            principal: None,
        });
        Ok(self.until(|process| process.answers.remove(&call)).await?)
    }

    /// Sends a request to the server. Waits for a link first, and fails as soon as that link closes.
    pub(crate) async fn ask_base(
        &self,
        store: Option<StoreName>,
        request: Request,
    ) -> Result<Reply> {
        let node = self
            .until(|process| Some(process.base.as_ref()?.name.clone()))
            .await;
        let call = self.begin(|call| Input::Request {
            call,
            node,
            store,
            request,
            timeout_ms: TIMEOUT_MS,
            is_default_timeout: false,
            principal: None,
        });
        self.until(|process| match process.answers.remove(&call) {
            None if process.base.is_none() => {
                process.step(Input::Cancel { call });
                Some(Err(Failure::new(
                    "unavailable",
                    "the link to the server has ended",
                )))
            }
            answer => Some(answer?.map_err(Failure::from)),
        })
        .await
    }

    pub(crate) fn begin(&self, input: impl FnOnce(CallId) -> Input) -> CallId {
        self.with(|process| {
            let call = CallId(process.next_id().into());
            process.step(input(call));
            process.has_advanced = true;
            call
        })
    }
}

/// One store of the process.
#[derive(Clone, Debug)]
pub(crate) struct Handle {
    pub(crate) shared: Shared,
    pub(crate) address: StoreAddress,
}

impl Handle {
    pub(crate) async fn get(&self, path: &Path<'_>) -> Result<Option<ReadRow>> {
        Ok(self.read(read_of(path, 0)).await?.rows.pop())
    }

    pub(crate) fn name(&self) -> &StoreName {
        self.address.store()
    }

    /// Returns a database key in this store's namespace.
    pub(crate) fn key(&self, rest: &str) -> String {
        format!("{}/{rest}", self.name())
    }

    pub(crate) fn with_kept<T>(&self, act: impl FnOnce(&mut Kept) -> T) -> T {
        self.shared.with(|process| act(process.kept(self.name())))
    }

    /// Reads the store from the database.
    pub(crate) async fn recover(&self) -> Result<()> {
        let confirmed = self
            .shared
            .decoded(self.key("confirmed"))
            .await?
            .pop()
            .unwrap_or_default();
        let uploads = self
            .shared
            .decoded(self.key("upload/"))
            .await?
            .into_iter()
            .collect();
        self.with_kept(|kept| (kept.confirmed, kept.uploads) = (confirmed, uploads));
        let (store, values) = (
            self.name(),
            self.shared.values(Log::prefix(self.name())).await?,
        );
        self.shared.with(|process| {
            for value in values {
                let chunk = process.kept(store).log.recover(&value)?;
                process.step(Input::Recovered {
                    store: store.clone(),
                    chunk,
                    last: false,
                });
            }
            process.step(Input::Recovered {
                store: store.clone(),
                chunk: Recovered::Records(Vec::new()),
                last: true,
            });
            match process.engine.store(store).filter(|store| !store.is_open()) {
                Some(fenced) => Err(Failure::corrupt(fenced.status().state)),
                None => Ok(()),
            }
        })
    }

    pub(crate) async fn opened(&self) -> Result<()> {
        self.shared
            .until(|process| process.kept(self.name()).opened.clone())
            .await
    }

    pub(crate) async fn ask(&self, request: Request) -> Result<Reply> {
        self.shared
            .ask(
                self.address.node().clone(),
                Some(self.name().clone()),
                request,
            )
            .await
    }

    pub(crate) async fn write(&self, write: Write) -> Result<WriteOutcome> {
        let call = self.shared.begin(|call| Input::Write {
            call,
            target: self.address.clone(),
            write,
            cause: Vec::new(),
            timeout_ms: TIMEOUT_MS,
            principal: None,
        });
        self.shared
            .until(|process| match process.answers.remove(&call) {
                Some(Ok(Reply::Written(written))) => Some(Ok(written)),
                Some(other) => Some(Err(
                    other.map_or_else(Failure::from, |_| Failure::unexpected())
                )),
                None => process.final_failure().map(Err),
            })
            .await
    }

    pub(crate) async fn read(&self, read: Read) -> Result<Page> {
        match self.ask(Request::Read(Box::new(read))).await? {
            Reply::Page(first) => self.completed(*first).await,
            _ => Err(Failure::unexpected()),
        }
    }

    /// Extends the page with the rows of all later pages.
    pub(crate) async fn completed(&self, mut page: Page) -> Result<Page> {
        while let Some(cursor) = page.next {
            let Reply::Page(mut next) = self.ask(Request::NextPage(cursor)).await? else {
                return Err(Failure::unexpected());
            };
            page.rows.append(&mut next.rows);
            page.next = next.next;
        }
        Ok(page)
    }

    /// Returns the conflicts at and below a path.
    pub(crate) async fn conflicts(&self, path: &Path<'_>) -> Result<Vec<FoundConflict>> {
        let rows = self.view(views::CONFLICTS, path, Attributes::new()).await?;
        FoundConflict::of_rows(&rows).ok_or_else(Failure::unexpected)
    }

    /// Reads the children of a view, which is a named tree that every replica provides.
    pub(crate) async fn view(
        &self,
        name: &str,
        path: &Path<'_>,
        arguments: Attributes,
    ) -> Result<Vec<ReadRow>> {
        let page = self
            .read(Read {
                arguments,
                tree: ReadTree::Reduced(Name::new(name)?),
                ..read_of(path, 1)
            })
            .await?;
        Ok(page.rows.into_iter().skip(1).collect())
    }
}

pub(crate) fn read_of(path: &Path<'_>, depth: u16) -> Read {
    Read {
        selection: Selection::Path(path.clone().into_owned()),
        depth,
        view: View::Stored,
        arguments: Attributes::new(),
        tree: ReadTree::Present,
    }
}

/// Returns each row of depth 0, with its value or the rows below it.
pub(crate) fn contents(rows: Vec<ReadRow>) -> Result<Vec<(ReadRow, Content)>> {
    let (mut rows, mut contents) = (rows.into_iter().peekable(), Vec::new());
    while let Some(top) = rows.next() {
        let mut branch = BranchBuilder::new();
        while let Some(row) = rows.next_if(|row| row.depth > 0) {
            branch
                .push(row.into_branch_row()?)
                .map_err(|_| Failure::unexpected())?;
        }
        let content = top
            .value
            .clone()
            .map_or_else(|| branch.finish().into(), Content::Value);
        contents.push((top, content));
    }
    Ok(contents)
}
