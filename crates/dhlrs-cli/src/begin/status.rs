//! `status`: the report of a node.

use crate::client::{Client, reports};
use crate::error::{Exit, Failure};
use crate::output::Output;
use crate::render;

pub(crate) async fn status(client: &Client, json: bool, out: &mut Output) -> Result<Exit, Failure> {
    let report = reports::report_of(client, client.via().clone(), true).await?;
    let report = dhlrs::NodeHandle::from(client.node())
        .with_backlogs(report)
        .await;
    out.line(&if json {
        render::status_json(&report)
    } else {
        render::status_text(&report)
    })?;
    Ok(Exit::Done)
}
