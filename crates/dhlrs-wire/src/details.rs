//! Details: the outcome of a write, and typed notes.
//!
//! Within a process, replies always have them. A neighbour gets them only if its request asks for them, and otherwise gets
//! the released form of the reply.

use dhlrs_path::Path;

use crate::any::{AnyReply, AnyRequest};
use crate::note::{Note, NoteKind};
use crate::read::ReadTree;
use crate::refusal::Refusal;

impl AnyRequest {
    /// Whether the reply can have details.
    #[must_use]
    pub fn has_details(&self) -> bool {
        match self {
            Self::Write { .. } | Self::Writes(_) | Self::Search(_) | Self::SearchAgain(_) => true,
            Self::Read(read) => read.tree == ReadTree::Present && read.has_several_rows(),
            _ => false,
        }
    }
}

impl AnyReply {
    pub(crate) const fn has_details(&self) -> bool {
        matches!(
            self,
            Self::Written(_) | Self::Outcomes(_) | Self::Searched(_) | Self::NotedPage(..)
        )
    }

    /// Converts the replies that [`Reply`](crate::Reply) has no variant for to their released form.
    pub(crate) fn into_plain(self) -> Self {
        match self {
            Self::Outcomes(outcomes) => Self::PlainOutcomes(converted(outcomes)),
            Self::Searched(searched) => {
                Self::PlainSearched(Box::new(searched.map_notes(|note| note.message)))
            }
            other => other,
        }
    }

    /// The inverse of [`into_plain`](Self::into_plain).
    pub(crate) fn into_detailed(self) -> Self {
        let typed = |message| Note::new(NoteKind::Other, &Path::ROOT, message);
        match self {
            Self::PlainOutcomes(outcomes) => Self::Outcomes(converted(outcomes)),
            Self::PlainSearched(searched) => Self::Searched(Box::new(searched.map_notes(typed))),
            other => other,
        }
    }
}

pub(crate) fn converted<A, B: From<A>>(
    results: Vec<Result<A, Refusal>>,
) -> Vec<Result<B, Refusal>> {
    results
        .into_iter()
        .map(|result| result.map(B::from))
        .collect()
}
