//! A base and two teams share one tree over a radio of 1,200 bit/s that loses every tenth packet.
//!
//! `cargo run -p dhlrs --features reticulum --example field_radio`
//!
//! The radio is in memory and the clock is paused, so the day takes a moment. With real radios, leave out `.transport(..)`, and
//! name your `rnsd` in the URLs: `rns://127.0.0.1:4242`.
#![expect(clippy::print_stdout, reason = "an example shows what it did")]

use std::error::Error;

use dhlrs::reticulum::{Radio, Station};
use dhlrs::{Identity, NodeBuilder, prelude::*};
use tokio::time::{Instant, sleep, timeout};

const HOUR: Duration = Duration::from_secs(3_600);

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn main() -> Result<(), Box<dyn Error>> {
    let (radio, air) = Radio::builder()
        .bit_per_s(1_200)
        .loss_percent(10, 7)
        .build();
    air.carry(day(radio)).await
}

async fn day(radio: Radio) -> Result<(), Box<dyn Error>> {
    let (north, south) = (Identity::ephemeral()?, Identity::ephemeral()?);
    let base = node("base", Identity::ephemeral()?, radio.station())?
        .listen("rns://radio")
        .allow(north.key(), None)
        .allow(south.key(), None)
        .start()
        .await?;
    let url = format!("{}?key={}", base.listen_urls().remove(0), base.key());
    let valley = radio.station();
    let north = node("north", north, radio.station())?
        .connect(&url)
        .start()
        .await?;
    let south = node("south", south, valley.clone())?
        .connect(&url)
        .start()
        .await?;
    let (at_north, at_south) = (north.store("wells").await?, south.store("wells").await?);

    // The teams never link to each other. The base relays their writes.
    at_north.set("w1.depth_m", 31).await?;
    println!(
        "the south has w1 after {:.0?}",
        arrival(&at_south, "w1").await?
    );

    // In the valley, the south keeps working without a link.
    valley.set_in_range(false);
    at_south.set("w2.state", "dry").await?;
    at_south.add("visits", 2).await?;
    at_north.add("visits", 3).await?;
    sleep(8 * HOUR).await;
    assert!(at_north.get("w2").await?.is_none());

    valley.set_in_range(true);
    println!(
        "back in range, the north has w2 after {:.0?}",
        arrival(&at_north, "w2").await?
    );
    sleep(HOUR).await;
    assert_eq!(at_south.get_as("visits").await?, Some(5));
    assert_eq!(at_north.snapshot().await?, at_south.snapshot().await?);
    println!("{} bytes were on the air", radio.sent_bytes());
    Ok(())
}

fn node(
    machine: &str,
    identity: Identity,
    station: Station,
) -> Result<NodeBuilder, Box<dyn Error>> {
    Ok(Node::builder(NodeName::new(machine, "main")?)
        .transport("rns", identity.reticulum().on(station))
        .identity(identity)
        .store(StoreOptions::replicated("wells")))
}

/// Waits until the store has a bag node, and returns how long that took.
async fn arrival(store: &StoreHandle, path: &str) -> Result<Duration, Box<dyn Error>> {
    let begun = Instant::now();
    let mut watch = store.watch(path).await?;
    while store.get(path).await?.is_none() {
        timeout(2 * HOUR, watch.next()).await?;
    }
    Ok(begun.elapsed())
}
