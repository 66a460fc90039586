//! One search on one tree.

use dhlrs_bag::{BagNode, Timestamp, Tree, Value};
use dhlrs_rules::Formula;
use dhlrs_wire::{Refusal, RefusalKind, SEARCH_FIELDS_MAX, SEARCH_RECORDS_MAX, Search};

use super::cursor::Cursor;
use super::order::{Leaders, Ranked};
use super::records::Records;
use super::rows::Rows;
use crate::port::work::Outcome;

/// The most work of one formula: the records times its parts, and more for long texts and lists.
const FORMULA_STEPS_MAX: u64 = 1 << 28;
/// The most bytes of the sort values of one record. With its path, they fit a cursor.
const SORT_BYTES_MAX: usize = 2 << 10;
/// The bytes of a text that a sort compares, so that one long text fails no query.
const SORT_TEXT_BYTES_MAX: usize = 500;

struct Scan {
    filter: Option<Formula>,
    sort: Option<Formula>,
}

pub(super) fn run(tree: &Tree, search: &Search, now: Timestamp) -> Result<Outcome, Refusal> {
    let (mut scan, mut rows, limit) = (
        Scan::new(search, now)?,
        Rows::new(search)?,
        search.limit as usize,
    );
    let cursor = search
        .after
        .as_deref()
        .map(|text| Cursor::parse(search, text))
        .transpose()?;
    let records = Records::at(tree, &search.pattern);
    // One more than the limit tells whether a cursor is needed.
    let mut found = match cursor {
        _ if limit == 0 => Vec::new(),
        cursor if let Some(keys) = scan.sort.as_ref().map(Formula::order) => scan.sorted(
            &records,
            Leaders::new(limit + 1, keys, search.is_descending, cursor),
        )?,
        cursor => {
            let rest = cursor.map_or(Ok(0..records.len()), |cursor| {
                cursor.rest(tree, &records, search.is_descending)
            })?;
            scan.first(records.between(rest, search.is_descending), limit + 1)?
        }
    };
    let mut taken = 0;
    while taken < limit.min(found.len()) && rows.push(found[taken].0)? {
        taken += 1;
    }
    let last = (taken < found.len()).then(|| found.swap_remove(taken - 1));
    let after = last
        .map(|(record, values)| Cursor::after(search, tree, &records, record, values))
        .transpose()?;
    let count = search.counts.then(|| scan.count(&records)).transpose()?;
    // A field that the visited records lack may be in the others.
    let has_seen_all =
        search.counts || search.sort.is_some() || search.after.is_none() && after.is_none();
    let formulas = scan.filter.iter().chain(&scan.sort);
    let notes = nan_note(search)
        .into_iter()
        .chain(formulas.flat_map(|formula| formula.notes(has_seen_all)))
        .chain(rows.notes())
        .chain(flat_list_note(tree, search))
        .take(SEARCH_FIELDS_MAX)
        .collect();
    Ok(Outcome {
        pages: rows.pages,
        count,
        after,
        notes,
    })
}

fn nan_note(search: &Search) -> Option<String> {
    let (name, _) = search.arguments.iter().find(|(_, value)| has_nan(value))?;
    Some(format!(
        "the argument `${name}` holds NaN, which differs from every value: pass a number or null"
    ))
}

fn has_nan(value: &Value) -> bool {
    match value.as_list() {
        Some(items) => items.iter().any(has_nan),
        None => matches!(value, Value::Float(number) if number.is_nan()),
    }
}

fn flat_list_note(tree: &Tree, search: &Search) -> Option<String> {
    let path = search.pattern.literal_prefix();
    tree.node(&path)?.value()?.as_list()?.first()?;
    Some(format!(
        "`{path}` is a list of scalars, which is one value and has no records"
    ))
}

impl Scan {
    fn new(search: &Search, now: Timestamp) -> Result<Self, Refusal> {
        let invalid = |message: String| Refusal::new(RefusalKind::Invalid, message);
        if search.limit as usize > SEARCH_RECORDS_MAX {
            return Err(invalid(format!(
                "the limit of a query is at most {SEARCH_RECORDS_MAX}: go on with its cursor"
            )));
        }
        if let Some(name) = ["label", "value"]
            .into_iter()
            .find(|name| search.arguments.get(name).is_some())
        {
            return Err(invalid(format!(
                "`${name}` is the {name} of the record: give the argument another name"
            )));
        }
        if search.pattern.query().is_some() {
            return Err(invalid(
                "a query finds records, not attributes: test one with field(\"?name\")".to_owned(),
            ));
        }
        let parse = |name: &str, text: &Option<String>, are_tests| {
            let parsed = text
                .as_deref()
                .map(|text| Formula::parse(text, &search.arguments, now, are_tests));
            parsed
                .transpose()
                .map_err(|mistake| invalid(format!("{name}:{mistake}")))
        };
        Ok(Self {
            filter: parse("where", &search.filter, true)?,
            sort: parse("sort", &search.sort, false)?,
        })
    }

    fn admits(&mut self, record: BagNode<'_>) -> Result<bool, Refusal> {
        if self
            .filter
            .iter()
            .chain(&self.sort)
            .any(|formula| formula.steps() > FORMULA_STEPS_MAX)
        {
            let message = format!(
                "the query takes over {FORMULA_STEPS_MAX} steps: narrow its pattern, or shorten its expressions"
            );
            return Err(Refusal::new(RefusalKind::TooLarge, message));
        }
        Ok(self
            .filter
            .as_mut()
            .is_none_or(|filter| filter.holds(record)))
    }

    fn first<'a>(
        &mut self,
        mut records: impl Iterator<Item = BagNode<'a>>,
        wanted: usize,
    ) -> Result<Vec<Ranked<'a>>, Refusal> {
        let mut found = Vec::new();
        while found.len() < wanted
            && let Some(record) = records.next()
        {
            found.extend(self.admits(record)?.then(|| (record, Vec::new())));
        }
        Ok(found)
    }

    fn sorted<'a>(
        &mut self,
        records: &Records<'a>,
        mut leaders: Leaders<'a>,
    ) -> Result<Vec<Ranked<'a>>, Refusal> {
        let mut values = Vec::new();
        for record in records.all() {
            if self.admits(record)?
                && let Some(sort) = &mut self.sort
            {
                sort.evaluate(record, &mut values);
                for value in &mut values {
                    if let Some(text) = value
                        .as_text()
                        .filter(|text| text.len() > SORT_TEXT_BYTES_MAX)
                    {
                        *value = text[..text.floor_char_boundary(SORT_TEXT_BYTES_MAX)].into();
                    }
                }
                if values.iter().map(Value::encoded_bytes).sum::<usize>() > SORT_BYTES_MAX {
                    let message = format!(
                        "the sort values of {} have over {SORT_BYTES_MAX} bytes: sort by a shorter field",
                        record.path()
                    );
                    return Err(Refusal::new(RefusalKind::TooLarge, message));
                }
                leaders.offer(record, &values);
            }
        }
        Ok(leaders.finish())
    }

    fn count(&mut self, records: &Records<'_>) -> Result<u64, Refusal> {
        match self.filter {
            None => Ok(records.len() as u64),
            Some(_) => records
                .all()
                .map(|record| self.admits(record).map(u64::from))
                .sum(),
        }
    }
}
