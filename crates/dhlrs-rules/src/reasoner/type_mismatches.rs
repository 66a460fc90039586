//! Counts and reports values that the rules cannot use.

use dhlrs_bag::Text;
use dhlrs_expr::{MismatchKind, is_mixed};

use super::Reasoner;
use crate::{FieldKind, TypeMismatch, changes::Change, type_mismatch::Site};

impl Reasoner {
    /// The type mismatches since the rule set was loaded: values that could not be converted, and strings that were
    /// compared with numbers or timestamps. [`Step::warnings`](crate::Step::warnings) reports each location once.
    pub fn misfits(&self) -> Vec<TypeMismatch> {
        let mismatches = self.network.faults.mismatches.borrow();
        let mismatches = mismatches.iter().map(|(site, counted)| TypeMismatch {
            place: self.place_of(site),
            count: counted.count,
            example: counted.example.clone(),
        });
        mismatches.collect()
    }

    /// Returns warnings about the present facts: a field that no fact has, and conclusions that compete for a key. O(facts).
    #[must_use]
    pub fn fact_warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for (fact, node) in self.rules.types.iter().zip(&self.planned.types) {
            let name = &fact.name;
            let contested = self.network.contested(*node);
            if let Some(label) = contested.iter().min() {
                warnings.push(format!(
                    "several matches emit different values under the same key of {name} (affected keys: {}, such as \
                     {label}). Only the greatest values are kept: to keep all of them, add a field to the key", contested.len()));
            }
            let table = &self.network.tables[self.network.table_of(*node) as usize];
            let Some(source) = fact.source().filter(|_| table.present().next().is_some()) else {
                continue;
            };
            for (index, field) in (0..).zip(&fact.fields) {
                // The field `time` is never null, because the arrival stands in for it.
                let lacks_time = source.time == Some(index as usize)
                    && self.clocks.keys().all(|key| key.0 != *name);
                if lacks_time
                    || table
                        .present()
                        .all(|slot| table.value(slot, index).is_null())
                {
                    warnings.push(format!(
                        "no {name} has a value for the field {}: \
                         compare its `fact` line with the data at {}/{}",
                        field.name, source.store, source.pattern
                    ));
                }
            }
        }
        warnings
    }

    /// Returns a warning for each `fact` line whose pattern matches no bag node.
    #[must_use]
    pub fn pattern_warnings(&self) -> Vec<String> {
        let types = self.rules.types.iter().zip(&self.planned.types);
        let warnings = types.filter_map(|(fact, node)| {
            let source = fact.source()?;
            let table = &self.network.tables[self.network.table_of(*node) as usize];
            table.present().next().is_none().then(|| {
                format!(
                    "there is no {}, because nothing matches {}/{}",
                    fact.name, source.store, source.pattern
                )
            })
        });
        warnings.collect()
    }

    pub(super) fn report_type_mismatches(&mut self) {
        for (site, counted) in self.network.faults.mismatches.borrow_mut().iter_mut() {
            if !std::mem::replace(&mut counted.is_reported, true) {
                let (place, example) = (self.place_of(site), &counted.example);
                let line = format!(
                    "rules cannot use {place}: {example}. `dhlrs rules status` counts further cases"
                );
                self.agenda.warnings.push(Text::from(line));
            }
        }
    }

    /// Counts a type mismatch in one field of a changed fact.
    pub(super) fn note_type_mismatch(
        &self,
        change: &Change,
        (fact, field): (usize, usize),
        problem: MismatchKind,
    ) {
        let table = self.network.table_of(self.planned.types[fact]);
        if let Some(value) = change.values.as_ref().and_then(|values| values.get(field)) {
            let field = Some((table, field as u32));
            self.network.faults.note(field, &change.id, value, problem);
        }
    }

    /// Counts the type mismatches in a changed fact's lookup fields. A hash lookup never finds a value of the wrong
    /// type, so no later comparison would count the mismatch.
    pub(super) fn note_lookups(&self, change: &Change, fact: usize) {
        for (place, kind) in self.rules.lookups.range((fact, 0)..(fact + 1, 0)) {
            let value = change
                .values
                .as_ref()
                .and_then(|values| values.get(place.1));
            // This check is sufficient for most values.
            let value =
                value.filter(|value| value.as_text().is_some() != (*kind == FieldKind::Text));
            if value.is_some_and(|value| is_mixed(FieldKind::of(value), *kind)) {
                self.note_type_mismatch(change, *place, MismatchKind::Comparison(*kind));
            }
        }
    }

    fn place_of(&self, site: &Site) -> Text {
        let named = site.field.and_then(|(table, index)| {
            let mut types = self.rules.types.iter().zip(&self.planned.types);
            let (fact, _) = types.find(|(_, node)| self.network.table_of(**node) == table)?;
            let field = fact.fields.get(index as usize)?;
            Some(Text::from(format!("{}.{}", fact.name, field.name)))
        });
        named.unwrap_or_else(|| Text::new("a computed value"))
    }
}
