//! A pattern: paths with wildcards, for subscriptions and queries.

use alloc::borrow::{Cow, ToOwned};
use alloc::string::String;
use core::cmp::Ordering;
use core::fmt;
use core::hash::{Hash, Hasher};
use core::iter::FusedIterator;
use core::str::FromStr;

use crate::dotted::Dotted;
use crate::error::{ParsePathError, ParsePathErrorKind as Kind};
use crate::grammar::{Reader, spells};
use crate::limits::PATTERN_BYTES_MAX;
use crate::path::Path;
use crate::query::Query;
use crate::relation::{self, Token, Tokens};
use crate::step::{Step, StepTexts};

/// A pattern that matches paths by their labels. A label matches itself, `*` matches any one label, and `**` matches
/// zero or more labels. A trailing query selects attributes of the matching nodes.
///
/// Patterns are stored in canonical form: in a sequence of wildcards, every `*` comes first and a single `**` last.
/// Patterns that differ only in that order are equal.
#[derive(Debug, Clone)]
pub struct Pattern {
    // Invariant: valid and canonical, as in a `Path`.
    text: String,
    steps_end: usize,
    pub(crate) is_dotted: bool,
}

impl Pattern {
    /// Parses a pattern.
    ///
    /// # Errors
    ///
    /// Returns the first error, with its byte offset. Patterns cannot contain `#` steps. Input longer than
    /// [`PATTERN_BYTES_MAX`] bytes is rejected without being parsed.
    pub fn parse(text: &str) -> Result<Self, ParsePathError> {
        let mut reader = Reader::new(text, PATTERN_BYTES_MAX, Kind::PatternTooLong)?;
        // Wildcards are collected in this variable rather than copied from the source text, so that they can be
        // reordered.
        let mut wildcards = Wildcards::default();
        let mut is_first = true;
        if !matches!(reader.peek(), None | Some(b'?')) {
            loop {
                if reader.peek() == Some(b'*') {
                    wildcards.read(&mut reader)?;
                } else {
                    wildcards.print(&mut reader, &mut is_first)?;
                    separate(&mut reader, &mut is_first)?;
                    read_label(&mut reader)?;
                }
                match reader.peek() {
                    Some(b'.') => reader.replace(1, "")?,
                    None | Some(b'?') => break,
                    Some(b'/') if reader.rest().starts_with("/parent") => {
                        return reader.fail(Kind::HashInPattern, reader.at());
                    }
                    Some(b'/') => return reader.fail(Kind::Slash, reader.at()),
                    Some(_) => return reader.fail(Kind::Reserved, reader.at()),
                }
            }
        }
        wildcards.print(&mut reader, &mut is_first)?;
        let steps_end = reader.printed_bytes();
        reader.query()?;
        Ok(Self {
            text: reader.finish()?.into_owned(),
            steps_end,
            is_dotted: false,
        })
    }

    /// Returns the pattern that matches the node at `path` and all its descendants. The path's query is dropped.
    ///
    /// # Errors
    ///
    /// `HashInPattern`: the path has a `#` step.
    pub fn subtree_of(path: &Path<'_>) -> Result<Self, ParsePathError> {
        let mut text = path.without_query().as_str().to_owned();
        text.push_str(if path.is_root() { "**" } else { ".**" });
        Self::parse(&text)
    }

    /// The canonical spelling.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    fn steps_text(&self) -> &str {
        &self.text[..self.steps_end]
    }

    /// Returns the steps, starting at the root.
    pub fn steps(&self) -> PatternSteps<'_> {
        PatternSteps {
            texts: self.step_texts(),
        }
    }

    /// Returns the canonical spellings of the steps, starting at the root; wildcards are `*` and `**`. Never allocates.
    pub fn step_texts(&self) -> StepTexts<'_> {
        StepTexts::new(self.steps_text())
    }

    fn tokens(&self) -> Tokens<'_> {
        Tokens::new(self.step_texts())
    }

    /// Returns the pattern's attribute query, if any.
    pub fn query(&self) -> Option<Query<'_>> {
        self.text.get(self.steps_end + 1..).map(Query::of)
    }

    /// Returns the pattern without its query.
    pub fn without_query(&self) -> Self {
        Self {
            text: self.steps_text().to_owned(),
            ..*self
        }
    }

    /// Whether the path with these unescaped labels matches. The query is ignored. Never allocates; the worst-case time
    /// is the product of both lengths.
    pub fn matches<L: AsRef<str>>(
        &self,
        labels: impl IntoIterator<Item = L, IntoIter: Clone>,
    ) -> bool {
        relation::matches(self.tokens(), labels.into_iter(), |step, label: &L| {
            spells(step, label.as_ref())
        })
    }

    /// Whether the path matches. A path with `#` steps never matches. Queries are ignored. Never allocates.
    pub fn matches_path(&self, path: &Path<'_>) -> bool {
        has_no_hash_step(path)
            && relation::matches(self.tokens(), path.step_texts(), |step, other| {
                step == *other
            })
    }

    /// Whether every path that matches the other pattern also matches this pattern. Queries are ignored.
    pub fn includes(&self, other: &Self) -> bool {
        relation::includes(self.tokens(), other.tokens())
    }

    /// Whether some path matches both patterns. Queries are ignored.
    pub fn intersects(&self, other: &Self) -> bool {
        relation::intersects(self.tokens(), other.tokens())
    }

    /// Whether the path or any path below it matches. Always false for a path with `#` steps. Never allocates.
    pub fn intersects_subtree(&self, path: &Path<'_>) -> bool {
        has_no_hash_step(path) && relation::reaches(self.tokens(), path.step_texts())
    }

    /// Returns the steps before the first wildcard, as a path.
    pub fn literal_prefix(&self) -> Path<'_> {
        let mut end = 0;
        for (token, text) in self.tokens().zip(self.step_texts()) {
            if !matches!(token, Token::Step(_)) {
                break;
            }
            end += usize::from(end > 0) + text.len();
        }
        let mut prefix = Path::trusted(Cow::Borrowed(&self.text[..end]));
        prefix.is_dotted = self.is_dotted;
        prefix
    }

    /// Returns the pattern as a path with its query, if it has no wildcard.
    pub fn as_path(&self) -> Option<Path<'_>> {
        let is_literal = self.tokens().all(|token| matches!(token, Token::Step(_)));
        // Parsing can fail, because the length limit for patterns is slightly higher than for paths.
        is_literal.then(|| Path::parse(&self.text).ok()).flatten()
    }
}

fn has_no_hash_step(path: &Path<'_>) -> bool {
    path.labels_only() || path.step_texts().all(|step| !step.starts_with('#'))
}

fn separate(reader: &mut Reader<'_>, is_first: &mut bool) -> Result<(), ParsePathError> {
    reader.replace(0, if *is_first { "" } else { "." })?;
    *is_first = false;
    Ok(())
}

fn read_label(reader: &mut Reader<'_>) -> Result<(), ParsePathError> {
    let start = reader.at();
    if reader.peek() == Some(b'#') || reader.rest().starts_with("../") {
        return reader.fail(Kind::HashInPattern, start);
    }
    let depth = reader.count_step();
    if !matches!(reader.peek(), None | Some(b'.' | b'?')) {
        depth?;
    }
    reader.label()?;
    Ok(())
}

/// The wildcards since the last label.
#[derive(Default)]
struct Wildcards {
    singles: usize,
    any_depth: bool,
}

impl Wildcards {
    fn read(&mut self, reader: &mut Reader<'_>) -> Result<(), ParsePathError> {
        if reader.rest().starts_with("**") {
            self.any_depth = true;
            return reader.replace(2, "");
        }
        reader.count_step()?;
        self.singles += 1;
        reader.replace(1, "")
    }

    fn print(
        &mut self,
        reader: &mut Reader<'_>,
        is_first: &mut bool,
    ) -> Result<(), ParsePathError> {
        for _ in 0..self.singles {
            separate(reader, is_first)?;
            reader.replace(0, "*")?;
        }
        if self.any_depth {
            separate(reader, is_first)?;
            reader.replace(0, "**")?;
        }
        *self = Self::default();
        Ok(())
    }
}

/// One step of a pattern.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum PatternStep<'a> {
    /// The child with this label.
    Label(Cow<'a, str>),
    /// A child that lost its label to a sibling with the same label: `label~HEX`.
    Displaced {
        /// The label that both children claim.
        label: Cow<'a, str>,
        /// The id of the displaced child: 32 lowercase hex digits.
        hex: &'a str,
    },
    /// `*`: any child.
    Any,
    /// `**`: zero or more steps.
    AnyDepth,
}

/// The steps of a pattern, starting at the root. Allocates only for labels that are spelled with escapes.
#[derive(Debug, Clone)]
pub struct PatternSteps<'a> {
    texts: StepTexts<'a>,
}

impl<'a> Iterator for PatternSteps<'a> {
    type Item = PatternStep<'a>;

    fn next(&mut self) -> Option<PatternStep<'a>> {
        let text = self.texts.next()?;
        Some(match Token::of(text) {
            Token::Any => PatternStep::Any,
            Token::AnyDepth => PatternStep::AnyDepth,
            Token::Step(text) => match Step::of(text) {
                Step::Displaced { label, hex } => PatternStep::Displaced { label, hex },
                Step::Label(label) => PatternStep::Label(label),
                // Not reached: patterns hold no `#` steps.
                _ => PatternStep::Label(Cow::Borrowed(text)),
            },
        })
    }
}

impl FusedIterator for PatternSteps<'_> {}

impl FromStr for Pattern {
    type Err = ParsePathError;

    fn from_str(text: &str) -> Result<Self, ParsePathError> {
        Self::parse(text)
    }
}

impl TryFrom<&str> for Pattern {
    type Error = ParsePathError;

    fn try_from(text: &str) -> Result<Self, ParsePathError> {
        Self::parse(text)
    }
}

/// The pattern that matches only this path.
impl TryFrom<&Path<'_>> for Pattern {
    type Error = ParsePathError;

    fn try_from(path: &Path<'_>) -> Result<Self, ParsePathError> {
        Ok(Self::parse(path.as_str())?.dotted(path.is_dotted))
    }
}

impl PartialEq for Pattern {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for Pattern {}

impl PartialOrd for Pattern {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Pattern {
    fn cmp(&self, other: &Self) -> Ordering {
        self.text.cmp(&other.text)
    }
}

impl Hash for Pattern {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.text.hash(state);
    }
}

impl fmt::Display for Pattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.text)
    }
}
