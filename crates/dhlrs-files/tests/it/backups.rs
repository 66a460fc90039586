//! Backups, their verification, and restores report data.

use std::fs;
use std::time::Duration;

use dhlrs_files::{Backup, Export, FileErrorKind, Import, PastPoint, Restore, Verify};
use dhlrs_node::{Node, StoreOptions};

use crate::start;

const PATIENCE: Duration = Duration::from_secs(120);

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
async fn a_restore_of_many_records_logs_about_as_much_as_their_import() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data");
    let builder = Node::builder("base/main".parse().unwrap())
        .data_dir(&data)
        .store(StoreOptions::replicated("main"));
    let node = builder.start().await.unwrap();
    let store = node.store("main").await.unwrap();
    let log_bytes = || {
        let files = fs::read_dir(data.join("stores/main"))
            .unwrap()
            .map(|entry| entry.unwrap().path());
        let logs =
            files.filter(|file| file.extension().is_some_and(|extension| extension == "log"));
        logs.map(|file| fs::metadata(file).unwrap().len())
            .sum::<u64>()
    };
    let export = async || {
        let mut json = Vec::new();
        Export::new(&store, "orders")
            .write(&mut json)
            .await
            .unwrap();
        json
    };
    // More than one message holds, in an order that is not the order of the labels.
    let records = (0..4_000).rev().map(|number| {
        let fields = (0..4).map(|field| format!(r#""f{field}":"{number:>70}""#));
        format!(r#""o{number}":{{{}}}"#, Vec::from_iter(fields).join(","))
    });
    let file = format!("{{{}}}", Vec::from_iter(records).join(","));
    let import = Import::new(&store, "orders")
        .file_name("orders.json")
        .timeout(PATIENCE);
    import.read(std::io::Cursor::new(file)).await.unwrap();
    let (imported, import_bytes) = (export().await, log_bytes());

    store.remove("orders").timeout(PATIENCE).await.unwrap();
    let before = log_bytes();
    let report = Restore::new(&store, "orders", &data)
        .timeout(PATIENCE)
        .run()
        .await
        .unwrap();
    assert_eq!(report.inserted, 1 + 4_000 * 5);
    assert!(report.edits < 10, "{} edits", report.edits);
    assert!(export().await == imported);
    let restore_bytes = log_bytes() - before;
    assert!(
        restore_bytes < import_bytes * 5 / 4,
        "{restore_bytes} bytes, beside {import_bytes}"
    );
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
