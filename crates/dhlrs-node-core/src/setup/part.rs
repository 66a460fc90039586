//! One saved option, its identity, and its text.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::config::outlets::topic_name;

/// One option in the saved [`Setup`](crate::Setup) of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct SetupPart(pub(crate) Part);

/// The option that a [`SetupPart`] saves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum SetupKind {
    /// The name of the node.
    Name,
    /// `NodeBuilder::keep_history`.
    KeepHistory,
    /// [`StoreOptions::retain_all`](crate::StoreOptions::retain_all).
    Retain,
    /// [`StoreOptions::fetch_attachments`](crate::StoreOptions::fetch_attachments).
    Attachments,
    /// [`StoreOptions::share_principals`](crate::StoreOptions::share_principals).
    Principals,
    /// [`StoreOptions::backlog_bytes_max`](crate::StoreOptions::backlog_bytes_max).
    BacklogMax,
    /// [`StoreOptions::check`](crate::StoreOptions::check).
    Check,
    /// [`StoreOptions::forward`](crate::StoreOptions::forward), in any mode.
    Forward,
    /// [`StoreOptions::publish`](crate::StoreOptions::publish).
    Publish,
    /// [`StoreOptions::consume`](crate::StoreOptions::consume).
    Consume,
    /// [`StoreOptions::topic`](crate::StoreOptions::topic).
    Topic,
}

/// The stored form of a part.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub(crate) enum Part {
    Name {
        name: String,
    },
    KeepHistory {
        ms: u64,
    },
    Retain {
        store: String,
    },
    Attachments {
        store: String,
    },
    Principals {
        store: String,
    },
    BacklogMax {
        store: String,
        bytes: u64,
    },
    Check {
        store: String,
        pattern: String,
        formula: String,
    },
    Forward {
        store: String,
        pattern: String,
        target: String,
        mode: SavedMode,
    },
    Publish {
        store: String,
        pattern: String,
        url: String,
    },
    Consume {
        store: String,
        pattern: String,
        url: String,
    },
    Topic {
        store: String,
        url: String,
    },
}

/// The mode of a forward.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum SavedMode {
    Plain,
    Exact,
    Keep,
    /// The pattern of the records.
    KeepRecords(String),
}

impl SetupPart {
    /// The option that the part saves.
    #[must_use]
    pub const fn kind(&self) -> SetupKind {
        match self.0 {
            Part::Name { .. } => SetupKind::Name,
            Part::KeepHistory { .. } => SetupKind::KeepHistory,
            Part::Retain { .. } => SetupKind::Retain,
            Part::Attachments { .. } => SetupKind::Attachments,
            Part::Principals { .. } => SetupKind::Principals,
            Part::BacklogMax { .. } => SetupKind::BacklogMax,
            Part::Check { .. } => SetupKind::Check,
            Part::Forward { .. } => SetupKind::Forward,
            Part::Publish { .. } => SetupKind::Publish,
            Part::Consume { .. } => SetupKind::Consume,
            Part::Topic { .. } => SetupKind::Topic,
        }
    }

    /// The value as `dhlrs serve` takes it, such as `shop/stock.*: count >= 0`. For an option of `--store`, the name of the
    /// store. For the limit of backlogs, `STORE=BYTES`.
    #[must_use]
    pub fn value(&self) -> String {
        let subject = self.subject();
        match &self.0 {
            Part::Name { name } => name.clone(),
            Part::KeepHistory { ms } => duration_text(*ms),
            Part::BacklogMax { bytes, .. } => format!("{subject}={bytes}"),
            Part::Check { formula, .. } => format!("{subject}: {formula}"),
            Part::Forward { mode, .. } => match mode {
                SavedMode::Plain => subject,
                SavedMode::Exact => format!("exact,{subject}"),
                SavedMode::Keep => format!("keep,{subject}"),
                SavedMode::KeepRecords(records) => format!("keep={records},{subject}"),
            },
            Part::Publish {
                store,
                pattern,
                url,
            }
            | Part::Consume {
                store,
                pattern,
                url,
            } => format!("{store}/{pattern}={url}"),
            Part::Topic { store, url } => format!("{store}={url}"),
            Part::Retain { .. } | Part::Attachments { .. } | Part::Principals { .. } => subject,
        }
    }

    /// Given parts replace all saved parts with the same key.
    pub(crate) fn key(&self) -> (SetupKind, String) {
        (self.kind(), self.subject())
    }

    pub(super) fn answers_to(&self, value: &str) -> bool {
        value == self.value() || !value.is_empty() && value == self.subject()
    }

    /// `None`: the part belongs to the node.
    pub(crate) fn store(&self) -> Option<&str> {
        match &self.0 {
            Part::Name { .. } | Part::KeepHistory { .. } => None,
            Part::Retain { store }
            | Part::Attachments { store }
            | Part::Principals { store }
            | Part::BacklogMax { store, .. }
            | Part::Check { store, .. }
            | Part::Forward { store, .. }
            | Part::Publish { store, .. }
            | Part::Consume { store, .. }
            | Part::Topic { store, .. } => Some(store),
        }
    }

    /// Identifies the part among those of its kind. For an outlet, it has the same content as the id of the cursor.
    fn subject(&self) -> String {
        match &self.0 {
            Part::Name { .. } | Part::KeepHistory { .. } => String::new(),
            Part::Retain { store }
            | Part::Attachments { store }
            | Part::Principals { store }
            | Part::BacklogMax { store, .. } => store.clone(),
            Part::Check { store, pattern, .. } => format!("{store}/{pattern}"),
            Part::Forward {
                store,
                pattern,
                target,
                ..
            } => format!("{store}/{pattern}={target}"),
            Part::Publish {
                store,
                pattern,
                url,
            }
            | Part::Consume {
                store,
                pattern,
                url,
            } => format!("{store}/{pattern}={}", topic_name(url)),
            Part::Topic { store, url } => format!("{store}={}", topic_name(url)),
        }
    }
}

impl SetupKind {
    /// All kinds, in the order of a listing.
    pub const ALL: [Self; 11] = [
        Self::Name,
        Self::KeepHistory,
        Self::Retain,
        Self::Attachments,
        Self::Principals,
        Self::BacklogMax,
        Self::Check,
        Self::Forward,
        Self::Publish,
        Self::Consume,
        Self::Topic,
    ];

    /// The name of the option of `dhlrs serve`, or of its `--store`.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Name => "name",
            Self::KeepHistory => "keep-history",
            Self::Retain => "retain",
            Self::Attachments => "attachments",
            Self::Principals => "principals",
            Self::BacklogMax => "backlog-max",
            Self::Check => "check",
            Self::Forward => "forward",
            Self::Publish => "publish",
            Self::Consume => "consume",
            Self::Topic => "topic",
        }
    }
}

impl fmt::Display for SetupKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

fn duration_text(ms: u64) -> String {
    const UNITS: [(u64, &str); 4] = [
        (86_400_000, "d"),
        (3_600_000, "h"),
        (60_000, "m"),
        (1_000, "s"),
    ];
    let largest = UNITS.into_iter().find(|(size, _)| ms.is_multiple_of(*size));
    let (size, unit) = largest.unwrap_or((1, "ms"));
    format!("{}{unit}", ms / size)
}
