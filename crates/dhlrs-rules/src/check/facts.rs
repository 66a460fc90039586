//! Checks `fact` declarations.

use std::collections::BTreeSet;

use dhlrs_bag::Text;
use dhlrs_expr::{SpannedToken, Word, ZONE_NAMES, is_step_name, is_zone, tokens};
use dhlrs_path::{Path, Pattern, PatternStep, StoreName};

use super::{Checked, Checker, Use, list_names};
use crate::{
    FIELDS_MAX, FactField, FactType, FieldKind, KEY_FIELDS_MAX, MistakeKind, Origin, Source,
    WORD_BYTES_MAX,
    syntax::{FactLine, FieldTree},
};

/// The built-in type whose only fact contains the current time, to the minute.
const CLOCK: &str = "Clock";

impl Checker<'_> {
    /// Adds the built-in type `Clock` if the source uses it without declaring a type of that name. Returns the byte
    /// offset of the first use.
    pub(super) fn add_clock(&mut self) -> Option<usize> {
        if self.by_name.contains_key(CLOCK) || !self.text.contains(CLOCK) {
            return None;
        }
        let words = tokens(self.text, false).ok()?;
        let spelled = |word: &SpannedToken| &self.text[word.start..word.end];
        let is_use =
            |pair: &&[SpannedToken]| spelled(&pair[0]) == CLOCK && spelled(&pair[1]) == "(";
        let first = words.windows(2).find(is_use)?[0].start;
        let at = FactField {
            name: Text::new("at"),
            kind: FieldKind::Timestamp,
            origin: Origin::Given,
        };
        let index = self.types.len();
        self.by_name.insert(Text::new(CLOCK), index);
        self.types.push(FactType {
            name: Text::new(CLOCK),
            fields: vec![at],
            source: None,
            key: Vec::new(),
            fresh_ns: None,
            has_time: false,
        });
        self.clock = Some(index);
        Some(first)
    }

    pub(super) fn refuse_emitted_clock(&mut self, at: usize) {
        if self
            .clock
            .is_some_and(|clock| self.emitted.contains_key(&clock))
        {
            let message = "Clock is built in, and no rule can produce it; choose another name, or add a line `fact Clock(…)`";
            self.mistakes
                .push(self.mistake(MistakeKind::Name, at, message));
        }
    }

    pub(super) fn fact(&mut self, line: &FactLine) {
        let fact = match self.fact_type(line) {
            Ok(fact) => fact,
            Err(mistake) => {
                self.mistakes.push(mistake);
                return;
            }
        };
        let index = self.types.len();
        if self.by_name.insert(fact.name.clone(), index).is_some() {
            let message = format_args!("{} has two `fact` lines; remove one", fact.name);
            let mistake = self.mistake(MistakeKind::Name, line.name.at, message);
            self.mistakes.push(mistake);
        }
        self.types.push(fact);
    }

    fn fact_type(&mut self, line: &FactLine) -> Checked<FactType> {
        if line.fields.len() > FIELDS_MAX {
            let message = format_args!("{} fields, limit {FIELDS_MAX}", line.fields.len());
            return self.wrong(MistakeKind::Limit, line.name.at, message);
        }
        let words = line.fields.iter().map(|field| &field.name);
        for word in words.chain([&line.name]) {
            if word.text.len() > WORD_BYTES_MAX {
                let message = format_args!(
                    "this name has {} bytes, limit {WORD_BYTES_MAX}",
                    word.text.len()
                );
                return self.wrong(MistakeKind::Limit, word.at, message);
            }
        }
        if let Some(word) = line.key.as_ref().and_then(|key| key.get(KEY_FIELDS_MAX)) {
            let message =
                format_args!("a key must have at most {KEY_FIELDS_MAX} fields; leave some out");
            return self.wrong(MistakeKind::Limit, word.at, message);
        }
        let is_read = line.pattern.is_some();
        let mut fields: Vec<FactField> = Vec::new();
        for field in &line.fields {
            if fields.iter().any(|known| *known.name == *field.name.text) {
                let message = format_args!("\"{}\" appears twice; remove one", field.name.text);
                return self.wrong(MistakeKind::Name, field.name.at, message);
            }
            fields.push(self.field(field, is_read)?);
        }
        let source = match &line.pattern {
            Some(pattern) => Some(self.source(pattern, line, &mut fields)?),
            None => None,
        };
        let mut fact = FactType {
            name: Text::new(&line.name.text),
            fields,
            source,
            key: Vec::new(),
            fresh_ns: line.fresh.map(|fresh| fresh.ns),
            has_time: line.time.is_some(),
        };
        if let Some((path, zone)) = &line.time {
            self.add_time(&mut fact, path, zone.as_ref())?;
        }
        for name in line.key.iter().flatten() {
            if is_read {
                let message = "a fact with `at` is identified by its path; leave out `key`";
                return self.wrong(MistakeKind::Place, name.at, message);
            }
            let Some(index) = fact.field(&name.text) else {
                let known = list_names(fact.fields.iter().map(|field| field.name.as_str()));
                let message = format_args!(
                    "{} has no field \"{}\" for its key; it has {known}",
                    fact.name, name.text
                );
                return self.wrong(MistakeKind::Name, name.at, message);
            };
            if fact.key.contains(&index) {
                let message = format_args!("\"{}\" appears twice in the key", name.text);
                return self.wrong(MistakeKind::Name, name.at, message);
            }
            fact.key.push(index);
        }
        if let Some(fresh) = line.fresh.filter(|_| !is_read) {
            let message = "`fresh` applies only to facts that are read from a store; add `at`, or remove `fresh`";
            return self.wrong(MistakeKind::Place, fresh.at, message);
        }
        Ok(fact)
    }

    fn add_time(&self, fact: &mut FactType, path: &Word, zone: Option<&Word>) -> Checked<()> {
        if fact.field("time").is_some() {
            let message =
                "`time` adds the field \"time\"; remove or rename the other field of that name";
            return self.wrong(MistakeKind::Name, path.at, message);
        }
        let Some(source) = &mut fact.source else {
            let message = "`time` applies only to facts that are read from a store, and conclusions inherit it; add `at`, or remove `time`";
            return self.wrong(MistakeKind::Place, path.at, message);
        };
        if let Some(zone) = zone.filter(|zone| !is_zone(&zone.text)) {
            let message = format_args!(
                "there is no time zone {:?}; write an offset like \"+02:00\", {ZONE_NAMES}",
                zone.text
            );
            return self.wrong(MistakeKind::Name, zone.at, message);
        }
        source.time = Some(fact.fields.len());
        source.zone = zone.map(|zone| Text::new(&zone.text));
        fact.fields.push(FactField {
            name: Text::new("time"),
            kind: FieldKind::Timestamp,
            origin: Origin::Path(self.place_of_value(path)?),
        });
        Ok(())
    }

    fn field(&self, field: &FieldTree, is_read: bool) -> Checked<FactField> {
        let kind = match &field.kind {
            None => FieldKind::Any,
            Some(name) => match FieldKind::named(&name.text) {
                Some(kind) => kind,
                None => {
                    let message = format_args!(
                        "there is no value type \"{}\"; expected one of bool, int, float, decimal, number, \
                         text, timestamp, list",
                        name.text
                    );
                    return self.wrong(MistakeKind::Name, name.at, message);
                }
            },
        };
        let name = Text::new(&field.name.text);
        let origin = match (&field.from, is_read) {
            (Some(from), true) => Origin::Path(self.place_of_value(from)?),
            (Some(from), false) => {
                let message =
                    "only a type with `at` can read its fields from a path; leave out `= \"…\"`";
                return self.wrong(MistakeKind::Place, from.at, message);
            }
            (None, true) => match Path::from_labels([&*name]) {
                Ok(path) => Origin::Path(path),
                Err(cause) => return self.wrong(MistakeKind::Name, field.name.at, cause),
            },
            (None, false) => Origin::Given,
        };
        Ok(FactField { name, kind, origin })
    }

    fn place_of_value(&self, from: &Word) -> Checked<Path<'static>> {
        let path = match Path::parse(&from.text) {
            Ok(path) => path.into_owned(),
            Err(cause) => {
                let message =
                    format_args!("expected a path relative to the fact's bag node: {cause}");
                return self.wrong(MistakeKind::Syntax, from.at, message);
            }
        };
        let attributes = path.query().map_or(1, |query| query.names().count());
        if !path.labels_only() || attributes != 1 {
            let message = "this path may contain only labels and at most one attribute, as in \"place.lat\" or \"?unit\"";
            return self.wrong(MistakeKind::Syntax, from.at, message);
        }
        Ok(path)
    }

    /// Reads `STORE/PATTERN`. Its named steps become fields.
    fn source(
        &self,
        place: &Word,
        line: &FactLine,
        fields: &mut Vec<FactField>,
    ) -> Checked<Source> {
        if self.how == Use::Alone {
            let message = "`at` needs a store, but these rules get their facts from your program; leave out `at`";
            return self.wrong(MistakeKind::Place, place.at, message);
        }
        let syntax =
            |message: &dyn std::fmt::Display| self.mistake(MistakeKind::Syntax, place.at, message);
        let example = "write it like \"field/wells.{well}\"";
        let Some((store, steps)) = place.text.split_once('/') else {
            return Err(syntax(&format_args!(
                "the store's name is missing; {example}"
            )));
        };
        let store = StoreName::new(store)
            .map_err(|cause| syntax(&format_args!("invalid store name: {cause}; {example}")))?;
        let pattern = Pattern::parse(steps)
            .map_err(|cause| syntax(&format_args!("invalid pattern: {cause}; {example}")))?;
        if pattern.query().is_some() || steps.is_empty() {
            return Err(syntax(&format_args!(
                "the pattern must match bag nodes; {example}"
            )));
        }
        let mut names = BTreeSet::new();
        let mut texts = Vec::new();
        for (index, (step, text)) in pattern.steps().zip(pattern.step_texts()).enumerate() {
            let label = match step {
                PatternStep::Label(label) => label,
                PatternStep::Any => {
                    texts.push("*");
                    continue;
                }
                PatternStep::AnyDepth | PatternStep::Displaced { .. } => {
                    let message = "each step must be a label, `*` or `{name}`; `**` and `~` have no meaning here";
                    return Err(syntax(&message));
                }
            };
            let name = label
                .strip_prefix('{')
                .and_then(|rest| rest.strip_suffix('}'));
            let Some(name) = name else {
                texts.push(text);
                continue;
            };
            if !is_step_name(name) || !names.insert(name.to_owned()) {
                let message =
                    format_args!("`{{{name}}}` must be a valid, unique name, as in `{{well}}`");
                return Err(syntax(&message));
            }
            texts.push("*");
            let origin = Origin::Step(index);
            let declared = line
                .fields
                .iter()
                .position(|field| *field.name.text == *name);
            match declared {
                Some(at) if line.fields[at].from.is_some() => {
                    let message = format_args!(
                        "\"{name}\" already gets its value from the `at` pattern; leave out its `= \"…\"`"
                    );
                    return self.wrong(MistakeKind::Place, line.fields[at].name.at, message);
                }
                Some(at) => {
                    let kind = line.fields[at]
                        .kind
                        .as_ref()
                        .map_or(FieldKind::Text, |_| fields[at].kind);
                    fields[at] = FactField {
                        kind,
                        origin,
                        ..fields[at].clone()
                    };
                }
                None => fields.push(FactField {
                    name: Text::new(name),
                    kind: FieldKind::Text,
                    origin,
                }),
            }
        }
        let pattern = Pattern::parse(&texts.join("."))
            .map_err(|cause| syntax(&format_args!("invalid pattern: {cause}; {example}")))?;
        Ok(Source {
            store,
            pattern,
            time: None,
            zone: None,
            passed: BTreeSet::new(),
        })
    }
}
