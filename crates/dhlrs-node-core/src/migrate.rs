//! Finds the state of 0.1: the file `store-options`.

use std::fs;
use std::io;
use std::path::Path;

use dhlrs_path::StoreName;
use dhlrs_storage::file_names::STORE_OPTIONS;

use crate::disk::text_file;
use crate::setup::part::{Part, SetupPart};

/// Returns the saved options in the file beside `setup`. It has a line `STORE OPTION...` for each replica.
pub(crate) fn store_options(setup: &Path) -> io::Result<Vec<SetupPart>> {
    let text = text_file::read(&setup.with_file_name(STORE_OPTIONS))?;
    let lines = text_file::parse_lines(STORE_OPTIONS, &text.unwrap_or_default(), parse);
    Ok(lines.into_iter().flatten().collect())
}

/// Removes the file beside `setup`, which has taken its content over.
pub(crate) fn remove_store_options(setup: &Path) {
    // A remaining file is ignored.
    let _ = fs::remove_file(setup.with_file_name(STORE_OPTIONS));
}

fn parse(line: &str) -> Option<Vec<SetupPart>> {
    let (store, options) = line.split_once(' ')?;
    let store: StoreName = store.parse().ok()?;
    let parts = options.split_whitespace().filter_map(|option| {
        let store = store.to_string();
        match option {
            "attachments=all" => Some(Part::Attachments { store }),
            "retain=all" => Some(Part::Retain { store }),
            "principals=shared" => Some(Part::Principals { store }),
            _ => None,
        }
    });
    Some(parts.map(SetupPart).collect())
}
