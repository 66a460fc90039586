//! A serving process with one store, and the client commands that talk to it.

use std::io::BufReader;
use std::process::ChildStdout;

use dhlrs_broker_testkit::free_ports;
use dhlrs_process_testkit::{ChildProcess, TestNode, eventually};
use serde_json::Value as Json;

use crate::program::Program;

/// The store of every node.
pub(crate) const STORE: &str = "main";

/// A node whose data directory, name and URL outlive its process.
#[derive(Debug)]
pub(crate) struct Node {
    /// `None` while the node is down. It is dropped before the directory of `program`.
    process: Option<TestNode>,
    program: Program,
    name: &'static str,
    arguments: Vec<String>,
    url: String,
    key: String,
}

/// The address of a path in [`STORE`]. The empty path names the store.
pub(crate) fn at(path: &str) -> String {
    match path {
        "" => format!("//{STORE}"),
        _ => format!("//{STORE}/{path}"),
    }
}

/// Waits until the replicas have one state hash.
#[track_caller]
pub(crate) fn meet(replicas: &[&Node]) {
    eventually(|| {
        let hashes = Vec::from_iter(replicas.iter().map(|node| (node.name, node.state_hash())));
        if hashes.iter().all(|(_, hash)| *hash == hashes[0].1) {
            return Ok(());
        }
        Err(format!("the replicas differ: {hashes:?}"))
    });
}

/// Like [`meet`], and checks the number of bag nodes in each replica.
#[track_caller]
pub(crate) fn meet_with(count: usize, replicas: &[&Node]) {
    meet(replicas);
    for replica in replicas {
        assert_eq!(replica.count(), count, "bag nodes at {}", replica.name);
    }
}

impl Node {
    /// Starts a new node on a reserved port, with these arguments of `dhlrs serve` at each start.
    pub(crate) fn new(program: &Program, name: &'static str, arguments: &[&str]) -> Self {
        let [port] = free_ports().unwrap();
        let mut node = Self {
            process: None,
            program: program.clone(),
            name,
            arguments: arguments.iter().copied().map(str::to_owned).collect(),
            url: format!("ws://127.0.0.1:{port}"),
            key: String::new(),
        };
        node.start();
        node
    }

    /// Starts the process, and waits until it listens.
    pub(crate) fn start(&mut self) {
        let name = format!("{}/main", self.name);
        let mut arguments = vec!["--name", &name, "--data", self.name, "--listen", &self.url];
        arguments.extend(self.arguments.iter().map(String::as_str));
        let process = self.program.serve(&arguments);
        self.key = process.ready().expect(self.name).key;
        self.process = Some(process);
    }

    /// Uses the present version of the program from now on.
    pub(crate) fn upgrade(&mut self) {
        self.program.upgrade();
    }

    /// Ends the process with SIGKILL.
    pub(crate) fn kill(&mut self) {
        self.process = None;
    }

    /// Ends the process with SIGTERM. It has to succeed.
    #[track_caller]
    pub(crate) fn terminate(&mut self) {
        self.process.take().unwrap().terminate().expect(self.name);
    }

    pub(crate) const fn name(&self) -> &'static str {
        self.name
    }

    pub(crate) fn url(&self) -> &str {
        &self.url
    }

    pub(crate) fn key(&self) -> &str {
        &self.key
    }

    /// The running process.
    pub(crate) fn process(&self) -> &TestNode {
        self.process.as_ref().expect(self.name)
    }

    /// Runs a client command against this node. It has to succeed; returns its standard output.
    #[track_caller]
    pub(crate) fn ask(&self, arguments: &[&str]) -> String {
        self.ask_on(arguments, "")
    }

    /// Like [`Node::ask`], with this standard input.
    #[track_caller]
    pub(crate) fn ask_on(&self, arguments: &[&str], input: &str) -> String {
        self.program.run_on(&self.via(arguments), input)
    }

    /// Like [`Node::ask`], but returns the standard error of a command that fails.
    pub(crate) fn try_ask(&self, arguments: &[&str]) -> Result<String, String> {
        self.program.try_run(&self.via(arguments), "")
    }

    /// Starts a client command against this node, with pipes. Returns it with its standard output.
    pub(crate) fn spawn(&self, arguments: &[&str]) -> (ChildProcess, BufReader<ChildStdout>) {
        let mut child = self.program.command(&self.via(arguments)).spawn().unwrap();
        let output = child.stdout.take().unwrap();
        (child.into(), BufReader::new(output))
    }

    #[track_caller]
    pub(crate) fn set(&self, path: &str, value: &str) {
        let revisions = self.ask(&["set", &at(path), value]);
        assert_eq!(revisions.lines().count(), 1, "{revisions}");
    }

    /// Retries a write until it is acknowledged, since a grant takes a moment to arrive.
    #[track_caller]
    pub(crate) fn set_when_granted(&self, path: &str) {
        eventually(|| self.try_ask(&["set", &at(path), "1"]));
    }

    /// Sets PREFIX1, PREFIX2 and so on to their numbers.
    #[track_caller]
    pub(crate) fn set_many(&self, prefix: &str, count: usize) {
        self.set_all((1..=count).map(|number| (format!("{prefix}{number}"), number)));
    }

    /// Sets paths with one command, many at once, and checks that each write is acknowledged.
    #[track_caller]
    pub(crate) fn set_all(&self, writes: impl Iterator<Item = (String, usize)>) {
        let lines = Vec::from_iter(writes.map(|(path, value)| format!("{}\t{value}\n", at(&path))));
        let revisions = self.ask_on(&["set", "--stdin"], &lines.concat());
        assert_eq!(
            revisions.lines().count(),
            lines.len(),
            "acknowledged writes"
        );
    }

    /// The number of bag nodes in the tree.
    pub(crate) fn count(&self) -> usize {
        self.ask(&["query", &at("**")]).lines().count()
    }

    pub(crate) fn status(&self) -> Json {
        let status = self.ask(&["status", "--json", "--timeout", "50s"]);
        status.parse().unwrap()
    }

    pub(crate) fn state_hash(&self) -> String {
        self.feeds()["state_hash"].as_str().unwrap().to_owned()
    }

    fn feeds(&self) -> Json {
        self.ask(&["feeds", &at(""), "--json"]).parse().unwrap()
    }

    fn via<'a>(&'a self, arguments: &[&'a str]) -> Vec<&'a str> {
        [arguments, &["--via", &self.url]].concat()
    }
}
