//! Checks the option `per`, and finds the rules that need it.

use std::collections::BTreeSet;

use dhlrs_expr::{Expression, Field, Namespace};

use super::writes::{fields, tests};
use super::{Checked, Checker, conditions::names, names::place_of};
use crate::{
    MistakeKind, Origin,
    rules::{Holds, Rule, Test, Then},
    syntax::PerItem,
};

impl Checker<'_> {
    pub(super) fn per(&self, items: &[PerItem], rule: &mut Rule) -> Checked<()> {
        let mut places = Vec::new();
        for PerItem { variable, field } in items {
            let name = field.as_ref().map(|field| field.text.clone());
            rule.per_names.insert((variable.text.clone(), name));
            let Some(field) = field else {
                places.push(place_of(self.text, variable, &rule.places)? as u32);
                continue;
            };
            let names = names(rule, None);
            let (value, _) = names
                .resolver(self.text, &self.types)
                .member(variable, field)?;
            // A field alone could also mean one reaction for all facts with an equal value.
            let is_fact =
                |item: &PerItem| item.field.is_none() && item.variable.text == variable.text;
            if !items.iter().any(is_fact) {
                let message = format_args!(
                    "`per` must name the fact of a field too: write `per {0}, {0}.{1}`, or group equal values with \
                     `from … by {1}`",
                    variable.text, field.text
                );
                return self.wrong(MistakeKind::Name, variable.at, message);
            }
            if let Expression::Field(own) = &value
                && let Holds::Fact(fact) = rule.places[own.place as usize].holds
                && self.types[fact].source().and_then(|source| source.time)
                    == Some(own.index as usize)
            {
                let message = "`per` cannot name the field `time`, which a restart can change; add a field for the \
                               stored value to the `fact` line, such as `seen = \"last_seen\"`, and name that field";
                return self.wrong(MistakeKind::Name, field.at, message);
            }
            rule.per_fields.push(value);
        }
        rule.per = Some(places);
        Ok(())
    }

    /// Refuses a rule without `per` in which a changing field would repeat a call or restart a delay.
    pub(super) fn require_per(&mut self, rule: &Rule) {
        let (Then::React(actions), None) = (&rule.then, &rule.per) else {
            return;
        };
        // A call with `into` asks a question, whose answer must follow its arguments.
        let notifies = actions
            .call
            .as_ref()
            .is_some_and(|call| call.into.is_none());
        if !notifies && !rule.waits() {
            return;
        }
        let mut fields = BTreeSet::new();
        for value in actions.values() {
            value.visit(&mut |part| {
                if let Expression::Field(field) = part {
                    fields.extend(self.changing_field(rule, *field));
                }
            });
        }
        if !rule.waits() {
            fields.extend(self.untested_stamps(rule));
        }
        if fields.is_empty() {
            return;
        }
        let facts = Vec::from_iter(rule.places.iter().filter_map(|place| place.name.as_deref()));
        let facts = facts.join(", ");
        let fields = Vec::from_iter(fields).join(", ");
        let again = if rule.waits() {
            "restart the delay"
        } else {
            "call again"
        };
        let mut places = rule.places.iter();
        let has_unnamed = places.any(|place| place.name.is_none() && place.holds != Holds::Start);
        let unnamed = if has_unnamed {
            "; to react for each fact of a pattern without a variable, give it one, and list it too"
        } else {
            ""
        };
        let message = format_args!(
            "rule {} must have `per` after its name, because {fields} can change: write `per {facts}` to react once, \
             or `per {facts}, {fields}` to {again} at each change{unnamed}",
            rule.name
        );
        self.refuse_if_new(MistakeKind::Place, rule.at, message);
    }

    /// Returns the stamps that no condition tests. Their author may expect a call for each message.
    fn untested_stamps(&self, rule: &Rule) -> Vec<String> {
        let tests = rule.conditions.iter().flat_map(|own| tests(&own.what));
        let tested = Vec::from_iter(tests.flat_map(fields));
        let mut stamps = Vec::new();
        for (place, matched) in (0..).zip(&rule.places) {
            let (Holds::Fact(fact), Some(name)) = (matched.holds, &matched.name) else {
                continue;
            };
            for (index, field) in (0..).zip(&self.types[fact].fields) {
                if matches!(&field.origin, Origin::Path(path) if path.as_str().ends_with("?at"))
                    && !(tested.iter()).any(|own| (own.place, own.index) == (place, index))
                {
                    stamps.push(format!("{name}.{}", field.name));
                }
            }
        }
        stamps
    }

    /// The name of a field, such as `t.level`. `None`: the field identifies its fact, so `per` makes no difference.
    fn changing_field(&self, rule: &Rule, field: Field) -> Option<String> {
        let place = rule.places.get(field.place as usize)?;
        let index = field.index as usize;
        let name = match place.holds {
            Holds::Fact(number) => {
                let fact = &self.types[number];
                let field = fact.fields.get(index)?;
                let identifies = matches!(field.origin, Origin::Step(_))
                    || fact.key.contains(&index)
                    || fact.key.is_empty() && self.emitted.contains_key(&number);
                (!identifies).then_some(&field.name)?
            }
            Holds::Group(condition) => match &rule.conditions[condition].what {
                Test::From { by, fields, .. } if index >= by.len() => &fields.get(index)?.0,
                _ => return None,
            },
            Holds::Start => return None,
        };
        Some(format!("{}.{name}", place.name.as_ref()?))
    }
}
