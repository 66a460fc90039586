//! Two regions run the same rules over one replicated store. A dashboard mirrors the east, and fails over to the west when
//! the east fails.
//!
//! `cargo run -p dhlrs --example rules_backup`
#![expect(clippy::print_stdout, reason = "an example shows what it did")]

use dhlrs::prelude::*;

const RULES: &str = r#"
fact Stock(count: int) at "stock/items.{item}"
fact Low(item, count) key item

rule "low" when s: Stock(count < 10) then emit Low(item: s.item, count: s.count)
"#;

type Wrong = Box<dyn std::error::Error>;

#[tokio::main]
async fn main() -> Result<(), Wrong> {
    let region = |name: &str| -> Result<_, Wrong> {
        Ok(Node::builder(NodeName::new(name, "main")?)
            .store(StoreOptions::replicated("stock"))
            .store(StoreOptions::rules("alerts", RULES))
            .listen("ws://127.0.0.1:0"))
    };
    let east = region("east")?.start().await?;
    let east_url = east.listen_urls().remove(0);
    let west = region("west")?.connect(&east_url).start().await?;
    let dashboard = Node::builder("dashboard/main".parse()?)
        .store(StoreOptions::mirror("alerts", "east/main/alerts/Low").or("west/main/alerts"))
        .connect(&east_url)
        .connect(west.listen_urls().remove(0))
        .start()
        .await?;
    let alerts = dashboard.store("alerts").await?;

    east.store("stock").await?.set("items.tea.count", 4).await?;
    until(&alerts, "Low.tea.count", Some(4.into())).await?;
    until(
        &west.store("alerts").await?,
        "Low.tea.count",
        Some(4.into()),
    )
    .await?;

    east.shutdown().await;
    west.store("stock")
        .await?
        .set("items.rice.count", 2)
        .await?;
    until(&alerts, "Low.rice.count", Some(2.into())).await?;

    // With both regions gone, the last state stays readable.
    west.shutdown().await;
    assert_eq!(alerts.get_as("Low.tea.count").await?, Some(4_i64));
    println!("the dashboard has read on in the west, and then alone");
    dashboard.shutdown().await;
    Ok(())
}

/// Waits until the store has a value at this path, or has none.
async fn until(store: &StoreHandle, path: &str, wanted: Option<Value>) -> Result<(), Wrong> {
    let is_there = async {
        // A mirror refuses reads until it has its first copy.
        while !(store.get(path).await)
            .is_ok_and(|found| found.and_then(|own| own.value().cloned()) == wanted)
        {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    Ok(tokio::time::timeout(Duration::from_secs(60), is_there).await?)
}
