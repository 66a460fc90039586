//! Internal to dhlrs: this crate promises no stable interface.
//!
//! The rights at a node: its access file or the log of its cluster, the grants that follow them, invitations and sign-ins.
//! This crate keeps and edits the rights; `dhlrs-engine` enforces them.
//!
//! A module uses only the modules before it:
//!
//! | module | contains |
//! |---|---|
//! | `file_watch` | the detection of changed files |
//! | `removals`, `access_text` | the text of an access file, and its edits |
//! | `access_source`, `access_copy`, `access_file` | the file, its copies in the data directory, and its last valid content |
//! | `cluster_rights` | the rights in the log of a cluster |
//! | `rights` | [`Rights`]: those of a file, or of a cluster |
//! | `grants`, `notes` | the grants in replicated stores, which follow the rights; warnings about an edit |
//! | `principals`, `sign_in` | the principals that match a name; rights that a user lends to a replica |
//! | `requests` | [`AccessAdmin`], which executes the admin requests about access |

#![cfg_attr(
    not(all(feature = "cluster", feature = "replicated")),
    expect(unused, reason = "a feature that is left out uses some of the code")
)]

mod access_copy;
mod access_file;
mod access_source;
mod access_text;
#[cfg(feature = "cluster")]
mod cluster_rights;
mod file_watch;
#[cfg(feature = "replicated")]
mod grants;
mod notes;
mod principals;
mod removals;
mod requests;
mod rights;
#[cfg(feature = "replicated")]
mod sign_in;

pub use access_copy::restore_access_file;
pub use access_source::AccessSource;
pub use file_watch::{FileChange, FileWatch};
pub use requests::AccessAdmin;
pub use rights::Rights;
#[cfg(feature = "replicated")]
pub use sign_in::{SignIn, SignedIn, end_sign_in, sign_in};
