//! The precompressed files of an application.

#![allow(clippy::unwrap_used, reason = "helpers of tests")]

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::time::{Duration, UNIX_EPOCH};

use dhlrs_http::Options;
use tempfile::TempDir;

use crate::world::{Answer, World};

/// The header that browsers send over TLS.
const ALL: &str = "gzip, deflate, br, zstd";

struct App {
    world: World,
    folder: TempDir,
}

impl App {
    /// Serves `a.wasm` and two compressed copies, which all have the same time and length.
    async fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let world = World::with(Options::new().files(folder.path())).await;
        let app = Self { world, folder };
        app.write("a.wasm", "as", 100);
        app.write("a.wasm.br", "br", 100);
        app.write("a.wasm.gz", "gz", 100);
        app
    }

    fn write(&self, name: &str, content: &str, modified_s: u64) {
        let path = self.folder.path().join(name);
        fs::write(&path, content).unwrap();
        let file = File::options().write(true).open(path).unwrap();
        file.set_modified(UNIX_EPOCH + Duration::from_secs(modified_s))
            .unwrap();
    }

    async fn get(&self, accepted: &str, more: &[&str]) -> Answer {
        let header = format!("Accept-Encoding: {accepted}");
        let headers = [&[header.as_str()], more].concat();
        self.world.ask_with("GET /app/a.wasm", &headers, "").await
    }
}

#[tokio::test]
async fn brotli_is_preferred_among_the_accepted_codings() {
    let app = App::new().await;
    for (accepted, coding, body) in [
        (ALL, Some("br"), "br"),
        ("br", Some("br"), "br"),
        ("gzip, deflate", Some("gzip"), "gz"),
        ("br;q=0, gzip", Some("gzip"), "gz"),
        ("br;q=0.5, gzip", Some("gzip"), "gz"),
        ("br; q=0, gzip;q=0", None, "as"),
        ("identity", None, "as"),
        ("", None, "as"),
    ] {
        let answer = app.get(accepted, &[]).await;
        assert_eq!(answer.body, body, "{accepted}");
        assert_eq!(answer.header("content-encoding"), coding, "{accepted}");
        assert_eq!(answer.header("content-type"), Some("application/wasm"));
        assert_eq!(answer.header("vary"), Some("Origin, Accept-Encoding"));
    }
}

#[tokio::test]
async fn a_copy_that_is_older_than_its_file_is_passed_over() {
    let app = App::new().await;
    app.write("a.wasm.br", "br", 99);
    assert_eq!(app.get(ALL, &[]).await.body, "gz");
    app.write("a.wasm", "new", 101);
    assert_eq!(app.get(ALL, &[]).await.body, "new");
    app.write("a.wasm.br", "new br", 102);
    assert_eq!(app.get(ALL, &[]).await.body, "new br");
}

#[tokio::test]
async fn a_copy_must_be_a_file_beside_its_original() {
    let app = App::new().await;
    let copy = app.folder.path().join("a.wasm.br");
    fs::remove_file(&copy).unwrap();
    assert_eq!(app.get(ALL, &[]).await.body, "gz");
    fs::create_dir(&copy).unwrap();
    assert_eq!(app.get(ALL, &[]).await.body, "gz");
    fs::remove_file(app.folder.path().join("a.wasm")).unwrap();
    assert_eq!(app.get(ALL, &[]).await.status, 404);
}

#[tokio::test]
async fn each_coding_has_its_own_etag() {
    let app = App::new().await;
    let mut tags = BTreeSet::new();
    for accepted in ["br", "gzip", "identity"] {
        let answer = app.get(accepted, &[]).await;
        let tag = answer.header("etag").unwrap();
        let condition = format!("If-None-Match: {tag}");
        assert_eq!(app.get(accepted, &[condition.as_str()]).await.status, 304);
        assert!(tags.insert(tag.to_owned()), "{accepted}: {tag}");
    }
}
