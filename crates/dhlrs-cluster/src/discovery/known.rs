//! Remembers the addresses that a member dials, because DNS and LAN discovery forget an address during an outage, when
//! the address is needed most.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

/// The maximum number of dialled addresses.
const ADDRESSES_MAX: usize = 256;
/// How long to remember an address that discovery no longer lists. All voters must have been reachable without that
/// address for this whole time.
const UNLISTED_TIME_MAX: Duration = Duration::from_secs(600);

#[derive(Debug, Default)]
pub(super) struct KnownAddresses {
    /// When each URL was last listed by discovery.
    listed: BTreeMap<String, Instant>,
    /// The time since which all voters have been present. `None`: a voter is missing.
    whole_since: Option<Instant>,
}

impl KnownAddresses {
    pub(super) fn update(
        &mut self,
        now: Instant,
        urls: impl Iterator<Item = String>,
        is_whole: bool,
    ) {
        self.listed
            .extend(urls.take(ADDRESSES_MAX).map(|url| (url, now)));
        self.whole_since = is_whole.then(|| self.whole_since.unwrap_or(now));
        let whole_since = self.whole_since.unwrap_or(now);
        self.listed
            .retain(|_, listed| now - whole_since.max(*listed) < UNLISTED_TIME_MAX);
        while self.listed.len() > ADDRESSES_MAX {
            let oldest = self.listed.values().min().copied();
            self.listed.retain(|_, listed| Some(*listed) != oldest);
        }
    }

    pub(super) fn urls(&self) -> impl Iterator<Item = &String> {
        self.listed.keys()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unlisted_address_stays_until_the_cluster_has_been_whole_without_it() {
        let (mut known, start) = (KnownAddresses::default(), Instant::now());
        known.update(start, ["a".to_owned()].into_iter(), true);
        for (minutes, is_whole, count) in [
            (1, false, 1),
            (600, false, 1),
            (601, true, 1),
            (612, true, 0),
        ] {
            known.update(
                start + Duration::from_secs(minutes * 60),
                std::iter::empty(),
                is_whole,
            );
            assert_eq!(known.urls().count(), count, "after {minutes} minutes");
        }
    }
}
