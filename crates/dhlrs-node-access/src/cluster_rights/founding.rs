//! Makes the first rights of a cluster from the access files of its voters: at its first start, its upgrade and its recovery.

use std::collections::BTreeSet;

use dhlrs_identity::PublicKey;
use dhlrs_node_core::NodeHandle;
use dhlrs_wire::access::{AdminReply, AdminRequest};
use dhlrs_wire::{MemberRole, RefusalKind};
use futures_util::future::join_all;

use super::members;
use crate::access_text::AccessText;

/// The access files that decide the first rights.
#[derive(Debug, Default)]
pub(super) struct Files {
    pub(super) texts: Vec<AccessText>,
    /// The ids of the voters that have not answered.
    pub(super) unheard: Vec<String>,
}

/// Why a member does not found the rights now.
#[derive(Debug)]
pub(super) enum Obstacle {
    /// The leader founds them, or there is none yet.
    NotLeading,
    /// No member that answers has a file, but this voter may have one.
    Silent(String),
}

impl Files {
    /// Asks all members for their files. Those of learners count only if no voter has one.
    pub(super) async fn gather(
        node: &NodeHandle,
        own: Option<&AccessText>,
    ) -> Result<Self, Obstacle> {
        let group = members::group(node).await;
        let group = group.filter(|group| group.leader.is_some());
        let group = group.ok_or(Obstacle::NotLeading)?;
        let asked = group.roster.iter().map(|row| async move {
            if members::is_own(node, row) {
                return Ok(AdminReply::OwnFile(own.map(ToString::to_string)));
            }
            members::ask(node, row, AdminRequest::OwnFile).await
        });
        let (mut files, mut of_learners, mut silent) = (Self::default(), Vec::new(), None);
        for (row, answer) in group.roster.iter().zip(join_all(asked).await) {
            let is_voter = matches!(row.role, MemberRole::Leader | MemberRole::Voter);
            match answer {
                Ok(_) if row.name == group.leader && !members::is_own(node, row) => {
                    return Err(Obstacle::NotLeading);
                }
                Ok(AdminReply::OwnFile(file)) => {
                    let text = file.and_then(|file| AccessText::parse(&file).ok());
                    let texts = if is_voter {
                        &mut files.texts
                    } else {
                        &mut of_learners
                    };
                    texts.extend(text);
                }
                // The member runs without `--access`. A rolling restart that adds the option must not wait for it.
                Err(error) if error.refusal() == Some(RefusalKind::Invalid) => {}
                _ if is_voter => {
                    files.unheard.push(row.id.clone());
                    silent = Some(members::name_of(row));
                }
                _ => {}
            }
        }
        if files.texts.is_empty() {
            files.texts = of_learners;
        }
        match silent {
            Some(voter) if files.texts.is_empty() => Err(Obstacle::Silent(voter)),
            _ => Ok(files),
        }
    }

    /// Returns the first rights. `recovered` has the rights in the log of a recovered cluster.
    pub(super) fn found(
        &self,
        recovered: Option<&AccessText>,
        admin: Option<PublicKey>,
    ) -> AccessText {
        if self.texts.is_empty() {
            return recovered.map_or_else(|| AccessText::of_admin(admin), Clone::clone);
        }
        let (mut rights, mut listed) = (AccessText::default(), BTreeSet::new());
        let lines_of_files = Vec::from_iter(self.texts.iter().map(AccessText::line_texts));
        let logged = recovered.map(AccessText::line_texts).unwrap_or_default();
        for file in &self.texts {
            rights.keep_notes(file);
            for line in file.lines() {
                let text = line.to_string();
                // A release kept an invitation only at the member that made it.
                let is_common = line.invited_until.is_some()
                    || lines_of_files.iter().all(|lines| lines.contains(&text));
                // A file that the member could not write may have a line that the log has removed.
                let is_outdated = !logged.contains(&text)
                    && recovered.is_some_and(|log| {
                        log.removals.count(line.key) > file.removals.count(line.key)
                    });
                if !listed.insert(text) {
                    continue;
                }
                if is_common && !is_outdated {
                    rights.append(line.clone());
                } else {
                    rights.unadopted.push(line.clone());
                }
            }
        }
        if let Some(log) = recovered {
            // A line whose removal no file has counted may have been missing only because the files are read-only.
            let lacking = log.lines().filter(|line| {
                !listed.contains(&line.to_string())
                    && line.invited_until.is_none()
                    && rights.removals.count(line.key) <= log.removals.count(line.key)
            });
            let lacking = Vec::from_iter(lacking.cloned());
            rights.unadopted.extend(lacking);
            rights.conclude_change(log);
        }
        for id in &self.unheard {
            rights.note_unheard(id);
        }
        rights
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::access_text::tests::{shown, text};

    fn found(files: &[&str], recovered: Option<&str>) -> String {
        let files = Files {
            texts: files.iter().map(|file| text(file)).collect(),
            unheard: Vec::new(),
        };
        let admin = text("9 admin").lines().next().map(|line| line.key);
        shown(&files.found(recovered.map(text).as_ref(), admin))
    }

    #[test]
    fn only_the_lines_of_every_file_become_rights() {
        assert_eq!(found(&[], None), "9 admin");
        assert_eq!(
            found(&["1 admin;2 read", "2 read;1 admin"], None),
            "1 admin;2 read"
        );
        assert_eq!(
            found(
                &["1 admin;2 read", "1 admin;3 read", "1 admin;2 read"],
                None
            ),
            "1 admin;?2 read;?3 read"
        );
    }

    #[test]
    fn a_recovery_readmits_no_key_that_the_file_lacks() {
        let log = Some("1 admin;2 read");
        assert_eq!(found(&[], log), "1 admin;2 read");
        assert_eq!(found(&["1 admin;3 read;-2"], log), "1 admin;3 read");
        assert_eq!(found(&["1 admin"], log), "1 admin;?2 read");
    }

    #[test]
    fn a_recovery_readmits_no_key_of_a_file_that_has_missed_its_removal() {
        assert_eq!(
            found(&["1 admin;2 read"], Some("1 admin;-2")),
            "1 admin;?2 read"
        );
        assert_eq!(
            found(&["1 admin;2 read;-2"], Some("1 admin;-2")),
            "1 admin;2 read"
        );
    }
}
