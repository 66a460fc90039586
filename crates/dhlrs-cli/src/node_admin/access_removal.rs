//! The request of `access rm`, and the rights that come from outside the access file.

use dhlrs_wire::access::{
    AdminReply, AdminRequest, Holder, PermitScope, Principal, PrincipalKind, Right,
};

use crate::client::Client;
use crate::error::{Failure, FailureKind};

pub(super) struct Removal {
    pub(super) holder: Holder,
    /// The scopes to remove. If the list is empty, all of the key's lines are removed from the access file.
    pub(super) places: Vec<PermitScope>,
}

impl Removal {
    /// Returns the name being removed if an access token with that name also has rights in the affected scopes.
    pub(super) async fn token(&self, client: &Client) -> Option<String> {
        let full = match &self.holder {
            Holder::Name(name) => name.clone(),
            Holder::Key(key, _) => {
                let lines = client.access_lines().await.ok()?.into_iter();
                lines
                    .filter(|line| line.key == *key)
                    .find_map(|line| line.name)?
            }
        }
        .to_string();
        for name in full.strip_suffix("/main").into_iter().chain([&*full]) {
            let request = AdminRequest::Principals {
                name: Some(name.to_owned()),
            };
            if let Ok(AdminReply::Principals(named)) = client.administer(request).await
                && named.iter().any(|principal| {
                    principal.kind() == PrincipalKind::Token && self.concerns(principal)
                })
            {
                return Some(name.to_owned());
            }
        }
        None
    }

    pub(super) fn nothing_removed(&self) -> Failure {
        let holder = self.holder.to_string();
        if holder.starts_with("jwt:") {
            return Failure::new(FailureKind::Missing, "a JWT user has no line in the access file to remove").hint(
                "block the user at the identity provider; their tokens stay valid until they expire, or until the key of --http-jwt changes");
        }
        let message = format!("the access file has nothing to remove for {holder}");
        Failure::new(FailureKind::Missing, message).hint(
            "`dhlrs access list` shows the lines of the file; removing a key from --allow needs a restart",
        )
    }

    fn concerns(&self, principal: &Principal) -> bool {
        let overlaps = |held: &PermitScope, place: &PermitScope| {
            (held.store.includes(&place.store) || place.store.includes(&held.store))
                && (held.path.starts_with(&place.path) || place.path.starts_with(&held.path))
        };
        let permits = principal.permits().iter();
        let mut held = permits
            .filter(|permit| permit.right >= Right::Read)
            .flat_map(|permit| &permit.places);
        self.places.is_empty()
            || principal.scope(Right::Read, true).has_all_stores()
            || held.any(|held| self.places.iter().any(|place| overlaps(held, place)))
    }
}
