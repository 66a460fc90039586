//! The parts of an access text that only a cluster has: its entries in the log, and the copy in a member's file.

use std::collections::BTreeSet;

use dhlrs_wire::access::ClusterRights;

use super::{AccessText, UNADOPTED};

/// The prefix of `# unheard voter ID`. The lines before this entry became rights without the file of that voter.
const UNHEARD: &str = "# unheard voter ";
/// The prefix of `# cluster rights VERSION DIGEST`, with which a member marks the copy that it has written.
const STAMP: &str = "# cluster rights ";
const DIGEST_DIGITS: usize = 16;

impl AccessText {
    pub(crate) fn of_cluster(rights: &ClusterRights) -> Self {
        // Every entry was printed by `entries`.
        Self::parse(&rights.entries.join("\n")).unwrap_or_default()
    }

    /// Returns the entries for the log. Each key line has one spelling.
    pub(crate) fn entries(&self) -> Vec<String> {
        let lines = self.lines.iter().map(|(text, line)| {
            line.as_ref()
                .map_or_else(|| text.clone(), ToString::to_string)
        });
        let unadopted = self
            .unadopted
            .iter()
            .map(|line| format!("{UNADOPTED}{line}"));
        let notes = self.removals.to_string();
        lines
            .chain(unadopted)
            .chain(notes.lines().map(str::to_owned))
            .collect()
    }

    pub(crate) fn line_texts(&self) -> BTreeSet<String> {
        self.lines().map(ToString::to_string).collect()
    }

    /// Counts a removal for each key that has lost a line since `before`, and lists no right as not adopted.
    pub(crate) fn conclude_change(&mut self, before: &Self) {
        let held = self.line_texts();
        self.count_removals(before, |line| !held.contains(&line.to_string()));
        let mut listed =
            BTreeSet::from_iter(self.lines().map(|line| (line.key, line.permit.to_string())));
        self.unadopted
            .retain(|line| listed.insert((line.key, line.permit.to_string())));
    }

    pub(crate) fn note_unheard(&mut self, voter: &str) {
        self.lines.push((format!("{UNHEARD}{voter}"), None));
    }

    pub(crate) fn unheard_voters(&self) -> impl Iterator<Item = &str> {
        self.lines
            .iter()
            .filter_map(|(text, _)| text.strip_prefix(UNHEARD))
    }

    /// Applies the file of a voter that was absent when the rights were founded, as if it had been present.
    pub(crate) fn hear_voter(&mut self, voter: &str, file: Option<&Self>) {
        let entry = format!("{UNHEARD}{voter}");
        let Some(end) = self.lines.iter().position(|(text, _)| *text == entry) else {
            return;
        };
        self.lines.remove(end);
        let Some(file) = file else {
            return;
        };
        let of_voter = file.line_texts();
        let lacking = self.lines.extract_if(..end, |(_, line)| {
            line.as_ref().is_some_and(|line| {
                line.invited_until.is_none() && !of_voter.contains(&line.to_string())
            })
        });
        self.unadopted.extend(lacking.filter_map(|(_, line)| line));
        // A name that is taken may belong to an invitation that has been used or replaced since.
        let taken = BTreeSet::from_iter(self.lines().map(|line| line.name.clone()));
        for line in file.lines() {
            if line.invited_until.is_some() && !taken.contains(&line.name) {
                self.append(line.clone());
            }
        }
    }

    /// Whether a file needs no update to show these rights.
    pub(crate) fn has_lines_of(&self, rights: &Self) -> bool {
        self.line_texts() == rights.line_texts() && self.unadopted == rights.unadopted
    }

    /// Returns this file with the lines of the rights. Its comments, and the lines that stay, keep their places.
    pub(crate) fn mirroring(mut self, rights: &Self, version: u64) -> Self {
        let wanted = rights.line_texts();
        self.lines.retain(|(text, _)| !text.starts_with(STAMP));
        self.change(|line| wanted.contains(&line.to_string()));
        let held = self.line_texts();
        for line in rights
            .lines()
            .filter(|line| !held.contains(&line.to_string()))
        {
            self.append(line.clone());
        }
        self.unadopted.clone_from(&rights.unadopted);
        self.removals.clone_from(&rights.removals);
        let stamp = format!("{STAMP}{version} {}", self.digest());
        self.lines.insert(0, (stamp, None));
        self
    }

    /// Returns the version of the rights that a member has last written to this file.
    pub(crate) fn written_version(&self) -> Option<u64> {
        self.stamp().map(|(version, _)| version)
    }

    /// Like [`written_version`](Self::written_version), if nobody has edited the lines since.
    pub(crate) fn untouched_version(&self) -> Option<u64> {
        let (version, digest) = self.stamp()?;
        (digest == self.digest()).then_some(version)
    }

    fn stamp(&self) -> Option<(u64, &str)> {
        let stamp = self
            .lines
            .iter()
            .find_map(|(text, _)| text.strip_prefix(STAMP))?;
        let (version, digest) = stamp.trim_end().split_once(' ')?;
        Some((version.parse().ok()?, digest))
    }

    fn digest(&self) -> String {
        let unadopted = self
            .unadopted
            .iter()
            .map(|line| format!("{UNADOPTED}{line}"));
        let lines = Vec::from_iter(self.line_texts().into_iter().chain(unadopted));
        blake3::hash(lines.join("\n").as_bytes()).to_hex()[..DIGEST_DIGITS].to_owned()
    }
}

#[cfg(test)]
mod tests {
    use crate::access_text::AccessText;
    use crate::access_text::tests::{shown, text};

    #[test]
    fn a_late_voter_takes_only_first_rights_that_its_file_lacks() {
        let mut rights = text("1 admin;2 read");
        rights.note_unheard("a1");
        rights.append(text("3 read").lines().next().unwrap().clone());
        rights.hear_voter("b2", Some(&text("")));
        assert_eq!(shown(&rights), "1 admin;2 read;3 read");
        rights.hear_voter("a1", Some(&text("1 admin")));
        assert_eq!(shown(&rights), "1 admin;3 read;?2 read");
        assert_eq!(rights.unheard_voters().count(), 0);
    }

    #[test]
    fn a_copy_keeps_the_comments_and_shows_a_later_edit() {
        let file = AccessText::parse(&format!("# the tills\n{}", text("1 admin;2 read"))).unwrap();
        let copy = file
            .mirroring(&text("1 admin;3 read;?4 read;-2"), 7)
            .to_string();
        assert!(copy.contains("# the tills\n"), "{copy}");
        let read = AccessText::parse(&copy).unwrap();
        assert_eq!(shown(&read), "1 admin;3 read;?4 read");
        assert_eq!(read.untouched_version(), Some(7));
        let edited = AccessText::parse(&copy.replace("admin", "read")).unwrap();
        assert_eq!(edited.untouched_version(), None);
    }
}
