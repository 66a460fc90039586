//! The notes of a search.

use dhlrs_bag::Value;
use dhlrs_expr::FormulaNote;
use dhlrs_wire::{Note, NoteKind, SEARCH_FIELDS_MAX, Search};

use crate::criteria::Criteria;
use crate::rows::Rows;

/// Without `has_seen_all`, a field that the visited records lack may exist in the other records.
pub(crate) fn of(
    search: &Search,
    criteria: &Criteria,
    rows: &Rows,
    has_seen_all: bool,
) -> Vec<Note> {
    let note = |kind, message| Note::new(kind, &search.pattern.literal_prefix(), message);
    let nan = search.arguments.iter().find(|(_, value)| has_nan(value));
    let nan = nan.map(|(name, _)| {
        let message = format!("the argument `${name}` holds NaN, which differs from every value: pass a number or null");
        note(NoteKind::TypeMismatch, message)
    });
    let of_formulas = criteria
        .formulas()
        .flat_map(|formula| formula.notes(has_seen_all));
    let of_formulas = of_formulas.map(|found| match found {
        FormulaNote::UnknownField(name) => note(
            NoteKind::UnknownField,
            format!("no record has the field `{name}` (a string needs double quotes)"),
        ),
        FormulaNote::Mismatch(message) => note(NoteKind::TypeMismatch, message.to_owned()),
    });
    let of_rows = rows
        .notes()
        .map(|message| note(NoteKind::UnknownField, message));
    nan.into_iter()
        .chain(of_formulas)
        .chain(of_rows)
        .take(SEARCH_FIELDS_MAX)
        .collect()
}

fn has_nan(value: &Value) -> bool {
    match value.as_list() {
        Some(items) => items.iter().any(has_nan),
        None => matches!(value, Value::Float(number) if number.is_nan()),
    }
}
