//! The merge policies of a replicated store, and its conflicts.

use dhlrs_bag::formats::{text_to_json, value_to_json};
use dhlrs_bag::{Attributes, Name, Value};
use dhlrs_clock::Stamp;
use dhlrs_identity::PublicKey;
use dhlrs_json::{Names, time_text};
use dhlrs_path::{ParsePathError, Path, Pattern};
use dhlrs_policy::{PolicyBindings, PolicyError, PolicyName, Sibling};
use dhlrs_reducer::ConflictKind;
use dhlrs_wire::{ReadRow, Refusal, RefusalKind, Selection, Written, views};

use crate::api::conversions::{IntoPath, IntoSelection};
use crate::api::request::{RequestOptions, request_builder};
use crate::api::store_handle::StoreHandle;
use crate::error::Error;

impl StoreHandle {
    /// Binds a merge policy to the paths that match a pattern: `last`, `max`, `min`, `first`, `all`, or one that
    /// [`StoreOptions::policy`](crate::StoreOptions::policy) has added. The binding is replicated, and counts for later
    /// writes. No value changes.
    ///
    /// A store that is not replicated refuses it as `Unsupported`.
    pub fn set_policy(&self, pattern: impl IntoSelection, name: &str) -> SetPolicyBuilder {
        let name = name.parse::<PolicyName>().map_err(invalid);
        self.bind_policy(pattern, name.map(|name| name.as_str().into()))
    }

    /// Removes the binding of exactly this pattern. A missing one is no error.
    pub fn remove_policy(&self, pattern: impl IntoSelection) -> SetPolicyBuilder {
        self.bind_policy(pattern, Ok(Value::Null))
    }

    /// The bindings of policies. Of several that match a path, the first one counts.
    pub fn policies(&self) -> PoliciesBuilder {
        PoliciesBuilder {
            options: RequestOptions::of(self),
        }
    }

    /// The conflicts at and below a path of a replicated store, in document order: concurrent values, hidden values, and
    /// labels that two children claim. A missing bag node is refused as `Missing`. Costs O(bag nodes there).
    pub fn conflicts(&self, path: impl IntoPath) -> ConflictsBuilder {
        ConflictsBuilder {
            options: RequestOptions::of(self),
            path: path.into_path(),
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
    /// The paths.
    pub pattern: Pattern,
    /// The policy.
    pub name: PolicyName,
    /// Whether the process that was asked has the function. If not, it shows concurrent values as a conflict.
    pub is_known: bool,
}

/// One conflict of a bag node.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct FoundConflict {
    /// The bag node.
    pub path: Path<'static>,
    /// The attribute that has the values. `None`: they are those of the bag node itself.
    pub attribute: Option<Name>,
    /// The kind.
    pub kind: ConflictKind,
    /// The values, the oldest first. For a label, these are the claims of this child and of the one that keeps it.
    pub values: Vec<Sibling>,
}

request_builder! {
    /// A change of the binding of a policy.
    SetPolicyBuilder { binding: Result<(Name, Value), Error> } -> Written
}

impl SetPolicyBuilder {
    async fn ask(self) -> Result<Written, Error> {
        let (attributes, options) = (Attributes::from_iter([self.binding?]), self.options);
        // Any store would take the attribute. Only one that follows it has this tree.
        options
            .view(views::POLICIES, Path::ROOT, Attributes::new())
            .await?;
        let write = options.handle.set_attributes(Path::ROOT, attributes);
        write.timeout(options.timeout).await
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
                pattern: text(row, views::PATH)?.parse().ok()?,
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
    async fn ask(self) -> Result<Vec<FoundConflict>, Error> {
        let rows = self
            .options
            .view(views::CONFLICTS, self.path?, Attributes::new())
            .await?;
        let of_one = |a: &ReadRow, b: &ReadRow| {
            let names = [views::PATH, views::KIND, views::ATTRIBUTE];
            names.iter().all(|name| text(a, name) == text(b, name))
        };
        let conflicts = rows.chunk_by(of_one).map(|rows| {
            let first = rows.first()?;
            Some(FoundConflict {
                path: text(first, views::PATH)?.parse().ok()?,
                attribute: text(first, views::ATTRIBUTE)
                    .map(Name::new)
                    .transpose()
                    .ok()?,
                kind: ConflictKind::named(text(first, views::KIND)?)?,
                values: rows.iter().map(sibling).collect::<Option<_>>()?,
            })
        });
        conflicts
            .collect::<Option<_>>()
            .ok_or_else(Error::unexpected)
    }
}

fn sibling(row: &ReadRow) -> Option<Sibling> {
    let stamp = row.attributes.get(views::STAMP)?.as_int()?;
    let author = row.attributes.get(views::AUTHOR)?.as_bytes()?;
    Some(Sibling::new(
        row.value.clone()?,
        Stamp::from_bits(stamp.cast_unsigned()),
        PublicKey::from_bytes(author.try_into().ok()?),
    ))
}

fn text<'a>(row: &'a ReadRow, attribute: &str) -> Option<&'a str> {
    row.attributes.get(attribute)?.as_text()
}

impl FoundConflict {
    /// One conflict as a JSON object. `attr` and `node` are null where there is none, or the name is not known.
    #[must_use]
    #[doc(hidden)]
    pub fn to_json(&self, names: &Names) -> String {
        let or_null = |text: Option<&str>| text.map_or_else(|| "null".to_owned(), text_to_json);
        let values = self.values.iter().map(|sibling| {
            format!(
                r#"{{"value":{},"stamp":"{}","time":"{}","author":"{}","node":{}}}"#,
                value_to_json(&sibling.value),
                sibling.stamp,
                time_text(sibling.stamp.wall_ms()),
                sibling.author,
                or_null(names.of(&sibling.author).map(|name| name.as_str())),
            )
        });
        format!(
            r#"{{"path":{},"attr":{},"kind":"{}","values":[{}]}}"#,
            text_to_json(self.path.as_str()),
            or_null(self.attribute.as_ref().map(|name| name.as_str())),
            self.kind.name(),
            values.collect::<Vec<_>>().join(","),
        )
    }
}
