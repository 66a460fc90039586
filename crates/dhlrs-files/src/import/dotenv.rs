//! Parses a `.env` file. The format has no specification: this module reads the syntax that Docker Compose and
//! python-dotenv share, refuses the references that they expand differently, and adds a note where
//! their escapes differ. It never reads the environment.

use dhlrs_bag::formats::{FormatError, FormatErrorKind as Kind};

use super::document::{DOCUMENT_BYTES_MAX, Document, Element, syntax_error};
use super::settings::{Assignment, Settings};
use crate::note::ambiguities::{DoubtKind, Doubts, shown};

/// The maximum bytes that all references of a file may expand to.
const EXPANDED_BYTES_MAX: usize = DOCUMENT_BYTES_MAX;
const BLANKS: [char; 2] = [' ', '\t'];

pub(super) fn read(text: &str, doubts: &mut Doubts) -> Result<(Document, Element), FormatError> {
    let mut reader = Reader {
        settings: Settings::default(),
        expanded_bytes: 0,
        doubts,
    };
    let (mut rest, mut line) = (text, 1);
    while !rest.is_empty() {
        let (first, after) = split_line(rest);
        if is_comment_or_empty(first) {
            (rest, line) = (after, line + 1);
            continue;
        }
        let invalid =
            |detail: String| syntax_error(text, line, format!("not a .env file: {detail}"));
        let (name, right) =
            split_name(rest).ok_or_else(|| invalid(why_no_setting(first).to_owned()))?;
        let written = Written::split(right)
            .map_err(|flaw| invalid(format!("the value of {} {flaw}", shown(name))))?;
        reader.assign(Assignment { name, line }, &written)?;
        (rest, line) = (written.after, line + 1 + written.text.matches('\n').count());
    }
    reader.settings.into_document()
}

/// A value as the file spells it.
struct Written<'a> {
    /// The value without its quotes.
    text: &'a str,
    /// `None`: the value is not quoted.
    quote: Option<char>,
    /// The lines that follow the value.
    after: &'a str,
}

impl<'a> Written<'a> {
    /// Splits the value off the text that follows `=`. The error says what is wrong with the value.
    fn split(right: &'a str) -> Result<Self, &'static str> {
        let mut characters = right.trim_start_matches(BLANKS).chars();
        let Some(quote) = characters
            .next()
            .filter(|first| matches!(first, '"' | '\''))
        else {
            let (line, after) = split_line(right);
            let comment = line
                .match_indices('#')
                .find(|(at, _)| line[..*at].ends_with(BLANKS));
            let text = comment.map_or(line, |(at, _)| &line[..at]).trim();
            return Ok(Self {
                text,
                quote: None,
                after,
            });
        };
        let inside = characters.as_str();
        let mut is_escaped = false;
        let closes = |character: char| {
            let is_end = character == quote && !is_escaped;
            is_escaped = character == '\\' && !is_escaped;
            is_end
        };
        let (text, rest) = inside.split_once(closes).ok_or("lacks its closing quote")?;
        let (trailer, after) = split_line(rest);
        if !is_comment_or_empty(trailer) {
            return Err("continues after its closing quote, or the closing quote is missing");
        }
        Ok(Self {
            text,
            quote: Some(quote),
            after,
        })
    }
}

struct Reader<'a> {
    settings: Settings,
    expanded_bytes: usize,
    doubts: &'a mut Doubts,
}

impl Reader<'_> {
    fn assign(
        &mut self,
        assignment: Assignment<'_>,
        written: &Written<'_>,
    ) -> Result<(), FormatError> {
        if written.quote.is_none() && written.text.starts_with(['`', '“', '”', '„', '‘', '’'])
        {
            let predicate = "keeps its quotes, because only \" and ' enclose a value";
            assignment.doubt(DoubtKind::KeptInValue, predicate, self.doubts);
        }
        let mut value = String::new();
        let mut characters = written.text.chars();
        while let Some(character) = characters.next() {
            let rest = characters.as_str();
            characters = match character {
                '\\' => self.unescape(assignment, written.quote, rest, &mut value),
                '$' if written.quote != Some('\'') => self.expand(assignment, rest, &mut value)?,
                _ => {
                    value.push(character);
                    rest
                }
            }
            .chars();
        }
        self.settings.set(assignment, value, self.doubts);
        Ok(())
    }

    /// Appends the meaning of a backslash that `rest` follows. Returns the text after the escape.
    fn unescape<'t>(
        &mut self,
        assignment: Assignment<'_>,
        quote: Option<char>,
        rest: &'t str,
        value: &mut String,
    ) -> &'t str {
        let mut characters = rest.chars();
        let next = characters.next();
        let meaning = match (quote, next) {
            (Some('"'), Some('n')) => Some('\n'),
            (Some('"'), Some('r')) => Some('\r'),
            (Some('"'), Some('t')) => Some('\t'),
            (Some('"'), Some('"' | '\\' | '$')) | (Some('\''), Some('\'')) => next,
            _ => None,
        };
        let doubt = match (quote, meaning) {
            (_, Some('\n' | '\r' | '\t')) if starts_with_drive(value) => {
                Some("looks like a Windows path, but its backslash is read as an escape")
            }
            (Some('"'), None) => Some("has an unknown escape sequence, so the backslash is kept"),
            (Some('\''), None) if next == Some('\\') => {
                Some("keeps two backslashes that python-dotenv would read as one")
            }
            (None, _) if matches!(next, None | Some(' ' | '$' | '#')) => {
                Some("keeps a backslash that a shell would remove")
            }
            _ => None,
        };
        if let Some(predicate) = doubt {
            assignment.doubt(DoubtKind::Backslash, predicate, self.doubts);
        }
        value.push(meaning.unwrap_or('\\'));
        if meaning.is_some() {
            characters.as_str()
        } else {
            rest
        }
    }

    /// Appends the meaning of a `$` that `rest` follows. Returns the text after the reference.
    fn expand<'t>(
        &mut self,
        assignment: Assignment<'_>,
        rest: &'t str,
        value: &mut String,
    ) -> Result<&'t str, FormatError> {
        if !rest
            .starts_with(|c: char| c.is_ascii_alphabetic() || matches!(c, '_' | '{' | '(' | '$'))
        {
            value.push('$');
            return Ok(rest);
        }
        let (earlier, after) = referred(rest, &self.settings).map_err(|flaw| {
            let name = shown(assignment.name);
            let detail = format!(
                "the value of {name} {flaw}; for a literal `$`, put the value in single quotes"
            );
            FormatError::new(Kind::Refused, detail).on_line(assignment.line as u64)
        })?;
        self.expanded_bytes += earlier.len();
        if self.expanded_bytes > EXPANDED_BYTES_MAX {
            let detail = format!("the references expand to more than {EXPANDED_BYTES_MAX} bytes");
            return Err(FormatError::new(Kind::TooLarge, detail).on_line(assignment.line as u64));
        }
        value.push_str(earlier);
        Ok(after)
    }
}

/// Returns the value of the reference that follows a `$`, and the text after the reference. The error says what is wrong.
fn referred<'v, 't: 'v>(
    rest: &'t str,
    settings: &'v Settings,
) -> Result<(&'v str, &'t str), &'static str> {
    const OTHER_FORM: &str =
        "has a `$` that programs expand differently: write ${NAME} or ${NAME:-default}";
    let (inside, after) = rest
        .strip_prefix('{')
        .and_then(|rest| rest.split_once('}'))
        .ok_or(OTHER_FORM)?;
    let (name, default) = inside
        .split_once(":-")
        .map_or((inside, None), |(name, text)| (name, Some(text)));
    let is_name = name.starts_with(|c: char| !c.is_ascii_digit())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    if !is_name || default.is_some_and(|text| text.contains(['$', '{', '\\'])) {
        return Err(OTHER_FORM);
    }
    match (settings.get(name), default) {
        // Compose takes the default, and python-dotenv the empty value.
        (Some(""), Some(default)) if !default.is_empty() => {
            Err("has a default for a name whose value is empty, which programs expand differently")
        }
        (Some(value), _) | (None, Some(value)) => Ok((value, after)),
        (None, None) => Err(
            "refers to a name that no earlier line sets, and an import does not read the environment",
        ),
    }
}

/// Whether a value starts like a path of Windows, whose backslashes are rarely meant as escapes.
fn starts_with_drive(value: &str) -> bool {
    matches!(value.as_bytes(), [letter, b':', ..] if letter.is_ascii_alphabetic())
}

/// Returns the name of an assignment, and the text after its `=`. `None`: the first line is not an assignment.
fn split_name(text: &str) -> Option<(&str, &str)> {
    let (left, right) = text.split_once('=')?;
    let name = match left.trim_matches(BLANKS).split_once(BLANKS) {
        Some(("export", name)) => name,
        _ => left,
    };
    let name = name.trim_matches(BLANKS);
    (!name.is_empty() && name.chars().all(is_in_name)).then_some((name, right))
}

/// Quotes nothing, because the line may hold a secret.
fn why_no_setting(line: &str) -> &'static str {
    let has_colon = line
        .split_once(": ")
        .is_some_and(|(name, _)| name.trim_matches(BLANKS).chars().all(is_in_name));
    if has_colon {
        return "expected NAME=VALUE, but the line has the form `name: value`; for a YAML file add `InputFormat::Yaml`";
    }
    "expected NAME=VALUE, with a name of letters, digits, `_`, `.` and `-`"
}

pub(crate) fn is_in_name(character: char) -> bool {
    character.is_alphanumeric() || matches!(character, '_' | '.' | '-')
}

fn split_line(text: &str) -> (&str, &str) {
    text.split_once('\n').unwrap_or((text, ""))
}

fn is_comment_or_empty(line: &str) -> bool {
    matches!(line.trim_start().chars().next(), None | Some('#'))
}
