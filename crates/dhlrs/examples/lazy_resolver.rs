//! A bag node whose value is fetched when it is read.
//!
//! `cargo run -p dhlrs --example lazy_resolver`
#![expect(clippy::print_stdout, reason = "an example shows what it did")]

use std::sync::atomic::{AtomicI64, Ordering};

use dhlrs::ResolveError;
use dhlrs::prelude::*;

static CALLS: AtomicI64 = AtomicI64::new(0);

// A real resolver would query a device. The room is an attribute of the node.
async fn measure(call: Call) -> Result<Content, ResolveError> {
    assert_eq!(call.parameters.get("room"), Some(&Value::from("kitchen")));
    Ok(Content::from(20 + CALLS.fetch_add(1, Ordering::Relaxed)))
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    // A resolver is registered under a name. Trees hold the name and parameters, never code.
    let options = ResolverOptions {
        cache_time_ms: 60_000,
        ..ResolverOptions::default()
    };
    let node = Node::builder("house/main".parse()?)
        .resolver("thermometer", options, measure)
        .store(StoreOptions::owned("rooms").bind("*.temperature", "thermometer", None))
        .start()
        .await?;
    let rooms = node.store("rooms").await?;
    rooms.set("kitchen.temperature?room", "kitchen").await?;
    assert_eq!(CALLS.load(Ordering::Relaxed), 0, "nobody has read it yet");

    // Concurrent readers share one resolver call (single-flight).
    let read = || async {
        let reading = rooms.get("kitchen.temperature").await?;
        Ok::<_, dhlrs::Error>(reading.and_then(|reading| reading.value().cloned()))
    };
    let (one, two, three) = tokio::try_join!(read(), read(), read())?;
    assert_eq!((&one, &two, &three), (&Some(Value::from(20)), &one, &one));
    assert_eq!(CALLS.load(Ordering::Relaxed), 1);

    // The value is now cached for a minute, or until it is invalidated.
    assert_eq!(read().await?, Some(Value::from(20)));
    rooms.invalidate("kitchen.temperature").await?;
    assert_eq!(read().await?, Some(Value::from(21)));
    assert_eq!(CALLS.load(Ordering::Relaxed), 2);

    // A read of the stored view never runs the resolver, and resolved values are not stored.
    let stored = rooms.get("kitchen.temperature").view(View::Stored).await?;
    assert_eq!(
        stored.and_then(|reading| reading.value().cloned()),
        Some(Value::Null)
    );

    println!("5 reads, {} calls", CALLS.load(Ordering::Relaxed));
    node.shutdown().await;
    Ok(())
}
