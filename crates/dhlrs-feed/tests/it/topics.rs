//! Replicas that are never online together meet in a topic, whose broker forgets what it had acknowledged.

use std::collections::{BTreeMap, VecDeque};

use dhlrs_clock::Time;
use dhlrs_feed::{
    FeedId, FeedInput, FeedLimits, FeedLinkId, FeedOutput, FeedSet, LinkOptions, TopicOutput,
    TopicRecord, TopicReplica,
};
use dhlrs_process_testkit::Random;

use crate::authors::{Author, set, store, verifier};
use crate::network::Replica;

const LINK: FeedLinkId = FeedLinkId(7);

#[derive(Default)]
struct Broker {
    records: Vec<Vec<u8>>,
    /// Where the run of a feed stands that so many events stand before.
    places: BTreeMap<(FeedId, u64), usize>,
    now_ms: u64,
}

impl Broker {
    fn now(&self) -> Time {
        Time {
            wall_ms: 1_700_000_000_000 + self.now_ms,
            monotonic_ms: self.now_ms,
        }
    }

    /// One replica is online for a while, writes meanwhile, and leaves when it has no more to say.
    fn visited_by(&mut self, replica: &mut Replica, writes: u64) {
        let none = FeedSet::new(store(), FeedLimits::default());
        let mut topic = TopicReplica::new(none, Box::new(verifier()), self.now());
        let mut outputs = Vec::new();
        for record in &self.records {
            topic.read(self.now(), record.clone(), &mut outputs);
        }
        let mut read = self.records.len();
        topic.open(self.now(), &mut outputs);
        let options = LinkOptions::default();
        let mut inputs = VecDeque::from([FeedInput::Opened {
            link: LINK,
            options,
        }]);
        for number in 0..writes {
            let run = replica
                .author
                .write(self.now(), set(&format!("p{number}"), 1));
            inputs.extend(run.map(|run| own(replica, run)));
        }
        let sealed = replica
            .author
            .writer
            .seal(self.now(), &replica.author.signer);
        inputs.extend(sealed.map(|sealed| own(replica, sealed.run)));
        let mut idle = 0;
        while idle < 100 {
            idle += 1;
            for output in std::mem::take(&mut outputs) {
                idle = 0;
                match output {
                    TopicOutput::Send(bytes) => {
                        inputs.push_back(FeedInput::Received { link: LINK, bytes });
                    }
                    TopicOutput::Append(record) => {
                        let place = self.records.len();
                        self.places.extend(record.run.map(|run| (run, place)));
                        self.records.push(record.bytes);
                    }
                    TopicOutput::Read {
                        ticket,
                        feed,
                        after,
                    } => {
                        let place = self.places.get(&(feed, after.seq));
                        let run = place.and_then(|place| self.records.get(*place));
                        let run = run.and_then(|bytes| TopicRecord::of(bytes.clone()).run_bytes());
                        topic.found(self.now(), ticket, run, &mut outputs);
                    }
                    TopicOutput::Taken(_) => {}
                    TopicOutput::AppendCheckpoint(mark) => panic!("{mark:?}"),
                    TopicOutput::Refused(reason) => panic!("{reason}"),
                }
            }
            while let Some(input) = inputs.pop_front() {
                let mut wanted = Vec::new();
                replica.machine.handle(self.now(), input, &mut wanted);
                for output in wanted {
                    match output {
                        FeedOutput::Send { bytes, .. } => {
                            topic.hear(self.now(), bytes, &mut outputs);
                        }
                        FeedOutput::Store(new) => replica.stored.push(new.run),
                        FeedOutput::Read {
                            ticket,
                            feed,
                            after,
                        } => {
                            let mut runs = replica.stored.iter();
                            let run = runs
                                .find(|run| *run.feed() == feed && run.claim().prev == after.id);
                            let run = run.map(|run| run.bytes().to_vec());
                            inputs.push_back(FeedInput::Read { ticket, run });
                        }
                        other => panic!("{other:?}"),
                    }
                }
            }
            while let Some(record) = self.records.get(read) {
                topic.read(self.now(), record.clone(), &mut outputs);
                read += 1;
            }
            topic.tick(self.now(), &mut outputs);
            inputs.push_back(FeedInput::Tick);
            self.now_ms += 50;
        }
        let closed = FeedInput::Closed { link: LINK };
        replica.machine.handle(self.now(), closed, &mut Vec::new());
        self.now_ms += 3_600_000;
    }
}

fn own(replica: &mut Replica, run: dhlrs_feed::Run) -> FeedInput {
    replica.stored.push(run.clone());
    FeedInput::Own(run)
}

fn heads(replica: &Replica) -> Vec<u64> {
    let frontier = replica.machine.feeds().frontier();
    frontier.map(|(_, state)| state.end.seq).collect()
}

#[test]
fn replicas_that_are_never_online_together_end_equal() {
    for seed in 0..8 {
        let mut random = Random::new(seed);
        let mut broker = Broker::default();
        let mut replicas: Vec<Replica> = (0..5)
            .map(|number| Replica::new(Author::new(number, 1), FeedLimits::default()))
            .collect();
        let mut written = 0;
        for round in 0..8 {
            for replica in &mut replicas {
                let is_last = round >= 6;
                if is_last || random.chance(80) {
                    let writes = if is_last { 0 } else { random.roll(200) };
                    written += writes;
                    broker.visited_by(replica, writes);
                }
            }
            if round < 6 && random.chance(50) {
                let lost = usize::try_from(random.roll(10)).unwrap();
                let kept = broker.records.len().saturating_sub(lost);
                broker.records.truncate(kept);
            }
        }
        let all: Vec<Vec<u64>> = replicas.iter().map(heads).collect();
        assert!(all.iter().all(|one| *one == all[0]), "seed {seed}: {all:?}");
        assert_eq!(all[0].iter().sum::<u64>(), written, "seed {seed}");
    }
}
