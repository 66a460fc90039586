//! The merge policies of a replicated store, and its conflicts.

use std::time::Duration;

use dhlrs_bag::{Attributes, Name, Value};
pub use dhlrs_json::{FoundConflict, Listing};
use dhlrs_path::{ParsePathError, Path, Pattern};
use dhlrs_policy::{PolicyBindings, PolicyError, PolicyName};
use dhlrs_wire::{Refusal, RefusalKind, Selection, WriteOutcome, views};

use crate::api::conversions::{IntoPath, IntoSelection};
use crate::api::replica::with_cut;
use crate::api::request::{RequestOptions, request_builder};
use crate::api::store_handle::StoreHandle;
use crate::api::write::WriteBuilder;
use crate::error::Error;

impl StoreHandle {
    /// Binds a merge policy to the paths that match a pattern: `last`, `max`, `min`, `first`, `all`, `text`, or one that
    /// [`StoreOptions::policy`](crate::StoreOptions::policy) has added. The binding is replicated, and applies to later
    /// writes. Existing values do not change.
    ///
    /// A store that is not replicated refuses the request as `Unsupported`.
    pub fn set_policy(&self, pattern: impl IntoSelection, name: &str) -> SetPolicyBuilder {
        let name = name.parse::<PolicyName>().map_err(invalid);
        self.bind_policy(pattern, name.map(|name| name.as_str().into()))
    }

    /// Removes the binding of exactly this pattern. A missing binding is not an error.
    pub fn remove_policy(&self, pattern: impl IntoSelection) -> SetPolicyBuilder {
        self.bind_policy(pattern, Ok(Value::Null))
    }

    /// Lists the policy bindings. If several match a path, the first one applies.
    pub fn policies(&self) -> PoliciesBuilder {
        PoliciesBuilder {
            options: RequestOptions::of(self),
        }
    }

    /// Lists the conflicts at and below a path of a replicated store, in document order: concurrent values, hidden
    /// values, labels that two children claim, equal ids in a list, and then records that were removed during an edit. A
    /// missing bag node without conflicts is refused as `Missing`. Costs O(bag nodes below the path).
    pub fn conflicts(&self, path: impl IntoPath) -> ConflictsBuilder {
        ConflictsBuilder {
            options: RequestOptions::of(self),
            path: path.into_path(),
        }
    }

    /// Returns the number of open conflicts.
    #[doc(hidden)]
    pub async fn conflict_count(&self, timeout: Duration) -> Result<u64, Error> {
        let mut options = RequestOptions::of(self);
        options.named_timeout = Some(timeout);
        let rows = options
            .view(views::CONFLICT_COUNT, Path::ROOT, Attributes::new())
            .await?;
        let count = rows
            .first()
            .and_then(|row| row.value.as_ref()?.as_int()?.try_into().ok());
        count.ok_or_else(Error::unexpected)
    }

    /// Writes back the [`record`](FoundConflict::record) of a conflict with its attributes and files, and closes the
    /// conflict on all replicas. It is refused as `Exists` if the path is in use again, and as `Missing` if there is no such
    /// conflict, or if the list or record around the path is gone.
    pub fn restore_record(&self, path: impl IntoPath) -> WriteBuilder {
        self.settle(path, true)
    }

    /// Closes the conflicts of the removed records at and below a path on all replicas. The records stay removed.
    pub fn dismiss_records(&self, path: impl IntoPath) -> WriteBuilder {
        self.settle(path, false)
    }

    fn settle(&self, path: impl IntoPath, restores: bool) -> WriteBuilder {
        match path.into_path() {
            Ok(path) => self.transaction(Vec::new()).settling(path, restores),
            Err(error) => WriteBuilder::new(self.clone(), Err(error.into()), true),
        }
    }

    fn bind_policy(
        &self,
        pattern: impl IntoSelection,
        name: Result<Value, Error>,
    ) -> SetPolicyBuilder {
        let binding = || {
            let pattern = match pattern.into_selection()? {
                Selection::Path(path) => path.as_str().parse()?,
                Selection::Pattern(pattern) => pattern,
            };
            Ok((PolicyBindings::attribute(&pattern).map_err(invalid)?, name?))
        };
        SetPolicyBuilder {
            options: RequestOptions::of(self),
            binding: binding(),
        }
    }
}

fn invalid(error: PolicyError) -> Error {
    Refusal::new(RefusalKind::Invalid, error).into()
}

/// The binding of a merge policy.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct BoundPolicy {
    /// The paths to which the policy applies.
    pub pattern: Pattern,
    /// The policy.
    pub name: PolicyName,
    /// Whether the queried process has registered the policy's function. If not, the process reports concurrent values
    /// as a conflict.
    pub is_known: bool,
}

request_builder! {
    /// A change of the binding of a policy.
    SetPolicyBuilder { binding: Result<(Name, Value), Error> } -> WriteOutcome
}

impl SetPolicyBuilder {
    async fn ask(self) -> Result<WriteOutcome, Error> {
        let (attributes, options) = (Attributes::from_iter([self.binding?]), self.options);
        // Any store would accept the attribute, but only a store that enforces policies has this
        // view.
        options
            .view(views::POLICIES, Path::ROOT, Attributes::new())
            .await?;
        let write = options.handle.set_attributes(Path::ROOT, attributes);
        write.timeout(options.timeout()).await
    }
}

request_builder! {
    /// A request for the bindings of policies.
    PoliciesBuilder {} -> Vec<BoundPolicy>
}

impl PoliciesBuilder {
    async fn ask(self) -> Result<Vec<BoundPolicy>, Error> {
        let rows = self
            .options
            .view(views::POLICIES, Path::ROOT, Attributes::new())
            .await?;
        let bound = rows.iter().map(|row| {
            Some(BoundPolicy {
                pattern: row.attributes.get(views::PATH)?.as_text()?.parse().ok()?,
                name: row.value.as_ref()?.as_text()?.parse().ok()?,
                is_known: row.attributes.get(views::KNOWN)?.as_bool()?,
            })
        });
        bound.collect::<Option<_>>().ok_or_else(Error::unexpected)
    }
}

request_builder! {
    /// A request for conflicts.
    ConflictsBuilder { path: Result<Path<'static>, ParsePathError> } -> Vec<FoundConflict>
}

impl ConflictsBuilder {
    /// Reads the conflicts, and reports whether earlier conflicts may be missing. They may be missing if the replica
    /// was initialised from a compaction point.
    ///
    /// # Errors
    ///
    /// The same errors as when the builder is awaited directly.
    pub async fn listing(self) -> Result<Listing<FoundConflict>, Error> {
        let rows = self.rows().await?;
        with_cut(&self.options, rows, views::CONFLICTS_CUT, Attributes::new()).await
    }

    async fn ask(self) -> Result<Vec<FoundConflict>, Error> {
        self.rows().await
    }

    async fn rows(&self) -> Result<Vec<FoundConflict>, Error> {
        let rows = self
            .options
            .view(views::CONFLICTS, self.path.clone()?, Attributes::new())
            .await?;
        FoundConflict::of_rows(&rows).ok_or_else(Error::unexpected)
    }
}
