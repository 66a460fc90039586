//! The parser for rule source. Reports one error per invalid statement.

mod expressions;
pub(crate) mod formulas;
mod statements;

use std::fmt;

use crate::{
    MISTAKES_MAX, Mistake, MistakeKind,
    syntax::{File, Word},
    tokens::{Spelled, Token, tokens},
};

/// Reserved words, which cannot be names.
pub(crate) const RESERVED: [&str; 7] = ["and", "or", "not", "in", "true", "false", "null"];

/// Whether `{name}` can name a step of a pattern.
pub(crate) fn is_step_name(name: &str) -> bool {
    name.starts_with(|first: char| first.is_ascii_lowercase() || first == '_')
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

/// Parses the source into a syntax tree, with errors for the statements that were left out.
pub(crate) fn parse(text: &str) -> Result<File, Vec<Mistake>> {
    let tokens = tokens(text, false).map_err(|mistake| vec![mistake])?;
    let mut parser = Parser {
        text,
        tokens,
        next: 0,
        depth: 0,
        record: None,
    };
    let mut file = File::default();
    let mut mistakes = Vec::new();
    while !parser.is_at_end() && mistakes.len() < MISTAKES_MAX {
        let start = parser.next;
        if let Err(mistake) = parser.statement(&mut file) {
            mistakes.push(mistake);
            parser.skip_to_statement(start);
        }
    }
    match mistakes.is_empty() {
        true => Ok(file),
        false => Err(mistakes),
    }
}

type Parsed<T> = Result<T, Mistake>;

struct Parser<'a> {
    text: &'a str,
    // Invariant: the last token is `End`, and the parser never advances past it.
    tokens: Vec<Spelled>,
    next: usize,
    /// The nesting depth of the current expression.
    depth: usize,
    /// `None` when parsing rules rather than a formula.
    record: Option<formulas::Record<'a>>,
}

impl<'a> Parser<'a> {
    fn peek(&self) -> &Spelled {
        self.ahead(0)
    }

    fn ahead(&self, count: usize) -> &Spelled {
        &self.tokens[(self.next + count).min(self.tokens.len() - 1)]
    }

    fn at(&self) -> usize {
        self.peek().start
    }

    fn is_at_end(&self) -> bool {
        self.peek().token == Token::End
    }

    fn skip(&mut self) {
        self.next = (self.next + 1).min(self.tokens.len() - 1);
    }

    fn spelling(&self, count: usize) -> &'a str {
        let token = self.ahead(count);
        &self.text[token.start..token.end]
    }

    fn wrong<T>(&self, at: usize, message: impl fmt::Display) -> Parsed<T> {
        Err(Mistake::new(MistakeKind::Syntax, self.text, at, message))
    }

    /// Returns an error stating that `what` was expected instead of the next token.
    fn expected<T>(&self, what: impl fmt::Display) -> Parsed<T> {
        let found = match self.peek().token {
            Token::End => "unexpected end of the text".to_owned(),
            _ => format!("found `{}`", brief(self.spelling(0))),
        };
        let remedy = if self.is_in_unquoted_text() {
            "; a string needs double quotes"
        } else {
            self.remedy_for_foreign_syntax()
        };
        self.wrong(self.at(), format_args!("{found}; expected {what}{remedy}"))
    }

    /// Says what to write instead of a token that other rule languages have.
    fn remedy_for_foreign_syntax(&self) -> &'static str {
        match self.spelling(0) {
            _ if self.record.is_some() => "",
            "=" => "; compare with `==`, and bind a variable or pass a value with `:`",
            "for" => {
                "; to react only once a match has lasted 5 minutes, write `after 5m` after the rule's name"
            }
            "or" => {
                "; write `or` inside one pattern, as in `Tank(level < 2 or level > 9)`, or write two rules"
            }
            "else" => {
                "; write a second rule with the opposite condition, or use `choose(test, x, y)`"
            }
            "every" => "; to repeat, add a condition such as `exists Clock(minute(at) % 10 == 0)`",
            _ => "",
        }
    }

    /// Whether the next token looks like part of an unquoted string: a word that follows `==` or `!=` on the same line,
    /// with only words in between.
    fn is_in_unquoted_text(&self) -> bool {
        let mut before = self.tokens[..self.next].iter();
        let Some(sign) = before.rfind(|spelled| spelled.token != Token::Word) else {
            return false;
        };
        let words = &self.text[sign.end..self.at()];
        self.peek().token == Token::Word
            && matches!(sign.token, Token::Sign("==" | "!="))
            && !words.contains('\n')
            && !matches!(
                words.split_whitespace().next(),
                Some("true" | "false" | "null")
            )
    }

    fn is_sign(&self, count: usize, sign: &str) -> bool {
        matches!(self.ahead(count).token, Token::Sign(found) if found == sign)
    }

    fn take_sign(&mut self, sign: &str) -> bool {
        let is_there = self.is_sign(0, sign);
        if is_there {
            self.skip();
        }
        is_there
    }

    fn sign(&mut self, sign: &str) -> Parsed<()> {
        match self.take_sign(sign) {
            true => Ok(()),
            false => self.expected(format_args!("`{sign}`")),
        }
    }

    fn is_word(&self, count: usize, word: &str) -> bool {
        self.ahead(count).token == Token::Word && self.spelling(count) == word
    }

    fn take_word(&mut self, word: &str) -> bool {
        let is_there = self.is_word(0, word);
        if is_there {
            self.skip();
        }
        is_there
    }

    fn name(&mut self, what: &str) -> Parsed<Word> {
        let spelling = self.spelling(0);
        if self.peek().token != Token::Word {
            return self.expected(what);
        }
        if spelling.starts_with(|first: char| first.is_ascii_uppercase()) {
            return self.expected(format_args!("{what}, which must not begin with a capital"));
        }
        if RESERVED.contains(&spelling) || spelling == "now" {
            return self.expected(format_args!("{what}; `{spelling}` is reserved"));
        }
        Ok(self.take())
    }

    fn type_name(&mut self) -> Parsed<Word> {
        let is_type = self
            .spelling(0)
            .starts_with(|first: char| first.is_ascii_uppercase());
        match self.peek().token {
            Token::Word if is_type => Ok(self.take()),
            _ => self.expected("a type, which must begin with a capital"),
        }
    }

    fn take(&mut self) -> Word {
        let word = Word {
            at: self.at(),
            text: self.spelling(0).into(),
        };
        self.skip();
        word
    }

    fn string(&mut self, what: &str) -> Parsed<Word> {
        let Token::Text(text) = self.peek().token.clone() else {
            return self.expected(format_args!("{what} in double quotes"));
        };
        let at = self.at();
        self.skip();
        Ok(Word { at, text })
    }

    fn names(&mut self, what: &str) -> Parsed<Vec<Word>> {
        let mut names = vec![self.name(what)?];
        while self.take_sign(",") {
            names.push(self.name(what)?);
        }
        Ok(names)
    }

    /// Parses a comma-separated list in parentheses.
    fn in_parentheses<T>(
        &mut self,
        mut item: impl FnMut(&mut Self) -> Parsed<T>,
    ) -> Parsed<Vec<T>> {
        self.sign("(")?;
        self.items(")", &mut item)
    }

    fn items<T>(
        &mut self,
        end: &str,
        item: &mut impl FnMut(&mut Self) -> Parsed<T>,
    ) -> Parsed<Vec<T>> {
        let mut items = Vec::new();
        if self.take_sign(end) {
            return Ok(items);
        }
        loop {
            items.push(item(self)?);
            if self.take_sign(end) {
                return Ok(items);
            }
            if !self.take_sign(",") {
                return self.expected(format_args!("`,` or `{end}`"));
            }
        }
    }

    /// Skips at least one token, up to the next `fact` or `rule` at the start of a line.
    fn skip_to_statement(&mut self, start: usize) {
        self.depth = 0;
        self.next = self.next.max(start + 1).min(self.tokens.len() - 1);
        while !self.is_at_end() {
            let before = self
                .next
                .checked_sub(1)
                .map_or(0, |before| self.tokens[before].end);
            let begins_line =
                before == 0 || self.text[before..self.at()].contains(crate::tokens::LINE_ENDS);
            if begins_line && (self.is_word(0, "fact") || self.is_word(0, "rule")) {
                return;
            }
            self.skip();
        }
    }
}

fn brief(spelling: &str) -> String {
    const CHARACTERS_MAX: usize = 30;
    match spelling.char_indices().nth(CHARACTERS_MAX) {
        Some((end, _)) => format!("{}…", &spelling[..end]),
        None => spelling.to_owned(),
    }
}
