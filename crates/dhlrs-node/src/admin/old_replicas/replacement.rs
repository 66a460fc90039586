//! Replaces the key and the replicas of a data directory whose node rejoins with a new invitation.
//!
//! The old replica is staged in `old/next`. The file `joined` there commits the replacement. All
//! later steps are idempotent, so any start can finish them. The last step renames the directory to
//! its number.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use dhlrs_identity::PublicKey;
use dhlrs_node_core::internal::random_bytes;
use dhlrs_node_core::{Identity, NodeError, NodeErrorKind};
use dhlrs_path::StoreName;
use dhlrs_storage::file_names::{FIRST_KEY, IDENTITY, JOINED, STORES};
use dhlrs_storage::{DataDir, LogOptions, OsVfs};

use super::{
    OLD, UNCOMPARED, copy, failed_at, names_in, numbered, on_thread, read, share_blobs, stores_of,
    sync,
};
use crate::admin::joined::Joined;

/// The file with the key that replaces `identity` once the inviter has enrolled the new key.
const NEXT_IDENTITY: &str = "identity.next";

/// The root keys of the replicas in a data directory. `None`: the store has no root key.
pub(crate) struct Replicas(BTreeMap<StoreName, Option<PublicKey>>);

impl Replicas {
    pub(crate) fn of(dir: &Path) -> Result<Self, NodeError> {
        let data = DataDir::beside(OsVfs::new(), dir)?;
        let mut roots = BTreeMap::new();
        for store in stores_of(&data)? {
            // The root key's node is never cut off from its own stores.
            let replica = read(&data, &store)?;
            if replica.as_ref().is_some_and(|own| own.keeps_control()) {
                return Ok(Self(BTreeMap::new()));
            }
            roots.extend(replica.map(|replica| (store, replica.root())));
        }
        Ok(Self(roots))
    }

    /// Returns the new key to enrol in place of the directory's current key. `None`: no store has a root key, so the
    /// current key is kept.
    pub(crate) fn next_identity(&self, dir: &Path) -> Result<Option<Identity>, NodeError> {
        if self.0.values().all(Option::is_none) {
            discard_next_identity(dir);
            return Ok(None);
        }
        Identity::load_or_create(dir.join(NEXT_IDENTITY)).map(Some)
    }

    /// Stores the result of an enrolment, and replaces the replicas that cannot continue. The caller has locked the
    /// directory.
    pub(crate) async fn replace(&self, mut joined: Joined) -> Result<(), NodeError> {
        let is_replaced = |(store, root): (_, &Option<_>)| root.or(joined.root_of(store)).is_some();
        if !self.0.iter().any(is_replaced) {
            return joined.save().await;
        }
        let dir = joined.dir.clone();
        joined.dir = gathering(&dir);
        drop(DataDir::open(OsVfs::new(), &joined.dir)?);
        copy(&dir.join(IDENTITY), &joined.dir.join(IDENTITY))?;
        if dir.join(FIRST_KEY).exists() {
            copy(&dir.join(FIRST_KEY), &joined.dir.join(FIRST_KEY))?;
        }
        sync(&joined.dir)?;
        joined.save().await?;
        on_thread(move || finish(&DataDir::beside(OsVfs::new(), dir)?)).await
    }
}

/// Deletes a key that the inviter has not enrolled.
pub(crate) fn discard_next_identity(dir: &Path) {
    // If the file cannot be removed, the next invitation enrols this key.
    let _ = fs::remove_file(dir.join(NEXT_IDENTITY));
}

/// Finishes a replacement that a crash has interrupted.
pub(crate) fn resume(dir: &Path) -> Result<(), NodeError> {
    match gathering(dir).exists() {
        true => finish(&DataDir::open(OsVfs::new(), dir)?),
        false => Ok(()),
    }
}

fn gathering(dir: &Path) -> PathBuf {
    dir.join(OLD).join("next")
}

fn finish(data: &DataDir<OsVfs>) -> Result<(), NodeError> {
    let dir = data.dir();
    let folder = gathering(dir);
    if let Some(joined) = Joined::load(&folder)? {
        move_replicas(data, &DataDir::beside(OsVfs::new(), &folder)?, &joined)?;
        if dir.join(NEXT_IDENTITY).exists() {
            rename(&dir.join(NEXT_IDENTITY), &data.identity_path())?;
        }
        rename(&folder.join(JOINED), &dir.join(JOINED))?;
    }
    // A directory without stores belongs to an uncommitted replacement. The next replacement reuses
    // it.
    if names_in(&folder.join(STORES))?.is_empty() {
        return Ok(());
    }
    let number = numbered(dir)?.keys().max().map_or(1, |last| last + 1);
    let target = dir.join(OLD).join(number.to_string());
    rename(&folder, &target)?;
    tracing::warn!(
        "this node adopts the state of the inviting node. The old replica stays in {} until you delete it",
        target.display()
    );
    Ok(())
}

/// A log stores the node's own events without their key. So a change of key requires a new log even
/// for a store without a root key.
fn move_replicas(
    data: &DataDir<OsVfs>,
    old: &DataDir<OsVfs>,
    joined: &Joined,
) -> Result<(), NodeError> {
    let has_new_key = data.dir().join(NEXT_IDENTITY).exists();
    for store in stores_of(data)? {
        let name = store.as_str();
        if old.has_store(name)? {
            continue;
        }
        let Some(replica) = read(data, &store)? else {
            continue;
        };
        let folder = data.store_dir(name)?;
        if replica.root().or(joined.root_of(&store)).is_some() {
            fs::write(folder.join(UNCOMPARED), "").map_err(failed_at(&folder))?;
            sync(&folder)?;
        } else if !has_new_key {
            continue;
        }
        rename(&folder, &old.store_dir(name)?)?;
    }
    for store in stores_of(old)? {
        if !old.store_dir(store.as_str())?.join(UNCOMPARED).exists() {
            rewrite_log(old, data, &store)?;
        }
    }
    Ok(())
}

fn rewrite_log(
    old: &DataDir<OsVfs>,
    data: &DataDir<OsVfs>,
    store: &StoreName,
) -> Result<(), NodeError> {
    let replica = read(old, store)?.ok_or_else(|| {
        let what = format!("{} has no replica {store}", old.dir().display());
        NodeError::new(NodeErrorKind::Storage, what)
    })?;
    let random = random_bytes()?;
    let id = random.first_chunk().copied().unwrap_or_default();
    let incarnation = u64::from_le_bytes(random.last_chunk().copied().unwrap_or_default());
    share_blobs(old, data, store)?;
    if !data.has_store(store.as_str())? {
        data.begin_anew(store.as_str(), id, replica.into_log(incarnation))?;
    }
    // Opening the log creates the new log on disk.
    data.open_log(store.as_str(), id, LogOptions::default())?;
    Ok(())
}

fn rename(from: &Path, to: &Path) -> Result<(), NodeError> {
    let folders = [to, from].map(|path| path.parent().unwrap_or(path));
    fs::create_dir_all(folders[0])
        .and_then(|()| fs::rename(from, to))
        .map_err(failed_at(to))?;
    folders.into_iter().try_for_each(sync)
}
