//! The labels of shares, and the per-process writer that allocates new labels.

use core::fmt;
use core::ops::RangeInclusive;

use crate::name::{SUM, TEXT_SHARE};
use crate::{PolicyName, ShareFault};

const ID_DIGITS: usize = 32;

/// The label `NAME~ID` of a share. NAME is a policy name, `sum` for a counter, or `Text` for a merged text. ID has 32 hex digits: the tag of a
/// process followed by a sequence number.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ShareLabel {
    /// The share's policy. `None`: the share is part of a counter.
    pub(crate) policy: Option<PolicyName>,
    pub(crate) id: u128,
}

impl ShareLabel {
    /// The share that holds the number to which a counter was set.
    pub(crate) const START: Self = Self::sum(0);

    pub(crate) const fn sum(id: u128) -> Self {
        Self { policy: None, id }
    }

    /// Parses a share label. Returns `None` for any other label.
    #[must_use]
    pub fn parse(label: &str) -> Option<Self> {
        let (name, id) = label.split_at_checked(label.len().checked_sub(ID_DIGITS + 1)?)?;
        let id = id.strip_prefix('~')?;
        // `from_str_radix` also accepts upper-case digits and a plus sign.
        let is_digit = |digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f');
        if !id.bytes().all(is_digit) {
            return None;
        }
        let policy = match name {
            SUM => None,
            TEXT_SHARE => Some(PolicyName::of_text_shares()),
            name => Some(name.parse().ok()?),
        };
        let id = u128::from_str_radix(id, 16).ok()?;
        Some(Self { policy, id })
    }

    /// The policy under which the share was written. `None`: the share is part of a counter.
    #[must_use]
    pub const fn policy(&self) -> Option<&PolicyName> {
        self.policy.as_ref()
    }

    /// Whether the share is an edit of a merged text.
    #[must_use]
    pub fn is_text(&self) -> bool {
        self.policy()
            .is_some_and(|name| name.as_str() == TEXT_SHARE)
    }

    /// Whether this is a counter's start share, which a `set` writes.
    #[must_use]
    pub const fn is_start(&self) -> bool {
        self.policy.is_none() && self.id == 0
    }
}

impl fmt::Display for ShareLabel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = self.policy.as_ref().map_or(SUM, PolicyName::as_str);
        write!(f, "{name}~{:032x}", self.id)
    }
}

/// The identity under which a process writes shares. A process needs a new `ShareWriter` after each restart, and
/// whenever its events are withdrawn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShareWriter {
    // Invariant: not 0, which is reserved for a counter's start share.
    tag: u64,
    /// The number of shares of counters and texts that this writer has created.
    begun: u64,
    /// The counter share that this writer has taken over from a previous process, if any.
    adopted: Option<u128>,
}

impl ShareWriter {
    /// Creates a writer whose tag is derived from `random`.
    #[must_use]
    pub fn new(random: u64) -> Self {
        Self {
            tag: random.max(1),
            begun: 0,
            adopted: None,
        }
    }

    /// Lets adds reuse `share` until `adopt` is called again.
    #[doc(hidden)]
    pub const fn adopt(&mut self, share: Option<&ShareLabel>) {
        self.adopted = match share {
            Some(share) if !crate::MovedAdds::has_made(share) => Some(share.id),
            _ => None,
        };
    }

    /// Returns the id ranges of the shares that this writer may add to.
    pub(crate) fn ids(self) -> impl Iterator<Item = RangeInclusive<u128>> {
        let first = u128::from(self.tag) << 64;
        core::iter::once(first..=first | u128::from(u64::MAX)).chain(self.adopted.map(|id| id..=id))
    }

    pub(crate) fn owns(self, id: u128) -> bool {
        self.ids().any(|ids| ids.contains(&id))
    }

    pub(crate) fn share_under(self, policy: &PolicyName) -> ShareLabel {
        ShareLabel {
            policy: Some(policy.clone()),
            id: u128::from(self.tag) << 64,
        }
    }

    #[cfg(feature = "text")]
    pub(crate) fn begin_text_share(&mut self) -> ShareLabel {
        ShareLabel {
            policy: Some(PolicyName::of_text_shares()),
            ..self.begin_share()
        }
    }

    /// Allocates a new counter share, which no existing start value can have listed.
    pub(crate) fn begin_share(&mut self) -> ShareLabel {
        self.begun += u64::from(!ShareFault::IdReused.is_planted());
        ShareLabel::sum(u128::from(self.tag) << 64 | u128::from(self.begun))
    }
}
