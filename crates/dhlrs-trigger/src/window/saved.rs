//! A replay window in a checkpoint. Its revisions stay packed until a reader reaches them.

use serde::{Deserialize, Serialize};

use super::entry::{Entry, SavedEntry};
use super::{Window, WindowLimits};

/// A copy of a window's revisions, which another thread can encode.
#[derive(Debug)]
pub struct WindowImage {
    oldest: u64,
    next: u64,
    /// Each entry with the number of its changes.
    entries: Vec<(Entry, u32)>,
}

/// The stored form of a window. It makes the encoding of [`Changes`](dhlrs_bag::Changes) a stored format.
#[derive(Debug, Serialize, Deserialize)]
pub struct SavedWindow {
    oldest: u64,
    next: u64,
    entries: Vec<SavedEntry>,
}

impl Window {
    /// Copies the revisions, without the changes of overlays between them. `O(memory of the window)`.
    #[doc(hidden)]
    pub fn image(&self) -> WindowImage {
        let revisions = self
            .entries
            .counted()
            .filter(|(entry, _)| !entry.is_overlay);
        WindowImage {
            oldest: self.oldest,
            next: self.next,
            entries: Vec::from_iter(revisions.map(|(entry, count)| (entry.clone(), count))),
        }
    }

    /// Creates a window with the newest saved revisions that fit the limits.
    #[doc(hidden)]
    pub fn restore(saved: SavedWindow, limits: WindowLimits) -> Self {
        let mut window = Self::new(saved.oldest, limits);
        window.next = saved.next;
        for entry in saved.entries {
            let count = entry.count as usize;
            window.add(entry.into(), count);
        }
        window
    }
}

impl WindowImage {
    /// Packs all revisions. If a revision cannot be packed, the saved window begins after it.
    pub fn save(&self) -> SavedWindow {
        let mut saved = SavedWindow {
            oldest: self.oldest,
            next: self.next,
            entries: Vec::new(),
        };
        for (entry, count) in &self.entries {
            if let Some(entry) = entry.save(*count) {
                saved.entries.push(entry);
            } else {
                saved.entries.clear();
                saved.oldest = entry.revision.saturating_add(1);
            }
        }
        saved
    }
}
