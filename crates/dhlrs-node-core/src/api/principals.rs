//! The principals of a node, for its status.

use std::sync::Weak;
use std::time::Duration;

use dhlrs_wire::Status;
use dhlrs_wire::access::{AdminReply, AdminRequest, Principal};

use crate::api::node_handle::NodeHandle;
use crate::mailbox::principals::PrincipalSource;

impl NodeHandle {
    /// See `NodeBuilder::require_auth`.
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
}
