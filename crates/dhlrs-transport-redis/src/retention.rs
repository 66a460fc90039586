//! The retention of a topic. A stream has no settings, so a consumer group without consumers marks a history. The group
//! is saved, replicated and deleted with its stream.

use dhlrs_transport::TransportError;
use redis::Value;

use crate::entry::{array, bytes};
use crate::session::Session;
use crate::topic::Names;

/// The name of the group. The script `append.lua` knows it too.
const HISTORY_GROUP: &str = "dhlrs-history";

/// Returns whether the stream is marked as a history. The stream must exist.
pub(crate) async fn is_history(session: &Session, names: &Names) -> Result<bool, TransportError> {
    let groups = session
        .ask(redis::cmd("XINFO").arg("GROUPS").arg(&names.stream))
        .await?;
    let groups = array(groups).ok_or_else(|| session.malformed("XINFO"))?;
    let name = |group: Value| bytes(array(group)?.into_iter().nth(1)?);
    Ok(groups
        .into_iter()
        .filter_map(name)
        .any(|name| name == HISTORY_GROUP.as_bytes()))
}

/// Marks the stream as a history, and creates it if it is missing. Returns a warning if the server refuses.
pub(crate) async fn mark_history(
    session: &Session,
    names: &Names,
) -> Result<Option<String>, TransportError> {
    let mut command = redis::cmd("XGROUP");
    command.arg(&[
        "CREATE",
        names.stream.as_str(),
        HISTORY_GROUP,
        "$",
        "MKSTREAM",
    ]);
    let Err(err) = session.ask(&command).await else {
        return Ok(None);
    };
    if session.is_lost() {
        return Err(err);
    }
    // The group may exist already.
    let is_marked = is_history(session, names).await.unwrap_or(false);
    Ok((!is_marked).then(|| {
        format!("cannot mark the topic as a history, so a node without ?history may trim it; allow `+xgroup|create`: {err}")
    }))
}
