//! Write permissions: a store with a root key, and a team that may write only below its own path.
//!
//! `cargo run -p dhlrs --example capabilities`
#![expect(clippy::print_stdout, reason = "an example shows what it did")]

use dhlrs::{
    Label, RefusalKind,
    feed::{Capability, Operations},
    prelude::*,
    transport::MemoryBus,
    wire::AuthorStanding,
};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let bus = MemoryBus::new();
    // The holder of this key grants write access. A real office keeps it in a file, created by
    // `dhlrs key --identity root.key`.
    let root_key = Identity::ephemeral()?;
    let root = root_key.key();
    let office = Node::builder("office/main".parse()?)
        .transport("memory", bus.endpoint("office")?)
        .listen("memory://office")
        .root_key(root_key)
        .store(StoreOptions::replicated("field").root(root))
        .start()
        .await?;
    let team = Node::builder("north/main".parse()?)
        .transport("memory", bus.endpoint("north")?)
        .connect("memory://office")
        .store(StoreOptions::replicated("field").root(root))
        .start()
        .await?;
    let (at_office, at_team) = (office.store("field").await?, team.store("field").await?);
    at_office.set("plan", "begin in the valley").await?;

    // The team has no grant yet, so it can only read.
    until(&at_team, AuthorStanding::NotGranted).await?;
    let refused = at_team.set("teams.north.wells", 3).await;
    assert_eq!(
        refused.err().and_then(|error| error.refusal()),
        Some(RefusalKind::NotGranted)
    );

    let capability = Capability {
        prefix: vec![Label::new("teams")?, Label::new("north")?],
        operations: Operations::CREATE.and(Operations::WRITE),
        feed_bytes_max: Some(20 << 20),
        ..Capability::default()
    };
    at_office.grant(team.key(), capability).await?;
    until(&at_team, AuthorStanding::Granted).await?;
    at_team.set("teams.north.wells", 3).await?;
    // Other paths and other operations are refused. If the team bypassed this check, the other replicas would reject its
    // writes.
    assert!(at_team.set("plan", "begin on the hill").await.is_err());
    assert!(at_team.remove("teams.north.wells").await.is_err());

    let mut watch = at_office.watch("teams").await?;
    while at_office.get("teams.north.wells").await?.is_none() {
        watch.next().await;
    }
    at_office.revoke(team.key()).await?;
    until(&at_team, AuthorStanding::Revoked).await?;
    assert!(at_team.set("teams.north.wells", 4).await.is_err());
    // The team's earlier writes remain.
    let wells = at_office.get("teams.north.wells").await?.ok_or("missing")?;
    println!("the north has told of {:?} wells", wells.value());

    team.shutdown().await;
    office.shutdown().await;
    Ok(())
}

/// Waits until the node of a store has heard that it may write, or may not.
async fn until(
    store: &StoreHandle,
    standing: AuthorStanding,
) -> Result<(), Box<dyn std::error::Error>> {
    while store.control().await?.standing.author != standing {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    Ok(())
}
