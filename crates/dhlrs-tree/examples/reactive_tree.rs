//! A reactive, lazy tree: no node, no tokio, no thread.
//!
//! The weather is fetched when it is read, and a trigger turns it into advice.
//!
//! `cargo run -p dhlrs-tree --example reactive_tree`

#![expect(clippy::print_stdout, reason = "an example shows its results")]

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use dhlrs_tree::{Edit, Flow, Path, ReactiveTree, Shown};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    // A clock that the example sets. A real program passes `move || start.elapsed()`.
    let seconds = Arc::new(AtomicU64::new(0));
    let clock = Arc::clone(&seconds);
    let mut tree = ReactiveTree::new(move || Duration::from_secs(clock.load(Ordering::Relaxed)));

    let mut forecasts = ["rain", "sun"].into_iter();
    tree.resolve("today.sky", Duration::from_secs(60), move |_| {
        Ok(forecasts.next().ok_or("no forecast")?)
    })?;

    let advice: Path<'static> = "advice".parse()?;
    tree.on("*.sky", move |event, then| {
        let rains = *event.new() == Shown::Scalar("rain".into());
        then.emit_here(Edit::set(
            advice.clone(),
            if rains { "umbrella" } else { "hat" },
        ));
        Flow::Continue
    })?;

    // The second read comes from the cache. At the third, the cached value is too old.
    for (now, advice) in [(0, "umbrella"), (30, "umbrella"), (90, "hat")] {
        seconds.store(now, Ordering::Relaxed);
        let sky = tree.get("today.sky")?.unwrap_or_default();
        assert_eq!(tree.get("advice")?, Some(advice.into()));
        println!("after {now} s: {sky}, so take your {advice}");
    }
    Ok(())
}
