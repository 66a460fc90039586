//! The characters that XML 1.0 can represent.

use std::borrow::Cow;

/// Whether XML allows this character. It excludes most control characters and two noncharacters.
pub(super) fn is_xml(char: char) -> bool {
    matches!(char, '\t' | '\n' | '\r' | '\u{20}'..='\u{fffd}' | '\u{1_0000}'..)
}

/// Whether XML can represent every character of a string.
pub(super) fn is_xml_text(text: &str) -> bool {
    text.chars().all(is_xml)
}

/// Replaces characters that XML cannot represent with U+FFFD.
pub(super) fn replaced(text: &str) -> Cow<'_, str> {
    if is_xml_text(text) {
        return Cow::Borrowed(text);
    }
    let chars = text.chars();
    Cow::Owned(
        chars
            .map(|char| if is_xml(char) { char } else { '\u{fffd}' })
            .collect(),
    )
}

/// Whether a string is a valid element or attribute name in XML 1.0. The tokeniser does not check this.
pub(super) fn is_xml_name(text: &str) -> bool {
    let starts = |char: char| {
        matches!(char,
            ':' | '_' | 'A'..='Z' | 'a'..='z'
            | '\u{c0}'..='\u{d6}' | '\u{d8}'..='\u{f6}' | '\u{f8}'..='\u{2ff}'
            | '\u{370}'..='\u{37d}' | '\u{37f}'..='\u{1fff}' | '\u{200c}'..='\u{200d}'
            | '\u{2070}'..='\u{218f}' | '\u{2c00}'..='\u{2fef}' | '\u{3001}'..='\u{d7ff}'
            | '\u{f900}'..='\u{fdcf}' | '\u{fdf0}'..='\u{fffd}' | '\u{1_0000}'..='\u{e_ffff}')
    };
    let goes_on = |char: char| {
        starts(char)
            || matches!(char,
                '-' | '.' | '0'..='9' | '\u{b7}' | '\u{300}'..='\u{36f}' | '\u{203f}'..='\u{2040}')
    };
    text.starts_with(starts) && text.chars().all(goes_on)
}

/// Whether a string can be written as an attribute name.
pub(super) fn is_name(text: &str) -> bool {
    let mut chars = text.chars();
    let starts = |char: char| char.is_ascii_alphabetic() || char == '_';
    chars.next().is_some_and(starts)
        && chars.all(|char| char.is_ascii_alphanumeric() || matches!(char, '_' | '.' | '-'))
}

/// Converts a label to an element name that contains only ASCII letters, digits, `_` and `.`, as Genro does.
pub(super) fn tag_of(label: &str) -> Cow<'_, str> {
    let fits = |char: char| char.is_ascii_alphanumeric() || matches!(char, '_' | '.');
    let starts = |char: char| char.is_ascii_alphabetic() || char == '_';
    let begins_well = label.chars().next().is_some_and(starts);
    if begins_well && label.chars().all(fits) {
        return Cow::Borrowed(label);
    }
    let chars = label
        .chars()
        .map(|char| if fits(char) { char } else { '_' });
    let tag: String = chars.collect();
    Cow::Owned(match tag.chars().next().is_some_and(starts) {
        true => tag,
        false => format!("_{tag}"),
    })
}

/// Appends an escaped string. In attributes, white space other than spaces is escaped, because readers would convert it
/// to spaces. A carriage return is always escaped.
pub(super) fn push_escaped(out: &mut String, text: &str, in_attribute: bool) {
    for char in text.chars() {
        match char {
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '&' => out.push_str("&amp;"),
            '"' if in_attribute => out.push_str("&quot;"),
            '\t' if in_attribute => out.push_str("&#9;"),
            '\n' if in_attribute => out.push_str("&#10;"),
            '\r' => out.push_str("&#13;"),
            char => out.push(char),
        }
    }
}
