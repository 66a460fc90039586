//! The three members of the cluster `shop`, as processes.

use std::path::PathBuf;

use dhlrs_broker_testkit::free_ports;
use dhlrs_process_testkit::TestNode;

use crate::program::Program;

pub(crate) const MEMBERS: usize = 3;

pub(crate) struct Members<'a> {
    /// The parent of the data directories.
    folder: PathBuf,
    /// Further arguments of each member.
    arguments: &'a [&'a str],
    /// The HTTP port of each member. `None`: they serve no HTTP.
    http_ports: Option<[u16; MEMBERS]>,
    pub(crate) urls: [String; MEMBERS],
    /// `None`: the member is stopped.
    processes: [Option<TestNode>; MEMBERS],
}

impl<'a> Members<'a> {
    /// Starts a new cluster in the directory of the program, and waits until it is ready.
    pub(crate) fn found(program: &Program, arguments: &'a [&'a str]) -> Self {
        Self::new(program, arguments, None)
    }

    /// Like [`Members::found`], with an HTTP port for each member.
    pub(crate) fn found_with_http(program: &Program, ports: [u16; MEMBERS]) -> Self {
        Self::new(program, &[], Some(ports))
    }

    fn new(
        program: &Program,
        arguments: &'a [&'a str],
        http_ports: Option<[u16; MEMBERS]>,
    ) -> Self {
        let ports = free_ports().unwrap();
        let mut members = Self {
            folder: program.folder().to_owned(),
            arguments,
            http_ports,
            urls: ports.map(|port| format!("ws://127.0.0.1:{port}")),
            processes: Default::default(),
        };
        for index in 0..MEMBERS {
            members.spawn(index, program);
        }
        members.await_ready();
        members
    }

    /// Starts a stopped member, and waits until it is ready.
    pub(crate) fn start(&mut self, index: usize, program: &Program) {
        self.spawn(index, program);
        self.await_ready();
    }

    pub(crate) fn stop(&mut self, index: usize) {
        self.processes[index].take().unwrap().terminate().unwrap();
    }

    pub(crate) fn kill(&mut self, index: usize) {
        self.processes[index] = None;
    }

    /// The running process of a member.
    pub(crate) fn process(&self, index: usize) -> &TestNode {
        self.processes[index].as_ref().unwrap()
    }

    /// Starts a stopped member, and does not wait for it.
    pub(crate) fn spawn(&mut self, index: usize, program: &Program) {
        let data = self.folder.join(format!("member{index}"));
        let cluster = ["--cluster", "shop", "--peer", &self.urls.join(",")];
        let member = [
            "--listen",
            &self.urls[index],
            "--data",
            data.to_str().unwrap(),
        ];
        let http = self
            .http_ports
            .map(|ports| format!("--http=127.0.0.1:{}", ports[index]));
        let mut arguments = [&cluster, &member, self.arguments].concat();
        arguments.extend(http.as_deref());
        self.processes[index] = Some(program.serve(&arguments));
    }

    fn await_ready(&self) {
        for process in self.processes.iter().flatten() {
            process.ready().unwrap();
        }
    }
}
