//! The filter and the sort of a search, with counters for their evaluation cost.

use dhlrs_bag::{BagNode, Timestamp, Tree, Value};
use dhlrs_expr::{Conditions, Formula};
use dhlrs_wire::{Refusal, RefusalKind, SEARCH_RECORDS_MAX, Search, SearchPurpose};

use crate::lazy_fields::LazyFields;
use crate::order::cut_text;

/// The work limit of one formula: the number of records times the number of the formula's parts, plus extra for long
/// strings and lists.
const FORMULA_STEPS_MAX: u64 = 1 << 28;
/// The maximum number of items of `in`, operands of `or` and prefixes that one search looks up.
const LOOKUPS_MAX: u64 = 8_192;
/// The cost of one lookup, in steps.
const LOOKUP_STEPS: u64 = 16;
/// The maximum size in bytes of the sort values of one record. Together with the record's path, the values fit into a
/// cursor.
const SORT_BYTES_MAX: usize = 2 << 10;

#[derive(Debug)]
pub(crate) struct Criteria {
    pub(crate) filter: Option<Formula>,
    pub(crate) sort: Option<Formula>,
    /// The number of records that were examined.
    pub(crate) visits: u64,
    /// The limit on the steps of each formula, and on the number of visited records.
    pub(crate) steps_max: u64,
    /// `None`: values that are not resolved count as null.
    pub(crate) lazy: Option<LazyFields>,
    pub(crate) is_removal: bool,
    /// For a removal: a description of the first match that a missing field decides.
    pub(crate) doubt: Option<String>,
}

/// Returns an upper bound on the number of regular expressions in a search. Each can take milliseconds to compile.
pub(crate) fn regexes_in(search: &Search) -> usize {
    let texts = search.filter.iter().chain(&search.sort);
    texts.map(|text| text.matches("matches").count()).sum()
}

impl Criteria {
    /// The store's own thread does not allow large regular expressions.
    pub(crate) fn new(
        search: &Search,
        now: Timestamp,
        allows_large_regexes: bool,
    ) -> Result<Self, Refusal> {
        let invalid = |message: String| Refusal::new(RefusalKind::Invalid, message);
        if search.limit as usize > SEARCH_RECORDS_MAX {
            return Err(invalid(format!(
                "the limit of a query must be at most {SEARCH_RECORDS_MAX}: continue with its cursor"
            )));
        }
        if let Some(name) = ["label", "value"]
            .into_iter()
            .find(|name| search.arguments.get(name).is_some())
        {
            return Err(invalid(format!(
                "`${name}` is reserved for the {name} of the record: give the argument another name"
            )));
        }
        if search.pattern.query().is_some() {
            return Err(invalid(
                "a query finds records, not attributes: test an attribute with field(\"?name\")"
                    .to_owned(),
            ));
        }
        let parse = |name: &str, text: &Option<String>, are_tests| {
            let parsed = text.as_deref().map(|text| {
                Formula::parse(
                    text,
                    &search.arguments,
                    now,
                    are_tests,
                    allows_large_regexes,
                )
            });
            parsed
                .transpose()
                .map_err(|mistake| invalid(format!("{name}:{mistake}")))
        };
        Ok(Self {
            filter: parse("where", &search.filter, true)?,
            sort: parse("sort", &search.sort, false)?,
            visits: 0,
            steps_max: FORMULA_STEPS_MAX,
            lazy: None,
            is_removal: search.purpose == SearchPurpose::Removal,
            doubt: None,
        })
    }

    pub(crate) fn formulas(&self) -> impl Iterator<Item = &Formula> {
        self.filter.iter().chain(&self.sort)
    }

    pub(crate) fn steps(&self) -> u64 {
        self.formulas()
            .map(Formula::steps)
            .fold(self.visits, u64::max)
    }

    pub(crate) fn conditions(&self, tree: &Tree) -> Conditions {
        let lookups_max = LOOKUPS_MAX.min(self.steps_max / LOOKUP_STEPS) as usize;
        self.filter
            .as_ref()
            .map(|filter| filter.conditions(tree.root(), lookups_max))
            .unwrap_or_default()
    }

    /// Looks at records until each field of the filter has been seen, so that only a field that all of them lack stays unknown.
    pub(crate) fn look_for_fields<'a>(
        &mut self,
        records: impl Iterator<Item = BagNode<'a>>,
    ) -> Result<(), Refusal> {
        let Some(filter) = &mut self.filter else {
            return Ok(());
        };
        let mut searched = records.take_while(|record| !filter.look_for_fields(*record));
        if searched.nth(self.steps_max as usize).is_some() {
            return Err(self.too_long());
        }
        Ok(())
    }

    pub(crate) fn admits(&mut self, record: BagNode<'_>) -> Result<bool, Refusal> {
        self.visits += 1;
        if self.steps() > self.steps_max {
            return Err(self.too_long());
        }
        let Some(filter) = &mut self.filter else {
            return Ok(true);
        };
        let holds = filter.holds(record);
        if let Some(lazy) = &self.lazy {
            lazy.check(filter, record)?;
        }
        if holds && self.is_removal && self.doubt.is_none() {
            self.doubt = filter.deciding_null(record).map(|field| {
                format!(
                    "`{}` matches only because it has no `{field}`: compare `{field}` with null, to keep or to remove such records",
                    record.path()
                )
            });
        }
        Ok(holds)
    }

    pub(crate) fn too_long(&self) -> Refusal {
        let message = format!(
            "the query needs more than {} steps: narrow its pattern, or shorten its expressions",
            self.steps_max
        );
        Refusal::new(RefusalKind::TooLarge, message)
    }

    /// Replaces `values` by the sort values of the record.
    pub(crate) fn rank(
        &mut self,
        record: BagNode<'_>,
        values: &mut Vec<Value>,
    ) -> Result<(), Refusal> {
        if let Some(sort) = &mut self.sort {
            sort.evaluate(record, values);
            if let Some(lazy) = &self.lazy {
                lazy.check(sort, record)?;
            }
            if self.is_removal && self.doubt.is_none() {
                self.doubt = sort.deciding_null(record).map(|field| {
                    format!(
                        "`{}` has no `{field}` to sort by: add `{field} != null` to the filter",
                        record.path()
                    )
                });
            }
        }
        values.iter_mut().for_each(cut_text);
        if values.iter().map(Value::encoded_bytes).sum::<usize>() > SORT_BYTES_MAX {
            let message = format!(
                "the sort values of {} exceed the limit of {SORT_BYTES_MAX} bytes: sort by a shorter field",
                record.path()
            );
            return Err(Refusal::new(RefusalKind::TooLarge, message));
        }
        Ok(())
    }
}
