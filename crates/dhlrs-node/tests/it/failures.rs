//! A node whose essential task or thread fails stops as a whole.

use std::sync::Arc;

use async_trait::async_trait;
use dhlrs_node::{ErrorKind, Node};
use dhlrs_storage::MemoryVfs;
use dhlrs_transport::{
    Channel, Listener, Transport, TransportError, TransportErrorKind, TransportUrl,
};
use tokio::sync::Notify;

use crate::gate::{Gate, GatedVfs};
use crate::mesh::{Mesh, join, soon, start, start_again, store, value};

/// A transport whose dialer panics, and whose listener closes, when it is notified.
struct Brittle(Arc<Notify>);

struct BrittleListener(TransportUrl, Arc<Notify>);

#[async_trait]
impl Transport for Brittle {
    async fn connect(&self, _: &TransportUrl) -> Result<Box<dyn Channel>, TransportError> {
        self.0.notified().await;
        panic!("a broken transport")
    }

    async fn listen(&self, url: &TransportUrl) -> Result<Box<dyn Listener>, TransportError> {
        Ok(Box::new(BrittleListener(url.clone(), self.0.clone())))
    }
}

#[async_trait]
impl Listener for BrittleListener {
    fn url(&self) -> &TransportUrl {
        &self.0
    }

    fn is_local(&self) -> bool {
        true
    }

    async fn accept(&self) -> Result<Box<dyn Channel>, TransportError> {
        self.1.notified().await;
        Err(TransportError::new(TransportErrorKind::Closed, "closed"))
    }
}

/// Asserts that the node `far` stops for this reason, that its calls say so, and that its neighbour loses it.
async fn assert_stops(far: &Node, near: &Node, reason: &str) {
    let why = soon(far.stopped()).await.to_string();
    assert!(why.contains(reason), "{why}");
    let here = store(far, "far");
    for error in [
        here.set("x", 2).await.unwrap_err(),
        here.get("x").await.unwrap_err(),
        here.snapshot().await.unwrap_err(),
    ] {
        assert_eq!(error.kind(), ErrorKind::Closed);
        assert!(error.to_string().contains(reason), "{error}");
    }
    soon(near.disconnected()).await;
}

#[tokio::test]
async fn a_listener_that_ends_or_a_dialer_that_panics_stops_the_node() {
    for listens in [true, false] {
        let (mesh, breaks) = (Mesh::default(), Arc::new(Notify::new()));
        let far = mesh
            .owner("far")
            .transport("brittle", Brittle(breaks.clone()));
        let (far, reason) = if listens {
            (far.listen("brittle://here"), "a listener has ended")
        } else {
            (far.connect("brittle://there"), "a broken transport")
        };
        let far = start(far).await;
        let near = join(mesh.node("near"), &["far"]).await;
        breaks.notify_one();
        assert_stops(&far, &near, reason).await;
        soon(far.shutdown()).await;
    }
}

#[tokio::test]
async fn a_panic_of_the_log_stops_the_node_and_frees_its_directory() {
    let (mesh, disk, gate) = (Mesh::default(), MemoryVfs::new(), Arc::<Gate>::default());
    let vfs = GatedVfs {
        disk: disk.clone(),
        gate: gate.clone(),
    };
    let far = start(mesh.durable("far", &disk).vfs(vfs)).await;
    let near = join(mesh.node("near"), &["far"]).await;
    store(&far, "far").set("x", 1).await.unwrap();
    gate.begin_to_panic();
    let error = store(&far, "far").set("x", 2).await.unwrap_err();
    assert!(error.outcome_unknown(), "{error}");
    assert_stops(&far, &near, "a broken disk").await;
    drop(far);
    let far = start_again(|| mesh.durable("far", &disk)).await;
    assert_eq!(value(&store(&far, "far"), "x").await, Some(1.into()));
}
