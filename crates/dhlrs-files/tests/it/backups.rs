//! Backups, their verification, and restores report data.

use std::fs;

use dhlrs_files::{Backup, FileErrorKind, PastPoint, Restore, Verify};

use crate::start;

#[tokio::test]
async fn a_backup_names_foreign_files_and_spoils_no_earlier_one() {
    let (dir, _node, _store) = start().await;
    let [data, saved] = ["data", "saved"].map(|name| dir.path().join(name));
    fs::write(data.join("notes.txt"), "").unwrap();
    let report = Backup::new(&data, &saved).run().unwrap();
    assert_eq!(report.left_out, ["notes.txt"]);
    let second = Backup::new(&data, &saved).run().unwrap_err();
    assert_eq!(second.kind(), FileErrorKind::TargetNotEmpty);
}

#[tokio::test]
async fn damage_is_part_of_the_report_of_a_verification() {
    let (dir, node, store) = start().await;
    store
        .attach("photo", std::io::Cursor::new("pixels"))
        .await
        .unwrap();
    node.shutdown().await;
    let data = dir.path().join("data");
    assert!(Verify::new(&data).run().unwrap().is_intact());
    let mut blobs = fs::read_dir(data.join("stores/main/blobs")).unwrap();
    fs::write(blobs.next().unwrap().unwrap().path(), "voxels").unwrap();
    let report = Verify::new(&data).run().unwrap();
    assert!(!report.is_intact());
    assert_eq!(report.stores[0].attachments.damaged.len(), 1);
}

#[tokio::test]
async fn a_restore_undoes_writes_from_the_directory_of_the_running_node() {
    let (dir, _node, store) = start().await;
    let good = store.set("limits.low", 1).await.unwrap().revision;
    store.set("limits.low", 2).await.unwrap();
    store.set("limits.high", 3).await.unwrap();
    let restore = |path| {
        Restore::new(&store, path, dir.path().join("data")).at(PastPoint::Revision(good.into()))
    };
    let error = restore("limits.high").run().await.unwrap_err();
    assert_eq!(error.kind(), FileErrorKind::MissingThen);
    let report = restore("limits").run().await.unwrap();
    assert_eq!((report.from, report.edits, report.removed), (good, 2, 1));
    assert_eq!(store.get_as("limits.low").await.unwrap(), Some(1_i64));
}

#[tokio::test]
async fn old_copies_are_backed_up_and_verified() {
    let (dir, _node, store) = start().await;
    store.set("level", 1).await.unwrap();
    let [data, first, second] = ["data", "first", "second"].map(|name| dir.path().join(name));
    Backup::new(&data, &first).run().unwrap();
    Backup::new(&data, first.join("old/1")).run().unwrap();
    let marker = "old/1/stores/main/uncompared";
    fs::write(first.join(marker), "").unwrap();
    let copied = Backup::new(&first, &second).run().unwrap().stores;
    assert!(copied.contains(&"old/1/main".to_owned()) && second.join(marker).exists());
    let verified = Verify::new(&second).run().unwrap().stores;
    assert!(verified.iter().map(|store| &store.name).eq(&copied));
}
