//! Finds the principals of a node for `access check`.

use dhlrs_node_core::{Error, NodeHandle};
use dhlrs_wire::access::{Holder, Principal, PrincipalKind};
use dhlrs_wire::{Refusal, RefusalKind};

/// Returns the principals that match a key, a name, or a kind of principal that has no lines in the access file.
pub(crate) async fn principals_named(
    node: &NodeHandle,
    name: &str,
) -> Result<Vec<Principal>, Error> {
    use PrincipalKind::{Admin, Dialled, Key, Loopback};

    let unlisted = node.shared().principals.unlisted();
    let of_kind = |kind| {
        unlisted
            .iter()
            .filter(move |own| own.kind() == kind)
            .cloned()
    };
    let mut found = Vec::new();
    if let Ok(holder) = name.parse::<Holder>() {
        let is_key = matches!(holder, Holder::Key(..));
        let of_keys = node
            .shared()
            .with_engine(move |engine| engine.principals_of(&holder));
        for (key, principal) in of_keys.await? {
            match principal.kind() {
                // The node may have no such URL, or several.
                kind @ (Loopback | Dialled) => found.extend(of_kind(kind)),
                _ => {
                    found.push((*principal).clone());
                    found.extend(of_kind(Admin).filter(|admin| admin.name() == key.to_string()));
                }
            }
        }
        if is_key && found.is_empty() {
            found.push(Principal::new(Key, name, Vec::new()));
        }
    }
    let missing = |why: String| Refusal::new(RefusalKind::Missing, why);
    for server in node.shared().principals.servers() {
        found.extend(server.named(name).await.map_err(missing)?);
    }
    found.extend(
        unlisted
            .into_iter()
            .filter(|own| own.kind().as_str() == name),
    );
    match why_absent(node, name).filter(|_| found.is_empty()) {
        Some(why) => Err(missing(format!("{} {why}", node.name())).into()),
        None => Ok(found),
    }
}

pub(crate) async fn unmet_lines(node: &NodeHandle, name: &str) -> Vec<String> {
    let mut lines = Vec::new();
    for server in node.shared().principals.servers() {
        lines.extend(server.unmet_lines(name).await);
    }
    lines
}

/// Why the node has no principal of a kind, as a sentence without its subject. `None`: the name
/// is not a kind.
fn why_absent(node: &NodeHandle, name: &str) -> Option<&'static str> {
    Some(match name {
        "loopback" | "dialled" if node.requires_auth() => {
            "runs with --access or --require-auth, so an address gives no rights"
        }
        "loopback" => "has no loopback-only listener",
        "dialled" => "trusts no URL of --connect",
        "allowed" => "runs without --allow",
        "admin" => "runs without --admin",
        "anonymous" if node.shared().principals.servers().is_empty() => "serves no HTTP",
        "anonymous" => "asks every HTTP caller for a token",
        _ if name.starts_with("jwt:") => "runs without --http-jwt",
        _ => return None,
    })
}
