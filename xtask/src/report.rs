//! The one place that prints.

use std::sync::{Mutex, PoisonError};

/// Lines that [`failures`] keeps. A CI may show no more than the last 20 lines of its log.
const FAILURE_LINES_MAX: usize = 15;

static FAILURES: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// Prints one line for the person or the CI that reads along.
pub fn report(line: &str) {
    use std::io::Write;

    // A reader that has left is no failure of ours, but `println!` would panic.
    let _ = writeln!(std::io::stdout(), "{line}");
    let mut kept = FAILURES.lock().unwrap_or_else(PoisonError::into_inner);
    for line in failure_lines(line) {
        if kept.len() < FAILURE_LINES_MAX && !kept.iter().any(|known| known == line) {
            kept.push(line.to_owned());
        }
    }
}

/// The first lines about failures that were printed, to be repeated at the end of a long log.
pub(crate) fn failures() -> Vec<String> {
    let kept = FAILURES.lock().unwrap_or_else(PoisonError::into_inner);
    kept.clone()
}

/// Failed checks and tests, errors of Cargo and panics, each with the lines that continue it.
fn failure_lines(text: &str) -> impl Iterator<Item = &str> {
    let (mut is_failure, mut is_panic) = (false, false);
    text.lines().filter(move |line| {
        // The message of a panic is not indented.
        let continues = is_panic || is_failure && line.starts_with(' ');
        is_panic = line.contains("panicked at");
        is_failure = continues || is_panic || line.contains("FAIL") || line.starts_with("error");
        is_failure
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keeps_the_first_failures_with_their_details() {
        let failed = [
            "two FAILED: why",
            "  detail of two",
            "thread 'three' panicked at a.rs:1:1:",
            "its message",
            "error: test failed (signal: 11, SIGSEGV)",
        ];
        let text = format!("one ok\n  detail\n{}\nfour ok\n  detail", failed.join("\n"));
        report(&text);
        report(&text);
        assert_eq!(failures(), failed);
        for number in 0..FAILURE_LINES_MAX {
            report(&format!("FAIL {number}"));
        }
        assert_eq!(failures().len(), FAILURE_LINES_MAX);
        assert!(failures().starts_with(&failed.map(str::to_owned)));
    }
}
