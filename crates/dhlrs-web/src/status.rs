//! The changes and attachments that the base lacks, and the problems of a copy.

use std::collections::BTreeSet;

use dhlrs_json::hex;
use dhlrs_store::Store;
use dhlrs_wire::ProblemKind;
use serde_json::json;

use crate::attachments::attached;
use crate::failure::{Failure, Result};
use crate::handle::Handle;
use crate::instruction::Instruction;
use crate::log::encoded;
use crate::process::Process;

/// The least time between two commits of acknowledgements.
const CONFIRM_MS_MIN: u64 = 200;

/// Costs O(unsent events).
pub(crate) fn status(handle: &Handle) -> Result<Instruction> {
    let (confirmed, attachments, upload_failure) = handle.with_kept(|kept| {
        (
            kept.confirmed.clone(),
            kept.uploads.len(),
            kept.upload_failure.clone(),
        )
    });
    let (now, key) = handle
        .shared
        .with(|process| (process.now, process.engine.keys().signer.public_key()));
    answer(handle, |store| {
        let failures = upload_failure
            .filter(|_| attachments > 0)
            .into_iter()
            .map(|failure| (failure.kind, failure.message));
        let problems = failures.chain(
            store
                .problems(now)
                .into_iter()
                .filter(|problem| problem.kind != ProblemKind::DraftsWaiting)
                .map(|problem| (problem.kind.name(), problem.message)),
        );
        let changes = store
            .unsent_events(&confirmed)
            .filter(|event| event.following == 0)
            .count();
        json!({
         "key": key.to_string(),
         "inSync": store.is_in_sync(),
         "revoked": store.is_revoked(&key),
         "unsent": { "changes": changes, "attachments": attachments },
         "drafts": store.draft_events().filter(|event| event.following == 0 && event.dot.feed.author == key).count(),
         "problems": Vec::from_iter(problems.map(|(kind, message)| json!({ "kind": kind, "message": message }))),
        })
    })
}

/// While attachments are unsent, this costs O(bag nodes).
pub(crate) fn unsent(handle: &Handle) -> Result<Instruction> {
    let (confirmed, uploads) =
        handle.with_kept(|kept| (kept.confirmed.clone(), kept.uploads.clone()));
    answer(handle, |store| {
        let paths: BTreeSet<_> = store
            .unsent_events(&confirmed)
            .filter_map(|event| store.changed_path(event))
            .collect();
        let root = store.published().root();
        let nodes = [root]
            .into_iter()
            .chain(root.stored_walk().map(|visited| visited.node))
            .take_while(|_| !uploads.is_empty());
        let shown = nodes.filter_map(|node| {
            Some((
                attached(node.attributes()).filter(|id| uploads.contains(id))?,
                Some(node.path().to_string()),
            ))
        });
        let mut attachments = Vec::from_iter(shown);
        let hidden = &uploads - &attachments.iter().map(|(id, _)| *id).collect();
        attachments.extend(hidden.into_iter().map(|id| (id, None)));
        let attachments = attachments.iter().map(|(id, path)| json!({ "blob": id.hash.to_string(), "size": id.size_bytes, "path": path }));
        json!({ "paths": paths, "attachments": Vec::from_iter(attachments) })
    })
}

pub(crate) fn state_hash(handle: &Handle) -> Result<Instruction> {
    answer(handle, |store| json!(store.state_hash().as_ref().map(hex)))
}

fn answer(
    handle: &Handle,
    json: impl FnOnce(&mut Store) -> serde_json::Value,
) -> Result<Instruction> {
    let json = handle
        .shared
        .with(|process| process.engine.store_mut(handle.name()).map(json));
    Ok(Instruction::answer(
        json.ok_or_else(Failure::unexpected)?.to_string(),
    ))
}

/// Stores the acknowledgements of the base, and reports when the copy gets in sync or out of it.
pub(crate) async fn follow(handle: Handle) {
    let mut was_in_sync = false;
    loop {
        let confirmed = handle
            .shared
            .until(|process| {
                let store = process
                    .engine
                    .store(handle.name())
                    .filter(|store| store.is_open())?;
                let (is_in_sync, mut ends) =
                    (store.is_in_sync(), Vec::from_iter(store.confirmed_ends()));
                if std::mem::replace(&mut was_in_sync, is_in_sync) != is_in_sync {
                    process.note_new_status();
                }
                let stored = &process.kept(handle.name()).confirmed;
                ends.retain(|(feed, end)| end > stored.get(feed).unwrap_or(&0));
                (!ends.is_empty()).then(|| stored.clone().into_iter().chain(ends).collect())
            })
            .await;
        // After a failure, the next start only counts too many changes as unsent, until it meets the base.
        if let Ok(bytes) = encoded(&confirmed) {
            let _ = handle
                .shared
                .commit(vec![Instruction::put(handle.key("confirmed"), bytes)])
                .await;
        }
        handle.with_kept(|kept| kept.confirmed = confirmed);
        handle.shared.with(Process::note_new_status);
        handle.shared.sleep(CONFIRM_MS_MIN).await;
        handle.shared.with(Process::note_new_status);
    }
}
