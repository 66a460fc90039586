//! How long a new replica takes to get what the others have.

use std::path::Path;
use std::time::{Duration, Instant};

use dhlrs_bag::{Edit, GuardedEdit};
use dhlrs_node::{Node, StoreHandle, StoreOptions};
use tempfile::TempDir;

use crate::{Wrong, node};

const EVENTS: u64 = 1_000_000;
const PATHS: u64 = 100_000;
/// Events that are written together.
const BATCH: u64 = 1_000;
/// How often it is looked whether the last one is there.
const LOOK_MS: u64 = 5;

/// A replica that has all events, and sends them over WebSocket.
pub(crate) struct Neighbour {
    node: Node,
    url: String,
    _folder: TempDir,
}

impl Neighbour {
    pub(crate) async fn new() -> Result<Self, Wrong> {
        let folder = tempfile::tempdir()?;
        let node = replica("writer", folder.path(), None, Some("ws://127.0.0.1:0")).await?;
        write(&node).await?;
        Ok(Self {
            url: node.listen_urls().first().ok_or("no address")?.clone(),
            node,
            _folder: folder,
        })
    }

    /// The seconds that a new replica takes.
    pub(crate) async fn seconds(&self) -> Result<f64, Wrong> {
        let folder = tempfile::tempdir()?;
        let begun = Instant::now();
        let store = StoreOptions::replicated("main");
        let reader = node("reader")?.store(store).data_dir(folder.path());
        until_last(reader.connect(&self.url).start().await?, begun).await
    }

    pub(crate) async fn shutdown(self) {
        self.node.shutdown().await;
    }
}

/// Has all events in a topic, and leaves.
pub(crate) async fn fill(topic: &str) -> Result<(), Wrong> {
    let folder = tempfile::tempdir()?;
    let writer = replica("writer", folder.path(), Some(topic), None).await?;
    write(&writer).await?;
    let mut even = 0;
    loop {
        let topics = writer.topics_of(None).await?;
        let is_even = |topic: &dhlrs_wire::TopicStatus| {
            topic.state == "running" && topic.waiting == 0 && !topic.position.is_empty()
        };
        // The status is told once a second.
        even = match topics.iter().all(is_even) {
            true => even + 1,
            false => 0,
        };
        if even == 5 {
            break;
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    writer.shutdown().await;
    Ok(())
}

/// The seconds that a new replica needs to catch up from a topic, with no other replica online.
pub(crate) async fn from_topic(topic: &str) -> Result<f64, Wrong> {
    let folder = tempfile::tempdir()?;
    let begun = Instant::now();
    let reader = replica("reader", folder.path(), Some(topic), None).await?;
    until_last(reader, begun).await
}

async fn replica(
    name: &str,
    data: &Path,
    topic: Option<&str>,
    listen: Option<&str>,
) -> Result<Node, Wrong> {
    let store = StoreOptions::replicated("main");
    let store = match topic {
        Some(topic) => store.topic(topic),
        None => store,
    };
    let node = node(name)?.store(store).data_dir(data);
    let node = match listen {
        Some(url) => node.listen(url),
        None => node,
    };
    Ok(node.start().await?)
}

async fn write(node: &Node) -> Result<(), Wrong> {
    let main = store(node)?;
    for first in (0..EVENTS).step_by(BATCH as usize) {
        let edits = (first..first + BATCH).map(|event| {
            let path = format!("sites.s{}.k{}", event % PATHS / 100, event % 100).parse()?;
            Ok(GuardedEdit::from(Edit::set(path, event as i64)))
        });
        main.transaction(edits.collect::<Result<_, Wrong>>()?)
            .await?;
    }
    main.set("last", true).await?;
    Ok(())
}

async fn until_last(node: Node, begun: Instant) -> Result<f64, Wrong> {
    let main = store(&node)?;
    while main.get("last").await?.is_none() {
        tokio::time::sleep(Duration::from_millis(LOOK_MS)).await;
    }
    let took_s = begun.elapsed().as_secs_f64();
    node.shutdown().await;
    Ok(took_s)
}

fn store(node: &Node) -> Result<StoreHandle, Wrong> {
    Ok(node.handle(&format!("{}/main", node.name()).parse()?))
}
