//! Parses `fact` declarations and rules. Reports one error per invalid statement.

use dhlrs_expr::{LINE_ENDS, Parser, TokenKind, Word};

use crate::{
    MISTAKES_MAX, Mistake,
    syntax::{
        ActionKind, ActionTree, ConditionKind, ConditionTree, Delay, FactLine, FieldTree, File,
        PatternTree, PerItem, RowTree, RuleTree, Seconds, TakeTree,
    },
};

const ACTIONS: [&str; 6] = ["emit", "put", "set", "remove", "call", "log"];

type Parsed<T> = Result<T, Mistake>;

/// Parses the source into a syntax tree, with errors for the statements that were left out.
pub(crate) fn parse(text: &str) -> Result<File, Vec<Mistake>> {
    let mut parser = Parser::new(text).map_err(|mistake| vec![mistake])?;
    let mut file = File::default();
    let mut mistakes = Vec::new();
    while !parser.is_at_end() && mistakes.len() < MISTAKES_MAX {
        let start = parser.at();
        if let Err(mistake) = parse_statement(&mut parser, &mut file) {
            mistakes.push(mistake);
            skip_to_statement(&mut parser, text, start);
        }
    }
    match mistakes.is_empty() {
        true => Ok(file),
        false => Err(mistakes),
    }
}

/// Skips past the byte offset `start`, up to the next `fact` or `rule` at the start of a line.
fn skip_to_statement(parser: &mut Parser<'_>, text: &str, start: usize) {
    while !parser.is_at_end() {
        let at = parser.at();
        let begins_line = at > start && text[parser.previous_end()..at].contains(LINE_ENDS);
        if begins_line && (parser.is_word(0, "fact") || parser.is_word(0, "rule")) {
            return;
        }
        parser.skip();
    }
}

fn parse_statement(parser: &mut Parser<'_>, file: &mut File) -> Parsed<()> {
    if parser.take_word("fact") {
        file.facts.push(parse_fact(parser)?);
    } else if parser.take_word("rule") {
        file.rules.push(parse_rule(parser)?);
    } else {
        return parser.expected("`fact` or `rule`");
    }
    Ok(())
}

fn parse_fact(parser: &mut Parser<'_>) -> Parsed<FactLine> {
    let name = parser.type_name()?;
    let fields = parser.in_parentheses(parse_field)?;
    let mut fact = FactLine {
        name,
        fields,
        pattern: None,
        key: None,
        fresh: None,
        time: None,
    };
    loop {
        let at = parser.at();
        let is_new = if parser.take_word("at") {
            let pattern = parser.string("STORE/PATTERN")?;
            fact.pattern.replace(pattern).is_none()
        } else if parser.take_word("key") {
            let key = parser.names("a field")?;
            fact.key.replace(key).is_none()
        } else if parser.take_word("fresh") {
            let fresh = parse_duration(parser)?;
            fact.fresh.replace(fresh).is_none()
        } else if parser.take_word("time") {
            let path = parser.string("the path of the time")?;
            let zone = parser.take_word("in").then(|| parser.string("a time zone"));
            fact.time.replace((path, zone.transpose()?)).is_none()
        } else {
            return Ok(fact);
        };
        if !is_new {
            return parser.wrong(
                at,
                "this clause appears twice in one `fact` line; remove one",
            );
        }
    }
}

fn parse_field(parser: &mut Parser<'_>) -> Parsed<FieldTree> {
    let name = parser.name("a field")?;
    let kind = match parser.take_sign(":") {
        true => Some(parser.name("a value type")?),
        false => None,
    };
    let from = match parser.take_sign("=") {
        true => Some(parser.string("the path of the value")?),
        false => None,
    };
    Ok(FieldTree { name, kind, from })
}

fn parse_duration(parser: &mut Parser<'_>) -> Parsed<Seconds> {
    let TokenKind::Duration(ns) = parser.peek().token else {
        return parser.expected("a duration like `10s`");
    };
    let at = parser.at();
    parser.skip();
    Ok(Seconds { at, ns })
}

fn parse_delay(parser: &mut Parser<'_>) -> Parsed<Delay> {
    if parser.peek().token == TokenKind::Word && parser.is_sign(1, ".") {
        return parser.expression().map(Delay::Field);
    }
    parse_duration(parser).map(Delay::Fixed)
}

fn parse_rule(parser: &mut Parser<'_>) -> Parsed<RuleTree> {
    let mut rule = RuleTree {
        name: parser.string("the rule's name")?,
        end: 0,
        salience: None,
        per: None,
        after: None,
        again: None,
        conditions: Vec::new(),
        actions: Vec::new(),
    };
    loop {
        let at = parser.at();
        let is_new = if parser.take_word("salience") {
            rule.salience
                .replace((at, parse_salience(parser)?))
                .is_none()
        } else if parser.take_word("per") {
            rule.per.replace(parse_per(parser)?).is_none()
        } else if parser.take_word("after") {
            rule.after.replace(parse_delay(parser)?).is_none()
        } else if parser.take_word("again") {
            rule.again.replace(at).is_none()
        } else {
            break;
        };
        if !is_new {
            return parser.wrong(at, "this clause appears twice in one rule; remove one");
        }
    }
    if !parser.take_word("when") {
        return parser.expected("`when`, then the conditions");
    }
    while !parser.is_word(0, "then") || parser.is_sign(1, ":") {
        rule.conditions.push(parse_condition(parser)?);
    }
    if rule.conditions.is_empty() {
        return parser.expected("a condition like `w: Well()`");
    }
    parser.skip();
    while ACTIONS.iter().any(|action| parser.is_word(0, action)) {
        rule.actions.push(parse_action(parser)?);
    }
    let ends = parser.is_at_end() || parser.is_word(0, "rule") || parser.is_word(0, "fact");
    if rule.actions.is_empty() || !ends {
        return parser.expected("an action: emit, put, set, remove, call or log");
    }
    rule.end = parser.previous_end();
    Ok(rule)
}

fn parse_per(parser: &mut Parser<'_>) -> Parsed<Vec<PerItem>> {
    let mut items = Vec::new();
    while items.is_empty() || parser.take_sign(",") {
        let variable = parser.name("a variable")?;
        let field = parser
            .take_sign(".")
            .then(|| parser.name("a field"))
            .transpose()?;
        items.push(PerItem { variable, field });
    }
    Ok(items)
}

fn parse_salience(parser: &mut Parser<'_>) -> Parsed<i64> {
    let sign = if parser.take_sign("-") { -1 } else { 1 };
    let TokenKind::Int(number) = parser.peek().token else {
        return parser.expected("an integer");
    };
    parser.skip();
    Ok(sign * number)
}

fn parse_condition(parser: &mut Parser<'_>) -> Parsed<ConditionTree> {
    let at = parser.at();
    let is_named = parser.is_sign(1, ":");
    let name = match is_named {
        true => Some(parser.name("a variable")?),
        false => None,
    };
    if is_named {
        parser.skip();
    }
    let what = if is_named && parser.take_word("from") {
        parse_from(parser)?
    } else if is_named {
        ConditionKind::Some(parse_pattern(parser)?)
    } else if parser.take_word("not") {
        ConditionKind::Not(parse_pattern(parser)?)
    } else if parser.take_word("exists") {
        ConditionKind::Exists(parse_pattern(parser)?)
    } else if parser.take_word("if") {
        ConditionKind::If(parser.expression()?)
    } else if parser.is_word(0, "from") {
        return parser.expected("a variable before it, as in `t: from …`");
    } else if parser.peek().token == TokenKind::Word && parser.is_sign(1, "(") {
        ConditionKind::Some(parse_pattern(parser)?)
    } else {
        return parser.expected("a condition, or `then`");
    };
    Ok(ConditionTree { at, name, what })
}

fn parse_pattern(parser: &mut Parser<'_>) -> Parsed<PatternTree> {
    let name = parser.type_name()?;
    let tests = parser.in_parentheses(Parser::expression)?;
    Ok(PatternTree { name, tests })
}

fn parse_from(parser: &mut Parser<'_>) -> Parsed<ConditionKind> {
    let pattern = parse_pattern(parser)?;
    let by = match parser.take_word("by") {
        true => parser.names("a field")?,
        false => Vec::new(),
    };
    if !parser.take_word("take") {
        return parser.expected("`take`, as in `take total = sum(amount)`");
    }
    let mut takes = vec![parse_take(parser)?];
    while parser.take_sign(",") {
        takes.push(parse_take(parser)?);
    }
    Ok(ConditionKind::From { pattern, by, takes })
}

fn parse_take(parser: &mut Parser<'_>) -> Parsed<TakeTree> {
    let name = parser.name("a name for the result")?;
    parser.sign("=")?;
    let reducer = parser.name("sum, count, min, max, avg or list")?;
    let arguments = parser.in_parentheses(Parser::expression)?;
    Ok(TakeTree {
        name,
        reducer,
        arguments,
    })
}

fn parse_action(parser: &mut Parser<'_>) -> Parsed<ActionTree> {
    let at = parser.at();
    let what = if parser.take_word("emit") {
        ActionKind::Emit(parse_type_row(parser)?)
    } else if parser.take_word("put") {
        ActionKind::Put(parse_type_row(parser)?)
    } else if parser.take_word("set") {
        let variable = parser.name("a variable")?;
        parser.sign(".")?;
        let field = parser.name("a field")?;
        parser.sign("=")?;
        let value = parser.expression()?;
        ActionKind::Set {
            variable,
            field,
            value,
        }
    } else if parser.take_word("remove") {
        ActionKind::Remove(parser.name("a variable")?)
    } else if parser.take_word("call") {
        let name = parser.name("a function")?;
        let function = parse_row(parser, name)?;
        let into = match parser.take_word("into") {
            true => Some(parse_type_row(parser)?),
            false => None,
        };
        ActionKind::Call { function, into }
    } else {
        parser.skip();
        ActionKind::Log(parser.expression()?)
    };
    Ok(ActionTree { at, what })
}

fn parse_type_row(parser: &mut Parser<'_>) -> Parsed<RowTree> {
    let name = parser.type_name()?;
    parse_row(parser, name)
}

fn parse_row(parser: &mut Parser<'_>, name: Word) -> Parsed<RowTree> {
    let fields = parser.in_parentheses(|parser| {
        let field = parser.name("a field")?;
        parser.sign(":")?;
        Ok((field, parser.expression()?))
    })?;
    Ok(RowTree { name, fields })
}
