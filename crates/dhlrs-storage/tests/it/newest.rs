//! A deleted newest file is noticed, and nothing else is taken for one.

use std::path::{Path, PathBuf};

use dhlrs_storage::{DataDir, Fault, LogOptions, MemoryVfs, StorageError, Survival, Vfs as _};

use crate::driver::ID;
use crate::inspection::inspect;

const STORE: &str = "data/stores/main";
const OPTIONS: LogOptions = LogOptions {
    segment_bytes_max: 300,
};

/// Opens the log, and syncs so many batches.
fn write(vfs: &MemoryVfs, batches: u8) -> Result<(), StorageError> {
    let dir = DataDir::open(vfs.clone(), "data")?;
    let mut log = dir.open_log("main", ID, OPTIONS)?;
    for n in 1..=batches {
        log.append(&[[n; 70]])?;
        log.sync()?;
    }
    Ok(())
}

fn missing(vfs: &MemoryVfs) -> Option<PathBuf> {
    let dir = DataDir::open(vfs.clone(), "data").unwrap();
    let missing = dir.missing_log_file("main").unwrap();
    missing.map(|error| error.path().to_owned())
}

fn delete_last(vfs: &MemoryVfs, suffix: &str) -> PathBuf {
    let mut entries = vfs.list(Path::new(STORE)).unwrap().into_iter();
    let last = entries.rfind(|entry| entry.name.ends_with(suffix)).unwrap();
    let path = Path::new(STORE).join(last.name);
    vfs.remove(&path).unwrap();
    vfs.sync_dir(Path::new(STORE)).unwrap();
    path
}

#[test]
fn the_loss_is_reported_until_another_batch_is_on_disk() {
    let vfs = MemoryVfs::new();
    write(&vfs, 9).unwrap();
    assert_eq!(missing(&vfs), None);
    let gone = delete_last(&vfs, ".log");
    for _ in 0..3 {
        assert_eq!(missing(&vfs), Some(gone.clone()));
        assert_eq!(inspect(&vfs).unwrap().damaged[0].path(), gone);
        write(&vfs, 0).unwrap();
        vfs.power_loss(Survival::SyncedOnly);
    }
    write(&vfs, 1).unwrap();
    assert_eq!(missing(&vfs), None);
    assert_eq!(inspect(&vfs).unwrap().damaged.len(), 0);
}

#[test]
fn a_log_of_an_earlier_version_gets_its_marker_when_it_opens() {
    let vfs = MemoryVfs::new();
    write(&vfs, 9).unwrap();
    delete_last(&vfs, ".newest");
    assert_eq!(missing(&vfs), None);
    write(&vfs, 0).unwrap();
    let gone = delete_last(&vfs, ".log");
    assert_eq!(missing(&vfs), Some(gone));
}

#[test]
fn no_failure_looks_like_a_deleted_file() {
    let whole = MemoryVfs::new();
    (0..2).for_each(|_| write(&whole, 5).unwrap());
    for operation in 1..=whole.counts().operations {
        let vfs = MemoryVfs::new();
        vfs.fail(operation, Fault::Io);
        let _ = write(&vfs, 5).and_then(|()| write(&vfs, 5));
        assert_eq!(missing(&vfs.duplicate()), None, "{operation}");
        vfs.power_loss(Survival::SyncedOnly);
        assert_eq!(missing(&vfs), None, "{operation}");
    }
}
