//! `status`: prints the status of a node.

use crate::client::{Client, reports};
use crate::error::{Exit, Failure};
use crate::output::Output;
use crate::render;

pub(crate) async fn status(client: &Client, json: bool, out: &mut Output) -> Result<Exit, Failure> {
    let report = reports::report_of(client, client.via().clone()).await?;
    let node = dhlrs::NodeHandle::from(client.node());

    let report = node.with_trusted(report, client.timeout()).await;
    out.line(&if json {
        render::status_json(&report)
    } else {
        render::status_text(&report)
    })?;
    Ok(Exit::Done)
}
