//! Compares the present interface with the released one, and says how to avoid each break.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    Problem, RELEASED,
    entries::Entry,
    list::{EXHAUSTIVE, List, PROVIDED, Shape},
};

pub(super) fn between(released: &List, now: &[Entry]) -> Vec<Problem> {
    let mut by_key: BTreeMap<&str, Vec<&Entry>> = BTreeMap::new();
    for entry in now {
        by_key.entry(&entry.key).or_default().push(entry);
    }
    let mut problems = Vec::new();
    for (key, was) in released.iter() {
        if let Some(entries) = by_key.get(key) {
            if !entries.iter().any(|entry| entry.shape.keeps(was)) {
                problems.push(Problem::new(&entries[0].file, changed(entries[0], was)));
            }
            continue;
        }
        // An item that is gone is one problem, however many members it had.
        let owner = owners(key).find(|owner| released.has(owner));
        match owner.map(|owner| by_key.get(owner)) {
            Some(None) => {}
            Some(Some(owner)) => problems.push(Problem::new(&owner[0].file, gone(key, was))),
            None => problems.push(Problem::new(RELEASED, gone(key, was))),
        }
    }
    let with_members: BTreeSet<_> = now.iter().filter_map(|it| it.parent.as_deref()).collect();
    for entry in now.iter().filter(|entry| !released.has(&entry.key)) {
        let message = match &entry.parent {
            Some(parent) => released.get(parent).and_then(|was| added(entry, was)),
            None => cannot_grow(entry, with_members.contains(entry.key.as_str())),
        };
        problems.extend(message.map(|message| Problem::new(&entry.file, message)));
    }
    problems
}

/// The keys that could be those of enclosing items, the innermost first.
fn owners(key: &str) -> impl Iterator<Item = &str> {
    let ends = key.rmatch_indices([':', '.', ' ']);
    ends.map(|(end, _)| &key[..end])
}

fn gone(key: &str, was: &Shape) -> String {
    let remedy = match was.kind() {
        "feature" => "keep it in `[features]`",
        "impl" => "keep the derive or the `impl` block",
        "field" | "variant" => "keep it, with `#[deprecated]` if programs should avoid it",
        _ => {
            "keep it public under this path, with `#[deprecated]` or `#[doc(hidden)]` if programs should avoid it"
        }
    };
    format!("`{key}` was released and is gone; {remedy}")
}

fn changed(entry: &Entry, was: &Shape) -> String {
    let Entry { key, shape, .. } = entry;
    if was.promises(EXHAUSTIVE) && !shape.promises(EXHAUSTIVE) && was.kind() == shape.kind() {
        return format!(
            "`{key}` was released as exhaustive, and programs construct or match it in full; take the \
             `#[non_exhaustive]` or the private field out again, and add a new type instead"
        );
    }
    format!(
        "`{key}` was released as `{was}` and is now `{shape}`; restore it, and add the new form under a new name"
    )
}

/// Validates a new member of a released item.
fn added(entry: &Entry, parent: &Shape) -> Option<String> {
    let (key, kind) = (&entry.key, entry.shape.kind());
    if parent.kind() == "trait" && !entry.shape.promises(PROVIDED) {
        return Some(format!(
            "`{key}` is a new required member of a released trait, which breaks its implementations; give it a \
             default, or add a new trait"
        ));
    }
    parent.promises(EXHAUSTIVE).then(|| {
        format!(
            "`{key}` is a new {kind} of a released exhaustive {}, which breaks programs that construct or match it; put \
             the addition into a `#[non_exhaustive]` type",
            parent.kind()
        )
    })
}

/// Validates a new item.
fn cannot_grow(entry: &Entry, has_members: bool) -> Option<String> {
    let (key, kind) = (&entry.key, entry.shape.kind());
    let is_closed = entry.shape.promises(EXHAUSTIVE) && (kind == "enum" || has_members);
    (is_closed && !entry.hidden).then(|| {
        format!(
            "`{key}` is a new public {kind} that could never grow; mark it `#[non_exhaustive]`, or `#[doc(hidden)]` if \
             only this workspace needs it"
        )
    })
}
