//! Reads rule files, in any encoding that `import` supports.

use std::{fs::File, path::Path};

use dhlrs_bag::formats::{FormatError, FormatErrorKind, TextEncoding, read_text};
use dhlrs_rules::{Rules, RulesError, TEXT_BYTES_MAX};

use crate::error::{Failure, FailureKind};

/// Parses and validates a rule file.
pub(crate) fn parsed(file: &Path, encoding: Option<TextEncoding>) -> Result<Rules, Failure> {
    let wrong = |mistakes: RulesError| {
        Failure::new(FailureKind::BadInput, mistakes.to_string())
            .hint("each line shows the FILE:LINE:COLUMN of an error, and how to fix it")
    };
    let rules = Rules::parse_file(&file.display().to_string(), &text(file, encoding)?);
    let rules = rules.map_err(wrong)?;
    rules.check_zones().map_err(wrong)?;
    Ok(rules)
}

pub(crate) fn text(file: &Path, encoding: Option<TextEncoding>) -> Result<String, Failure> {
    let input = File::open(file).map_err(FormatError::io);
    let text = input.and_then(|input| read_text(input, encoding, TEXT_BYTES_MAX));
    // A store recognises its rule file by a hash, so CRLF stays.
    let text = text.map(|text| {
        if text.contains('\n') {
            text
        } else {
            text.replace('\r', "\n")
        }
    });
    text.map_err(|cause| {
        let (kind, hint) = match cause.kind() {
            FormatErrorKind::TooLarge => (FailureKind::BadInput, "split the rules into two stores"),
            FormatErrorKind::Io => (
                FailureKind::File,
                "a rule file must contain plain text, such as: fact Well(level) at \"field/wells.*\"",
            ),
            _ => (
                FailureKind::File,
                "save the file in UTF-8; `dhlrs rules` also accepts --encoding windows-1252",
            ),
        };
        Failure::new(kind, cause.to_string()).at(file.display()).hint(hint)
    })
}
