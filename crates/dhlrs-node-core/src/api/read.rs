//! Reads of one bag node, or of many bag nodes row by row.

pub(crate) mod follow;
pub(crate) mod local;
pub(crate) mod rows;
pub(crate) mod watch;

use std::time::Duration;

use dhlrs_bag::{Attributes, Name, Value};
use dhlrs_path::{DEPTH_MAX, ParsePathError, Path};
use dhlrs_wire::{
    Page, PastPoint, Read, ReadRow, ReadTree, Reply, Request, Revision, Selection, View,
};
use futures_util::future::BoxFuture;

use crate::api::read::rows::RowStream;
use crate::api::store_handle::{DEFAULT_TIMEOUT, StoreHandle};
use crate::error::Error;

/// A pending read of one bag node.
#[derive(Debug)]
#[must_use = "nothing is read until this is awaited"]
pub struct GetBuilder {
    handle: StoreHandle,
    path: Result<Path<'static>, ParsePathError>,
    view: View,
    arguments: Attributes,
    tree: ReadTree,
    /// `None`: the default timeout.
    timeout: Option<Duration>,
}

impl GetBuilder {
    pub(crate) fn new(handle: StoreHandle, path: Result<Path<'static>, ParsePathError>) -> Self {
        Self {
            handle,
            path,
            view: View::Resolve,
            arguments: Attributes::new(),
            tree: ReadTree::Present,
            timeout: None,
        }
    }

    /// Selects whether the read returns the resolved value (the default), the cached value or the stored value.
    pub fn view(mut self, view: View) -> Self {
        self.view = view;
        self
    }

    /// Sets arguments for the bag node's resolver. They override the bag node's attributes for this read only.
    pub fn arguments(mut self, arguments: Attributes) -> Self {
        self.arguments = arguments;
        self
    }

    /// Reads the store as of a time or a revision. Resolvers do not run. Beyond the history of the store, the read fails
    /// with `Compacted`.
    pub fn at(mut self, point: impl Into<PastPoint>) -> Self {
        self.tree = point.into().into();
        self
    }

    /// Reads the tree that the named reducer builds from a replicated store's custom events. The name is `records`, or
    /// one that [`StoreOptions::reducer`](crate::StoreOptions::reducer) has registered in the process that serves the
    /// read.
    pub fn reduced_by(mut self, name: &str) -> Self {
        match Name::new(name) {
            Ok(name) => self.tree = ReadTree::Reduced(name),
            Err(error) => self.path = Err(error),
        }
        self
    }

    /// Sets how long to wait for the answer, including the time that resolvers take.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = Some(timeout);
        self
    }
}

impl IntoFuture for GetBuilder {
    type Output = Result<Option<Reading>, Error>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let selection = Selection::Path(self.path?);
            let read = Read {
                selection,
                depth: 0,
                view: self.view,
                arguments: self.arguments,
                tree: self.tree,
            };
            let reply = self
                .handle
                .ask_within(Request::Read(Box::new(read)), self.timeout)
                .await?;
            let Page { revision, rows, .. } = page(reply)?;
            Ok(rows.into_iter().next().map(|row| Reading { row, revision }))
        })
    }
}

/// One bag node as it was at one revision.
#[derive(Clone, Debug, PartialEq)]
pub struct Reading {
    /// The bag node that was read.
    pub row: ReadRow,
    /// The store's revision at the time of the read.
    pub revision: Revision,
}

impl Reading {
    /// Returns the value, or `None` if the bag node contains a bag.
    #[must_use]
    pub fn value(&self) -> Option<&Value> {
        self.row.value.as_ref()
    }

    /// The attributes.
    #[must_use]
    pub fn attributes(&self) -> &Attributes {
        &self.row.attributes
    }
}

/// A pending read of many bag nodes.
#[derive(Debug)]
#[must_use = "nothing is read until this is awaited"]
pub struct ReadBuilder {
    handle: StoreHandle,
    selection: Result<Selection, ParsePathError>,
    depth: u16,
    view: View,
    arguments: Attributes,
    tree: ReadTree,
    /// `None`: the default timeout.
    timeout: Option<Duration>,
}

impl ReadBuilder {
    pub(crate) fn new(handle: StoreHandle, selection: Result<Selection, ParsePathError>) -> Self {
        Self {
            handle,
            selection,
            depth: u16::try_from(DEPTH_MAX).unwrap_or(u16::MAX),
            view: View::Cached,
            arguments: Attributes::new(),
            tree: ReadTree::Present,
            timeout: None,
        }
    }

    /// Sets how many levels below the path are read: 0 reads only the bag node, and 1 also its children. The default is
    /// all levels. Ignored for a pattern.
    pub fn depth(mut self, levels: u16) -> Self {
        self.depth = levels;
        self
    }

    /// Selects whether the read returns cached values (the default), stored values, or resolved values.
    pub fn view(mut self, view: View) -> Self {
        self.view = view;
        self
    }

    /// Reads the store as of a time or a revision. Resolvers do not run. Beyond the history of the store, the read fails
    /// with `Compacted`.
    pub fn at(mut self, point: impl Into<PastPoint>) -> Self {
        self.tree = point.into().into();
        self
    }

    #[doc(hidden)]
    pub fn of_tree(mut self, tree: ReadTree) -> Self {
        self.tree = tree;
        self
    }

    /// Sets the arguments of a read with [`reduced_by`](Self::reduced_by).
    pub fn arguments(mut self, arguments: Attributes) -> Self {
        self.arguments = arguments;
        self
    }

    /// Reads the tree that the named reducer builds from a replicated store's custom events. The name is `records`, or
    /// one that [`StoreOptions::reducer`](crate::StoreOptions::reducer) has registered in the process that serves the
    /// read.
    ///
    /// A store of [`rules`](crate::StoreOptions::rules) supports further names: `status`, and `why`, which explains the path.
    /// `why_not` requires the argument `rule`, and accepts others such as `w.well`. `trial` requires a rule set as `text`,
    /// and reports the changes that it would cause.
    pub fn reduced_by(mut self, name: &str) -> Self {
        match Name::new(name) {
            Ok(name) => self.tree = ReadTree::Reduced(name),
            Err(error) => self.selection = Err(error),
        }
        self
    }

    /// How long to wait for each page.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = Some(timeout);
        self
    }
}

impl IntoFuture for ReadBuilder {
    type Output = Result<RowStream, Error>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let read = Read {
                selection: self.selection?,
                depth: self.depth,
                view: self.view,
                arguments: self.arguments,
                tree: self.tree,
            };
            let reply = self
                .handle
                .ask_within(Request::Read(Box::new(read)), self.timeout)
                .await?;
            let mut first = page(reply)?;
            let notes = std::mem::take(&mut first.notes);
            let mut rows =
                RowStream::new(self.handle, self.timeout.unwrap_or(DEFAULT_TIMEOUT), first);
            rows.notes = notes;
            Ok(rows)
        })
    }
}

pub(crate) fn page(reply: Reply) -> Result<Page, Error> {
    match reply {
        Reply::Page(page) => Ok(*page),
        _ => Err(Error::unexpected()),
    }
}
