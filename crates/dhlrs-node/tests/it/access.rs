//! Writes through the replica of another node, and nodes that pass no requests on.

use dhlrs_bag::Label;
use dhlrs_feed::{Capability, Operations};
use dhlrs_node::{Error, Identity, Node, StoreOptions};
use dhlrs_process_testkit::until_async;
use dhlrs_wire::RefusalKind::{self, Denied, NoRoute, NotGranted};

use crate::mesh::{Mesh, join, reached, start, store, value};

/// The line `guest`, `van`, `base`, `depot`. The root is at `base`, and `depot` has a replica with a full grant.
struct Line {
    guest: Node,
    van: Node,
    base: Node,
    _depot: Node,
}

impl Line {
    async fn start() -> Self {
        let (mesh, root) = (Mesh::default(), Identity::ephemeral().unwrap());
        let replica = |name| {
            mesh.node(name)
                .store(StoreOptions::replicated("main").root(root.key()))
                .store(StoreOptions::owned("notes"))
        };
        let base = start(replica("base").root_key(root.clone())).await;
        let depot = join(replica("depot"), &["base"]).await;
        let van = join(mesh.node("van"), &["base"]).await;
        let guest = join(mesh.node("guest"), &["van"]).await;
        reached(&guest, "depot").await;
        store(&base, "base")
            .grant(depot.key(), Capability::default())
            .await
            .unwrap();
        until_async("the grant", || async {
            store(&base, "depot").set("stock", 1).await.is_ok()
        })
        .await;
        Self {
            guest,
            van,
            base,
            _depot: depot,
        }
    }

    async fn grant_van(&self, capability: Capability) {
        store(&self.base, "base")
            .grant(self.van.key(), capability)
            .await
            .unwrap();
    }
}

fn below(labels: &[&str]) -> Capability {
    Capability {
        prefix: labels
            .iter()
            .map(|label| Label::new(label).unwrap())
            .collect(),
        ..Capability::default()
    }
}

#[track_caller]
fn refused<T>(result: Result<T, Error>, kind: RefusalKind, text: &str) {
    let error = result.err().unwrap();
    assert_eq!(error.refusal(), Some(kind), "{error}");
    assert!(
        error.message().contains(text) && !error.outcome_unknown(),
        "{error}"
    );
}

#[tokio::test]
async fn no_write_is_accepted_from_or_through_a_revoked_neighbour() {
    let line = Line::start().await;
    line.grant_van(Capability::default()).await;
    // The van has sessions from before, and the guest has none.
    for copy in ["base", "depot"] {
        store(&line.van, copy).set("fuel", 40).await.unwrap();
    }
    store(&line.base, "base")
        .revoke(line.van.key())
        .await
        .unwrap();
    for (node, relayed) in [(&line.van, Denied), (&line.guest, NotGranted)] {
        for (copy, kind) in [("base", NotGranted), ("depot", relayed)] {
            let main = store(node, copy);
            refused(main.add("fuel", 1).await, kind, "revoked");
            refused(main.remove("fuel").await, NotGranted, "revoked");
            refused(
                main.attach("fuel", std::io::Cursor::new(b"receipt")).await,
                NotGranted,
                "revoked",
            );
            refused(main.drop_drafts().await, NotGranted, "revoked");
            assert_eq!(value(&main, "fuel").await, Some(40.into()));
            let notes = node.handle(&format!("{copy}/main/notes").parse().unwrap());
            notes.set("seen", 1).await.unwrap();
        }
    }
}

#[tokio::test]
async fn a_neighbour_writes_within_its_newest_grant() {
    let line = Line::start().await;
    let main = store(&line.van, "base");
    main.set("before", 1).await.unwrap();
    line.grant_van(below(&["tours", "east"])).await;
    main.set("tours.east.km", 12).await.unwrap();
    main.add("tours.east.stops", 2).await.unwrap();
    refused(
        main.set("tours.west.km", 1).await,
        NotGranted,
        "grant of van/main",
    );
    refused(main.remove("before").await, NotGranted, "below tours.east");
    refused(
        main.drop_drafts().await,
        NotGranted,
        "drafts of this replica",
    );
    refused(
        main.apply_drafts().await,
        NotGranted,
        "drafts of this replica",
    );
    let relayed = store(&line.guest, "base");
    relayed.set("tours.east.relayed", 1).await.unwrap();
    refused(relayed.set("relayed", 1).await, NotGranted, "relaying node");
    refused(
        relayed.drop_drafts().await,
        NotGranted,
        "drafts of this replica",
    );

    line.grant_van(Capability {
        operations: Operations::CREATE.and(Operations::WRITE),
        ..below(&["tours"])
    })
    .await;
    main.set("tours.west.km", 1).await.unwrap();
    refused(
        main.remove("tours.east.km").await,
        NotGranted,
        "no right to remove",
    );
    assert_eq!(value(&main, "tours.east.km").await, Some(12.into()));
}

#[tokio::test]
async fn the_writes_of_a_neighbour_use_up_its_bytes() {
    let line = Line::start().await;
    line.grant_van(Capability {
        feed_bytes_max: Some(30_000),
        ..Capability::default()
    })
    .await;
    let main = store(&line.van, "base");
    main.set("a", "x".repeat(20_000)).await.unwrap();
    refused(
        main.set("b", "x".repeat(20_000)).await,
        NotGranted,
        "larger grant",
    );
    main.set("b", "short").await.unwrap();
}

#[tokio::test]
async fn a_node_without_relay_keeps_its_neighbours_apart() {
    let mesh = Mesh::default();
    let left = start(mesh.owner("left")).await;
    let _right = start(mesh.owner("right")).await;
    let middle = join(mesh.owner("middle").relay(false), &["left", "right"]).await;
    // An announcement of `right` would reach `left` before this write.
    for name in ["right", "left"] {
        reached(&middle, name).await;
        store(&middle, name).set("x", 1).await.unwrap();
    }
    store(&left, "middle").set("x", 1).await.unwrap();
    refused(
        store(&left, "right").get("x").await,
        NoRoute,
        "it reaches middle/main",
    );
}

#[tokio::test]
async fn a_write_that_a_revoked_hub_passes_on_is_refused_so_that_a_forward_waits() {
    let line = Line::start().await;
    line.grant_van(Capability::default()).await;
    let main = store(&line.guest, "base");
    main.set("fuel", 40).await.unwrap();
    store(&line.base, "base")
        .revoke(line.van.key())
        .await
        .unwrap();
    refused(main.set("fuel", 41).await, Denied, "revoked");
}
