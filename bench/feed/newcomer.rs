//! A new replica catches up with a store that many authors have written to. Both are in this process.

use std::collections::VecDeque;
use std::sync::Arc;

use dhlrs_bag::Label;
use dhlrs_clock::{Stamp, Time};
use dhlrs_feed::{Cell, FeedLinkId, HomePath, LinkOptions, Payload, StoreId, TreeOp};
use dhlrs_identity::{Ed25519Signer, Ed25519Verifier, SecretKey, Signer};
use dhlrs_resolver::{Limits, Registry, Resolvers};
use dhlrs_sim::{Author, run_message};
use dhlrs_store::{
    Authority, Config, Gossip, Input, Keys, Neighbour, Output, Replication, Store, Turn,
};

use crate::Timer;
use crate::program::Wrong;

const WALL_MS: u64 = 1_700_000_000_000;
const TICK_MS: u64 = 10;
const WAIT_MS_MAX: u64 = 600_000;
const AUTHORS: FeedLinkId = FeedLinkId(1);
const BETWEEN: FeedLinkId = FeedLinkId(2);

/// The processor time for 10,000 feeds, by that for 1,000.
pub(crate) fn ratio() -> Result<f64, Wrong> {
    Ok(catch_up_us(10_000)? / catch_up_us(1_000)?)
}

fn catch_up_us(feeds: u64) -> Result<f64, Wrong> {
    let mut pair = Pair {
        stores: [store(0)?, store(1)?],
        inputs: VecDeque::from([(0, opened(AUTHORS, 2)?)]),
        ms: 0,
    };
    for number in 0..feeds {
        let stamp = Stamp::new(WALL_MS - feeds + number, 0).ok_or("no stamp")?;
        let mut author = Author::new(StoreId::new("main", None), signer(10 + number), stamp);
        let node = HomePath::root().child(Label::new(&format!("k{number}"))?, 0)?;
        let run = author
            .write(Payload::Tree(TreeOp::Write {
                node,
                cell: Cell::Scalar,
                value: 1.into(),
            }))
            .ok_or("no run")?;
        let (link, bytes) = (AUTHORS, run_message(author.feed(), &run));
        pair.inputs.push_back((0, Gossip::Received { link, bytes }));
    }
    pair.inputs.push_back((0, Gossip::Closed { link: AUTHORS }));
    pair.run_until(0, feeds)?;
    let began = Timer::begin();
    pair.inputs
        .extend([(0, opened(BETWEEN, 1)?), (1, opened(BETWEEN, 0)?)]);
    pair.run_until(1, feeds)?;
    Ok(began.elapsed_us())
}

struct Pair {
    stores: [Store; 2],
    inputs: VecDeque<(usize, Gossip)>,
    ms: u64,
}

impl Pair {
    /// Passes messages and time until a store shows so many bag nodes.
    fn run_until(&mut self, at: usize, nodes: u64) -> Result<(), Wrong> {
        while self.stores[at].status().nodes < nodes {
            while let Some((to, gossip)) = self.inputs.pop_front() {
                self.handle(to, Input::Gossip(gossip));
            }
            self.ms += TICK_MS;
            (0..2).for_each(|to| self.handle(to, Input::Tick));
            if self.ms > WAIT_MS_MAX {
                return Err("a replica does not catch up".into());
            }
        }
        Ok(())
    }

    fn handle(&mut self, at: usize, input: Input) {
        let now = Time {
            wall_ms: WALL_MS + self.ms,
            monotonic_ms: self.ms,
        };
        let mut outputs = Vec::new();
        self.stores[at].step(now, input, Turn::Ends, &mut outputs);
        for output in outputs {
            match output {
                Output::Gossip {
                    link: link @ BETWEEN,
                    bytes,
                } => self
                    .inputs
                    .push_back((1 - at, Gossip::Received { link, bytes })),
                Output::Work(work) => {
                    if let Some(worked) = work.run() {
                        self.handle(at, Input::Worked(worked));
                    }
                }
                _ => {}
            }
        }
    }
}

fn signer(number: u64) -> Arc<Ed25519Signer> {
    let mut key = [7; 32];
    key[..8].copy_from_slice(&number.to_le_bytes());
    Arc::new(Ed25519Signer::new(SecretKey::from_bytes(key)))
}

fn store(number: u8) -> Result<Store, Wrong> {
    let mut config = Config::new(
        format!("bench/n{number}").parse()?,
        "main".parse()?,
        [number; 32],
    );
    config.authority = Some(Authority::Replicated);
    let (signer, verifier) = (signer(number.into()), Arc::new(Ed25519Verifier));
    config.replication = Some(Replication::new(Keys { signer, verifier }));
    Ok(Store::new(
        config,
        Resolvers::new(Registry::new(), Limits::default()),
    )?)
}

fn opened(link: FeedLinkId, number: u64) -> Result<Gossip, Wrong> {
    let neighbour = Neighbour {
        node: format!("bench/n{number}").parse()?,
        key: signer(number).public_key(),
    };
    Ok(Gossip::Opened {
        link,
        options: LinkOptions::default(),
        neighbour,
    })
}
