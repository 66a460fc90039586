//! Reads rule files, in any encoding that `import` supports.

use std::{fs::File, io::Read, path::Path};

use dhlrs_bag::formats::{FormatError, TextEncoding, Utf8Reader};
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
    let failure = |kind, why: String| Failure::new(kind, why).at(file.display());
    let unreadable = |cause: std::io::Error| {
        let is_encoding = cause.get_ref().is_some_and(|own| own.is::<FormatError>());
        let hint = match is_encoding {
            true => "save the file in UTF-8; `dhlrs rules` also accepts --encoding windows-1252",
            false => {
                "a rule file must contain plain text, such as: fact Well(level) at \"field/wells.*\""
            }
        };
        failure(
            FailureKind::File,
            format!("the rules cannot be read: {cause}"),
        )
        .hint(hint)
    };
    let reader = Utf8Reader::new(File::open(file).map_err(unreadable)?, encoding);
    let mut bytes = Vec::new();
    let read = reader
        .take(TEXT_BYTES_MAX as u64 + 1)
        .read_to_end(&mut bytes);
    if read.map_err(unreadable)? > TEXT_BYTES_MAX {
        let why = format!("rules too large: over the limit of {TEXT_BYTES_MAX} bytes");
        return Err(failure(FailureKind::BadInput, why).hint("split the rules into two stores"));
    }
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}
