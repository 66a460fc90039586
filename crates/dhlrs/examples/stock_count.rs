//! Two clerks count a shelf while a till that is offline sells from it. The sale is not lost, and not counted twice.
//!
//! `cargo run -p dhlrs --example stock_count`
#![expect(clippy::print_stdout, reason = "an example shows what it did")]

use std::{error::Error, path::Path};

use dhlrs::{NodeBuilder, prelude::*};

const PATIENCE: Duration = Duration::from_secs(30);

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let dir = tempfile::tempdir()?;
    let office = copy("office", dir.path())?
        .listen("ws://127.0.0.1:0")
        .start()
        .await?;
    let (url, books) = (office.listen_urls().remove(0), office.store("shop").await?);
    books.add("stock.apples", 70).await?;

    // In the morning, each device fetches the stock. A replica token lets it wait until it has caught up with the office.
    let devices = ["ana", "ben", "till"];
    let morning = books.token().await?;
    for name in devices {
        let device = copy(name, dir.path())?.connect(&url).start().await?;
        device
            .store("shop")
            .await?
            .reach(&morning)
            .timeout(PATIENCE)
            .await?;
        device.shutdown().await;
    }

    // Offline, both clerks find 68 apples. Then the till sells one.
    let mut tokens = Vec::new();
    for name in devices {
        let device = copy(name, dir.path())?.start().await?;
        let shop = device.store("shop").await?;
        match name {
            "till" => shop.add("stock.apples", -1).await?,
            _ => shop.set("stock.apples", 68).await?,
        };
        tokens.push(shop.token().await?);
        device.shutdown().await;
    }

    // In the evening they report to the office, one after the other.
    for (name, token) in devices.into_iter().zip(&tokens) {
        let device = copy(name, dir.path())?.connect(&url).start().await?;
        books.reach(token).timeout(PATIENCE).await?;
        device.shutdown().await;
    }
    let apples: Option<i64> = books.get_as("stock.apples").await?;
    assert_eq!(apples, Some(67));
    println!("apples: {apples:?}");
    office.shutdown().await;
    Ok(())
}

fn copy(machine: &str, dir: &Path) -> Result<NodeBuilder, Box<dyn Error>> {
    let node = Node::builder(NodeName::new(machine, "main")?);
    Ok(node
        .data_dir(dir.join(machine))
        .store(StoreOptions::replicated("shop")))
}
