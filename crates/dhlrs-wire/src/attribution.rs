//! The principal and the reason of a write, and the forms in which they pass to other nodes.

use dhlrs_codec::{bounded_bytes, bounded_vec};
use dhlrs_feed::StoreId;
use dhlrs_identity::{Domain, PublicKey, Signature, Signer, Verifier};
use dhlrs_path::StoreName;
use serde::{Deserialize, Serialize};

use crate::access::{Permit, Principal, PrincipalKind};

/// The maximum size in bytes of an encoded [`Attribution`]. The longest name and reason fit.
pub const ATTRIBUTION_BYTES_MAX: usize = 1_024;
/// The maximum number of authors in an [`AttributionsWanted`].
pub const WANTED_AUTHORS_MAX: usize = 256;
const SIGNED: Domain = Domain::new("dhlrs 1 attribution");
/// The maximum length in bytes of a principal's name in an attribution. A longer name is truncated, and ends with `…`.
const NAME_BYTES_MAX: usize = 320;

/// The writer of an event, and the reason for it. Both strings may contain arbitrary characters.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attribution {
    /// The principal, as `KIND:NAME`. `None`: the principal is unknown, or the node itself made the write.
    pub principal: Option<String>,
    /// The reason given for the write. `None`: the reason is unknown, or none was given.
    pub reason: Option<String>,
}

impl Attribution {
    /// Creates an attribution. The name is prefixed with the principal's kind, so that a JWT subject cannot impersonate
    /// a key.
    #[must_use]
    pub fn new(principal: Option<&Principal>, reason: Option<&str>) -> Self {
        let text = |principal: &Principal| {
            let name = principal.name();
            let kept = &name[..name.floor_char_boundary(NAME_BYTES_MAX)];
            let end = if kept.len() < name.len() { "…" } else { "" };
            [principal.kind().as_str(), ":", kept, end].concat()
        };
        Self {
            principal: principal.map(text),
            reason: reason.filter(|text| !text.is_empty()).map(str::to_owned),
        }
    }
}

/// Asks a replica for the signed attributions that the caller lacks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttributionsWanted {
    /// Each author, with the timestamp of its last event whose attribution the caller has.
    #[serde(deserialize_with = "bounded_vec::<_, _, WANTED_AUTHORS_MAX>")]
    pub authors: Vec<(PublicKey, u64)>,
    /// The size in bytes at which the answer ends.
    pub bytes_max: u32,
}

/// The attribution of consecutive events of one feed, signed by their author.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedAttribution {
    pub author: PublicKey,
    pub span: AttributedEvents,
    pub signature: Signature,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttributedEvents {
    /// A hash of the feed's id.
    pub feed: u64,
    /// The timestamps of the first and of the last event.
    pub stamps: (u64, u64),
    /// The encoded [`Attribution`].
    #[serde(deserialize_with = "bounded_bytes::<_, ATTRIBUTION_BYTES_MAX>")]
    pub attribution: Vec<u8>,
}

impl SignedAttribution {
    pub fn new(signer: &dyn Signer, store: &StoreId, span: AttributedEvents) -> Self {
        Self {
            author: signer.public_key(),
            signature: signer.sign(&SIGNED, &span.signed_bytes(store)),
            span,
        }
    }

    pub fn is_valid(&self, verifier: &dyn Verifier, store: &StoreId) -> bool {
        let bytes = self.span.signed_bytes(store);
        verifier
            .verify(&self.author, &SIGNED, &bytes, &self.signature)
            .is_ok()
    }
}

impl AttributedEvents {
    fn signed_bytes(&self, store: &StoreId) -> Vec<u8> {
        let numbers = [self.feed, self.stamps.0, self.stamps.1].map(u64::to_le_bytes);
        [store.as_bytes(), numbers.as_flattened(), &self.attribution].concat()
    }
}

/// The caller that a member of a cluster has authenticated, for the member to which it passes the caller's write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClaimedPrincipal {
    /// The kind and the name. `None`: the member itself has written.
    principal: Option<(PrincipalKind, String)>,
    /// Whether the principal may write the whole store, which checks take into account.
    writes_whole: bool,
    /// The version of the cluster's rights by which the member has admitted the caller. `None`: they do not concern the caller.
    rights_version: Option<u64>,
}

impl ClaimedPrincipal {
    #[must_use]
    pub fn new(
        principal: Option<&Principal>,
        store: &StoreName,
        rights_version: Option<u64>,
    ) -> Self {
        let is_listed = principal.is_some_and(|principal| principal.kind() == PrincipalKind::Key);
        Self {
            rights_version: rights_version.filter(|_| is_listed),
            writes_whole: principal.is_some_and(|principal| principal.writes_whole(store)),
            principal: principal.map(|principal| {
                // One more character shows the receiver that the name is cut.
                let end = principal.name().ceil_char_boundary(NAME_BYTES_MAX + 1);
                (principal.kind(), principal.name()[..end].to_owned())
            }),
        }
    }

    /// Whether the member has admitted the caller by rights that are older than this version.
    #[must_use]
    pub fn predates(&self, rights_version: u64) -> bool {
        self.rights_version.is_some_and(|own| own < rights_version)
    }

    /// Returns the principal. Its permits say only whether it may write the whole store.
    #[must_use]
    pub fn into_principal(self) -> Option<Principal> {
        let permits = Vec::from_iter(self.writes_whole.then_some(Permit::UNLIMITED));
        self.principal
            .map(|(kind, name)| Principal::new(kind, name, permits))
    }
}
