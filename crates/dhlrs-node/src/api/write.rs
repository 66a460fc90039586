//! Writes that are about to be made.

pub(crate) mod append;
mod envelope;
mod queued;

use std::time::Duration;

use dhlrs_bag::{
    Attributes, Content, Edit, GuardedEdit, Position, Precondition, ResolverRef, SubscriberId,
    Value, marks,
};
use dhlrs_json::document::{Action, Document, PlannedWrite, WriteOptions, position_at};
use dhlrs_path::{DEPTH_MAX, PATH_BYTES_MAX, ParsePathError, Path, Step};
use dhlrs_wire::{
    Extra, Incarnation, Once, Receipt, Refusal, RefusalKind, RevisionFrom, Ttl, Written,
    refused_edit,
};
use futures_util::future::BoxFuture;
use serde::Serialize;

use crate::api::conversions::IntoPath;
use crate::api::store_handle::StoreHandle;
use crate::error::Error;
pub(crate) use envelope::{Envelope, TYPED};

macro_rules! write_builder {
    ($(#[$docs:meta])* $name:ident { $($field:ident: $type:ty),* $(,)? }) => {
        $(#[$docs])*
        #[derive(Debug)]
        #[must_use = "nothing is written until this is awaited"]
        pub struct $name {
            envelope: Envelope,
            $($field: $type),*
        }

        impl $name {
            /// Only if the node is missing.
            pub fn if_missing(mut self) -> Self {
                self.envelope.precondition = Some(Precondition::Missing);
                self
            }

            /// Only if the node exists.
            pub fn if_present(mut self) -> Self {
                self.envelope.precondition = Some(Precondition::Present);
                self
            }

            /// Only if the bag node exists and has not changed since this revision, such as that of a read. A new value of
            /// a child is no change of a bag; [`if_unchanged_since`](Self::if_unchanged_since) sees that too.
            pub fn if_revision(mut self, revision: impl Into<RevisionFrom>) -> Self {
                let RevisionFrom { incarnation, number } = revision.into();
                self.envelope.precondition = Some(Precondition::Revision(number));
                self.envelope.write.incarnation = incarnation;
                self
            }

            /// Only if the bag node exists, and nothing at or below it has changed since this revision, such as that of a
            /// read. A store of a release without guards refuses the write as `Unsupported`.
            pub fn if_unchanged_since(mut self, revision: impl Into<RevisionFrom>) -> Self {
                self.envelope.unchanged_since = Some(revision.into());
                self
            }

            /// Writes only while a lock of this store is held. `holder` is its [`StoreLock::holder`](crate::StoreLock::holder).
            pub fn if_locked(mut self, holder: &Path<'static>) -> Self {
                self.envelope.extras.push(Extra::Locked(holder.clone()));
                self
            }

            /// A note that travels with the change, for people and filters; at most 256 bytes.
            pub fn reason(mut self, reason: impl Into<String>) -> Self {
                self.envelope.write.reason = Some(reason.into());
                self
            }

            /// How long to wait for the answer. The write itself may still be applied later.
            pub fn timeout(mut self, timeout: Duration) -> Self {
                self.envelope.timeout = timeout;
                self
            }
        }

        impl IntoFuture for $name {
            type Output = Result<Written, Error>;
            type IntoFuture = BoxFuture<'static, Self::Output>;

            fn into_future(self) -> Self::IntoFuture {
                Box::pin(self.write())
            }
        }
    };
}

write_builder! {
    /// A write of one node.
    SetBuilder {
        path: Result<Path<'static>, Error>,
        content: Option<Content>,
        attributes: Option<Attributes>,
        position: Option<Position>,
        overwrite: bool,
        keep_branch: bool,
        action: Option<Action>,
    }
}

impl SetBuilder {
    pub(crate) fn new(
        handle: StoreHandle,
        path: Result<Path<'static>, Error>,
        content: Option<Content>,
    ) -> Self {
        Self {
            envelope: Envelope::new(handle),
            path,
            content,
            attributes: None,
            position: None,
            overwrite: false,
            keep_branch: false,
            action: None,
        }
    }

    /// All its attributes from now on.
    pub fn attributes(mut self, attributes: Attributes) -> Self {
        self.attributes = Some(attributes);
        self
    }

    /// Where a new node goes; one that exists stays where it is.
    pub fn position(mut self, position: Position) -> Self {
        self.position = Some(position);
        self
    }

    /// Writes through scalars on the way: they become bags.
    pub fn overwrite(mut self) -> Self {
        self.overwrite = true;
        self
    }

    /// Lets the bag node expire after this time; see [`StoreHandle::expire`].
    pub fn ttl(self, ttl: Duration) -> Self {
        self.with_ttl(Ttl::new(ttl, false))
    }

    #[doc(hidden)]
    pub fn with_ttl(mut self, ttl: Ttl) -> Self {
        self.envelope
            .extras
            .extend(self.path.clone().map(|path| Extra::Expire {
                path,
                ttl: Some(ttl),
            }));
        self
    }

    /// In a replicated store, writes the value also if this replica shows it already, so that it wins over an earlier
    /// concurrent write. Without this, such a set writes nothing. A store of an earlier release refuses the write as
    /// `Unsupported`.
    pub fn confirm(mut self) -> Self {
        self.envelope.extras.push(Extra::Confirm);
        self
    }

    /// Has the write planned. The options of this builder go into the action.
    pub(crate) fn planned(mut self, action: Action, options: WriteOptions) -> Self {
        self.action = Some(action);
        self.envelope.options = options;
        self
    }

    /// Refuses, as a precondition that failed, to write over a bag with nodes in it.
    pub fn keep_branch(mut self) -> Self {
        self.keep_branch = true;
        self
    }

    async fn write(self) -> Result<Written, Error> {
        let Self {
            mut envelope,
            path,
            content,
            attributes,
            position,
            overwrite,
            keep_branch,
            action,
        } = self;
        let path = path?;
        let guard = match keep_branch {
            true => no_child(&path)?,
            false => None,
        };
        envelope
            .actions
            .extend(action.map(|action| (usize::from(guard.is_some()), action)));
        let guarded = guard.map(|guard| (guard, path.clone()));
        let edit = Edit::Set {
            path,
            content,
            attributes,
            position,
            overwrite,
        };
        let Some((guard, path)) = guarded else {
            return envelope.send(vec![edit.into()], true).await;
        };
        let mut edits = vec![guard, edit.into()];
        envelope.condition(&mut edits[1..]);
        let written = envelope.send(edits, true).await;
        written.map_err(|error| without_guard(error, &path))
    }
}

/// Changes nothing, and is refused if the node at the path has a child. Nodes of every version validate it in one step with
/// the write behind it. `None` where there is nothing to keep: the root takes no value, an attribute has no children, and
/// neither has a node at the limits of paths.
fn no_child(path: &Path<'static>) -> Result<Option<GuardedEdit>, ParsePathError> {
    if path.is_root() || path.query().is_some() || path.depth() >= DEPTH_MAX {
        return Ok(None);
    }
    let child = match format!("{path}.#0").parse() {
        Ok(child) => child,
        // The shortest label is shorter than `#0`.
        Err(error) if path.as_str().len() + ".a".len() <= PATH_BYTES_MAX => return Err(error),
        Err(_) => return Ok(None),
    };
    Ok(Some(GuardedEdit {
        edit: Edit::Remove { path: child },
        precondition: Some(Precondition::Missing),
    }))
}

/// Tells a refusal of the write as if it had been sent alone, and one of the guard by its meaning.
fn without_guard(error: Error, path: &Path<'_>) -> Error {
    let Some(kind) = error.refusal().filter(|_| !error.outcome_unknown()) else {
        return error;
    };
    match refused_edit(error.message()) {
        Some((0, _)) if kind == RefusalKind::PreconditionFailed => {
            Refusal::bag_with_nodes(path).into()
        }
        Some((1, why)) => Refusal::new(kind, why).into(),
        _ => error,
    }
}

write_builder! {
    /// A move of one node.
    MoveBuilder {
        path: Result<Path<'static>, ParsePathError>,
        to: Result<Path<'static>, ParsePathError>,
        position: Option<Position>,
    }
}

impl MoveBuilder {
    pub(crate) fn new(
        handle: StoreHandle,
        path: Result<Path<'static>, ParsePathError>,
        to: Result<Path<'static>, ParsePathError>,
    ) -> Self {
        Self {
            envelope: Envelope::new(handle),
            path,
            to,
            position: None,
        }
    }

    /// Where it goes among its new siblings.
    pub fn position(mut self, position: Position) -> Self {
        self.position = Some(position);
        self
    }

    async fn write(self) -> Result<Written, Error> {
        let Self {
            mut envelope,
            path,
            to,
            position,
        } = self;
        let path = path?;
        let to = to?;
        let edit = Edit::Move {
            path: path.clone(),
            to: to.clone(),
            position: position.clone(),
        };
        let action = match to.last() {
            Some(Step::Index(index)) if position.is_none() && to.query().is_none() => Some(
                Action::Move(to.parent().map(Path::into_owned), position_at(index)),
            ),
            _ => {
                (may_be_numbered(&path) || may_be_numbered(&to)).then(|| Action::Edit(edit.clone()))
            }
        };
        envelope.actions.extend(action.map(|action| (0, action)));
        envelope.send(vec![edit.into()], true).await
    }
}

/// Whether the path may name an item of a list that only its labels 0, 1, 2 … make one.
fn may_be_numbered(path: &Path<'_>) -> bool {
    path.query().is_none()
        && path
            .last()
            .is_some_and(|step| step.label().is_none_or(marks::is_number))
}

write_builder! {
    /// A resolver that is put on a node, or taken away.
    ResolverBuilder {
        path: Result<Path<'static>, ParsePathError>,
        resolver: Option<ResolverRef>,
        content: Option<Content>,
        attributes: Option<Attributes>,
        position: Option<Position>,
    }
}

impl ResolverBuilder {
    pub(crate) fn new(
        handle: StoreHandle,
        path: Result<Path<'static>, ParsePathError>,
        resolver: Option<ResolverRef>,
    ) -> Self {
        Self {
            envelope: Envelope::new(handle),
            path,
            resolver,
            content: None,
            attributes: None,
            position: None,
        }
    }

    /// Sets the content that the bag node stores beneath the resolver.
    pub fn content(mut self, content: impl Into<Content>) -> Self {
        self.content = Some(content.into());
        self
    }

    /// All its attributes from now on.
    pub fn attributes(mut self, attributes: Attributes) -> Self {
        self.attributes = Some(attributes);
        self
    }

    /// Where a new node goes.
    pub fn position(mut self, position: Position) -> Self {
        self.position = Some(position);
        self
    }

    async fn write(self) -> Result<Written, Error> {
        let Self {
            envelope,
            path,
            resolver,
            content,
            attributes,
            position,
        } = self;
        let edit = Edit::SetResolver {
            path: path?,
            resolver,
            content,
            attributes,
            position,
        };
        envelope.send(vec![edit.into()], true).await
    }
}

write_builder! {
    /// Any other write. A precondition holds for each of its edits.
    WriteBuilder {
        edits: Result<Vec<GuardedEdit>, Error>,
        atomic: bool,
    }
}

impl StoreHandle {
    /// The write of a plan, for a caller that has a driver of its own.
    #[doc(hidden)]
    pub fn write_planned(&self, write: PlannedWrite) -> WriteBuilder {
        let mut builder = WriteBuilder::new(self.clone(), Ok(write.edits), !write.is_batch);
        builder.envelope.extras = write.extras;
        builder
    }
}

impl WriteBuilder {
    pub(crate) fn new(
        handle: StoreHandle,
        edits: Result<Vec<GuardedEdit>, Error>,
        atomic: bool,
    ) -> Self {
        Self {
            envelope: Envelope::new(handle),
            edits,
            atomic,
        }
    }

    /// Refuses the whole write unless this bag node exists, and nothing at or below it has changed since the revision. No
    /// edit needs to touch the bag node. A write has up to [`EXTRAS_MAX`](dhlrs_wire::EXTRAS_MAX) guards.
    pub fn guard(mut self, path: impl IntoPath, revision: impl Into<RevisionFrom>) -> Self {
        let revision = revision.into();
        match path.into_path() {
            Ok(path) => self
                .envelope
                .extras
                .push(Extra::Unchanged { path, revision }),
            Err(error) => self.edits = Err(error.into()),
        }
        self
    }

    /// Writes a value of a serde type after the earlier edits; see [`StoreHandle::set_from`].
    pub fn set_from<T: Serialize + ?Sized>(mut self, path: impl IntoPath, value: &T) -> Self {
        self.edits = self.edits.and_then(|mut edits| {
            let path = path.into_path()?;
            let edit = match self.atomic {
                true => {
                    let document =
                        Document::from_type(value).map_err(|error| error.below(&path))?;
                    self.envelope
                        .actions
                        .insert(edits.len(), Action::set(document));
                    Edit::set(path, Value::Null)
                }
                false => Edit::set_from(path, value)?,
            };
            edits.push(edit.into());
            Ok(edits)
        });
        self
    }

    /// Adds an amount to a number, after the edits; see [`StoreHandle::add`]. The adds of a write count toward the limit of
    /// its guards.
    pub fn add(mut self, path: impl IntoPath, amount: impl Into<Value>) -> Self {
        let amount = amount.into();
        // The store would refuse it too, but an amount may be too large to reach the store.
        let checked = dhlrs_policy::added(None, &amount);
        let checked =
            checked.map_err(|error| Error::from(Refusal::new(RefusalKind::Invalid, error)));
        match checked.and_then(|_| Ok(path.into_path()?)) {
            Ok(path) => self.envelope.extras.push(Extra::Add { path, amount }),
            Err(error) => self.edits = Err(error),
        }
        self
    }

    /// Sends the write, and returns the number that its last add has left: an int or a decimal. A replica returns the sum
    /// of the adds that it has seen. Each call uses one of the store's idempotency keys.
    ///
    /// # Errors
    ///
    /// Those of the write; `Invalid` for a batch, and for a write without an add; `Unsupported` from a store of version 0.1.0.
    pub async fn sum(mut self) -> Result<Value, Error> {
        let edits = self.edits?;
        if !self.atomic || Extra::adds(&self.envelope.extras).next().is_none() {
            let message = "only an add, or a transaction with an add, has a sum";
            return Err(Refusal::new(RefusalKind::Invalid, message).into());
        }
        // Only the answer to a write with a key has a receipt.
        let key = append::new_label().into_bytes();
        self.envelope.extras.push(Extra::Once(Once {
            key,
            request: key,
            receipt: Receipt::Sum,
        }));
        let written = self.envelope.send(edits, true).await?;
        let sum = written
            .receipt()
            .and_then(|json| dhlrs_json::amount_from_json(json).ok());
        sum.ok_or_else(|| Error::unexpected().with_unknown_outcome())
    }

    /// Sets the time to live of a bag node after the edits; see [`StoreHandle::expire`]. A batch refuses it.
    pub fn expire(self, path: impl IntoPath, ttl: impl Into<Option<Duration>>) -> Self {
        self.with_ttl(path, ttl.into().map(|ttl| Ttl::new(ttl, false)))
    }

    #[doc(hidden)]
    pub fn with_ttl(mut self, path: impl IntoPath, ttl: Option<Ttl>) -> Self {
        match path.into_path() {
            Ok(path) => self.envelope.extras.push(Extra::Expire { path, ttl }),
            Err(error) => self.edits = Err(error.into()),
        }
        self
    }

    /// Like [`SetBuilder::confirm`], for each edit that sets a value or attributes.
    pub fn confirm(mut self) -> Self {
        self.envelope.extras.push(Extra::Confirm);
        self
    }

    /// Lets the store apply the write once for this key. A store of a release refuses the write as `Unsupported`.
    #[doc(hidden)]
    pub fn once(mut self, once: Option<Once>) -> Self {
        self.envelope.extras.extend(once.map(Extra::Once));
        self
    }

    /// Has the first edit planned as this action.
    pub(crate) fn planned(mut self, action: Action) -> Self {
        self.envelope.actions.insert(0, action);
        self
    }

    /// Has the removals planned that could turn a list into an object.
    pub(crate) fn keeping_lists(mut self) -> Self {
        for (index, guarded) in self.edits.iter().flatten().enumerate() {
            if matches!(&guarded.edit, Edit::Remove { path } if may_be_numbered(path)) {
                self.envelope.actions.insert(index, Action::Remove);
            }
        }
        self
    }

    /// The subscribers that have led to the write.
    pub(crate) fn cause(mut self, cause: Vec<SubscriberId>) -> Self {
        self.envelope.cause = cause;
        self
    }

    /// Lets a strong store refuse the write once this lead has ended. `None`: the store is not strong.
    pub(crate) fn under_lead(mut self, lead: Option<u64>) -> Self {
        self.envelope.extras.extend(lead.map(Extra::Lead));
        self
    }

    /// The life of the store that revisions in the edits count in.
    #[doc(hidden)]
    pub fn incarnation(mut self, incarnation: Option<Incarnation>) -> Self {
        self.envelope.write.incarnation = incarnation;
        self
    }

    async fn write(self) -> Result<Written, Error> {
        self.envelope.send(self.edits?, self.atomic).await
    }
}
