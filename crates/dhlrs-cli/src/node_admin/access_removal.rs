//! The extra steps of `access rm`: revoking grants, and finding rights that come from outside the access file.

use std::collections::BTreeSet;
use std::time::Duration;

use dhlrs::{PublicKey, StoreHandle};
use dhlrs_wire::access::{
    AccessChange, AccessEdit, AdminReply, AdminRequest, Holder, KeyLine, PermitPlace, Principal,
    PrincipalKind, Right,
};
use tokio::time::timeout;

use crate::client::Client;
use crate::client::reports::status_of;
use crate::error::refusal::unexpected_reply;
use crate::error::{Failure, FailureKind};
use crate::output::notes::remark;
use crate::values::target::StoreTarget;

/// The maximum time spent revoking a connected node's grants before removing it.
const EARLY_REVOCATION_MS_MAX: u64 = 2_000;

pub(super) struct Removal {
    pub(super) holder: Holder,
    /// The scopes to remove. If the list is empty, all of the key's lines are removed from the access file.
    pub(super) places: Vec<PermitPlace>,
    pub(super) revokes: bool,
}

impl Removal {
    pub(super) fn to_edit(&self) -> AccessEdit {
        AccessEdit::Remove {
            holder: self.holder.clone(),
            places: self.places.clone(),
        }
    }

    /// Returns the name being removed if an access token with that name also has rights in the affected scopes.
    pub(super) async fn token(&self, client: &Client) -> Option<String> {
        let full = match &self.holder {
            Holder::Name(name) => name.clone(),
            Holder::Key(..) => self
                .lines(client)
                .await
                .ok()?
                .into_iter()
                .find_map(|line| line.name)?,
        }
        .to_string();
        for name in full.strip_suffix("/main").into_iter().chain([&*full]) {
            let request = AdminRequest::Principals {
                name: Some(name.to_owned()),
            };
            if let Ok(AdminReply::Principals(named)) = client.administer(request).await
                && named.iter().any(|principal| {
                    principal.kind() == PrincipalKind::Token && self.concerns(principal)
                })
            {
                return Some(name.to_owned());
            }
        }
        None
    }

    /// Revokes a node's grants before its link is closed, so that the node still learns of the revocation.
    pub(super) async fn revoke_linked(&self, client: &Client, json: bool) {
        // If scopes are given, the grants to revoke are known only after the access file has been edited.
        if self.revokes && self.places.is_empty() {
            let limit = Duration::from_millis(EARLY_REVOCATION_MS_MAX);
            // `revoke` later handles any remaining grants, and reports failures.
            let _ = timeout(limit, self.try_revoke_linked(client, json)).await;
        }
    }

    /// Revokes the grants that the key still has after its removal from the access file. Any grant that is not revoked
    /// stays listed in `change`.
    pub(super) async fn revoke(
        &self,
        client: &Client,
        change: &mut AccessChange,
        json: bool,
    ) -> Result<(), Failure> {
        let mut outcome = Ok(());
        for (name, key) in std::mem::take(&mut change.grants) {
            let is_meant = self.places.is_empty()
                || self.places.iter().any(|place| place.store.as_str() == name);
            if self.revokes && is_meant {
                let Err(failure) = revoke_in(client, &name, key, json).await else {
                    change.has_changed = true;
                    continue;
                };
                outcome = Err(failure.hint(
                    "the rights were removed from this node's access file; run the printed command to revoke the grant",
                ));
            }
            change.grants.push((name, key));
        }
        outcome
    }

    pub(super) fn nothing_removed(&self) -> Failure {
        let holder = self.holder.to_string();
        if holder.starts_with("jwt:") {
            return Failure::new(FailureKind::Missing, "a JWT user has no line in the access file to remove").hint(
                "block the user at the identity provider; their tokens stay valid until they expire, or until the key of --http-jwt changes");
        }
        let message = format!("the access file has nothing to remove for {holder}");
        Failure::new(FailureKind::Missing, message).hint(
            "`dhlrs access list` shows the lines of the file; removing a key from --allow needs a restart",
        )
    }

    async fn try_revoke_linked(&self, client: &Client, json: bool) -> Result<(), Failure> {
        let mut keys = BTreeSet::from_iter(self.lines(client).await?.iter().map(|line| line.key));
        let status = status_of(client, client.via().clone()).await?;
        keys.retain(|key| status.peers.iter().any(|peer| peer.key == *key));
        for key in keys {
            for store in &status.stores {
                let control = handle(client, &store.name)?.control().await;
                let mut grants = control.iter().flat_map(|control| &control.rows);
                if grants.any(|grant| grant.feed.author == key && grant.close.is_none()) {
                    // Ignore errors: another node may hold this store's root key.
                    let _ = revoke_in(client, &store.name, key, json).await;
                }
            }
        }
        Ok(())
    }

    async fn lines(&self, client: &Client) -> Result<Vec<KeyLine>, Failure> {
        let AdminReply::Lines(mut lines) = client.administer(AdminRequest::List).await? else {
            return Err(unexpected_reply());
        };
        lines.retain(|line| match &self.holder {
            Holder::Key(key, _) => line.key == *key,
            Holder::Name(name) => line.name.as_ref() == Some(name),
        });
        Ok(lines)
    }

    fn concerns(&self, principal: &Principal) -> bool {
        let scope = principal.scope(Right::Read, true);
        self.places.is_empty()
            || self.places.iter().any(|PermitPlace { store, path }| {
                scope.covers(store, path)
                    || scope
                        .places_in(store.as_str())
                        .any(|held| held.starts_with(path))
            })
    }
}

async fn revoke_in(
    client: &Client,
    store: &str,
    key: PublicKey,
    json: bool,
) -> Result<(), Failure> {
    handle(client, store)?
        .revoke(key)
        .timeout(client.timeout())
        .await?;
    let message = format!("the grant of the key in {store} is revoked permanently");
    remark(
        "revoked",
        &message,
        "only a new key can get another grant",
        json,
    );
    Ok(())
}

fn handle(client: &Client, store: &str) -> Result<StoreHandle, Failure> {
    let store = store.parse().map_err(|_| unexpected_reply())?;
    Ok(client.store(&StoreTarget { node: None, store }))
}
