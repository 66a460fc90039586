//! Internal to dhlrs: this crate promises no stable interface.
//!
//! Content-addressed blobs: a store refers to them by BLAKE3 hash, and they are transferred separately, in pieces.
//!
//! An [`Outline`] lists the hash of each piece of a blob. The outline is verified against the blob's hash and size, and
//! each piece is then verified against the outline. Pieces can therefore arrive in any order and from any peer.
//!
//! ```
//! use dhlrs_blob::{OutlineBuilder, PIECE_BYTES};
//!
//! let photo = vec![7; PIECE_BYTES + 3];
//! let mut outline = OutlineBuilder::new();
//! for piece in photo.chunks(PIECE_BYTES) {
//!     outline.push(piece)?;
//! }
//! let outline = outline.finish();
//!
//! assert_eq!(outline.hash().to_string(), blake3::hash(&photo).to_string());
//! assert!(outline.fits(1, &photo[PIECE_BYTES..]));
//! assert!(!outline.fits(1, b"abc"));
//! # Ok::<(), dhlrs_blob::OutlineError>(())
//! ```
//!
//! No IO. `dhlrs-storage` stores blobs, and `dhlrs-engine` finds the peers to fetch them from.

mod error;
mod hash;
mod outline;

pub use error::{OutlineError, OutlineErrorKind, ParseHashError};
pub use hash::{BlobHash, BlobId};
pub use outline::{BLOB_BYTES_MAX, Outline, OutlineBuilder, PIECE_BYTES, PIECES_MAX};
