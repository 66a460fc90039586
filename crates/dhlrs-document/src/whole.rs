//! Decides which values a save writes whole, because a mix of two versions would be a value that nobody wrote.

use dhlrs_bag::document::{Action, Document, Form, Items, Members};
use dhlrs_bag::{BagNode, Edit, marks};

use crate::planter::Style;
use crate::seen::reads_as;
use crate::{files, label_of};

/// The maximum number of stored bag nodes in a struct that `set_from` replaces because it drops a field. A larger one
/// holds a collection, and the field was probably retired.
const DROPPING_NODES_MAX: usize = 1_024;

pub(crate) fn is_whole_step(edit: &Edit) -> bool {
    matches!(edit, Edit::Document { action, .. } if matches!(**action, Action::Whole))
}

/// A tuple of scalars is stored as one value, which needs no replacement.
fn is_nested_tuple(items: &Items) -> bool {
    items.is_tuple && !items.iter().all(|item| matches!(item, Document::Scalar(_)))
}

impl Style<'_> {
    /// Whether a changed document replaces `old` whole. `is_top`: `old` is the saved bag node itself.
    pub(crate) fn writes_whole(
        self,
        document: &Document,
        old: Option<BagNode<'_>>,
        is_top: bool,
    ) -> bool {
        // A caller that plans on a copy does not know the kind of the store.
        if !self.context.is_replica && !self.is_copy || files::is_description(document) {
            return false;
        }
        let Some(old) = old else {
            // Another replica may create another variant here.
            return match document {
                Document::Object(members) => members.is_variant(),
                Document::List(items) => is_nested_tuple(items),
                Document::Scalar(_) => false,
            };
        };
        if old.parent().is_none() {
            return false;
        }
        match document {
            Document::Scalar(_) => old.stored_len() > 0 && (self.is_typed || !is_top),
            Document::List(items) if items.is_tuple => old.is_bag() || is_nested_tuple(items),
            Document::List(_) => self.is_typed && old.stored_len() > 0 && !self.reads_as_list(old),
            Document::Object(members) if members.typing.is_none() => false,
            Document::Object(members) => {
                let has = |key: &str, member: Option<&Document>| {
                    let stored = old.child(&label_of(key));
                    stored
                        .is_some_and(|stored| member.is_none_or(|member| reads_as(stored, member)))
                };
                !old.is_bag()
                    || !members.continues(has)
                    || self.changes_declaration(members, old, is_top)
            }
        }
    }

    fn reads_as_list(self, old: BagNode<'_>) -> bool {
        marks::items(old).is_some()
            || matches!(
                self.seen.and_then(|seen| seen.get(&old.id())),
                Some(Document::List(_))
            )
    }

    /// Whether a struct has other fields than the stored one, as another variant of an untagged enum has.
    fn changes_declaration(self, members: &Members, old: BagNode<'_>, is_top: bool) -> bool {
        let Some(typing) = members
            .typing
            .as_deref()
            .filter(|typing| typing.form == Form::Struct)
        else {
            return false;
        };
        if let Some(seen) = self.seen {
            return match seen.get(&old.id()) {
                Some(Document::Object(seen)) => seen
                    .typing
                    .as_ref()
                    .is_none_or(|seen| typing.declares_other_than(seen)),
                other => other.is_some(),
            };
        }
        let declared = members.iter().map(|(key, _)| key).chain(&typing.skipped);
        let kept = declared
            .filter(|key| old.child(&label_of(key)).is_some())
            .count();
        // A program that lacks a newer field must not replace the record that it saves.
        let adds = || {
            members
                .iter()
                .any(|(key, _)| old.child(&label_of(key)).is_none())
        };
        (kept as u64) < old.stored_len()
            && (!is_top || adds())
            && old.stored_walk().nth(DROPPING_NODES_MAX).is_none()
    }
}
