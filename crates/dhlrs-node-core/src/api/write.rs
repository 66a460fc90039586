//! Builders for writes.

pub(crate) mod append;
mod envelope;
pub(crate) mod rewrite;
pub(crate) mod stamp;

use std::time::Duration;

use dhlrs_bag::document::Action;
use dhlrs_bag::{
    Attributes, Content, Edit, GuardedEdit, Position, Precondition, ResolverRef, SubscriberId,
    Value,
};
use dhlrs_json::document::Steps;
use dhlrs_path::{Dotted, ParsePathError, Path};
use dhlrs_wire::{
    Extra, Incarnation, KeySeries, Once, Receipt, Refusal, RefusalKind, RevisionFrom, Ttl,
    WriteOutcome,
};
use futures_util::future::BoxFuture;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::api::conversions::IntoPath;
use crate::api::store_handle::StoreHandle;
use crate::api::typed::update::TypedBase;
use crate::error::Error;
pub(crate) use envelope::Envelope;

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
            /// Writes only if the bag node is missing.
            pub fn if_missing(mut self) -> Self {
                self.envelope.precondition = Some(Precondition::Missing);
                self
            }

            /// Writes only if the bag node exists.
            pub fn if_present(mut self) -> Self {
                self.envelope.precondition = Some(Precondition::Present);
                self
            }

            /// Compare-and-swap, like [`if_unchanged_since`](Self::if_unchanged_since). A batch checks each edit by itself,
            /// and skips those that fail.
            pub fn if_revision(mut self, revision: impl Into<RevisionFrom>) -> Self {
                let RevisionFrom { incarnation, number } = revision.into();
                self.envelope.precondition = Some(Precondition::Revision(number));
                self.envelope.write.incarnation = incarnation;
                self
            }

            /// Compare-and-swap on a branch: writes only if the bag node exists, and nothing at or below it has changed since
            /// this revision, typically from an earlier read.
            pub fn if_unchanged_since(mut self, revision: impl Into<RevisionFrom>) -> Self {
                self.envelope.unchanged_since = Some(revision.into());
                self
            }

            /// Writes only while a lock of this store is held. `holder` is its [`StoreLock::holder`](crate::StoreLock::holder).
            pub fn if_locked(mut self, holder: &Path<'static>) -> Self {
                self.envelope.write.extras.push(Extra::Locked(holder.clone()));
                self
            }

            /// Attaches a note of at most 256 bytes to the change. People can read the note, and filters can match it.
            pub fn reason(mut self, reason: impl Into<String>) -> Self {
                self.envelope.write.reason = Some(reason.into());
                self
            }

            /// Marks the values of the write as having no stated types; see `Extra::Untyped`.
            #[doc(hidden)]
            pub fn untyped(mut self, is_untyped: bool) -> Self {
                self.envelope.write.extras.extend(is_untyped.then_some(Extra::Untyped));
                self
            }

            /// How long to wait for the answer. The write itself may still be applied later.
            pub fn timeout(mut self, timeout: Duration) -> Self {
                self.envelope.timeout = timeout;
                self
            }

            /// Sends the write like a plain `await`, but leaves its outcome to the caller: it logs no notes, and a batch
            /// does not fail for the edits that it has skipped.
            ///
            /// # Errors
            ///
            /// The errors of the write.
            pub fn outcome(self) -> BoxFuture<'static, Result<WriteOutcome, Error>> {
                Box::pin(self.write())
            }
        }

        impl IntoFuture for $name {
            type Output = Result<WriteOutcome, Error>;
            type IntoFuture = BoxFuture<'static, Self::Output>;

            fn into_future(self) -> Self::IntoFuture {
                let shared = self.envelope.handle.shared.clone();
                Box::pin(async move {
                    let outcome = self.write().await?;
                    shared.notes.log(&outcome.notes);
                    if outcome.skipped > 0 {
                        return Err(Error::skipped(outcome.skipped, outcome.refusals.first()));
                    }
                    Ok(outcome)
                })
            }
        }
    };
}

write_builder! {
    /// A write of one bag node.
    SetBuilder {
        path: Result<Path<'static>, Error>,
        content: Option<Content>,
        attributes: Option<Attributes>,
        position: Option<Position>,
        overwrite: bool,
        keep_branch: bool,
        action: Option<Action>,
        base: Option<TypedBase>,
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
            base: None,
        }
    }

    /// Replaces all attributes of the bag node.
    pub fn attributes(mut self, attributes: Attributes) -> Self {
        self.attributes = Some(attributes);
        self
    }

    /// Sets the position of the bag node among its siblings. An existing bag node moves there.
    pub fn position(mut self, position: Position) -> Self {
        self.position = Some(position);
        self
    }

    /// Replaces scalar values along the path with bags.
    pub fn overwrite(mut self) -> Self {
        self.overwrite = true;
        self
    }

    /// Also writes the current time to the attribute `at`, so that an equal reading is a change for rules, forwards and topics.
    /// The stamps of one process increase, unless its clock is set back.
    pub fn stamp(mut self) -> Self {
        self.envelope
            .stamps
            .extend(self.path.as_ref().map(stamp::stamp));
        self
    }

    /// Lets the bag node expire after this time; see [`StoreHandle::expire`].
    pub fn ttl(self, ttl: Duration) -> Self {
        self.with_ttl(Ttl::new(ttl, false))
    }

    /// Like [`ttl`](Self::ttl), for an entry that this process keeps renewing; see [`StoreHandle::hold`].
    pub fn hold(self, ttl: Duration) -> Self {
        self.with_ttl(Ttl::new(ttl, true))
    }

    #[doc(hidden)]
    pub fn with_ttl(mut self, ttl: Ttl) -> Self {
        self.envelope
            .write
            .extras
            .extend(self.path.clone().map(|path| Extra::Expire {
                path,
                ttl: Some(ttl),
            }));
        self
    }

    /// In a replicated store, makes this write a decision: it closes the conflict of a text, and it writes the unchanged
    /// fields of a record too, so that they win over earlier concurrent writes.
    pub fn confirm(mut self) -> Self {
        self.envelope.write.extras.push(Extra::Confirm);
        self
    }

    /// Makes [`set_from`](StoreHandle::set_from) write only the difference from `base`, the value that the caller has read.
    /// Other changes since then stay. The write is refused as `PreconditionFailed` if the bag node is gone, or if a changed
    /// field has got a third value. The items of a list are matched by their `id`; any other list counts as one field.
    /// Under the merge policy `text`, the edits of a string are placed in the stored one.
    pub fn base<T: Serialize + DeserializeOwned>(mut self, base: &T) -> Self {
        match TypedBase::new(base) {
            Ok(base) => self.base = Some(base),
            Err(error) => self.path = Err(error),
        }
        self
    }

    /// Has no effect: two replicas that each write a first list always keep their different records apart.
    pub fn unique_labels(self) -> Self {
        self
    }

    /// Lets a document that is too large for one transaction be written in several.
    #[doc(hidden)]
    pub fn parts(mut self, may_split: bool) -> Self {
        self.envelope.may_split = may_split;
        self
    }

    /// Makes this a step of a document write. The builder's options are applied to the action.
    pub(crate) fn with_action(mut self, action: Action) -> Self {
        self.action = Some(action);
        self
    }

    /// Makes the write fail with a precondition error if it would overwrite a non-empty bag.
    pub fn keep_branch(mut self) -> Self {
        self.keep_branch = true;
        self
    }

    async fn write(self) -> Result<WriteOutcome, Error> {
        let Self {
            mut envelope,
            path,
            content,
            attributes,
            position,
            overwrite,
            keep_branch,
            action,
            base,
        } = self;
        let path = path?;
        if let Some(base) = base {
            return match action {
                Some(Action::Set(value, _)) if attributes.is_none() => {
                    Box::pin(base.save(envelope, &path, &value)).await
                }
                _ => Err(Refusal::new(
                    RefusalKind::Invalid,
                    "`base` requires `set_from`, and cannot replace attributes",
                )
                .into()),
            };
        }
        let guard = keep_branch.then(|| Edit::document(path.clone(), Action::RequireNoChildren));
        let edit = match action {
            None => Edit::Set {
                path,
                content,
                attributes,
                position,
                overwrite,
            },
            Some(mut action) => {
                if let Action::Set(_, placement) | Action::Insert { placement, .. } = &mut action {
                    placement.attributes = attributes;
                    placement.position = position;
                    placement.overwrite = overwrite;
                }
                match action {
                    // The builder has the path of the new child.
                    Action::Insert { .. } => {
                        let bag = path.parent().unwrap_or_default().into_owned();
                        Edit::document(bag.dotted(path.is_dotted()), action)
                    }
                    _ => Edit::document(path, action),
                }
            }
        };
        let mut edits = vec![GuardedEdit::from(edit)];
        envelope.condition(&mut edits);
        edits.splice(..0, guard.map(GuardedEdit::from));
        envelope
            .send(edits, true)
            .await
            .map_err(Error::without_edit)
    }
}

write_builder! {
    /// A move of one bag node.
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

    /// Sets the position of the bag node among its new siblings.
    pub fn position(mut self, position: Position) -> Self {
        self.position = Some(position);
        self
    }

    async fn write(self) -> Result<WriteOutcome, Error> {
        let Self {
            envelope,
            path,
            to,
            position,
        } = self;
        let edit = Edit::Move {
            path: path?,
            to: to?,
            position,
        };
        envelope.send(vec![edit.into()], true).await
    }
}

write_builder! {
    /// A write that sets or removes the resolver of a bag node.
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

    /// Replaces all attributes of the bag node.
    pub fn attributes(mut self, attributes: Attributes) -> Self {
        self.attributes = Some(attributes);
        self
    }

    /// Sets the position of a new bag node.
    pub fn position(mut self, position: Position) -> Self {
        self.position = Some(position);
        self
    }

    async fn write(self) -> Result<WriteOutcome, Error> {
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
    /// A write that has no specialised builder. A precondition applies to each of its edits.
    WriteBuilder {
        edits: Result<Vec<GuardedEdit>, Error>,
        atomic: bool,
        settlement: Option<(Path<'static>, bool)>,
    }
}

impl StoreHandle {
    /// Writes the steps as one transaction. With `may_split`, a single large `set` may take several.
    #[doc(hidden)]
    pub fn write_steps(&self, steps: Steps, may_split: bool) -> WriteBuilder {
        let mut builder = WriteBuilder::new(self.clone(), Ok(steps.edits), true);
        builder.envelope.write.extras = steps.guards;
        builder.envelope.may_split = may_split;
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
            settlement: None,
        }
    }

    /// Refuses the whole write unless this bag node exists, and nothing at or below it has changed since the revision.
    /// No edit needs to touch the bag node. A write can have up to [`EXTRAS_MAX`](dhlrs_wire::EXTRAS_MAX) guards.
    pub fn guard(mut self, path: impl IntoPath, revision: impl Into<RevisionFrom>) -> Self {
        let revision = revision.into();
        match path.into_path() {
            Ok(path) => self
                .envelope
                .write
                .extras
                .push(Extra::Unchanged { path, revision }),
            Err(error) => self.edits = Err(error.into()),
        }
        self
    }

    /// Writes a value of a serde type after the earlier edits; see [`StoreHandle::set_from`].
    pub fn set_from<T: Serialize + ?Sized>(mut self, path: impl IntoPath, value: &T) -> Self {
        self.edits = self.edits.and_then(|mut edits| {
            edits.push(Edit::set_from(path.into_path()?, value)?.into());
            Ok(edits)
        });
        self
    }

    /// Adds an amount to a number, after the edits; see [`StoreHandle::add`]. The adds of a write count toward the same
    /// limit as its guards.
    pub fn add(mut self, path: impl IntoPath, amount: impl Into<Value>) -> Self {
        let amount = match amount.into() {
            // As in JSON, the amount 0.1 is exact.
            Value::Float(float) => {
                dhlrs_json::amount_of_float(float).unwrap_or(Value::Float(float))
            }
            amount => amount,
        };
        // The store would also refuse an invalid amount, but an amount may be too large to reach the store.
        let checked = dhlrs_policy::added(None, &amount);
        let checked =
            checked.map_err(|error| Error::from(Refusal::new(RefusalKind::Invalid, error)));
        match checked.and_then(|_| Ok(path.into_path()?)) {
            Ok(path) => self.envelope.write.extras.push(Extra::Add { path, amount }),
            Err(error) => self.edits = Err(error),
        }
        self
    }

    /// Sends the write, and returns the result of its last add, which is a number. A replica returns the sum of the adds
    /// that it has seen. Each call uses one of the store's idempotency keys.
    ///
    /// # Errors
    ///
    /// The errors of the write; `Invalid` for a batch, and for a write without an add.
    pub async fn sum(self) -> Result<Value, Error> {
        let shared = self.envelope.handle.shared.clone();
        let (sum, outcome) = self.sum_and_outcome().await?;
        shared.notes.log(&outcome.notes);
        sum.ok_or_else(|| Error::unexpected().with_unknown_outcome())
    }

    /// A replica that has saved the write as a draft returns no sum.
    #[doc(hidden)]
    pub async fn sum_and_outcome(mut self) -> Result<(Option<Value>, WriteOutcome), Error> {
        let edits = self.edits?;
        if !self.atomic || Extra::adds(&self.envelope.write.extras).next().is_none() {
            let message =
                "this write returns no sum: only an add, or a transaction with an add, has a sum";
            return Err(Refusal::new(RefusalKind::Invalid, message).into());
        }
        // Only the answer to a write with an idempotency key contains a receipt.
        let key = append::new_label().into_bytes();
        self.envelope.write.extras.push(Extra::Once(Once {
            key,
            request: key,
            receipt: Receipt::Sum,
        }));
        let written = self.envelope.send(edits, true).await?;
        let sum = written
            .receipt
            .as_deref()
            .and_then(dhlrs_json::sum_from_json);
        Ok((sum, written))
    }

    /// Sets the TTL of a bag node after the edits; see [`StoreHandle::expire`]. A batch refuses it.
    pub fn expire(self, path: impl IntoPath, ttl: impl Into<Option<Duration>>) -> Self {
        self.with_ttl(path, ttl.into().map(|ttl| Ttl::new(ttl, false)))
    }

    #[doc(hidden)]
    pub fn with_ttl(mut self, path: impl IntoPath, ttl: Option<Ttl>) -> Self {
        match path.into_path() {
            Ok(path) => self.envelope.write.extras.push(Extra::Expire { path, ttl }),
            Err(error) => self.edits = Err(error.into()),
        }
        self
    }

    /// Like [`SetBuilder::stamp`], after the edits.
    pub fn stamp(mut self, path: impl IntoPath) -> Self {
        match path.into_path() {
            Ok(path) => self.envelope.stamps.push(stamp::stamp(&path)),
            Err(error) => self.edits = Err(error.into()),
        }
        self
    }

    /// Has no effect; see [`SetBuilder::unique_labels`].
    pub fn unique_labels(self) -> Self {
        self
    }

    /// Makes the store apply the plain edits as they are: a number is a label, and the rules for lists do not apply. For
    /// edits that were computed from a tree.
    #[doc(hidden)]
    pub fn literal(self) -> Self {
        self.with_extra(Some(Extra::Literal))
    }

    /// Like [`SetBuilder::confirm`], for each edit that sets a value or attributes.
    pub fn confirm(mut self) -> Self {
        self.envelope.write.extras.push(Extra::Confirm);
        self
    }

    /// Sets an idempotency key, so that the store applies the write at most once.
    #[doc(hidden)]
    pub fn once(mut self, once: Option<Once>) -> Self {
        self.envelope.write.extras.extend(once.map(Extra::Once));
        self
    }

    /// Sets the series of the key that [`once`](Self::once) sets next.
    #[doc(hidden)]
    pub fn series(mut self, series: Option<KeySeries>) -> Self {
        self.envelope.write.extras.extend(series.map(Extra::Series));
        self
    }

    /// Makes the write restore the removed record at `path`, or dismiss those at and below it.
    pub(crate) fn settling(mut self, path: Path<'static>, restores: bool) -> Self {
        self.settlement = Some((path, restores));
        self
    }

    /// Sets the subscribers that caused the write.
    #[doc(hidden)]
    pub fn cause(mut self, cause: Vec<SubscriberId>) -> Self {
        self.envelope.cause = cause;
        self
    }

    #[doc(hidden)]
    pub fn with_extra(mut self, extra: Option<Extra>) -> Self {
        self.envelope.write.extras.extend(extra);
        self
    }

    /// Sets the incarnation of the store that the revisions in the edits refer to.
    #[doc(hidden)]
    pub fn incarnation(mut self, incarnation: Option<Incarnation>) -> Self {
        self.envelope.write.incarnation = incarnation;
        self
    }

    async fn write(self) -> Result<WriteOutcome, Error> {
        let edits = self.edits?;
        match self.settlement {
            None => self.envelope.send(edits, self.atomic).await,
            #[cfg(feature = "replicated")]
            Some((path, restores)) if edits.is_empty() => {
                Box::pin(rewrite::settle(self.envelope, &path, restores)).await
            }
            Some(_) => Err(Refusal::new(
                RefusalKind::Invalid,
                "a restore or a dismissal takes no other edits",
            )
            .into()),
        }
    }
}
