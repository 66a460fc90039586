//! The send window: the number of unacknowledged lines allowed.
//!
//! A large window keeps both the command and the node busy. However, time spent queued counts towards a line's timeout, so the
//! window grows only while responses are fast.

use std::time::Duration;

const LINES_MIN: usize = 64;
/// The maximum window size. It is half of a node's limit on pending writes, because timed-out writes also count towards
/// that limit.
const LINES_MAX: usize = 512;
/// The limit on bytes in flight. This limit never shrinks the window below its minimum number of lines.
const BYTES_MAX: usize = 256 << 10;
/// A response counts as fast if it arrives within `timeout / QUICK_PART`.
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

    /// Returns the steady-state window size when every response takes `answer_ms`.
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
