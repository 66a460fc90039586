//! The file `listed-keys` of a data directory: a line `KEY[=NAME]` for each key that has, or has had, a line in the access file.
//!
//! A manual deletion cannot be recorded in the access file itself: the program that wrote the file may still have it
//! open, or may replace it again.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use dhlrs_identity::PublicKey;
use dhlrs_path::NodeName;
use dhlrs_storage::file_names::LISTED_KEYS;
use dhlrs_wire::access::{Holder, KeyRights, Removals};

use super::lines_by_key::LinesByKey;
use super::removals::NOTED_KEYS_MAX;
use crate::disk::text_file;

type NamedKey = (PublicKey, Option<NodeName>);

#[derive(Debug)]
pub(super) struct ListedKeys {
    /// `None`: the node has no data directory.
    path: Option<PathBuf>,
    /// The keys that no longer have a line in the access file, in the order of their removal.
    former: Vec<NamedKey>,
    present: Vec<NamedKey>,
    /// The content of the file.
    saved: String,
}

impl ListedKeys {
    pub(super) fn open(dir: Option<&Path>) -> Result<Self, String> {
        let path = dir.map(|dir| dir.join(LISTED_KEYS));
        let read = |path: &Path| {
            text_file::read(path)
                .map_err(|error| format!("{}: cannot be read: {error}", path.display()))
        };
        let saved = path.as_deref().map_or(Ok(None), read)?.unwrap_or_default();
        Ok(Self {
            path,
            former: Vec::new(),
            present: text_file::parse_lines(LISTED_KEYS, &saved, parse),
            saved,
        })
    }

    /// Records which keys currently have lines in the access file.
    pub(super) fn follow(&mut self, rights: &KeyRights) {
        let lines = LinesByKey::new(rights);
        let noted = BTreeSet::from_iter(rights.removed());
        let is_deleted = |(key, _): &NamedKey| lines.of(*key).is_empty() && !noted.contains(key);
        if self.path.is_none() && self.present.iter().any(is_deleted) {
            tracing::warn!(
                "the node has no data directory, so after a restart it will not remember which keys were deleted \
                 from the access file by hand"
            );
        }
        self.former.append(&mut self.present);
        self.former.retain(|(key, _)| lines.of(*key).is_empty());
        let excess = self.former.len().saturating_sub(NOTED_KEYS_MAX);
        self.former.drain(..excess);
        self.present = lines.keys().map(|key| (key, lines.name(key))).collect();
    }

    /// Adds the former keys to the notes. A key without a note gets the count 0, so that the
    /// removal does not propagate to other members.
    pub(super) fn add_to(&self, notes: &mut Vec<Removals>) {
        let mut counts = BTreeMap::from_iter(notes.iter().map(|noted| (noted.key, noted.count)));
        let former = Vec::from_iter(self.former.iter().map(|(key, name)| Removals {
            key: *key,
            name: name.clone(),
            count: counts.remove(key).unwrap_or(0),
        }));
        notes.retain(|noted| counts.contains_key(&noted.key));
        notes.extend(former);
    }

    /// Saves the file. A failure is only logged as a warning.
    pub(super) async fn save(&mut self) {
        let Some(path) = &self.path else { return };
        let line = |(key, name): &NamedKey| format!("{}\n", Holder::Key(*key, name.clone()));
        let text = String::from_iter(self.former.iter().chain(&self.present).map(line));
        if text == self.saved {
            return;
        }
        match text_file::save(path.clone(), text.clone()).await {
            Ok(()) => self.saved = text,
            Err(error) => tracing::warn!("{} could not be saved: {error}", path.display()),
        }
    }
}

fn parse(line: &str) -> Option<NamedKey> {
    match line.parse().ok()? {
        Holder::Key(key, name) => Some((key, name)),
        Holder::Name(_) => None,
    }
}
