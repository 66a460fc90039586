//! The same two nodes over each transport of the build. Only the URL differs.
//!
//! `cargo run -p dhlrs --example swap_transport` uses WebSocket, TCP and a broker in memory. For real brokers, add their
//! features and name their servers:
//!
//! `cargo run -p dhlrs --example swap_transport --features nats,redis -- nats://127.0.0.1 redis://127.0.0.1`
#![expect(clippy::print_stdout, reason = "an example shows what it did")]

use dhlrs::Identity;
use dhlrs::prelude::*;
use dhlrs::transport::MemoryPubSub;

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut urls = Vec::new();
    if cfg!(feature = "websocket") {
        urls.push("ws://127.0.0.1:0".to_owned());
    }
    if cfg!(feature = "tcp") {
        urls.push("tcp://127.0.0.1:0".to_owned());
    }
    let brokers = ["memory+pubsub://broker".to_owned()].into_iter();
    let brokers = brokers.chain(std::env::args().skip(1));
    urls.extend(brokers.map(|server| format!("{server}/example/shop")));
    for url in urls {
        meet(&url).await?;
    }
    Ok(())
}

async fn meet(url: &str) -> Result<(), Box<dyn std::error::Error>> {
    // The transports of enabled features are registered automatically. Register any other transport for its scheme.
    let in_memory = MemoryPubSub::new();
    let desk_identity = Identity::ephemeral()?;

    let shop = Node::builder("shop/main".parse()?)
        .transport("memory+pubsub", in_memory.clone())
        .store(StoreOptions::owned("orders"))
        .listen(url)
        // Every client of a broker reaches a listener there, so the listener needs a list of keys.
        .allow(desk_identity.key(), None)
        .start()
        .await?;
    let url = &shop.listen_urls()[0];

    let desk = Node::builder("desk/main".parse()?)
        .transport("memory+pubsub", in_memory)
        .identity(desk_identity)
        // With the key, no other node can answer in the shop's place.
        .connect(format!("{url}?key={}", shop.key()))
        .start()
        .await?;
    desk.connected(Duration::from_secs(30)).await?;

    let orders = desk.remote(&"shop/main/orders".parse()?);
    let mut watch = orders.watch("o1.status").await?;
    orders.set("o1.status", "paid").await?;
    assert!(matches!(watch.next().await, Some(WatchEvent::Changes(_))));
    let status: Option<String> = orders.get_as("o1.status").await?;
    assert_eq!(status.as_deref(), Some("paid"));
    println!("{url}: o1 is paid");

    desk.shutdown().await;
    shop.shutdown().await;
    Ok(())
}
