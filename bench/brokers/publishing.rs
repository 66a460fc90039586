//! Records that a node publishes a second.

use std::time::{Duration, SystemTime};

use dhlrs_bag::{Edit, GuardedEdit};
use dhlrs_broker_testkit::Server;
use dhlrs_node::StoreOptions;
use dhlrs_transport::{Look, Position};

use crate::{Wrong, node};

/// Changes that wait, each of so many nodes.
const REVISIONS: u64 = 10_000;
const NODES: u64 = 10;

/// Has the topic with this many records after the first one.
pub(crate) async fn records_a_s(server: &Server, url: &str, topic: &str) -> Result<f64, Wrong> {
    let url = format!("{url}/{topic}");
    let store = StoreOptions::owned("main").publish("orders.**", &url);
    let folder = tempfile::tempdir()?;
    let node = node("publisher")?.store(store).data_dir(folder.path());
    let node = node.start().await?;
    let main = node.handle(&"publisher/main/main".parse()?);
    main.set("orders.first", 0_i64).await?;
    let opened = crate::topic(&url).await?;
    while opened.newest().await? == Position::start() {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    server.pause()?;
    for revision in 0..REVISIONS {
        let edits = (0..NODES).map(|number| {
            let path = format!("orders.o{}.n{number}", revision % 1_000).parse()?;
            let value = format!("{revision:08} of a customer who waits for it");
            Ok(GuardedEdit::from(Edit::set(path, value)))
        });
        main.transaction(edits.collect::<Result<_, Wrong>>()?)
            .await?;
    }
    main.set("orders.last", 1_i64).await?;
    let begun = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH)?;
    server.resume()?;
    // Use the broker's timestamp of the last record, not the time at which it is read.
    let mut last_ms = 0;
    loop {
        let newest = opened.newest().await?;
        if let Look::Stands(records) = opened.look(&newest).await?
            && records
                .iter()
                .any(|record| record.key.as_deref() == Some("orders.last"))
        {
            let places = newest.places().iter();
            last_ms = places.map(|place| place.time_ms).fold(last_ms, u64::max);
            break;
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    node.shutdown().await;
    let took_ms = last_ms.saturating_sub(begun.as_millis() as u64).max(1);
    Ok((REVISIONS * NODES) as f64 * 1e3 / took_ms as f64)
}
