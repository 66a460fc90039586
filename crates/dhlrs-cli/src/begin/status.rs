//! `status`: prints the status of a node.

use dhlrs_path::StoreAddress;

use crate::client::{Client, reports};
use crate::error::{Exit, Failure};
use crate::output::Output;
use crate::render;

pub(crate) async fn status(client: &Client, json: bool, out: &mut Output) -> Result<Exit, Failure> {
    let report = reports::report_of(client, client.via().clone()).await?;
    let node = dhlrs::NodeHandle::from(client.node());
    let mut report = node.with_trusted(report, client.timeout()).await;
    for store in report
        .stores
        .iter_mut()
        .filter(|store| store.authority == "replicated")
    {
        if let Ok(name) = store.name.parse() {
            let replica = node.handle(&StoreAddress::new(report.node.clone(), name));
            store.conflicts = replica.conflict_count(client.timeout()).await.ok();
        }
    }
    out.line(&if json {
        render::status_json(&report)
    } else {
        render::status_text(&report)
    })?;
    reports::note_unlisted_stores(&report, json);
    Ok(Exit::Done)
}
