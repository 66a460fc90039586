//! Turns the edits of a member's access file into changes of the cluster's rights.

use std::collections::BTreeSet;

use dhlrs_identity::PublicKey;

use crate::access_text::AccessText;

/// A member's access file, and the state from which an operator may have edited it.
pub(super) struct FileEdits<'a> {
    pub(super) file: &'a AccessText,
    /// The content whose edits are in the log. `None`: the cluster has never seen this file.
    pub(super) seen: Option<&'a AccessText>,
    /// The rights of the cluster at the time of `seen`.
    pub(super) known: &'a AccessText,
}

impl FileEdits<'_> {
    /// Applies the edits to the rights at this version.
    pub(super) fn apply(&self, rights: &mut AccessText, version: u64) -> Result<(), &'static str> {
        // A later version is that of another cluster.
        let of_cluster = |written: Option<u64>| written.filter(|own| *own <= version);
        let seen_version = of_cluster(self.seen.and_then(AccessText::written_version));
        let is_older = self
            .file
            .written_version()
            .is_some_and(|own| Some(own) < seen_version);
        match self.seen {
            // The members of one machine may share the file.
            _ if of_cluster(self.file.untouched_version()) > seen_version => {}
            Some(seen) if is_older && !self.file.has_lines_of(seen) => {
                return Err(
                    "it is based on an older copy of the cluster's rights, and would undo later changes: delete the file, and \
                     repeat your edit in the copy that the member then writes",
                );
            }
            Some(seen) => self.apply_since(seen, rights)?,
            None => self.list_other_lines(rights),
        }
        Ok(())
    }

    /// The file may be older than the rights, as on a new disk with a file from a template, so it gives no right.
    fn list_other_lines(&self, rights: &mut AccessText) {
        let held = rights.line_texts();
        let others = self
            .file
            .lines()
            .filter(|line| !held.contains(&line.to_string()));
        rights
            .unadopted
            .extend(others.filter(|line| line.invited_until.is_none()).cloned());
    }

    fn apply_since(&self, seen: &AccessText, rights: &mut AccessText) -> Result<(), &'static str> {
        let (before, after) = (seen.line_texts(), self.file.line_texts());
        if after.is_empty() && !before.is_empty() {
            return Err(
                "it lists no key, and may be half-written: to remove all keys, run `dhlrs access rm`",
            );
        }
        let keys = |text: &AccessText| BTreeSet::from_iter(text.lines().map(|line| line.key));
        let deleted_keys = &keys(seen) - &keys(self.file);
        let deleted = &before - &after;
        let narrowed = seen
            .lines()
            .filter(|line| deleted.contains(&line.to_string()));
        // If the key has lost lines in another way too, nobody has decided that it keeps the lines that this file lacks.
        let contested = BTreeSet::from_iter(
            narrowed
                .map(|line| line.key)
                .filter(|key| self.has_missed_removal(rights, *key)),
        );
        let mut doubtful = Vec::new();
        rights.change(|line| {
            let text = line.to_string();
            if contested.contains(&line.key) && !after.contains(&text) {
                doubtful.push(line.clone());
                return false;
            }
            !deleted_keys.contains(&line.key) && !deleted.contains(&text)
        });

        let unadopted =
            |text: &AccessText| BTreeSet::from_iter(text.unadopted.iter().map(ToString::to_string));
        let dismissed = &(&unadopted(seen) - &unadopted(self.file)) | &deleted;
        rights
            .unadopted
            .retain(|line| !dismissed.contains(&line.to_string()));

        rights.unadopted.extend(doubtful);

        let mut held = &rights.line_texts() | &before;
        for line in self
            .file
            .lines()
            .filter(|line| held.insert(line.to_string()))
        {
            // A file that lacks the note of a removal was made without knowing of it, as a template is.
            let lacks_note = self.file.removals.count(line.key) < seen.removals.count(line.key);
            if lacks_note || self.has_missed_removal(rights, line.key) {
                rights.unadopted.push(line.clone());
            } else {
                rights.append(line.clone());
            }
        }
        Ok(())
    }

    /// Whether the key has lost a line since the file was last in step, so that the edit may be older than that removal.
    fn has_missed_removal(&self, rights: &AccessText, key: PublicKey) -> bool {
        rights.removals.count(key) > self.known.removals.count(key)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::access_text::tests::{shown, text};

    fn edited(
        rights: &str,
        seen: Option<&AccessText>,
        file: &AccessText,
    ) -> Result<String, &'static str> {
        let (before, known) = (text(rights), &AccessText::default());
        let mut rights = before.clone();
        FileEdits { file, seen, known }.apply(&mut rights, 7)?;
        rights.conclude_change(&before);
        Ok(shown(&rights))
    }

    #[test]
    fn only_the_difference_between_two_contents_is_an_edit() {
        for (rights, seen, file, expected) in [
            ("1 admin;2 read", "1 admin", "1 admin", "1 admin;2 read"),
            ("1 admin", "1 admin;2 read", "1 admin;2 read", "1 admin"),
            (
                "1 admin;3 read",
                "1 admin",
                "1 admin;2 read",
                "1 admin;3 read;2 read",
            ),
            (
                "1 admin;2 read",
                "1 admin;2 read",
                "1 admin;2 write",
                "1 admin;2 write",
            ),
            (
                "1 admin;2 read a",
                "1 admin;2 read a b",
                "1 admin",
                "1 admin",
            ),
            ("1 admin;-2", "1 admin", "1 admin;2 read", "1 admin;?2 read"),
            (
                "1 admin;?2 read",
                "1 admin;?2 read",
                "1 admin;2 read",
                "1 admin;2 read",
            ),
            ("1 admin;?2 read", "1 admin;?2 read", "1 admin", "1 admin"),
            (
                "1 admin;2 write;-2",
                "1 admin;2 read",
                "1 admin",
                "1 admin;?2 write",
            ),
            (
                "1 admin;2 read a;-2",
                "1 admin;2 read a b",
                "1 admin;2 read a",
                "1 admin;2 read a",
            ),
            (
                "1 admin;2 read a;-2",
                "1 admin;2 read a b",
                "1 admin;2 read b",
                "1 admin;?2 read a;?2 read b",
            ),
        ] {
            let outcome = edited(rights, Some(&text(seen)), &text(file));
            assert_eq!(outcome.as_deref(), Ok(expected), "{seen} -> {file}");
        }
    }

    #[test]
    fn a_file_that_the_cluster_has_never_seen_changes_no_right() {
        let outcome = edited("1 admin;2 read", None, &text("1 admin;3 read"));
        assert_eq!(outcome.as_deref(), Ok("1 admin;2 read;?3 read"));
    }

    #[test]
    fn an_emptied_file_is_refused() {
        assert!(edited("1 admin", Some(&text("1 admin")), &text("")).is_err());
    }

    #[test]
    fn a_newer_copy_of_another_member_is_no_edit_and_an_older_copy_is_refused() {
        let copy = |rights: &str, version| AccessText::default().mirroring(&text(rights), version);
        let seen = copy("1 admin;2 read", 5);
        let outcome = edited("1 admin;2 read", Some(&seen), &copy("1 admin", 6));
        assert_eq!(outcome.as_deref(), Ok("1 admin;2 read"));
        let outcome = edited("1 admin;2 read", Some(&seen), &copy("1 admin", 4));
        assert!(outcome.is_err_and(|why| why.contains("older copy")));
    }

    #[test]
    fn only_a_file_that_notes_a_removal_readmits_the_key() {
        let seen = text("1 admin;-2");
        for (file, expected) in [
            ("1 admin;2 read", "1 admin;?2 read"),
            ("1 admin;2 read;-2", "1 admin;2 read"),
        ] {
            let mut rights = seen.clone();
            let edits = FileEdits {
                file: &text(file),
                seen: Some(&seen),
                known: &seen,
            };
            edits.apply(&mut rights, 7).unwrap();
            assert_eq!(shown(&rights), expected);
        }
    }
}
