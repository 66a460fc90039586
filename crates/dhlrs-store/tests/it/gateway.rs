//! A store with a spool, a forward and a publication, beside its target and its topic. The test decides what happens next.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard};

use dhlrs_bag::{Edit, GuardedEdit, Snapshot};
use dhlrs_clock::Time;
use dhlrs_store::{
    Forward, ForwardMode, OutgoingId, OutletOptions, Publication, Recorded, Recovered, RequestId,
    Spool, Store, TopicCursor, TopicOptions, Work,
};
use dhlrs_store::{Input, Output, Turn};
use dhlrs_wire::{Answer, BacklogAction, BacklogReport, Refusal, RefusalKind, Reply, Request};

use crate::bench::{Bench, config, intent, local, path, remote, resolvers, set};

const PATTERN: &str = "now.**";

#[derive(Debug, Default)]
pub(crate) struct Folder {
    pub(crate) files: BTreeMap<String, Vec<u8>>,
    pub(crate) fails: bool,
    pub(crate) capacity_bytes: Option<i64>,
    pub(crate) reads: usize,
}

impl Folder {
    pub(crate) fn bytes(&self) -> usize {
        self.files.values().map(Vec::len).sum()
    }
}

#[derive(Debug, Default)]
struct MemorySpool(Mutex<Folder>);

impl MemorySpool {
    fn working(&self) -> Result<MutexGuard<'_, Folder>, String> {
        let folder = Some(self.0.lock().unwrap()).filter(|folder| !folder.fails);
        folder.ok_or_else(|| "input/output error".to_owned())
    }
}

impl Spool for MemorySpool {
    fn write(&self, name: &str, bytes: &[u8]) -> Result<(), String> {
        self.working()?
            .files
            .insert(name.to_owned(), bytes.to_vec());
        Ok(())
    }

    fn read(&self, name: &str) -> Result<Option<Vec<u8>>, String> {
        let mut folder = self.working()?;
        folder.reads += 1;
        Ok(folder.files.get(name).cloned())
    }

    fn remove(&self, names: &[String]) -> Result<(), String> {
        self.working()?
            .files
            .retain(|name, _| !names.contains(name));
        Ok(())
    }

    fn room_bytes(&self) -> Option<i64> {
        let folder = self.0.lock().unwrap();
        Some(folder.capacity_bytes? - folder.bytes() as i64)
    }
}

#[derive(Clone, Default)]
pub(crate) struct Log {
    records: Vec<Vec<u8>>,
    /// The chunks of each checkpoint, and the number of records that it covers.
    first: (Vec<Vec<u8>>, usize),
    newest: Option<(Vec<Vec<u8>>, usize)>,
    synced: usize,
}

impl Log {
    pub(crate) fn kept_records(&self) -> usize {
        self.records.len() - self.first.1
    }

    pub(crate) fn cut_power(&mut self) {
        self.records.truncate(self.synced);
    }
}

pub(crate) struct Options {
    pub(crate) pattern: &'static str,
    pub(crate) target: &'static str,
    pub(crate) mode: ForwardMode,
    pub(crate) records: Option<&'static str>,
    pub(crate) bytes_max: u64,
    pub(crate) released_limit: Option<usize>,
    pub(crate) is_logged: bool,
    pub(crate) is_restored: bool,
    pub(crate) defers_syncs: bool,
    pub(crate) is_paused: bool,
    pub(crate) starts_now: bool,
    pub(crate) spares_unknown: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            pattern: PATTERN,
            target: "base/main/orders/site",
            mode: ForwardMode::Plain,
            records: None,
            bytes_max: 1 << 30,
            released_limit: None,
            is_logged: true,
            is_restored: false,
            defers_syncs: false,
            is_paused: false,
            starts_now: false,
            spares_unknown: false,
        }
    }
}

pub(crate) struct Gateway {
    pub(crate) options: Options,
    pub(crate) store: Store,
    pub(crate) log: Log,
    spool: Arc<MemorySpool>,
    pub(crate) centre: Bench,
    /// Each value that `site.count` has taken at the centre.
    pub(crate) arrived: Vec<i64>,
    /// The values of `now.count` in the topic, by their revisions.
    pub(crate) topic: BTreeMap<u64, i64>,
    topic_cursor: TopicCursor,
    pub(crate) outgoing_requests: VecDeque<(OutgoingId, Request)>,
    work: Option<Work>,
    commit_group: Option<(u64, Vec<Vec<u8>>, bool)>,
    pub(crate) now: Time,
    starts: u8,
    requests: u64,
}

impl Gateway {
    pub(crate) fn new(options: Options) -> Self {
        let centre = Bench::logged();
        let mut gateway = Self {
            options,
            store: Bench::in_memory().store,
            log: Log::default(),
            spool: Arc::default(),
            now: centre.now,
            centre,
            arrived: Vec::new(),
            topic: BTreeMap::new(),
            topic_cursor: TopicCursor::default(),
            outgoing_requests: VecDeque::new(),
            work: None,
            commit_group: None,
            starts: 0,
            requests: 0,
        };
        gateway.restart();
        gateway
    }

    pub(crate) fn folder(&self) -> MutexGuard<'_, Folder> {
        self.spool.0.lock().unwrap()
    }

    /// Kills the process, and starts another one.
    pub(crate) fn restart(&mut self) {
        let options = &self.options;
        self.starts = self.starts.wrapping_add(1);
        let mut config = config(options.is_logged);
        config.node = "gateway/main".parse().unwrap();
        config.entropy = [self.starts; 32];
        config.restored = options.is_restored;
        config.limits.window_changes_max = 40;
        if let Some(limit) = options.released_limit {
            config.limits.forward_log_bytes_max = limit;
        }
        let pattern = options.pattern.parse().unwrap();
        config.forwards.push(Forward {
            pattern,
            to: options.target.parse().unwrap(),
        });
        let starting_now = Vec::from_iter(
            config
                .forwards
                .iter()
                .filter(|_| options.starts_now)
                .cloned(),
        );
        self.store = Store::new(config, resolvers()).unwrap();
        if options.is_logged {
            let publication = Publication {
                pattern: PATTERN.parse().unwrap(),
                topic: "history".to_owned(),
            };
            self.store.publish(&[publication]).unwrap();
        }
        if options.defers_syncs {
            self.store.defer_syncs(5_000);
            self.store.note_power_cut();
        }
        // An archive must name its records. Most tests write beside them.
        let unused = (options.mode == ForwardMode::Keep).then_some("now.records.*");
        let records = options.records.or(unused);
        let spooled = self.folder().files.keys().cloned().collect();
        self.store.configure_outlets(OutletOptions {
            backlog_bytes_max: options.bytes_max,
            modes: vec![options.mode],
            records: vec![records.map(|records| records.parse().unwrap())],
            starting_now,
            paused: usize::from(options.is_paused),
            spares_unknown: options.spares_unknown,
            topics: vec![TopicOptions {
                shown: "history".to_owned(),
                keeps_history: true,
            }],
            spool: options.is_logged.then(|| self.spool.clone() as _),
            spooled,
            room_bytes: self.spool.room_bytes(),
        });
        self.outgoing_requests.clear();
        self.work = None;
        self.read_log(true);
        self.topic_cursor = self.store.topic_cursor(0).cloned().unwrap_or_default();
    }

    fn read_log(&mut self, is_start: bool) {
        self.commit_group = None;
        self.log.synced = self.log.records.len();
        let (chunks, mut from) = self.log.first.clone();
        let part = |chunk| Input::Recovered { chunk, last: false };
        for chunk in chunks {
            self.step(part(Recovered::Image(chunk)));
        }
        if is_start && let Some((_, covered)) = self.log.newest {
            self.step(part(Recovered::Records(
                self.log.records[from..covered].to_vec(),
            )));
            self.step(Input::Checkpointed { is_written: true });
            from = covered;
        }
        let chunk = Recovered::Records(self.log.records[from..].to_vec());
        self.step(Input::Recovered { chunk, last: true });
    }

    fn step(&mut self, input: Input) {
        let mut outputs = Vec::new();
        self.store.step(self.now, input, Turn::Ends, &mut outputs);
        let mut has_checkpoint = false;
        for output in outputs {
            match output {
                Output::Persist {
                    commit_group,
                    records,
                    syncs,
                    ..
                } => self.commit_group = Some((commit_group, records, syncs)),
                Output::Checkpoint { image, .. } => {
                    self.log.newest = Some((
                        image.chunks().map(Result::unwrap).collect(),
                        self.log.records.len(),
                    ));
                    has_checkpoint = true;
                }
                Output::Prune => self.log.first = self.log.newest.take().unwrap(),
                Output::OutgoingRequest {
                    outgoing, request, ..
                } => self.outgoing_requests.push_back((outgoing, request)),
                Output::Work(work) => assert!(self.work.replace(work).is_none()),
                _ => {}
            }
        }
        if has_checkpoint {
            self.step(Input::Checkpointed { is_written: true });
        }
    }

    pub(crate) fn persist(&mut self) {
        while let Some((commit_group, records, syncs)) = self.commit_group.take() {
            self.log.records.extend(records);
            if syncs {
                self.log.synced = self.log.records.len();
            }
            self.step(Input::Durable { commit_group });
        }
    }

    /// Lets the ticket in flight fail.
    pub(crate) fn fail_sync(&mut self) {
        if self.commit_group.is_some() {
            self.step(Input::PersistFailed {
                message: "input/output error".to_owned(),
            });
            self.read_log(false);
        }
    }

    pub(crate) fn run_work(&mut self) {
        if let Some(worked) = self.work.take().and_then(Work::run) {
            self.step(Input::Worked(worked));
        }
    }

    pub(crate) fn pass_ms(&mut self, ms: u64) {
        self.now = self.now.plus_ms(ms);
        if self
            .store
            .next_wake_ms()
            .is_some_and(|at_ms| at_ms <= self.now.monotonic_ms)
        {
            self.step(Input::Tick);
        }
    }

    fn request(&mut self, request: Request) {
        self.requests += 1;
        self.step(Input::Request {
            id: RequestId(self.requests),
            caller: local(),
            principal: None,
            timeout_ms: 1_000,
            request,
        });
        self.persist();
    }

    pub(crate) fn edit(&mut self, edit: GuardedEdit) {
        self.request(Request::write(intent([0; 16], 0, vec![edit])));
    }

    pub(crate) fn remove(&mut self, at: &str) {
        self.edit(Edit::Remove { path: path(at) }.into());
    }

    pub(crate) fn ask(&mut self, action: BacklogAction) {
        self.request(Request::Backlogs {
            action,
            target: None,
        });
    }

    pub(crate) fn count(&self) -> i64 {
        number(self.store.published(), "now.count").unwrap_or(0)
    }

    /// Counts `now.count` up, while the target and the broker are away.
    pub(crate) fn measure_offline(&mut self, readings: usize) {
        for _ in 0..readings {
            self.edit(set("now.count", self.count() + 1));
            self.run_work();
            self.refuse(RefusalKind::NoRoute);
            self.pass_ms(20);
        }
    }

    pub(crate) fn refuse(&mut self, kind: RefusalKind) {
        for (outgoing, _) in std::mem::take(&mut self.outgoing_requests) {
            self.step(Input::OutgoingAnswered {
                outgoing,
                result: Err(Refusal::new(kind, "away")),
            });
        }
    }

    /// Passes the requests in flight to the centre.
    pub(crate) fn round_trip(&mut self, loses_answers: bool) {
        for (outgoing, request) in std::mem::take(&mut self.outgoing_requests) {
            let mut result = self.ask_centre(request);
            if loses_answers {
                result = Err(Refusal::new(RefusalKind::Timeout, "no answer"));
            }
            self.step(Input::OutgoingAnswered { outgoing, result });
        }
    }

    pub(crate) fn ask_centre(&mut self, request: Request) -> Answer {
        if let Request::Writes(intents) = request {
            let outcome = |intent| match self.ask_centre(Request::write(intent))? {
                Reply::Written(written) => Ok(written),
                other => panic!("{other:?}"),
            };
            return Ok(Reply::Outcomes(intents.into_iter().map(outcome).collect()));
        }
        if matches!(request, Request::Gap(_) | Request::Backlogs { .. }) {
            return self.ask_centre_port(request);
        }
        let before = number(self.centre.store.published(), "site.count");
        let answer = self.centre.ask(remote(), request);
        self.centre.outputs.clear();
        let after = number(self.centre.store.published(), "site.count");
        self.arrived.extend(after.filter(|_| after != before));
        answer
    }

    fn ask_centre_port(&mut self, request: Request) -> Answer {
        let mut input = Some(Input::Request {
            id: RequestId(u64::MAX),
            caller: remote(),
            principal: None,
            timeout_ms: 1_000,
            request,
        });
        let mut answer = None;
        while let Some(next) = input.take() {
            let mut outputs = Vec::new();
            self.centre
                .store
                .step(self.centre.now, next, Turn::Ends, &mut outputs);
            for output in outputs {
                match output {
                    Output::Persist {
                        commit_group,
                        records,
                        ..
                    } => {
                        self.centre.disk.extend(records);
                        input = Some(Input::Durable { commit_group });
                    }
                    Output::Answer { result, .. } => answer = Some(result),
                    _ => {}
                }
            }
        }
        answer.unwrap()
    }

    /// Appends up to so many revisions to the topic, which drops a repetition if it has the same id and value.
    pub(crate) fn publish(&mut self, revisions: usize) {
        let Some(lacking) = self.store.lacking(0, self.topic_cursor.clone()) else {
            return;
        };
        self.topic_cursor = lacking.cursor;
        let recorded = Recorded::new(&PATTERN.parse().unwrap());
        for pending in lacking.revisions.iter().take(revisions) {
            let nodes = pending
                .payload(&recorded)
                .unwrap()
                .into_iter()
                .flat_map(|payload| payload.nodes);
            for body in nodes
                .filter(|(key, _)| key == "now.count")
                .filter_map(|(_, body)| body)
            {
                let value = body.parse().unwrap();
                match self.topic.range(pending.number()..).next() {
                    Some(known) => assert_eq!(known, (&pending.number(), &value)),
                    None => _ = self.topic.insert(pending.number(), value),
                }
            }
            self.topic_cursor.revision = pending.number();
            self.topic_cursor.position = Some(self.topic.len().to_string());
        }
        self.topic_cursor.differs &= lacking.tree.is_none() || lacking.revisions.len() > revisions;
    }

    /// Lets everything work for some minutes.
    pub(crate) fn catch_up(&mut self) {
        for _ in 0..300 {
            self.persist();
            self.run_work();
            self.round_trip(false);
            self.publish(usize::MAX);
            self.pass_ms(500);
        }
    }

    pub(crate) fn backlogs(&self) -> Vec<BacklogReport> {
        self.store.backlogs(self.now)
    }

    pub(crate) fn problems(&mut self) -> Vec<&'static str> {
        self.store
            .problems(self.now)
            .iter()
            .map(|problem| problem.kind.name())
            .collect()
    }

    /// The labels below `site` at the centre, sorted.
    pub(crate) fn labels_at_centre(&self) -> Vec<String> {
        let site = self.centre.store.published().node(&path("site"));
        let children = site.iter().flat_map(|site| site.children());
        let mut labels: Vec<String> = children.map(|child| child.label().to_string()).collect();
        labels.sort();
        labels
    }
}

fn number(tree: &Snapshot, at: &str) -> Option<i64> {
    tree.node(&path(at))?.value()?.as_int()
}
