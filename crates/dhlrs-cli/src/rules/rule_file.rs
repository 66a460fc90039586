//! Reads rule files, in any encoding that `import` supports.

use std::{fs::File, path::Path};

use dhlrs_bag::formats::{FormatError, FormatErrorKind, TextEncoding, read_text};
use dhlrs_rules::{Rules, RulesError, TEXT_BYTES_MAX};

use crate::error::{Failure, FailureKind};

/// Parses a rule file. Only a store knows whether the text is new, so [`Rules::check_new`] is left to the caller.
pub(crate) fn parsed(file: &Path, encoding: Option<TextEncoding>) -> Result<Rules, Failure> {
    Rules::parse_saved(&file.display().to_string(), &text(file, encoding)?).map_err(invalid)
}

#[expect(clippy::needless_pass_by_value, reason = "the argument of `map_err`")]
pub(crate) fn invalid(mistakes: RulesError) -> Failure {
    Failure::new(FailureKind::BadInput, mistakes.to_string())
        .hint("each line shows the FILE:LINE:COLUMN of an error, and how to fix it")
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
