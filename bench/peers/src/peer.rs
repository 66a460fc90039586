//! The operations that are measured for each library.

pub(crate) type Failure = Box<dyn std::error::Error>;

/// A document of maps in maps, in which a path names a value.
pub(crate) trait Peer: Sized {
    /// An empty one, of the author with this number.
    fn new(author: u64) -> Self;

    /// Sets values in one transaction, and gives the update that tells others of it.
    fn set(&mut self, sets: &[(String, i64)]) -> Result<Vec<u8>, Failure>;

    /// Takes in an update.
    fn apply(&mut self, update: &[u8]) -> Result<(), Failure>;

    /// The value at the path.
    fn get(&self, path: &str) -> Option<i64>;

    /// All of it with its history, as it would be on disk.
    fn save(&mut self) -> Result<Vec<u8>, Failure>;

    /// The document that was saved so.
    fn load(saved: &[u8]) -> Result<Self, Failure>;
}

/// The bags of a path, and the label in the last of them.
pub(crate) fn split(path: &str) -> (std::str::Split<'_, char>, &str) {
    let (bags, label) = path.rsplit_once('.').unwrap_or(("", path));
    (bags.split('.'), label)
}
