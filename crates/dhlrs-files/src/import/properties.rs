//! Parses a `.properties` file as `java.util.Properties` does.

use std::str::Chars;

use dhlrs_bag::formats::{FormatError, FormatErrorKind as Kind};

use super::document::{Document, Element};
use super::settings::{Assignment, Settings};
use crate::note::ambiguities::Doubts;

const BLANKS: [char; 3] = [' ', '\t', '\x0c'];
const SEPARATORS: [char; 2] = ['=', ':'];

pub(super) fn read(text: &str, doubts: &mut Doubts) -> Result<(Document, Element), FormatError> {
    let mut settings = Settings::default();
    let mut lines = (1..).zip(text.lines().map(|line| line.trim_start_matches(BLANKS)));
    while let Some((line, mut part)) = lines.next() {
        // A lone backslash continues an empty line.
        if matches!(part, "" | "\\") || part.starts_with(['#', '!']) {
            continue;
        }
        let mut joined = String::new();
        while (part.len() - part.trim_end_matches('\\').len()) % 2 == 1 {
            joined.push_str(&part[..part.len() - 1]);
            part = lines.next().map_or("", |(_, next)| next);
        }
        joined.push_str(part);
        assign(&joined, line, &mut settings, doubts)?;
    }
    settings.into_document()
}

/// Adds the setting of a line and its continuation lines.
fn assign(
    text: &str,
    line: usize,
    settings: &mut Settings,
    doubts: &mut Doubts,
) -> Result<(), FormatError> {
    let mut is_escaped = false;
    let ends_name = |character: char| {
        let is_end =
            !is_escaped && (BLANKS.contains(&character) || SEPARATORS.contains(&character));
        is_escaped = character == '\\' && !is_escaped;
        is_end
    };
    let (name, rest) = text.split_at(text.find(ends_name).unwrap_or(text.len()));
    let rest = rest.trim_start_matches(BLANKS);
    let value = rest
        .strip_prefix(SEPARATORS)
        .unwrap_or(rest)
        .trim_start_matches(BLANKS);
    let name = unescaped(name, line)?;
    settings.set(
        Assignment { name: &name, line },
        unescaped(value, line)?,
        doubts,
    );
    Ok(())
}

fn unescaped(text: &str, line: usize) -> Result<String, FormatError> {
    let mut plain = String::with_capacity(text.len());
    let mut characters = text.chars();
    while let Some(character) = characters.next() {
        if character != '\\' {
            plain.push(character);
            continue;
        }
        let Some(next) = characters.next() else { break };
        let meaning = match next {
            't' => '\t',
            'n' => '\n',
            'r' => '\r',
            'f' => '\x0c',
            'u' => code_point(&mut characters).ok_or_else(|| {
                let detail = "not a .properties file: \\u needs the four hexadecimal digits of a character; write a backslash as \\\\";
                FormatError::new(Kind::Syntax, detail).on_line(line as u64)
            })?,
            other => other,
        };
        plain.push(meaning);
    }
    Ok(plain)
}

/// Reads the digits after `\u`, and the second escape of a surrogate pair. `None`: they are not a character.
fn code_point(characters: &mut Chars<'_>) -> Option<char> {
    let first = code_unit(characters)?;
    if let Some(character) = char::from_u32(first.into()) {
        return Some(character);
    }
    *characters = characters.as_str().strip_prefix("\\u")?.chars();
    char::decode_utf16([first, code_unit(characters)?])
        .next()?
        .ok()
}

fn code_unit(characters: &mut Chars<'_>) -> Option<u16> {
    let unit = (0..4).try_fold(0, |unit, _| {
        Some(unit * 16 + characters.next()?.to_digit(16)?)
    })?;
    unit.try_into().ok()
}
