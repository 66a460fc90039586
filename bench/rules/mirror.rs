//! The cost of one change to a mirror and its source, without a link or a disk.

use dhlrs_bag::{Edit, GuardedEdit, MsgId};
use dhlrs_clock::{Stamp, Time};
use dhlrs_resolver::{Limits, Registry, Resolvers};
use dhlrs_store::{Caller, Config, Input, Mirroring, OutgoingId, Output, RequestId, Store, Turn};
use dhlrs_wire::{EDITS_MAX, Intent, Reply, Request};

use crate::Wrong;
use crate::timer::Timer;

const CHANGES: usize = 20_000;

struct Pair {
    original: Store,
    mirror: Store,
    caller: Caller,
    /// The request of the mirror that the original has.
    asked: Option<OutgoingId>,
    requests: u64,
    /// Of all requests and replies.
    bytes: usize,
}

/// The bytes, and the microseconds of processor time, of a change in a store of so many bag nodes.
pub(crate) fn cost(nodes: usize) -> Result<(f64, f64), Wrong> {
    let config = |name: &str| -> Result<_, Wrong> {
        Ok(Config::new("shop/main".parse()?, name.parse()?, [7; 32]))
    };
    let resolvers = || Resolvers::new(Registry::new(), Limits::default());
    let mirroring = Mirroring::of(&"shop/main/stock".parse()?);
    let mut pair = Pair {
        original: Store::new(config("stock")?, resolvers())?,
        mirror: Store::mirror(config("copy")?, resolvers(), mirroring)?,
        caller: Caller::own("shop/main".parse()?),
        asked: None,
        requests: 0,
        bytes: 0,
    };
    let set = |item: usize, count: usize| -> Result<GuardedEdit, Wrong> {
        Ok(Edit::set(format!("items.i{item:06}").parse()?, i64::try_from(count)?).into())
    };
    let all: Vec<_> = (0..nodes)
        .map(|item| set(item, 0))
        .collect::<Result<_, _>>()?;
    for edits in all.chunks(EDITS_MAX) {
        pair.write(edits.to_vec())?;
    }
    pair.exchange(Input::Tick, true)?;
    let changes = (1..=CHANGES).map(|count| set(count * 7_919 % nodes, count));
    let changes: Vec<_> = changes.collect::<Result<_, _>>()?;
    let (bytes, timer) = (pair.bytes, Timer::begin());
    for edit in changes {
        pair.write(vec![edit])?;
    }
    let time_us = timer.elapsed_us();
    let last = format!("items.i{:06}", CHANGES * 7_919 % nodes);
    if pair.mirror.published().get(&last) != pair.original.published().get(&last) {
        return Err("the mirror has not followed".into());
    }
    Ok((
        (pair.bytes - bytes) as f64 / CHANGES as f64,
        time_us / CHANGES as f64,
    ))
}

impl Pair {
    fn write(&mut self, edits: Vec<GuardedEdit>) -> Result<(), Wrong> {
        self.requests += 1;
        let intent = Intent {
            msg_id: MsgId {
                session: [0; 16],
                counter: self.requests,
            },
            edits,
            atomic: true,
            incarnation: None,
            reason: None,
            stamp: Stamp::ZERO,
            cause: Vec::new(),
            emitted: Vec::new(),
            extras: Vec::new(),
        };
        let write = Input::Request {
            principal: None,
            id: RequestId(self.requests),
            caller: self.caller.clone(),
            timeout_ms: 1_000,
            request: Request::Write(Box::new(intent)),
        };
        self.exchange(write, false)
    }

    /// Passes questions and answers on until the original holds a question.
    fn exchange(&mut self, input: Input, is_for_mirror: bool) -> Result<(), Wrong> {
        let mut next = Some((input, is_for_mirror));
        while let Some((input, is_for_mirror)) = next.take() {
            let mut outputs = Vec::new();
            let store = if is_for_mirror {
                &mut self.mirror
            } else {
                &mut self.original
            };
            store.step(Time::default(), input, Turn::Ends, &mut outputs);
            for output in outputs {
                match output {
                    Output::OutgoingRequest {
                        outgoing,
                        request,
                        timeout_ms,
                        ..
                    } => {
                        self.bytes += dhlrs_codec::encode(&request, usize::MAX)?.len();
                        (self.asked, self.requests) = (Some(outgoing), self.requests + 1);
                        let (id, caller) = (RequestId(self.requests), self.caller.clone());
                        next = Some((
                            Input::Request {
                                principal: None,
                                id,
                                caller,
                                timeout_ms,
                                request,
                            },
                            false,
                        ));
                    }
                    Output::Answer {
                        result: Ok(reply), ..
                    } if !matches!(reply, Reply::Written(_)) => {
                        self.bytes += dhlrs_codec::encode(&reply, usize::MAX)?.len();
                        let outgoing = self.asked.take().ok_or("an answer without a question")?;
                        next = Some((
                            Input::OutgoingAnswered {
                                outgoing,
                                result: Ok(reply),
                            },
                            true,
                        ));
                    }
                    _ => {}
                }
            }
        }
        Ok(())
    }
}
