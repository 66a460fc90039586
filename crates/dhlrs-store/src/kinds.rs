//! The kinds of store, which differ in the way that a write is decided: owned, replicated, ruled, strong and mirror.
//!
//! Each kind has a crate or a module for its logic, and [`Kind`] dispatches each call to it. A new kind needs arms in
//! `dispatch` and `restore`, and a constructor of `Store`. If it stores data of its own, it also needs variants of `Record`
//! and `Part` in `dhlrs-store-core`. Programs select it through `StoreKind` of `dhlrs-node-core`.

pub mod cluster_layout;
mod dispatch;
pub(crate) mod feature;
pub(crate) mod growth;
pub(crate) mod native;
pub(crate) mod restore;
pub(crate) mod strong;

use std::fmt;

use dhlrs_store_core::config::{Authority, Config};
use dhlrs_store_core::durable::freshness::Standing;
use dhlrs_store_core::error::{StoreError, StoreErrorKind};
use dhlrs_store_core::kinds::neighbours::Neighbours;
use dhlrs_store_core::port::strong::Role;
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_store_core::request::RequestId;
use dhlrs_store_core::state::State;
use dhlrs_store_core::write::commit::Committer;
use dhlrs_store_outlets::{Mirror, Mirroring};

use crate::kinds::native::Native;
use crate::kinds::strong::Strong;
use crate::serving::Serving;

#[cfg(feature = "replicated")]
use dhlrs_store_replica::{Replica, ReplicaContext, ReplicaView, Replicated};
#[cfg(feature = "rules")]
use dhlrs_store_rules::{RuleContext, RuleSetup, RuleStore};

/// The kind of a store, with the state that only this kind has. The log determines the kind.
#[derive(Debug, Default)]
pub(crate) enum Kind {
    #[default]
    Owned,
    #[cfg(feature = "replicated")]
    Replicated(Box<Replicated>),
    #[cfg(feature = "rules")]
    RuleStore(Box<RuleStore>),
    Strong(Native<Strong>),
    Mirror(Native<Mirror>),
}

/// The settings of the kinds that the process supplies. They do not depend on the log.
#[derive(Debug, Default)]
pub(crate) struct Setup {
    #[cfg(feature = "rules")]
    pub(crate) rules: RuleSetup,
    /// `None`: the process configures no source.
    pub(crate) mirroring: Option<Mirroring>,
}

/// Identifies a kind of store. The public [`Authority`] and the kind's name in messages are derived from this value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum KindName {
    Owned,
    Replicated,
    RuleStore,
    Strong,
    Mirror,
}

impl KindName {
    /// Returns the kind that was requested when opening the store. `None`: any kind is accepted.
    pub(crate) fn asked(config: &Config, setup: &Setup) -> Option<Self> {
        #[cfg(feature = "rules")]
        if setup.rules.rule_config.is_some() {
            return Some(Self::RuleStore);
        }
        if setup.mirroring.is_some() {
            return Some(Self::Mirror);
        }
        config.authority.map(|authority| match authority {
            Authority::Owned => Self::Owned,
            Authority::Replicated => Self::Replicated,
        })
    }

    /// Whether this build has the kind.
    pub(crate) const fn is_built(self) -> bool {
        match self {
            Self::Replicated => cfg!(feature = "replicated"),
            Self::RuleStore => cfg!(feature = "rules"),
            Self::Owned | Self::Strong | Self::Mirror => true,
        }
    }

    /// Returns the error for a kind that this build lacks.
    pub(crate) fn lacks_feature(self) -> StoreError {
        StoreError::new(StoreErrorKind::Feature, missing_kind(&self.to_string()))
    }

    pub(crate) const fn authority(self) -> Authority {
        match self {
            // A rule store counts as owned, because it exists in only one process. A strong store counts as owned too,
            // because only one process at a time validates its writes.
            Self::Owned | Self::RuleStore | Self::Strong | Self::Mirror => Authority::Owned,
            Self::Replicated => Authority::Replicated,
        }
    }
}

impl fmt::Display for KindName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Owned | Self::Replicated => self.authority().as_str(),
            Self::RuleStore => "rules",
            Self::Strong => "strong",
            Self::Mirror => "mirror",
        })
    }
}

/// Returns the message for a kind of store that this build lacks. A kind and its feature have the same name.
#[must_use]
pub fn missing_kind(kind: &str) -> String {
    missing_feature(&format!("a store of the kind `{kind}`"), kind)
}

/// Returns the message for a kind, an option or a directory whose feature this build lacks.
#[must_use]
pub fn missing_feature(subject: &str, feature: &str) -> String {
    format!(
        "{subject} needs the feature `{feature}` of dhlrs, and this program was built without it"
    )
}

/// The kind-independent parts of a store. Each kind borrows the parts that it needs.
#[derive(Debug)]
pub(crate) struct Context<'a> {
    pub(crate) state: &'a mut State,
    pub(crate) serving: &'a mut Serving,
    pub(crate) setup: &'a Setup,
}

impl Context<'_> {
    #[cfg(feature = "replicated")]
    pub(crate) fn replica(&mut self) -> ReplicaContext<'_> {
        let serving = &mut *self.serving;
        ReplicaContext {
            state: self.state,
            committer: Committer {
                wants_trees: serving.wants_trees(),
                derivations: Some(&mut serving.derivations),
                triggers: &serving.triggers,
            },
            reads: &mut serving.reads,
            readers: &mut serving.readers,
            neighbours: &serving.neighbours,
        }
    }

    #[cfg(feature = "rules")]
    pub(crate) fn rules(&mut self) -> RuleContext<'_> {
        RuleContext {
            state: self.state,
            reads: &mut self.serving.reads,
            readers: &self.serving.readers,
            setup: &self.setup.rules,
        }
    }
}

impl Kind {
    pub(crate) const fn name(&self) -> KindName {
        match self {
            Self::Owned => KindName::Owned,
            #[cfg(feature = "replicated")]
            Self::Replicated(_) => KindName::Replicated,
            #[cfg(feature = "rules")]
            Self::RuleStore(_) => KindName::RuleStore,
            Self::Strong(_) => KindName::Strong,
            Self::Mirror(_) => KindName::Mirror,
        }
    }

    /// Whether the store has this kind, or was configured to have it and has not read its log yet.
    pub(crate) fn is_or_becomes(&self, state: &State, setup: &Setup, kind: KindName) -> bool {
        self.name() == kind || KindName::asked(&state.config, setup) == Some(kind)
    }

    pub(crate) const fn is_replica(&self) -> bool {
        matches!(self.name(), KindName::Replicated)
    }

    pub(crate) const fn has_rules(&self) -> bool {
        matches!(self.name(), KindName::RuleStore)
    }

    pub(crate) fn role(&self) -> Option<&Role> {
        self.strong().map(|strong| &strong.role)
    }

    pub(crate) fn lead(&self) -> Option<u64> {
        match self.role()? {
            Role::Leads(lead) if self.has_incarnation() => Some(*lead),
            _ => None,
        }
    }

    /// Whether this is a strong store that has committed its first record.
    pub(crate) fn has_incarnation(&self) -> bool {
        self.strong()
            .is_some_and(|strong| strong.incarnation.is_some())
    }

    /// Whether this process validates writes. If not, the request is refused.
    pub(crate) fn validates_writes(&self, state: &State, id: RequestId, out: &mut Outputs) -> bool {
        let follows = matches!(self.role(), Some(Role::Follows(_)));
        if follows {
            let result = Err(Strong::not_leading(state));
            out.push(Output::Answer { id, result });
        }
        !follows
    }

    /// Whether the published tree is complete. If not, a bag node that is missing from the tree may still exist.
    pub(crate) fn is_complete(&self, state: &State) -> bool {
        match self {
            Self::Strong(_) => self.has_incarnation(),
            #[cfg(feature = "rules")]
            Self::RuleStore(own) => own.has_begun() && state.published.standing.is_complete,
            Self::Mirror(_) => state.published.standing.is_complete,
            _ => true,
        }
    }

    /// Whether a replica is receiving old history, or rules are reading such history.
    pub(crate) fn is_catching_up(&self) -> bool {
        match self {
            #[cfg(feature = "replicated")]
            Self::Replicated(own) => own.replica.is_catching_up(),
            #[cfg(feature = "rules")]
            Self::RuleStore(own) => own.is_catching_up(),
            _ => false,
        }
    }

    #[cfg(feature = "replicated")]
    pub(crate) fn view<'a>(
        &'a self,
        state: &'a State,
        neighbours: &'a Neighbours,
    ) -> ReplicaView<'a> {
        let own = match self {
            #[cfg(feature = "replicated")]
            Self::Replicated(own) => Some(&**own),
            _ => None,
        };
        ReplicaView::new(own, state, neighbours)
    }

    #[cfg(feature = "rules")]
    pub(crate) fn rules(&self) -> Option<&RuleStore> {
        match self {
            #[cfg(feature = "rules")]
            Self::RuleStore(own) => Some(own),
            _ => None,
        }
    }

    pub(crate) fn mirror(&self) -> Option<&Mirror> {
        match self {
            Self::Mirror(own) => Some(own),
            _ => None,
        }
    }

    /// Returns head's completeness and freshness. `None`: this kind does not track them.
    pub(crate) fn standing(&self) -> Option<Standing> {
        match self {
            #[cfg(feature = "rules")]
            Self::RuleStore(own) => Some(own.standing()),
            Self::Mirror(own) => Some(own.standing()),
            _ => None,
        }
    }

    pub(crate) fn strong(&self) -> Option<&Strong> {
        match self {
            Self::Strong(own) => Some(own),
            _ => None,
        }
    }

    pub(crate) fn strong_mut(&mut self) -> Option<&mut Strong> {
        match self {
            Self::Strong(own) => Some(own),
            _ => None,
        }
    }

    /// Returns the replica of a replicated store. `None`: the store is not replicated.
    #[cfg(feature = "replicated")]
    pub(crate) fn replica(&self) -> Option<&Replica> {
        match self {
            #[cfg(feature = "replicated")]
            Self::Replicated(own) => Some(&own.replica),
            _ => None,
        }
    }

    /// Whether a neighbour has said that it has events which this replica lacks.
    pub(crate) fn lacks_events(&self, neighbours: &Neighbours) -> bool {
        match self {
            #[cfg(feature = "replicated")]
            Self::Replicated(own) => own.replica.lacks_events(neighbours.keys()),
            _ => false,
        }
    }

    /// Returns the bytes of history that a checkpoint holds in addition to the tree: the signed event batches of a
    /// replica.
    pub(crate) fn history_bytes(&self) -> usize {
        self.history().1
    }

    /// Returns the number of a replica's newest compaction point, and [`history_bytes`](Self::history_bytes).
    pub(crate) fn history(&self) -> (u64, usize) {
        match self {
            #[cfg(feature = "replicated")]
            Self::Replicated(own) => (own.replica.reducer().mark(), own.replica.run_bytes()),
            _ => (0, 0),
        }
    }
}
