//! A handle to one local or remote store.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use dhlrs_bag::{
    Attributes, Branch, Content, Edit, GuardedEdit, Label, ResolverRef, Snapshot, SortKey,
    SubscriberId, Value,
};
use dhlrs_engine::{CallId, Input};
use dhlrs_path::StoreAddress;
use dhlrs_store::{DeriveError, Derived, Inputs};
use dhlrs_trigger::{Event, Flow, Place, Reactions};
use dhlrs_wire::access::Principal;
use dhlrs_wire::{Reply, Request, Revision, Selection};
use futures_util::future::BoxFuture;

use crate::api::any_member::at_any_member;
use crate::api::conversions::{IntoPath, IntoSelection, IntoSubscription};
use crate::api::node_handle::NodeHandle;
use crate::api::read::watch::WatchBuilder;
use crate::api::read::{GetBuilder, ReadBuilder};
use crate::api::write::{MoveBuilder, ResolverBuilder, SetBuilder, WriteBuilder};
use crate::clock::ms;
use crate::error::{Error, ErrorKind};
use crate::mailbox::shared::{PendingCall, Shared};

/// The default timeout of a call, in ms.
pub const DEFAULT_TIMEOUT_MS: u64 = 5_000;
/// The default timeout of a call.
pub const DEFAULT_TIMEOUT: Duration = Duration::from_millis(DEFAULT_TIMEOUT_MS);

/// A handle to a local or remote store, accessed through a node. Cheap to clone.
///
/// Every operation is a builder that does nothing until it is awaited. Dropping the future of a read or a watch cancels it.
/// Dropping the future of a write after its first poll does not cancel the write; it only discards the answer.
///
/// Writes through one node to one store are applied in the order in which their futures were first polled. A write that fails
/// in transit is retried until its timeout, and is never applied twice.
#[derive(Clone)]
pub struct StoreHandle {
    pub(crate) shared: Arc<Shared>,
    pub(crate) address: StoreAddress,
    /// The caller on whose behalf the handle reads and writes. `None`: the program itself.
    pub(crate) principal: Option<Arc<Principal>>,
}

impl StoreHandle {
    /// Attributes this handle's writes to the principal in the history of a local or strong store. No rights are
    /// checked.
    #[doc(hidden)]
    #[must_use]
    pub fn attributed_to(mut self, principal: Arc<Principal>) -> Self {
        self.principal = Some(principal);
        self
    }

    pub(crate) fn new(shared: Arc<Shared>, address: StoreAddress) -> Self {
        Self {
            shared,
            address,
            principal: None,
        }
    }

    /// The store's address.
    #[must_use]
    pub fn address(&self) -> &StoreAddress {
        &self.address
    }

    /// The process that holds this handle.
    #[doc(hidden)]
    #[must_use]
    pub fn own_node(&self) -> NodeHandle {
        NodeHandle {
            shared: self.shared.clone(),
        }
    }

    /// Whether the store is in this process.
    #[must_use]
    pub fn is_local(&self) -> bool {
        let node = self.address.node();
        self.shared.published.contains_key(self.address.store())
            && (*node == self.shared.node || Some(node) == self.shared.any.as_ref())
    }

    /// Reads one bag node; `None` if it is missing. Resolvers run for the bag node and for its ancestors.
    ///
    /// ```
    #[doc = example_with_store!()]
    /// store.set("pump.speed", 3).await?;
    /// let reading = store.get("pump.speed").await?.ok_or("missing")?;
    /// assert_eq!(reading.value(), Some(&3.into()));
    /// # Ok(()) }
    /// ```
    pub fn get(&self, path: impl IntoPath) -> GetBuilder {
        GetBuilder::new(self.clone(), path.into_path())
    }

    /// Reads a bag node and its descendants, row by row in document order, all at one revision.
    pub fn read(&self, path: impl IntoPath) -> ReadBuilder {
        let selection = path.into_path().map(Selection::Path);
        ReadBuilder::new(self.clone(), selection)
    }

    /// Reads every bag node that matches a pattern, row by row, all at one revision.
    pub fn query(&self, pattern: impl IntoSelection) -> ReadBuilder {
        // A pattern without a wildcard selects a single bag node.
        let selection = pattern
            .into_selection()
            .and_then(|selection| match selection {
                Selection::Path(path) => Ok(Selection::Pattern((&path).try_into()?)),
                pattern => Ok(pattern),
            });
        ReadBuilder::new(self.clone(), selection)
    }

    /// Writes a bag node, and creates the missing bags above it. With `path?a`, it writes an attribute.
    ///
    /// ```
    #[doc = example_with_store!()]
    /// store.set("orders.o1.status", "new").if_missing().await?;
    /// store.set("orders.o1?colour", "red").reason("a wish of the guest").await?;
    /// # Ok(()) }
    /// ```
    pub fn set(&self, path: impl IntoPath, content: impl Into<Content>) -> SetBuilder {
        SetBuilder::new(
            self.clone(),
            path.into_path().map_err(Error::from),
            Some(content.into()),
        )
    }

    /// Adds an int or a decimal to a number. A missing bag node and null count as 0. [`WriteBuilder::sum`] returns the result.
    ///
    /// In an owned or a strong store, the add is atomic. In a replicated store, the adds of all replicas count. The write
    /// is refused as `Invalid` for any other value, a bag or an attribute, on overflow, and under a merge policy.
    ///
    /// ```
    #[doc = example_with_store!()]
    /// store.add("visits", 2).await?;
    /// store.add("visits", -1).await?;
    /// assert_eq!(store.get_as("visits").await?, Some(1_i64));
    /// # Ok(()) }
    /// ```
    pub fn add(&self, path: impl IntoPath, amount: impl Into<Value>) -> WriteBuilder {
        self.transaction(Vec::new()).add(path, amount)
    }

    /// Creates a bag node if it is missing, and otherwise keeps its value. Use it to give a bag node attributes or a
    /// position.
    pub fn touch(&self, path: impl IntoPath) -> SetBuilder {
        SetBuilder::new(self.clone(), path.into_path().map_err(Error::from), None)
    }

    /// Sets the given attributes; Null removes an attribute. A missing bag node is created with the value Null.
    pub fn set_attributes(&self, path: impl IntoPath, attributes: Attributes) -> WriteBuilder {
        self.edit(path, |path| Edit::SetAttributes { path, attributes })
    }

    /// Sets or removes the resolver of a bag node.
    pub fn set_resolver(
        &self,
        path: impl IntoPath,
        resolver: Option<ResolverRef>,
    ) -> ResolverBuilder {
        ResolverBuilder::new(self.clone(), path.into_path(), resolver)
    }

    /// Removes a bag node and its descendants, or an attribute with `path?a`. It is not an error if the target is missing.
    ///
    /// ```
    #[doc = example_with_store!()]
    /// store.set("orders.o1.status", "paid").await?;
    /// store.remove("orders.o1").await?;
    /// assert!(store.get("orders.o1.status").await?.is_none());
    /// # Ok(()) }
    /// ```
    pub fn remove(&self, path: impl IntoPath) -> WriteBuilder {
        self.edit(path, |path| Edit::Remove { path })
    }

    /// Changes the label of a bag node.
    pub fn rename(&self, path: impl IntoPath, label: &str) -> WriteBuilder {
        let label = Label::new(label).map_err(|error| Error::caused_by(ErrorKind::BadPath, error));
        let edit = path.into_path().map_err(Error::from).and_then(|path| {
            Ok(Edit::Rename {
                path,
                label: label?,
            })
        });
        WriteBuilder::new(self.clone(), edit.map(|edit| vec![edit.into()]), true)
    }

    /// Moves a bag node with its descendants. `to` is the full new path. For example, `list.#2` moves the bag node to
    /// that index of a list, and `list.#-1` to the end.
    pub fn move_to(&self, path: impl IntoPath, to: impl IntoPath) -> MoveBuilder {
        MoveBuilder::new(self.clone(), path.into_path(), to.into_path())
    }

    /// Sorts the children of a bag.
    pub fn sort(&self, path: impl IntoPath, by: impl Into<SortKey>) -> WriteBuilder {
        let by = by.into();
        self.edit(path, |path| Edit::Sort { path, by })
    }

    /// Removes all children of a bag.
    pub fn clear(&self, path: impl IntoPath) -> WriteBuilder {
        self.edit(path, |path| Edit::Clear { path })
    }

    /// Replaces all children of a bag.
    pub fn replace(&self, path: impl IntoPath, branch: Branch) -> WriteBuilder {
        self.edit(path, |path| Edit::Replace { path, branch })
    }

    /// Merges a branch into a bag: existing bag nodes are overwritten, and missing ones are created.
    pub fn merge(&self, path: impl IntoPath, branch: Branch) -> WriteBuilder {
        self.edit(path, |path| Edit::Merge { path, branch })
    }

    /// Drops the cached result of a resolver.
    pub fn invalidate(&self, path: impl IntoPath) -> WriteBuilder {
        self.edit(path, |path| Edit::Invalidate { path })
    }

    /// Stores the result of a resolver as ordinary bag nodes, and removes the resolver.
    pub fn materialise(&self, path: impl IntoPath) -> WriteBuilder {
        self.edit(path, |path| Edit::Materialise { path })
    }

    /// Applies several edits atomically. Each edit is validated against the result of the previous ones.
    ///
    /// ```
    #[doc = example_with_store!()]
    /// # use dhlrs_bag::Edit;
    /// let paid = Edit::set("orders.o1.status".parse()?, "paid");
    /// store.transaction(vec![paid.into()]).add("stock.soup", -1).await?;
    /// # Ok(()) }
    /// ```
    pub fn transaction(&self, edits: Vec<GuardedEdit>) -> WriteBuilder {
        WriteBuilder::new(self.clone(), Ok(edits), true)
    }

    /// Applies several edits without atomicity. Refused edits are skipped, the others are applied, and the call then fails
    /// with [`Skipped`](crate::ErrorKind::Skipped). To accept skipped edits, await [`outcome`](WriteBuilder::outcome).
    pub fn batch(&self, edits: Vec<GuardedEdit>) -> WriteBuilder {
        WriteBuilder::new(self.clone(), Ok(edits), false)
    }

    /// Invalidates a bag node's resolver and runs it again, at the process that hosts the store.
    pub fn refresh(&self, path: impl IntoPath) -> RefreshBuilder {
        RefreshBuilder {
            handle: self.clone(),
            path: path.into_path().map_err(Error::from),
            timeout: Duration::from_millis(DEFAULT_TIMEOUT_MS),
        }
    }

    /// Streams the changes of a bag node and its descendants, or of all matches of a pattern and theirs. The stream
    /// resumes automatically after a lost link.
    ///
    /// ```
    #[doc = example_with_store!()]
    /// let mut watch = store.watch("orders.*.status").await?;
    /// store.set("orders.o1.status", "paid").await?;
    /// let Some(dhlrs::WatchEvent::Changes(revision)) = watch.next().await else { panic!("the watch ended") };
    /// assert_eq!(revision.changes[0].path.as_str(), "orders.o1.status");
    /// # Ok(()) }
    /// ```
    pub fn watch(&self, what: impl IntoSelection) -> WatchBuilder {
        WatchBuilder::new(self.clone(), what.into_selection())
    }

    /// Returns an immutable, shared snapshot of the tree that readers see, without waiting. `O(1)`.
    ///
    /// # Errors
    ///
    /// [`NotLocal`](ErrorKind::NotLocal) for a store of another process.
    pub async fn snapshot(&self) -> Result<Snapshot, Error> {
        self.published().map(|(tree, _)| tree)
    }

    /// Returns the published tree, with its revision.
    ///
    /// # Errors
    ///
    /// [`NotLocal`](ErrorKind::NotLocal) for a store of another process.
    pub fn published(&self) -> Result<(Snapshot, Revision), Error> {
        let published = self.shared.published.get(self.address.store());
        let Some(published) = published.filter(|_| self.is_local()) else {
            return Err(self.not_local("snapshot"));
        };
        if let Some(failure) = self.shared.failure() {
            return Err(failure);
        }
        let published = published.borrow();
        if let Some(refusal) = &published.overdue {
            return Err(refusal.clone().into());
        }
        Ok((published.tree.clone(), published.revision))
    }

    /// The newest revision at which a write of this process was acknowledged. `None`: this is not a strong store of the
    /// process.
    #[doc(hidden)]
    #[must_use]
    pub fn acknowledged_revision(&self) -> Option<&AtomicU64> {
        let newest = self.shared.acknowledged.get(self.address.store());
        newest.filter(|_| self.is_local())
    }

    /// Waits until `look` returns `Some` for the published tree of a store of this process. `look` is called again
    /// after each change, and may skip revisions.
    ///
    /// # Errors
    ///
    /// [`NotLocal`](ErrorKind::NotLocal), [`Closed`](ErrorKind::Closed).
    #[doc(hidden)]
    pub async fn published_when<T>(
        &self,
        mut look: impl FnMut(&Snapshot, Revision) -> Option<T>,
    ) -> Result<T, Error> {
        let published = self.shared.published.get(self.address.store());
        let published = published.filter(|_| self.is_local());
        let mut published = published.ok_or_else(|| self.not_local("snapshot"))?;
        loop {
            if let Some(failure) = self.shared.failure() {
                return Err(failure);
            }
            // Clone the value, because the driver cannot publish while the channel is borrowed.
            let now = published.borrow_and_update().clone();
            if let Some(found) = look(&now.tree, now.revision) {
                return Ok(found);
            }
            drop(now);
            published
                .changed()
                .await
                .map_err(|_| self.shared.closed())?;
        }
    }

    /// Subscribes a callback of this process. The callback runs inside the node, which does nothing else meanwhile, so
    /// the callback must not block. A panic in the callback is reported, and has no other effect. A string is a
    /// pattern, and covers the descendants of its matches; see [`place`](Self::place) to subscribe to a specific bag node or bag.
    ///
    /// ```
    #[doc = example_with_store!()]
    /// # use {dhlrs_bag::Edit, dhlrs_trigger::Flow};
    /// let ring = Edit::set("bell".parse()?, true);
    /// store.on("orders.*.status", move |_event, then| {
    ///     then.emit_here(ring.clone());
    ///     Flow::Continue
    /// }).await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// [`NotLocal`](ErrorKind::NotLocal) for a store of another process (watch it instead),
    /// [`BadPath`](ErrorKind::BadPath), [`Subscribe`](ErrorKind::Subscribe) if there are too many subscriptions,
    /// or if a number in the pattern is a position in a list.
    pub async fn on(
        &self,
        subscription: impl IntoSubscription,
        callback: impl FnMut(&Event<'_>, &mut Reactions) -> Flow + Send + 'static,
    ) -> Result<SubscriberId, Error> {
        let subscription = subscription.into_subscription()?;
        if !self.is_local() {
            return Err(self.not_local("callback"));
        }
        let name = self.address.store().clone();
        let subscribed = self.shared.with_engine(move |engine| {
            let store = engine.store_mut(&name)?;
            let checked = subscription.check_numbers(store.published());
            Some(checked.and_then(|()| store.triggers_mut().on(subscription, callback)))
        });
        match subscribed.await? {
            Some(subscribed) => {
                subscribed.map_err(|error| Error::caused_by(ErrorKind::Subscribe, error))
            }
            None => Err(self.not_local("callback")),
        }
    }

    /// Whether nothing at or below a path of a local store has changed since a revision.
    #[doc(hidden)]
    pub async fn is_unchanged(
        &self,
        path: dhlrs_path::Path<'static>,
        since: Revision,
    ) -> Result<bool, Error> {
        let name = self.address.store().clone();
        let checked = self
            .shared
            .with_engine(move |engine| Some(engine.store(&name)?.is_unchanged(&path, since)));
        checked.await?.ok_or_else(|| self.not_local("check"))
    }

    /// Unsubscribes a callback. Returns whether it was subscribed.
    ///
    /// # Errors
    ///
    /// [`NotLocal`](ErrorKind::NotLocal) for a store of another process.
    pub async fn off(&self, subscriber: SubscriberId) -> Result<bool, Error> {
        if !self.is_local() {
            return Err(self.not_local("callback"));
        }
        let name = self.address.store().clone();
        let unsubscribe = self.shared.with_engine(move |engine| {
            engine
                .store_mut(&name)
                .is_some_and(|store| store.triggers_mut().off(subscriber))
        });
        unsubscribe.await
    }

    /// Defines a derived value, which appears at `path` and is never stored. This process computes it from the bag
    /// nodes that match the patterns `from`, and again in each revision that changes one of them. See [`Derived`] for
    /// the rules of the function, and [`StoreOptions::derived`](crate::StoreOptions::derived) for values that are
    /// defined at startup.
    ///
    /// # Errors
    ///
    /// [`Define`](ErrorKind::Define) for a cycle, which the message names, and for a path that is
    /// invalid or already in use; [`NotLocal`](ErrorKind::NotLocal) for a store of another process.
    pub async fn derive<C: Into<Content>>(
        &self,
        path: &str,
        from: impl IntoIterator<Item = impl AsRef<str>>,
        compute: impl Fn(&Inputs<'_>) -> Result<C, DeriveError> + Send + 'static,
    ) -> Result<(), Error> {
        let refused = |error| Error::caused_by(ErrorKind::Define, error);
        let derived = Derived::new(path, from, compute).map_err(refused)?;
        if !self.is_local() {
            return Err(self.not_local("derived value"));
        }
        let name = self.address.store().clone();
        let defined = self
            .shared
            .with_engine(move |engine| Some(engine.store_mut(&name)?.define(derived)));
        match defined.await? {
            Some(defined) => defined.map_err(refused),
            None => Err(self.not_local("derived value")),
        }
    }

    /// Removes a derived value. Returns whether it existed.
    ///
    /// # Errors
    ///
    /// [`NotLocal`](ErrorKind::NotLocal) for a store of another process,
    /// [`BadPath`](ErrorKind::BadPath).
    pub async fn underive(&self, path: impl IntoPath) -> Result<bool, Error> {
        let path = path.into_path()?;
        if !self.is_local() {
            return Err(self.not_local("derived value"));
        }
        let name = self.address.store().clone();
        let undefined = self.shared.with_engine(move |engine| {
            let store = engine.store_mut(&name);
            store.is_some_and(|store| store.undefine(&path))
        });
        undefined.await
    }

    /// Returns the `Place` that identifies a bag node, for a subscription that follows the bag node when its path
    /// changes: `Target::Node`, `Target::Bag` or `Target::Branch`.
    ///
    /// # Errors
    ///
    /// [`NotLocal`](ErrorKind::NotLocal), [`BadPath`](ErrorKind::BadPath).
    pub async fn place(&self, path: impl IntoPath) -> Result<Option<Place>, Error> {
        let path = path.into_path()?;
        let tree = self.snapshot().await?;
        let path = dhlrs_bag::marks::by_numbers(&tree, &path).unwrap_or(path);
        let place = tree.node(&path).map(|node| Place {
            id: node.id(),
            ancestors: node.ancestors().map(|bag| bag.id()).collect(),
        });
        Ok(place)
    }

    fn edit(
        &self,
        path: impl IntoPath,
        edit: impl FnOnce(dhlrs_path::Path<'static>) -> Edit,
    ) -> WriteBuilder {
        let edits = path
            .into_path()
            .map(|path| vec![edit(path).into()])
            .map_err(Error::from);
        WriteBuilder::new(self.clone(), edits, true)
    }

    fn not_local(&self, what: &str) -> Error {
        let message = format!(
            "{} belongs to another process: a {what} needs a store of this process",
            self.address
        );
        Error::new(ErrorKind::NotLocal, message)
    }
}

impl fmt::Debug for StoreHandle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "StoreHandle({})", self.address)
    }
}

/// A pending refresh of a resolver.
#[derive(Debug)]
#[must_use = "nothing is asked until this is awaited"]
pub struct RefreshBuilder {
    handle: StoreHandle,
    path: Result<dhlrs_path::Path<'static>, Error>,
    timeout: Duration,
}

impl RefreshBuilder {
    /// How long to wait for the resolver.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }
}

impl IntoFuture for RefreshBuilder {
    type Output = Result<(), Error>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let request = Request::Refresh { path: self.path? };
            match self.handle.ask(request, self.timeout).await? {
                Reply::Done => Ok(()),
                _ => Err(Error::unexpected()),
            }
        })
    }
}

impl StoreHandle {
    #[doc(hidden)]
    pub async fn ask(&self, request: Request, timeout: Duration) -> Result<Reply, Error> {
        match request {
            Request::Read(_)
            | Request::Search(_)
            | Request::SearchAgain(_)
            | Request::IsReplica
            | Request::IsResolved { .. }
            | Request::TimeToLive { .. }
            | Request::ExpiringPaths { .. }
                if self.is_of_any_member() =>
            {
                at_any_member(timeout, |left| self.ask_once(request.clone(), left)).await
            }
            request => self.ask_once(request, timeout).await,
        }
    }

    /// Like [`ask`](Self::ask). `None` is the default timeout, which does not apply to a long read
    /// of a local store.
    pub(crate) async fn ask_within(
        &self,
        request: Request,
        timeout: Option<Duration>,
    ) -> Result<Reply, Error> {
        if timeout.is_some() || self.is_of_any_member() {
            return self.ask(request, timeout.unwrap_or(DEFAULT_TIMEOUT)).await;
        }
        let is_write = request.facts().is_write();
        let input = |call| self.input(call, request, None);
        self.shared.begin(is_write, input).await?.answer().await
    }

    async fn ask_once(&self, request: Request, timeout: Duration) -> Result<Reply, Error> {
        self.begin(request, timeout).await?.answer().await
    }

    pub(crate) async fn begin(
        &self,
        request: Request,
        timeout: Duration,
    ) -> Result<PendingCall, Error> {
        let is_write = request.facts().is_write();
        let input = |call| self.input(call, request, Some(timeout));
        self.shared.begin(is_write, input).await
    }

    fn input(&self, call: CallId, request: Request, timeout: Option<Duration>) -> Input {
        Input::Request {
            call,
            node: self.address.node().clone(),
            store: Some(self.address.store().clone()),
            request,
            timeout_ms: timeout.map_or(DEFAULT_TIMEOUT_MS, ms),
            is_default_timeout: timeout.is_none(),
            principal: self.principal.clone(),
        }
    }
}
