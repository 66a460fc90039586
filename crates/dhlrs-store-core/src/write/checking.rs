//! Tests the records that a write has changed against the checks of the store.
//!
//! The write is applied to head first, and taken back if a record fails. A batch is then applied again, without its edits
//! of the failing records.
//!
//! The changes of a write name its records exactly, whereas testing edits would need a case for each kind of edit. The
//! log holds only results, so a replay runs no checks.

mod deadlines;

use std::collections::BTreeMap;

use dhlrs_bag::{Bag, BagNode, Branch, Change, Edit, GuardedEdit, Label, Timestamp, Tree, marks};
use dhlrs_clock::Time;
use dhlrs_expr::CheckedRecord;
use dhlrs_path::Path;
use dhlrs_wire::{FIRST_SKIPPED_MAX, Intent, Refusal, WriteOrigin, WritePurpose};

use crate::config::check::{Check, replaces_below, stored_paths};
use crate::edits::messages::{RowPaths, written_path};
use crate::edits::placement::is_placement;
use crate::state::State;
use crate::state::checks::{CheckedWriter, Checks};
use crate::write::apply::Decided;
use crate::write::order::Ordered;

/// The maximum number of times that a batch is applied. Each edit that is left out can make another record fail.
const ATTEMPTS_MAX: usize = 8;

pub type Accepted = (Ordered, Decided);

/// The values of `now` and `$user` for one write.
#[derive(Clone, Copy)]
struct Occasion<'a> {
    now: Timestamp,
    user: Option<&'a str>,
}

/// Applies a write by calling `order`, so that every changed record passes its checks.
pub fn order_checked(
    state: &mut State,
    now: Time,
    intent: &Intent,
    order: impl Fn(&mut State, &Intent) -> Result<Accepted, Refusal>,
) -> Result<Accepted, Refusal> {
    if state.checks.list.is_empty() || state.checks.writer == CheckedWriter::Expiry {
        return order(state, intent);
    }
    let before = state.head.bag.snapshot();
    let user = state.checks.user();
    let occasion = Occasion {
        now: Timestamp::from_ms(now.wall_ms),
        user: user.as_deref(),
    };
    let mut rest: Option<Intent> = None;
    let mut refusals = BTreeMap::new();
    let mut skipped = 0;
    let mut attempts = 1;
    let result = loop {
        let attempt = rest.as_ref().unwrap_or(intent);
        let (mut ordered, decided) = order(state, attempt)?;
        let failures = Failures::find(
            &state.checks,
            [&before, &state.head.bag],
            intent,
            &ordered.changes,
            occasion,
        );
        let first = failures.refusals.values().next().cloned();
        let Some(first) =
            first.or_else(|| deadlines::test(state, &before, &ordered, occasion).err())
        else {
            ordered.skip(
                skipped,
                refusals.values().take(FIRST_SKIPPED_MAX).cloned().collect(),
            );
            if let Some(rest) = &rest {
                let mut kept = rest.edits.iter().peekable();
                for left_out in (intent.edits.iter()).filter(|edit| kept.next_if_eq(edit).is_none())
                {
                    ordered.note_refused(&left_out.edit);
                }
            }
            break Ok((ordered, decided));
        };
        state.head.bag = Bag::from(before.clone());
        for id in &ordered.materialised {
            state.head.materialised.remove(id);
        }
        let remainder = (!intent.atomic && attempts < ATTEMPTS_MAX)
            .then(|| failures.leave_out(&attempt.edits, &ordered, &before));
        refusals.extend(failures.refusals);
        let Some(Some((edits, nodes))) = remainder else {
            break Err(first);
        };
        attempts += 1;
        skipped += nodes;
        rest = Some(Intent {
            edits,
            ..attempt.clone()
        });
    };
    // A forward reports its refused changes to both ends, until they have arrived.
    for (record, refusal) in &refusals {
        if intent.origin() == WriteOrigin::Reaction {
            state.checks.note_unseen(now, refusal);
        } else if intent.origin() == WriteOrigin::Forward {
            (state.checks).note_forwarded(intent.msg_id.session, record, refusal);
        }
    }
    result
}

/// The records that fail.
struct Failures {
    /// The refusal of each record, by the text of its path. A write that is atomic stops at the first.
    refusals: BTreeMap<String, Refusal>,
}

impl Failures {
    fn find(
        checks: &Checks,
        trees: [&Tree; 2],
        intent: &Intent,
        changes: &[Change],
        occasion: Occasion<'_>,
    ) -> Self {
        // Every way in reserves this reason for callers that may write the whole store.
        let is_restore = WritePurpose::of(intent.reason.as_deref()) == WritePurpose::QuietRestore;
        let mut refusals = BTreeMap::new();
        for check in checks
            .list
            .iter()
            .filter(|check| !(is_restore && check.formula.tests_writes()))
        {
            for (text, path) in check.touched(trees, changes) {
                let result = test_record(check, trees, &path, occasion)
                    .and_then(|()| refuse_part(checks, trees, intent, &path));
                if let Err(refusal) = result {
                    refusals.entry(text).or_insert(refusal);
                    if intent.atomic {
                        return Self { refusals };
                    }
                }
            }
        }
        Self { refusals }
    }

    /// Returns the edits of a batch that leave the failing records alone, and the number of skipped bag nodes. `None`: no
    /// edit can be left out.
    fn leave_out(
        &self,
        edits: &[GuardedEdit],
        ordered: &Ordered,
        before: &Tree,
    ) -> Option<(Vec<GuardedEdit>, u64)> {
        // An edit of a whole branch also concerns other records. So it stays if it merely precedes a new record.
        self.filter(edits, ordered, |record| {
            before.stored_node(record).is_some()
        })
        .or_else(|| self.filter(edits, ordered, |_| true))
    }

    /// Leaves out the edits within failing records, and those of the branches around the records that `is_affected` accepts.
    fn filter(
        &self,
        edits: &[GuardedEdit],
        ordered: &Ordered,
        is_affected: impl Fn(&Path<'_>) -> bool,
    ) -> Option<(Vec<GuardedEdit>, u64)> {
        let spoils = |change: &Change| {
            let replaces = |path| {
                replaces_below(change) && self.below(path).any(|record| is_affected(&record))
            };
            stored_paths(change).any(|path| self.contains(path) || replaces(path))
        };
        let mut kept = Vec::new();
        let mut skipped = 0;
        for (edit, changes) in edits.iter().zip(ordered.changes_by_edit()) {
            if let Some((rest, rows)) = self.without_rows(edit) {
                skipped += rows;
                kept.extend(rest);
            } else if changes.iter().any(spoils) {
                skipped += 1;
            } else {
                kept.push(edit.clone());
            }
        }
        (skipped > 0).then_some((kept, skipped))
    }

    /// Returns a merge without the rows of failing records, unless it is empty, and the number of those rows. `None`: the
    /// edit has no such rows.
    fn without_rows(&self, guarded: &GuardedEdit) -> Option<(Option<GuardedEdit>, u64)> {
        let Edit::Merge { path, branch } = &guarded.edit else {
            return None;
        };
        let mut row_paths = RowPaths::new(path);
        let rows = branch
            .rows()
            .iter()
            .filter(|row| row_paths.to(row).is_none_or(|path| !self.contains(path)));
        let rest = Branch::from_rows(rows.cloned()).ok()?;
        let skipped = (branch.len() - rest.len()) as u64;
        let edit = (!rest.is_empty()).then(|| GuardedEdit {
            edit: Edit::Merge {
                path: path.clone(),
                branch: rest,
            },
            precondition: guarded.precondition,
        });
        (skipped > 0).then_some((edit, skipped))
    }

    /// Whether a path is at or below a failing record.
    fn contains(&self, path: &Path<'_>) -> bool {
        (1..=path.depth()).any(|depth| self.refusals.contains_key(path.head(depth).as_str()))
    }

    /// Returns the failing records below a path.
    fn below(&self, path: &Path<'_>) -> impl Iterator<Item = Path<'_>> {
        let prefix = if path.is_root() {
            String::new()
        } else {
            format!("{path}.")
        };
        let texts = self.refusals.range(prefix.clone()..).map(|(text, _)| text);
        texts
            .take_while(move |text| text.starts_with(&prefix))
            .filter_map(|text| Path::parse(text).ok())
    }
}

/// Refuses the message of a forward that would create a refused record from a later change alone.
fn refuse_part(
    checks: &Checks,
    [before, after]: [&Tree; 2],
    intent: &Intent,
    record: &Path<'_>,
) -> Result<(), Refusal> {
    let writes_whole = |GuardedEdit { edit, .. }: &GuardedEdit| {
        !is_placement(edit) && record.starts_with(&written_path(edit))
    };
    if intent.origin() == WriteOrigin::Forward
        && before.stored_node(record).is_none()
        && after.stored_node(record).is_some()
        && let Some(refusal) = checks.earlier_refusal(intent.msg_id.session, record.as_str())
        && !intent.edits.iter().any(writes_whole)
    {
        return Err(refusal.clone());
    }
    Ok(())
}

/// Tests the records at one path that a write has touched.
fn test_record(
    check: &Check,
    [before, after]: [&Tree; 2],
    path: &Path<'_>,
    Occasion { now, user }: Occasion<'_>,
) -> Result<(), Refusal> {
    let (mut old_items, mut new_items) = (None, None);
    let news = check.records_at(after, path, &mut new_items);
    // A write to an item turns a list of scalars into a bag, in which the items continue under their labels.
    let converted = marks::scalar_at(before, path).filter(|_| !check.is_above_records(after, path));
    let olds = if let (Some((list, value)), [new]) = (converted, &news[..]) {
        let mut items = check.records_at(before, &list.path(), &mut old_items);
        items.retain(|item| scalar_label(*item).as_ref() == Some(new.label()));
        if !items.is_empty() && new.stored_value() == Some(value) && new.attributes().is_empty() {
            return Ok(());
        }
        items
    } else {
        let mut items = check.records_at(before, path, &mut old_items);
        if let Some(bag) = after.stored_node(path).filter(|_| news.is_empty()) {
            items
                .retain(|item| scalar_label(*item).is_none_or(|label| bag.child(&label).is_none()));
        }
        items
    };
    for index in 0..olds.len().max(news.len()) {
        let (old, new) = (olds.get(index).copied(), news.get(index).copied());
        // A record that is removed and set again in one write is changed. Forwards replace records in this way.
        let is_moved_in = old.zip(new).is_some_and(|(old, new)| {
            old.id() != new.id() && before.node_by_id(new.id()).is_some()
        });
        let removed =
            old.filter(|_| (new.is_none() || is_moved_in) && check.formula.tests_removals());
        let removal = removed.map(|record| CheckedRecord {
            record,
            old,
            is_removed: true,
            user,
        });
        let change = new.map(|record| CheckedRecord {
            record,
            old: old.filter(|_| !is_moved_in),
            is_removed: false,
            user,
        });
        for checked in removal.into_iter().chain(change) {
            let result = check.formula.holds(checked, now);
            if result != Ok(true) {
                let subject = if checked.is_removed {
                    "the removal of "
                } else {
                    ""
                };
                return Err(Refusal::failed_check(
                    format_args!("{subject}{}", checked.record.path()),
                    check,
                    result.err(),
                ));
            }
        }
    }
    Ok(())
}

/// Returns the label that a record gets in a bag, if it stands for an item of a list of scalars.
fn scalar_label(item: BagNode<'_>) -> Option<Label> {
    Some(marks::scalar_label(
        item.label().parse().ok()?,
        item.stored_value()?,
    ))
}
