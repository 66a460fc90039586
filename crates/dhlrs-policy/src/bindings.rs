//! Bindings of policies to paths. They are attributes of a store's root.

use std::cmp::Reverse;

use dhlrs_bag::{Attributes, Name};
use dhlrs_path::{NAME_BYTES_MAX, Path, Pattern, PatternStep};

use crate::{PolicyError, PolicyErrorKind, PolicyName};

const PREFIX: &str = "merge:";

/// The maximum size in bytes of a pattern that a policy is bound to.
pub const BOUND_PATTERN_BYTES_MAX: usize = NAME_BYTES_MAX - PREFIX.len();

/// The policies of the paths of one store.
#[derive(Clone, Debug, Default)]
pub struct PolicyBindings {
    // Invariant: sorted by precedence.
    bindings: Vec<(Pattern, PolicyName)>,
}

impl PolicyBindings {
    /// Reads the attributes `merge:PATTERN` of a tree's root node. Attributes with an invalid pattern or name are
    /// ignored.
    #[must_use]
    pub fn of_root(attributes: &Attributes) -> Self {
        let bindings = attributes.iter().filter_map(|(name, value)| {
            let pattern = Pattern::parse(name.as_str().strip_prefix(PREFIX)?).ok()?;
            let policy = value.as_text()?.parse().ok()?;
            pattern.query().is_none().then_some((pattern, policy))
        });
        let mut bindings: Vec<(Pattern, PolicyName)> = bindings.collect();
        bindings.sort_by(|(a, _), (b, _)| precedence(a).cmp(&precedence(b)));
        Self { bindings }
    }

    /// Returns the name of the root attribute that binds a policy to this pattern.
    ///
    /// # Errors
    ///
    /// [`BadPattern`](PolicyErrorKind::BadPattern) if the pattern selects attributes or the root, or is too long.
    pub fn attribute(pattern: &Pattern) -> Result<Name, PolicyError> {
        let refuse = |message| PolicyError::new(PolicyErrorKind::BadPattern, message);
        if pattern.query().is_some() {
            return Err(refuse(format!(
                "{pattern} selects attributes, which always follow the policy `last`"
            )));
        }
        match pattern.as_str().len() {
            0 => Err(refuse(
                "the root has no value to merge; the pattern ** binds all paths".to_owned(),
            )),
            bytes if bytes > BOUND_PATTERN_BYTES_MAX => Err(refuse(format!(
                "pattern too long for a policy: {bytes} bytes, limit {BOUND_PATTERN_BYTES_MAX}"
            ))),
            _ => {
                Name::new(&format!("{PREFIX}{pattern}")).map_err(|error| refuse(error.to_string()))
            }
        }
    }

    /// Whether the binding has no effect on bags that its pattern matches. A pattern that ends in `**` does affect such
    /// bags, because it also matches the values inside them.
    #[doc(hidden)]
    #[must_use]
    pub fn passes_over_bags(pattern: &Pattern, policy: &PolicyName) -> bool {
        policy.as_str() != "last" && pattern.steps().last() != Some(PatternStep::AnyDepth)
    }

    /// Whether there is no binding.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.bindings.is_empty()
    }

    /// Returns the bindings in order of precedence. If several match a path, the first applies.
    pub fn iter(&self) -> impl Iterator<Item = &(Pattern, PolicyName)> {
        self.bindings.iter()
    }

    /// Returns the policy for a path that consists of labels. `None` means the policy `last`, which needs no shares.
    #[must_use]
    pub fn policy_at(&self, path: &Path<'_>) -> Option<&PolicyName> {
        let (_, policy) = self.iter().find(|(own, _)| own.matches_path(path))?;
        (policy.as_str() != "last").then_some(policy)
    }
}

/// Patterns with more labels come first. Ties are broken by the order of their text.
fn precedence(pattern: &Pattern) -> (Reverse<usize>, &str) {
    let is_label =
        |step: &PatternStep<'_>| !matches!(step, PatternStep::Any | PatternStep::AnyDepth);
    let labels = pattern.steps().filter(is_label).count();
    (Reverse(labels), pattern.as_str())
}
