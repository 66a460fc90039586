//! Human-readable descriptions of principals (the identities that hold access rights).

use dhlrs_wire::access::{Principal, PrincipalKind};

/// Describes the callers that a principal represents.
pub(crate) fn caller_text(principal: &Principal) -> String {
    let name = principal.name();
    match principal.kind() {
        PrincipalKind::Key | PrincipalKind::Token | PrincipalKind::Jwt => principal.to_string(),
        PrincipalKind::Allowed => format!("--allow {name}"),
        PrincipalKind::Admin => format!("--admin {name}"),
        PrincipalKind::Own => "the key of this node or its cluster".to_owned(),
        PrincipalKind::Loopback => format!("the node's own user at {name}"),
        PrincipalKind::Dialled => format!("the key that answers at {name}"),
        PrincipalKind::Anonymous => "an HTTP caller without a token".to_owned(),
    }
}

/// Describes a principal that is trusted without being in the access file, including its rights.
pub(crate) fn trusted_text(principal: &Principal) -> String {
    let rights = match principal.kind() {
        PrincipalKind::Admin => "to grant and revoke",
        _ if principal.is_admin() => "as an admin",
        _ => "to read and write",
    };
    format!("{}, {rights}", caller_text(principal))
}
