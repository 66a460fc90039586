//! Results of an import or a restore that the caller may not expect.

pub(crate) mod ambiguities;

use std::fmt;

use dhlrs_bag::Label;
use dhlrs_path::Path;
use dhlrs_wire::Revision;

use crate::note::ambiguities::Doubt;

/// The maximum number of example paths in the message of a note.
const PATHS_SHOWN_MAX: usize = 3;

/// A result of an import or a restore that the caller may not expect. It is not an error.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FileNote {
    /// Part of the file is ambiguous.
    Doubt(Doubt),
    /// Values of the file have replaced bags.
    #[non_exhaustive]
    BagsReplaced {
        /// The store's description of the first bag.
        first: String,
        /// The number of further bags.
        others: u64,
        /// Whether `others` is only a lower bound.
        has_more: bool,
    },
    /// Labels of the form `label~ID` were changed, because a replicated store reserves this form for its conflicts.
    #[non_exhaustive]
    ImportRelabelled {
        /// The path of the first such bag node, with its old label.
        path: Path<'static>,
        /// The bag node's new label.
        label: Label,
        /// The number of further labels.
        others: u64,
    },
    /// This many attachments were removed, because the file lacks them.
    AttachmentsRemoved(u64),
    /// The difference does not fit one transaction, so readers can see intermediate states.
    SeveralRevisions,
    /// The earlier state is from another node, or from before a restored backup.
    #[non_exhaustive]
    OtherIncarnation {
        /// The revision of the store before the restore.
        present: Revision,
    },
    /// These sessions, locks, keep-alive entries and reaction states of rules belong to running processes, and are not
    /// restored.
    LeftAlone(Vec<Path<'static>>),
    /// This many entries of a typed file have expired, and were left out.
    Expired(u64),
    /// This many entries of a typed file were imported without their TTLs, because the store is replicated.
    TtlsDropped(u64),
    /// These bag nodes had expired, and their TTL restarts.
    DeadlinesRenewed(Vec<Path<'static>>),
    /// The rules that depend on the branch cannot be determined, for this reason.
    RulesUnknown(String),
    /// These keys of maps had expired, and are restored without a deadline: the log no longer has their TTL.
    DeadlinesDropped(Vec<Path<'static>>),
    /// A bag node had the label `label~ID` because of a conflict, and is restored under a new label.
    #[non_exhaustive]
    RestoreRelabelled {
        /// The bag node's path, with the old label.
        path: Path<'static>,
        /// The bag node's new label.
        label: Label,
    },
    /// Neither the directory nor the node has the files that are attached to these bag nodes.
    AttachmentsMissing(Vec<Path<'static>>),
}

impl fmt::Display for FileNote {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Doubt(Doubt {
                message, others, ..
            }) => match others {
                0 => f.write_str(message),
                _ => write!(f, "{message} (and {others} more like it)"),
            },
            Self::BagsReplaced {
                first,
                others,
                has_more,
            } => match others {
                0 => f.write_str(first),
                _ if *has_more => write!(f, "{first}; also replaced: {others} or more other bags"),
                _ => write!(
                    f,
                    "{first}; also replaced: {}",
                    counted(*others, "other bag")
                ),
            },
            Self::ImportRelabelled {
                path,
                label,
                others,
            } => {
                write!(f, "{path} was imported as {label}")?;
                if *others > 0 {
                    write!(f, " (and {} in this way)", counted(*others, "other label"))?;
                }
                f.write_str(", because a replicated store reserves labels of the form label~ID for conflicts")
            }
            Self::AttachmentsRemoved(count) => write!(
                f,
                "removed {} that the file does not contain",
                counted(*count, "attachment")
            ),
            Self::SeveralRevisions => write!(
                f,
                "the changes do not fit one transaction, so they are written in several revisions"
            ),
            Self::OtherIncarnation { .. } => f.write_str(
                "the earlier state is from another node, or from before a restored backup",
            ),
            Self::LeftAlone(paths) => write!(
                f,
                "left unchanged: {}, such as {}",
                counted(paths.len() as u64, "path"),
                first_paths(paths, PATHS_SHOWN_MAX)
            ),
            Self::Expired(count) => write!(
                f,
                "left out {} whose TTL has ended",
                counted(*count, "bag node")
            ),
            Self::TtlsDropped(count) => write!(
                f,
                "a replicated store has no TTLs, so {} will not expire",
                counted(*count, "bag node")
            ),
            Self::DeadlinesRenewed(paths) => write!(
                f,
                "restarted the TTL for {}, the first at {}",
                counted(paths.len() as u64, "past deadline"),
                first_paths(paths, 1)
            ),
            Self::RulesUnknown(why) => {
                write!(
                    f,
                    "cannot determine which rules depend on the branch: {why}"
                )
            }
            Self::DeadlinesDropped(paths) => write!(
                f,
                "dropped {} whose TTL is no longer in the log, the first at {}",
                counted(paths.len() as u64, "past deadline"),
                first_paths(paths, 1)
            ),
            Self::RestoreRelabelled { path, label } => write!(f, "{path} is restored as {label}"),
            Self::AttachmentsMissing(paths) => write!(
                f,
                "neither the directory nor the node has the content of {}, the first at {}",
                counted(paths.len() as u64, "attachment"),
                first_paths(paths, 1)
            ),
        }
    }
}

fn first_paths(paths: &[Path<'_>], count: usize) -> String {
    let first: Vec<&str> = paths.iter().take(count).map(Path::as_str).collect();
    first.join(", ")
}

/// Collects the notes of a call, and passes each to a callback.
pub(crate) struct Notes {
    callback: Box<dyn FnMut(&FileNote) + Send>,
    pub(crate) all: Vec<FileNote>,
}

impl Notes {
    pub(crate) fn new(callback: impl FnMut(&FileNote) + Send + 'static) -> Self {
        Self {
            callback: Box::new(callback),
            all: Vec::new(),
        }
    }

    pub(crate) fn add(&mut self, note: FileNote) {
        (self.callback)(&note);
        self.all.push(note);
    }
}

impl Default for Notes {
    fn default() -> Self {
        Self::new(|_| {})
    }
}

impl fmt::Debug for Notes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(&self.all).finish()
    }
}

pub(crate) fn counted(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
