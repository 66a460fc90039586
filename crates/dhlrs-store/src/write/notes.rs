//! The note on an accepted edit. It is made before the edit is applied, and costs no more than the edit itself.

use dhlrs_bag::{Bag, Edit, GuardedEdit, Op};
use dhlrs_wire::{Note, NoteKind};

/// The maximum number of steps that are joined in the search for a label with dots.
const JOINED_STEPS_MAX: usize = 8;

/// Notes a removal without effect, whose path would exist if some of its dots were part of a label.
pub(super) fn dotted_label(tree: &Bag, guarded: &GuardedEdit, ops: &[Op]) -> Option<Note> {
    // With a precondition, such a removal is only a check.
    let (Edit::Remove { path }, None, []) = (&guarded.edit, guarded.precondition, ops) else {
        return None;
    };
    let steps = Vec::from_iter(path.steps());
    let mut bag = tree.root();
    for (depth, step) in steps.iter().enumerate() {
        let mut joined = step.label()?.to_owned();
        for next in steps.iter().skip(depth + 1).take(JOINED_STEPS_MAX - 1) {
            joined.extend([".", next.label()?]);
            if let Some(meant) = bag.child(&joined).map(|node| node.path()) {
                let message =
                    format!("nothing was removed: `{path}` is missing, but `{meant}` exists");
                return Some(Note::new(NoteKind::DottedLabel, &meant, message));
            }
        }
        bag = bag.child(step.label()?)?;
    }
    None
}
