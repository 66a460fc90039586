//! `version`: prints the version of this build.

use dhlrs::PROTOCOL_VERSION;
use serde_json::json;

use crate::error::{Exit, Failure};
use crate::output::Output;

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Returns the Git commit that this build was made from, or `None` if it is unknown.
pub(crate) fn commit() -> Option<&'static str> {
    Some(env!("DHLRS_BUILT_COMMIT")).filter(|digits| !digits.is_empty())
}

pub(crate) fn version(is_verbose: bool, json: bool, out: &mut Output) -> Result<Exit, Failure> {
    if json {
        out.line(
            &json!({ "version": VERSION, "level": PROTOCOL_VERSION, "commit": commit() })
                .to_string(),
        )?;
        return Ok(Exit::Done);
    }
    out.line(&format!("dhlrs {VERSION}"))?;
    if is_verbose {
        out.line(&format!("protocol version {PROTOCOL_VERSION}"))?;
        out.line(&format!("commit {}", commit().unwrap_or("unknown")))?;
    }
    Ok(Exit::Done)
}
