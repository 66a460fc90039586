//! Decides which lines of `--type json` may be in flight together. A write that reads first must see the earlier lines.

use std::time::Duration;

use dhlrs_bag::marks;

use super::lines;
use crate::command::SetArgs;
use crate::output::notes::remark;
use crate::values::literal::{self, ValueType};

/// The number of lines that were written alone, after which a note is printed.
const WAITS_NOTED: u64 = 100;

pub(super) fn has_documents(args: &SetArgs) -> bool {
    args.value_type == Some(ValueType::Json)
}

/// The lines that were sent since nothing was last in flight.
#[derive(Default)]
pub(super) struct Pipeline {
    /// The depth of the shortest path.
    depth_min: usize,
    /// Whether the last line reads its old content. Later lines would spend their timeouts behind it.
    is_exclusive: bool,
    waits: u64,
    /// The lines with a number in their path. In some lists, each one holds the later lines back for a round trip.
    numbered: u128,
    /// The number of round trips in a quarter of the timeout. 0: there was no answer yet.
    numbered_max: u128,
}

impl Pipeline {
    pub(super) fn note_answer(&mut self, took: Duration, timeout: Duration) {
        self.numbered_max = self
            .numbered_max
            .max(timeout.as_micros() / 4 / took.as_micros().max(1));
    }

    /// Adds a line. Returns whether the lines in flight must be acknowledged before it is sent.
    pub(super) fn enter(&mut self, line: &str, is_idle: bool, json: bool) -> bool {
        let Ok((target, value)) = lines::split(line) else {
            return false;
        };
        let path = &target.path;
        let is_exclusive = !path.labels_only()
            || literal::document(value).is_ok_and(|document| document.needs_old_content());
        // A path through a possible list item reads the list, which only a shorter path can replace.
        let reads_list = self.depth_min < path.depth()
            && path.step_texts().skip(self.depth_min).any(marks::is_item);
        let waits = !is_idle
            && (self.is_exclusive
                || is_exclusive
                || reads_list
                || self.numbered > self.numbered_max);
        if is_idle || waits {
            self.numbered = 0;
        }
        self.numbered += u128::from(path.step_texts().any(marks::is_number));
        self.is_exclusive = is_exclusive;
        if is_idle || waits || path.depth() < self.depth_min {
            self.depth_min = path.depth();
        }
        self.waits += u64::from(waits && is_exclusive);
        if waits && is_exclusive && self.waits == WAITS_NOTED {
            remark(
                "single_documents",
                "documents with lists or nulls are written one at a time",
                "--batch writes them faster",
                json,
            );
        }
        waits
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbered_lines_wait_before_they_could_time_out() {
        let mut pipeline = Pipeline::default();
        pipeline.note_answer(Duration::from_millis(500), Duration::from_secs(5));
        let waits =
            (0..8).filter(|n| pipeline.enter(&format!("//main/list.{n}\t1"), *n == 0, false));
        assert_eq!(Vec::from_iter(waits), [3, 6]);
    }

    #[test]
    fn only_a_line_that_reads_and_its_successor_wait() {
        let mut pipeline = Pipeline::default();
        pipeline.note_answer(Duration::from_millis(1), Duration::from_secs(5));
        pipeline.enter("//main/tanks.1\t{}", true, false);
        for (path, document, waits) in [
            ("tanks.1", r#"{"level":1}"#, false),
            ("tanks.2", r#"{"level":2}"#, false),
            ("tanks.2.0", "1", true),
            ("pump", r#"{"photo":null}"#, true),
            ("valve", "1", true),
            ("valve", "2", false),
        ] {
            assert_eq!(
                pipeline.enter(&format!("//main/{path}\t{document}"), false, false),
                waits,
                "{path}"
            );
        }
    }
}
