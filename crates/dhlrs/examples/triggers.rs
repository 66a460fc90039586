//! Code that runs when the tree changes, and answers with changes of its own.
//!
//! `cargo run -p dhlrs --example triggers`
#![expect(clippy::print_stdout, reason = "an example shows what it did")]

use dhlrs::prelude::*;

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let node = Node::builder("shop/main".parse()?)
        .store(StoreOptions::owned("orders"))
        .start()
        .await?;
    let orders = node.store("orders").await?;

    // A trigger must not block. It does not write directly: its edits are applied after the dispatch like any other write,
    // and can cause further changes.
    let audit: Path<'static> = "audit.last".parse()?;
    let note = move |event: &dhlrs::Event<'_>, then: &mut Reactions| {
        if let Shown::Scalar(status) = event.new() {
            let text = format!("{} is {status}", event.path());
            then.emit_here(Edit::set(audit.clone(), text));
        }
        Flow::Continue
    };
    orders.on("open.*.status", note).await?;

    // A watch delivers the same changes as a stream, in this process or in another one.
    let mut watch = orders.watch("audit").await?;
    orders.set("open.o1.status", "paid").await?;
    let Some(WatchEvent::Changes(changes)) = watch.next().await else {
        return Err("the watch has ended".into());
    };
    let last = changes.changes.last().ok_or("no change")?;
    assert_eq!(last.path.as_str(), "audit.last");

    // Only real changes are reported, and this set changes nothing.
    let revision = orders.set("open.o1.status", "paid").await?.revision;
    assert_eq!(revision, changes.revision);

    // A change that matches no pattern runs no trigger.
    orders.set("closed.o0.status", "paid").await?;
    let reading = orders.get("audit.last").await?.ok_or("missing")?;
    let note = reading.value().and_then(Value::as_text);
    assert_eq!(note, Some("open.o1.status is paid"));

    println!("audit: {note:?}");
    node.shutdown().await;
    Ok(())
}
