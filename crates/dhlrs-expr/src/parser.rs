//! A cursor over tokens that parses expressions. The parser of rule source builds its statements on it.

mod expressions;
pub(crate) mod formulas;

use std::fmt;

use crate::{
    Mistake, MistakeKind,
    syntax::Word,
    tokens::{SpannedToken, TokenKind, tokens},
};

/// Reserved words, which cannot be names.
pub(crate) const RESERVED: [&str; 7] = ["and", "or", "not", "in", "true", "false", "null"];

/// Whether `{name}` can name a step of a pattern.
pub fn is_step_name(name: &str) -> bool {
    name.starts_with(|first: char| first.is_ascii_lowercase() || first == '_')
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

type Parsed<T> = Result<T, Mistake>;

/// A position in the tokens of a text.
pub struct Parser<'a> {
    text: &'a str,
    // Invariant: the last token is `End`, and the parser never advances past it.
    tokens: Vec<SpannedToken>,
    next: usize,
    /// The nesting depth of the current expression.
    depth: usize,
    /// `None` when parsing rules rather than a formula.
    record: Option<formulas::Record<'a>>,
}

#[expect(
    clippy::missing_errors_doc,
    reason = "each error is the first mistake in the text"
)]
impl<'a> Parser<'a> {
    /// Starts at the first token of rule source.
    pub fn new(text: &'a str) -> Parsed<Self> {
        Self::start(text, None)
    }

    fn start(text: &'a str, record: Option<formulas::Record<'a>>) -> Parsed<Self> {
        Ok(Self {
            text,
            tokens: tokens(text, record.is_some())?,
            next: 0,
            depth: 0,
            record,
        })
    }

    /// Returns the next token.
    pub fn peek(&self) -> &SpannedToken {
        self.ahead(0)
    }

    fn ahead(&self, count: usize) -> &SpannedToken {
        &self.tokens[(self.next + count).min(self.tokens.len() - 1)]
    }

    /// Returns the byte offset of the next token.
    pub fn at(&self) -> usize {
        self.peek().start
    }

    /// Whether no token remains.
    pub fn is_at_end(&self) -> bool {
        self.peek().token == TokenKind::End
    }

    /// Advances by one token.
    pub fn skip(&mut self) {
        self.next = (self.next + 1).min(self.tokens.len() - 1);
    }

    fn spelling(&self, count: usize) -> &'a str {
        let token = self.ahead(count);
        &self.text[token.start..token.end]
    }

    /// Returns a syntax error at the byte offset `at`.
    pub fn wrong<T>(&self, at: usize, message: impl fmt::Display) -> Parsed<T> {
        Err(Mistake::new(MistakeKind::Syntax, self.text, at, message))
    }

    /// Returns an error stating that `what` was expected instead of the next token.
    pub fn expected<T>(&self, what: impl fmt::Display) -> Parsed<T> {
        let found = match self.peek().token {
            TokenKind::End => "unexpected end of the text".to_owned(),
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
        let Some(sign) = before.rfind(|spelled| spelled.token != TokenKind::Word) else {
            return false;
        };
        let words = &self.text[sign.end..self.at()];
        self.peek().token == TokenKind::Word
            && matches!(sign.token, TokenKind::Sign("==" | "!="))
            && !words.contains('\n')
            && !matches!(
                words.split_whitespace().next(),
                Some("true" | "false" | "null")
            )
    }

    /// Whether the token `count` places after the next one is `sign`.
    pub fn is_sign(&self, count: usize, sign: &str) -> bool {
        matches!(self.ahead(count).token, TokenKind::Sign(found) if found == sign)
    }

    /// Skips the next token if it is `sign`, and returns whether it was.
    pub fn take_sign(&mut self, sign: &str) -> bool {
        let is_there = self.is_sign(0, sign);
        if is_there {
            self.skip();
        }
        is_there
    }

    /// Requires `sign` as the next token.
    pub fn sign(&mut self, sign: &str) -> Parsed<()> {
        match self.take_sign(sign) {
            true => Ok(()),
            false => self.expected(format_args!("`{sign}`")),
        }
    }

    /// Whether the token `count` places after the next one is `word`.
    pub fn is_word(&self, count: usize, word: &str) -> bool {
        self.ahead(count).token == TokenKind::Word && self.spelling(count) == word
    }

    /// Skips the next token if it is `word`, and returns whether it was.
    pub fn take_word(&mut self, word: &str) -> bool {
        let is_there = self.is_word(0, word);
        if is_there {
            self.skip();
        }
        is_there
    }

    /// Parses a name. An error calls it `what`.
    pub fn name(&mut self, what: &str) -> Parsed<Word> {
        let spelling = self.spelling(0);
        if self.peek().token != TokenKind::Word {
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

    /// Parses the name of a type.
    pub fn type_name(&mut self) -> Parsed<Word> {
        let is_type = self
            .spelling(0)
            .starts_with(|first: char| first.is_ascii_uppercase());
        match self.peek().token {
            TokenKind::Word if is_type => Ok(self.take()),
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

    /// Parses a string. An error calls it `what`.
    pub fn string(&mut self, what: &str) -> Parsed<Word> {
        let TokenKind::Text(text) = self.peek().token.clone() else {
            return self.expected(format_args!("{what} in double quotes"));
        };
        let at = self.at();
        self.skip();
        Ok(Word { at, text })
    }

    /// Parses comma-separated names. An error calls each `what`.
    pub fn names(&mut self, what: &str) -> Parsed<Vec<Word>> {
        let mut names = vec![self.name(what)?];
        while self.take_sign(",") {
            names.push(self.name(what)?);
        }
        Ok(names)
    }

    /// Parses a comma-separated list in parentheses.
    pub fn in_parentheses<T>(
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

    /// Returns the byte offset at which the previous token ends, or 0 at the first token.
    pub fn previous_end(&self) -> usize {
        let previous = self.next.checked_sub(1);
        previous.map_or(0, |previous| self.tokens[previous].end)
    }
}

fn brief(spelling: &str) -> String {
    const CHARACTERS_MAX: usize = 30;
    match spelling.char_indices().nth(CHARACTERS_MAX) {
        Some((end, _)) => format!("{}…", &spelling[..end]),
        None => spelling.to_owned(),
    }
}
