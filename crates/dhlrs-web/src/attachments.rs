//! Attachment calls, and uploads to the server.

use dhlrs_bag::Value;
use dhlrs_blob::{BlobId, Outline, OutlineBuilder, PIECE_BYTES};
use dhlrs_document::blob_of;
use dhlrs_json::Attachment;
use dhlrs_path::Path;
use dhlrs_store::Store;
use dhlrs_wire::{BlobReply, BlobRequest, RefusalKind, Reply, Request, WriteOutcome};
use serde_json::json;

use crate::blob_disk::{BlobDisk, check_size};
use crate::call::Call;
use crate::failure::{Failure, Result};
use crate::handle::Handle;
use crate::instruction::Instruction;
use crate::log::encoded;
use crate::process::Process;
use crate::writing::{Writer, answer};

/// The delay before the next round of uploads, after an upload has failed.
const UPLOAD_RETRY_MS: u64 = 5_000;
/// The delay before retrying a fetch while the engine is at its limit of concurrent downloads.
const FETCH_RETRY_MS: u64 = 100;
/// The interval at which an upload polls the progress of the server's own fetch. Each idle poll lengthens the interval by this
/// amount.
const PROGRESS_POLL_MS: u64 = 250;
/// The number of polls without progress after which the server's fetch is considered abandoned, and the upload sends
/// the rest: about 1 min.
const IDLE_POLLS_MAX: u64 = 21;

/// Attaches a file. The content is stored first, so that no bag node refers to a missing blob.
pub(crate) async fn attach(writer: Writer<'_>, content: &[u8]) -> Result<Instruction> {
    let Writer { store, call } = writer;
    let (path, disk) = (call.bag_node()?, BlobDisk(store));
    let (id, is_new) = keep(disk, content).await?;
    let written = write_attributes(writer, &path, id).await;
    let is_refused = written
        .as_ref()
        .is_err_and(|failure| failure.kind != "outcome_unknown");
    store.with_kept(|kept| kept.attaching.remove(&id));
    if is_refused && is_new {
        delete(store, vec![id]).await?;
    }
    // As over HTTP, an upload reports only its revision.
    Ok(answer(
        &WriteOutcome::at(written?.revision),
        &format!(r#","blob":"{}","size":{}"#, id.hash, id.size_bytes),
    ))
}

/// Stores a file, and returns the description with which a later write attaches it.
pub(crate) async fn upload_only(
    store: &Handle,
    call: &Call,
    content: &[u8],
) -> Result<Instruction> {
    let (id, _) = keep(BlobDisk(store), content).await?;
    store.with_kept(|kept| kept.attaching.remove(&id));
    with_store(store, |open| open.note_upload(id));
    let attachment = Attachment::new(id, &call.name, &call.mime);
    Ok(Instruction::answer(json!(attachment).to_string()))
}

/// Resolves a conflict in favour of one attachment. Its content may be at another node.
pub(crate) async fn settle_file(writer: Writer<'_>) -> Result<Instruction> {
    let path = writer.call.bag_node()?;
    let written = write_attributes(writer, &path, named_id(writer.call)?).await?;
    Ok(answer(&written, ""))
}

async fn write_attributes(
    writer: Writer<'_>,
    path: &Path<'static>,
    id: BlobId,
) -> Result<WriteOutcome> {
    let edits = Attachment::new(id, &writer.call.name, &writer.call.mime).edits(path);
    writer.edit(path, edits.map(Into::into).into()).await
}

fn named_id(call: &Call) -> Result<BlobId> {
    Ok(BlobId {
        hash: call.hash.parse().map_err(Failure::usage)?,
        size_bytes: call.size,
    })
}

/// Stores a blob for upload, and adds it to `attaching`. Returns its id, and whether it is new to the database.
async fn keep(disk: BlobDisk<'_>, content: &[u8]) -> Result<(BlobId, bool)> {
    check_size(content.len() as u64)?;
    let mut outline = OutlineBuilder::new();
    content
        .chunks(PIECE_BYTES)
        .try_for_each(|piece| outline.push(piece))
        .map_err(Failure::bad_input)?;
    let (outline, store) = (outline.finish(), disk.0);
    let id = outline.id();
    let mut changes = vec![
        disk.put_outline(&outline)?,
        Instruction::put(disk.key("upload", id), encoded(&id)?),
    ];
    let pieces = (0..outline.piece_count()).zip(content.chunks(PIECE_BYTES).chain([&[][..]]));
    changes.extend(
        pieces.map(|(index, piece)| Instruction::put(disk.piece_key(id, index), piece.into())),
    );

    store
        .shared
        .until(|process| {
            process
                .kept(store.name())
                .attaching
                .insert(id)
                .then_some(())
        })
        .await;
    let is_new = matches!(disk.outline(id).await, Ok(None));
    let stored = store.shared.commit(changes).await;
    store.with_kept(|kept| {
        if stored.is_ok() {
            kept.uploads.insert(id)
        } else {
            kept.attaching.remove(&id)
        }
    });
    stored.map(|()| (id, is_new))
}

/// Returns the content of an attachment, and its media type as JSON.
pub(crate) async fn fetch(store: &Handle, call: &Call) -> Result<Instruction> {
    let path = call.bag_node()?;
    let attributes = store
        .get(&path)
        .await?
        .map(|row| row.attributes)
        .unwrap_or_default();
    let id = blob_of(&attributes).ok_or_else(|| {
        Failure::refused(
            RefusalKind::Missing,
            format!("{path}: nothing is attached to it"),
        )
    })?;
    let mime = json!(attributes.get("mime").and_then(Value::as_text));
    Ok(Instruction::answer(mime.to_string()).with_bytes(download(store, id).await?))
}

/// Fetches the blob with the call's hash and size, even if no bag node currently refers to it.
pub(crate) async fn fetch_file(store: &Handle, call: &Call) -> Result<Instruction> {
    let content = download(store, named_id(call)?).await?;
    Ok(Instruction::answer("null".to_owned()).with_bytes(content))
}

/// Returns the stored content, which the engine first fetches if it is missing.
pub(crate) async fn download(store: &Handle, id: BlobId) -> Result<Vec<u8>> {
    check_size(id.size_bytes)?;
    let BlobReply::Outline(outline) =
        ask_here(store, BlobRequest::Outline { id, fetch: true }).await?
    else {
        return Err(Failure::unexpected());
    };
    let mut content = Vec::with_capacity(id.size_bytes as usize);
    for index in 0..outline.piece_count() {
        match ask_here(
            store,
            BlobRequest::Piece {
                id,
                index,
                fetch: true,
            },
        )
        .await?
        {
            BlobReply::Piece(bytes) if outline.fits(index, &bytes) => content.extend(bytes),
            _ => {
                return Err(Failure::corrupt(format!(
                    "the attachment {} is damaged",
                    id.hash
                )));
            }
        }
    }
    Ok(content)
}

/// Reads a stored blob by its hash, without contacting the server.
pub(crate) async fn content(store: &Handle, hash: &str) -> Result<Instruction> {
    let absent = || Failure::refused(RefusalKind::NoBlob, "no stored attachment has this hash");
    let outlines: Vec<Outline> = store
        .shared
        .decoded(store.key(&format!("outline/{hash}")))
        .await?;
    let mut ids = outlines.iter().map(Outline::id);
    let id = ids
        .find(|id| id.hash.to_string() == hash)
        .ok_or_else(absent)?;
    let disk = BlobDisk(store);
    disk.whole(id).await?.ok_or_else(absent)?;
    let pieces = store.shared.values(disk.key("piece", id)).await?;
    Ok(Instruction::answer("null".to_owned()).with_bytes(pieces.concat()))
}

/// Deletes the attachments that are on the server or unreferenced. Returns the number of bytes freed.
///
/// Checks each attachment with the server, because the server may have been restored from a backup. Missing attachments
/// are uploaded again. With `keeps_named`, only unreferenced attachments are deleted.
pub(crate) async fn free_space(store: &Handle, keeps_named: bool) -> Result<Instruction> {
    let (disk, mut ids, mut lacking) = (BlobDisk(store), Vec::new(), Vec::new());
    for id in store
        .shared
        .decoded(store.key("outline/"))
        .await?
        .iter()
        .map(Outline::id)
    {
        if store.shared.with(|process| process.base.is_none()) {
            return Err(Failure::refused(
                RefusalKind::Unavailable,
                "cannot free space without a connection to the server",
            ));
        }
        match store
            .shared
            .ask_base(
                Some(store.name().clone()),
                Request::Blob(Box::new(BlobRequest::Find(id))),
            )
            .await
        {
            Err(failure) if !failure.is(RefusalKind::NoBlob) => return Err(failure),
            Err(_) if disk.whole(id).await?.is_some() => lacking.push(id),
            _ => ids.push(id),
        }
    }
    store.with_kept(|kept| ids.retain(|id| !kept.uploads.contains(id)));
    if keeps_named {
        ids = take_unnamed(store, &mut ids);
    }
    ids.extend(take_unnamed(store, &mut lacking));
    let bytes = delete(store, ids).await?;
    store.with_kept(|kept| kept.uploads.extend(&lacking));
    store
        .shared
        .commit(
            lacking
                .iter()
                .map(|id| Ok(Instruction::put(disk.key("upload", *id), encoded(id)?)))
                .collect::<Result<_>>()?,
        )
        .await?;
    Ok(Instruction::answer(bytes.to_string()))
}

/// Extracts the attachments that no bag node, concurrent value or draft refers to. Costs O(bag nodes) if there are any `ids`.
fn take_unnamed(store: &Handle, ids: &mut Vec<BlobId>) -> Vec<BlobId> {
    let named = store.shared.with(|process| {
        process
            .engine
            .store_mut(store.name())
            .filter(|_| !ids.is_empty())?
            .named_blobs()
            .ok()
    });
    ids.extract_if(.., |id| {
        named
            .as_ref()
            .is_some_and(|named| !named.contains(&id.hash))
    })
    .collect()
}

/// Deletes attachments, and returns their total size in bytes.
async fn delete(store: &Handle, mut ids: Vec<BlobId>) -> Result<u64> {
    store.with_kept(|kept| {
        ids.retain(|id| !kept.attaching.contains(id));
        for id in &ids {
            kept.uploads.remove(id);
            kept.stored.remove(id);
        }
    });
    if !ids.is_empty() {
        with_store(store, Store::forget_uploads);
        store
            .shared
            .commit(
                ids.iter()
                    .flat_map(|id| BlobDisk(store).deletion(*id))
                    .collect(),
            )
            .await?;
    }
    Ok(ids.iter().map(|id| id.size_bytes).sum())
}

fn with_store(store: &Handle, call: impl FnOnce(&mut Store)) {
    store
        .shared
        .with(|process| process.engine.store_mut(store.name()).map(call));
}

/// Uploads all local attachments. An attachment that the server refuses does not block the others.
pub(crate) async fn upload_all(store: Handle) {
    let due = |process: &mut Process| {
        // The server could prune an attachment that arrives before the change that refers to it.
        process
            .engine
            .store(store.name())
            .filter(|open| open.replica().is_in_sync())?;
        let kept = process.kept(store.name());
        Some(&kept.uploads - &kept.attaching).filter(|ids| !ids.is_empty())
    };
    loop {
        let (mut failure, mut failed) = (None, Vec::new());
        for id in store.shared.until(due).await {
            if let Err(error) = upload(&store, id).await {
                failure = Some(error);
                failed.push(id);
            }
        }
        // If the server keeps refusing an attachment, removing its bag node stops the retries.
        let deleted = delete(&store, take_unnamed(&store, &mut failed)).await;
        let failure = deleted.err().or(failure.filter(|_| !failed.is_empty()));
        store.with_kept(|kept| {
            kept.upload_failure.clone_from(&failure);
            kept.fetched.retain(|id| kept.uploads.contains(id));
        });
        store.shared.with(Process::note_new_status);
        if failure.is_some() {
            store.shared.sleep(UPLOAD_RETRY_MS).await;
        }
    }
}

async fn upload(store: &Handle, id: BlobId) -> Result<()> {
    let (disk, lost) = (BlobDisk(store), || {
        Failure::corrupt(format!("the attachment {} is incomplete", id.hash))
    });
    let outline = disk.outline(id).await?.ok_or_else(lost)?;
    let mut index = held_after(store, BlobRequest::Offer(outline.clone())).await?;
    while index < outline.piece_count() {
        let bytes = disk.piece(id, index).await?.ok_or_else(lost)?;
        if store.with_kept(|kept| kept.fetched.contains(&id)) {
            index = wait_for_fetch(store, &outline, index).await?;
            continue;
        }
        store.with_kept(|kept| kept.sending = Some(id));
        let held = held_after(store, BlobRequest::Put { id, index, bytes }).await;
        store.with_kept(|kept| kept.sending = None);
        let held = held?;
        if held <= index {
            return Err(Failure::refused(
                RefusalKind::Unavailable,
                "the server has lost pieces of an attachment",
            ));
        }
        index = held;
    }
    store
        .shared
        .commit(vec![Instruction::delete(disk.key("upload", id))])
        .await?;
    store.with_kept(|kept| kept.uploads.remove(&id));
    store.shared.with(Process::note_new_status);
    Ok(())
}

/// Waits while the server fetches an attachment itself, as with `attachments=all`. Returns the number of pieces that
/// the server has afterwards.
async fn wait_for_fetch(store: &Handle, outline: &Outline, mut held: u32) -> Result<u32> {
    let id = outline.id();
    let is_fetched = || store.with_kept(|kept| kept.fetched.contains(&id));
    let mut idle_polls = 0;
    while held < outline.piece_count() && idle_polls < IDLE_POLLS_MAX && is_fetched() {
        store
            .shared
            .sleep(PROGRESS_POLL_MS * (idle_polls + 1))
            .await;
        let before = held;
        held = held_after(store, BlobRequest::Offer(outline.clone())).await?;
        idle_polls = if held > before { 0 } else { idle_polls + 1 };
    }
    store.with_kept(|kept| kept.fetched.remove(&id));
    Ok(held)
}

/// Sends a request, and returns the number of pieces that the server has afterwards.
async fn held_after(store: &Handle, request: BlobRequest) -> Result<u32> {
    match store
        .shared
        .ask_base(Some(store.name().clone()), Request::Blob(Box::new(request)))
        .await?
    {
        Reply::Blob(reply) if let BlobReply::Held { pieces } = *reply => Ok(pieces),
        _ => Err(Failure::unexpected()),
    }
}

async fn ask_here(store: &Handle, request: BlobRequest) -> Result<BlobReply> {
    loop {
        match store.ask(Request::Blob(Box::new(request.clone()))).await {
            Ok(Reply::Blob(reply)) => return Ok(*reply),
            Ok(_) => return Err(Failure::unexpected()),
            Err(failure) if failure.is(RefusalKind::Overloaded) => {
                store.shared.sleep(FETCH_RETRY_MS).await
            }
            Err(failure) => return Err(failure),
        }
    }
}
