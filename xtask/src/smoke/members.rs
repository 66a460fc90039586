//! The three members of the cluster `shop`, as processes.

use std::path::Path;

use dhlrs_process_testkit::TestNode;

use super::{node::Program, process::of_node};
use crate::XtaskError;

const MEMBERS: usize = 3;

pub(crate) struct Members<'a> {
    folder: &'a Path,
    /// Further arguments of each member.
    arguments: &'a [&'a str],
    pub(crate) urls: [String; MEMBERS],
    /// `None`: the member is stopped.
    processes: [Option<TestNode>; MEMBERS],
}

impl<'a> Members<'a> {
    /// Starts a new cluster, and waits until it is ready.
    pub(crate) fn found(
        program: &Program,
        folder: &'a Path,
        arguments: &'a [&'a str],
    ) -> Result<Self, XtaskError> {
        let ports = dhlrs_broker_testkit::free_ports()
            .map_err(|error| XtaskError::new(format!("no free ports: {error}")))?;
        let mut members = Self {
            folder,
            arguments,
            urls: ports.map(|port| format!("ws://127.0.0.1:{port}")),
            processes: Default::default(),
        };
        (0..MEMBERS).try_for_each(|place| members.start(place, program))?;
        members.await_ready()?;
        Ok(members)
    }

    pub(crate) fn start(&mut self, place: usize, program: &Program) -> Result<(), XtaskError> {
        let name = format!("member{place}");
        let (data, peers) = (self.folder.join(&name), self.urls.join(","));
        let cluster = ["--cluster", "shop", "--peer", &peers];
        let member = [
            "--listen",
            &self.urls[place],
            "--data",
            &data.to_string_lossy(),
        ];
        self.processes[place] =
            Some(program.serve(&name, &[&cluster, &member, self.arguments].concat())?);
        Ok(())
    }

    pub(crate) fn stop(&mut self, place: usize) -> Result<(), XtaskError> {
        self.processes[place]
            .take()
            .map_or(Ok(()), TestNode::terminate)
            .map_err(of_node(&format!("member{place}")))
    }

    pub(crate) fn kill(&mut self, place: usize) {
        self.processes[place] = None;
    }

    pub(crate) fn await_ready(&mut self) -> Result<(), XtaskError> {
        let mut running = self.processes.iter().flatten();
        running
            .try_for_each(|process| process.ready().map(drop))
            .map_err(of_node("a member"))
    }
}
