//! `store add` and `store rm`: add a store to a running node, and delete one.

use dhlrs_path::StoreName;
use dhlrs_wire::access::{AdminReply, AdminRequest};

use crate::client::Client;
use crate::client::reports::status_of;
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
    let name = &store.name;
    let AdminReply::StoreAdded { is_new } = client.administer(request(&store)?).await? else {
        return Err(unexpected_reply());
    };
    if store.shares_principals {
        let name = name.clone();
        client
            .administer(AdminRequest::SharePrincipals { name })
            .await?;
    }
    let report = status_of(client, client.via().clone()).await?;
    if report
        .stores
        .iter()
        .any(|listed| listed.name == name.as_str() && !listed.durable)
    {
        remark(
            "in_memory",
            "the store is kept in memory, so it is lost when its node stops",
            "`serve` without --memory keeps the store on disk",
            json,
        );
    }
    if report.stores.iter().any(|listed| listed.cluster.is_some()) {
        remark(
            "one_member",
            "only this member has the store, because it is not a strong store",
            "for a replicated store, repeat the command at each member",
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

pub(crate) async fn remove(
    client: &Client,
    name: StoreName,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let address = format!("{}/{name}", client.via());
    let AdminReply::Edited(change) = client
        .administer(AdminRequest::RemoveStore { name })
        .await?
    else {
        return Err(unexpected_reply());
    };
    out.line(&if json {
        serde_json::json!({ "address": address, "removed": change.has_changed }).to_string()
    } else {
        address
    })?;
    Ok(Exit::Done)
}

fn request(store: &StoreOption) -> Result<AdminRequest, Failure> {
    let is_plain = store.topics.is_empty()
        && store.persistence == Persistence::Synced
        && store.rules.is_none()
        && store.mirror.is_none();
    if !is_plain {
        let message = "a running node can add only owned and replicated stores, with no options except root=, attachments=, principals= and retain=";
        return Err(Failure::new(FailureKind::Usage, message)
            .hint("configure this store with `dhlrs serve --store`"));
    }
    let name = store.name.clone();
    let fetches_attachments = store.fetches_attachments;
    Ok(match store.kind {
        StoreKind::Replicated { root, retains_all } => AdminRequest::AddReplica {
            name,
            root,
            fetches_attachments,
            retains_all,
        },
        StoreKind::Owned => AdminRequest::AddStore { name },
    })
}
