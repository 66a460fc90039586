//! Notes on the parts of a document that a reader changed or skipped.

/// Differences between a document and the tree that a reader made of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct ReadNotes {
    /// The number of calendar dates and times of day, in values and attributes, that became Texts because a bag has no
    /// type for them.
    pub kept_as_text: u64,
    /// The number of skipped XML comments, processing instructions and document types. A tree cannot represent them.
    pub comments: u64,
    /// The number of white space sequences that were dropped between XML elements, because the parent element had no
    /// other text. A sequence with a line break is treated as indentation, and is counted only if other text follows
    /// later.
    pub spaces: u64,
}
