//! `checkpoint`: asks a store to write a snapshot now.

use dhlrs_bag::formats::text_to_json;
use dhlrs_wire::RefusalKind;

use crate::client::Client;
use crate::client::reports::status_of;
use crate::command::StoreArgs;
use crate::error::{Exit, Failure};
use crate::output::Output;
use crate::output::notes::remark;

pub(crate) async fn checkpoint(
    client: &Client,
    args: &StoreArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let store = client.store(&args.target);
    let written = store.checkpoint().timeout(client.timeout()).await;
    written.map_err(|cause| match cause.refusal() {
        Some(RefusalKind::Overloaded) => {
            Failure::from(cause).hint("the node writes the next checkpoint automatically")
        }
        _ => Failure::from(cause),
    })?;
    // The checkpoint is already written, so a failed status request does not fail the command.
    let status = status_of(client, store.address().node().clone()).await;
    let mut stores = status.into_iter().flat_map(|status| status.stores);
    let own = stores.find(|own| own.name == store.address().store().as_str());
    if let Some(own) = own.filter(|own| own.oldest <= own.revision.number) {
        let message = format!(
            "the next start still reads the log from revision {} onwards, so that watches can resume from that revision",
            own.oldest
        );
        let hint = "no action is needed: after about 100,000 further changes, a restart will use this checkpoint";
        remark("checkpoint_waits", &message, hint, json);
    }
    if json {
        let address = text_to_json(&store.address().to_string());
        out.line(&format!(r#"{{"address":{address}}}"#))?;
    }
    Ok(Exit::Done)
}
