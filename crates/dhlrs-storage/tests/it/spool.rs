//! A spool file is whole or missing, and damage is found.

use std::path::Path;

use dhlrs_storage::{DataDir, Fault, LogOptions, MemoryVfs, Survival, Vfs, VfsFile};

const FOLDER: &str = "data/stores/main/spool";

fn directory(disk: &MemoryVfs) -> DataDir<MemoryVfs> {
    let dir = DataDir::open(disk.clone(), "data").unwrap();
    dir.open_log("main", [1; 16], LogOptions::default())
        .unwrap();
    dir
}

#[test]
fn a_fault_at_any_step_leaves_a_whole_file_or_none() {
    for step in 1.. {
        let disk = MemoryVfs::new();
        let dir = directory(&disk);
        disk.fail(disk.counts().operations + step, Fault::Io);
        let written = dir.spool("main").unwrap().write("a-1", b"readings");
        disk.heal();
        drop(dir);
        disk.power_loss(Survival::SyncedOnly);
        let spool = directory(&disk).spool("main").unwrap();
        if written.is_ok() || !spool.names().unwrap().is_empty() {
            assert_eq!(spool.read("a-1").unwrap(), b"readings", "step {step}");
        }
        if written.is_ok() {
            break;
        }
    }
}

#[test]
fn a_cut_or_renamed_file_is_damaged_and_an_unfinished_one_is_removed() {
    let disk = MemoryVfs::new();
    let dir = directory(&disk);
    let spool = dir.spool("main").unwrap();
    let path = |name| Path::new(FOLDER).join(name);
    for name in ["cut", "moved", "whole"] {
        spool.write(name, b"readings").unwrap();
    }
    disk.open(&path("cut")).unwrap().truncate(23).unwrap();
    disk.rename(&path("moved"), &path("other")).unwrap();
    disk.create(&path("next.tmp")).unwrap();
    let found = spool.inspect(|_| {}).unwrap();
    assert_eq!((found.files, found.damaged.len()), (3, 2));

    spool.remove_unfinished().unwrap();
    spool
        .remove(&["cut", "moved", "other"].map(String::from))
        .unwrap();
    disk.power_loss(Survival::SyncedOnly);
    assert_eq!(disk.list(Path::new(FOLDER)).unwrap().len(), 1);
}

#[test]
fn changes_stay_within_the_folder_and_the_time_of_the_lock() {
    let dir = directory(&MemoryVfs::new());
    let spool = dir.spool("main").unwrap();
    assert!(spool.write("../a", b"").is_err());
    spool.write("a", b"").unwrap();
    drop(dir);
    assert!(spool.write("b", b"").is_err());
    assert!(spool.remove(&["a".to_owned()]).is_err());
}
