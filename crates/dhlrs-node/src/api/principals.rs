//! Finds the principals of a node, for its status and for `access check`.

use std::sync::Weak;
use std::time::Duration;

use dhlrs_wire::access::{AdminReply, AdminRequest, Holder, Principal, PrincipalKind};
use dhlrs_wire::{Refusal, RefusalKind, Status};

use crate::api::node_handle::NodeHandle;
use crate::error::Error;
use crate::mailbox::principals::PrincipalSource;

impl NodeHandle {
    /// See [`NodeBuilder::require_auth`](crate::NodeBuilder::require_auth).
    #[doc(hidden)]
    #[must_use]
    pub fn requires_auth(&self) -> bool {
        self.shared.principals.requires_auth
    }

    #[doc(hidden)]
    pub fn add_principals(&self, server: Weak<dyn PrincipalSource>) {
        self.shared.principals.add_server(server);
    }

    /// The principals that have rights without a line in the access file. Empty: the node has no access file, and requires no
    /// authentication.
    #[doc(hidden)]
    #[must_use]
    pub fn trusted(&self) -> Vec<Principal> {
        if !self.requires_auth() {
            return Vec::new();
        }
        self.shared.principals.unlisted()
    }

    /// Adds [`trusted`](Self::trusted) to the report of a neighbour, if this node is an admin at that neighbour.
    #[doc(hidden)]
    pub async fn with_trusted(&self, mut report: Status, timeout: Duration) -> Status {
        let request = AdminRequest::Principals { name: None };
        if let Ok(AdminReply::Principals(trusted)) =
            self.administer(&report.node, request, timeout).await
        {
            report.trusted = trusted;
        }
        report
    }

    /// Returns the principals that match a key, a name, or a kind of principal that has no lines in the access file.
    pub(crate) async fn principals_named(&self, name: &str) -> Result<Vec<Principal>, Error> {
        use PrincipalKind::{Admin, Dialled, Key, Loopback};

        let unlisted = self.shared.principals.unlisted();
        let of_kind = |kind| {
            unlisted
                .iter()
                .filter(move |own| own.kind() == kind)
                .cloned()
        };
        let mut found = Vec::new();
        if let Ok(holder) = name.parse::<Holder>() {
            let is_key = matches!(holder, Holder::Key(..));
            let of_keys = self
                .shared
                .with_engine(move |engine| engine.principals_of(&holder));
            for (key, principal) in of_keys.await? {
                match principal.kind() {
                    // The node may have no such URL, or several.
                    kind @ (Loopback | Dialled) => found.extend(of_kind(kind)),
                    _ => {
                        found.push((*principal).clone());
                        found
                            .extend(of_kind(Admin).filter(|admin| admin.name() == key.to_string()));
                    }
                }
            }
            if is_key && found.is_empty() {
                found.push(Principal::new(Key, name, Vec::new()));
            }
        }
        let missing = |why: String| Refusal::new(RefusalKind::Missing, why);
        for server in self.shared.principals.servers() {
            found.extend(server.named(name).await.map_err(missing)?);
        }
        found.extend(
            unlisted
                .into_iter()
                .filter(|own| own.kind().as_str() == name),
        );
        match self.why_absent(name).filter(|_| found.is_empty()) {
            Some(why) => Err(missing(format!("{} {why}", self.name())).into()),
            None => Ok(found),
        }
    }

    pub(crate) async fn unmet_lines(&self, name: &str) -> Vec<String> {
        let mut lines = Vec::new();
        for server in self.shared.principals.servers() {
            lines.extend(server.unmet_lines(name).await);
        }
        lines
    }

    /// Why the node has no principal of a kind, as a sentence without its subject. `None`: the name
    /// is not a kind.
    fn why_absent(&self, name: &str) -> Option<&'static str> {
        Some(match name {
            "loopback" | "dialled" if self.requires_auth() => {
                "runs with --access or --require-auth, so an address gives no rights"
            }
            "loopback" => "has no loopback-only listener",
            "dialled" => "trusts no URL of --connect",
            "allowed" => "runs without --allow",
            "admin" => "runs without --admin",
            "anonymous" if self.shared.principals.servers().is_empty() => "serves no HTTP",
            "anonymous" => "asks every HTTP caller for a token",
            _ if name.starts_with("jwt:") => "runs without --http-jwt",
            _ => return None,
        })
    }
}
