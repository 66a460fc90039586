//! A bridge, its store, and the events of a peer.

use std::time::Duration;

use dhlrs_bag::Value;
use dhlrs_meshlog::Bridge;
use dhlrs_node::{Node, NodeBuilder, StoreHandle, StoreOptions};
use dhlrs_transport_reticulum::{Mesh, MeshIdentity, MeshLink, MeshService, Radio};
use serde_json::{Value as Json, json};
use sha2::{Digest, Sha256};
use tempfile::TempDir;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

pub(crate) struct Scene {
    pub(crate) mesh: Mesh,
    pub(crate) store: StoreHandle,
    pub(crate) directory: TempDir,
    /// The bridge's task, and a link to it.
    running: Option<(JoinHandle<dhlrs_meshlog::BridgeError>, MeshLink)>,
    _node: Node,
}

/// Plays a scene whose bridge is not started yet.
pub(crate) async fn play(scene: impl AsyncFnOnce(Scene)) {
    let (radio, air) = Radio::builder().build();
    air.carry(async { scene(Scene::new(&radio).await).await })
        .await;
}

impl Scene {
    pub(crate) async fn new(radio: &Radio) -> Self {
        let node = Node::builder("base/main".parse().unwrap());
        Self::of(radio, node.store(StoreOptions::replicated("field"))).await
    }

    /// The node must have the store `field`.
    pub(crate) async fn of(radio: &Radio, node: NodeBuilder) -> Self {
        let node = node.start().await.unwrap();
        Self {
            mesh: radio.station().into(),
            store: node.store("field").await.unwrap(),
            directory: tempfile::tempdir().unwrap(),
            running: None,
            _node: node,
        }
    }

    pub(crate) async fn open(&self) -> Result<Bridge, dhlrs_meshlog::BridgeError> {
        let path = "mesh".parse().unwrap();
        Bridge::open(self.store.clone(), path, self.mesh.clone(), &self.directory).await
    }

    pub(crate) async fn start(&mut self) {
        let bridge = self.open().await.unwrap();
        let link = self
            .mesh
            .connect(MeshService::MESHLOG, bridge.address())
            .await;
        self.running = Some((tokio::spawn(bridge.run()), link.unwrap()));
        settle().await;
    }

    pub(crate) async fn stop(&mut self) {
        self.running.take().unwrap().0.abort();
        settle().await;
    }

    pub(crate) fn link(&mut self) -> &mut MeshLink {
        &mut self.running.as_mut().unwrap().1
    }

    pub(crate) async fn send(&mut self, events: &[Json]) {
        let message = json!({ "t": "events", "e": events }).to_string();
        assert!(self.link().sender().send(message.as_bytes()).await);
        settle().await;
    }

    /// Sends a frontier, and returns the messages that follow.
    pub(crate) async fn ask(&mut self, frontier: Json) -> Vec<Json> {
        let message = json!({ "t": "frontier", "f": frontier }).to_string();
        assert!(self.link().sender().send(message.as_bytes()).await);
        let mut answers = Vec::new();
        while let Ok(answer) = timeout(Duration::from_secs(5), self.link().recv()).await {
            answers.push(serde_json::from_slice(&answer.unwrap()).unwrap());
        }
        answers
    }

    pub(crate) async fn shown(&self, below: &str) -> Option<Value> {
        let reading = self.store.get(format!("mesh.{below}")).await.unwrap()?;
        reading.value().cloned()
    }

    pub(crate) fn file(&self) -> std::path::PathBuf {
        self.directory.path().join("events.jsonl")
    }

    pub(crate) fn stored(&self) -> Vec<Json> {
        let text = std::fs::read_to_string(self.file()).unwrap();
        text.lines()
            .map(|line| serde_json::from_str(line).unwrap())
            .collect()
    }
}

pub(crate) async fn settle() {
    sleep(Duration::from_secs(1)).await;
}

pub(crate) fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// An author of the mesh. Its texts must be ASCII, which `serde_json` spells as Python does.
#[derive(Clone)]
pub(crate) struct Author {
    name: String,
    seq: u64,
    last: String,
    pub(crate) signer: Option<MeshIdentity>,
}

impl Author {
    pub(crate) fn new(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            seq: 0,
            last: String::new(),
            signer: None,
        }
    }

    pub(crate) fn emit(&mut self, stamp: Json, kind: &str, mut payload: Json) -> Json {
        self.seq += 1;
        payload.sort_all_objects();
        let (name, seq, previous) = (&self.name, self.seq, &self.last);
        let body = json!({ "author": name, "hlc": stamp, "kind": kind, "payload": payload, "prev": previous, "seq": seq });
        let id = hex(&Sha256::digest(body.to_string())[..16]);
        let mut event = json!({ "a": name, "s": seq, "h": stamp, "k": kind, "p": payload, "v": previous, "i": id });
        if let Some(signer) = &self.signer {
            event["g"] = hex(&signer.sign(body.to_string().as_bytes())).into();
        }
        self.last = id;
        event
    }

    /// Sets a field of the record `r`.
    pub(crate) fn set(&mut self, wall_ms: u64, field: &str, value: impl Into<Json>) -> Json {
        let payload = json!({ "record_id": "r", "field": field, "value": value.into() });
        self.emit(json!([wall_ms, 0]), "field.set", payload)
    }
}
