//! Limits a listing of the history to the scope of its caller.

use dhlrs_bag::{Change, ChangeKind, Shown};
use dhlrs_path::{Path, StoreName};
use dhlrs_wire::access::{Principal, Right};
use dhlrs_wire::{Attribution, LoggedChange};

use crate::request::Caller;

/// A caller that may read only a part of the store.
#[derive(Debug, PartialEq)]
pub struct Viewer {
    pub scope: Path<'static>,
    /// The caller, as the history names it. `None`: no entry counts as the caller's own.
    pub principal: Option<String>,
}

impl Viewer {
    /// Describes the caller of a listing of the branch at `top`. `None`: the caller may read the whole store.
    pub fn of(
        caller: &Caller,
        principal: Option<&Principal>,
        store: &StoreName,
        top: &Path<'_>,
    ) -> Option<Self> {
        // A node that relays the requests of others is the principal of all their writes.
        let is_caller = |own: &&Principal| {
            caller.scopes.len() == 1 && !own.scope(Right::Read, true).covers(store, &Path::ROOT)
        };
        let principal = principal.filter(is_caller).filter(|own| own.is_named());
        let name = Attribution::new(principal, None).principal;
        Some(Self {
            scope: caller.scope_around(top)?,
            // A name that was cut may be that of another principal too.
            principal: name.filter(|name| !name.ends_with('…')),
        })
    }

    /// Returns the part of a selected change that lies in the scope. `top` is the listed branch.
    pub fn narrow(&self, change: &Change, top: &Path<'_>) -> Change {
        let is_within = |path: &Path<'_>| path.starts_with(&self.scope);
        let mut change = change.clone();
        if is_within(&change.path) {
            if change.old_path.take_if(|old| !is_within(old)).is_some() {
                (change.kind, change.old) = (ChangeKind::Insert, Shown::Absent);
                change.attributes.retain_mut(|attribute| {
                    attribute.old = None;
                    attribute.new.is_some()
                });
            }
            return change;
        }
        change.attributes.clear();
        change.new = Shown::Absent;
        if let Some(left) = change.old_path.take().filter(is_within) {
            (change.kind, change.path) = (ChangeKind::Remove, left);
            return change;
        }
        // An ancestor has changed, with too many descendants to list them.
        (change.path, change.old) = (top.clone().into_owned(), Shown::Absent);
        if change.kind != ChangeKind::Remove {
            change.kind = ChangeKind::Replace;
        }
        change
    }

    /// Removes the writer and the reason, unless the write is the viewer's own.
    pub fn hide_writer(&self, row: &mut LoggedChange) {
        if row.principal.is_none() || row.principal != self.principal {
            (row.origin, row.principal, row.reason) = (None, None, None);
        }
    }
}
