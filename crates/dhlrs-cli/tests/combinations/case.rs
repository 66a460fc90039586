//! A case, the pairs of entries that are impossible, and a few cases that have all other pairs.

use std::collections::BTreeSet;
use std::fmt;

use dhlrs_process_testkit::Random;

use crate::content::Content;
use crate::event::Event;
use crate::store::Store;
use crate::way_in::WayIn;
use crate::way_out::WayOut;

/// Whether a case has an impossible pair, and words of its refusal. `None`: no call asks for this pair.
pub(crate) type Obstacle = (fn(&Case) -> bool, Option<&'static str>);

#[rustfmt::skip]
pub(crate) const OBSTACLES: &[Obstacle] = &[
    (|c| !c.store.is_replicated() && c.content == Content::Policy, Some("has no merge policies")),
    (|c| c.way_in == WayIn::Topic && c.content == Content::Attributes, Some("names an attribute")),
    (|c| c.store == Store::Strong && c.content == Content::File, Some("attachments")),
    (|c| c.store.is_replicated() && c.content == Content::Deadline, Some("replicated store")),
    (|c| c.store != Store::Rooted && c.event == Event::Mark, Some("has no root")),
    (|c| c.store != Store::Strong && c.event == Event::NewLeader, None),
];

const ROWS: usize = 5;

/// Two entries from different rows, each given as its row and its index in that row.
type Pair = [(usize, usize); 2];

#[derive(Clone, Copy, Debug)]
pub(crate) struct Case {
    pub(crate) way_in: WayIn,
    pub(crate) store: Store,
    pub(crate) content: Content,
    pub(crate) event: Event,
    pub(crate) way_out: WayOut,
    /// Chooses the values, and the details of the event.
    pub(crate) seed: u64,
}

impl Case {
    /// A case whose nodes have only the store, and no access file.
    pub(crate) const fn plain(store: Store) -> Self {
        Self {
            way_in: WayIn::Rust,
            store,
            content: Content::Value,
            event: Event::None,
            way_out: WayOut::Read,
            seed: 0,
        }
    }

    /// All combinations, also the impossible ones.
    pub(crate) fn all(seed: u64) -> Vec<Self> {
        let mut cases = Vec::new();
        for &way_in in WayIn::ALL {
            for &store in Store::ALL {
                for &content in Content::ALL {
                    for &event in Event::ALL {
                        let case = |&way_out| Self {
                            way_in,
                            store,
                            content,
                            event,
                            way_out,
                            seed,
                        };
                        cases.extend(WayOut::ALL.iter().map(case));
                    }
                }
            }
        }
        cases
    }

    /// The possible cases with a name such as `Http,Rooted,Counter,Mark,Watch,7`. A `*` stands for each entry of its row.
    pub(crate) fn named(name: &str) -> Vec<Self> {
        let (entries, seed) = name.rsplit_once(',').unwrap();
        let mut cases = Self::all(seed.parse().unwrap());
        cases.retain(|case| {
            let own = case.to_string();
            let mut both = entries.split(',').zip(own.split(','));
            case.obstacles() == 0 && both.all(|(wanted, own)| wanted == "*" || wanted == own)
        });
        assert!(!cases.is_empty(), "no possible case is called {name}");
        cases
    }

    /// Cases in which each possible pair occurs. Each one has the most pairs that those before it lack.
    pub(crate) fn covering(seed: u64) -> Vec<Self> {
        let mut random = Random::new(seed);
        let mut candidates = Self::all(seed);
        candidates.retain(|case| case.obstacles() == 0);
        candidates.sort_by_cached_key(|_| random.bits());
        let (mut covered, mut cases) = (BTreeSet::new(), Vec::new());
        for wanted in (1..=ROWS * (ROWS - 1) / 2).rev() {
            for case in &candidates {
                if case.pairs().filter(|pair| !covered.contains(pair)).count() >= wanted {
                    covered.extend(case.pairs());
                    cases.push(Self {
                        seed: random.roll(10_000),
                        ..*case
                    });
                }
            }
        }
        cases
    }

    pub(crate) fn obstacles(&self) -> usize {
        OBSTACLES
            .iter()
            .filter(|(applies, _)| applies(self))
            .count()
    }

    fn pairs(self) -> impl Iterator<Item = Pair> {
        let at: [usize; ROWS] = [
            self.way_in as usize,
            self.store as usize,
            self.content as usize,
            self.event as usize,
            self.way_out as usize,
        ];
        (0..ROWS).flat_map(move |b| (0..b).map(move |a| [(a, at[a]), (b, at[b])]))
    }
}

impl fmt::Display for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?},{:?},{:?},", self.way_in, self.store, self.content)?;
        write!(f, "{:?},{:?},{}", self.event, self.way_out, self.seed)
    }
}
