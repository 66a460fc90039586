//! The units of a merge: words, closing punctuation, line breaks and other whitespace.
//!
//! A single space between two words is no token, so no concurrent edits can join two words. In a document, each token
//! stands between two separators. The first belongs to the token. The second marks the end of its place, and stays if
//! the token is replaced.

use std::ops::Range;

use crate::words::{is_unspaced, words};

const SEPARATOR: char = '\0';
/// The characters that a token cannot contain, and their escapes.
const ESCAPES: [(&str, &str); 2] = [("\u{1}", "\u{1}1"), ("\0", "\u{1}0")];
const CLOSING: [char; 6] = ['.', ',', ';', ':', '!', '?'];

/// The tokens of a document.
pub(super) struct Tokens<'a> {
    pub(super) texts: Vec<&'a str>,
    /// The bytes of each token with its first separator, and then the empty range at the end of the document.
    pub(super) places: Vec<Range<usize>>,
}

impl<'a> Tokens<'a> {
    pub(super) fn of(document: &'a str) -> Self {
        let (mut texts, mut places, mut start) = (Vec::new(), Vec::new(), 0_usize);
        for text in document.split(SEPARATOR) {
            if !text.is_empty() {
                texts.push(text);
                places.push(start.saturating_sub(1)..start + text.len());
            }
            start += text.len() + 1;
        }
        places.push(document.len()..document.len());
        Self { texts, places }
    }

    /// Returns the indexes and the texts of the tokens that are neither whitespace nor punctuation.
    pub(super) fn words(&self) -> (Vec<usize>, Vec<&'a str>) {
        let is_word =
            |text: &str| text.contains(|c: char| !c.is_whitespace() && !CLOSING.contains(&c));
        let all = self.texts.iter().copied().enumerate();
        all.filter(|(_, text)| is_word(text)).unzip()
    }
}

/// Returns the document of a text.
pub(super) fn to_document(text: &str) -> String {
    let text = ESCAPES.iter().fold(text.to_owned(), |text, (raw, escape)| {
        text.replace(raw, escape)
    });
    let mut tokens = Vec::new();
    for (word, space) in words(&text) {
        let (stem, closing) = word.split_at(word.trim_end_matches(CLOSING).len());
        let first = if stem.is_empty() { closing } else { stem };
        if let [.., last, " "] = tokens[..]
            && has_space_between(last, first)
        {
            tokens.pop();
        }
        let pieces = [stem, closing]
            .into_iter()
            .chain(space.split_inclusive('\n'));
        tokens.extend(pieces.filter(|piece| !piece.is_empty()));
    }
    separated(&tokens)
}

pub(super) fn separated(tokens: &[&str]) -> String {
    String::from_iter(tokens.iter().flat_map(|token| ["\0", token, "\0"]))
}

/// Returns the text of a document, or of a part of it.
pub(super) fn to_text(document: &str) -> String {
    let mut text = String::with_capacity(document.len());
    let mut last = None;
    for token in document.split(SEPARATOR).filter(|token| !token.is_empty()) {
        if last
            .replace(token)
            .is_some_and(|last| has_space_between(last, token))
        {
            text.push(' ');
        }
        text.push_str(token);
    }
    ESCAPES
        .iter()
        .rfold(text, |text, (raw, escape)| text.replace(escape, raw))
}

fn has_space_between(left: &str, right: &str) -> bool {
    let is_spaced =
        |token: &str| token.starts_with(|c: char| !c.is_whitespace() && !is_unspaced(c));
    is_spaced(left) && is_spaced(right) && !right.trim_end_matches(CLOSING).is_empty()
}
