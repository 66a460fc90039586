//! Two nodes talk over a transport of your own: Unix sockets, in `transport.rs`.
//!
//! `cargo run -p dhlrs --example unix_sockets`
#![expect(clippy::print_stdout, reason = "an example shows what it did")]

#[cfg(unix)]
mod transport;

#[cfg(unix)]
#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    use dhlrs::prelude::*;

    let folder = tempfile::tempdir()?;
    let url = format!("unix://{}/shop.sock", folder.path().display());
    let shop = Node::builder("shop/main".parse()?)
        .transport("unix", transport::Unix)
        .store(StoreOptions::owned("orders"))
        .listen(&url)
        .start()
        .await?;
    let desk = Node::client(&url)?
        .transport("unix", transport::Unix)
        .start()
        .await?;
    desk.store("//orders")
        .await?
        .set("o1.status", "paid")
        .await?;

    let status: Option<String> = shop.store("orders").await?.get_as("o1.status").await?;
    assert_eq!(status.as_deref(), Some("paid"));
    println!("the order was paid through {url}");
    desk.shutdown().await;
    shop.shutdown().await;
    Ok(())
}

#[cfg(not(unix))]
fn main() {
    println!("this system has no Unix sockets");
}
