//! The program of the step `kinds`: a user of the library without its default features.
//!
//! `check RELEASED PROGRAM…` opens the data of the releases, and uses the stores of each other build. `serve` is that other
//! build: it prints its URL, and runs until its input ends.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;
use std::{env, fs, io};

use dhlrs::bag::formats::ReadLimits;
use dhlrs::{Bag, Node, NodeBuilder, NodeErrorKind, StoreOptions, StoreTemplate};
use dhlrs_transport_tcp::TcpTransport;

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

const RULES: &str = r#"
    fact Well(level: number)  at "main/wells.{well}"
    fact Dry(well)            key well
    rule "dry"
    when w: Well(level < 2)
    then emit Dry(well: w.well)
"#;
/// The size of the header of a log file.
const HEADER_BYTES: usize = 60;
const TIME_MAX: Duration = Duration::from_secs(120);

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result {
    let words = Vec::from_iter(env::args().skip(1));
    let [_, released, others @ ..] = &words[..] else {
        return serve().await;
    };
    let checks = async {
        refuses_options().await?;
        for release in entries(released.as_ref())? {
            for node in entries(&release)? {
                if node.join("FORMAT").is_file() {
                    check_node(&node)
                        .await
                        .map_err(|error| format!("{}: {error}", node.display()))?;
                }
            }
        }
        for program in others {
            relays_to(program).await?;
        }
        Ok(())
    };
    tokio::time::timeout(TIME_MAX, checks).await?
}

fn has(feature: &str) -> bool {
    cfg!(feature = "replicated") && feature == "replicated"
        || cfg!(feature = "rules") && feature == "rules"
}

/// The optional kind of a store of a release.
fn kind_of(store: &str) -> Option<&'static str> {
    match store {
        "field" | "notes" | "ruled" | "stock" | "todo" | "wells" => Some("replicated"),
        "alarms" | "jobs" | "peaks" => Some("rules"),
        _ => None,
    }
}

fn builder(machine: &str) -> Result<NodeBuilder> {
    Ok(Node::builder(format!("{machine}/main").parse()?).transport("tcp", TcpTransport::new()))
}

async fn refuses_options() -> Result {
    let node = || builder("small").map(|node| node.store(StoreOptions::owned("main")));
    if !has("replicated") {
        refuses(
            node()?.store(StoreOptions::replicated("notes")),
            "notes",
            "replicated",
        )
        .await?;
        refuses(
            node()?.template(StoreTemplate::new("tech-*")),
            "tech-*",
            "replicated",
        )
        .await?;
    }
    if !has("rules") {
        refuses(
            node()?.store(StoreOptions::rules("alarms", RULES)),
            "alarms",
            "rules",
        )
        .await?;
    }
    let published = StoreOptions::owned("shop").publish("orders.*", "nats://127.0.0.1/orders");
    let error = node()?
        .store(published)
        .start()
        .await
        .err()
        .ok_or("a topic is accepted")?;
    assert!(
        error
            .to_string()
            .contains("shop: a broker topic needs the feature `nats`"),
        "{error}"
    );
    Ok(())
}

async fn refuses(node: NodeBuilder, store: &str, kind: &str) -> Result {
    let error = node
        .start()
        .await
        .err()
        .ok_or(format!("{store} is accepted"))?;
    let wanted = format!("store {store}: a store of the kind `{kind}` needs the feature `{kind}`");
    if error.kind() != NodeErrorKind::Config || !error.to_string().starts_with(&wanted) {
        return Err(format!("{store} is refused with: {error}").into());
    }
    Ok(())
}

/// Each store of a missing kind is refused in turn, and then removed. The owned stores that remain open whole.
async fn check_node(original: &Path) -> Result {
    let (name, copy) = (name_of(original), tempfile::tempdir()?);
    let dir = copy.path();
    for (file, bytes) in files(original)? {
        fs::create_dir_all(dir.join(&file).parent().ok_or("no parent")?)?;
        fs::write(dir.join(&file), bytes)?;
        // Git keeps no permissions, and a key must be private.
        fs::set_permissions(dir.join(&file), fs::Permissions::from_mode(0o600))?;
    }
    let stores = entries(&dir.join("stores"))?;
    for folder in &stores {
        let store = name_of(folder);
        let Some(kind) = kind_of(&store).filter(|kind| !has(kind)) else {
            continue;
        };
        refuses_untouched(dir, &store, kind).await?;
        if prune(folder)? {
            refuses_untouched(dir, &store, kind).await?;
        }
        damage(folder)?;
        refuses_untouched(dir, &store, kind).await?;
        fs::remove_dir_all(folder)?;
    }
    // An invited node would dial its inviter.
    if dir.join("joined").exists() {
        if !has("replicated") {
            refuses_untouched(dir, "notes", "replicated").await?;
        }
        fs::remove_file(dir.join("joined"))?;
    }
    let (others, owned): (Vec<_>, Vec<_>) = stores
        .iter()
        .partition(|folder| kind_of(&name_of(folder)).is_some());
    others
        .into_iter()
        .filter(|folder| folder.exists())
        .try_for_each(fs::remove_dir_all)?;

    let node = builder(&name)?.data_dir(dir).start().await?;
    for store in owned.into_iter().map(|folder| name_of(folder)) {
        let tree = node.store(&store).await?.snapshot().await?;
        let recorded = original.with_file_name(format!("{name}.{store}.json"));
        if recorded.exists() {
            let shown = lasting(tree.root().to_typed_json().as_bytes())?;
            assert_eq!(
                shown,
                lasting(&fs::read(&recorded)?)?,
                "{}",
                recorded.display()
            );
            println!("{} is equal", recorded.display());
        }
    }
    if name == "owned" {
        let mut note = Vec::new();
        node.store("main")
            .await?
            .fetch("orders.o1.note", &mut note)
            .await?;
        assert_eq!(note, b"an attachment\n");
    }
    node.shutdown().await;
    Ok(())
}

async fn refuses_untouched(dir: &Path, store: &str, kind: &str) -> Result {
    let before = files(dir)?;
    refuses(builder("small")?.data_dir(dir), store, kind).await?;
    if files(dir)? != before {
        return Err(format!("the refusal of {store} has changed a file").into());
    }
    Ok(())
}

/// Removes the first log file of a store if a checkpoint covers it. Returns whether it did.
fn prune(store: &Path) -> Result<bool> {
    let logs = with_extension(store, "log")?;
    let is_covered = logs.len() > 1 && !with_extension(store, "checkpoint")?.is_empty();
    if is_covered {
        fs::remove_file(&logs[0])?;
    }
    Ok(is_covered)
}

/// Changes the last byte of the header of a store's first log file.
fn damage(store: &Path) -> Result {
    let log = &with_extension(store, "log")?[0];
    let mut bytes = fs::read(log)?;
    bytes[HEADER_BYTES - 1] ^= 1;
    Ok(fs::write(log, bytes)?)
}

/// A tree without `lease`, which expires.
fn lasting(json: &[u8]) -> Result<String> {
    let mut bag = Bag::from_typed_json(json, &ReadLimits::default())?;
    bag.remove("lease")?;
    Ok(bag.root().to_typed_json())
}

async fn serve() -> Result {
    let other = if has("rules") {
        StoreOptions::rules("other", RULES)
    } else {
        StoreOptions::replicated("other")
    };
    let node = builder("large")?
        .store(StoreOptions::owned("main"))
        .store(other);
    let node = node.listen("tcp://127.0.0.1:0").start().await?;
    println!("{}", node.listen_urls()[0]);
    tokio::task::spawn_blocking(|| io::read_to_string(io::stdin())).await??;
    node.shutdown().await;
    Ok(())
}

/// A client of this build uses the replicated store or the rule store of another build, through a relay of this build.
async fn relays_to(program: &str) -> Result {
    let mut large = Command::new(program)
        .arg("serve")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()?;
    let mut url = String::new();
    BufReader::new(large.stdout.take().ok_or("no output")?).read_line(&mut url)?;
    let relay = builder("relay")?
        .store(StoreOptions::owned("main"))
        .connect(url.trim());
    let relay = relay.listen("tcp://127.0.0.1:0").start().await?;
    relay.connected(TIME_MAX).await?;
    let client = Node::client(&relay.listen_urls()[0])?
        .transport("tcp", TcpTransport::new())
        .start()
        .await?;
    client.connected(TIME_MAX).await?;

    let other = client.store("large/main/other").await?;
    if other.get("rules").await?.is_some() {
        client
            .store("large/main/main")
            .await?
            .set("wells.w1.level", 1)
            .await?;
        while other.get("Dry.w1").await?.is_none() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    } else {
        other.set("count", 1).await?;
        other.add("count", 2).await?;
        assert_eq!(other.get_as("count").await?, Some(3_i64));
    }
    client.shutdown().await;
    relay.shutdown().await;
    assert!(large.wait()?.success());
    Ok(())
}

/// The content of each file below a directory, except its lock.
fn files(dir: &Path) -> Result<BTreeMap<PathBuf, Vec<u8>>> {
    let (mut found, mut paths) = (BTreeMap::new(), entries(dir)?);
    while let Some(path) = paths.pop() {
        if path.is_file() && !path.ends_with("LOCK") {
            found.insert(path.strip_prefix(dir)?.to_owned(), fs::read(&path)?);
        }
        paths.extend(entries(&path)?);
    }
    Ok(found)
}

fn with_extension(dir: &Path, extension: &str) -> Result<Vec<PathBuf>> {
    let mut paths = entries(dir)?;
    paths.retain(|path| path.extension().is_some_and(|own| own == extension));
    Ok(paths)
}

/// The sorted entries of a directory. A file has none.
fn entries(dir: &Path) -> Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    if dir.is_dir() {
        for entry in fs::read_dir(dir)? {
            paths.push(entry?.path());
        }
    }
    paths.sort();
    Ok(paths)
}

fn name_of(path: &Path) -> String {
    path.file_name()
        .unwrap_or_default()
        .to_string_lossy()
        .into_owned()
}
