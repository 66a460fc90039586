//! Splits a text into words.

/// Returns each word with the whitespace that follows it. If the text begins with whitespace, the first word is empty.
pub(crate) fn words(text: &str) -> impl Iterator<Item = (&str, &str)> {
    let mut rest = text;
    std::iter::from_fn(move || {
        let first = rest.chars().next()?;
        let end = if is_unspaced(first) {
            Some(first.len_utf8())
        } else {
            rest.find(|c: char| c.is_whitespace() || is_unspaced(c))
        };
        let (word, tail) = rest.split_at(end.unwrap_or(rest.len()));
        let space;
        (space, rest) = tail.split_at(tail.len() - tail.trim_start().len());
        Some((word, space))
    })
}

/// Whether a text has more than one word.
#[doc(hidden)]
#[must_use]
pub fn has_several_words(text: &str) -> bool {
    words(text.trim_start()).nth(1).is_some()
}

/// Whether a character belongs to a script without spaces, such as Thai or Chinese. It then counts as a word.
pub(crate) const fn is_unspaced(c: char) -> bool {
    matches!(
        c as u32,
        0x0E00..=0x109F | 0x1780..=0x17FF | 0x3001..=0x9FFF | 0xF900..=0xFAFF | 0xFF00..=0xFFEF | 0x2_0000..=0x3_FFFF
    )
}
