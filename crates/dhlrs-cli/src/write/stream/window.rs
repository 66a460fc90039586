//! The number of lines that may wait for their acknowledgement.
//!
//! A wide window keeps both the command and the node busy. But the timeout of a line runs while it waits behind others, so the
//! window grows only while answers are quick.

use std::time::Duration;

const LINES_MIN: usize = 64;
/// Half of the writes that a node lets wait. Those that have timed out count there too.
const LINES_MAX: usize = 512;
/// The bytes up to which more than the least number of lines wait.
const BYTES_MAX: usize = 256 << 10;
/// An answer is quick within this part of the timeout.
const QUICK_PART: u32 = 50;

pub(super) struct Window {
    lines: usize,
    bytes: usize,
    lines_min: usize,
    lines_max: usize,
    width: usize,
    quick: Duration,
}

impl Window {
    pub(super) fn new(fixed: Option<u16>, timeout: Duration) -> Self {
        let [lines_min, lines_max] =
            [LINES_MIN, LINES_MAX].map(|lines| fixed.map_or(lines, usize::from));
        Self {
            lines: 0,
            bytes: 0,
            lines_min,
            lines_max,
            width: lines_min,
            quick: timeout / QUICK_PART,
        }
    }

    pub(super) const fn has_room(&self) -> bool {
        self.lines < self.lines_min || self.lines < self.width && self.bytes < BYTES_MAX
    }

    pub(super) const fn enter(&mut self, bytes: usize) {
        self.lines += 1;
        self.bytes += bytes;
    }

    pub(super) fn leave(&mut self, bytes: usize, waited: Duration) {
        self.lines -= 1;
        self.bytes -= bytes;
        let width = if waited <= self.quick {
            self.width + 1
        } else {
            self.width - 1
        };
        self.width = width.clamp(self.lines_min, self.lines_max);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The lines in flight after many answers that each took so long.
    fn settled(fixed: Option<u16>, line_bytes: usize, answer_ms: u64) -> usize {
        let mut window = Window::new(fixed, Duration::from_secs(5));
        for _ in 0..2_000 {
            while window.has_room() {
                window.enter(line_bytes);
            }
            window.leave(line_bytes, Duration::from_millis(answer_ms));
        }
        window.lines + 1
    }

    #[test]
    fn grows_only_for_small_lines_with_quick_answers() {
        assert_eq!(settled(None, 30, 1), 512);
        assert_eq!(settled(None, 2_048, 1), 128);
        assert_eq!(settled(None, 30, 800), 64);
        assert_eq!(settled(Some(2), 30, 1), 2);
    }
}
