//! The access rights of keys and tokens, and the admin requests that change these rights. See
//! `docs/reference/security.md` for the rules.

mod admin;
mod cluster_rights;
mod invitation;
mod key_line;
mod key_proof;
mod permit;
mod principal;
mod rights;
mod store_prefix;

pub use admin::{
    AccessChange, AccessEdit, AdminReply, AdminRequest, JoinedStore, MemberOutcome, Welcome,
};
pub use cluster_rights::{ClusterRights, RIGHTS_BYTES_MAX, RIGHTS_CHANGE_BYTES_MAX, RightsChange};
pub use invitation::{INVITATION_URLS_MAX, Invitation};
pub use key_line::{Holder, KeyLine, holder_name};
pub use key_proof::KeyProof;
pub use permit::{Permit, PermitScope, Right, words_of_lines};
pub use principal::{AccessScope, Principal, PrincipalKind};
pub use rights::{KeyRights, Removals, writable_paths};
pub use store_prefix::{StorePrefix, StoreSelector, name_of_claim};
