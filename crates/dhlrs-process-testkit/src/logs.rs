//! Copies of the logs of child processes, which the runner prints if a test fails or passes its time limit.

use std::env;
use std::fs::{self, File};
use std::path::{Path, PathBuf};

/// The variable that names the runner's directory for the logs of one test. Each file is named for a process id.
pub const LOGS_VARIABLE: &str = "DHLRS_TEST_LOGS";

/// Creates the file for the log of a process. `None`: no runner asks for logs.
pub(crate) fn create(process_id: u32) -> Option<File> {
    File::create(path(process_id)?).ok()
}

/// Shows the runner a file into which a process logs.
pub(crate) fn share(process_id: u32, file: &Path) {
    // The link outlives the test's directory. Without it, a failure is only harder to explain.
    let _ = path(process_id).map(|link| fs::hard_link(file, link));
}

fn path(process_id: u32) -> Option<PathBuf> {
    Some(Path::new(&env::var_os(LOGS_VARIABLE)?).join(format!("{process_id}.log")))
}
