//! One process has a store, another one reads, writes and watches it.
//!
//! Both nodes run in this program, but the calls are the same across machines.
//!
//! `cargo run -p dhlrs --example two_nodes`
#![expect(clippy::print_stdout, reason = "an example shows what it did")]

use dhlrs::RefusalKind;
use dhlrs::prelude::*;

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    // Port 0 selects a free port. On loopback any client may connect; on other addresses, its key must be allowed.
    // `.data_dir("DIR")` would make the store durable.
    let shop = Node::builder("shop/main".parse()?)
        .store(StoreOptions::owned("orders"))
        .listen("ws://127.0.0.1:0")
        .start()
        .await?;
    let url = &shop.listen_urls()[0];

    // Nodes exchange routes, so an address is enough to reach a store.
    let desk = Node::builder("desk/main".parse()?)
        .connect(url)
        .start()
        .await?;
    desk.connected(Duration::from_secs(10)).await?;
    let orders = desk.remote(&"shop/main/orders".parse()?);

    // A watch resumes automatically after a lost connection, and never drops a change silently.
    let mut watch = orders.watch("o1").await?;

    // An acknowledged write was applied in order and exactly once, and is on disk if the store is durable.
    let written = orders.set("o1.status", "new").reason("till 3").await?;
    let reading = orders.get("o1.status").await?.ok_or("missing")?;
    assert_eq!(reading.value(), Some(&Value::from("new")));

    let Some(WatchEvent::Changes(changes)) = watch.next().await else {
        return Err("the watch has ended".into());
    };
    assert_eq!(changes.revision, written.revision);
    assert_eq!(changes.meta.reason.as_deref(), Some("till 3"));
    assert_eq!(changes.meta.origin.as_ref(), Some(desk.name()));

    // Two tills compete for one order. The store checks the precondition (compare-and-swap), so only one of them wins.
    let first = orders
        .set("o1.status", "paid")
        .if_revision(reading.revision)
        .await;
    let second = orders
        .set("o1.status", "void")
        .if_revision(reading.revision)
        .await;
    assert!(first.is_ok());
    let refused = ErrorKind::Refused(RefusalKind::PreconditionFailed);
    assert_eq!(second.err().map(|error| error.kind()), Some(refused));

    // The owner uses the same API for its local store.
    let local = shop.store("orders").await?;
    let reading = local.get("o1.status").await?.ok_or("missing")?;
    assert_eq!(reading.value(), Some(&Value::from("paid")));

    println!("o1.status at revision {}", reading.revision.number);
    desk.shutdown().await;

    // The watch delivers the events that it has already received, and then ends.
    while let Some(event) = watch.next().await {
        match event {
            WatchEvent::Changes(told) => println!("{}: {:?}", told.revision, told.changes),
            WatchEvent::Lagged { revisions, .. } => println!("missed {revisions}: read again"),
            WatchEvent::Ended(why) => println!("{why}"),
        }
    }
    shop.shutdown().await;
    Ok(())
}
