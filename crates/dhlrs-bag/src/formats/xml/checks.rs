//! Validation of the text of a document, and its error messages.

use std::{io, sync::Arc};

use dhlrs_path::ParsePathError;
use quick_xml::{escape::resolve_predefined_entity, events::BytesRef};

use super::{
    characters::{is_xml_name, is_xml_text},
    reader::XML_EVENT_BYTES_MAX,
};
use crate::formats::{FormatError, FormatErrorKind as Kind};

// White space in XML.
pub(super) const SPACE: [char; 4] = [' ', '\t', '\n', '\r'];

pub(super) fn is_blank(text: &str) -> bool {
    text.trim_matches(SPACE).is_empty()
}

pub(super) fn bad_attribute(cause: ParsePathError) -> FormatError {
    FormatError::new(Kind::BadLabel, format!("attribute: {cause}"))
}

// Strips one leading and one trailing line break from the text.
pub(super) fn without_edges(text: &str) -> &str {
    let text = text.strip_prefix('\n').unwrap_or(text);
    text.strip_suffix('\n').unwrap_or(text)
}

pub(super) fn check_name(name: &str) -> Result<(), FormatError> {
    match is_xml_name(name) {
        true => Ok(()),
        false => Err(FormatError::new(
            Kind::Syntax,
            format!("`{name}` is not a valid XML name"),
        )),
    }
}

// Checks a document type declaration. The declaration is never applied, and nothing that it refers to is fetched.
pub(super) fn check_document_type(text: &str) -> Result<(), FormatError> {
    let refused = |detail| Err(FormatError::new(Kind::Refused, detail));
    if text.contains("<!ENTITY") {
        return refused(
            "a document type must not declare entities, because they could expand without limit",
        );
    }
    // Published documents refer to public URLs. A reference to a local file suggests an attack.
    let lower = text.to_ascii_lowercase();
    if lower.contains("\"file:") || lower.contains("'file:") {
        return refused("a document type must not refer to a local file");
    }
    Ok(())
}

pub(super) fn check_characters(text: &str) -> Result<(), FormatError> {
    match is_xml_text(text) {
        true => Ok(()),
        false => Err(FormatError::new(
            Kind::Syntax,
            "found a character that XML does not allow",
        )),
    }
}

pub(super) fn resolved(reference: &BytesRef<'_>) -> Result<String, FormatError> {
    if let Some(char) = reference.resolve_char_ref().map_err(syntax)? {
        return Ok(char.to_string());
    }
    let name = reference.xml10_content();
    resolve_predefined_entity(&name)
        .map(str::to_owned)
        .ok_or_else(|| {
            FormatError::new(
                Kind::Refused,
                format!(
                    "the entity `{name}` is not supported; use only the predefined XML entities"
                ),
            )
        })
}

pub(super) fn syntax(cause: quick_xml::Error) -> FormatError {
    match cause {
        quick_xml::Error::Io(cause) if cause.kind() == io::ErrorKind::FileTooLarge => {
            FormatError::new(
                Kind::TooLarge,
                format!("a tag or a text must not have more than {XML_EVENT_BYTES_MAX} bytes"),
            )
        }
        quick_xml::Error::Io(cause) => FormatError::io(match Arc::try_unwrap(cause) {
            Ok(cause) => cause,
            Err(shared) => io::Error::new(shared.kind(), shared),
        }),
        quick_xml::Error::Escape(cause) => FormatError::new(Kind::Refused, cause.to_string()),
        other => FormatError::new(Kind::Syntax, other.to_string()),
    }
}
