//! Streams the changes of a list item by item.
//!
//! An entry contains the whole item and its rank, and depends on no earlier entry. So a stream keeps no state about the
//! list, and can resume at any revision.

use std::collections::BTreeMap;
use std::io::Write;

use dhlrs_bag::ChangeKind;
use dhlrs_path::Path;
use dhlrs_wire::{RefusalKind, View, WatchedChanges};

use crate::read::items::ItemWriter;
use crate::request::target::Target;
use crate::response::event::Data;
use crate::response::failure::Failure;
use crate::response::spool::Spool;
use crate::state::Api;
use crate::stream::translation::Incomplete;

/// The maximum number of items that one event reads one by one. If more items change, the stream sends the whole state.
const CHANGED_ITEMS_MAX: usize = 1_024;

/// Returns the data of the event for one revision. `None`: no item has changed.
pub(crate) async fn entries(
    api: &Api,
    target: &Target,
    changes: &WatchedChanges,
) -> Result<Result<Option<Data>, Incomplete>, Failure> {
    let Ok(items) = changed_items(target.bag_node()?, changes) else {
        return Ok(Err(Incomplete));
    };
    if items.is_empty() {
        return Ok(Ok(None));
    }
    let store = target.handle(&api.node);
    let reason = serde_json::json!(changes.meta.reason.as_deref());
    let read = || async {
        let mut out = Spool::new(&api.room);
        let mut separator = '[';
        for path in &items {
            write!(out, "{separator}{{")?;
            let rows = match store.read(path).view(View::Cached).await {
                // The item had a numeric label, and is removed.
                Err(error) if error.refusal() == Some(RefusalKind::BadPosition) => {
                    store.read(path).view(View::Stored).await?
                }
                rows => rows?,
            };
            let writer = ItemWriter {
                rows,
                out: &mut out,
            };
            writer.item(path).await?;
            write!(out, r#","reason":{reason}}}"#)?;
            separator = ',';
        }
        out.write_all(b"]")?;
        Ok(Data::Spooled(out.into_line()))
    };
    Ok(Ok(Some(api.rereads.run(read).await?)))
}

fn changed_items(
    list: &Path<'_>,
    changes: &WatchedChanges,
) -> Result<Vec<Path<'static>>, Incomplete> {
    let mut items = BTreeMap::new();
    for change in &changes.changes {
        let is_of_mark = change.kind == ChangeKind::Attributes && list.starts_with(&change.path);
        if is_of_mark || change.kind == ChangeKind::Conflict {
            continue;
        }
        for path in change.old_path.iter().chain([&change.path]) {
            if list.starts_with(path) || !list.labels_only() {
                return Err(Incomplete);
            }
            // The source or the destination of a move can be outside of the list.
            if path.starts_with(list) {
                let item = path.head(list.depth() + 1).into_owned();
                if !item.labels_only() {
                    return Err(Incomplete);
                }
                items.insert(item.to_string(), item);
            }
        }
        if items.len() > CHANGED_ITEMS_MAX {
            return Err(Incomplete);
        }
    }
    Ok(items.into_values().collect())
}
