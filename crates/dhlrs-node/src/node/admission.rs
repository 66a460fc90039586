//! Turns the options of a node into its access file and its other principals.

use std::collections::BTreeSet;
use std::path::Path;

use dhlrs_identity::PublicKey;
use dhlrs_node_access::{AccessSource, Rights, restore_access_file};
use dhlrs_node_core::internal::{Principals, first_strong_store};
use dhlrs_node_core::{Identity, NodeError, NodeErrorKind};
use dhlrs_transport::TransportUrl;
use dhlrs_wire::access::{Permit, Principal, PrincipalKind};

use crate::node::builder::NodeBuilder;

pub(super) fn rights(
    builder: &NodeBuilder,
    own_key: PublicKey,
    data_dir: Option<&Path>,
) -> Result<Option<Rights>, NodeError> {
    let wrong = |why: String| NodeError::new(NodeErrorKind::Access, why);
    if builder.allows_any && requires_auth(builder) {
        let why = "--allow any would give every key all rights, so it cannot be combined with --access or --require-auth";
        return Err(wrong(why.to_owned()));
    }
    if let Some(dir) = data_dir {
        restore_access_file(dir, builder.access_file.as_deref(), builder.restored).map_err(
            |error| {
                wrong(format!(
                    "the access file of the backup cannot be installed: {error}"
                ))
            },
        )?;
    }
    let Some(path) = &builder.access_file else {
        return Ok(None);
    };
    let allowed = builder.allowed.iter().map(|(key, _)| *key);
    let unlimited: BTreeSet<PublicKey> = allowed.chain([own_key]).collect();
    let first_admin = builder.first_admin.filter(|key| !unlimited.contains(key));
    let source = AccessSource {
        path: path.clone(),
        unlimited,
        first_admin,
    };
    let rights = Rights::open(source, first_strong_store(&builder.stores), data_dir);
    rights.map(Some).map_err(wrong)
}

/// Returns the configured principals. Each listener adds its own principals when it is bound.
pub(super) fn principals(
    builder: &NodeBuilder,
    own_key: PublicKey,
    connects: &[TransportUrl],
) -> Principals {
    use PrincipalKind::{Admin, Allowed, Dialled, Own};

    let unlimited = |kind, name: String| Principal::new(kind, name, vec![Permit::UNLIMITED]);
    let own = Vec::from_iter([own_key].into_iter().chain(builder.other_member_key));
    let as_own = |key: &PublicKey| Principal::new(Own, key.to_string(), vec![Permit::ADMIN]);
    let mut all = Vec::from_iter(own.iter().map(as_own));
    let mut allowed = BTreeSet::from_iter(builder.allowed.iter().map(|(key, _)| key));
    allowed.retain(|key| !own.contains(key));
    all.extend(
        allowed
            .iter()
            .map(|key| unlimited(Allowed, key.to_string())),
    );
    if builder.allows_any {
        all.push(unlimited(Allowed, "any".to_owned()));
    }
    for key in &builder.admins {
        all.push(Principal::new(Admin, key.to_string(), Vec::new()));
    }
    if !requires_auth(builder) {
        let syncing = |url: &TransportUrl| Principal::new(Dialled, url.to_string(), Vec::new());
        all.extend(connects.iter().map(syncing));
    }
    Principals::new(requires_auth(builder), all)
}

const fn requires_auth(builder: &NodeBuilder) -> bool {
    builder.requires_auth || builder.access_file.is_some()
}

/// Returns the key of the node's user. `None`: the node is a client, or its user has no readable key file.
pub(super) fn user_key(builder: &NodeBuilder) -> Option<PublicKey> {
    if builder.first_admin.is_some() || builder.client || !builder.disks.is_real() {
        return builder.first_admin;
    }
    Identity::of_user().map(|user| user.key())
}
