//! The earlier snapshot of a branch, placed at the restore's destination path.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::UNIX_EPOCH;

use dhlrs_bag::{Bag, BagNode, Content, Edit, Timestamp, Value};
use dhlrs_node_core::BlobHash;
use dhlrs_path::Path;
use dhlrs_store::cluster_layout::{EXPIRES, KEY_DEPTH, MAPS};
use dhlrs_store::{Deadline, PastBranch};
use dhlrs_wire::Revision;

use crate::error::{FileError, FileErrorKind};
use crate::past::StoreFiles;

pub(super) struct Earlier {
    pub(super) revision: Revision,
    pub(super) time: Option<Timestamp>,
    pub(super) is_replica: bool,
    pub(super) is_strong: bool,
    pub(super) tree: Bag,
    /// The deadlines in the branch, and the deadlines of its ancestor bags.
    pub(super) deadlines: BTreeMap<Path<'static>, Deadline>,
    /// The map keys that have expired since the time being restored, each with its TTL in ms. `None`: the log no longer
    /// contains the TTL.
    pub(super) expired_keys: Vec<(Path<'static>, Option<u64>)>,
    /// The file of each blob.
    pub(super) blobs: BTreeMap<BlobHash, PathBuf>,
}

impl Earlier {
    /// Takes the branch at `from`, and puts it at `to`. `files` is `None` if the store's node has read the branch.
    pub(super) fn new(
        mut past: PastBranch,
        files: Option<&StoreFiles>,
        from: &Path<'static>,
        to: &Path<'static>,
    ) -> Result<Self, FileError> {
        let tree = past.take_tree().map_err(unfit)?;
        let top = restorable(&past, &tree, from, to)?;
        let moved = |path: &Path<'_>| match from == to {
            true => Ok(path.clone().into_owned()),
            false => to.join(&path.tail(path.depth() - from.depth())),
        };
        let mut deadlines = BTreeMap::new();
        for node in whole(top).chain(top.ancestors().filter(|_| from == to)) {
            if let Some(deadline) = past.deadlines.get(&node.id()).copied() {
                deadlines.insert(moved(&node.path())?, deadline);
            }
        }
        let mut expired_keys = Vec::new();
        if let Some(files) = files.filter(|files| files.is_strong) {
            for (path, ttl_ms) in expired_keys_in(files, top)? {
                expired_keys.push((moved(&path)?, ttl_ms));
            }
        }
        Ok(Self {
            revision: past.revision,
            time: past.wall_ms.map(Timestamp::from_ms),
            is_replica: past.is_replica,
            is_strong: past.is_strong,
            tree: if from == to {
                tree.clone()
            } else {
                copy_at(top, to)?
            },
            deadlines,
            expired_keys,
            blobs: files.map_or(Ok(BTreeMap::new()), |files| files.history.blobs())?,
        })
    }
}

/// Returns the top bag node of the branch, or an error if the branch cannot be restored.
fn restorable<'a>(
    past: &PastBranch,
    tree: &'a Bag,
    from: &Path<'static>,
    to: &Path<'static>,
) -> Result<BagNode<'a>, FileError> {
    if past.follows_others {
        return Err(FileError::new(
            FileErrorKind::FollowsOthers,
            "this store is derived from other stores, so it cannot be restored directly",
        ));
    }
    if let Some(path) = [from, to].into_iter().find(|path| !path.labels_only()) {
        let message = format!("{path} may have referred to a different bag node at that time");
        return Err(FileError::new(FileErrorKind::PathByPosition, message));
    }
    tree.stored_node(from).ok_or_else(|| {
        let message = format!("{from} did not exist at revision {}", past.revision.number);
        FileError::new(FileErrorKind::MissingThen, message)
    })
}

/// Builds a tree that contains only a copy of a branch.
fn copy_at(top: BagNode<'_>, path: &Path<'static>) -> Result<Bag, FileError> {
    let mut tree = Bag::new();
    let content = top
        .value()
        .cloned()
        .map_or_else(|| top.branch().into(), Content::Value);
    tree.edit(Edit::SetResolver {
        path: path.clone(),
        resolver: top.resolver().cloned(),
        content: Some(content),
        attributes: Some(top.attributes().clone()),
        position: None,
    })
    .map_err(unfit)?;
    Ok(tree)
}

/// A map key stores only its expiry time, so its TTL is derived from the write that set that time.
fn expired_keys_in(
    files: &StoreFiles,
    top: BagNode<'_>,
) -> Result<Vec<(Path<'static>, Option<u64>)>, FileError> {
    let now = Timestamp::from_ms(now_ms());
    let expired = whole(top).filter_map(|node| match node.attribute(EXPIRES)? {
        Value::Timestamp(expires) if *expires <= now => Some((node.path(), *expires)),
        _ => None,
    });
    let mut open =
        BTreeSet::from_iter(expired.filter(|(path, _)| {
            path.depth() == KEY_DEPTH && path.step_texts().next() == Some(MAPS)
        }));
    let mut keys = Vec::new();
    let mut trails = files.log.trails();
    while !open.is_empty()
        && let Some(trail) = trails.next()
    {
        let found = trail
            .map_err(|cause| files.unreadable(&cause))?
            .key_ttls_ms
            .into_iter()
            .filter(|(key, _)| open.remove(key));
        keys.extend(found.map(|((path, _), ttl_ms)| (path, Some(ttl_ms))));
    }
    keys.extend(open.into_iter().map(|(path, _)| (path, None)));
    Ok(keys)
}

/// Returns a bag node and all its descendants.
pub(crate) fn whole(top: BagNode<'_>) -> impl Iterator<Item = BagNode<'_>> {
    [top]
        .into_iter()
        .chain(top.stored_walk().map(|visited| visited.node))
}

pub(crate) fn now_ms() -> u64 {
    let now = UNIX_EPOCH.elapsed().unwrap_or_default();
    now.as_millis().try_into().unwrap_or(u64::MAX)
}

pub(super) fn unfit(cause: impl std::error::Error) -> FileError {
    FileError::new(
        FileErrorKind::Unrestorable,
        format!("the branch cannot be restored as a whole: {cause}"),
    )
}
