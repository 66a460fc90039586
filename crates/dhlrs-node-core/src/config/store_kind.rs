//! The kind of store that a program asks for.

use dhlrs_engine::ClusterNames;
use dhlrs_store::{Authority, Mirroring};

#[derive(Debug)]
pub(crate) enum StoreKind {
    /// The kind that is recorded in the store's log.
    Stored,
    Owned,
    Replicated,
    Rules {
        #[cfg(feature = "rules")]
        rule_config: dhlrs_store::RuleConfig,
    },
    Mirror(Mirroring),
    Strong(ClusterNames),
}

impl StoreKind {
    /// The authority in the store's configuration. `None`: the store's constructor or its log decides.
    pub(crate) const fn authority(&self) -> Option<Authority> {
        match self {
            Self::Owned => Some(Authority::Owned),
            Self::Replicated => Some(Authority::Replicated),
            Self::Stored | Self::Rules { .. } | Self::Mirror(_) | Self::Strong(_) => None,
        }
    }

    pub(crate) const fn cluster(&self) -> Option<&ClusterNames> {
        match self {
            Self::Strong(names) => Some(names),
            _ => None,
        }
    }

    pub(crate) const fn mirroring(&self) -> Option<&Mirroring> {
        match self {
            Self::Mirror(mirroring) => Some(mirroring),
            _ => None,
        }
    }
}
