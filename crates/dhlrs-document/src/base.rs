//! The three-way merge of a form: the document that it has read, the one that it saves, and the stored one.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::document::{Document, Members};
use dhlrs_bag::{Text, Value, longest_rising, marks};
use dhlrs_path::{Path, Step};

use crate::context::RebaseText;
use crate::digest::{Digest, digest};
use crate::error::{PlanError, PlanErrorKind};
use crate::item_matcher::id;
use crate::{files, label_of};

/// Returns the stored document with the form's changes.
pub(crate) fn merged(
    path: &Path<'_>,
    base: &Document,
    saved: &Document,
    stored: &Document,
    rebase: RebaseText<'_>,
) -> Result<Document, PlanError> {
    let merged = merge(rebase, path.as_str(), Some(base), Some(saved), Some(stored))?;
    Ok(merged.unwrap_or_else(|| saved.clone()))
}

/// Refuses a save at a position, unless the base identifies the item that is there now. `placed` is `given` by labels.
pub(crate) fn check_position(
    given: &Path<'_>,
    placed: &Path<'_>,
    base: &Document,
    stored: impl FnOnce() -> Document,
) -> Result<(), PlanError> {
    let position = (given.steps().zip(placed.steps())).position(|(own, label)| {
        matches!(own, Step::Index(_)) || own != label && own.label().is_some_and(marks::is_number)
    });
    let identity = |item: &Document| id(item).unwrap_or_else(|| digest(item));
    match position {
        Some(depth) if depth + 1 < given.depth() => {
            Err(PlanErrorKind::BadPosition.because(format!(
                "a write with `base` cannot tell whether `{}` is still the item that was read: save the whole item, or \
                 use the path that a query returns for it",
                given.head(depth + 1)
            )))
        }
        Some(_) if identity(base) != identity(&stored()) => Err(outdated(given.as_str(), true)),
        _ => Ok(()),
    }
}

/// Returns the base of a save at a missing path if it is null, which means that the form has read nothing there.
pub(crate) fn missing<'a>(path: &Path<'_>, base: &'a Document) -> Result<&'a Document, PlanError> {
    let null = (*base == Document::NULL).then_some(base);
    null.ok_or_else(|| outdated(path.as_str(), false))
}

pub(crate) fn by_key(members: &[(Text, Document)]) -> BTreeMap<&Text, &Document> {
    members.iter().map(|(key, member)| (key, member)).collect()
}

/// One version of a field or an item. `None`: it is missing.
type Version<'a> = Option<&'a Document>;

fn merge(
    rebase: RebaseText<'_>,
    path: &str,
    base: Version<'_>,
    saved: Version<'_>,
    stored: Version<'_>,
) -> Result<Option<Document>, PlanError> {
    use Document::{List, Object};

    let content = |version: Version<'_>| {
        version
            .filter(|own| **own != Document::Scalar(Value::Null))
            .map(digest)
    };
    // A file is one field.
    let is_file = [base, saved, stored]
        .into_iter()
        .flatten()
        .any(files::is_description);
    let merged = match (base, saved, stored) {
        _ if base == saved || base.map(digest) == saved.map(digest) => return Ok(stored.cloned()),
        (Some(Object(base)), Some(Object(saved)), Some(Object(stored)))
            if !is_file && continues(saved, base) && continues(stored, base) =>
        {
            members(rebase, path, base, saved, stored)?
        }
        (None, Some(Object(saved)), Some(Object(stored)))
            if !is_file && continues(saved, stored) =>
        {
            members(rebase, path, &[], saved, stored)?
        }
        (Some(List(base)), Some(List(saved)), Some(List(stored)))
            if let [Some(base), Some(saved), Some(stored)] =
                [base, saved, stored].map(|list| Items::of(list)) =>
        {
            items(rebase, path, &base, &saved, &stored)?
        }
        _ if [content(base), content(saved)].contains(&content(stored)) => {
            return Ok(saved.cloned());
        }
        _ => texts(rebase, path, [base, saved, stored])
            .ok_or_else(|| outdated(path, stored.is_some()))?,
    };
    Ok(Some(merged))
}

/// Places a form's edits of a text in the stored one. A missing or null base is an empty text.
fn texts(rebase: RebaseText<'_>, path: &str, versions: [Version<'_>; 3]) -> Option<Document> {
    let [base, saved, stored] = versions.map(|version| match version {
        Some(Document::Scalar(value)) => value.as_text(),
        _ => None,
    });
    let is_blank = versions[0].is_none_or(|base| *base == Document::NULL);
    let base = base.or(is_blank.then_some(""))?;
    let merged = rebase(&path.parse().ok()?, [base, saved?, stored?])?;
    Some(Document::Scalar(merged.into()))
}

/// Whether an object has the variant of an earlier version, and is no other indivisible value.
fn continues(later: &Members, earlier: &Members) -> bool {
    let earlier = LazyCell::new(|| by_key(earlier));
    later.continues(|key, member| {
        let other = earlier.get(&Text::new(key));
        other.is_some_and(|other| member.is_none_or(|member| member == *other))
    })
}

fn outdated(path: &str, is_there: bool) -> PlanError {
    let what = if is_there {
        "has changed"
    } else {
        "was removed"
    };
    PlanErrorKind::PreconditionFailed.because(format!("`{path}` {what} since the base was read"))
}

fn members(
    rebase: RebaseText<'_>,
    path: &str,
    base: &[(Text, Document)],
    saved: &Members,
    stored: &[(Text, Document)],
) -> Result<Document, PlanError> {
    let versions = [base, &saved[..], stored].map(by_key);
    let mut known = BTreeSet::new();
    let mut merged = Members::default();
    merged.typing.clone_from(&saved.typing);
    for (key, _) in stored
        .iter()
        .chain(saved)
        .filter(|(key, _)| known.insert(key))
    {
        let [base, saved, stored] = versions.each_ref().map(|members| members.get(key).copied());
        let step = Path::ROOT.child(&label_of(key)).unwrap_or_default();
        let member = merge(rebase, &below(path, step.as_str()), base, saved, stored)?;
        merged.extend(member.map(|member| (key.clone(), member)));
    }
    Ok(Document::Object(merged))
}

fn below(path: &str, step: &str) -> String {
    format!("{path}{}{step}", if path.is_empty() { "" } else { "." })
}

/// A list in which each item has its own `id`.
struct Items<'a> {
    ids: Vec<Digest>,
    by_id: BTreeMap<Digest, (usize, &'a Document)>,
}

impl<'a> Items<'a> {
    fn of(list: &'a [Document]) -> Option<Self> {
        let ids: Vec<_> = list.iter().map(id).collect::<Option<_>>()?;
        let by_id = BTreeMap::from_iter(ids.iter().copied().zip(list.iter().enumerate()));
        (by_id.len() == list.len()).then_some(Self { ids, by_id })
    }

    fn index(&self, id: &Digest) -> Option<usize> {
        Some(self.by_id.get(id)?.0)
    }
}

/// Keeps the stored order. An item that only the form has added or moved goes to the end if it ends the form, and otherwise
/// follows the last anchor before it. Anchors are the items that neither writer has moved, or both: their order must agree.
fn items(
    rebase: RebaseText<'_>,
    path: &str,
    base: &Items<'_>,
    saved: &Items<'_>,
    stored: &Items<'_>,
) -> Result<Document, PlanError> {
    let [kept, kept_stored] = [saved, stored].map(|list| {
        let ids = list.ids.iter();
        let common = Vec::from_iter(ids.filter_map(|id| Some((base.index(id)?, id))));
        BTreeSet::from_iter(longest_rising(&common).into_iter().map(|at| common[at].1))
    });
    let is_anchor = |id: &Digest| kept.contains(id) == kept_stored.contains(id);
    let is_placed = |id: &Digest| kept.contains(id) || is_anchor(id) && stored.index(id).is_some();
    let last = saved.ids.iter().rposition(is_placed);
    let stored_places = (0..).map(|index| (Some(index), None));
    let mut places = BTreeMap::from_iter(stored.ids.iter().zip(stored_places));
    let mut previous = None;
    for (index, id) in saved.ids.iter().enumerate() {
        match stored.index(id).filter(|_| is_placed(id)) {
            Some(_) if !is_anchor(id) => {}
            anchor @ Some(_) if anchor < previous => return Err(outdated(path, true)),
            anchor @ Some(_) => previous = anchor,
            None if Some(index) > last => _ = places.insert(id, (Some(usize::MAX), Some(index))),
            None => _ = places.insert(id, (previous, Some(index))),
        }
    }
    // Either item of a swap may be the one that was moved, so a move of the other writer must not undo the swap.
    // Nor may the merge undo an order that both writers have chosen.
    let mut pairs = saved.ids.array_windows().chain(stored.ids.array_windows());
    if pairs.any(|[first, second]| {
        let next = base.index(second).map(|at| at + 1);
        let precedes = |list: &Items<'_>| {
            list.index(first)
                .is_some_and(|at| Some(at) < list.index(second))
        };
        let is_shared = next < base.index(first) && precedes(saved) && precedes(stored);
        next.is_some()
            && (next == base.index(first) || is_shared)
            && places.get(first) > places.get(second)
    }) {
        return Err(outdated(path, true));
    }
    let mut merged = Vec::new();
    for (_, id) in BTreeSet::from_iter(places.into_iter().map(|(id, place)| (place, id))) {
        let step = format!("#{}", stored.index(id).or(base.index(id)).unwrap_or(0));
        let [base, saved, stored] = [base, saved, stored].map(|list| Some(list.by_id.get(id)?.1));
        merged.extend(merge(rebase, &below(path, &step), base, saved, stored)?);
    }
    Ok(Document::List(merged.into_iter().collect()))
}
