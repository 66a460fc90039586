//! A file on an in-memory disk, and the part of it that survives a power loss.

use crate::memory_vfs::SECTOR_BYTES;
use crate::splitmix::SplitMix64;

/// The durable content of the file is `content[..saved]`, with the `lost` ranges zeroed, followed by `cut`.
#[derive(Debug, Clone, Default)]
pub(crate) struct FileState {
    pub(crate) content: Vec<u8>,
    pub(crate) is_private: bool,
    saved: usize,
    cut: Vec<u8>,
    // Ranges that a failed sync marked clean without persisting them.
    lost: Vec<(usize, usize)>,
    pub(crate) handles: usize,
}

impl FileState {
    pub(crate) fn truncate(&mut self, len: usize) {
        if len < self.saved {
            // Truncated bytes reappear after a power loss unless the truncation was synced.
            let mut cut = self.durable_part(len);
            cut.append(&mut self.cut);
            self.cut = cut;
            self.saved = len;
        }
        self.content.truncate(len);
        self.lost.retain_mut(|(start, end)| {
            *end = len.min(*end);
            *start < *end
        });
    }

    pub(crate) fn sync(&mut self) {
        self.saved = self.content.len();
        self.cut.clear();
    }

    pub(crate) fn overwrite(&mut self, content: Vec<u8>) {
        *self = Self {
            saved: content.len(),
            content,
            is_private: self.is_private,
            handles: self.handles,
            ..Self::default()
        };
    }

    pub(crate) fn lose_unsaved(&mut self) {
        if self.saved < self.content.len() {
            self.lost.push((self.saved, self.content.len()));
        }
    }

    /// `stale` generates the content of unwritten bytes. Without it, they read as zeros.
    pub(crate) fn power_loss(
        &mut self,
        random: Option<&mut SplitMix64>,
        stale: Option<&SplitMix64>,
    ) {
        let mut left = self.durable_part(0);
        let pending = self.content.get(self.saved..).unwrap_or_default();
        let unwritten = |at: usize| stale.map_or(0, |stale| self.stale_byte(at, stale));
        match random {
            // The file has its new length, but none of the new content.
            None if stale.is_some() && self.cut.is_empty() => {
                left.extend((self.saved..self.content.len()).map(unwritten));
            }
            None => left.extend_from_slice(&self.cut),
            // Either the truncation did not reach the disk, or the truncation and a part of the later writes did.
            Some(random) => {
                if random.below(2) == 0 {
                    left.extend_from_slice(&self.cut);
                    return self.overwrite(left);
                }
                let kept = random.below(pending.len() as u64 + 1);
                for (at, byte) in (self.saved..).zip(pending).take(kept as usize) {
                    let sector = at as u64 / SECTOR_BYTES;
                    let written = random.fork(sector).below(4) != 0;
                    left.push(if written { *byte } else { unwritten(at) });
                }
            }
        }
        self.overwrite(left);
    }

    /// Returns a byte of a sector's content from before it belonged to this file: noise, or an older part of a log.
    fn stale_byte(&self, at: usize, stale: &SplitMix64) -> u8 {
        let sector = at as u64 / SECTOR_BYTES;
        let mut random = stale.fork(sector);
        if random.below(2) == 0 {
            return random.fork(at as u64).next() as u8;
        }
        let older = random.below(sector) * SECTOR_BYTES + at as u64 % SECTOR_BYTES;
        self.content.get(older as usize).copied().unwrap_or(0xff)
    }

    /// Returns the durable version of `content[from..saved]`.
    fn durable_part(&self, from: usize) -> Vec<u8> {
        let mut part = self
            .content
            .get(from..self.saved)
            .unwrap_or_default()
            .to_vec();
        for (start, end) in &self.lost {
            let (start, end) = (start.max(&from) - from, end.saturating_sub(from));
            let end = end.min(part.len());
            if let Some(range) = part.get_mut(start..end) {
                range.fill(0);
            }
        }
        part
    }
}
