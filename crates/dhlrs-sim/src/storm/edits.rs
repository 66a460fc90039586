//! The edits that a simulation writes.

use dhlrs_bag::{Edit, GuardedEdit, Value};
use dhlrs_path::Path;

use crate::Dice;

/// Builds a write whose loss, duplication or reordering can be detected.
pub(crate) fn numbered(source: &str, number: u64) -> Vec<GuardedEdit> {
    set(
        &[format!("{source}.e{number}"), format!("{source}.count")],
        number,
    )
}

/// The additional edits of a write, below `hot`. They are valid in every state.
pub(crate) fn hot(dice: &mut Dice, source: &str, number: u64) -> Vec<GuardedEdit> {
    let count = format!("hot.{source}.count");
    let guest = format!("{source}x{number}");
    let mut edits = match dice.roll(10) {
        // Create the node and remove it immediately.
        0 | 1 => {
            let mut edits = set(&[format!("hot.{guest}.count")], number);
            edits.extend(remove(&format!("hot.{guest}")));
            edits
        }
        // Create the node elsewhere and move it here.
        2 => {
            let mut edits = set(
                &[format!("pool.{guest}.count"), "hot.some".to_owned()],
                number,
            );
            edits.extend(shift(&format!("pool.{guest}"), &format!("hot.{guest}")));
            edits
        }
        // Move the node away.
        3 => {
            let mut edits = set(&[count.clone(), "pool.some".to_owned()], number);
            edits.extend(shift(&format!("hot.{source}"), &format!("pool.{guest}")));
            edits
        }
        4 => remove(&format!("hot.{source}")),
        // Set a value, then immediately replace it with a bag.
        5 => {
            let mut edits = set(&[format!("hot.v{source}")], number);
            edits.extend(path(&format!("hot.v{source}.count")).map(|path| {
                GuardedEdit::from(Edit::Set {
                    path,
                    content: Some(Value::Int(number.cast_signed()).into()),
                    attributes: None,
                    position: None,
                    overwrite: true,
                })
            }));
            edits
        }
        _ => Vec::new(),
    };
    if edits.is_empty() || dice.chance(30) {
        edits.extend(set(&[count], number));
    }
    edits
}

fn path(text: &str) -> Option<Path<'static>> {
    text.parse().ok()
}

fn set(paths: &[String], number: u64) -> Vec<GuardedEdit> {
    let value = Value::Int(number.cast_signed());
    let paths = paths.iter().filter_map(|text| path(text));
    paths
        .map(|path| Edit::set(path, value.clone()).into())
        .collect()
}

fn remove(at: &str) -> Vec<GuardedEdit> {
    let edit = path(at).map(|path| Edit::Remove { path }.into());
    edit.into_iter().collect()
}

fn shift(from: &str, to: &str) -> Vec<GuardedEdit> {
    let edit = path(from).zip(path(to)).map(|(path, to)| {
        let position = None;
        Edit::Move { path, to, position }.into()
    });
    edit.into_iter().collect()
}
