//! A typed export has the expiry times, and a typed import restores them.

use std::io::Cursor;
use std::time::Duration;

use dhlrs_bag::{Edit, GuardedEdit};
use dhlrs_files::{Export, FileNote, Import, OutputFormat};
use dhlrs_node::{Node, StoreHandle, StoreOptions};

use crate::start;

const HOUR: Duration = Duration::from_secs(3_600);

async fn exported(store: &StoreHandle, path: &str, format: OutputFormat) -> Cursor<Vec<u8>> {
    let mut file = Vec::new();
    Export::new(store, path)
        .format(format)
        .write(&mut file)
        .await
        .unwrap();
    Cursor::new(file)
}

/// The remaining TTL, rounded up to hours. 0: there is none.
async fn hours(store: &StoreHandle, path: &str) -> u64 {
    let left = store.time_to_live(path).await.unwrap();
    left.unwrap_or_default().as_secs().div_ceil(3_600)
}

#[tokio::test]
async fn each_kind_of_typed_import_restores_the_expiry_times() {
    let (_dir, _node, store) = start().await;
    store.set("old.ana.code", 1).ttl(HOUR).await.unwrap();
    store.set("old.ana.name", "Ana").await.unwrap();
    store.expire("old", 3 * HOUR).await.unwrap();
    let kinds: [fn(Import) -> Import; 3] = [|import| import, Import::replace, Import::if_missing];
    for format in [OutputFormat::TypedJson, OutputFormat::TypedXml] {
        for kind in kinds {
            let mut import = kind(Import::new(&store, "new"));
            if format == OutputFormat::TypedJson {
                import = import.typed();
            }
            import
                .read(exported(&store, "old", format).await)
                .await
                .unwrap();
            for (path, wanted) in [("new", 3), ("new.ana.code", 1), ("new.ana.name", 0)] {
                assert_eq!(hours(&store, path).await, wanted, "{format:?}: {path}");
                let stored = store.get(path).await.unwrap().unwrap();
                assert!(stored.attributes().get("_ttl_ends").is_none());
            }
            store.remove("new").await.unwrap();
        }
    }
}

#[tokio::test]
async fn an_import_of_missing_entries_and_a_dry_run_let_no_existing_entry_expire() {
    let (_dir, _node, store) = start().await;
    store.set("old.code", 1).ttl(HOUR).await.unwrap();
    store.set("new.code", 2).await.unwrap();
    for kind in [Import::if_missing, Import::dry_run] {
        let file = exported(&store, "old", OutputFormat::TypedJson).await;
        kind(Import::new(&store, "new").typed())
            .read(file)
            .await
            .unwrap();
        assert_eq!(hours(&store, "new.code").await, 0);
    }
}

#[tokio::test]
async fn an_entry_that_has_expired_since_the_export_is_left_out() {
    let (_dir, _node, store) = start().await;
    // The expired bag is larger than a batch.
    let text = "x".repeat(200_000);
    let file = format!(
        r#"{{"$bag":[["gone",{{"$bag":[["a","{text}",{{}}],["b","{text}",{{}}]]}},{{"_ttl_ends":{{"$dt":"2020-01-01T00:00:00Z"}}}}],["stays",1,{{}}]],"attrs":{{}}}}"#
    );
    let report = Import::new(&store, "new")
        .typed()
        .read(Cursor::new(file))
        .await
        .unwrap();
    assert_eq!(
        (report.nodes, &report.notes[..]),
        (1, &[FileNote::Expired(1)][..])
    );
    assert!(store.get("new.gone").await.unwrap().is_none());
}

#[tokio::test]
async fn more_deadlines_than_fit_one_answer_are_all_moved() {
    let (_dir, _node, store) = start().await;
    let paths = Vec::from_iter((0..5_000).map(|n| format!("old.{n:0>200}")));
    for group in paths.chunks(250) {
        let edits = group
            .iter()
            .map(|path| GuardedEdit::from(Edit::set(path.parse().unwrap(), 1)));
        let write = store.transaction(Vec::from_iter(edits));
        group
            .iter()
            .fold(write, |write, path| write.expire(path.as_str(), HOUR))
            .await
            .unwrap();
    }
    let file = exported(&store, "old", OutputFormat::TypedJson).await;
    Import::new(&store, "new").typed().read(file).await.unwrap();
    for path in paths {
        assert_eq!(hours(&store, &path.replace("old", "new")).await, 1);
    }
}

#[tokio::test]
async fn a_replicated_store_reports_the_ttls_that_it_cannot_keep() {
    let builder = Node::builder("base/main".parse().unwrap())
        .store(StoreOptions::owned("main"))
        .store(StoreOptions::replicated("field"));
    let node = builder.start().await.unwrap();
    let owned = node.store("main").await.unwrap();
    let replica = node.store("field").await.unwrap();
    owned.set("old.code", 1).ttl(HOUR).await.unwrap();
    let file = exported(&owned, "old", OutputFormat::TypedJson).await;
    let report = Import::new(&replica, "new")
        .typed()
        .read(file)
        .await
        .unwrap();
    assert_eq!(report.notes, [FileNote::TtlsDropped(1)]);
    exported(&replica, "new.code", OutputFormat::TypedJson).await;
}
