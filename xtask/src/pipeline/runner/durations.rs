//! The duration of each test, in a file.

use std::{
    collections::BTreeMap,
    fs,
    sync::{Mutex, PoisonError},
    time::Duration,
};

use crate::{Workspace, XtaskError};

/// The file in the target directory. Each line is `SECONDS<TAB>TEST`, the longest first.
const FILE: &str = "test-durations.tsv";

/// The seconds that each test of a run has taken.
#[derive(Debug, Default)]
pub(in crate::pipeline) struct Durations(Mutex<BTreeMap<String, f64>>);

impl Durations {
    pub(super) fn record(&self, test: &str, took: Duration) {
        let mut seconds = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        seconds.insert(test.to_owned(), took.as_secs_f64());
    }

    /// Writes the file. A test that has not run keeps its line.
    pub(in crate::pipeline) fn save(&self, workspace: &Workspace) -> Result<(), XtaskError> {
        let file = workspace.target().join(FILE);
        let before = fs::read_to_string(&file).unwrap_or_default();
        let seconds = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        workspace.write(&file, &merged(&before, &seconds))
    }
}

fn merged(before: &str, seconds: &BTreeMap<String, f64>) -> String {
    let earlier = before.lines().filter_map(|line| {
        let (seconds, test) = line.split_once('\t')?;
        Some((test, seconds.parse().ok()?))
    });
    let mut all: BTreeMap<&str, f64> = earlier.collect();
    all.extend(
        seconds
            .iter()
            .map(|(test, seconds)| (test.as_str(), *seconds)),
    );
    let mut rows = Vec::from_iter(all);
    rows.sort_by(|(_, one), (_, other)| other.total_cmp(one));
    let line = |(test, seconds): &(&str, f64)| format!("{seconds:.2}\t{test}\n");
    rows.iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_durations_replace_old_ones_and_the_longest_stands_first() {
        let seconds = BTreeMap::from([("it a".to_owned(), 0.5), ("it c".to_owned(), 12.0)]);
        let text = merged("9.00\tit a\n2.00\tit b\ntorn", &seconds);
        assert_eq!(text, "12.00\tit c\n2.00\tit b\n0.50\tit a\n");
    }
}
