//! One search on one tree.

use dhlrs_bag::{Timestamp, Tree, marks};
use dhlrs_expr::{Conditions, Formula};
use dhlrs_store_core::port::work::{Extent, Outcome};
use dhlrs_store_core::state::State;
use dhlrs_wire::{Refusal, RefusalKind, SEARCH_RECORDS_MAX, Search, SearchPurpose};

use crate::criteria::{Criteria, regexes_in};
use crate::cursor::Cursor;
use crate::lazy_fields::LazyFields;
use crate::notes;
use crate::plan::{Plan, Shortcuts};
use crate::records::{Records, bag_of};
use crate::rows::{RESULT_BYTES_MAX, Rows, json_rows};

/// The limit on the steps, and on the returned bag nodes, of a search that the store runs inline: about 0.5 ms.
const QUICK_STEPS_MAX: u64 = 1_024;
/// A search is slow if it examines this many more records than it returns.
const SLOW_VISITS_MIN: u64 = 10_000;

pub(crate) fn run(
    tree: &Tree,
    shortcuts: &Shortcuts,
    lazy: LazyFields,
    search: &Search,
    now: Timestamp,
) -> Result<Outcome, Refusal> {
    let expanded = marks::expanded(tree, &search.pattern)
        .map_err(|error| Refusal::new(RefusalKind::TooLarge, error))?;
    let tree = expanded.as_deref().unwrap_or(tree);
    find(
        tree,
        shortcuts,
        lazy,
        search,
        Criteria::new(search, now, true)?,
    )
}

/// Runs a search inline if that is cheaper than handing it to another thread. `None`: the search needs [`run`].
pub(crate) fn run_quickly(
    state: &State,
    shortcuts: &Shortcuts,
    search: &Search,
    now: Timestamp,
) -> Option<Outcome> {
    let names_label = search.filter.iter().any(|text| text.contains("$label"));
    let has_shortcuts = !shortcuts.indexes.is_empty()
        || shortcuts.matches.is_some()
        || shortcuts.finds_labels && names_label;
    // Resuming from a cursor in tree order may require a walk over all records.
    if !has_shortcuts || regexes_in(search) > 0 || search.sort.is_none() && search.after.is_some() {
        return None;
    }
    let mut criteria = Criteria::new(search, now, false).ok()?;
    criteria.steps_max = QUICK_STEPS_MAX;
    let lazy = LazyFields::of(state, &search.pattern);
    find(&state.published.tree, shortcuts, lazy, search, criteria).ok()
}

fn find(
    tree: &Tree,
    shortcuts: &Shortcuts,
    lazy: LazyFields,
    search: &Search,
    mut criteria: Criteria,
) -> Result<Outcome, Refusal> {
    let none = Shortcuts::default();
    let reads_bindings = criteria
        .formulas()
        .any(|formula| lazy.may_provide(&search.pattern, formula));
    let shortcuts = if reads_bindings { &none } else { shortcuts };
    criteria.lazy = Some(lazy);
    let is_quick = criteria.steps_max == QUICK_STEPS_MAX;
    let mut rows = Rows::new(search)?;
    let limit = search.limit as usize;
    let cursor = search
        .after
        .as_deref()
        .map(|text| Cursor::parse(search, text))
        .transpose()?;
    let records = Records::at(tree, &search.pattern);
    let conditions = criteria.conditions(tree);
    let sort_field = criteria.sort.as_ref().and_then(Formula::first_field);
    let plan = Plan::new(
        &records,
        shortcuts,
        &conditions,
        sort_field,
        search.is_descending,
    );
    if is_quick && plan.is_scan() {
        return Err(criteria.too_long());
    }
    // Fetch one record more than the limit, to find out whether a cursor is needed.
    let mut found = match criteria.sort.as_ref().map(Formula::order) {
        _ if limit == 0 => Vec::new(),
        Some(order) => plan.sorted(&mut criteria, &order, cursor.as_ref(), limit + 1)?,
        None => {
            let rest = cursor.map_or(Ok(0..records.len()), |cursor| {
                cursor.rest(tree, &records, search.is_descending)
            })?;
            plan.first(&mut criteria, rest, limit + 1)?
        }
    };
    let count = search
        .counts
        .then(|| plan.count(&mut criteria))
        .transpose()?;
    // An index skips the values of other types. It orders values by type, so its two ends reveal a mismatch.
    for record in plan.samples() {
        criteria.admits(record)?;
    }
    if is_quick
        && found
            .iter()
            .flat_map(|(record, _)| record.walk())
            .nth(QUICK_STEPS_MAX as usize)
            .is_some()
    {
        return Err(criteria.too_long());
    }
    let wanted = limit.min(found.len());
    let json_rows = json_rows(search, found[..wanted].iter().map(|(record, _)| *record));
    let mut taken = if json_rows.is_some() { wanted } else { 0 };
    let is_part = matches!(search.purpose, SearchPurpose::Part { .. }) && search.sort.is_some();
    for (record, values) in &found[taken..wanted] {
        let cursor =
            is_part.then(|| Cursor::after(search, tree, &records, *record, values.clone()));
        if !rows.push(*record, cursor.transpose()?)? {
            break;
        }
        taken += 1;
    }
    if search.purpose == SearchPurpose::Whole && taken < found.len() {
        let message = format!(
            "the result exceeds {SEARCH_RECORDS_MAX} records or {} MiB: give a limit, or read all matches page by page",
            RESULT_BYTES_MAX >> 20
        );
        return Err(Refusal::new(RefusalKind::TooLarge, message));
    }
    let extent = match found.get(taken) {
        Some((record, values)) => Extent::Before(record.path(), values.clone()),
        None => Extent::All(
            found
                .iter()
                .map(|(record, _)| record.label().clone())
                .collect(),
        ),
    };
    let last = (taken < found.len()).then(|| found.swap_remove(taken - 1));
    let after = last
        .map(|(record, values)| Cursor::after(search, tree, &records, record, values))
        .transpose()?;
    let has_seen_all = plan.notes_as_scan
        && (search.counts || search.sort.is_some() || search.after.is_none() && after.is_none());
    if has_seen_all && !plan.is_scan() && (limit > 0 || search.counts) {
        criteria.look_for_fields(records.all())?;
    }
    let notes = notes::of(search, &criteria, &rows, has_seen_all);
    if search.purpose == SearchPurpose::Removal {
        // With a misspelt field or a type mismatch, `!=` matches every record. Only the first search of a removal counts.
        // Later ones lack the removed records, so their notes mean nothing.
        let note = notes.first().filter(|_| count > Some(0));
        if let Some(why) = note.map(|note| &note.message).or(criteria.doubt.as_ref()) {
            let outcome = if search.after.is_none() {
                "nothing was removed"
            } else {
                "the removal has stopped"
            };
            return Err(Refusal::new(
                RefusalKind::Invalid,
                format!("{outcome}, because {why}"),
            ));
        }
    }
    // If the search produced a note, the field may be misspelt.
    let wants_index = criteria.visits >= SLOW_VISITS_MIN + taken as u64
        && notes.is_empty()
        && search.purpose != SearchPurpose::Removal
        && !reads_bindings
        && bag_of(&search.pattern).is_some();
    Ok(Outcome {
        pages: rows.pages,
        json_rows: json_rows.unwrap_or_default(),
        count,
        after,
        notes,
        has_records: records.len() > 0,
        extent,
        unindexed_field: wants_index
            .then(|| unindexed_field(&criteria, &conditions, shortcuts))
            .flatten(),
    })
}

/// Returns the field whose index would probably help most.
fn unindexed_field(
    criteria: &Criteria,
    conditions: &Conditions,
    shortcuts: &Shortcuts,
) -> Option<String> {
    let nested = conditions.nested_tests();
    let tested = |is_equality| {
        let tests = conditions.tests.iter().chain(nested.iter().copied());
        tests
            .filter(move |test| test.is_equality() == is_equality && !test.is_label_lookup())
            .map(|test| test.field.as_str())
    };
    let sorted = criteria.sort.as_ref().and_then(Formula::first_field);
    let mut fields = tested(true).chain(sorted).chain(tested(false));
    fields
        .find(|field| {
            shortcuts
                .indexes
                .iter()
                .all(|index| index.declared.field != *field)
        })
        .map(str::to_owned)
}
