//! Request ids and callers.

use std::collections::BTreeSet;

use dhlrs_bag::{Tree, marks};
use dhlrs_feed::FeedId;
use dhlrs_identity::PublicKey;
use dhlrs_path::{NodeName, Path};
use dhlrs_wire::{
    AttributionsWanted, ControlRequest, DraftsRequest, HistoryCursor, HistoryRequest, Intent, Read,
    Refusal, RefusalKind,
};

/// Identifies a request within the process. The process chooses the id when it submits the request, and never reuses
/// it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId(pub u64);

/// Identifies a request that the store itself has made.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct OutgoingId(pub u64);

/// The process that makes a request, and how its request reached this process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Caller {
    /// The name of the process that makes the request.
    pub source: NodeName,
    /// The key of the neighbour over which the request came, which vouches for `source`. `None`: the request comes from
    /// within this process and needs no session.
    pub neighbour: Option<PublicKey>,
    /// Whether the neighbour itself makes the request, rather than relaying another process's request.
    pub is_neighbour: bool,
    /// Whether the caller is an admin of the node.
    pub is_here: bool,
    /// The caller's scopes that admit the request; see [`for_store`](dhlrs_wire::access::AccessScope::for_store).
    pub scopes: Vec<Path<'static>>,
}

impl Caller {
    /// Returns the caller for requests that this process itself makes.
    #[must_use]
    pub const fn own(source: NodeName) -> Self {
        Self {
            source,
            neighbour: None,
            is_neighbour: false,
            is_here: true,
            scopes: Vec::new(),
        }
    }

    /// Whether the caller of a read of the history may see only a part of the store.
    pub const fn is_scoped(&self) -> bool {
        !self.scopes.is_empty()
    }

    /// Returns the branch to which a read of the history at `path` is limited: the narrowest scope on the request's
    /// route. `None`: the caller may read the whole store.
    pub fn scope_around(&self, path: &Path<'_>) -> Option<Path<'static>> {
        let around = self.scopes.iter().filter(|scope| path.starts_with(scope));
        let narrowest = around.max_by_key(|scope| scope.depth()).cloned();
        let own = || path.without_query().into_owned();
        self.is_scoped().then(|| narrowest.unwrap_or_else(own))
    }

    /// Refuses a read if one of the caller's scopes would select a list item by its position. The root of `tree` is at
    /// the path `base` of the store.
    pub fn check_read(&self, tree: &Tree, base: &Path<'_>) -> Result<(), Refusal> {
        let mut scopes = self.scopes.iter();
        let has_position = |scope: &&Path<'_>| {
            let rest = scope.strip_prefix(base);
            rest.is_some_and(|rest| {
                marks::list_along(tree, &rest).is_some()
                    || enters_resolved_list(tree, &rest, !base.is_root())
            })
        };
        match scopes.find(has_position) {
            Some(scope) => Err(position_in_scope(RefusalKind::Denied, scope)),
            None => Ok(()),
        }
    }

    /// Like [`check_read`](Self::check_read), for a write. The kind of the refusal is not `Denied`, because a sender takes
    /// that kind to mean that the write has used no session counter.
    pub fn check_write(&self, tree: &Tree, intent: &Intent) -> Result<(), Refusal> {
        let scopes = self.scopes.iter();
        let scopes = scopes.filter(|scope| marks::list_along(tree, scope).is_some());
        let scopes = BTreeSet::from_iter(scopes.map(Path::as_str));
        // The other writes of the same request may have other scopes.
        for path in intent.paths().take_while(|_| !scopes.is_empty()) {
            let mut heads = (1..=path.depth()).map(|depth| path.head(depth));
            if let Some(scope) = heads.find(|head| scopes.contains(head.without_query().as_str())) {
                return Err(position_in_scope(RefusalKind::BadPosition, &scope));
            }
        }
        Ok(())
    }
}

/// Whether a number of the path is a label in a list that a resolver has returned. Those labels are mere positions.
fn enters_resolved_list(tree: &Tree, path: &Path<'_>, is_result: bool) -> bool {
    let numbers = path
        .step_texts()
        .enumerate()
        .filter(|(_, step)| marks::is_number(step));
    let mut bags = numbers.filter_map(|(depth, _)| tree.node(&path.head(depth)));
    bags.any(|bag| (is_result || bag.has_overlay()) && marks::items(bag).is_some())
}

fn position_in_scope(kind: RefusalKind, scope: &Path<'_>) -> Refusal {
    let message = format!(
        "the scope `{scope}` has a number that is a position in a list, and a scope never selects an item by position: store the records in an object"
    );
    Refusal::new(kind, message)
}

/// A request whose answer depends on the kind of the store.
#[derive(Debug)]
pub enum KindRequest {
    /// A read of a tree other than the current tree.
    Read(Box<Read>),
    Feeds {
        after: Option<FeedId>,
    },
    Drafts(DraftsRequest),
    History(Box<HistoryRequest>),
    Attributions(Vec<HistoryCursor>),
    SignedAttributions(AttributionsWanted),
    Control(Box<ControlRequest>),
    CompactionCheckpoint {
        mark: u64,
        piece: Option<u32>,
    },
}

impl Caller {
    /// Whether the caller may decide which authors write to a store with a root key.
    pub fn may_decide(&self, admins: &[PublicKey]) -> bool {
        match &self.neighbour {
            None => true,
            Some(key) => self.is_neighbour && (self.is_here || admins.contains(key)),
        }
    }
}
