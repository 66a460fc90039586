//! A client that keeps writes in flight through a neighbour, and asks again until each has an answer.

use std::collections::BTreeSet;
use std::io::Write;
use std::process::ChildStdin;

use dhlrs_process_testkit::ChildProcess;

use crate::served::Served;

pub(crate) struct Client {
    process: ChildProcess,
    lines: ChildStdin,
    target: String,
    acknowledged: BTreeSet<String>,
    pub(crate) written: u64,
}

impl Client {
    /// Writes to the store `field` of this process, through another one.
    pub(crate) fn new(through: &Served, target: &str) -> Self {
        // A node is ready before its links are up.
        through.run(&["wait", &format!("{target}/field"), "--timeout", "120s"]);
        let mut set = through.command(&["set", "--stdin", "--timeout", "120s"]);
        let mut process = ChildProcess::spawn(&mut set).unwrap();
        Self {
            lines: process.stdin.take().unwrap(),
            process,
            target: format!("{target}/field/"),
            acknowledged: BTreeSet::new(),
            written: 0,
        }
    }

    /// Sends a write to the next path below a bag.
    pub(crate) fn write(&mut self, bag: &str) {
        let (target, number) = (&self.target, self.written);
        writeln!(
            self.lines,
            "{target}{bag}.k{}.v{number}\t{number}",
            number % 7
        )
        .unwrap();
        self.written += 1;
    }

    /// Writes that were acknowledged.
    pub(crate) fn heard(&self) -> u64 {
        self.acknowledged.len() as u64
    }

    /// Waits for the next acknowledgement.
    pub(crate) fn hear(&mut self) {
        let line = self.process.line().unwrap();
        let (_, address) = line.trim_end().split_once('\t').unwrap();
        let path = address.strip_prefix(&self.target).unwrap().to_owned();
        assert!(self.acknowledged.insert(path), "twice: {line}");
    }

    /// Waits for all that are in flight, and for the end of the program.
    pub(crate) fn finish(mut self) {
        (self.heard()..self.written).for_each(|_| self.hear());
        drop(self.lines);
        let done = self.process.finish().unwrap();
        let errors = String::from_utf8(done.stderr).unwrap();
        assert!(done.status.success(), "{errors}");
    }
}
