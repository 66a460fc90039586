//! The history of a store that is not replicated: its changes, as a replay of its log yields them.

use std::fmt;
use std::str::FromStr;

use dhlrs_bag::{ChangeKind, Name, Shown};
use dhlrs_clock::Stamp;
use dhlrs_path::{NodeName, ParsePathError, Path, Pattern};
use serde::{Deserialize, Serialize};

use crate::history::HistoryFilter;
use crate::text;

/// One change of a stored value or attribute.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct LoggedChange {
    /// The revision, and the place of this change in it.
    pub position: ChangePosition,
    /// The time of the revision in ms since 1970. With a `principal`, the clock is that of the store, and otherwise that
    /// of the writer.
    pub wall_ms: u64,
    /// The process that sent the write. `None`: it is unknown.
    #[serde(with = "text::option")]
    pub origin: Option<NodeName>,
    /// The authenticated caller, as `KIND:NAME`. `None`: it is unknown, or the node itself made the write.
    pub principal: Option<String>,
    /// The reason that the writer gave. `None`: it gave none.
    pub reason: Option<String>,
    /// The kind of the change. Each changed attribute has its own entry, of the kind `Attributes`.
    pub kind: ChangeKind,
    /// The path of the bag node after the change. For a removed bag node, its former path.
    #[serde(with = "text")]
    pub path: Path<'static>,
    /// The path before a move or a rename. `None`: the path has not changed.
    #[serde(with = "text::option")]
    pub old_path: Option<Path<'static>>,
    /// The changed attribute. `None`: the change concerns the bag node's content.
    pub attribute: Option<Name>,
    /// The content before the change.
    pub old: Shown,
    /// The content after the change.
    pub new: Shown,
}

/// A position in the history of a store that is not replicated. It prints as `rREVISION.INDEX`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ChangePosition {
    /// The revision.
    pub revision: u64,
    /// The number of the revision's earlier changes that match the same pattern.
    pub index: u32,
}

/// The point before which a history is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum HistoryBound {
    /// A time, or the timestamp of an event.
    Time(Stamp),
    /// The position of a change. A replicated store has no such positions.
    Change(ChangePosition),
}

/// The newest part of a history that its node does not have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct MissingHistory {
    /// The last revision whose changes are missing.
    pub revision: u64,
    /// The time of the next revision, in ms since 1970. `None`: no later revision was read.
    pub until_ms: Option<u64>,
}

/// Asks for the newest changes before a position. An answer covers at most the log between two checkpoints.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ChangeLogRequest {
    #[serde(with = "text")]
    pub pattern: Pattern,
    /// The earliest and the latest time of a listed change, in ms since 1970.
    pub times_ms: (u64, u64),
    /// `None`: the newest change comes first.
    pub before: Option<ChangePosition>,
    /// The number of changes that the caller wants, in this and the following pages.
    pub limit: u64,
}

/// One page of changes, at most about [`PAGE_BYTES_MAX`](crate::PAGE_BYTES_MAX). A larger row gets a page of its own.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ChangeLogPage {
    /// The changes, the newest first. A page without changes may have a next one.
    pub rows: Vec<LoggedChange>,
    /// The `before` of the next page. `None`: this page is the last.
    pub next: Option<ChangePosition>,
    /// The time of the first revision that was replayed, in ms since 1970. `None`: none was replayed.
    pub begins_ms: Option<u64>,
    /// The last of the missing revisions that follow these changes. `None`: none are missing there.
    pub missing_revision: Option<u64>,
}

/// Chooses the requests for the pages of a history, and finds where the history is incomplete.
#[derive(Clone, Debug)]
pub struct ChangeLogPager {
    /// `None`: the last page has been taken.
    pub request: Option<ChangeLogRequest>,
    /// `None`: nothing is missing from the pages so far.
    pub missing: Option<MissingHistory>,
    begins_ms: Option<u64>,
}

impl ChangeLogPager {
    /// # Errors
    ///
    /// The path of the filter has a `#` step.
    pub fn new(filter: &HistoryFilter) -> Result<Self, ParsePathError> {
        let (until_ms, before) = match filter.before {
            None => (u64::MAX, None),
            Some(HistoryBound::Time(stamp)) => (stamp.wall_ms(), None),
            Some(HistoryBound::Change(position)) => (u64::MAX, Some(position)),
        };
        let request = ChangeLogRequest {
            pattern: filter.pattern()?,
            times_ms: (filter.since_ms, until_ms),
            before,
            limit: filter.limit as u64,
        };
        Ok(Self {
            request: Some(request).filter(|request| request.limit > 0),
            missing: None,
            begins_ms: None,
        })
    }

    /// Takes the answer to the present request, and returns its changes.
    pub fn take(&mut self, page: ChangeLogPage) -> Vec<LoggedChange> {
        let Some(mut request) = self.request.take() else {
            return Vec::new();
        };
        let (since_ms, _) = request.times_ms;
        if let Some(revision) = page.missing_revision
            && self.begins_ms.is_none_or(|ms| ms >= since_ms)
        {
            let until_ms = self.begins_ms;
            self.missing
                .get_or_insert(MissingHistory { revision, until_ms });
        }
        self.begins_ms = page.begins_ms.or(self.begins_ms);
        request.limit = request.limit.saturating_sub(page.rows.len() as u64);
        let advances = |next: &ChangePosition| request.before.is_none_or(|last| *next < last);
        request.before = page.next.filter(advances);
        self.request = Some(request).filter(|next| next.limit > 0 && next.before.is_some());
        page.rows
    }
}

impl LoggedChange {
    /// Creates a change without a time and a writer.
    #[doc(hidden)]
    #[must_use]
    pub const fn new(position: ChangePosition, kind: ChangeKind, path: Path<'static>) -> Self {
        Self {
            position,
            wall_ms: 0,
            origin: None,
            principal: None,
            reason: None,
            kind,
            path,
            old_path: None,
            attribute: None,
            old: Shown::Absent,
            new: Shown::Absent,
        }
    }

    /// An estimate of the change's size in memory, which is above its encoded size.
    #[doc(hidden)]
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        let texts = [
            Some(self.path.as_str()),
            self.old_path.as_ref().map(Path::as_str),
            self.origin.as_ref().map(NodeName::as_str),
            self.attribute.as_ref().map(Name::as_str),
            self.principal.as_deref(),
            self.reason.as_deref(),
        ];
        let values = [&self.old, &self.new].map(|shown| match shown {
            Shown::Scalar(value) => value.encoded_bytes(),
            Shown::Absent | Shown::Branch { .. } => 0,
        });
        let texts = texts.into_iter().flatten().map(str::len);
        size_of::<Self>() + texts.chain(values).sum::<usize>()
    }
}

impl ChangePosition {
    /// The position before all changes of a revision.
    #[must_use]
    pub const fn start_of(revision: u64) -> Self {
        Self { revision, index: 0 }
    }
}

impl fmt::Display for ChangePosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "r{}.{}", self.revision, self.index)
    }
}

impl HistoryBound {
    /// Parses `rREVISION`, `rREVISION.INDEX`, or the timestamp of an event. `None`: the text is none of these.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let Some(position) = text.strip_prefix('r') else {
            return Stamp::from_str(text).ok().map(Self::Time);
        };
        let (revision, index) = position.split_once('.').unwrap_or((position, "0"));
        Some(Self::Change(ChangePosition {
            revision: revision.parse().ok()?,
            index: index.parse().ok()?,
        }))
    }
}

impl From<Stamp> for HistoryBound {
    fn from(stamp: Stamp) -> Self {
        Self::Time(stamp)
    }
}

impl From<ChangePosition> for HistoryBound {
    fn from(position: ChangePosition) -> Self {
        Self::Change(position)
    }
}
