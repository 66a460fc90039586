//! The key, name and stores of a browser replica, which it receives through an invitation or a sign-in.

use std::sync::Arc;

use dhlrs_engine::{Config, Engine};
use dhlrs_identity::{Ed25519Signer, Ed25519Verifier, PublicKey, SecretKey};
use dhlrs_path::StoreName;
use dhlrs_resolver::{Limits, Registry, Resolvers};
use dhlrs_store::{Authority, Keys, Replication};
use dhlrs_wire::access::{Invitation, KeyProof};
use serde::Deserialize;
use serde_json::json;

use crate::failure::{Failure, Result};
use crate::rejoin::OldSettings;

/// The number of changes in the replay window, and after which a checkpoint may replace the log. A watch that is further
/// behind reads its whole list.
const WINDOW_CHANGES_MAX: usize = 1_000;

#[derive(Deserialize)]
pub(crate) struct Settings {
    seed: [u8; 32],
    name: String,
    /// The key of the node that has invited the replica.
    base: String,
    /// The replica's stores. Empty while an invitation is being redeemed.
    stores: Vec<StoreSettings>,
}

#[derive(Deserialize)]
struct StoreSettings {
    name: String,
    root: Option<String>,
    writable: bool,
    /// The secret of the key that writes this store. `None`: the link's key is used.
    seed: Option<[u8; 32]>,
    #[serde(default)]
    uncompared: Vec<OldSettings>,
}

impl Settings {
    pub(crate) fn base(&self) -> Result<PublicKey> {
        self.base.parse().map_err(Failure::corrupt)
    }

    pub(crate) fn uncompared(&self, store: &StoreName) -> Vec<OldSettings> {
        let own = self.stores.iter().filter(|own| own.name == store.as_str());
        own.flat_map(|own| own.uncompared.clone()).collect()
    }

    pub(crate) fn engine(&self, entropy: [u8; 32]) -> Result<Engine> {
        let mut link = dhlrs_link::Config::new(self.name.parse().map_err(Failure::corrupt)?);
        // The server may read the replicas, which are its own stores.
        link.admission.allow(self.base()?, None);
        let mut engine = Engine::new(Config {
            link,
            signer: Arc::new(signer(self.seed)),
            verifier: Arc::new(Ed25519Verifier),
            announced: !self.stores.is_empty(),
            entropy,
        });
        engine.set_relaying(dhlrs_engine::Relaying::Never);
        engine.refuse_writes_of_neighbours();
        self.stores
            .iter()
            .try_for_each(|store| store.open(&mut engine))?;
        Ok(engine)
    }
}

impl StoreSettings {
    fn open(&self, engine: &mut Engine) -> Result<()> {
        let name = self.name.parse().map_err(Failure::corrupt)?;
        let entropy = engine.entropy_for(&name);
        let mut replication = Replication::new(self.seed.map_or_else(|| engine.keys(), keys));
        replication.root = self
            .root
            .as_deref()
            .map(str::parse)
            .transpose()
            .map_err(Failure::corrupt)?;
        let mut config = dhlrs_store::Config::new(engine.node().clone(), name.clone(), entropy);
        (config.authority, config.replication, config.logged) =
            (Some(Authority::Replicated), Some(replication), true);
        config.limits.window_changes_max = WINDOW_CHANGES_MAX;
        engine
            .open_store(config, Resolvers::new(Registry::new(), Limits::default()))
            .map_err(Failure::corrupt)?;
        if let Some(store) = engine.store_mut(&name) {
            store.set_read_only(!self.writable);
            store.continue_feed_and_shares();
            store.save_drafts_without_feed();
        }
        Ok(())
    }
}

pub(crate) fn keys(seed: [u8; 32]) -> Keys {
    Keys {
        signer: Arc::new(signer(seed)),
        verifier: Arc::new(Ed25519Verifier),
    }
}

pub(crate) fn signer(seed: [u8; 32]) -> Ed25519Signer {
    Ed25519Signer::new(SecretKey::from_bytes(seed))
}

/// Returns the proof with which the key of `seed` signs in.
///
/// # Errors
///
/// The seed does not have 32 bytes.
#[cfg_attr(target_family = "wasm", wasm_bindgen::prelude::wasm_bindgen)]
pub fn sign_token(seed: &[u8], token: &str) -> Result<String, String> {
    let seed = seed.try_into().map_err(|_| "a seed must have 32 bytes")?;
    Ok(KeyProof::new(&signer(seed), token.as_bytes()).to_string())
}

/// Returns the `seed`, the `base` and the time `until` of an invitation, as JSON.
///
/// # Errors
///
/// The string is not an invitation.
#[cfg_attr(target_family = "wasm", wasm_bindgen::prelude::wasm_bindgen)]
pub fn read_invitation(text: &str) -> Result<String, String> {
    let invitation: Invitation = text.parse()?;
    Ok(json!({ "seed": invitation.seed, "base": invitation.inviter.to_string(), "until": invitation.until.to_string() }).to_string())
}
