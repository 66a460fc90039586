//! Routes to node names: distance-vector routing based on the announcements of neighbours.
//!
//! A neighbour is not told the names that are reached through it (split horizon). A route has at most [`HOPS_MAX`]
//! processes. An announcement replaces the neighbour's previous announcement. So a lost name disappears after at most
//! [`HOPS_MAX`] rounds.

use std::collections::BTreeMap;

use dhlrs_path::NodeName;
use dhlrs_wire::{HOPS_MAX, ROUTES_MAX, Route};

use crate::port::member::ANY;

/// The route to a name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct NextHop {
    /// The neighbour that is next on the route.
    pub(crate) via: NodeName,
    /// Number of processes on the route, including the neighbour and the target.
    pub(crate) hops: u8,
}

#[derive(Debug, Default)]
pub(crate) struct Routes {
    /// The names that each neighbour has announced, with the number of hops from this process.
    announced: BTreeMap<NodeName, BTreeMap<NodeName, u8>>,
    /// The shortest route to each name.
    best: BTreeMap<NodeName, NextHop>,
}

impl Routes {
    /// Returns the route to `target`. `O(log n)`.
    pub(crate) fn next_hop(&self, target: &NodeName) -> Option<&NextHop> {
        self.best.get(target)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&NodeName, &NextHop)> {
        self.best.iter()
    }

    /// Replaces a neighbour's last announcement. Returns whether a route has changed. Ignores names beyond [`ROUTES_MAX`],
    /// our own name, and other names that the neighbour announces with 0 hops.
    pub(crate) fn announced(
        &mut self,
        this_node: &NodeName,
        by: &NodeName,
        routes: &[Route],
    ) -> bool {
        let mut names: BTreeMap<NodeName, u8> = BTreeMap::new();
        for route in routes.iter().take(ROUTES_MAX) {
            let hops = route.hops.saturating_add(1);
            // 0 hops stand for the announcing process itself.
            let is_false = route.hops == 0 && route.node != *by;
            if hops > HOPS_MAX || route.node == *this_node || is_false {
                continue;
            }
            let known = names.entry(route.node.clone()).or_insert(hops);
            *known = hops.min(*known);
        }
        let before = self.announced.insert(by.clone(), names).unwrap_or_default();
        self.choose_again(by, before)
    }

    /// Removes a neighbour. Returns whether a route has changed.
    pub(crate) fn lost(&mut self, neighbour: &NodeName) -> bool {
        let before = self.announced.remove(neighbour).unwrap_or_default();
        self.choose_again(neighbour, before)
    }

    /// Returns the routes to `target` through all neighbours, the shortest first.
    pub(crate) fn all_to(&self, target: &NodeName) -> Vec<NextHop> {
        let mut routes = Vec::from_iter(self.announced.iter().filter_map(|(via, names)| {
            let hops = *names.get(target)?;
            let via = via.clone();
            Some(NextHop { via, hops })
        }));
        routes.sort_by_key(|route| route.hops);
        routes
    }

    /// Switches to one of the routes that [`all_to`](Self::all_to) returns for a cluster. The route is used until it is
    /// lost or a shorter route is announced.
    pub(crate) fn switch(&mut self, target: &NodeName, route: NextHop) {
        self.best.insert(target.clone(), route);
    }

    fn choose_again(&mut self, neighbour: &NodeName, before: BTreeMap<NodeName, u8>) -> bool {
        let now = self.announced.get(neighbour);
        let named = before
            .into_keys()
            .chain(now.into_iter().flat_map(|now| now.keys().cloned()));
        let mut changed = false;
        for name in named.collect::<std::collections::BTreeSet<_>>() {
            let best = self
                .announced
                .iter()
                .filter_map(|(via, names)| Some((*names.get(&name)?, via)))
                .min()
                .map(|(hops, via)| NextHop {
                    via: via.clone(),
                    hops,
                });
            // Keep the current route to a cluster unless another is shorter. Each route leads to a different member,
            // and other members do not know the current member's read cursors.
            let stays = |next_hop: &NextHop| {
                let announced = self
                    .announced
                    .get(&next_hop.via)
                    .and_then(|names| names.get(&name));
                announced == Some(&next_hop.hops)
                    && best.as_ref().is_some_and(|best| best.hops == next_hop.hops)
            };
            let present = self.best.get(&name);
            if present == best.as_ref() || name.process() == ANY && present.is_some_and(stays) {
                continue;
            }
            changed = true;
            match best {
                Some(next_hop) => self.best.insert(name, next_hop),
                None => self.best.remove(&name),
            };
        }
        changed
    }

    /// Returns the announcement for `neighbour`: our own name unless this process is a client, and all names that are
    /// reached through another neighbour for which `is_relayed` holds.
    pub(crate) fn announcement(
        &self,
        this_node: Option<&NodeName>,
        neighbour: &NodeName,
        is_relayed: impl Fn(&NodeName) -> bool,
    ) -> Vec<Route> {
        let this_node = this_node.map(|node| Route {
            node: node.clone(),
            hops: 0,
        });
        let others = self
            .best
            .iter()
            .filter(|(name, next_hop)| next_hop.via != *neighbour && *name != neighbour)
            .filter(|(_, next_hop)| next_hop.hops < HOPS_MAX && is_relayed(&next_hop.via))
            .map(|(name, next_hop)| Route {
                node: name.clone(),
                hops: next_hop.hops,
            });
        this_node
            .into_iter()
            .chain(others)
            .take(ROUTES_MAX)
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(text: &str) -> NodeName {
        text.parse().unwrap()
    }

    fn route(text: &str, hops: u8) -> Route {
        Route {
            node: name(text),
            hops,
        }
    }

    #[test]
    fn the_way_to_a_cluster_stays_with_its_member() {
        let (mut routes, this_node, any) = (Routes::default(), name("a/a"), [route("shop/any", 1)]);
        for member in ["m/2", "m/1"] {
            routes.announced(&this_node, &name(member), &any);
        }
        let via = |routes: &Routes| routes.next_hop(&name("shop/any")).unwrap().via.clone();
        assert_eq!(via(&routes), name("m/2"));
        routes.lost(&name("m/2"));
        assert_eq!(via(&routes), name("m/1"));
    }

    #[test]
    fn takes_the_shortest_way_and_falls_back_to_the_other() {
        let mut routes = Routes::default();
        let this_node = name("a/a");
        assert!(routes.announced(
            &this_node,
            &name("b/b"),
            &[route("b/b", 0), route("d/d", 2)]
        ));
        assert!(routes.announced(
            &this_node,
            &name("c/c"),
            &[route("c/c", 0), route("d/d", 1)]
        ));
        assert_eq!(
            routes.next_hop(&name("d/d")),
            Some(&NextHop {
                via: name("c/c"),
                hops: 2
            })
        );
        assert!(routes.lost(&name("c/c")));
        assert_eq!(
            routes.next_hop(&name("d/d")),
            Some(&NextHop {
                via: name("b/b"),
                hops: 3
            })
        );
        assert!(routes.next_hop(&name("c/c")).is_none());
    }

    #[test]
    fn announces_no_route_back_to_its_source() {
        let mut routes = Routes::default();
        let this_node = name("a/a");
        routes.announced(
            &this_node,
            &name("b/b"),
            &[route("b/b", 0), route("d/d", 2)],
        );
        assert_eq!(
            routes.announcement(Some(&this_node), &name("b/b"), |_| true),
            [route("a/a", 0)]
        );
        assert_eq!(
            routes.announcement(Some(&this_node), &name("c/c"), |_| true),
            [route("a/a", 0), route("b/b", 1), route("d/d", 3)]
        );
        assert_eq!(routes.announcement(None, &name("b/b"), |_| true), []);
    }

    #[test]
    fn a_route_longer_than_the_hop_limit_is_ignored() {
        let mut routes = Routes::default();
        assert!(!routes.announced(&name("a/a"), &name("b/b"), &[route("z/z", HOPS_MAX)]));
        assert!(routes.next_hop(&name("z/z")).is_none());
        routes.announced(&name("a/a"), &name("b/b"), &[route("z/z", HOPS_MAX - 1)]);
        assert!(routes.next_hop(&name("z/z")).is_some());
        assert_eq!(routes.announcement(None, &name("c/c"), |_| true), []);
    }

    #[test]
    fn our_own_name_is_never_routed_to_a_peer() {
        let mut routes = Routes::default();
        assert!(!routes.announced(&name("a/a"), &name("b/b"), &[route("a/a", 1)]));
    }

    #[test]
    fn a_neighbour_is_reached_directly_even_if_others_announce_its_name() {
        let mut routes = Routes::default();
        let this_node = name("b/main");
        routes.announced(&this_node, &name("c/main"), &[route("c/main", 0)]);
        routes.announced(
            &this_node,
            &name("a/evil"),
            &[route("a/evil", 0), route("c/main", 0)],
        );
        assert_eq!(
            routes.next_hop(&name("c/main")).unwrap().via,
            name("c/main")
        );
    }
}
