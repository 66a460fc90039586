//! A store of many bag nodes, replicated and owned: to import them, to hold them, and to open them again.

use std::error::Error;

use dhlrs_bag::{Branch, Edit, Label, MsgId, Row};
use dhlrs_clock::{Stamp, Time};
use dhlrs_identity::{Ed25519Signer, Ed25519Verifier, SecretKey};
use dhlrs_path::Path;
use dhlrs_resolver::{Limits, Registry, Resolvers};
use dhlrs_store::{
    Authority, Caller, Config, Input, Keys, Output, Recovered, Replication, RequestId, Store, Turn,
};
use dhlrs_wire::{Intent, Request};

use crate::Timer;
use crate::program::{Import, Waited};

/// About as many as an import sends at once.
const BATCH_NODES: usize = 10_000;

/// The values in one bag.
const WIDTHS: [usize; 2] = [10, 100_000];
/// The stores that are compared, with the number of their values. The aims are for the last one.
const STORES: [(Authority, usize); 3] = [
    (Authority::Replicated, 100_000),
    (Authority::Owned, 1_000_000),
    (Authority::Replicated, 1_000_000),
];
/// Runs of the program for each store; the median counts. The best one would favour the shorter of two imports: on a shared
/// machine, it fits into a quiet moment more often.
const ROUNDS: usize = 7;

/// A name, a value, and the most that it may be.
pub(crate) type Figure = (String, f64, Option<f64>);

/// The costs of one bag node.
struct Costs {
    heap_bytes: f64,
    import_us: f64,
    restart_us: f64,
    /// Processor time of an import in the store alone, without file, client, disk and checkpoints.
    store_us: f64,
}

/// The figures of replicated stores.
pub(crate) fn figures() -> Result<Vec<Figure>, Box<dyn Error>> {
    let mut figures = Vec::new();
    for width in WIDTHS {
        let [small, owned, own] = costs(width)?;
        let of_width = [
            ("heap, bytes a node", own.heap_bytes, Some(600.0)),
            (
                "heap / at 100,000",
                own.heap_bytes / small.heap_bytes,
                Some(1.2),
            ),
            ("import, us a node", own.import_us, None),
            ("import / owned", own.import_us / owned.import_us, Some(4.0)),
            ("store alone / owned", own.store_us / owned.store_us, None),
            (
                "import / at 100,000",
                own.import_us / small.import_us,
                Some(1.2),
            ),
            ("restart, us a node", own.restart_us, None),
            (
                "restart / owned",
                own.restart_us / owned.restart_us,
                Some(5.0),
            ),
            (
                "restart / at 100,000",
                own.restart_us / small.restart_us,
                Some(1.2),
            ),
        ];
        figures.extend(
            of_width
                .map(|(what, value, aim)| (format!("million, {width} a bag: {what}"), value, aim)),
        );
    }
    Ok(figures)
}

/// The costs in each of `STORES`. They take turns, so that a change of the machine's load affects all of them.
fn costs(in_a_bag: usize) -> Result<[Costs; 3], Box<dyn Error>> {
    let mut all = Vec::new();
    for (authority, values) in STORES {
        all.push((authority, Import::of(values, in_a_bag)?, Vec::new()));
    }
    for _ in 0..ROUNDS {
        for (authority, import, rounds) in &mut all {
            rounds.push(import.run(match authority {
                Authority::Owned => "owned",
                _ => "replicated",
            })?);
        }
    }
    let costs = |at: usize| costs_of(STORES[at], in_a_bag, &all[at].2);
    Ok([costs(0)?, costs(1)?, costs(2)?])
}

/// Imports into a store in this process, and adds the medians of these runs of the program.
fn costs_of(
    (authority, values): (Authority, usize),
    in_a_bag: usize,
    rounds: &[Waited],
) -> Result<Costs, String> {
    let nodes = (values + values / in_a_bag) as f64;
    let mut imported = Err(String::new());
    let counted = allocation_counter::measure(|| {
        imported = Process::open(authority)
            .and_then(|mut process| Ok((process.import(values, in_a_bag)?, process)));
    });
    let (store_us, _) = imported?;
    let median_us = |seconds: fn(&Waited) -> f64| {
        let mut all: Vec<f64> = rounds.iter().map(seconds).collect();
        all.sort_by(f64::total_cmp);
        all[ROUNDS / 2] * 1e6 / nodes
    };
    Ok(Costs {
        heap_bytes: counted.bytes_current as f64 / nodes,
        import_us: median_us(|waited| waited.import_s),
        restart_us: median_us(|waited| waited.restart_s),
        store_us: store_us / nodes,
    })
}

/// A store whose disk confirms everything and keeps nothing.
struct Process {
    store: Store,
    now: Time,
    requests: u64,
}

impl Process {
    fn open(authority: Authority) -> Result<Self, String> {
        let name = |error: dhlrs_path::ParsePathError| error.to_string();
        let node = "bench/nodes".parse().map_err(name)?;
        let mut config = Config::new(node, "main".parse().map_err(name)?, [7; 32]);
        config.logged = true;
        config.authority = Some(authority);
        let signer = Ed25519Signer::new(SecretKey::from_bytes([7; 32]));
        config.replication = Some(Replication::new(Keys {
            signer: std::sync::Arc::new(signer),
            verifier: std::sync::Arc::new(Ed25519Verifier),
        }));
        let resolvers = Resolvers::new(Registry::new(), Limits::default());
        let store = Store::new(config, resolvers).map_err(|error| error.to_string())?;
        let mut process = Self {
            store,
            now: Time {
                wall_ms: 1_700_000_000_000,
                monotonic_ms: 1_000,
            },
            requests: 0,
        };
        let chunk = Recovered::Records(Vec::new());
        process.handle(Input::Recovered { chunk, last: true })?;
        match process.store.is_open() {
            true => Ok(process),
            false => Err("the store did not open".to_owned()),
        }
    }

    /// Takes what it took, in microseconds.
    fn import(&mut self, nodes: usize, in_a_bag: usize) -> Result<f64, String> {
        let label = |text: String| Label::new(&text).map_err(|error| error.to_string());
        let begun = Timer::begin();
        for first in (0..nodes).step_by(BATCH_NODES) {
            let mut rows = Vec::new();
            for node in first..nodes.min(first + BATCH_NODES) {
                if node == first || node % in_a_bag == 0 {
                    rows.push(Row::bag(0, label(format!("b{}", node / in_a_bag))?));
                }
                let own = label(format!("n{}", node % in_a_bag))?;
                rows.push(Row::value(1, own, node as i64));
            }
            let branch = Branch::from_rows(rows).map_err(|error| error.to_string())?;
            self.merge(branch)?;
        }
        Ok(begun.elapsed_us())
    }

    fn merge(&mut self, branch: Branch) -> Result<(), String> {
        let path = Path::default();
        let intent = Intent {
            msg_id: MsgId {
                session: [0; 16],
                counter: 0,
            },
            edits: vec![Edit::Merge { path, branch }.into()],
            atomic: false,
            incarnation: None,
            reason: None,
            stamp: Stamp::ZERO,
            cause: Vec::new(),
            emitted: Vec::new(),
            extras: Vec::new(),
        };
        self.ask(Request::Write(Box::new(intent)))
    }

    fn ask(&mut self, request: Request) -> Result<(), String> {
        self.now.wall_ms += 100;
        self.now.monotonic_ms += 100;
        self.requests += 1;
        self.handle(Input::Request {
            principal: None,
            id: RequestId(self.requests),
            caller: Caller::own(self.store.address().node().clone()),
            timeout_ms: 60_000,
            request,
        })?;
        // As a process does while it has nothing else to do.
        self.handle(Input::Tick)
    }

    fn handle(&mut self, input: Input) -> Result<(), String> {
        let mut inputs = vec![input];
        while let Some(input) = inputs.pop() {
            let mut outputs = Vec::new();
            self.store.step(self.now, input, Turn::Ends, &mut outputs);
            for output in outputs {
                match output {
                    Output::Persist { commit_group, .. } => {
                        inputs.push(Input::Durable { commit_group })
                    }
                    Output::Checkpoint { .. } => {
                        inputs.push(Input::Checkpointed { is_written: true });
                    }
                    Output::Work(work) => inputs.extend(work.run().map(Input::Worked)),
                    Output::Answer { result, .. } => {
                        result.map_err(|refusal| refusal.to_string())?;
                    }
                    Output::Warning(what) => return Err(what),
                    _ => {}
                }
            }
        }
        Ok(())
    }
}
