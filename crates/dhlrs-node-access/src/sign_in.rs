//! Lends the rights of a signed-in user to the key of a replica.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use dhlrs_engine::Input;
use dhlrs_identity::{Ed25519Verifier, PublicKey};
use dhlrs_link::Peer;
use dhlrs_node_core::internal::ms;
use dhlrs_node_core::{Error, NodeHandle};
use dhlrs_path::{NodeName, Path, StoreName};
use dhlrs_wire::access::{
    KeyLine, KeyProof, Permit, PermitScope, Principal, Right, StoreSelector, Welcome,
    name_of_claim, writable_paths,
};
use dhlrs_wire::{ControlRequest, Refusal, RefusalKind};

use crate::grants::Grants;

/// The number of digits of its key in the name of a replica.
const NAME_DIGITS: usize = 12;

/// The request of a replica whose token is verified.
#[derive(Debug)]
pub struct SignIn<'a> {
    /// The token, which the keys have signed.
    pub token: &'a [u8],
    /// The user of the token.
    pub principal: &'a Principal,
    /// The time until the token expires.
    pub valid: Duration,
    /// The proof of the replica's key.
    pub proof: KeyProof,
    /// The proof of the key that the replica replaces. `None`: it keeps its key.
    pub old_proof: Option<KeyProof>,
    /// The stores that the replica wants.
    pub stores: BTreeSet<StoreName>,
}

/// The answer to a [`SignIn`].
#[derive(Debug)]
pub struct SignedIn {
    /// The replica's key.
    pub key: PublicKey,
    /// The name and the stores of the replica.
    pub welcome: Welcome,
    /// The requested stores that the replica does not get.
    pub refused: BTreeMap<StoreName, Refusal>,
}

/// Lets a key replicate the requested stores until the token expires. The key gets no right to any other store.
///
/// # Errors
///
/// `Invalid` if a key has not signed the token; `Unavailable` if a store or a grant is not ready.
pub async fn sign_in(node: &NodeHandle, request: SignIn<'_>) -> Result<SignedIn, Error> {
    let key_of = |proof: KeyProof| {
        let unsigned = || Refusal::new(RefusalKind::Invalid, "the key has not signed the token");
        proof
            .key(&Ed25519Verifier, request.token)
            .ok_or_else(unsigned)
    };
    let (key, user) = (key_of(request.proof)?, request.principal);
    let old_key = request.old_proof.map(key_of).transpose()?;
    let (mut permits, mut refused) = (Vec::new(), BTreeMap::new());
    for store in request.stores {
        match refusal_of_replica(node, user, &store).await? {
            Some(refusal) => drop(refused.insert(store, refusal)),
            None => permits.extend(permits_in(user, &store)),
        }
    }
    let name = NodeName::new(
        &name_of_claim("", user.name()),
        &key.to_string()[..NAME_DIGITS],
    )?;
    let lines = Vec::from_iter(permits.iter().map(|permit| KeyLine {
        key,
        name: None,
        invited_until: None,
        permit: permit.clone(),
    }));
    let grants = Grants::of_token(node, &permits);
    if let Some(old_key) = old_key.filter(|old| *old != key) {
        grants.retire(old_key).await?;
    }
    let mut welcome = grants.welcome(key, &lines).await?;
    let browser = ControlRequest::Browser { author: key };
    grants.decide(key, browser).await?;
    welcome.name = Some(name.clone());
    let loan = Input::Lend {
        peer: Peer { key, name },
        principal: Principal::new(user.kind(), user.name(), permits),
        for_ms: ms(request.valid),
    };
    node.shared().send_inputs(vec![loan]).await;
    Ok(SignedIn {
        key,
        welcome,
        refused,
    })
}

/// Ends the sign-in of a key. `None`: of all keys.
pub async fn end_sign_in(node: &NodeHandle, key: Option<PublicKey>) {
    node.shared().send_inputs(vec![Input::EndLoan(key)]).await;
}

/// `None`: the user may have a replica of the store, which exists now.
async fn refusal_of_replica(
    node: &NodeHandle,
    user: &Principal,
    store: &StoreName,
) -> Result<Option<Refusal>, Error> {
    if !user.scope(Right::Read, true).covers(store, &Path::ROOT) {
        let message = format!("the token may not read all of {store}, which a replica needs");
        return Ok(Some(Refusal::new(RefusalKind::Denied, message)));
    }
    if !node.has_store(store) && !node.creates_for(user, store, true) {
        let message = format!("the node has no store {store}");
        return Ok(Some(Refusal::new(RefusalKind::NoStore, message)));
    }
    match node.use_store(store).await {
        Ok(true) => Ok(None),
        Ok(false) => {
            let message = format!("{store} is not a replicated store");
            Ok(Some(Refusal::new(RefusalKind::Invalid, message)))
        }
        Err(error) if error.refusal() == Some(RefusalKind::NoStore) => {
            Ok(Some(Refusal::new(RefusalKind::NoStore, error.message())))
        }
        Err(error) => Err(error),
    }
}

/// Returns the rights of a user who may read the whole store, limited to that store.
fn permits_in(user: &Principal, store: &StoreName) -> impl Iterator<Item = Permit> {
    let writable = writable_paths(user.permits(), store).into_iter();
    let rights = writable.map(|path| (Right::Write, path));
    rights
        .chain([(Right::Read, Path::ROOT)])
        .map(|(right, path)| Permit {
            right,
            reaches_nodes: false,
            places: vec![PermitScope {
                store: StoreSelector::One(store.clone()),
                path,
            }],
        })
}
