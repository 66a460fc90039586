//! A mock peer that speaks the replication protocol and drops the messages that a test selects.

use std::collections::{BTreeMap, VecDeque};

use dhlrs_clock::{Stamp, Time};
use dhlrs_feed::{
    AntiEntropy, AuthorClose, CloseProof, Epoch, EventId, FeedId, FeedInput, FeedLimits,
    FeedLinkId, FeedOutput, FeedSet, LinkOptions, NewEvent, Payload, RunLimits, RunWriter,
};
use dhlrs_identity::{KeyedHashSigner, KeyedHashVerifier, PublicKey};
use dhlrs_store::{Gossip, Input, Neighbour, Output};

use crate::bench::Bench;

/// A mock peer that drops the messages that the test selects.
pub(crate) struct Stranger {
    machine: AntiEntropy,
    runs: BTreeMap<(FeedId, u64), Vec<u8>>,
    pub(crate) loses_first_runs: bool,
    /// Of this feed everything is lost.
    pub(crate) loses: Option<FeedId>,
}

pub(crate) const REALM: [u8; 32] = [9; 32];
pub(crate) const LINK: FeedLinkId = FeedLinkId(1_000);

impl Stranger {
    /// It holds so many feeds of so many runs with an event each.
    pub(crate) fn of(bench: &Bench, feeds: u64, runs: u64) -> Self {
        let runs = usize::try_from(runs).unwrap();
        Self::holding(bench, REALM, (0..feeds).map(|_| vec![Payload::Seen; runs]))
    }

    /// Creates a peer with feeds of these payloads, one run per payload. In a realm other than [`REALM`], no other replica
    /// accepts its signatures.
    pub(crate) fn holding(
        bench: &Bench,
        realm: [u8; 32],
        feeds: impl Iterator<Item = Vec<Payload>>,
    ) -> Self {
        let store = bench.store.id();
        let verifier = KeyedHashVerifier::new(realm);
        let limits = FeedLimits {
            authors_max: usize::MAX,
            ..FeedLimits::default()
        };
        let mut set = FeedSet::new(store, limits);
        let mut stored = BTreeMap::new();
        for (n, payloads) in (0_u64..).zip(feeds) {
            let mut key = [200; 32];
            key[..8].copy_from_slice(&n.to_le_bytes());
            let key = PublicKey::from_bytes(key);
            let signer = KeyedHashSigner::new(realm, key);
            let opening = Stamp::new(1_000, 0).unwrap();
            let feed = FeedId::new(key, Epoch::stamped(opening, n));
            let mut writer = RunWriter::new(store, feed, RunLimits::default());
            for (run, payload) in (0_u64..).zip(payloads) {
                let event = NewEvent {
                    stamp: Stamp::new(2_000 + run, 0).unwrap(),
                    deps: Vec::new(),
                    payload,
                };
                let none = (0, EventId::NONE);
                let now = Time::default();
                writer.append(now, none, vec![event], &signer).unwrap();
                let sealed = writer.seal(now, &signer).unwrap();
                set.accept(&feed, None, sealed.run.bytes(), &verifier)
                    .unwrap();
                stored.insert((feed, run), sealed.run.bytes().to_vec());
            }
        }
        Self {
            machine: AntiEntropy::new(set, None, Box::new(verifier)),
            runs: stored,
            loses_first_runs: false,
            loses: None,
        }
    }

    /// It holds a feed of three runs whose author has ended it there.
    pub(crate) fn with_a_close(bench: &Bench) -> (Self, FeedId) {
        let store = bench.store.id();
        let verifier = KeyedHashVerifier::new(REALM);
        let key = PublicKey::from_bytes([77; 32]);
        let signer = KeyedHashSigner::new(REALM, key);
        let mut set = FeedSet::new(store, FeedLimits::default());
        let mut stored = BTreeMap::new();
        let feed = FeedId::new(key, Epoch::stamped(Stamp::new(1_000, 0).unwrap(), 1));
        let mut writer = RunWriter::new(store, feed, RunLimits::default());
        let mut last = None;
        for run in 0..3 {
            let event = NewEvent {
                stamp: Stamp::new(6_000 + run, 0).unwrap(),
                deps: Vec::new(),
                payload: Payload::Seen,
            };
            let (now, none) = (Time::default(), (0, EventId::NONE));
            writer.append(now, none, vec![event], &signer).unwrap();
            let run_of = writer.seal(now, &signer).unwrap().run;
            set.accept(&feed, None, run_of.bytes(), &verifier).unwrap();
            stored.insert((feed, run), run_of.bytes().to_vec());
            last = Some(*run_of.claim());
        }
        let close = AuthorClose::sign(&store, feed, last, &signer);
        set.restore_proof(&CloseProof::Author(close));
        let machine = AntiEntropy::new(set, None, Box::new(verifier));
        let stranger = Self {
            machine,
            runs: stored,
            loses_first_runs: false,
            loses: Some(feed),
        };
        (stranger, feed)
    }

    pub(crate) fn handle(&mut self, bench: &mut Bench, input: FeedInput) {
        let mut inputs = VecDeque::from([(input, false)]);
        while let Some((input, is_lost)) = inputs.pop_front() {
            let mut outputs = Vec::new();
            self.machine.handle(bench.now, input, &mut outputs);
            for output in outputs {
                match output {
                    FeedOutput::Send { bytes, .. } if !is_lost => {
                        bench.handle(Input::Gossip(Gossip::Received { link: LINK, bytes }));
                    }
                    FeedOutput::Read {
                        ticket,
                        feed,
                        after,
                    } => {
                        let run = self.runs.get(&(feed, after.seq)).cloned();
                        let is_lost =
                            self.loses_first_runs && after.seq == 0 || self.loses == Some(feed);
                        inputs.push_back((FeedInput::Read { ticket, run }, is_lost));
                    }
                    _ => {}
                }
            }
        }
    }

    /// Meets a replica, until both are silent.
    pub(crate) fn meet(&mut self, bench: &mut Bench) {
        let mut silences = 0;
        self.meet_until(bench, |_, has_moved| {
            silences = if has_moved { 0 } else { silences + 1 };
            silences == 30
        });
    }

    /// Meets a replica. After each round `is_over` is asked, and told whether anything was said in it.
    pub(crate) fn meet_until(
        &mut self,
        bench: &mut Bench,
        mut is_over: impl FnMut(&mut Bench, bool) -> bool,
    ) {
        let options = LinkOptions::default();
        bench.handle(Input::Gossip(Gossip::Opened {
            link: LINK,
            options,
            neighbour: Neighbour {
                node: "m/stranger".parse().unwrap(),
                key: PublicKey::from_bytes([200; 32]),
            },
        }));
        let options = LinkOptions {
            is_ordered: false,
            // It does not wait until it is heard.
            window_bytes_max: usize::MAX,
            ..options
        };
        self.handle(
            bench,
            FeedInput::Opened {
                link: LINK,
                options,
            },
        );
        loop {
            let outputs = std::mem::take(&mut bench.outputs);
            let mut has_moved = false;
            for output in outputs {
                match output {
                    Output::Gossip { link: LINK, bytes } => {
                        has_moved = true;
                        self.handle(bench, FeedInput::Received { link: LINK, bytes });
                    }
                    other => bench.outputs.push(other),
                }
            }
            if is_over(bench, has_moved) {
                return;
            }
            bench.pass_ms(100);
            self.handle(bench, FeedInput::Tick);
        }
    }
}
