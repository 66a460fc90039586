//! One author, whose tree ops are written by hand.

use dhlrs_bag::{Bag, Edit};
use dhlrs_clock::Stamp;
use dhlrs_feed::{
    Cell, Epoch, Event, EventDot, EventId, FeedId, HomePath, OnConcurrentWrite, Payload, TreeOp,
};
use dhlrs_reducer::{Attempt, Reducer};

use crate::history::author;
use crate::scene::label;

/// One replica, without what the random histories check after each step.
#[derive(Clone)]
pub(crate) struct Writer {
    pub(crate) reducer: Reducer,
    pub(crate) bag: Bag,
    pub(crate) events: Vec<(Event, EventId)>,
}

impl Writer {
    pub(crate) fn new() -> Self {
        Self {
            reducer: Reducer::without_root(),
            bag: Bag::new(),
            events: Vec::new(),
        }
    }

    pub(crate) fn write(&mut self, transactions: Vec<Vec<TreeOp>>) {
        let known = self.events.len();
        append(&mut self.events, 0, transactions);
        let new = self.events[known..].to_vec();
        let changes = self.reducer.reduce(new, [], 1_000_000);
        let revision = self.bag.revision() + 1;
        self.reducer.show(&changes, &mut self.bag, revision);
    }

    pub(crate) fn attempt(&self) -> Attempt<'_> {
        (self.reducer).attempt(&self.bag, OnConcurrentWrite::Keep)
    }

    /// Writes one edit, and says how many events it took.
    #[track_caller]
    pub(crate) fn edit(&mut self, edit: Edit) -> usize {
        let mut attempt = self.attempt();
        attempt.edit(&edit.into()).unwrap();
        let ops = attempt.into_transaction().unwrap();
        let count = ops.len();
        self.write(vec![ops]);
        count
    }
}

/// Appends transactions to the feed of an author who has seen no other feed. Authors with higher numbers have later stamps.
pub(crate) fn append(
    events: &mut Vec<(Event, EventId)>,
    by: usize,
    transactions: Vec<Vec<TreeOp>>,
) {
    let feed = FeedId::new(author(by), Epoch::default());
    for ops in transactions {
        let following = (0..ops.len() as u16).rev();
        for (op, following) in ops.into_iter().zip(following) {
            let seq = events.len() as u64 + 1;
            let event = Event {
                dot: EventDot::new(feed, seq),
                stamp: Stamp::new(by as u64 * 100_000 + seq, 0).unwrap(),
                control: 0,
                deps: Vec::new(),
                following,
                payload: Payload::Tree(op),
            };
            let before = events.last().map_or(EventId::NONE, |(_, id)| *id);
            let id = before.followed_by(&event.encode().unwrap());
            events.push((event, id));
        }
    }
}

pub(crate) fn home(labels: &str) -> HomePath {
    let down = |bag: HomePath, own| bag.child(label(own), 0).unwrap();
    labels.split('.').fold(HomePath::root(), down)
}

pub(crate) fn write_one(at: &str) -> TreeOp {
    TreeOp::Write {
        node: home(at),
        cell: Cell::Scalar,
        value: 1.into(),
    }
}
