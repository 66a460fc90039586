//! Downloads all attachments of a store, for use without a network.

use std::collections::BTreeSet;

use dhlrs_document::blob_of;
use dhlrs_wire::RefusalKind;

use crate::attachments::download;
use crate::blob_disk::{BlobDisk, check_size};
use crate::failure::Result;
use crate::handle::Handle;
use crate::instruction::Instruction;

/// Returns the number of files that the server does not have yet. Costs O(bag nodes).
pub(crate) async fn fetch_missing(store: &Handle) -> Result<Instruction> {
    let named = store.shared.with(|process| {
        let root = process.engine.store(store.name())?.published().root();
        let nodes = [root]
            .into_iter()
            .chain(root.stored_walk().map(|visited| visited.node));
        Some(BTreeSet::from_iter(
            nodes.filter_map(|node| blob_of(node.attributes())),
        ))
    });
    let unknown = store.with_kept(|kept| &named.unwrap_or_default() - &kept.stored);
    let mut missing = 0;
    for id in unknown
        .into_iter()
        .filter(|id| check_size(id.size_bytes).is_ok())
    {
        if BlobDisk(store).whole(id).await?.is_none() {
            match download(store, id).await {
                Ok(_) => {}
                Err(failure) if failure.is(RefusalKind::NoBlob) => {
                    missing += 1;
                    continue;
                }
                Err(failure) => return Err(failure),
            }
        }
        store.with_kept(|kept| kept.stored.insert(id));
    }
    Ok(Instruction::answer(missing.to_string()))
}
