//! Checks the actions of a rule: conclusions, or one reaction.

use dhlrs_bag::{Text, Value};
use dhlrs_expr::{Expression, SyntaxNode, Word};
use dhlrs_path::PatternStep;

use super::{
    Checked, Checker, Use,
    conditions::names,
    list_names,
    moments::has_now,
    names::{Names, field_of, place_of},
};
use crate::{
    FieldKind, MISTAKES_MAX, MistakeKind, Origin,
    rules::{Action, Actions, Call, Holds, Row, Rule, Then},
    syntax::{ActionKind, ActionTree, Delay, RowTree, RuleTree},
};

pub(super) fn then(checker: &mut Checker<'_>, tree: &RuleTree, rule: &Rule) -> Checked<Then> {
    let emits = |action: &&ActionTree| matches!(action.what, ActionKind::Emit(_));
    if let Some(first) = tree.actions.iter().find(emits) {
        return checker.emits(tree, rule, first.at).map(Then::Emit);
    }
    let mut actions = Actions::default();
    let mut store = None;
    for action in &tree.actions {
        checker.action(action, rule, &mut actions, &mut store)?;
    }
    Ok(Then::React(actions))
}

impl Checker<'_> {
    /// Records which types the rules emit, and which fields every `emit` of each type must set.
    pub(super) fn find_emitted(&mut self, rules: &[RuleTree]) {
        let actions = rules.iter().flat_map(|rule| &rule.actions);
        for action in actions {
            let (ActionKind::Emit(row)
            | ActionKind::Call {
                into: Some(row), ..
            }) = &action.what
            else {
                continue;
            };
            if let Some(fact) = self.by_name.get(&*row.name.text) {
                self.emitted.entry(*fact).or_insert_with(|| {
                    let mut names: Vec<Text> = row
                        .fields
                        .iter()
                        .map(|(name, _)| Text::new(&name.text))
                        .collect();
                    names.sort();
                    names
                });
            }
        }
    }

    fn emits(&mut self, tree: &RuleTree, rule: &Rule, first: usize) -> Checked<Vec<Row>> {
        let reacts = [
            tree.salience.map(|(at, _)| at),
            tree.per
                .as_ref()
                .and_then(|items| items.first())
                .map(|item| item.variable.at),
            tree.after.as_ref().map(Delay::at),
            tree.again,
        ];
        if let Some(at) = reacts.into_iter().flatten().next() {
            let message = "salience, per, after and again apply only to reactions, not to a rule that emits a conclusion";
            return self.wrong(MistakeKind::Place, at, message);
        }
        let mut rows = Vec::new();
        for action in &tree.actions {
            let ActionKind::Emit(row) = &action.what else {
                let message = format_args!(
                    "a rule that emits cannot also react; move this action to a second rule that matches the type \
                     emitted on line {}",
                    self.mistake(MistakeKind::Place, first, "").line()
                );
                return self.wrong(MistakeKind::Place, action.at, message);
            };
            rows.push(self.conclusion(row, &names(rule, None))?);
        }
        Ok(rows)
    }

    fn conclusion(&mut self, tree: &RowTree, names: &Names<'_>) -> Checked<Row> {
        let row = self.row_of_type(tree, names)?;
        let fact = &self.types[row.fact];
        if fact.source.is_some() {
            let message = format_args!(
                "{} is read from a store, so it cannot be emitted; write it with `put`",
                fact.name
            );
            return self.wrong(MistakeKind::Place, tree.name.at, message);
        }
        for key in &fact.key {
            if row.values[*key].is_none() {
                let message = format_args!(
                    "the key field \"{}\" is missing; add `{0}: …`",
                    fact.fields[*key].name
                );
                return self.wrong(MistakeKind::Name, tree.name.at, message);
            }
        }
        let mut fields: Vec<Text> = tree
            .fields
            .iter()
            .map(|(name, _)| Text::new(&name.text))
            .collect();
        fields.sort();
        if let Some(known) = self.emitted.get(&row.fact)
            && *known != fields
        {
            let known = list_names(known.iter().map(Text::as_str));
            let message = format_args!(
                "every rule that produces a {} must name the same fields, but another rule names {known}",
                fact.name
            );
            return self.wrong(MistakeKind::Name, tree.name.at, message);
        }
        let mut values = row.values.iter().flatten();
        if values.clone().any(has_now) {
            let message = "a conclusion cannot use `now`, because it would change all the time; emit a timestamp \
                field of a fact instead";
            return self.wrong(MistakeKind::Place, tree.name.at, message);
        }
        let is_computed = |value: &Expression| {
            !matches!(
                value,
                Expression::Field(_) | Expression::Value(_) | Expression::Number(_)
            )
        };
        if fact.key.is_empty()
            && values.any(is_computed)
            && self.expressions.warnings.len() < MISTAKES_MAX
        {
            let message = format!(
                "{0} has no key, so each new value of a computed field creates a separate conclusion; add `key …` \
                 to `fact {0}`",
                fact.name
            );
            let warning = self.mistake(MistakeKind::Warning, tree.name.at, message);
            self.expressions.warnings.push(warning);
        }
        Ok(row)
    }

    fn row_of_type(&mut self, tree: &RowTree, names: &Names<'_>) -> Checked<Row> {
        let fact = self.type_named(&tree.name)?;
        let mut values = vec![None; self.types[fact].fields.len()];
        for (name, node) in &tree.fields {
            let index = field_of(self.text, &self.types[fact], &name.text, name.at)?;
            let value = self.value_for(fact, index, node, names)?;
            if values[index].replace(value).is_some() {
                let message = format_args!("\"{}\" appears twice; remove one", name.text);
                return self.wrong(MistakeKind::Name, name.at, message);
            }
        }
        Ok(Row { fact, values })
    }

    fn value_for(
        &mut self,
        fact: usize,
        index: usize,
        node: &SyntaxNode,
        names: &Names<'_>,
    ) -> Checked<Expression> {
        let (value, kind) = self.expression(node, names)?;
        let field = &self.types[fact].fields[index];
        let is_null = value == Expression::Value(Value::Null);
        // Strings are parsed as the field's type, and every value converts to a string.
        let fits =
            kind.meets(field.kind) || kind == FieldKind::Text || field.kind == FieldKind::Text;
        if !fits && !is_null {
            let message = format_args!(
                "\"{}\" holds {}, but this value is of type {}; convert it, or change the `fact` line",
                field.name,
                field.kind.name(),
                kind.name()
            );
            return self.wrong(MistakeKind::Type, node.at, message);
        }
        Ok(value)
    }

    fn action(
        &mut self,
        action: &ActionTree,
        rule: &Rule,
        actions: &mut Actions,
        store: &mut Option<String>,
    ) -> Checked<()> {
        let names = names(rule, None);
        let has_call = actions.call.is_some();
        let is_write = !matches!(action.what, ActionKind::Call { .. } | ActionKind::Log(_));
        let is_call = matches!(action.what, ActionKind::Call { .. });
        if (has_call && is_write) || (is_call && (has_call || !actions.writes.is_empty())) {
            let message =
                "a rule can either write or make one call; move this action to a rule of its own";
            return self.wrong(MistakeKind::Place, action.at, message);
        }
        let (written, write) = match &action.what {
            ActionKind::Put(tree) => {
                let row = self.row_of_type(tree, &names)?;
                self.check_place(&row, tree)?;
                (row.fact, Action::Put(row))
            }
            ActionKind::Set {
                variable,
                field,
                value,
            } => {
                let (place, fact) = self.written(variable, rule)?;
                let index = field_of(self.text, &self.types[fact], &field.text, field.at)?;
                if matches!(self.types[fact].fields[index].origin, Origin::Step(_)) {
                    let message = "cannot set this field, because it is a step of the path that \
                                   identifies the fact; use `put` and `remove`";
                    return self.wrong(MistakeKind::Place, field.at, message);
                }
                if self.how == Use::Store && self.types[fact].key.contains(&index) {
                    let message = "cannot set this field, because it is in the key that identifies the fact; use `put` and `remove`";
                    return self.wrong(MistakeKind::Place, field.at, message);
                }
                let value = self.value_for(fact, index, value, &names)?;
                let field = index;
                (
                    fact,
                    Action::Set {
                        place,
                        field,
                        value,
                    },
                )
            }
            ActionKind::Remove(variable) => {
                let (place, fact) = self.written(variable, rule)?;
                (fact, Action::Remove { place })
            }
            ActionKind::Call { function, into } => {
                actions.call = Some(self.function_call(function, into.as_ref(), rule)?);
                return Ok(());
            }
            ActionKind::Log(node) => {
                actions.logs.push(self.expression(node, &names)?.0);
                return Ok(());
            }
            // All `emit` actions of a rule are checked together elsewhere.
            ActionKind::Emit(_) => return Ok(()),
        };
        let source = self.types[written].source.as_ref();
        let written = source
            .map(|source| source.store.to_string())
            .unwrap_or_default();
        let first = store.get_or_insert_with(|| written.clone());
        if first.is_empty() != written.is_empty() {
            let message = "a rule cannot write both to its rule store (types with a `key`) and to another store; \
                move this write to a rule of its own";
            return self.wrong(MistakeKind::Place, action.at, message);
        }
        if *first != written {
            let message = format_args!(
                "a rule can write to only one store, and this rule already writes to `{first}`; move the write to \
                 `{written}` to a rule of its own"
            );
            return self.wrong(MistakeKind::Place, action.at, message);
        }
        actions.writes.push(write);
        Ok(())
    }

    // Resolves the target variable of `set` or `remove` to its position in the match, and checks that the fact is
    // writable.
    fn written(&self, variable: &Word, rule: &Rule) -> Checked<(u32, usize)> {
        let place = place_of(self.text, variable, &rule.places)?;
        let Holds::Fact(fact) = rule.places[place].holds else {
            let message = format_args!(
                "`{}` is computed, and cannot be written; write its source facts instead",
                variable.text
            );
            return self.wrong(MistakeKind::Place, variable.at, message);
        };
        self.check_written(fact, variable)?;
        Ok((place as u32, fact))
    }

    fn check_written(&self, fact: usize, word: &Word) -> Checked<()> {
        let name = &self.types[fact].name;
        if self.emitted.contains_key(&fact) {
            let message = format_args!(
                "rules conclude {name}, so it cannot be written; write the facts that it is derived from"
            );
            return self.wrong(MistakeKind::Place, word.at, message);
        }
        if self.how == Use::Store
            && self.types[fact].source.is_none()
            && self.types[fact].key.is_empty()
        {
            let message = format_args!(
                "{name} has no path in a store; add `at \"STORE/PATTERN\"` to its `fact` line, or a `key` to keep it in the rule store, or use `emit`"
            );
            return self.wrong(MistakeKind::Place, word.at, message);
        }
        Ok(())
    }

    // Checks that the path to which `put` writes is fully determined.
    fn check_place(&self, row: &Row, tree: &RowTree) -> Checked<()> {
        self.check_written(row.fact, &tree.name)?;
        let fact = &self.types[row.fact];
        for (index, field) in fact.fields.iter().enumerate() {
            let is_place = matches!(field.origin, Origin::Step(_)) || fact.key.contains(&index);
            if is_place && row.values[index].is_none() {
                let message = format_args!(
                    "\"{}\" is required to identify the fact to write; add `{0}: …`",
                    field.name
                );
                return self.wrong(MistakeKind::Name, tree.name.at, message);
            }
        }
        let Some(source) = &fact.source else {
            return Ok(());
        };
        let stars = source
            .pattern
            .steps()
            .filter(|step| *step == PatternStep::Any)
            .count();
        let named = fact
            .fields
            .iter()
            .filter(|field| matches!(field.origin, Origin::Step(_)))
            .count();
        if stars != named {
            let message = format_args!(
                "cannot determine the path of a new {0}; in the `at` pattern of `fact {0}`, replace each `*` with a \
                 name, as in `{{id}}`",
                fact.name
            );
            return self.wrong(MistakeKind::Place, tree.name.at, message);
        }
        Ok(())
    }

    fn function_call(
        &mut self,
        function: &RowTree,
        into: Option<&RowTree>,
        rule: &Rule,
    ) -> Checked<Call> {
        let own = names(rule, None);
        let mut arguments: Vec<(Text, Expression)> = Vec::new();
        for (name, node) in &function.fields {
            // The argument name `key` is reserved, because every call gets that argument automatically.
            let is_taken =
                &*name.text == "key" || arguments.iter().any(|(known, _)| **known == *name.text);
            if is_taken || arguments.len() == crate::FIELDS_MAX {
                let message =
                    format_args!("\"{}\" is already in use; choose another name", name.text);
                return self.wrong(MistakeKind::Name, name.at, message);
            }
            let (argument, _) = self.expression(node, &own)?;
            argument.visit(&mut |part| {
                if let Expression::Field(field) = part
                    && let Some(fact) = self.types.get_mut(field.table as usize)
                    && let Some(source) = &mut fact.source
                {
                    source.passed.insert(field.index as usize);
                }
            });
            arguments.push((Text::new(&name.text), argument));
        }
        let into = match into {
            Some(tree) if self.how == Use::Alone => {
                let message = "`into` needs a store, but these rules run without one; insert the call's answer as a \
                    fact from your program";
                return self.wrong(MistakeKind::Place, tree.name.at, message);
            }
            Some(tree) => Some(self.conclusion(
                tree,
                &Names {
                    answer: true,
                    ..own
                },
            )?),
            None => None,
        };
        Ok(Call {
            function: Text::new(&function.name.text),
            arguments,
            into,
        })
    }
}
