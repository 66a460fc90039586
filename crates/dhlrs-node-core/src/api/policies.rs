//! The merge policies of a replicated store.

use dhlrs_bag::{Attributes, Name, Value};
use dhlrs_path::{Path, Pattern};
use dhlrs_policy::{PolicyBindings, PolicyError, PolicyName};
use dhlrs_wire::{Refusal, RefusalKind, Selection, WriteOutcome, views};

use crate::api::conversions::IntoSelection;
use crate::api::request::{RequestOptions, request_builder};
use crate::api::store_handle::StoreHandle;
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
