//! The hashes of a blob's pieces.
//!
//! BLAKE3 hashes its input as a tree with leaves of 1 KiB. Each piece is a complete subtree, so merging the hashes of
//! the pieces yields the hash of the blob. No second hash is needed to verify a single piece.

use blake3::hazmat::{HasherExt, Mode, merge_subtrees_non_root, merge_subtrees_root};
use dhlrs_codec::bounded_vec;
use serde::{Deserialize, Serialize};

use crate::{BlobHash, BlobId, OutlineError, OutlineErrorKind};

/// The size of each piece except the last. A power of two, since a piece is a subtree.
pub const PIECE_BYTES: usize = 256 << 10;
/// The maximum number of pieces in a blob. The largest outline is 512 KiB, which fits in one message.
pub const PIECES_MAX: usize = 16_384;
/// The maximum size of a blob: 4 GiB.
pub const BLOB_BYTES_MAX: u64 = (PIECES_MAX as u64) * (PIECE_BYTES as u64);

/// The size of a blob and a hash for each of its pieces. Merging these hashes yields the blob's hash.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Fields", into = "Fields")]
pub struct Outline {
    // Invariant: the hash computed from `size_bytes` and `pieces`.
    hash: BlobHash,
    size_bytes: u64,
    // Invariant: one hash for each piece. An empty blob has one empty piece.
    pieces: Vec<[u8; 32]>,
}

impl Outline {
    /// Creates an outline from the blob's size and the hashes of its pieces. Costs `O(pieces)`.
    ///
    /// # Errors
    ///
    /// [`TooLarge`](OutlineErrorKind::TooLarge) if the size exceeds [`BLOB_BYTES_MAX`], and
    /// [`BadCount`](OutlineErrorKind::BadCount) if the number of hashes does not match the size.
    pub fn new(size_bytes: u64, pieces: Vec<[u8; 32]>) -> Result<Self, OutlineError> {
        if size_bytes > BLOB_BYTES_MAX {
            return Err(OutlineError::new(OutlineErrorKind::TooLarge));
        }
        if pieces.len() as u64 != u64::from(piece_count(size_bytes)) {
            return Err(OutlineError::new(OutlineErrorKind::BadCount));
        }
        let hash = BlobHash::from_bytes(root(&pieces));
        Ok(Self {
            hash,
            size_bytes,
            pieces,
        })
    }

    /// Returns the hash of the whole blob.
    #[must_use]
    pub const fn hash(&self) -> BlobHash {
        self.hash
    }

    /// Returns the id by which the blob is requested. On receiving an outline, first compare this with the expected id.
    #[must_use]
    pub const fn id(&self) -> BlobId {
        BlobId {
            hash: self.hash,
            size_bytes: self.size_bytes,
        }
    }

    /// Returns the size of the blob in bytes.
    #[must_use]
    pub const fn size_bytes(&self) -> u64 {
        self.size_bytes
    }

    /// Returns the number of pieces: at least one, at most [`PIECES_MAX`].
    #[must_use]
    pub const fn piece_count(&self) -> u32 {
        piece_count(self.size_bytes)
    }

    /// Returns the hashes of the pieces, in their order.
    #[must_use]
    pub fn pieces(&self) -> &[[u8; 32]] {
        &self.pieces
    }

    /// Returns the size of a piece in bytes, or 0 if `index` is out of range.
    #[must_use]
    pub const fn piece_bytes(&self, index: u32) -> usize {
        let left = self.size_bytes.saturating_sub(offset(index));
        if left < PIECE_BYTES as u64 {
            left as usize
        } else {
            PIECE_BYTES
        }
    }

    /// Verifies the bytes of a piece by hashing them.
    #[must_use]
    pub fn fits(&self, index: u32, bytes: &[u8]) -> bool {
        let Some(hash) = self.pieces.get(index as usize) else {
            return false;
        };
        bytes.len() == self.piece_bytes(index)
            && *hash == piece_hash(index, bytes, self.pieces.len() == 1)
    }
}

/// Builds an [`Outline`] from pieces as they are read.
#[derive(Clone, Debug, Default)]
pub struct OutlineBuilder {
    size_bytes: u64,
    pieces: Vec<[u8; 32]>,
    /// The hash to use for the first piece if it turns out to be the only piece.
    only: Option<[u8; 32]>,
}

impl OutlineBuilder {
    /// Creates a builder with no pieces, which represents the empty blob.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds the next piece. An empty piece is ignored.
    ///
    /// # Errors
    ///
    /// [`BadPiece`](OutlineErrorKind::BadPiece) if the piece is too long or follows a short piece, and
    /// [`TooLarge`](OutlineErrorKind::TooLarge) if the blob would exceed the size limit. After an error, the builder is
    /// unchanged.
    pub fn push(&mut self, piece: &[u8]) -> Result<(), OutlineError> {
        if piece.is_empty() {
            return Ok(());
        }
        let follows_a_short_one = !self.size_bytes.is_multiple_of(PIECE_BYTES as u64);
        if piece.len() > PIECE_BYTES || follows_a_short_one {
            return Err(OutlineError::new(OutlineErrorKind::BadPiece));
        }
        let size_bytes = self.size_bytes + piece.len() as u64;
        if size_bytes > BLOB_BYTES_MAX {
            return Err(OutlineError::new(OutlineErrorKind::TooLarge));
        }
        let index = self.pieces.len() as u32;
        self.only = (index == 0).then(|| piece_hash(0, piece, true));
        self.pieces.push(piece_hash(index, piece, false));
        self.size_bytes = size_bytes;
        Ok(())
    }

    /// Returns the outline of the bytes added so far.
    #[must_use]
    pub fn finish(self) -> Outline {
        let pieces = match (self.only, self.pieces.is_empty()) {
            (Some(only), _) => vec![only],
            (None, true) => vec![piece_hash(0, &[], true)],
            (None, false) => self.pieces,
        };
        Outline {
            hash: BlobHash::from_bytes(root(&pieces)),
            size_bytes: self.size_bytes,
            pieces,
        }
    }
}

const fn piece_count(size_bytes: u64) -> u32 {
    match size_bytes {
        0 => 1,
        // At most `PIECES_MAX` for all accepted sizes.
        _ => size_bytes.div_ceil(PIECE_BYTES as u64) as u32,
    }
}

const fn offset(index: u32) -> u64 {
    index as u64 * PIECE_BYTES as u64
}

/// Hashes a piece. If a blob has only one piece, that piece is the root of the tree, which BLAKE3 hashes differently.
fn piece_hash(index: u32, bytes: &[u8], is_only: bool) -> [u8; 32] {
    if is_only {
        return *blake3::hash(bytes).as_bytes();
    }
    let mut hasher = blake3::Hasher::new();
    hasher.set_input_offset(offset(index)).update(bytes);
    hasher.finalize_non_root()
}

fn root(pieces: &[[u8; 32]]) -> [u8; 32] {
    let mut level = pieces.to_vec();
    // Merge adjacent hashes level by level, and carry an unpaired last hash up. This matches the shape of BLAKE3's
    // tree.
    while level.len() > 2 {
        let merge = |pair: &[[u8; 32]]| match pair {
            [left, right] => merge_subtrees_non_root(left, right, Mode::Hash),
            rest => rest.first().copied().unwrap_or_default(),
        };
        level = level.chunks(2).map(merge).collect();
    }
    match level.as_slice() {
        [left, right] => *merge_subtrees_root(left, right, Mode::Hash).as_bytes(),
        rest => rest.first().copied().unwrap_or_default(),
    }
}

/// The serialised fields. The hash is computed from them.
#[derive(Clone, Serialize, Deserialize)]
struct Fields {
    size_bytes: u64,
    #[serde(deserialize_with = "bounded_vec::<_, _, PIECES_MAX>")]
    pieces: Vec<[u8; 32]>,
}

impl TryFrom<Fields> for Outline {
    type Error = OutlineError;

    fn try_from(fields: Fields) -> Result<Self, OutlineError> {
        Self::new(fields.size_bytes, fields.pieces)
    }
}

impl From<Outline> for Fields {
    fn from(outline: Outline) -> Self {
        Self {
            size_bytes: outline.size_bytes,
            pieces: outline.pieces,
        }
    }
}
