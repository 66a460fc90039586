//! The file that says which stores belong to a template. It has a line `template PREFIX*` for each template, and lines
//! `other NAME`, `removing NAME` and `removed NAME` for the exceptions. So creating a store does not change it.

use std::collections::BTreeSet;
use std::fmt;

use dhlrs_path::StoreName;
use dhlrs_storage::file_names::TEMPLATES;
use dhlrs_wire::access::{StorePrefix, words_of_lines};

use crate::disk::DataDirectory;
use crate::error::{NodeError, NodeErrorKind};

/// The maximum size of the file. A larger one would not be read whole.
const LEDGER_BYTES_MAX: usize = 4 << 20;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Ledger {
    /// The templates of this start, and the earlier ones that have stores. No two overlap.
    pub(crate) prefixes: BTreeSet<StorePrefix>,
    /// The stores that have the prefix of a template, which has not created them.
    pub(crate) others: BTreeSet<StoreName>,
    /// The removed stores whose files may remain.
    pub(crate) removing: BTreeSet<StoreName>,
    /// The names that a template must not use again.
    pub(crate) removed: BTreeSet<StoreName>,
}

impl Ledger {
    pub(crate) fn load(data: &dyn DataDirectory) -> Result<Self, NodeError> {
        let mut ledger = Self::default();
        let bytes = data.read_list(TEMPLATES)?;
        for (index, words) in words_of_lines(&String::from_utf8_lossy(&bytes)) {
            ledger.take(&Vec::from_iter(words)).ok_or_else(|| {
                let message = format!(
                    "line {} of the file `{TEMPLATES}` in the data directory is invalid",
                    index + 1
                );
                NodeError::new(NodeErrorKind::Corrupt, message)
            })?;
        }
        Ok(ledger)
    }

    pub(crate) fn save(&self, data: &dyn DataDirectory) -> Result<(), NodeError> {
        let text = self.to_string();
        if text.len() > LEDGER_BYTES_MAX {
            let message = format!(
                "the file `{TEMPLATES}` would exceed {LEDGER_BYTES_MAX} bytes: stop the node, and delete old lines `removed`"
            );
            return Err(NodeError::new(NodeErrorKind::Storage, message));
        }
        Ok(data.write_list(TEMPLATES, text.as_bytes())?)
    }

    /// Returns the template to which a name belongs, whether or not the store exists.
    pub(crate) fn prefix_of(&self, name: &StoreName) -> Option<&StorePrefix> {
        let mut prefixes = self.prefixes.iter();
        prefixes.find(|prefix| prefix.matches(name.as_str()) && !self.others.contains(name))
    }

    pub(crate) fn is_removed(&self, name: &StoreName) -> bool {
        self.removing.contains(name) || self.removed.contains(name)
    }

    /// Records that the files of a removed store are gone.
    pub(crate) fn end_removal(&mut self, name: &StoreName) {
        self.removing.remove(name);
        self.others.remove(name);
        if self.prefix_of(name).is_some() {
            self.removed.insert(name.clone());
        }
    }

    fn take(&mut self, words: &[&str]) -> Option<bool> {
        Some(match words {
            ["template", prefix] => self.prefixes.insert(prefix.parse().ok()?),
            ["other", name] => self.others.insert(name.parse().ok()?),
            ["removing", name] => self.removing.insert(name.parse().ok()?),
            ["removed", name] => self.removed.insert(name.parse().ok()?),
            _ => return None,
        })
    }
}

impl fmt::Display for Ledger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for prefix in &self.prefixes {
            writeln!(f, "template {prefix}")?;
        }
        for (word, names) in [
            ("other", &self.others),
            ("removing", &self.removing),
            ("removed", &self.removed),
        ] {
            names
                .iter()
                .try_for_each(|name| writeln!(f, "{word} {name}"))?;
        }
        Ok(())
    }
}
