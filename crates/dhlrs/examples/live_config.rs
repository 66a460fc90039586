//! A service follows its configuration in another process, and operators change it without losing each other's writes.
//!
//! `cargo run -p dhlrs --example live_config`
#![expect(clippy::print_stdout, reason = "an example shows what it did")]

use dhlrs::prelude::*;
use serde::{Deserialize, Serialize};

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
struct Limits {
    requests_per_s: u32,
    blocked: Vec<String>,
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let office = Node::builder("office/main".parse()?)
        .store(StoreOptions::owned("config"))
        .listen("ws://127.0.0.1:0")
        .start()
        .await?;
    let config = office.store("config").await?;
    // Labels in an array need no escapes, so a host name can be one.
    let path = ["api.example.org", "limits"];
    config.set_from(path, &Limits::default()).await?;

    // The service would be on another machine. It gets the present value first.
    let service = Node::client(&office.listen_urls()[0])?.start().await?;
    service.connected(Duration::from_secs(10)).await?;
    let remote = service.store("office/main/config").await?;
    let mut limits = remote.follow::<Limits>(path).await?;
    assert_eq!(
        limits.next().await.ok_or("ended")??,
        Some(Limits::default())
    );

    // Two operators at once. The store refuses the slower one's write, and its function runs again on the new value.
    let block = |client: &'static str| {
        config.update(path, move |limits: Option<Limits>| {
            let mut limits = limits.unwrap_or_default();
            limits.blocked.push(client.to_owned());
            limits
        })
    };
    tokio::try_join!(block("crawler"), block("scanner"))?;
    let now = limits.next().await.ok_or("ended")??.ok_or("missing")?;
    println!("now: {now:?}");
    assert_eq!(now.blocked.len(), 2);

    // An invalid value arrives as an error item. The service keeps its last good value, and the stream continues.
    let rate = ["api.example.org", "limits", "requests_per_s"];
    config.set(rate, "plenty").await?;
    let mistake = limits.next().await.ok_or("ended")?.err().ok_or("taken")?;
    println!("kept the old limits: {mistake}");
    assert_eq!(mistake.kind(), ErrorKind::WrongType);

    config.set(rate, 500).await?;
    let now = limits.next().await.ok_or("ended")??.ok_or("missing")?;
    println!("now: {now:?}");
    assert_eq!(now.requests_per_s, 500);

    service.shutdown().await;
    office.shutdown().await;
    Ok(())
}
