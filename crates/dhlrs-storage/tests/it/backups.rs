//! A backup is whole, or no data directory.

use std::path::Path;

use dhlrs_storage::{
    BackupWriter, CopiedSpan, Copies, DataDir, Fault, LogOptions, MemoryVfs, Survival, Vfs,
};

#[test]
fn a_writer_refuses_a_path_that_leaves_its_target() {
    let disk = MemoryVfs::new();
    let mut writer = BackupWriter::create(disk.clone(), Path::new("copy")).unwrap();
    for path in ["../outside", "stores/../../outside", "/outside", "", "."] {
        assert!(writer.write(Path::new(path), b"x").is_err(), "{path}");
    }
    writer.write(Path::new("inside"), b"x").unwrap();
    drop(writer);
    for dir in ["", "copy"] {
        let entries = disk.list(Path::new(dir)).unwrap();
        assert!(entries.iter().all(|entry| entry.is_dir), "{entries:?}");
    }
}

#[test]
fn a_fault_or_a_power_cut_at_any_step_leaves_no_half_backup() {
    let original = MemoryVfs::new();
    let dir = DataDir::open(original.clone(), "data").unwrap();
    let mut log = dir
        .open_log(
            "main",
            [1; 16],
            LogOptions {
                segment_bytes_max: 100,
            },
        )
        .unwrap();
    for record in ["a", "b", "c"] {
        log.append(&[record]).unwrap();
        log.sync().unwrap();
    }
    for step in 1.. {
        let disk = original.duplicate();
        let data = DataDir::beside(disk.clone(), "data").unwrap();
        let operation = disk.counts().operations + step;
        disk.fail(operation, Fault::Io);
        let result = data.back_up(Path::new("copy"), &[], &mut |_| {});
        let was_reached = disk.counts().operations >= operation;
        disk.heal();
        disk.power_loss(Survival::SyncedOnly);
        let Ok(copy) = DataDir::open_existing(disk, "copy") else {
            assert!(result.is_err() && was_reached, "step {step}");
            continue;
        };
        let mut log = copy
            .open_log("main", [0; 16], LogOptions::default())
            .unwrap();
        assert_eq!(log.durable().get(), 3, "step {step}");
        assert!(copy.is_backup("main").unwrap());
        log.append(&["d"]).unwrap();
        log.sync().unwrap();
        assert!(!copy.is_backup("main").unwrap());
        if !was_reached {
            break;
        }
    }
}

#[test]
fn copied_spans_are_backed_up_and_expire_by_their_first_age() {
    let disk = MemoryVfs::new();
    let dir = DataDir::open(disk.clone(), "data").unwrap();
    dir.open_log("main", [1; 16], LogOptions::default())
        .unwrap();
    let copies = |dir: &str| Copies::new(disk.clone(), Path::new(dir).join("stores/main"));
    let ages = |dir| Vec::from_iter(copies(dir).list().unwrap().iter().map(|own| own.written_ms));
    for (entries, written_ms, is_retained) in
        [(0..5, 10, true), (5..8, 20, false), (8..9, 30, false)]
    {
        let data = copies("data");
        let dir = data.begin(&entries, is_retained).unwrap();
        assert!(data.append(&dir, "../../identity", b"x").is_err());
        data.append(&dir, "00000000000000000001.log", b"batches")
            .unwrap();
        data.complete(&CopiedSpan {
            dir,
            entries,
            written_ms,
        })
        .unwrap();
    }
    copies("data").begin(&(9..12), false).unwrap();
    dir.back_up(Path::new("copy"), &[], &mut |_| {}).unwrap();
    assert_eq!(ages("copy"), [10, 20, 30]);

    let history = dir.history("main").unwrap();
    assert_eq!(history.kept_bytes().unwrap(), 21);
    let periods = history.recent_periods().unwrap();
    assert_eq!(
        Vec::from_iter(periods.iter().map(|own| own.end_ms)),
        [Some(20), Some(30)]
    );
    history.remove_period(&periods[0]).unwrap();
    assert_eq!(ages("data"), [10, 30]);
    history.trim(25).unwrap();
    assert_eq!(ages("data"), [30]);
}
