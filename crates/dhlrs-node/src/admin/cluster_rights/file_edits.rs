//! Turns the edits of a member's access file into changes of the cluster's rights.

use std::collections::BTreeSet;

use crate::admin::access_text::AccessText;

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
        let written_at = self.file.untouched_version().filter(|own| *own <= version);
        match self.seen {
            // The members of one machine may share the file.
            _ if written_at > self.seen.and_then(AccessText::written_version) => {}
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
        rights.change(|line| {
            !deleted_keys.contains(&line.key) && !deleted.contains(&line.to_string())
        });

        let unadopted =
            |text: &AccessText| BTreeSet::from_iter(text.unadopted.iter().map(ToString::to_string));
        let dismissed = &(&unadopted(seen) - &unadopted(self.file)) | &deleted;
        rights
            .unadopted
            .retain(|line| !dismissed.contains(&line.to_string()));

        let mut held = &rights.line_texts() | &before;
        for line in self
            .file
            .lines()
            .filter(|line| held.insert(line.to_string()))
        {
            // The edit may be older than a removal that this member has missed.
            if rights.removals.count(line.key) > self.known.removals.count(line.key) {
                rights.unadopted.push(line.clone());
            } else {
                rights.append(line.clone());
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admin::access_text::tests::{shown, text};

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
    fn a_copy_that_a_member_has_written_is_an_edit_only_if_it_is_an_older_one() {
        let copy = |rights: &str, version| AccessText::default().mirroring(&text(rights), version);
        let seen = copy("1 admin;2 read", 5);
        let outcome = edited("1 admin;2 read", Some(&seen), &copy("1 admin", 6));
        assert_eq!(outcome.as_deref(), Ok("1 admin;2 read"));
        let outcome = edited("1 admin;2 read", Some(&seen), &copy("1 admin", 4));
        assert_eq!(outcome.as_deref(), Ok("1 admin"));
    }
}
