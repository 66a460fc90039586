//! The changes and attachments that the server lacks, and the problems of a replica.

use std::collections::BTreeSet;

use dhlrs_bag::Attributes;
use dhlrs_document::blob_of;
use dhlrs_json::hex;
use dhlrs_path::Path;
use dhlrs_store::{CutOff, Store};
use dhlrs_wire::{Problem, ProblemKind, views};
use serde_json::json;

use crate::failure::{Failure, Result};
use crate::handle::Handle;
use crate::instruction::Instruction;
use crate::log::encoded;
use crate::process::Process;

/// The minimum interval between two commits of acknowledgements.
const CONFIRM_MS_MIN: u64 = 200;

/// Returns the status of the replica. Costs O(unsent events).
pub(crate) async fn status(handle: &Handle) -> Result<Instruction> {
    let counted = handle
        .view(views::CONFLICT_COUNT, &Path::ROOT, Attributes::new())
        .await;
    let conflicts = counted
        .ok()
        .and_then(|rows| rows.first()?.value.as_ref()?.as_int());
    let (confirmed, attachments, upload_failure) = handle.with_kept(|kept| {
        (
            kept.confirmed.clone(),
            kept.uploads.len(),
            kept.upload_failure.clone(),
        )
    });
    let key = handle
        .shared
        .with(|process| process.engine.keys().signer.public_key());
    let problems = handle
        .shared
        .with(|process| process.engine.problems_of(process.now, handle.name()));
    answer(handle, |store| {
        let has_other_root = problems
            .iter()
            .any(|problem| problem.kind == ProblemKind::RootMismatch);
        let failures = upload_failure
            .filter(|_| attachments > 0)
            .into_iter()
            .map(|failure| json!({ "kind": failure.kind, "message": failure.message }));
        let shown = problems
            .iter()
            .filter(|problem| problem.kind != ProblemKind::DraftsWaiting);
        let changes = store
            .replica()
            .unsent_events(&confirmed)
            .filter(|event| event.following == 0)
            .count();
        let totals = store.replica_totals();
        let received = totals.as_ref().map_or(0, |own| own.events);
        let peers = totals.iter().flat_map(|own| &own.peers);
        let remaining = peers.map(|peer| peer.ahead).max().unwrap_or(0);
        json!({
         "key": key.to_string(),
         "inSync": store.replica().is_in_sync(),
         "cutOff": store.replica().cut_off().map(CutOff::name).or(has_other_root.then_some("other_root")),
         "writable": store.replica().accepts_writes(),
         "unsent": { "changes": changes, "attachments": attachments },
         "drafts": store.replica().own_draft_events().filter(|event| event.following == 0).count(),
         "conflicts": conflicts,
         "events": { "received": received, "remaining": remaining },
         "problems": Vec::from_iter(failures.chain(shown.map(problem_value))),
        })
    })
}

fn problem_value(problem: &Problem) -> serde_json::Value {
    json!({ "kind": problem.kind.name(), "message": problem.message, "remedy": problem.remedy })
}

/// Reports the unsent data. While attachments are unsent, this costs O(bag nodes).
pub(crate) fn unsent(handle: &Handle) -> Result<Instruction> {
    let (confirmed, uploads) =
        handle.with_kept(|kept| (kept.confirmed.clone(), kept.uploads.clone()));
    answer(handle, |store| {
        let paths: BTreeSet<_> = store
            .replica()
            .unsent_events(&confirmed)
            .filter_map(|event| store.replica().changed_path(event))
            .collect();
        let root = store.published().root();
        let nodes = [root]
            .into_iter()
            .chain(root.stored_walk().map(|visited| visited.node))
            .take_while(|_| !uploads.is_empty());
        let shown = nodes.filter_map(|node| {
            Some((
                blob_of(node.attributes()).filter(|id| uploads.contains(id))?,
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

/// Stores the server's acknowledgements, and reports when the replica gets in or out of sync.
pub(crate) async fn follow(handle: Handle) {
    let mut was_in_sync = false;
    loop {
        let confirmed = handle
            .shared
            .until(|process| {
                let stored = process.kept(handle.name()).confirmed.clone();
                let store = process
                    .engine
                    .store(handle.name())
                    .filter(|store| store.is_open())?;
                let mut ends = stored.clone();
                store.replica().update_confirmed(&mut ends);
                let is_in_sync = store.replica().is_in_sync();
                if std::mem::replace(&mut was_in_sync, is_in_sync) != is_in_sync {
                    process.note_new_status();
                }
                (ends != stored).then_some(ends)
            })
            .await;
        // A failure is harmless: after the next start, the count of unsent changes is too high until the replica
        // reconnects.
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
