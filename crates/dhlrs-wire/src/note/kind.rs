//! The kinds of notes, with their names and remedies.

use serde::{Deserialize, Serialize};

/// An interface whose calls and options have other names than those of Rust.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Interface {
    CommandLine,
    /// HTTP, its clients, and replicas in browsers.
    Json,
}

macro_rules! kinds {
    ($($(#[$docs:meta])* $kind:ident $name:literal $remedy:literal,)*) => {
        /// The kind of a [`Note`](super::Note).
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[non_exhaustive]
        pub enum NoteKind {
            $($(#[$docs])* #[serde(rename = $name)] $kind,)*
        }

        impl NoteKind {
            pub const ALL: &[Self] = &[$(Self::$kind),*];

            /// The kind's name in JSON, such as `unknown_field`. It never changes.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$kind => $name,)*
                }
            }

            pub(super) const fn remedy(self) -> &'static str {
                match self {
                    $(Self::$kind => $remedy,)*
                }
            }
        }
    };
}

kinds! {
    /// A write has closed the conflict of a removed record without one of its edits.
    EditsDismissed "edits_dismissed" "the values stay in the path's history until it is compacted",
    /// A read of stored data leaves out a derived value.
    DerivedLeftOut "derived_left_out" "read that path directly to get its current value",
    /// An export shows one side of a conflict.
    OpenConflicts "open_conflicts" "`conflicts` lists the other values",
    /// The replicas are in sync, but some files of this node are at no peer, because only radios and browsers are connected.
    FilesOnlyHere "files_only_here" "keep this node until a peer has fetched the files",
    /// No record has a field that a query names.
    UnknownField "unknown_field" "check the spelling",
    /// A value has a type that does not fit its use in a query.
    TypeMismatch "type_mismatch" "compare the field only with values of the same type",
}

impl NoteKind {
    /// `None`: the remedy for Rust suits this interface too.
    pub(super) const fn remedy_for(self, interface: Interface) -> Option<&'static str> {
        let (command_line, json) = match self {
            Self::FilesOnlyHere => (
                "keep this node until a peer has the files: run `dhlrs fetch` there, or give its store the option attachments=all",
                self.remedy(),
            ),
            Self::OpenConflicts => (
                "`dhlrs conflicts` lists the other values",
                "`conflicts` lists the other values",
            ),
            _ => return None,
        };
        Some(match interface {
            Interface::CommandLine => command_line,
            Interface::Json => json,
        })
    }
}
