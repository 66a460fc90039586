//! Counts of the checks that passed, failed or were skipped.

use std::{collections::BTreeMap, fmt, iter::Sum, ops::AddAssign};

use dhlrs_broker_testkit::SKIPPED;

/// Counts each test, and each other command or step as one check.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub(super) struct Tally {
    pub(super) passed: usize,
    pub(super) failed: usize,
    /// `NAME: REASON` of each skipped check.
    pub(super) skipped: Vec<String>,
}

impl Tally {
    /// One check.
    pub(super) fn of(has_passed: bool) -> Self {
        Self {
            passed: usize::from(has_passed),
            failed: usize::from(!has_passed),
            skipped: Vec::new(),
        }
    }

    /// One check that did not run.
    pub(super) fn skip(name: &str, reason: &str) -> Self {
        Self {
            skipped: vec![format!("{name}: {reason}")],
            ..Self::default()
        }
    }

    /// The tests in the output of the command `name`. A command that ran no test harness is one check.
    pub(super) fn of_output(name: &str, has_succeeded: bool, output: &str) -> Self {
        let after = |prefix: &'static str| {
            output
                .lines()
                .filter_map(move |line| line.strip_prefix(prefix))
        };
        let results: Vec<&str> = after("test result: ").collect();
        if results.is_empty() {
            return Self::of(has_succeeded);
        }
        let count = |word: &str| -> usize {
            let number = |line: &&str| {
                line.split_once(word)?
                    .0
                    .rsplit(' ')
                    .next()?
                    .parse::<usize>()
                    .ok()
            };
            results.iter().filter_map(number).sum()
        };
        let skipped: BTreeMap<&str, &str> = after(SKIPPED)
            .filter_map(|line| line.split_once(": "))
            .collect();
        Self {
            // The test harness counts a skipped test as passed.
            passed: count(" passed;").saturating_sub(skipped.len()),
            // A process may crash after its last test.
            failed: count(" failed;").max(usize::from(!has_succeeded)),
            skipped: skipped
                .iter()
                .map(|(test, reason)| format!("{name} {test}: {reason}"))
                .collect(),
        }
    }

    /// The result in one word.
    pub(super) fn verdict(&self) -> &'static str {
        match (self.failed, self.passed, self.skipped.len()) {
            (1.., _, _) => "FAILED",
            (0, 0, 1..) => "skipped",
            _ => "ok",
        }
    }
}

impl AddAssign for Tally {
    fn add_assign(&mut self, more: Self) {
        self.passed += more.passed;
        self.failed += more.failed;
        self.skipped.extend(more.skipped);
    }
}

impl Sum for Tally {
    fn sum<I: Iterator<Item = Self>>(tallies: I) -> Self {
        let mut all = Self::default();
        tallies.for_each(|one| all += one);
        all
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (passed, failed, skipped) = (self.passed, self.failed, self.skipped.len());
        write!(f, "{passed} passed, {failed} failed, {skipped} skipped")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PASSED: &str = "test result: ok. 12 passed; 0 failed; 1 ignored; 0 measured\n";
    const FAILED: &str = "test result: FAILED. 3 passed; 2 failed; 0 ignored; 0 measured\n";

    #[track_caller]
    fn counts(has_succeeded: bool, output: &str, expected: &str) {
        assert_eq!(
            Tally::of_output("it", has_succeeded, output).to_string(),
            expected
        );
    }

    #[test]
    fn adds_the_results_of_all_harnesses() {
        counts(
            false,
            &[PASSED, FAILED].concat(),
            "15 passed, 2 failed, 0 skipped",
        );
    }

    #[test]
    fn a_command_without_tests_is_one_check() {
        counts(true, "Finished\n", "1 passed, 0 failed, 0 skipped");
        counts(false, "error\n", "0 passed, 1 failed, 0 skipped");
    }

    #[test]
    fn a_crash_after_the_last_test_is_a_failure() {
        counts(false, PASSED, "12 passed, 1 failed, 0 skipped");
    }

    #[test]
    fn a_skipped_test_is_named_once_and_has_not_passed() {
        let line = format!("{SKIPPED}a::b: redis does not run\n");
        let tally = Tally::of_output("it", true, &format!("{line}{line}{PASSED}"));
        assert_eq!(tally.skipped, ["it a::b: redis does not run"]);
        assert_eq!(tally.passed, 11);
    }
}
