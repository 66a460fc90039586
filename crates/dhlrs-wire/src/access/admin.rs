//! Admin requests, which change a running node. They are accepted only from a directly connected peer, and are never
//! relayed.

use dhlrs_bag::Timestamp;
use dhlrs_identity::{Domain, PublicKey, Signature, Signer, Verifier};
use dhlrs_path::{NodeName, StoreName};
use serde::{Deserialize, Serialize};

use super::{Holder, KeyLine, KeyRights, Permit, PermitScope, Principal};
use crate::{BackupPage, BackupRequest, RecordMove, Refusal, WriteOutcome, text};

const ENROLMENT: Domain = Domain::new("dhlrs 1 enrolment");

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AdminRequest {
    List,
    Edit(AccessEdit),
    /// Adds an owned store.
    AddStore {
        #[serde(with = "text")]
        name: StoreName,
    },
    Invite {
        /// The public key of the invitation.
        key: PublicKey,
        #[serde(with = "text")]
        name: NodeName,
        #[serde(with = "text::list")]
        permits: Vec<Permit>,
        valid_ms: u64,
    },
    /// Transfers the access-file lines of the calling invitation key to `key`.
    Enrol {
        key: PublicKey,
        proof: Signature,
    },
    /// Asks for the caller's name and stores. A root-key node also writes any grants that the caller lacks.
    /// An unused invitation gets only its name.
    Welcome,
    /// Asks for the principals that match a key, a name or a kind. With `None`, asks for the principals that have no
    /// line in the access file, if the node checks keys.
    Principals {
        name: Option<String>,
    },
    /// Asks for the rights of all keys.
    Rights,
    /// Asks a member for the content of its own access file, to found the rights of its cluster.
    OwnFile,
    /// Waits until a member enforces this version of the cluster's rights, and has updated its access file.
    AwaitRights {
        version: u64,
    },
    /// Like `AddStore`, for a replicated store with options.
    AddReplica {
        #[serde(with = "text")]
        name: StoreName,
        root: Option<PublicKey>,
        fetches_attachments: bool,
        retains_all: bool,
    },
    /// Like `Enrol`, for a replica that is replacing `old_key`. Both keys sign the invitation.
    EnrolAgain {
        key: PublicKey,
        proof: Signature,
        old_key: PublicKey,
        old_proof: Signature,
    },
    /// Turns on the option `principals=shared` of a replica. Answered like `AddStore`.
    SharePrincipals {
        #[serde(with = "text")]
        name: StoreName,
    },
    /// Asks why lines of the JWT file give this caller nothing. The name is that of `Principals`.
    UnmetLines {
        name: String,
    },
    /// Like `Welcome`, from a browser.
    WelcomeBrowser,
    /// Ends the caller's feeds, because it deletes its replica and its key.
    Leave,
    Backup(BackupRequest),
    /// Deletes a store with its files. Answered like `Edit`.
    RemoveStore {
        #[serde(with = "text")]
        name: StoreName,
    },
    /// Needs the right to write the record in both stores, instead of the rights of an admin.
    Move(Box<RecordMove>),
}

/// An edit of the access file. Edits are idempotent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AccessEdit {
    Add {
        #[serde(with = "text")]
        holder: Holder,
        #[serde(with = "text::list")]
        permits: Vec<Permit>,
    },
    Remove {
        #[serde(with = "text")]
        holder: Holder,
        /// The scopes whose access-file lines are affected. Empty: all lines.
        #[serde(with = "text::list")]
        places: Vec<PermitScope>,
    },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum AdminReply {
    Lines(#[serde(with = "text::list")] Vec<KeyLine>),
    Edited(AccessChange),
    StoreAdded {
        is_new: bool,
    },
    Invited {
        #[serde(with = "text")]
        until: Timestamp,
    },
    Welcome(Welcome),
    Principals(Vec<Principal>),
    Rights(KeyRights),
    /// `None`: the file does not exist.
    OwnFile(Option<String>),
    /// One sentence for each line.
    UnmetLines(Vec<String>),
    Backup(BackupPage),
    /// The outcome of the removal from the source.
    Moved(WriteOutcome),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessChange {
    pub has_changed: bool,
    /// The grants that this node could not revoke or narrow along with the rights, as pairs of store and key.
    pub grants: Vec<(String, PublicKey)>,
    /// The outcome at each member of the cluster, once the change is committed.
    pub members: Vec<MemberOutcome>,
    /// Effects that the admin may not expect, each with its remedy.
    pub notes: Vec<(String, String)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberOutcome {
    pub member: String,
    /// Why the member has not confirmed the change. `None`: the member enforces it.
    pub refusal: Option<Refusal>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Welcome {
    #[serde(with = "text::option")]
    pub name: Option<NodeName>,
    /// The stores that the key is allowed to replicate.
    pub stores: Vec<JoinedStore>,
    /// Whether the root-key node has not been able to write a grant yet. If so, the caller should retry.
    pub lacks_grant: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinedStore {
    #[serde(with = "text")]
    pub name: StoreName,
    pub root: Option<PublicKey>,
    pub is_writable: bool,
}

impl AdminRequest {
    /// Builds a request that enrols the key of `signer`.
    pub fn enrol(signer: &dyn Signer, invitation: &PublicKey) -> Self {
        Self::Enrol {
            key: signer.public_key(),
            proof: signer.sign(&ENROLMENT, invitation.as_bytes()),
        }
    }

    /// Builds a request that enrols the key of `signer`, replacing the key of `old`.
    pub fn enrol_again(signer: &dyn Signer, old: &dyn Signer, invitation: &PublicKey) -> Self {
        Self::EnrolAgain {
            key: signer.public_key(),
            proof: signer.sign(&ENROLMENT, invitation.as_bytes()),
            old_key: old.public_key(),
            old_proof: old.sign(&ENROLMENT, invitation.as_bytes()),
        }
    }

    /// Whether the holder of `key` has asked to be enrolled by this invitation.
    pub fn proves(
        verifier: &dyn Verifier,
        key: &PublicKey,
        invitation: &PublicKey,
        proof: &Signature,
    ) -> bool {
        verifier
            .verify(key, &ENROLMENT, invitation.as_bytes(), proof)
            .is_ok()
    }

    /// Whether the request requires admin rights. Moves, and requests that concern only the caller's own access-file lines, do not.
    #[must_use]
    pub const fn needs_admin(&self) -> bool {
        !matches!(
            self,
            Self::Enrol { .. }
                | Self::EnrolAgain { .. }
                | Self::Welcome
                | Self::WelcomeBrowser
                | Self::Leave
                | Self::Move(_)
        )
    }
}
