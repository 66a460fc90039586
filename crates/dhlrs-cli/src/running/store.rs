//! `store add`.

use dhlrs_wire::access::{AdminReply, AdminRequest};

use crate::client::Client;
use crate::client::reports::report_of;
use crate::error::refusal::unexpected_reply;
use crate::error::{Exit, Failure, FailureKind};
use crate::output::Output;
use crate::output::notes::remark;
use crate::values::binding::{Persistence, StoreKind, StoreOption};

pub(crate) async fn add(
    client: &Client,
    store: StoreOption,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let is_plain = store.topics.is_empty()
        && !store.fetches_attachments
        && store.persistence == Persistence::Synced
        && store.rules.is_none()
        && store.mirror.is_none();
    let (is_replicated, root) =
        match store.kind {
            StoreKind::Owned if is_plain => (false, None),
            StoreKind::Replicated {
                root,
                retains_all: false,
            } if is_plain => (true, root),
            _ => return Err(Failure::new(
                FailureKind::Usage,
                "a running node adds owned and replicated stores, and keeps no option but root=",
            )
            .hint("give this store to `dhlrs serve --store`")),
        };
    let name = store.name;
    let AdminReply::StoreAdded { is_new } = client
        .administer(AdminRequest::AddStore {
            name: name.clone(),
            is_replicated,
            root,
        })
        .await?
    else {
        return Err(unexpected_reply());
    };
    let report = report_of(client, client.via().clone(), false).await?;
    if report
        .status
        .stores
        .iter()
        .any(|listed| listed.name == name.as_str() && !listed.durable)
    {
        remark(
            "in_memory",
            "the store ends with the process of its node",
            "`serve --data DIR` keeps it",
            json,
        );
    }
    if report.stores.iter().any(|listed| listed.cluster.is_some()) {
        remark(
            "one_member",
            "only this member has the store, which is not strong",
            "for a replicated one, repeat the command at each member",
            json,
        );
    }
    let address = format!("{}/{name}", client.via());
    out.line(&match json {
        true => serde_json::json!({ "address": address, "new": is_new }).to_string(),
        false => address,
    })?;
    Ok(Exit::Done)
}
