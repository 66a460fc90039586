//! Rust text without comments and function bodies. Parsing them would take most of the rule's time.

use crate::source::{block_comment, is_char, quoted, raw_string};

/// Removes the comments of `source`, and empties the body of each function.
pub(super) fn outline(source: &str) -> String {
    let bytes = source.as_bytes();
    let mut kept = String::new();
    // Start of the text that is neither copied nor dropped yet.
    let mut from = 0;
    // Brackets that are open in the current signature. `None`: outside a signature.
    let mut signature: Option<usize> = None;
    // Braces that are open in the current body. 0: outside a body.
    let mut body = 0_usize;
    let mut at = 0;
    while at < bytes.len() {
        let mut length = 1;
        match bytes[at] {
            b'/' if matches!(bytes[at..], [_, b'/' | b'*', ..]) => {
                let rest = &source[at..];
                length = match bytes[at + 1] {
                    b'/' => rest.find('\n').unwrap_or(rest.len()),
                    _ => block_comment(rest),
                };
                if body == 0 {
                    kept.push_str(&source[from..at]);
                    kept.push(' ');
                    from = at + length;
                }
            }
            b'"' | b'#' if at > 0 && bytes[at - 1] == b'r' => {
                length = raw_string(&source[at - 1..]).map_or(1, |length| length - 1);
            }
            b'"' => length = quoted(&source[at..], '"'),
            b'\'' if is_char(&source[at..]) => length = quoted(&source[at..], '\''),
            b'{' if body > 0 => body += 1,
            b'}' if body > 0 => {
                body -= 1;
                from = at;
            }
            _ if body > 0 => {}
            b'f' if begins_function(source, at) => signature = Some(0),
            b'{' if signature == Some(0) => {
                kept.push_str(&source[from..=at]);
                (signature, body) = (None, 1);
            }
            b';' if signature == Some(0) => signature = None,
            b'-' if matches!(bytes[at..], [_, b'>', ..]) => length = 2,
            b'(' | b'[' | b'{' | b'<' => signature = signature.map(|open| open + 1),
            b')' | b']' | b'}' | b'>' => signature = signature.and_then(|open| open.checked_sub(1)),
            _ => {}
        }
        at += length;
    }
    kept + &source[from..]
}

fn begins_function(source: &str, at: usize) -> bool {
    let is_word = |letter: char| letter.is_alphanumeric() || letter == '_';
    let name = source[at..].strip_prefix("fn ");
    name.is_some_and(|name| !name.starts_with('(')) && !source[..at].ends_with(is_word)
}
