//! How long an alarm takes: from a write to the event of its conclusion, beside the event of the write itself.

use std::path::Path;
use std::time::{Duration, Instant};

use dhlrs_node::{Node, StoreOptions, Watch, WatchEvent};

use crate::Wrong;

const RULES: &str = r#"
fact Well(level: int)  at "field/wells.{well}"
fact Dry(well, level)  key well
rule "dry" when w: Well(level < 1000000) then emit Dry(well: w.well, level: w.level)
"#;
const WRITES: usize = 500;

/// The median times to both events in microseconds: of the conclusion, and of the write.
pub(crate) async fn median_us(data: Option<&Path>) -> Result<(f64, f64), Wrong> {
    let node = Node::builder("field/main".parse()?)
        .store(StoreOptions::owned("field"))
        .store(StoreOptions::rules("alarms", RULES));
    let node = match data {
        Some(folder) => node.data_dir(folder),
        None => node,
    };
    let node = node.start().await?;
    let (field, alarms) = (node.store("field").await?, node.store("alarms").await?);
    let (mut written, mut concluded) = (field.watch("wells").await?, alarms.watch("Dry").await?);
    let (mut to_write, mut to_conclusion) = (Vec::new(), Vec::new());
    for level in 0..WRITES {
        let begun = Instant::now();
        let set = field.set("wells.w7.level", i64::try_from(level)?);
        let (set, told) = tokio::join!(set, event(&mut written));
        set?;
        told?;
        to_write.push(begun.elapsed());
        event(&mut concluded).await?;
        to_conclusion.push(begun.elapsed());
    }
    node.shutdown().await;
    Ok((median(to_conclusion), median(to_write)))
}

/// The median times in microseconds from a write to events at another node: of the conclusion that its rules draw from a
/// mirror, and of the write. The two are timed one after the other, so that neither takes a core from the other.
pub(crate) async fn linked_median_us() -> Result<(f64, f64), Wrong> {
    let hub = Node::builder("hub/main".parse()?)
        .store(StoreOptions::owned("field"))
        .store(StoreOptions::owned("plain"))
        .listen("ws://127.0.0.1:0");
    let hub = hub.start().await?;
    let office = Node::builder("office/main".parse()?)
        .store(StoreOptions::mirror("field", "hub/main/field"))
        .store(StoreOptions::rules("alarms", RULES))
        .connect(hub.listen_urls().remove(0));
    let office = office.start().await?;
    office.connected(Duration::from_secs(10)).await?;
    let plain = office.store("hub/main/plain").await?;
    let mut ways = [
        (
            hub.store("field").await?,
            office.store("alarms").await?.watch("Dry").await?,
            Vec::new(),
        ),
        (
            hub.store("plain").await?,
            plain.watch("wells").await?,
            Vec::new(),
        ),
    ];
    for level in 0..WRITES {
        for (store, watch, times) in &mut ways {
            // Until the mirror has asked again.
            tokio::time::sleep(Duration::from_millis(1)).await;
            let begun = Instant::now();
            let (set, told) = tokio::join!(
                store.set("wells.w7.level", i64::try_from(level)?),
                event(watch)
            );
            times.push(begun.elapsed());
            set?;
            told?;
        }
    }
    office.shutdown().await;
    hub.shutdown().await;
    let [to_conclusion, to_write] = ways.map(|(.., times)| median(times));
    Ok((to_conclusion, to_write))
}

async fn event(watch: &mut Watch) -> Result<(), Wrong> {
    match watch.next().await {
        Some(WatchEvent::Changes(_)) => Ok(()),
        other => Err(format!("the watch has told {other:?}").into()),
    }
}

fn median(mut times: Vec<Duration>) -> f64 {
    times.sort_unstable();
    let middle = times.get(times.len() / 2);
    middle.map_or(0.0, |time| time.as_secs_f64() * 1e6)
}
