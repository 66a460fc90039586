//! Answers that are small trees, such as a status. Lists in them are numbered from 0, so that they are lists in JSON, too.

use std::fmt::Display;

use dhlrs_bag::{Bag, Content};
use dhlrs_clock::Time;
use dhlrs_path::Path;
use dhlrs_wire::{Read, Refusal, RefusalKind, Reply, Selection, View};
use serde::Serialize;

use crate::request::Caller;
use crate::serving::reads::{Reads, Source};
use crate::state::State;

/// An answer that is being put together as a tree.
#[derive(Default)]
pub struct Shown(Bag);

impl Shown {
    /// Creates a tree from the fields of a view.
    pub fn of(view: &impl Serialize) -> Result<Self, Refusal> {
        let refusal = |error: &dyn Display| {
            Refusal::new(
                RefusalKind::TooLarge,
                format!("cannot represent the answer as a tree: {error}"),
            )
        };
        let content = Content::from_type(view).map_err(|error| refusal(&error))?;
        let mut bag = Bag::default();
        bag.set("", content).map_err(|error| refusal(&error))?;
        Ok(Self(bag))
    }

    pub fn set<const N: usize>(&mut self, labels: [&str; N], content: impl Into<Content>) {
        if let Ok(path) = Path::from_labels(labels) {
            // Content that no tree can hold is left out.
            let _ = self.0.set(path.as_str(), content);
        }
    }

    /// Answers a read with the whole tree.
    pub fn first_page(
        self,
        (state, reads): (&State, &mut Reads),
        now: Time,
        caller: &Caller,
        read: Read,
    ) -> Reply {
        let source = Source {
            tree: self.0.snapshot(),
            revision: state.revision(),
            path: Path::ROOT,
            top: None,
            is_own: true,
        };
        let read = Read {
            selection: Selection::Path(Path::ROOT),
            view: View::Stored,
            ..read
        };
        reads.first_page(now, caller, read, source)
    }
}

pub fn number(count: u64) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}

/// Clamps a number to the integer range that a tree can store.
pub fn clamped(figure: u64) -> u64 {
    number(figure).unsigned_abs()
}
