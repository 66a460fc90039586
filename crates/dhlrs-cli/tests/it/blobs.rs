//! Attachments, by the program: real nodes, real files.

use std::{fs, path::Path};

use dhlrs_process_testkit::until;
use serde_json::Value as Json;

use crate::replicas::{field, until_equal};
use crate::world::{Running, World, text};

const PIECE: usize = 256 << 10;

fn content(bytes: usize) -> Vec<u8> {
    (0..bytes).map(|at| (at / 1_009) as u8).collect()
}

fn write(path: &Path, bytes: usize) -> Vec<u8> {
    let content = content(bytes);
    fs::write(path, &content).unwrap();
    content
}

#[test]
fn a_photo_goes_from_one_end_of_the_mesh_to_the_other() {
    let world = World::new();
    let (photo, copy) = (world.path("photo.jpg"), world.path("copy.jpg"));
    let bytes = write(&photo, 3 * PIECE + 5);
    let hash = blake3::hash(&bytes).to_string();
    let camp = field(&world, "camp/main", &world.path("camp"), &[]);
    let near = ["--connect", &camp.url];
    let courier = field(&world, "courier/main", &world.path("courier"), &near);
    let far = ["--connect", &courier.url];
    let base = field(&world, "base/main", &world.path("base"), &far);

    let address = "//field/w1.photo";
    let attach = ["attach", address, text(&photo), "--mime", "image/jpeg"];
    assert_eq!(camp.dhlrs(&world, &attach).ok(), format!("{hash}\n"));
    let attributes = || base.dhlrs(&world, &["attrs", address]).out;
    until("the attributes come", || attributes().contains(&hash));
    let told = attributes();
    for line in ["size\t786437", "mime\t", "file\t"] {
        assert!(told.contains(line), "{told}");
    }

    let fetch = ["fetch", address, text(&copy), "--json"];
    let fetched = base.dhlrs(&world, &fetch).ok();
    let fetched: Json = serde_json::from_str(&fetched).unwrap();
    assert_eq!(fetched["blob"], hash.as_str());
    assert_eq!(fetched["mime"], "image/jpeg");
    assert_eq!(fetched["file"], "photo.jpg");
    assert!(fs::read(&copy).unwrap() == bytes);

    // It is on the base's disk, and every byte of it is checked there.
    assert_eq!(camp.terminate().code, 0);
    assert_eq!(base.terminate().code, 0);
    let data = world.path("base");
    let verify = ["verify", text(&data), "--json"];
    let found: Json = serde_json::from_str(&world.dhlrs(&verify).ok()).unwrap();
    assert_eq!((&found["blobs"], &found["ok"]), (&1.into(), &true.into()));
    let stored = data.join("stores/field/blobs").join(&hash);
    let mut damaged = fs::read(&stored).unwrap();
    damaged[PIECE] ^= 1;
    fs::write(&stored, damaged).unwrap();
    let out = world.dhlrs(&["verify", text(&data)]);
    assert_eq!(out.code, 1);
    assert!(out.out.contains(&hash), "{}", out.out);
    assert!(out.err.contains("attach"), "{}", out.err);

    // A damaged copy is treated as missing, and no other node has the file now.
    let base = field(&world, "base/main", &data, &far);
    let again = world.path("again.jpg");
    let out = base.dhlrs(&world, &["fetch", address, text(&again)]);
    assert_eq!(out.code, 4, "{}", out.err);
    assert!(out.err.contains("no reachable node has the blob"));
    assert!(out.err.contains("--connect"), "{}", out.err);
    assert!(!again.exists() && !world.path("again.jpg.incomplete").exists());
}

#[test]
fn a_failed_attach_or_fetch_says_why() {
    let world = World::new();
    let (large, copy) = (world.path("large"), world.path("copy"));
    write(&large, 2_049);
    let limits = ["--blob-max", "2KiB"];
    let node = field(&world, "camp/main", &world.path("camp"), &limits);
    let refuses = |words: &[&str], code: i32, why: &str| {
        let out = node.dhlrs(&world, words);
        assert_eq!(out.code, code, "{}", out.err);
        assert!(out.err.contains(why), "{}", out.err);
    };
    let attach = ["attach", "//field/a", text(&large)];
    refuses(&attach, 3, "limit 2048");
    write(&large, 2_048);
    node.dhlrs(&world, &attach).ok();
    let missing = world.path("missing");
    refuses(
        &["attach", "//field/a", text(&missing)],
        2,
        "cannot be read",
    );
    refuses(&["fetch", "//field/b", text(&copy)], 1, "there is nothing");
    node.dhlrs(&world, &["set", "//field/b", "1"]).ok();
    refuses(
        &["fetch", "//field/b", text(&copy)],
        1,
        "nothing is attached",
    );
    assert!(!copy.exists());
    node.dhlrs(&world, &["fetch", "//field/a", text(&copy)])
        .ok();
    assert_eq!(fs::read(&copy).unwrap().len(), 2_048);
}

/// The bytes that a node has of a blob that is not whole.
fn partial_bytes(data: &Path) -> u64 {
    let blobs = fs::read_dir(data.join("stores/field/blobs"));
    let files = blobs.into_iter().flatten().flatten();
    let parts = files.filter(|file| text(&file.path()).ends_with(".part"));
    parts
        .filter_map(|file| Some(file.metadata().ok()?.len()))
        .sum()
}

#[test]
fn a_killed_or_interrupted_transfer_resumes_when_run_again() {
    let world = World::new();
    let (large, copy) = (world.path("large"), world.path("copy"));
    let bytes = write(&large, 48 << 20);
    let (here, there) = (world.path("camp"), world.path("base"));
    let begin = |node: &crate::world::Server, words: &[&str]| {
        Running::of(world.command(&node.words(words)).spawn().unwrap())
    };

    let camp = field(&world, "camp/main", &here, &[]);
    let attach = ["attach", "//field/a", text(&large)];
    let sending = begin(&camp, &attach);
    until("some pieces", || partial_bytes(&here) > 1 << 20);
    camp.kill();
    let stopped = sending.stop();
    assert!(stopped.fails(130).contains("run the command again"));
    let held = partial_bytes(&here);
    assert!(held > 1 << 20 && held < 48 << 20, "{held}");
    let camp = field(&world, "camp/main", &here, &[]);
    camp.dhlrs(&world, &attach).ok();

    let base = field(&world, "base/main", &there, &["--connect", &camp.url]);
    let attributes = ["attrs", "//field/a"];
    until("the attributes", || {
        base.dhlrs(&world, &attributes).out.contains("blob")
    });
    let fetch = ["fetch", "//field/a", text(&copy)];
    let coming = begin(&base, &fetch);
    until("some pieces", || partial_bytes(&there) > 1 << 20);
    assert!(coming.stop().fails(130).contains("run the command again"));
    assert!(!copy.exists() && !world.path("copy.incomplete").exists());
    assert!(partial_bytes(&there) > 1 << 20);
    base.dhlrs(&world, &fetch).ok();
    assert!(fs::read(&copy).unwrap() == bytes);
    assert_eq!(partial_bytes(&there), 0);
}

#[test]
fn pruning_frees_the_quota_of_replaced_files() {
    let world = World::new();
    let node = world.serve(&["--data", "d", "--blob-quota", "10KiB"]);
    let attach = |address, bytes| {
        write(&world.path("scan"), bytes);
        node.dhlrs(&world, &["attach", address, "scan"])
    };
    let old = attach("//main/scan", 4_000).ok();
    attach("//main/scan", 4_100).ok();
    let full = attach("//main/other", 4_200);
    assert!(full.fails(3).contains("dhlrs attachments prune '//main'"));

    let listed = format!("{}\t4000\n", old.trim());
    let dry = ["attachments", "prune", "//main", "--dry-run"];
    assert_eq!(node.dhlrs(&world, &dry).ok(), listed);
    attach("//main/other", 4_200).fails(3);
    let pruned = node.dhlrs(&world, &dry[..3]);
    assert_eq!(pruned.err, "deleted 1 file, 4000 bytes\n");
    assert_eq!(pruned.ok(), listed);
    attach("//main/other", 4_200).ok();
    node.dhlrs(&world, &["fetch", "//main/scan", "copy"]).ok();
}

#[test]
fn pruning_keeps_the_files_of_concurrent_values_and_records() {
    let world = World::new();
    let hill = field(&world, "hill/main", &world.path("hill"), &[]);
    let coast = field(&world, "coast/main", &world.path("coast"), &[]);
    let [hidden, recorded, unnamed] = [("a", 10), ("b", 20), ("c", 30)].map(|(label, bytes)| {
        write(&world.path("scan"), bytes);
        let attach = ["attach", &format!("//field/{label}"), "scan"];
        hill.dhlrs(&world, &attach).ok().trim().to_owned()
    });
    for address in ["//field/b", "//field/c"] {
        hill.dhlrs(&world, &["rm", address]).ok();
    }
    let event = format!(r#"{{"record_id":"r","field":"f","blob_hash":"{recorded}"}}"#);
    hill.dhlrs(&world, &["emit", "//field", "attachment.add", &event])
        .ok();
    coast
        .dhlrs(&world, &["attach", "//field/a", "identity"])
        .ok();
    coast.terminate();
    let near = ["--connect", &hill.url];
    let coast = field(&world, "coast/main", &world.path("coast"), &near);
    until_equal(&world, &[&hill, &coast]);
    assert!(
        !hill
            .dhlrs(&world, &["attrs", "//field/a"])
            .ok()
            .contains(&hidden)
    );

    // The request and its reply pass another node.
    let prune = ["attachments", "prune", "hill/main/field", "--json"];
    let pruned: Json = serde_json::from_str(&coast.dhlrs(&world, &prune).ok()).unwrap();
    assert_eq!(
        pruned["listed"],
        serde_json::json!([{ "blob": unnamed, "size": 30 }])
    );
    let blobs = world.path("hill/stores/field/blobs");
    // The hidden file, the recorded one, and the one that `coast` has sent.
    until("the file of coast", || {
        fs::read_dir(&blobs).unwrap().count() == 3
    });
}

#[test]
fn an_archive_and_a_mirror_keep_a_file_and_a_strong_store_gets_a_gap() {
    let world = World::new();
    let (invoice, copy) = (world.path("invoice.pdf"), world.path("copy.pdf"));
    let bytes = write(&invoice, PIECE + 5);
    let stores = [
        "--store",
        "archive",
        "--store",
        "copy=mirror:shop/p/main/orders",
    ];
    let centre = world.serve(
        &[
            &["--data", "centre", "--cluster", "strong", "--size", "1"],
            &stores[..],
        ]
        .concat(),
    );
    let forwards = [
        "--forward",
        "main/orders.**=strong/any/archive/orders",
        "--forward",
        "main/orders.**=strong/any/strong/orders",
    ];
    let shop = world.serve(
        &[
            &[
                "--name",
                "shop/p",
                "--data",
                "shop",
                "--connect",
                &centre.url,
            ],
            &forwards[..],
        ]
        .concat(),
    );
    shop.dhlrs(
        &world,
        &["attach", "//main/orders.o1.invoice", text(&invoice)],
    )
    .ok();
    for store in ["archive", "copy", "strong"] {
        let attribute = format!("//{store}/orders.o1.invoice?blob");
        until("the record arrives", || {
            centre.dhlrs(&world, &["get", &attribute]).code == 0
        });
    }
    let fetches = |store: &str| {
        centre
            .dhlrs(
                &world,
                &[
                    "fetch",
                    &format!("//{store}/orders.o1.invoice"),
                    text(&copy),
                ],
            )
            .ok();
        assert!(fs::read(&copy).unwrap() == bytes, "{store}");
        fs::remove_file(&copy).unwrap();
    };
    fetches("copy");
    for node in [&shop, &centre] {
        let status = || node.dhlrs(&world, &["status"]).out;
        until("the gap is listed", || {
            status().contains("may lack attached files")
        });
    }
    assert_eq!(shop.terminate().code, 0);
    fetches("archive");
    fetches("copy");
}
