//! Resolves the node argument of `grant`, `revoke` and `evict` to a key, and reports the key's remaining rights.

use std::collections::BTreeSet;

use dhlrs::{NodeHandle, PublicKey};
use dhlrs_path::NodeName;
use dhlrs_wire::RefusalKind;
use dhlrs_wire::access::{Holder, KeyRights};

use crate::client::Client;
use crate::client::names::{connected, remembered};
use crate::client::reports::status_of;
use crate::error::{Failure, FailureKind};
use crate::output::notes::remark;
use crate::values::target::StoreTarget;

/// Selects which keys in the access file are searched for a name.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Among {
    Listed,
    ListedOrRemoved,
}

pub(super) async fn key_of(
    client: &Client,
    target: &StoreTarget,
    author: &Holder,
    among: Among,
) -> Result<PublicKey, Failure> {
    let name = match author {
        Holder::Key(key, _) => return Ok(*key),
        Holder::Name(name) => name,
    };
    let keys = match rights(client).await {
        Ok(rights) => keys_in_file(&rights, name, among),
        // Without an access file, a node trusts its peers, including the names that they claim.
        Err(error) if error.refusal() == Some(RefusalKind::Invalid) => {
            keys_of_neighbours(client, target, name).await?
        }
        Err(error) => {
            return Err(
                Failure::from(error).hint("the name could not be looked up: write the key instead")
            );
        }
    };
    let (kind, found) = match Vec::from_iter(keys)[..] {
        [key] => return Ok(key),
        [] => (FailureKind::Missing, "no key"),
        _ => (FailureKind::Usage, "several keys"),
    };
    let message = format!("{} knows {found} with the name {name}", client.via());
    Err(Failure::new(kind, message).hint("specify the key itself (64 hex digits): `dhlrs access list` and `dhlrs control show` print keys"))
}

/// Prints a note if a revoked key can still read the store.
pub(super) async fn note_reading(
    client: &Client,
    target: &StoreTarget,
    key: PublicKey,
    json: bool,
) {
    let (rights, store) = (rights(client).await.unwrap_or_default(), &target.store);
    let lines = Vec::from_iter(rights.lines.iter().filter(|line| line.key == key));
    if lines.iter().any(|line| line.permit.enters(store.as_str())) {
        let message = format!("the key can still read {store}");
        let hint = format!("to remove read access, run: dhlrs access rm {key}");
        remark("still_reads", &message, &hint, json);
    } else if lines.is_empty() && !rights.removed().any(|removed| removed == key) {
        let message = format!("the key can still read {store} at each node that admits it");
        let hint = "to remove read access, remove the key from --allow at those nodes, or run `dhlrs access rm`";
        remark("still_reads", &message, hint, json);
    }
}

pub(super) async fn rights(client: &Client) -> Result<KeyRights, dhlrs::Error> {
    let here = NodeHandle::from(client.node());
    here.rights_at(client.via(), client.timeout()).await
}

fn keys_in_file(rights: &KeyRights, name: &NodeName, among: Among) -> BTreeSet<PublicKey> {
    let named = rights
        .lines
        .iter()
        .filter(|line| line.name.as_ref() == Some(name));
    let mut keys = BTreeSet::from_iter(named.map(|line| line.key));
    if keys.is_empty() && among == Among::ListedOrRemoved {
        keys.extend(rights.former_key(name));
    }
    keys
}

/// Returns the keys of the nodes with this name. Considers connected nodes, and offline nodes that have a grant.
/// Unrevoked keys take precedence over revoked keys.
async fn keys_of_neighbours(
    client: &Client,
    target: &StoreTarget,
    name: &NodeName,
) -> Result<BTreeSet<PublicKey>, Failure> {
    let control = client
        .store(target)
        .control()
        .timeout(client.timeout())
        .await?;
    let granted = BTreeSet::from_iter(control.rows.iter().map(|row| row.feed.author));
    let mut known = connected(&status_of(client, client.via().clone()).await?);
    known.extend(remembered(client, client.via().clone(), Vec::from_iter(granted)).await);
    let mut keys = BTreeSet::from_iter(
        known
            .iter()
            .filter(|(_, known)| known == name)
            .map(|(key, _)| *key),
    );
    for row in &control.rows {
        if keys.len() > 1 && row.close.is_some_and(|(_, why)| why.is_final()) {
            keys.remove(&row.feed.author);
        }
    }
    Ok(keys)
}
