//! The URLs whose store is a prefix, such as `tech-*`: queries, live queries and conflicts.

use std::sync::Arc;

use axum::http::request::Parts;
use axum::response::Response;
use dhlrs_node_core::{SearchBuilder, StoreGroup};
use dhlrs_wire::View;
use dhlrs_wire::access::{Principal, Right, StorePrefix};

use crate::access;
use crate::read::{Reader, replicas, search};
use crate::request::parameters::Parameters;
use crate::request::target::{Target, decoded, only_queries};
use crate::response::failure::Failure;
use crate::response::spool::Spool;
use crate::state::Api;

/// The stores and the bag nodes that a URL refers to. The caller may read all of them.
pub(crate) struct GroupTarget {
    group: StoreGroup,
    /// The target within the store whose name is the bare prefix.
    target: Target,
}

impl GroupTarget {
    /// Parses `/v2[/nodes/MACHINE/PROCESS]/stores/PREFIX*[/PATH]`. `None`: the URL names one store.
    pub(crate) fn parse(
        api: &Api,
        principal: &Arc<Principal>,
        url_path: &str,
    ) -> Result<Option<Self>, Failure> {
        let place = if url_path.starts_with("/v2/nodes/") {
            6
        } else {
            3
        };
        let segment = url_path.split('/').nth(place).unwrap_or_default();
        let mut stars = ["*", "%2A", "%2a"].into_iter();
        let Some(start) = stars.find_map(|star| segment.strip_suffix(star)) else {
            return Ok(None);
        };
        let prefix: StorePrefix = decoded(segment)?.parse().map_err(Failure::usage)?;
        let mut segments = Vec::from_iter(url_path.split('/'));
        segments[place] = start;
        let target = access::target(principal, &segments.join("/"), api.node.name())?;
        let readable = principal.scope(Right::Read, target.is_here);
        readable
            .check_all(&prefix, &target.prefix())
            .map_err(|what| {
                access::lacking_right(&format!("the token may not {what}"), principal.permits())
            })?;
        let node = target.store.node().clone();
        let group = api.node.group(node, prefix, Some(principal.clone()));
        Ok(Some(Self { group, target }))
    }

    pub(crate) async fn get(
        &self,
        api: &Api,
        request: &Parts,
        parameters: &Parameters,
    ) -> Result<Response, Failure> {
        if parameters.flag("conflicts")? {
            parameters.only(&["conflicts"])?;
            let listing = self.group.conflicts(self.target.bag_node()?).await?;
            return replicas::conflict_list(api, &self.target, &listing).await;
        }
        let (search, reader) = self.search(parameters, View::Resolve, &[])?;
        search::document(search.ask().await?, &reader, Spool::new(&api.room))?.into_answer(request)
    }

    /// Parses the query. `others` lists the other allowed options.
    pub(crate) fn search(
        &self,
        parameters: &Parameters,
        view: View,
        others: &[&str],
    ) -> Result<(SearchBuilder, Reader), Failure> {
        if self.target.path().is_ok() || !search::is_wanted(parameters) {
            return Err(only_queries());
        }
        let search = self.group.search(self.target.selection.clone());
        Ok((
            search::with_options(search, parameters, others)?,
            Reader::new(&self.target, parameters, view, None)?,
        ))
    }
}
