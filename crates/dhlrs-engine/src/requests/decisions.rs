//! The log lines of grants, revocations and evictions.

use dhlrs_feed::Capability;
use dhlrs_identity::PublicKey;
use dhlrs_path::Path;
use dhlrs_wire::{ControlRequest, Request};

use crate::requests::Router;
use crate::requests::origin::Origin;

impl Router<'_> {
    /// Returns the line to log if the request succeeds. `None`: the request changes no grant.
    pub(super) fn decision_line(&self, origin: &Origin, request: &Request) -> Option<Box<str>> {
        let Request::Control(control) = request else {
            return None;
        };
        let decision = match &**control {
            ControlRequest::Grant { author, capability } => format!(
                "granted {}{}",
                self.holder(author),
                restrictions(capability)
            ),
            ControlRequest::Revoke { author } => format!("revoked {}", self.holder(author)),
            ControlRequest::Evict { author } => format!("evicted {}", self.holder(author)),
            ControlRequest::Show { .. }
            | ControlRequest::Adopt { .. }
            | ControlRequest::Browser { .. } => return None,
        };
        let admin = match origin {
            Origin::Link { peer, .. } => format!("key {}", self.peers.trust(peer).principal.name()),
            _ => "this node".to_owned(),
        };
        Some(format!("{admin} has {decision}").into())
    }

    /// Formats a key holder as `KEY[=NAME]`.
    fn holder(&self, key: &PublicKey) -> String {
        let (name, key) = (self.peers.listed_name(key), key.to_string());
        match name {
            Some(name) if name != key => format!("{key}={name}"),
            _ => key,
        }
    }
}

/// Describes a capability's restrictions in the terms of `dhlrs grant`.
fn restrictions(capability: &Capability) -> String {
    let all = Capability::default();
    let path = Path::from_labels(capability.prefix.iter().map(|label| label.as_str()));
    let operations = Vec::from_iter(capability.operations.names()).join(",");
    let words = [
        path.ok()
            .filter(|path| !path.is_root())
            .map(|path| format!(" {}", path.as_str().escape_debug())),
        (capability.operations != all.operations).then(|| format!(" --ops {operations}")),
        (capability.depth_max != all.depth_max)
            .then(|| format!(" --depth {}", capability.depth_max)),
        capability
            .feed_bytes_max
            .map(|bytes| format!(" --bytes {bytes}")),
    ];
    words.into_iter().flatten().collect()
}
