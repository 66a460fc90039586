//! Parses `fact` declarations and rules.

use super::{Parsed, Parser};
use crate::{
    syntax::{
        ActionKind, ActionTree, ConditionKind, ConditionTree, Delay, FactLine, FieldTree, File,
        PatternTree, PerItem, RowTree, RuleTree, Seconds, TakeTree,
    },
    tokens::Token,
};

const ACTIONS: [&str; 6] = ["emit", "put", "set", "remove", "call", "log"];

impl Parser<'_> {
    pub(super) fn statement(&mut self, file: &mut File) -> Parsed<()> {
        if self.take_word("fact") {
            file.facts.push(self.fact()?);
        } else if self.take_word("rule") {
            file.rules.push(self.rule()?);
        } else {
            return self.expected("`fact` or `rule`");
        }
        Ok(())
    }

    fn fact(&mut self) -> Parsed<FactLine> {
        let name = self.type_name()?;
        let fields = self.in_parentheses(Self::field)?;
        let mut fact = FactLine {
            name,
            fields,
            pattern: None,
            key: None,
            fresh: None,
            time: None,
        };
        loop {
            let at = self.at();
            let is_new = if self.take_word("at") {
                let pattern = self.string("STORE/PATTERN")?;
                fact.pattern.replace(pattern).is_none()
            } else if self.take_word("key") {
                let key = self.names("a field")?;
                fact.key.replace(key).is_none()
            } else if self.take_word("fresh") {
                let fresh = self.duration()?;
                fact.fresh.replace(fresh).is_none()
            } else if self.take_word("time") {
                let path = self.string("the path of the time")?;
                let zone = self.take_word("in").then(|| self.string("a time zone"));
                fact.time.replace((path, zone.transpose()?)).is_none()
            } else {
                return Ok(fact);
            };
            if !is_new {
                return self.wrong(
                    at,
                    "this clause appears twice in one `fact` line; remove one",
                );
            }
        }
    }

    fn field(&mut self) -> Parsed<FieldTree> {
        let name = self.name("a field")?;
        let kind = match self.take_sign(":") {
            true => Some(self.name("a value type")?),
            false => None,
        };
        let from = match self.take_sign("=") {
            true => Some(self.string("the path of the value")?),
            false => None,
        };
        Ok(FieldTree { name, kind, from })
    }

    fn duration(&mut self) -> Parsed<Seconds> {
        let Token::Duration(ns) = self.peek().token else {
            return self.expected("a duration like `10s`");
        };
        let at = self.at();
        self.skip();
        Ok(Seconds { at, ns })
    }

    fn delay(&mut self) -> Parsed<Delay> {
        if self.peek().token == Token::Word && self.is_sign(1, ".") {
            return self.expression().map(Delay::Field);
        }
        self.duration().map(Delay::Fixed)
    }

    fn rule(&mut self) -> Parsed<RuleTree> {
        let mut rule = RuleTree {
            name: self.string("the rule's name")?,
            end: 0,
            salience: None,
            per: None,
            after: None,
            again: None,
            conditions: Vec::new(),
            actions: Vec::new(),
        };
        loop {
            let at = self.at();
            let is_new = if self.take_word("salience") {
                rule.salience.replace((at, self.salience()?)).is_none()
            } else if self.take_word("per") {
                rule.per.replace(self.per()?).is_none()
            } else if self.take_word("after") {
                rule.after.replace(self.delay()?).is_none()
            } else if self.take_word("again") {
                rule.again.replace(at).is_none()
            } else {
                break;
            };
            if !is_new {
                return self.wrong(at, "this clause appears twice in one rule; remove one");
            }
        }
        if !self.take_word("when") {
            return self.expected("`when`, then the conditions");
        }
        while !self.is_word(0, "then") || self.is_sign(1, ":") {
            rule.conditions.push(self.condition()?);
        }
        if rule.conditions.is_empty() {
            return self.expected("a condition like `w: Well()`");
        }
        self.skip();
        while ACTIONS.iter().any(|action| self.is_word(0, action)) {
            rule.actions.push(self.action()?);
        }
        let ends = self.is_at_end() || self.is_word(0, "rule") || self.is_word(0, "fact");
        if rule.actions.is_empty() || !ends {
            return self.expected("an action: emit, put, set, remove, call or log");
        }
        rule.end = self.tokens[self.next - 1].end;
        Ok(rule)
    }

    fn per(&mut self) -> Parsed<Vec<PerItem>> {
        let mut items = Vec::new();
        while items.is_empty() || self.take_sign(",") {
            let variable = self.name("a variable")?;
            let field = self
                .take_sign(".")
                .then(|| self.name("a field"))
                .transpose()?;
            items.push(PerItem { variable, field });
        }
        Ok(items)
    }

    fn salience(&mut self) -> Parsed<i64> {
        let sign = if self.take_sign("-") { -1 } else { 1 };
        let Token::Int(number) = self.peek().token else {
            return self.expected("an integer");
        };
        self.skip();
        Ok(sign * number)
    }

    fn condition(&mut self) -> Parsed<ConditionTree> {
        let at = self.at();
        let is_named = self.is_sign(1, ":");
        let name = match is_named {
            true => Some(self.name("a variable")?),
            false => None,
        };
        if is_named {
            self.skip();
        }
        let what = if is_named && self.take_word("from") {
            self.from()?
        } else if is_named {
            ConditionKind::Some(self.pattern()?)
        } else if self.take_word("not") {
            ConditionKind::Not(self.pattern()?)
        } else if self.take_word("exists") {
            ConditionKind::Exists(self.pattern()?)
        } else if self.take_word("if") {
            ConditionKind::If(self.expression()?)
        } else if self.is_word(0, "from") {
            return self.expected("a variable before it, as in `t: from …`");
        } else if self.peek().token == Token::Word && self.is_sign(1, "(") {
            ConditionKind::Some(self.pattern()?)
        } else {
            return self.expected("a condition, or `then`");
        };
        Ok(ConditionTree { at, name, what })
    }

    fn pattern(&mut self) -> Parsed<PatternTree> {
        let name = self.type_name()?;
        let tests = self.in_parentheses(Self::expression)?;
        Ok(PatternTree { name, tests })
    }

    fn from(&mut self) -> Parsed<ConditionKind> {
        let pattern = self.pattern()?;
        let by = match self.take_word("by") {
            true => self.names("a field")?,
            false => Vec::new(),
        };
        if !self.take_word("take") {
            return self.expected("`take`, as in `take total = sum(amount)`");
        }
        let mut takes = vec![self.take_tree()?];
        while self.take_sign(",") {
            takes.push(self.take_tree()?);
        }
        Ok(ConditionKind::From { pattern, by, takes })
    }

    fn take_tree(&mut self) -> Parsed<TakeTree> {
        let name = self.name("a name for the result")?;
        self.sign("=")?;
        let reducer = self.name("sum, count, min, max, avg or list")?;
        let arguments = self.in_parentheses(Self::expression)?;
        Ok(TakeTree {
            name,
            reducer,
            arguments,
        })
    }

    fn action(&mut self) -> Parsed<ActionTree> {
        let at = self.at();
        let what = if self.take_word("emit") {
            ActionKind::Emit(self.type_row()?)
        } else if self.take_word("put") {
            ActionKind::Put(self.type_row()?)
        } else if self.take_word("set") {
            let variable = self.name("a variable")?;
            self.sign(".")?;
            let field = self.name("a field")?;
            self.sign("=")?;
            let value = self.expression()?;
            ActionKind::Set {
                variable,
                field,
                value,
            }
        } else if self.take_word("remove") {
            ActionKind::Remove(self.name("a variable")?)
        } else if self.take_word("call") {
            let name = self.name("a function")?;
            let function = self.row(name)?;
            let into = match self.take_word("into") {
                true => Some(self.type_row()?),
                false => None,
            };
            ActionKind::Call { function, into }
        } else {
            self.skip();
            ActionKind::Log(self.expression()?)
        };
        Ok(ActionTree { at, what })
    }

    fn type_row(&mut self) -> Parsed<RowTree> {
        let name = self.type_name()?;
        self.row(name)
    }

    fn row(&mut self, name: crate::syntax::Word) -> Parsed<RowTree> {
        let fields = self.in_parentheses(|parser| {
            let field = parser.name("a field")?;
            parser.sign(":")?;
            Ok((field, parser.expression()?))
        })?;
        Ok(RowTree { name, fields })
    }
}
