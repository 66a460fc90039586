//! Warns once about each kind of data that the store's forwards, mirrors and topics leave out.

use std::collections::BTreeSet;

use dhlrs_bag::{BagNode, Change, ChangeKind, Changes, Edit, Tree, marks};
use dhlrs_path::Path;
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_store_core::serving::derivations::Derivations;
use dhlrs_store_core::serving::records::{Recorded, STAMP};
use dhlrs_wire::{Answer, Intent, Reply};

use crate::forward::Forwards;

/// The number of changes of a revision that are inspected, and of bag nodes below each change.
const INSPECTED_MAX: usize = 16;

#[derive(Debug, Default)]
pub struct Omissions {
    logged: BTreeSet<Omission>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Omission {
    Derived,
    Attributes,
    EqualValue,
}

impl Omission {
    const fn text(self) -> &'static str {
        match self {
            Self::Derived => {
                "is derived, so forwards, mirrors and topics leave it out: derive it at the target too"
            }
            Self::Attributes => "has attributes, which are not published: store them as fields",
            Self::EqualValue => {
                "was set to the value that it already had, which adds no record to a `?history` topic: use --stamp to publish \
                 every reading"
            }
        }
    }
}

impl Omissions {
    pub fn warn_of_attributes(
        &mut self,
        forwards: &Forwards,
        tree: &Tree,
        changes: &Changes,
        out: &mut Outputs,
    ) {
        if forwards.publishing.is_empty() {
            return;
        }
        for change in changes.list.iter().take(INSPECTED_MAX) {
            if let Some((omission, path)) = self.omission_in(forwards, tree, change) {
                self.warn_once(omission, &path, out);
            }
        }
    }

    fn omission_in(
        &self,
        forwards: &Forwards,
        tree: &Tree,
        change: &Change,
    ) -> Option<(Omission, Path<'static>)> {
        if matches!(
            change.kind,
            ChangeKind::Value | ChangeKind::Remove | ChangeKind::Resolve
        ) {
            return None;
        }
        recorded(forwards).next()?;
        let top = tree
            .stored_node(&change.path)
            .filter(|_| !change.path.is_root())?;
        let below = top
            .stored_walk()
            .take(INSPECTED_MAX)
            .map(|visited| visited.node);
        std::iter::once(top)
            .chain(below)
            .find_map(|node| self.unpublished_part(forwards, node))
    }

    fn unpublished_part(
        &self,
        forwards: &Forwards,
        node: BagNode<'_>,
    ) -> Option<(Omission, Path<'static>)> {
        let has_attributes = node
            .attributes()
            .iter()
            .any(|(name, _)| name.as_str() != STAMP && !marks::ALL.contains(&name.as_str()));
        let is_new = has_attributes && !self.logged.contains(&Omission::Attributes);
        let path = is_new.then(|| node.path())?;
        let is_published = recorded(forwards).any(|recorded| recorded.covers(&path));
        is_published.then_some((Omission::Attributes, path))
    }

    /// Checks the derived values against the outlets, and against the path that a mirror copies.
    pub fn warn_of_derived(
        &mut self,
        forwards: &Forwards,
        derivations: &Derivations,
        mirrored: Option<&Path<'_>>,
        out: &mut Outputs,
    ) {
        let copied = derivations
            .paths()
            .find(|path| {
                mirrored.is_some_and(|top| path.starts_with(top))
                    || forwards
                        .patterns()
                        .any(|pattern| pattern.matches_path(path))
                    || recorded(forwards).any(|recorded| recorded.covers(path))
            })
            .cloned();
        if let Some(path) = copied {
            self.warn_once(Omission::Derived, &path, out);
        }
    }

    pub fn warn_of_equal_value(
        &mut self,
        forwards: &Forwards,
        intent: &Intent,
        result: &Answer,
        out: &mut Outputs,
    ) {
        let mut histories = forwards
            .publishing
            .iter()
            .filter(|own| own.keeps_history)
            .map(|own| &own.recorded);
        if let Ok(Reply::Written(written)) = result
            && written.changed == Some(false)
            && intent.cause.is_empty()
            && let Some(Edit::Set {
                path,
                content: Some(_),
                ..
            }) = intent.edits.last().map(|guarded| &guarded.edit)
            && histories.any(|recorded| recorded.covers(path))
        {
            self.warn_once(Omission::EqualValue, path, out);
        }
    }

    fn warn_once(&mut self, omission: Omission, path: &Path<'_>, out: &mut Outputs) {
        if self.logged.insert(omission) {
            out.push(Output::Warning(format!("`{path}` {}", omission.text())));
        }
    }
}

fn recorded(forwards: &Forwards) -> impl Iterator<Item = &Recorded> {
    forwards.publishing.iter().map(|own| &own.recorded)
}
