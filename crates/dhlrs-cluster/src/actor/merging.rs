//! Merges a call's changes into an actor's stored state. The stored fields may differ from the fields of this program's
//! actor type.

use std::collections::{BTreeMap, VecDeque};
use std::hash::{DefaultHasher, Hash, Hasher};

use dhlrs_bag::{Bag, BagNode, Branch, Content, Row, marks};

/// One field in three versions.
#[derive(Clone, Copy)]
struct Field<'a> {
    /// The field as stored. `None`: the stored state lacks the field.
    stored: Option<BagNode<'a>>,
    /// The field as this program serialised it before the call. `None`: the call has added the field.
    before: Option<BagNode<'a>>,
    after: BagNode<'a>,
}

/// A child of a merged bag.
enum Child<'a> {
    Known(Field<'a>),
    /// A stored field that this program does not have.
    Unknown(BagNode<'a>),
}

/// Applies the differences between `before` and `after` to `stored`. `None`: the result exceeds the limits of a branch.
pub(super) fn merged(stored: &Content, before: &Content, after: &Content) -> Option<Content> {
    let trees = [tree_of(stored)?, tree_of(before)?, tree_of(after)?];
    let [stored, before, top] = trees.each_ref().map(|tree| tree.root().child_at(0));
    let Some(children) = (Field {
        stored,
        before,
        after: top?,
    })
    .children() else {
        return Some(after.clone());
    };
    let mut rows = Vec::new();
    let mut open = Vec::from_iter(children.into_iter().rev().map(|child| (0, child)));
    while let Some((depth, child)) = open.pop() {
        let (label, copied) = match child {
            Child::Unknown(stored) => (stored.label(), Some(stored)),
            Child::Known(field) if field.is_unchanged() => (field.after.label(), field.stored),
            Child::Known(field) => {
                if let Some(children) = field.children() {
                    rows.push(Row::bag(depth, field.after.label().clone()));
                    open.extend(children.into_iter().rev().map(|child| (depth + 1, child)));
                    continue;
                }
                (field.after.label(), Some(field.after))
            }
        };
        // A default that the call has not changed stays unwritten.
        let Some(copied) = copied else { continue };
        rows.push(Row {
            value: copied.stored_value().cloned(),
            attributes: copied.attributes().clone(),
            resolver: copied.resolver().cloned(),
            ..Row::bag(depth, label.clone())
        });
        rows.extend(copied.rows().map(|row| Row {
            depth: row.depth + depth + 1,
            ..row
        }));
    }
    Branch::from_rows(rows).ok().map(Content::Branch)
}

impl<'a> Field<'a> {
    fn is_unchanged(self) -> bool {
        self.before.is_some_and(|before| {
            before.value() == self.after.value() && before.rows().eq(self.after.rows())
        })
    }

    /// Returns the children to merge, or `None` if the field is written whole.
    fn children(self) -> Option<Vec<Child<'a>>> {
        let bags @ [stored, before, after] = [self.stored?, self.before?, self.after];
        if !bags.iter().all(BagNode::is_bag) {
            return None;
        }
        match is_list(before) && is_list(after) {
            true => items(stored, before, after),
            false => Some(fields(stored, before, after)),
        }
    }
}

fn fields<'a>(stored: BagNode<'a>, before: BagNode<'a>, after: BagNode<'a>) -> Vec<Child<'a>> {
    let known = after.children().map(|after| Field {
        stored: stored.child(after.label()),
        before: before.child(after.label()),
        after,
    });
    let unknown = stored.children().filter(|field| {
        before
            .child(field.label())
            .or(after.child(field.label()))
            .is_none()
    });
    let children = known.map(Child::Known).chain(unknown.map(Child::Unknown));
    let former_places = after
        .children()
        .filter_map(|field| Some(before.child(field.label())?.index()));
    if !former_places.is_sorted() {
        return children.collect();
    }
    // The call has moved no field, so the stored order stays. A new field is inserted after its predecessor.
    let mut place = None;
    let mut placed = Vec::from_iter(children.map(|child| {
        if let Child::Known(Field {
            stored: Some(stored),
            ..
        })
        | Child::Unknown(stored) = child
        {
            place = Some(stored.index());
        }
        (place, child)
    }));
    placed.sort_by_key(|(place, _)| *place);
    placed.into_iter().map(|(_, child)| child).collect()
}

/// Items have no names, so they are matched by content. A changed item is matched by position, if
/// no item has moved. `None`: the loaded items differ from the stored ones, which can happen with a
/// set.
fn items<'a>(
    stored: BagNode<'a>,
    before: BagNode<'a>,
    after: BagNode<'a>,
) -> Option<Vec<Child<'a>>> {
    let stored_item = |item: BagNode<'a>| {
        let found = match marks::is_marked_list(stored) {
            true => marks::child_at(stored, item.index().try_into().ok()?),
            false => stored.child(item.label()),
        };
        Some((found.filter(|found| agrees(*found, item))?, item))
    };
    let old: Vec<_> = before.children().map(stored_item).collect::<Option<_>>()?;
    let [old_hashes, new_hashes] =
        [before, after].map(|list| Vec::from_iter(list.children().map(content_hash)));
    let stays = |place: usize| old_hashes.get(place) == new_hashes.get(place);
    let mut vacated: BTreeMap<u64, VecDeque<usize>> = BTreeMap::new();
    for (place, hash) in old_hashes
        .iter()
        .enumerate()
        .filter(|(place, _)| !stays(*place))
    {
        vacated.entry(*hash).or_default().push_back(place);
    }
    let origins =
        Vec::from_iter(
            new_hashes
                .iter()
                .enumerate()
                .map(|(place, hash)| match stays(place) {
                    true => Some(place),
                    false => vacated.get_mut(hash)?.pop_front(),
                }),
        );
    let keeps_places = old.len() == origins.len()
        && (0..)
            .zip(&origins)
            .all(|(place, origin)| origin.is_none_or(|origin| origin == place));
    let item = |(place, (origin, after)): (usize, (Option<usize>, _))| {
        let origin = origin.or(keeps_places.then_some(place));
        let (stored, before) = origin.and_then(|origin| old.get(origin).copied()).unzip();
        Child::Known(Field {
            stored,
            before,
            after,
        })
    };
    Some(
        origins
            .into_iter()
            .zip(after.children())
            .enumerate()
            .map(item)
            .collect(),
    )
}

/// Whether the scalar fields that both items have are equal.
fn agrees(stored: BagNode<'_>, loaded: BagNode<'_>) -> bool {
    loaded.children().all(|field| {
        let scalar = field.value().filter(|value| value.as_list().is_none());
        let stored = stored
            .child(field.label())
            .and_then(|stored| stored.value());
        scalar
            .zip(stored)
            .is_none_or(|(loaded, stored)| loaded.sort_cmp(stored).is_eq())
    })
}

fn is_list(bag: BagNode<'_>) -> bool {
    !bag.is_empty()
        && (0_u64..)
            .zip(bag.children())
            .all(|(place, item)| item.label().as_str().parse() == Ok(place))
}

/// A hash that ignores the order of fields and items, because a `HashMap` or a `HashSet` has a
/// different order after each load.
pub(super) fn content_hash(top: BagNode<'_>) -> u64 {
    let nodes = Vec::from_iter(
        [top]
            .into_iter()
            .chain(top.walk().map(|visited| visited.node)),
    );
    // When a bag node is visited, the hashes of its children are on top of this stack, with the first child uppermost.
    let mut hashes = Vec::new();
    for node in nodes.into_iter().rev() {
        let hash = match node.value() {
            Some(value) => match value.as_list() {
                Some(items) => items.iter().map(hash_of).fold(1, u64::wrapping_add),
                None => hash_of(value),
            },
            None => {
                let names = node.children().map(|child| {
                    Some(child.label().as_str()).filter(|label| !marks::is_number(label))
                });
                names
                    .map(|name| hash_of((name, hashes.pop())))
                    .fold(0, u64::wrapping_add)
            }
        };
        hashes.push(hash);
    }
    hashes.pop().unwrap_or_default()
}

fn hash_of(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// Builds a tree whose only child has this content. `None`: the content cannot be represented as a tree.
pub(super) fn tree_of(content: &Content) -> Option<Bag> {
    let mut tree = Bag::new();
    tree.set("state", content.clone()).ok()?;
    Some(tree)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn merges(texts: [&str; 4]) {
        let content = |text: &str| {
            let json: serde_json::Value = text.replace('\'', "\"").parse().unwrap();
            Content::from_type(&json).unwrap()
        };
        let [stored, before, after, expected] = texts.map(content);
        assert_eq!(merged(&stored, &before, &after), Some(expected));
    }

    #[test]
    fn unknown_fields_stay_at_each_depth_and_in_their_places() {
        merges([
            "{'x':1,'a':{'y':2,'b':3}}",
            "{'a':{'b':3}}",
            "{'a':{'b':4}}",
            "{'x':1,'a':{'y':2,'b':4}}",
        ]);
        merges([
            "{'a':{'b':1,'y':2},'x':1}",
            "{'a':{'b':1}}",
            "{'c':5}",
            "{'c':5,'x':1}",
        ]);
    }

    #[test]
    fn a_default_is_written_whole_once_it_changes() {
        merges([
            "{'x':1}",
            "{'a':{'b':0,'c':0},'d':0}",
            "{'a':{'b':1,'c':0},'d':0}",
            "{'a':{'b':1,'c':0},'x':1}",
        ]);
    }

    #[test]
    fn unknown_fields_follow_their_items() {
        for (after, expected) in [
            ("[{'a':2}]", "[{'a':2,'x':8}]"),
            ("[{'a':2},{'a':3}]", "[{'a':2,'x':8},{'a':3}]"),
            (
                "[{'a':0},{'a':2},{'a':1}]",
                "[{'a':0},{'a':2,'x':8},{'a':1,'x':7}]",
            ),
            ("[{'a':2},{'a':2}]", "[{'a':2,'x':7},{'a':2,'x':8}]"),
            ("[{'a':5}]", "[{'a':5}]"),
        ] {
            merges([
                "[{'a':1,'x':7},{'a':2,'x':8}]",
                "[{'a':1},{'a':2}]",
                after,
                expected,
            ]);
        }
    }

    #[test]
    fn a_set_that_was_loaded_in_another_order_is_written_whole() {
        merges([
            "[{'a':1},{'a':2}]",
            "[{'a':2},{'a':1}]",
            "[{'a':2}]",
            "[{'a':2}]",
        ]);
    }
}
