//! The input of a step: facts that were added, changed or removed, in order.

use dhlrs_bag::{Text, Value};

/// The fact changes of one revision, or of several revisions that are evaluated together.
///
/// ```
/// use dhlrs_rules::Changes;
///
/// let changes = Changes::of("field", 12)
///     .put("Well", "wells.w7", [1.4.into(), "upper valley".into(), "w7".into()])
///     .remove("Well", "wells.w8");
/// assert_eq!(changes.len(), 2);
/// ```
#[derive(Clone, Debug, Default)]
pub struct Changes {
    pub(crate) revisions: Vec<(Text, u64)>,
    pub(crate) causes: Vec<Text>,
    pub(crate) list: Vec<Change>,
    pub(crate) is_history: bool,
    pub(crate) is_restore: bool,
}

#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Change {
    pub(crate) fact: Text,
    pub(crate) id: Text,
    pub(crate) values: Option<Vec<Value>>,
}

impl Changes {
    /// Creates an empty set of changes. A step without changes only advances the time.
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates an empty set of changes for a revision of a store.
    pub fn of(store: &str, revision: u64) -> Self {
        Self::new().and(store, revision)
    }

    /// Declares that the changes also bring another store to the given revision.
    #[must_use]
    pub fn and(mut self, store: &str, revision: u64) -> Self {
        self.revisions.push((Text::new(store), revision));
        self
    }

    /// Declares which rules of this reasoner caused the revision, so that those rules do not react to their own writes.
    #[must_use]
    pub fn caused_by<'a>(mut self, rules: impl IntoIterator<Item = &'a str>) -> Self {
        self.causes.extend(rules.into_iter().map(Text::new));
        self
    }

    /// Marks the changes as old history, which a replica receives while it catches up. If these changes create a match,
    /// its function call is deferred. The call is made only if the match still holds at
    /// [`Reasoner::caught_up`](crate::Reasoner::caught_up), or after [`CATCH_UP_MS_MAX`](crate::CATCH_UP_MS_MAX).
    #[must_use]
    pub const fn catching_up(mut self) -> Self {
        self.is_history = true;
        self
    }

    /// Marks the changes as a restore of an earlier state. Matches created by these changes are treated as having
    /// already reacted.
    #[must_use]
    pub const fn restoring(mut self) -> Self {
        self.is_restore = true;
        self
    }

    /// Adds or updates a fact, given its type, its id, and its values in the order of
    /// [`FactType::fields`](crate::FactType::fields). Missing values are Null.
    ///
    /// The id distinguishes the fact from others of its type. The id is the path of the fact's bag node in its store,
    /// so that the caller can execute writes to that node.
    #[must_use]
    pub fn put(mut self, fact: &str, id: &str, values: impl IntoIterator<Item = Value>) -> Self {
        self.push(fact, id, Some(values.into_iter().collect()));
        self
    }

    /// Removes a fact.
    #[must_use]
    pub fn remove(mut self, fact: &str, id: &str) -> Self {
        self.push(fact, id, None);
        self
    }

    /// Appends a change without consuming `self`. If `values` is `None`, the fact is removed.
    pub fn push(&mut self, fact: &str, id: &str, values: Option<Vec<Value>>) {
        self.list.push(Change {
            fact: Text::new(fact),
            id: Text::new(id),
            values,
        });
    }

    /// Appends the changes of other stores, to be evaluated in the same step.
    pub fn extend(&mut self, others: Self) {
        self.revisions.extend(others.revisions);
        self.causes.extend(others.causes);
        self.list.extend(others.list);
        self.is_history |= others.is_history;
        self.is_restore |= others.is_restore;
    }

    /// Returns the number of changes.
    pub fn len(&self) -> usize {
        self.list.len()
    }

    /// Whether no fact changes.
    pub fn is_empty(&self) -> bool {
        self.list.is_empty()
    }
}
