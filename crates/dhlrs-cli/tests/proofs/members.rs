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
    pub(crate) urls: [String; MEMBERS],
    /// `None`: the member is stopped.
    processes: [Option<TestNode>; MEMBERS],
}

impl<'a> Members<'a> {
    /// Starts a new cluster in the directory of the program, and waits until it is ready.
    pub(crate) fn found(program: &Program, arguments: &'a [&'a str]) -> Self {
        let ports = free_ports().unwrap();
        let mut members = Self {
            folder: program.folder().to_owned(),
            arguments,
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

    fn spawn(&mut self, index: usize, program: &Program) {
        let data = self.folder.join(format!("member{index}"));
        let cluster = ["--cluster", "shop", "--peer", &self.urls.join(",")];
        let member = [
            "--listen",
            &self.urls[index],
            "--data",
            data.to_str().unwrap(),
        ];
        self.processes[index] = Some(program.serve(&[&cluster, &member, self.arguments].concat()));
    }

    fn await_ready(&self) {
        for process in self.processes.iter().flatten() {
            process.ready().unwrap();
        }
    }
}
