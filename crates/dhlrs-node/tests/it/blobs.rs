//! A file attached at one node can be fetched at another, across any number of hops.

use std::io::Cursor;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use dhlrs_node::{Error, ErrorKind, Node, NodeBuilder, StoreHandle, StoreOptions};
use dhlrs_process_testkit::{PATIENCE, until_async};
use dhlrs_storage::{MemoryVfs, Survival, Vfs as _};
use dhlrs_wire::RefusalKind;

use crate::mesh::{Mesh, join, reached, soon, start, start_again};

const PIECE: usize = 256 << 10;

fn content(bytes: usize) -> Vec<u8> {
    (0..bytes).map(|at| (at / 1_013) as u8).collect()
}

fn replica(mesh: &Mesh, name: &str) -> NodeBuilder {
    mesh.node(name)
        .store(StoreOptions::replicated("field").gossip_interval_ms(50))
}

async fn field(node: &Node) -> StoreHandle {
    node.store("field").await.unwrap()
}

async fn fetch(store: &StoreHandle, path: &str) -> Result<Vec<u8>, Error> {
    let mut copy = Vec::new();
    soon(store.fetch(path, &mut copy).into_future()).await?;
    Ok(copy)
}

/// Waits until the attributes have come, which travel by themselves.
async fn told(store: &StoreHandle, path: &str) {
    until_async("the attributes", || async {
        let reading = store.get(path).await.unwrap();
        reading.is_some_and(|reading| reading.attributes().get("blob").is_some())
    })
    .await;
}

#[tokio::test]
async fn a_photo_is_fetched_through_a_node_that_has_no_copy() {
    let mesh = Mesh::default();
    let camp = start(replica(&mesh, "camp")).await;
    let courier = join(replica(&mesh, "courier"), &["camp"]).await;
    let base = join(replica(&mesh, "base"), &["courier"]).await;
    reached(&base, "camp").await;

    let photo = content(5 * PIECE + 17);
    let attach = field(&camp).await.attach("w1.photo", Cursor::new(&photo));
    let attached = soon(attach.mime("image/jpeg").file_name("w1.jpg").into_future());
    let attached = attached.await.unwrap();
    assert_eq!(attached.blob.size_bytes, photo.len() as u64);
    assert_eq!(
        attached.blob.hash.as_bytes(),
        blake3::hash(&photo).as_bytes()
    );

    let store = field(&base).await;
    told(&store, "w1.photo").await;
    let steps = Arc::new(Mutex::new(Vec::new()));
    let seen = steps.clone();
    let mut copy = Vec::new();
    let fetch_it = store
        .fetch("w1.photo", &mut copy)
        .progress(move |bytes, of| seen.lock().unwrap().push((bytes, of)));
    let fetched = soon(fetch_it.into_future()).await.unwrap();
    assert_eq!(fetched.blob, attached.blob);
    assert_eq!(fetched.mime, "image/jpeg");
    assert_eq!(fetched.file_name, "w1.jpg");
    assert!(copy == photo);
    let steps = steps.lock().unwrap().clone();
    assert_eq!(steps.len(), 7);
    assert_eq!(
        steps.last(),
        Some(&(photo.len() as u64, photo.len() as u64))
    );

    // The base has a copy of its own now.
    courier.shutdown().await;
    camp.shutdown().await;
    assert!(fetch(&store, "w1.photo").await.unwrap() == photo);
    base.shutdown().await;
}

#[tokio::test]
async fn an_unavailable_or_never_attached_blob_is_refused() {
    let mesh = Mesh::default();
    let camp = start(replica(&mesh, "camp")).await;
    let base = join(replica(&mesh, "base"), &["camp"]).await;
    let at_camp = field(&camp).await;
    let attach = at_camp.attach("w1.photo", Cursor::new(content(PIECE + 1)));
    soon(attach.into_future()).await.unwrap();
    let store = field(&base).await;
    told(&store, "w1.photo").await;
    camp.shutdown().await;
    until_async("the camp is gone", || async {
        let error = fetch(&store, "w1.photo").await.unwrap_err();
        error.refusal() == Some(RefusalKind::NoBlob)
    })
    .await;

    let kind = |error: Error| error.refusal().unwrap();
    let error = fetch(&store, "w2.photo").await.unwrap_err();
    assert_eq!(kind(error), RefusalKind::Missing);
    soon(store.set("w2.photo", "none yet").into_future())
        .await
        .unwrap();
    let error = fetch(&store, "w2.photo").await.unwrap_err();
    assert_eq!(kind(error), RefusalKind::Missing);
    soon(store.set("w2.photo?blob", "a hash").into_future())
        .await
        .unwrap();
    let error = fetch(&store, "w2.photo").await.unwrap_err();
    assert_eq!(kind(error), RefusalKind::Invalid);
    base.shutdown().await;
}

/// Writes that end after so many bytes, as a client does that is interrupted.
struct Interrupted(usize);

impl tokio::io::AsyncWrite for Interrupted {
    fn poll_write(
        mut self: std::pin::Pin<&mut Self>,
        _: &mut std::task::Context<'_>,
        bytes: &[u8],
    ) -> std::task::Poll<std::io::Result<usize>> {
        let taken = bytes.len().min(self.0);
        self.0 -= taken;
        std::task::Poll::Ready(match taken {
            0 => Err(std::io::Error::other("interrupted")),
            _ => Ok(taken),
        })
    }

    fn poll_flush(
        self: std::pin::Pin<&mut Self>,
        _: &mut std::task::Context<'_>,
    ) -> std::task::Poll<std::io::Result<()>> {
        std::task::Poll::Ready(Ok(()))
    }

    fn poll_shutdown(
        self: std::pin::Pin<&mut Self>,
        _: &mut std::task::Context<'_>,
    ) -> std::task::Poll<std::io::Result<()>> {
        std::task::Poll::Ready(Ok(()))
    }
}

#[tokio::test]
async fn a_fetch_goes_on_after_the_client_the_node_and_the_link_were_lost() {
    let mesh = Mesh::default();
    let photo = content(12 * PIECE);
    let camp = start(replica(&mesh, "camp")).await;
    let attach = field(&camp).await.attach("photo", Cursor::new(&photo));
    let id = soon(attach.into_future()).await.unwrap().blob;

    let disk = MemoryVfs::new();
    let durable = || {
        replica(&mesh, "base")
            .vfs(disk.clone())
            .data_dir("data")
            .connect("memory://camp")
    };
    let base = start(durable()).await;
    let store = field(&base).await;
    told(&store, "photo").await;
    let error = store.fetch("photo", Interrupted(5 * PIECE)).into_future();
    assert_eq!(soon(error).await.unwrap_err().kind(), ErrorKind::Io);
    base.shutdown().await;

    let part = format!("data/stores/field/blobs/{}.{}.part", id.hash, id.size_bytes);
    let bytes = disk.read(part.as_ref()).unwrap().len();
    assert!((5 * PIECE..12 * PIECE).contains(&bytes), "{bytes}");

    let base = start_again(durable).await;
    let store = field(&base).await;
    base.connected(PATIENCE).await.unwrap();
    let link = mesh.bus.link("base", "camp");
    let cut = Arc::new(Mutex::new(None));
    let seen = cut.clone();
    let mut copy = Vec::new();
    let fetch_it = store.fetch("photo", &mut copy).progress(move |bytes, _| {
        // Once, with pieces still on their way, and mended a little later.
        if bytes == 8 * PIECE as u64 && seen.lock().unwrap().replace(bytes).is_none() {
            link.cut();
            let link = link.clone();
            tokio::spawn(async move {
                tokio::time::sleep(Duration::from_millis(100)).await;
                link.heal();
            });
        }
    });
    soon(fetch_it.into_future()).await.unwrap();
    assert!(cut.lock().unwrap().is_some());
    assert!(copy == photo);
    base.shutdown().await;

    // It was on disk when it was said to be here.
    camp.shutdown().await;
    disk.power_loss(Survival::SyncedOnly);
    let base = start_again(durable).await;
    assert!(fetch(&field(&base).await, "photo").await.unwrap() == photo);
    base.shutdown().await;
}

#[tokio::test]
async fn a_blob_over_the_limits_is_refused_and_names_them() {
    let mesh = Mesh::default();
    let options = StoreOptions::owned("field").blob_limits(1_000, 1_500);
    let node = start(mesh.node("camp").store(options)).await;
    let store = field(&node).await;
    let attach = async |bytes: usize| {
        let content = Cursor::new(content(bytes));
        soon(store.attach("a", content).into_future()).await
    };
    let error = attach(1_001).await.unwrap_err();
    assert_eq!(error.refusal(), Some(RefusalKind::TooLarge));
    assert!(error.message().contains("limit 1000"), "{error}");
    attach(1_000).await.unwrap();
    let error = attach(501).await.unwrap_err();
    assert_eq!(error.refusal(), Some(RefusalKind::BlobsFull));
    assert!(error.message().contains("use 1000 of 1500"), "{error}");
    attach(500).await.unwrap();
    node.shutdown().await;
}

#[tokio::test]
async fn an_attachment_goes_on_after_the_link_was_lost() {
    let mesh = Mesh::default();
    let camp = start(replica(&mesh, "camp")).await;
    let phone = join(mesh.node("phone").client(true), &["camp"]).await;
    let remote = phone.remote(&"camp/main/field".parse().unwrap());
    let photo = content(12 * PIECE);
    let link = mesh.bus.link("phone", "camp");
    let steps = Arc::new(Mutex::new(Vec::new()));
    let seen = steps.clone();
    let attach = remote
        .attach("photo", Cursor::new(&photo))
        .progress(move |bytes, _| {
            let mut seen = seen.lock().unwrap();
            seen.push(bytes / PIECE as u64);
            if seen.len() == 6 {
                link.cut();
                let link = link.clone();
                tokio::spawn(async move {
                    tokio::time::sleep(Duration::from_millis(100)).await;
                    link.heal();
                });
            }
        });
    soon(attach.into_future()).await.unwrap();
    let steps = steps.lock().unwrap().clone();
    assert!(steps.is_sorted(), "nothing is sent twice: {steps:?}");
    assert_eq!(steps.last(), Some(&12));
    assert!(fetch(&field(&camp).await, "photo").await.unwrap() == photo);

    // A blob that is already stored is not sent again, even for another path.
    let steps = Arc::new(Mutex::new(Vec::new()));
    let seen = steps.clone();
    let again = remote
        .attach("copy", Cursor::new(&photo))
        .progress(move |bytes, _| seen.lock().unwrap().push(bytes));
    soon(again.into_future()).await.unwrap();
    assert_eq!(*steps.lock().unwrap(), [photo.len() as u64]);
    phone.shutdown().await;
    camp.shutdown().await;
}

#[tokio::test]
async fn of_two_attachments_at_one_place_one_shows_whole() {
    let mesh = Mesh::default();
    let camp = start(replica(&mesh, "camp")).await;
    let base = join(replica(&mesh, "base"), &["camp"]).await;
    let (at_camp, at_base) = (field(&camp).await, field(&base).await);
    let before = at_camp.attach("photo", Cursor::new(b"before"));
    soon(before.into_future()).await.unwrap();
    told(&at_base, "photo").await;

    let link = mesh.bus.link("base", "camp");
    link.cut();
    let first = at_camp.attach("photo", Cursor::new(b"longer"));
    let first = first.mime("image/jpeg").file_name("first.jpg");
    soon(first.into_future()).await.unwrap();
    let first = at_camp.attach("photo", Cursor::new(b"much longer"));
    let first = first.mime("image/jpeg").file_name("first.jpg");
    soon(first.into_future()).await.unwrap();
    // Later, so it is the one that shows. It has the size and the type of what was there before.
    tokio::time::sleep(Duration::from_millis(5)).await;
    let second = at_base.attach("photo", Cursor::new(b"second"));
    let second = soon(second.into_future()).await.unwrap().blob;
    link.heal();
    until_async("both show the same", || async {
        let reading = at_camp.get("photo").await.unwrap().unwrap();
        let blob = reading.attributes().get("blob").cloned();
        blob == Some(second.hash.to_string().into())
    })
    .await;
    let mut copy = Vec::new();
    let fetched = soon(at_camp.fetch("photo", &mut copy).into_future());
    let fetched = fetched.await.unwrap();
    assert_eq!((fetched.blob, copy), (second, b"second".to_vec()));
    assert_eq!(fetched.mime, "application/octet-stream");
    assert_eq!(fetched.file_name, "");
    for node in [camp, base] {
        node.shutdown().await;
    }
}

#[tokio::test]
async fn a_blob_that_goes_before_its_bag_node_names_it_is_sent_again() {
    let (mesh, disk) = (Mesh::default(), MemoryVfs::new());
    let node = start(replica(&mesh, "camp").vfs(disk.clone()).data_dir("data")).await;
    let store = field(&node).await;
    let mut pruned = Some(disk);
    let prune_once = move |sent, all| {
        if let Some(disk) = pruned.take_if(|_| sent == all) {
            let dir = Path::new("data/stores/field/blobs");
            let name = disk.list(dir).unwrap().remove(0).name;
            disk.remove(&dir.join(name)).unwrap();
        }
    };
    let attach = store.attach("map", Cursor::new(content(900)));
    attach.progress(prune_once).await.unwrap();
    assert_eq!(fetch(&store, "map").await.unwrap(), content(900));
}

#[tokio::test]
async fn an_upload_is_attached_only_in_its_store_and_only_until_a_prune() {
    let mesh = Mesh::default();
    let stores = ["main", "other"].map(StoreOptions::owned);
    let node = start(
        stores
            .into_iter()
            .fold(mesh.node("base"), NodeBuilder::store),
    )
    .await;
    let main = node.store("main").await.unwrap();
    let other = node.store("other").await.unwrap();
    let kept = main.upload(Cursor::new(content(PIECE + 1))).await.unwrap();
    let empty = main.upload(Cursor::new([])).await.unwrap();
    let late = main.upload(Cursor::new(b"late")).await.unwrap();
    main.set_from("files", &[&kept, &empty]).await.unwrap();
    main.prune_attachments().await.unwrap();

    main.set_from("copy", &kept).await.unwrap();
    assert_eq!(fetch(&main, "copy").await.unwrap(), content(PIECE + 1));
    for (store, file) in [(&other, &kept), (&main, &late)] {
        let refused = store.set_from("dangling", file).await.unwrap_err();
        assert_eq!(refused.refusal(), Some(RefusalKind::NoBlob));
    }
    node.shutdown().await;
}

#[tokio::test]
async fn a_replica_copies_a_file_that_it_has_not_fetched() {
    let mesh = Mesh::default();
    let camp = start(replica(&mesh, "camp")).await;
    let base = join(replica(&mesh, "base"), &["camp"]).await;
    reached(&base, "camp").await;
    let (at_camp, at_base) = (field(&camp).await, field(&base).await);
    let file = at_camp.upload(Cursor::new(b"roof")).await.unwrap();
    at_camp.set_from("photo", &file).await.unwrap();
    told(&at_base, "photo").await;

    at_base.set_from("copy", &file).await.unwrap();
    assert_eq!(fetch(&at_base, "copy").await.unwrap(), b"roof");
    for node in [camp, base] {
        node.shutdown().await;
    }
}

#[tokio::test]
async fn of_two_descriptions_at_one_place_one_shows_whole() {
    let mesh = Mesh::default();
    let camp = start(replica(&mesh, "camp")).await;
    let base = join(replica(&mesh, "base"), &["camp"]).await;
    let (at_camp, at_base) = (field(&camp).await, field(&base).await);
    let write = async |store: &StoreHandle, name: &str, bytes: &[u8]| {
        let file = store
            .upload(Cursor::new(bytes.to_vec()))
            .file_name(name)
            .await
            .unwrap();
        let record = std::collections::BTreeMap::from([("photo", file)]);
        store.set_from("well", &record).await.unwrap();
    };
    write(&at_camp, "a.jpg", b"before").await;
    told(&at_base, "well.photo").await;

    // One replica keeps the name of the old file, and the other its size.
    let link = mesh.bus.link("base", "camp");
    link.cut();
    write(&at_camp, "a.jpg", b"much longer").await;
    write(&at_base, "b.jpg", b"second").await;
    link.heal();
    until_async("both show the same", || async {
        let camp = at_camp.get("well.photo").await.unwrap().unwrap();
        let base = at_base.get("well.photo").await.unwrap().unwrap();
        camp.attributes() == base.attributes()
    })
    .await;
    reached(&base, "camp").await;
    let mut copy = Vec::new();
    let fetched = soon(at_base.fetch("well.photo", &mut copy).into_future()).await;
    let shown = (fetched.unwrap().file_name, String::from_utf8(copy).unwrap());
    let shown = (shown.0.as_str(), shown.1.as_str());
    assert!(
        [("a.jpg", "much longer"), ("b.jpg", "second")].contains(&shown),
        "{shown:?}"
    );
    for node in [camp, base] {
        node.shutdown().await;
    }
}
