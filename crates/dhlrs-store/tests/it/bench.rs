//! A store with a log that is a list, a clock that is a number and a caller that is a line of code.

use dhlrs_bag::{Content, Edit, GuardedEdit, MsgId, Value};
use dhlrs_clock::{Stamp, Time};
use dhlrs_identity::PublicKey;
use dhlrs_path::Path;
use dhlrs_policy::Policies;
use dhlrs_resolver::{Limits, Registry, Resolvers};
use dhlrs_store::{Caller, Config, Input, Output, Publication, Recovered, RequestId, Store, Turn};
use dhlrs_wire::{
    Delivery, Extra, Intent, Page, Read, ReadTree, Refusal, RefusalKind, Reply, Request, Revision,
    Selection, View, WriteOutcome,
};

pub(crate) struct Bench {
    pub(crate) store: Store,
    pub(crate) now: Time,
    /// The simulated disk: the records of each commit group.
    pub(crate) disk: Vec<Vec<u8>>,
    /// The checkpoint, and how many records of `disk` it covers.
    pub(crate) image: Option<(Vec<Vec<u8>>, usize)>,
    /// The ticket that is out, if the test holds it back.
    pub(crate) out: Option<(u64, Vec<Vec<u8>>)>,
    /// Tickets go to the disk as soon as they are out.
    pub(crate) at_once: bool,
    pub(crate) syncs: usize,
    /// Whether a restart continues the feed and the shares, as a copy in a browser does.
    pub(crate) continues: bool,
    /// Outputs that the test has not examined yet.
    pub(crate) outputs: Vec<Output>,
    /// The jobs, batches of writes and messages to Raft that the test has not examined yet. `None`: the bench runs each job at
    /// once, and refuses each batch, so that a forward sends its messages one by one.
    pub(crate) held: Option<Vec<Output>>,
    pub(crate) publications: Vec<Publication>,
    /// The functions of the process from its next start on.
    pub(crate) policies: Policies,
    next_request: u64,
}

pub(crate) fn config(logged: bool) -> Config {
    let node = "base/main".parse().unwrap();
    let mut config = Config::new(node, "orders".parse().unwrap(), [7; 32]);
    config.logged = logged;
    config
}

pub(crate) fn resolvers() -> Resolvers {
    Resolvers::new(Registry::new(), Limits::default())
}

pub(crate) fn path(text: &str) -> Path<'static> {
    text.parse().unwrap()
}

pub(crate) fn set(at: &str, content: impl Into<Content>) -> GuardedEdit {
    Edit::set(path(at), content).into()
}

pub(crate) fn remote() -> Caller {
    let neighbour = Some(PublicKey::from_bytes([1; 32]));
    Caller {
        neighbour,
        is_here: false,
        ..Caller::own("laptop/cli".parse().unwrap())
    }
}

pub(crate) fn local() -> Caller {
    Caller::own("base/main".parse().unwrap())
}

impl Bench {
    /// An open store with a log.
    pub(crate) fn logged() -> Self {
        Self::of(config(true), resolvers())
    }

    /// An open store without one.
    pub(crate) fn in_memory() -> Self {
        Self::of(config(false), resolvers())
    }

    pub(crate) fn of(config: Config, resolvers: Resolvers) -> Self {
        Self::publishing(config, resolvers, Vec::new())
    }

    pub(crate) fn publishing(
        config: Config,
        resolvers: Resolvers,
        publications: Vec<Publication>,
    ) -> Self {
        let logged = config.logged;
        let mut store = Store::new(config, resolvers).unwrap();
        store.publish(&publications).unwrap();
        let mut bench = Self {
            store,
            publications,
            now: Time {
                wall_ms: 1_000_000,
                monotonic_ms: 1_000,
            },
            disk: Vec::new(),
            image: None,
            out: None,
            at_once: true,
            syncs: 0,
            continues: false,
            outputs: Vec::new(),
            held: None,
            policies: Policies::default(),
            next_request: 0,
        };
        if logged {
            bench.recover();
        }
        bench
    }

    /// The process dies: what is not on disk is gone. A new one opens the same log.
    pub(crate) fn restart(&mut self) {
        self.restart_as(config(true), resolvers());
    }

    pub(crate) fn restart_as(&mut self, mut config: Config, resolvers: Resolvers) {
        config.entropy = *blake3::hash(&config.entropy).as_bytes();
        config.entropy[0] ^= u8::try_from(self.syncs % 256).unwrap();
        self.store = Store::new(config, resolvers).unwrap();
        self.store.publish(&self.publications).unwrap();
        self.store.set_policies(self.policies.clone());
        if self.continues {
            self.store.continue_feed_and_shares();
        }
        self.out = None;
        self.outputs.clear();
        self.recover();
    }

    /// Hands the log to the store, as at opening and after a fence.
    pub(crate) fn recover(&mut self) {
        let mut covered = 0;
        if let Some((chunks, covers)) = self.image.clone() {
            covered = covers;
            for chunk in chunks {
                let chunk = Recovered::Image(chunk);
                self.handle(Input::Recovered { chunk, last: false });
            }
        }
        let records = self.disk[covered..].to_vec();
        let chunk = Recovered::Records(records);
        self.handle(Input::Recovered { chunk, last: true });
    }

    pub(crate) fn handle(&mut self, input: Input) {
        let mut outputs = Vec::new();
        self.store.step(self.now, input, Turn::Ends, &mut outputs);
        self.execute(outputs);
    }

    pub(crate) fn write_with(
        &mut self,
        caller: Caller,
        intent: Intent,
        extras: Vec<Extra>,
    ) -> RequestId {
        self.request_of(caller, Request::write(Intent { extras, ..intent }))
    }

    /// The outputs that were held since the last call. The bench holds such outputs from now on.
    pub(crate) fn take_held(&mut self) -> Vec<Output> {
        self.held.replace(Vec::new()).unwrap_or_default()
    }

    fn execute(&mut self, outputs: impl IntoIterator<Item = Output>) {
        let mut results = Vec::new();
        for output in outputs {
            match output {
                Output::Persist {
                    commit_group,
                    records,
                    ..
                } => {
                    assert!(self.out.is_none(), "one ticket is out at a time");
                    self.out = Some((commit_group, records));
                }
                Output::Checkpoint { image, .. } => {
                    let chunks = image.chunks().map(Result::unwrap).collect();
                    self.image = Some((chunks, self.disk.len()));
                    self.outputs.push(Output::Warning("checkpoint".to_owned()));
                }
                Output::Work(_)
                | Output::Strong(_)
                | Output::OutgoingRequest {
                    request: Request::Writes(_),
                    ..
                } if let Some(held) = &mut self.held => held.push(output),
                Output::Work(work) => results.extend(work.run().map(Input::Worked)),
                Output::OutgoingRequest {
                    outgoing,
                    request: Request::Writes(_),
                    ..
                } => {
                    let result = Err(Refusal::new(RefusalKind::TooLarge, "no batches"));
                    results.push(Input::OutgoingAnswered { outgoing, result });
                }
                Output::Prolonged(_) => {}
                other => self.outputs.push(other),
            }
        }
        for input in results {
            self.handle(input);
        }
        if self.at_once && self.out.is_some() {
            self.sync();
        }
    }

    /// The ticket that is out reaches the disk.
    pub(crate) fn sync(&mut self) {
        let (commit_group, records) = self.out.take().expect("a ticket is out");
        self.disk.extend(records);
        self.syncs += 1;
        self.handle(Input::Durable { commit_group });
    }

    pub(crate) fn request_of(&mut self, caller: Caller, request: Request) -> RequestId {
        self.next_request += 1;
        let id = RequestId(self.next_request);
        self.handle(Input::Request {
            id,
            caller,
            timeout_ms: 5_000,
            request,
            principal: None,
        });
        id
    }

    /// The answer to a request, if it has come.
    pub(crate) fn answer(&mut self, request: RequestId) -> Option<Result<Reply, Refusal>> {
        let is_answer =
            |output: &Output| matches!(output, Output::Answer { id, .. } if *id == request);
        let place = self.outputs.iter().position(is_answer)?;
        match self.outputs.remove(place) {
            Output::Answer { result, .. } => Some(result),
            _ => unreachable!(),
        }
    }

    #[track_caller]
    pub(crate) fn ask(&mut self, caller: Caller, request: Request) -> Result<Reply, Refusal> {
        let id = self.request_of(caller, request);
        self.answer(id).expect("an answer at once")
    }

    #[track_caller]
    pub(crate) fn open_session(&mut self) -> [u8; 16] {
        match self.ask(remote(), Request::OpenSession) {
            Ok(Reply::Session { session }) => session,
            other => panic!("{other:?}"),
        }
    }

    /// A write of the process itself.
    #[track_caller]
    pub(crate) fn write(&mut self, edits: Vec<GuardedEdit>) -> Result<WriteOutcome, Refusal> {
        let request = Request::Write(Box::new(intent([0; 16], 0, edits)));
        self.ask(local(), request).map(written)
    }

    #[track_caller]
    pub(crate) fn set(&mut self, at: &str, content: impl Into<Content>) -> u64 {
        self.write(vec![set(at, content)]).unwrap().revision.number
    }

    /// A transaction of the process itself: these edits, and then these adds.
    pub(crate) fn write_and_add(
        &mut self,
        edits: Vec<GuardedEdit>,
        adds: &[(&str, Value)],
    ) -> Result<WriteOutcome, Refusal> {
        let adds = adds.iter().map(|(at, amount)| Extra::Add {
            path: path(at),
            amount: amount.clone(),
        });
        let id = self.write_with(local(), intent([0; 16], 0, edits), adds.collect());
        self.answer(id).expect("an answer at once").map(written)
    }

    pub(crate) fn add(
        &mut self,
        at: &str,
        amount: impl Into<Value>,
    ) -> Result<WriteOutcome, Refusal> {
        self.write_and_add(Vec::new(), &[(at, amount.into())])
    }

    /// Binds a policy to a pattern. Null removes the binding.
    pub(crate) fn bind(&mut self, pattern: &str, policy: impl Into<Value>) {
        let binding = (format!("merge:{pattern}").parse().unwrap(), policy.into());
        let (path, attributes) = (Path::ROOT, [binding].into_iter().collect());
        self.write(vec![Edit::SetAttributes { path, attributes }.into()])
            .unwrap();
    }

    pub(crate) fn remove(&mut self, at: &str) {
        self.write(vec![Edit::Remove { path: path(at) }.into()])
            .unwrap();
    }

    /// Writes without waiting for the answer.
    pub(crate) fn set_later(&mut self, at: &str, content: impl Into<Content>) {
        let intent = intent([0; 16], 0, vec![set(at, content)]);
        self.request_of(local(), Request::Write(Box::new(intent)));
    }

    pub(crate) fn shown(&self, at: &str) -> Option<String> {
        self.store.published().get(at).map(ToString::to_string)
    }

    #[track_caller]
    pub(crate) fn read(&mut self, at: &str, depth: u16, view: View) -> Result<Page, Refusal> {
        let request = read(at, depth, view);
        self.ask(local(), request).map(page)
    }

    pub(crate) fn deliveries(&mut self, watch: RequestId) -> Vec<Delivery> {
        let mut found = Vec::new();
        let mut rest = Vec::new();
        for output in self.outputs.drain(..) {
            match output {
                Output::Deliver { id, delivery } if id == watch => found.push(delivery),
                other => rest.push(other),
            }
        }
        self.outputs = rest;
        found
    }

    pub(crate) fn revision(&self) -> Revision {
        self.store.revision()
    }

    pub(crate) fn pass_ms(&mut self, ms: u64) {
        self.now = self.now.plus_ms(ms);
        self.handle(Input::Tick);
    }

    pub(crate) fn problems(&mut self) -> Vec<&'static str> {
        self.store
            .problems(self.now)
            .iter()
            .map(|problem| problem.kind.name())
            .collect()
    }

    pub(crate) fn warnings(&mut self) -> Vec<String> {
        let warning = |output: &Output| match output {
            Output::Warning(text) => Some(text.clone()),
            _ => None,
        };
        self.outputs.iter().filter_map(warning).collect()
    }
}

pub(crate) fn intent(session: [u8; 16], counter: u64, edits: Vec<GuardedEdit>) -> Intent {
    Intent {
        msg_id: MsgId { session, counter },
        edits,
        atomic: true,
        incarnation: None,
        reason: None,
        stamp: Stamp::ZERO,
        cause: Vec::new(),
        emitted: Vec::new(),
        extras: Vec::new(),
    }
}

pub(crate) fn counted(session: [u8; 16], counter: u64, edits: Vec<GuardedEdit>) -> Request {
    Request::Write(Box::new(intent(session, counter, edits)))
}

pub(crate) fn read(at: &str, depth: u16, view: View) -> Request {
    Request::Read(Box::new(Read {
        selection: Selection::Path(path(at)),
        depth,
        view,
        arguments: dhlrs_bag::Attributes::new(),
        tree: ReadTree::Present,
    }))
}

#[track_caller]
pub(crate) fn written(reply: Reply) -> WriteOutcome {
    match reply {
        Reply::Written(written) => written,
        other => panic!("{other:?}"),
    }
}

#[track_caller]
pub(crate) fn page(reply: Reply) -> Page {
    match reply {
        Reply::Page(page) => *page,
        other => panic!("{other:?}"),
    }
}
