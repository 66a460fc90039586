//! Reports the callers of a router to its node, for the status and for `access check`.

use dhlrs_node_core::PrincipalSource;
use dhlrs_wire::access::Principal;
use futures_util::future::BoxFuture;

use crate::access::anonymous;
use crate::access::options::Callers;
use crate::state::Api;

impl PrincipalSource for Api {
    fn anonymous(&self) -> Option<Principal> {
        (!self.options.callers.need_tokens()).then(anonymous)
    }

    fn named<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<Vec<Principal>, String>> {
        Box::pin(async move {
            if let Some((jwt, user)) = self.options.jwt.as_ref().zip(name.strip_prefix("jwt:")) {
                return Ok(vec![jwt.explain(user, &self.node).await?.0]);
            }
            match &self.options.callers {
                Callers::With(tokens) => Ok(tokens.named(name)),
                Callers::OwnUser | Callers::All => Ok(Vec::new()),
            }
        })
    }

    fn unmet_lines<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Vec<String>> {
        Box::pin(async move {
            let Some((jwt, user)) = self.options.jwt.as_ref().zip(name.strip_prefix("jwt:")) else {
                return Vec::new();
            };
            let explained = jwt.explain(user, &self.node).await;
            explained.map(|(_, unmet)| unmet).unwrap_or_default()
        })
    }
}
