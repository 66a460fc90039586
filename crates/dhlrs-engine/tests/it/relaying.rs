//! Processes in a line: batches of writes, relaying, and messages that a process cannot decode.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use dhlrs_bag::Edit;
use dhlrs_clock::Time;
use dhlrs_engine::{CallId, Config, Engine, Input, Output, Turn, Write};
use dhlrs_identity::{KeyedHashSigner, KeyedHashVerifier, PublicKey};
use dhlrs_link::{LinkId, LinkInput, LinkOutput, Links, Medium, Side};
use dhlrs_path::NodeName;
use dhlrs_wire::{
    Delivery, Extra, HOPS_MAX, Incarnation, Kinds, Message, Note, NoteKind, Refusal, RefusalCause,
    RefusalKind, Reply, Request, RequestMessage, Revision, Route, Selection, Watch, WriteOutcome,
};
use proptest::prelude::*;

use crate::wires::STREAM;

/// The body of no request, reply or delivery.
const UNKNOWN: &[u8] = &[99, 1, 2, 3];

/// For [`Line::new`].
const PLAYED: bool = true;
const ENGINE: bool = false;

enum Process {
    Engine(Box<Engine>),
    /// Played by the test: it sends bytes.
    Played(Box<Links>),
}

/// Processes `m0/p`, `m1/p` and so on, each linked to the next. Link n joins processes n - 1 and n.
struct Line {
    processes: Vec<Process>,
    inputs: VecDeque<(usize, LinkInput)>,
    /// The messages received by the processes that the test simulates.
    received: Vec<VecDeque<Bytes>>,
    answers: Vec<Result<Reply, Refusal>>,
    ended: usize,
}

fn name(at: usize) -> NodeName {
    format!("m{at}/p").parse().unwrap()
}

impl Line {
    fn new(played: &[bool]) -> Self {
        let mut line = Self {
            processes: Vec::new(),
            inputs: VecDeque::new(),
            received: vec![VecDeque::new(); played.len()],
            answers: Vec::new(),
            ended: 0,
        };
        for (at, is_played) in played.iter().enumerate() {
            let entropy = [at as u8 + 1; 32];
            let signer = Arc::new(KeyedHashSigner::new(
                [5; 32],
                PublicKey::from_bytes(entropy),
            ));
            let verifier = Arc::new(KeyedHashVerifier::new([5; 32]));
            let link = dhlrs_link::Config::new(name(at));
            line.processes.push(if *is_played {
                Process::Played(Box::new(Links::new(link, signer, verifier, entropy)))
            } else {
                Process::Engine(Box::new(Engine::new(Config {
                    link,
                    signer,
                    verifier,
                    announced: true,
                    entropy,
                })))
            });
        }
        for at in 1..played.len() {
            let link = LinkId::new(at as u64);
            for (at, side) in [
                (at - 1, Side::connected()),
                (at, Side::Accepted { open: true }),
            ] {
                let capability = STREAM;
                line.inputs.push_back((
                    at,
                    LinkInput::Opened {
                        link,
                        medium: Medium::Local,
                        capability,
                        side,
                    },
                ));
            }
            line.run();
        }
        for (at, is_played) in played.iter().enumerate() {
            if *is_played {
                let node = name(at);
                let own = Message::Announce(vec![Route { node, hops: 0 }]);
                line.send(at, own.encode().unwrap());
            }
        }
        line.received.iter_mut().for_each(VecDeque::clear);
        line
    }

    fn run(&mut self) {
        while let Some((at, input)) = self.inputs.pop_front() {
            match &mut self.processes[at] {
                Process::Engine(engine) => {
                    let mut outputs = Vec::new();
                    engine.step(
                        Time::default(),
                        Input::Link(input),
                        Turn::Ends,
                        &mut outputs,
                    );
                    self.done(at, outputs);
                }
                Process::Played(links) => {
                    let mut outputs = Vec::new();
                    links.handle(Time::default(), input, &mut outputs);
                    self.played(at, outputs);
                }
            }
        }
    }

    fn done(&mut self, at: usize, outputs: Vec<Output>) {
        for output in outputs {
            match output {
                Output::Send { link, frame } => self.carry(at, link, frame),
                Output::LinkDown { .. } => self.ended += 1,
                Output::Answer { result, .. } => self.answers.push(result),
                _ => {}
            }
        }
    }

    fn played(&mut self, at: usize, outputs: Vec<LinkOutput>) {
        for output in outputs {
            match output {
                LinkOutput::Send { link, frame } => self.carry(at, link, frame),
                LinkOutput::Down { .. } => self.ended += 1,
                LinkOutput::Message { message, .. } => self.received[at].push_back(message),
                _ => {}
            }
        }
    }

    fn carry(&mut self, at: usize, link: LinkId, bytes: Bytes) {
        let right = link.get() as usize;
        let other = if at == right { right - 1 } else { right };
        self.inputs
            .push_back((other, LinkInput::Frame { link, bytes }));
        self.inputs
            .push_back((at, LinkInput::Sent { link, frames: 1 }));
    }

    /// Lets a process that the test plays send this to its one neighbour.
    fn send(&mut self, at: usize, message: Vec<u8>) {
        let Process::Played(links) = &mut self.processes[at] else {
            panic!("an engine decides for itself");
        };
        let peer = links.peers().next().unwrap().clone();
        let mut outputs = Vec::new();
        links
            .send(Time::default(), &peer, message.into(), &mut outputs)
            .unwrap();
        self.played(at, outputs);
        self.run();
    }

    /// The next message that came to a process that the test plays.
    #[track_caller]
    fn next(&mut self, at: usize) -> Bytes {
        assert_eq!(self.ended, 0, "a link has ended");
        let Some(message) = self.received[at].pop_front() else {
            panic!("nothing has come");
        };
        message
    }

    #[track_caller]
    fn next_known(&mut self, at: usize) -> Message {
        Message::decode(&self.next(at)).unwrap()
    }

    /// The number under which a request came.
    #[track_caller]
    fn next_request(&mut self, at: usize) -> u64 {
        match self.next_known(at) {
            Message::Request(request) => request.id,
            other => panic!("{other:?}"),
        }
    }

    #[track_caller]
    fn refuses(&mut self, at: usize, id: u64, decoder: usize) {
        let Message::Reply { id: of, result } = self.next_known(at) else {
            panic!("no answer");
        };
        assert_eq!(of, id);
        names(&result.unwrap_err(), decoder);
    }
}

#[track_caller]
fn names(refusal: &Refusal, decoder: usize) {
    assert_eq!(refusal.specific_cause(), Some(RefusalCause::CannotDecode));
    let start = format!("{} cannot decode ", name(decoder));
    assert!(refusal.message().starts_with(&start), "{refusal}");
}

fn known(id: u64, target: usize, request: Request) -> Vec<u8> {
    let message = RequestMessage {
        id,
        source: name(0),
        target: name(target),
        store: Some("orders".parse().unwrap()),
        hops: HOPS_MAX,
        timeout_ms: 5_000,
        principal: None,
        senders: Vec::new(),
        scopes: Vec::new(),
        request,
    };
    Message::Request(Box::new(message)).encode().unwrap()
}

/// A request whose body is made by hand.
fn asks(id: u64, target: usize, body: &[u8]) -> Vec<u8> {
    let mut bytes = known(id, target, Request::Checkpoint);
    // The op is the last byte.
    bytes.pop();
    bytes.extend_from_slice(body);
    bytes
}

fn watching() -> Reply {
    let from = Revision {
        incarnation: Incarnation(1),
        number: 1,
    };
    Reply::Watching { from, node: None }
}

fn replies(id: u64, reply: Reply) -> Vec<u8> {
    let result = Ok(Box::new(reply));
    Message::Reply { id, result }.encode().unwrap()
}

/// A reply whose body is made by hand.
fn answers(id: u64, body: &[u8]) -> Vec<u8> {
    [&[2, id.try_into().unwrap()], body].concat()
}

/// A delivery whose body is made by hand.
fn delivers(id: u64, body: &[u8]) -> Vec<u8> {
    [&[3, id.try_into().unwrap()], body].concat()
}

#[test]
fn an_undecodable_request_is_refused_by_the_first_process_and_its_link_goes_on() {
    let mut line = Line::new(&[PLAYED, ENGINE, PLAYED]);
    for target in [1, 2] {
        line.send(0, asks(target as u64, target, UNKNOWN));
        line.refuses(0, target as u64, 1);
    }
    assert!(line.received[2].is_empty());
    line.send(0, known(3, 2, Request::Checkpoint));
    line.next_request(2);
}

#[test]
fn an_undecodable_answer_or_delivery_fails_only_its_request() {
    let mut line = Line::new(&[PLAYED, ENGINE, PLAYED]);
    line.send(0, known(7, 2, Request::Checkpoint));
    let id = line.next_request(2);
    line.send(2, answers(id, UNKNOWN));
    line.refuses(0, 7, 1);
    assert_eq!(line.next_known(2), Message::Cancel { id });

    let watch = Watch {
        selection: Selection::Path("a".parse().unwrap()),
        from: None,
        kinds: Kinds(Default::default()),
        credit: 1,
        node: None,
    };
    line.send(0, known(8, 2, Request::Watch(Box::new(watch))));
    let id = line.next_request(2);
    line.send(2, replies(id, watching()));
    assert_eq!(line.next(0), replies(8, watching()));
    line.send(2, delivers(id, UNKNOWN));
    let Message::Deliver { id: 8, delivery } = line.next_known(0) else {
        panic!("the stream goes on");
    };
    let Delivery::Ended(refusal) = *delivery else {
        panic!("{delivery:?}");
    };
    names(&refusal, 1);
    assert_eq!(line.next_known(2), Message::Cancel { id });
}

fn written(number: u64) -> WriteOutcome {
    WriteOutcome::at(Revision {
        incarnation: Incarnation(1),
        number,
    })
}

#[test]
fn a_relay_passes_the_details_of_an_outcome() {
    let mut outcome = written(1);
    outcome.changed = Some(true);
    outcome.refusals = vec![Refusal::bag_with_nodes("a").of_edit(2)];
    outcome.notes = vec![Note::new(
        NoteKind::EditsDismissed,
        &"a".parse().unwrap(),
        "split",
    )];
    let mut line = Line::new(&[PLAYED, ENGINE, PLAYED]);
    line.send(0, known(7, 2, Request::Checkpoint));
    let id = line.next_request(2);
    line.send(2, replies(id, Reply::Written(outcome.clone())));
    assert_eq!(line.next(0), replies(7, Reply::Written(outcome)));
}

/// Lets process 0 write to process 1.
fn write(line: &mut Line, call: u64, extras: Vec<Extra>) {
    let input = Input::Write {
        call: CallId(call),
        target: "m1/p/orders".parse().unwrap(),
        write: Write {
            edits: vec![Edit::set("a".parse().unwrap(), 1).into()],
            atomic: true,
            incarnation: None,
            reason: None,
            emitted: Vec::new(),
            extras,
        },
        principal: None,
        cause: Vec::new(),
        timeout_ms: 5_000,
    };
    let Process::Engine(engine) = &mut line.processes[0] else {
        panic!("it is an engine");
    };
    let mut outputs = Vec::new();
    engine.step(Time::default(), input, Turn::Ends, &mut outputs);
    line.done(0, outputs);
    line.run();
}

#[test]
fn an_undecodable_write_fails_alone_and_gives_up_its_counter() {
    let mut line = Line::new(&[ENGINE, PLAYED]);
    let (path, revision) = ("a".parse().unwrap(), 1.into());
    write(&mut line, 1, vec![Extra::Unchanged { path, revision }]);
    write(&mut line, 2, Vec::new());
    let id = line.next_request(1);
    line.send(1, replies(id, Reply::Session { session: [1; 16] }));
    let id = line.next_request(1);
    let refusal = Refusal::cannot_decode("m1/p", "the request", "too deep");
    line.send(
        1,
        Message::answer(id, Err(refusal.clone())).encode().unwrap(),
    );
    assert_eq!(line.answers, [Err(refusal)]);
    let mut edits_by_counter = [0; 2].map(|_| match &line.next_known(1) {
        Message::Request(message) if let Request::Write(intent) = &message.request => {
            (intent.msg_id.counter, intent.edits.len())
        }
        other => panic!("{other:?}"),
    });
    edits_by_counter.sort_unstable();
    assert_eq!(edits_by_counter, [(1, 0), (2, 1)]);
}

#[test]
fn a_neighbour_that_sends_an_invalid_header_is_left() {
    let mut line = Line::new(&[PLAYED, ENGINE]);
    line.send(0, UNKNOWN.to_vec());
    assert_eq!(line.ended, 2, "both sides know");
}

proptest! {
    #[test]
    fn whatever_follows_a_good_header_ends_no_link(
        body in prop::collection::vec(any::<u8>(), 0..200),
        target in 1usize..4,
    ) {
        let mut line = Line::new(&[PLAYED, ENGINE, ENGINE, PLAYED]);
        line.send(0, known(1, 3, Request::Checkpoint));
        let id = line.next_request(3);
        line.send(0, asks(2, target, &body));
        line.send(3, answers(id, &body));
        line.send(3, delivers(id, &body));
        prop_assert_eq!(line.ended, 0);
    }
}

/// Lets three writes wait for their session, and returns the number of the request that then carries them.
fn three_in_bulk(line: &mut Line) -> u64 {
    (1..=3).for_each(|call| write(line, call, Vec::new()));
    let id = line.next_request(1);
    line.send(1, replies(id, Reply::Session { session: [1; 16] }));
    next_bulk(line)
}

fn next_bulk(line: &mut Line) -> u64 {
    let Message::Request(head) = line.next_known(1) else {
        panic!("no request");
    };
    let Request::Writes(intents) = &head.request else {
        panic!("no writes");
    };
    assert!(intents.iter().map(|intent| intent.msg_id.counter).eq(1..=3));
    head.id
}

fn refusal(id: u64, kind: RefusalKind) -> Vec<u8> {
    let result = Err(Box::new(Refusal::new(kind, "no")));
    Message::Reply { id, result }.encode().unwrap()
}

#[test]
fn each_write_of_a_bulk_gets_its_own_answer() {
    let mut line = Line::new(&[ENGINE, PLAYED]);
    let id = three_in_bulk(&mut line);
    let outcomes = vec![
        Ok(written(1)),
        Err(Refusal::new(RefusalKind::ThroughScalar, "no")),
        Ok(written(2)),
    ];
    line.send(1, replies(id, Reply::Outcomes(outcomes.clone())));
    assert_eq!(
        line.answers,
        Vec::from_iter(outcomes.into_iter().map(|own| own.map(Reply::Written)))
    );
}

#[test]
fn a_bulk_that_a_forgotten_session_has_refused_is_sent_again_whole() {
    let mut line = Line::new(&[ENGINE, PLAYED]);
    let id = three_in_bulk(&mut line);
    line.send(1, refusal(id, RefusalKind::UnknownSession));
    let id = line.next_request(1);
    line.send(1, replies(id, Reply::Session { session: [2; 16] }));
    next_bulk(&mut line);
    assert_eq!(line.answers, []);
}

#[test]
fn a_bulk_that_fails_as_a_whole_is_sent_again_write_by_write() {
    for kind in [RefusalKind::Unsupported, RefusalKind::Denied] {
        let mut line = Line::new(&[ENGINE, PLAYED]);
        let id = three_in_bulk(&mut line);
        line.send(1, refusal(id, kind));
        let counters = [0; 3].map(|_| match &line.next_known(1) {
            Message::Request(message) if let Request::Write(intent) = &message.request => {
                intent.msg_id.counter
            }
            other => panic!("{other:?}"),
        });
        assert_eq!((counters, line.answers.len()), ([1, 2, 3], 0));
    }
}

#[test]
fn a_process_without_relay_refuses_a_request_for_its_other_neighbour() {
    let mut line = Line::new(&[PLAYED, ENGINE, PLAYED]);
    if let Process::Engine(engine) = &mut line.processes[1] {
        engine.set_relaying(dhlrs_engine::Relaying::Never);
    }
    line.send(0, known(7, 2, Request::OpenSession));
    let Message::Reply { id: 7, result } = line.next_known(0) else {
        panic!("no answer");
    };
    assert_eq!(result.unwrap_err().kind(), RefusalKind::NoRoute);
    assert!(line.received[2].is_empty());
}
