//! Finds the data that earlier releases have stored in another place.

use std::path::{Path, PathBuf};

use crate::output::notes::remark;

/// Returns the literal form of a path that begins with `~` or `$HOME`, if that file exists, and prints a note. Earlier
/// releases did not expand such a path, and stored their data in a directory named `~`.
pub(crate) fn unexpanded_home_path(path: &Path, json: bool) -> Option<PathBuf> {
    if !path.exists() {
        return None;
    }
    let shown = path.display();
    let message = format!(
        "{shown} is interpreted as ./{shown}, which exists, and not as a path in the home directory"
    );
    let hint = format!("move it to the home directory, or write ./{shown}");
    remark("tilde", &message, &hint, json);
    Some(Path::new(".").join(path))
}
