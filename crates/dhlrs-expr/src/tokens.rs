//! Splits rule source or a formula into words, literals and punctuation.

use dhlrs_bag::{
    Decimal, Timestamp, Value,
    formats::{JsonToken, JsonTokens},
};

use crate::{Mistake, MistakeKind};

/// The kind of a token, with the value of a literal.
#[derive(Clone, PartialEq, Debug)]
pub enum TokenKind {
    /// A name, a type or a keyword.
    Word,
    /// A string, without quotes or escapes.
    Text(Box<str>),
    /// An integer.
    Int(i64),
    /// A number with a fraction or an exponent.
    Number(f64, Option<Decimal>),
    /// A duration in nanoseconds.
    Duration(i64),
    /// A timestamp, such as `@2026-11-21T10:00Z`.
    Time(Timestamp),
    /// An operator or a punctuation mark.
    Sign(&'static str),
    /// The end of the source.
    End,
}

/// A token and its byte range in the source.
#[derive(Clone, Debug)]
pub struct SpannedToken {
    /// The kind of the token.
    pub token: TokenKind,
    /// The offset of its first byte.
    pub start: usize,
    /// The offset after its last byte.
    pub end: usize,
}

/// A line ends with either character, or with the pair.
pub const LINE_ENDS: [char; 2] = ['\r', '\n'];

const SIGNS: [&str; 19] = [
    "==", "!=", "<=", ">=", "(", ")", "[", "]", ",", ":", "=", "<", ">", "+", "-", "*", "/", "%",
    ".",
];

const UNITS: [(&str, i64); 5] = [
    ("ms", 1_000_000),
    ("s", 1_000_000_000),
    ("m", 60_000_000_000),
    ("h", 3_600_000_000_000),
    ("d", 86_400_000_000_000),
];

/// Returns all tokens of the source, followed by `End`. In a formula, a word can begin with `$`.
///
/// # Errors
///
/// The first invalid token.
pub fn tokens(text: &str, is_formula: bool) -> Result<Vec<SpannedToken>, Mistake> {
    let mut list = Vec::new();
    let mut at = 0;
    loop {
        at += blank(&text[at..]);
        let Some(first) = text[at..].chars().next() else {
            break;
        };
        let (token, bytes) = match first {
            'a'..='z' | 'A'..='Z' | '_' => (TokenKind::Word, word_bytes(&text[at..])),
            '$' if is_formula => (TokenKind::Word, 1 + word_bytes(&text[at + 1..])),
            '0'..='9' => number(text, at)?,
            '"' => string(text, at)?,
            '@' => time(text, at)?,
            _ => sign(text, at)?,
        };
        list.push(SpannedToken {
            token,
            start: at,
            end: at + bytes,
        });
        at += bytes;
    }
    list.push(SpannedToken {
        token: TokenKind::End,
        start: at,
        end: at,
    });
    Ok(list)
}

/// The number of the last line of `text`, counted from 1.
pub fn last_line(text: &str) -> u32 {
    let ends = text.matches(LINE_ENDS).count() - text.matches("\r\n").count();
    u32::try_from(ends + 1).unwrap_or(u32::MAX)
}

// The length in bytes of leading white space and comments.
fn blank(text: &str) -> usize {
    let mut rest = text;
    loop {
        rest = rest.trim_start();
        if !rest.starts_with('#') {
            return text.len() - rest.len();
        }
        rest = rest.find(LINE_ENDS).map_or("", |newline| &rest[newline..]);
    }
}

fn word_bytes(text: &str) -> usize {
    let is_word = |char: char| char.is_ascii_alphanumeric() || char == '_';
    text.find(|char| !is_word(char)).unwrap_or(text.len())
}

fn wrong<T>(text: &str, at: usize, message: impl std::fmt::Display) -> Result<T, Mistake> {
    Err(Mistake::new(MistakeKind::Syntax, text, at, message))
}

fn sign(text: &str, at: usize) -> Result<(TokenKind, usize), Mistake> {
    let rest = &text[at..];
    if let Some(sign) = SIGNS.iter().find(|sign| rest.starts_with(**sign)) {
        return Ok((TokenKind::Sign(sign), sign.len()));
    }
    let char = rest.chars().next().unwrap_or_default();
    let remedy = match char {
        '\'' => "strings need double quotes: \"text\"",
        '&' => "write `and`",
        '|' => "write `or`",
        '!' => "write `not`, or `!=` for unequal",
        ';' => "conditions and actions need no separator; remove the separator",
        _ => "names must consist of a-z, 0-9 and _; any other text needs double quotes",
    };
    wrong(
        text,
        at,
        format_args!("`{char}` is not allowed here: {remedy}"),
    )
}

fn string(text: &str, at: usize) -> Result<(TokenKind, usize), Mistake> {
    let mut is_escaped = false;
    for (offset, byte) in text[at..].bytes().enumerate().skip(1) {
        match byte {
            b'\n' | b'\r' => break,
            _ if is_escaped => is_escaped = false,
            b'\\' => is_escaped = true,
            b'"' => {
                let bytes = offset + 1;
                let spelled = &text.as_bytes()[at..at + bytes];
                return match JsonTokens::new(spelled).next_token() {
                    Ok(Some(JsonToken::Text(content))) => {
                        Ok((TokenKind::Text(content.as_str().into()), bytes))
                    }
                    _ => wrong(
                        text,
                        at,
                        "this string has an invalid escape; JSON allows \\\" \\\\ \\/ \\b \\f \\n \\r \\t \\u0041",
                    ),
                };
            }
            _ => {}
        }
    }
    wrong(
        text,
        at,
        "this string is not closed; add `\"` on the same line",
    )
}

fn number(text: &str, at: usize) -> Result<(TokenKind, usize), Mistake> {
    let rest = &text[at..];
    let digits = |text: &str| text.bytes().take_while(u8::is_ascii_digit).count();
    let mut bytes = digits(rest);
    let mut is_whole = true;
    if rest[bytes..].starts_with('.') {
        let fraction = digits(&rest[bytes + 1..]);
        if fraction == 0 {
            return wrong(text, at + bytes, "digits are missing after the point");
        }
        bytes += 1 + fraction;
        is_whole = false;
    }
    let exponent = rest[bytes..].strip_prefix(['e', 'E']);
    if let Some(exponent) = exponent {
        let sign = usize::from(exponent.starts_with(['+', '-']));
        let power = digits(&exponent[sign..]);
        if power > 0 {
            bytes += 1 + sign + power;
            is_whole = false;
        }
    }
    let spelled = &rest[..bytes];
    let unit = &rest[bytes..bytes + word_bytes(&rest[bytes..])];
    if !unit.is_empty() {
        let Some((_, unit_ns)) = UNITS.iter().find(|(name, _)| *name == unit) else {
            let remedy = "durations must end in ms, s, m, h or d, as in `10s`";
            return wrong(
                text,
                at,
                format_args!("`{spelled}{unit}` is not a number: {remedy}"),
            );
        };
        return match duration_ns(spelled, *unit_ns) {
            Some(ns) => Ok((TokenKind::Duration(ns), bytes + unit.len())),
            None => wrong(
                text,
                at,
                "a duration must be between 1 ns and 292 years; write a number in that range",
            ),
        };
    }
    if is_whole {
        return match spelled.parse() {
            Ok(number) => Ok((TokenKind::Int(number), bytes)),
            Err(_) => wrong(
                text,
                at,
                format_args!(
                    "`{spelled}` does not fit in 64 bits; write `{spelled}.0` for a float"
                ),
            ),
        };
    }
    match spelled.parse::<f64>() {
        Ok(number) if number.is_finite() => {
            let decimal = Decimal::from_scientific(spelled).ok();
            Ok((TokenKind::Number(number, decimal), bytes))
        }
        _ => wrong(text, at, "this number does not fit a 64-bit float"),
    }
}

fn duration_ns(number: &str, unit_ns: i64) -> Option<i64> {
    let number = Decimal::from_scientific(number).ok()?;
    let scale = 10_i128.checked_pow(u32::from(number.scale()))?;
    let ns = number.mantissa().checked_mul(i128::from(unit_ns))? / scale;
    i64::try_from(ns).ok().filter(|ns| *ns > 0)
}

fn time(text: &str, at: usize) -> Result<(TokenKind, usize), Mistake> {
    let is_part = |char: char| char.is_ascii_alphanumeric() || "-:+.".contains(char);
    let rest = &text[at + 1..];
    let end = rest.find(|char| !is_part(char)).unwrap_or(rest.len());
    // A `Z` ends a timestamp literal, so that `@…Z-3d` parses as a subtraction.
    let end = rest[..end].find('Z').map_or(end, |zone| zone + 1);
    let spelled = &rest[..end];
    // Seconds may be left out.
    let minutes = "2026-11-21T10:00".len();
    let with_seconds = match spelled.split_at_checked(minutes) {
        Some((start, zone)) if !zone.starts_with(':') => format!("{start}:00{zone}"),
        _ => spelled.to_owned(),
    };
    match with_seconds.parse() {
        Ok(time) => Ok((TokenKind::Time(time), 1 + end)),
        Err(_) => wrong(
            text,
            at,
            format_args!("`@{spelled}` is not a time; write it like `@2026-11-21T10:00Z`"),
        ),
    }
}

impl TokenKind {
    /// The value of a literal without a fraction.
    pub(crate) fn value(&self) -> Option<Value> {
        match self {
            Self::Text(text) => Some(Value::from(&**text)),
            Self::Int(number) => Some(Value::Int(*number)),
            Self::Time(time) => Some(Value::Timestamp(*time)),
            _ => None,
        }
    }
}
