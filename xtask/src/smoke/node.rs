//! A serving process with one store, and the client commands that talk to it.

use std::{
    fmt::{self, Write},
    fs::{self, File},
    io::BufReader,
    ops::AddAssign,
    path::{Path, PathBuf},
    process::{ChildStdout, Command, Stdio},
};

use dhlrs_process_testkit::{ChildProcess, TestNode};

use super::process::{Files, Process, of_node};
use crate::XtaskError;

/// The store of every node.
pub(crate) const STORE: &str = "main";
const IDENTITY: &str = "client.key";
const UNTIL_STDIN_ENDS: &str = "--until-stdin-ends";

/// The program under test, and the directory in which its processes run and leave their files.
#[derive(Debug, Clone)]
pub(crate) struct Program {
    path: PathBuf,
    folder: PathBuf,
    /// Whether `dhlrs serve` knows `--until-stdin-ends`. Version 24864c5 does not.
    knows_until_stdin_ends: bool,
}

/// A node whose data directory, name and URL outlive its process.
#[derive(Debug)]
pub(crate) struct Node {
    program: Program,
    name: &'static str,
    arguments: Vec<String>,
    url: String,
    key: String,
    /// Number of starts. Each one has its own output files.
    starts: u32,
    /// `None` while the node is down.
    process: Option<TestNode>,
}

/// Acknowledged writes, and the first error if others were not acknowledged.
#[derive(Debug, Default)]
pub(crate) struct Written {
    pub(crate) acknowledged: usize,
    error: Option<String>,
}

impl Program {
    /// Makes the directory.
    pub(crate) fn new(path: &Path, folder: PathBuf) -> Result<Self, XtaskError> {
        fs::create_dir(&folder).map_err(|error| XtaskError::io("cannot make", &folder, error))?;
        let mut program = Self {
            path: path.to_owned(),
            folder,
            knows_until_stdin_ends: false,
        };
        let help = program.run(&["serve", "--help"])?;
        program.knows_until_stdin_ends = help.contains(UNTIL_STDIN_ENDS);
        Ok(program)
    }

    /// Runs a client command to its end. Returns its standard output if it succeeded.
    pub(crate) fn run(&self, arguments: &[&str]) -> Result<String, XtaskError> {
        self.run_on(arguments, "")
    }

    /// Like [`Program::run`], with this standard input.
    pub(crate) fn run_on(&self, arguments: &[&str], input: &str) -> Result<String, XtaskError> {
        let (process, succeeded) = self.run_with(arguments, input)?;
        match succeeded {
            true => self.client_files().out(),
            false => Err(process.error("failed")),
        }
    }

    /// Whether this version has a subcommand.
    pub(crate) fn knows(&self, subcommand: &str) -> Result<bool, XtaskError> {
        Ok(self.run_with(&[subcommand, "--help"], "")?.1)
    }

    /// Starts `dhlrs serve`, and does not wait for it. Its log goes to `NAME.err`.
    pub(crate) fn serve(&self, name: &str, arguments: &[&str]) -> Result<TestNode, XtaskError> {
        let mut command = self.command(&["serve"]);
        command.args(arguments).stdin(Stdio::piped());
        if self.knows_until_stdin_ends {
            // The node then ends with this process, however that ends.
            command.arg(UNTIL_STDIN_ENDS);
        }
        let files = Files::new(&self.folder, name);
        files.start_node(&mut command).map_err(of_node(name))
    }

    /// Runs a client command with this input. `true` if it succeeded.
    fn run_with(&self, arguments: &[&str], input: &str) -> Result<(Process, bool), XtaskError> {
        let file = self.folder.join("client.in");
        fs::write(&file, input).map_err(|error| XtaskError::io("cannot write", &file, error))?;
        let input =
            File::open(&file).map_err(|error| XtaskError::io("cannot open", &file, error))?;
        let about = format!("`dhlrs {}`", arguments.join(" "));
        let mut command = self.command(arguments);
        let mut process = Process::start(command.stdin(input), about, &self.client_files())?;
        let succeeded = process.wait()?.success();
        Ok((process, succeeded))
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(&self.path);
        command
            .args(arguments)
            .env("DHLRS_IDENTITY", self.folder.join(IDENTITY))
            .current_dir(&self.folder);
        command
    }

    fn client_files(&self) -> Files {
        Files::new(&self.folder, "client")
    }
}

impl Node {
    /// Starts a new node on a free port, with these arguments of `dhlrs serve` at each start.
    pub(crate) fn new(
        program: &Program,
        name: &'static str,
        arguments: &[&str],
    ) -> Result<Self, XtaskError> {
        let [port] = dhlrs_broker_testkit::free_ports()
            .map_err(|error| XtaskError::new(error.to_string()))?;
        let mut node = Self {
            program: program.clone(),
            name,
            arguments: arguments.iter().copied().map(str::to_owned).collect(),
            url: format!("ws://127.0.0.1:{port}"),
            key: String::new(),
            starts: 0,
            process: None,
        };
        node.start()?;
        Ok(node)
    }

    /// Starts the process, and waits until it listens. It listens where it did before.
    pub(crate) fn start(&mut self) -> Result<(), XtaskError> {
        self.starts += 1;
        let name = format!("{}/main", self.name);
        let mut arguments = vec!["--name", &name, "--data", self.name, "--listen", &self.url];
        arguments.extend(self.arguments.iter().map(String::as_str));
        let process = self.program.serve(&self.process_name(), &arguments)?;
        self.key = process.ready().map_err(of_node(self.name))?.key;
        self.process = Some(process);
        Ok(())
    }

    /// Uses another version of the program from now on.
    pub(crate) fn upgrade(&mut self, program: &Path) {
        program.clone_into(&mut self.program.path);
    }

    /// Ends the process with SIGKILL.
    pub(crate) fn kill(&mut self) {
        self.process = None;
    }

    /// Ends the process with SIGTERM. It has to succeed.
    pub(crate) fn terminate(&mut self) -> Result<(), XtaskError> {
        self.process
            .take()
            .map_or(Ok(()), TestNode::terminate)
            .map_err(of_node(self.name))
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

    /// The last error output of the present process, or of the last one.
    pub(crate) fn last_errors(&self) -> String {
        self.files().last_errors()
    }

    /// All error output of the present process.
    pub(crate) fn errors(&self) -> String {
        self.files().err().unwrap_or_default()
    }

    /// Sets PREFIX1, PREFIX2 and so on with one command, many at once.
    pub(crate) fn set_many(&self, prefix: &str, count: usize) -> Result<Written, XtaskError> {
        let mut lines = String::new();
        for number in 1..=count {
            // Writing to a string cannot fail.
            let _ = writeln!(lines, "//{STORE}/{prefix}{number}\t{number}");
        }
        self.written(&["set", "--stdin"], &lines)
    }

    /// Sets ADDRESS<TAB>VALUE, a line each, with one command.
    pub(crate) fn set_lines(&self, lines: &str) -> Result<Written, XtaskError> {
        self.written(&["set", "--stdin"], lines)
    }

    /// Sets one value.
    pub(crate) fn set(&self, path: &str) -> Result<Written, XtaskError> {
        self.written(&["set", &format!("//{STORE}/{path}"), "1"], "")
    }

    /// Applies the steps of a transaction, a JSON object a line.
    pub(crate) fn transaction(&self, steps: &str) -> Result<(), XtaskError> {
        self.program
            .run_on(&self.via(&["transaction"]), steps)
            .map(drop)
    }

    /// Number of events in all feeds of the replica.
    pub(crate) fn events(&self) -> Result<u64, XtaskError> {
        let events = self.feeds()?["events"].as_u64();
        events.ok_or_else(|| XtaskError::new("`dhlrs feeds --json` printed no events"))
    }

    /// Number of nodes in the tree.
    pub(crate) fn count(&self) -> Result<usize, XtaskError> {
        let rows = self.ask(&["query", &format!("//{STORE}/**")])?;
        Ok(rows.lines().count())
    }

    /// The hash of the replicated tree.
    pub(crate) fn state_hash(&self) -> Result<String, XtaskError> {
        let hash = self.feeds()?["state_hash"].as_str().map(str::to_owned);
        hash.ok_or_else(|| XtaskError::new("`dhlrs feeds --json` printed no state_hash"))
    }

    /// The number of the last compaction point. 0: there is none, or it is not reduced yet.
    pub(crate) fn mark(&self) -> Result<u64, XtaskError> {
        let control = &self.feeds()?["control"];
        let [mark, reduced] = ["mark", "reduced"].map(|name| control[name].as_u64());
        Ok(mark.filter(|_| mark <= reduced).unwrap_or(0))
    }

    fn feeds(&self) -> Result<serde_json::Value, XtaskError> {
        let feeds = self.ask(&["feeds", &format!("//{STORE}"), "--json"])?;
        Ok(serde_json::from_str(&feeds).unwrap_or_default())
    }

    /// Runs a client command against this node. Returns its standard output if it succeeded.
    pub(crate) fn ask(&self, arguments: &[&str]) -> Result<String, XtaskError> {
        self.program.run(&self.via(arguments))
    }

    /// Starts a client command against this node, with pipes. Returns it with its standard output.
    pub(crate) fn spawn(
        &self,
        arguments: &[&str],
    ) -> Result<(ChildProcess, BufReader<ChildStdout>), XtaskError> {
        let mut command = self.program.command(&self.via(arguments));
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        let mut child = command.spawn().map_err(of_node(self.name))?;
        let output = child
            .stdout
            .take()
            .ok_or_else(|| XtaskError::new("the command has no output"));
        Ok((child.into(), BufReader::new(output?)))
    }

    /// The id of the process. `None`: the node is down.
    pub(crate) fn process_id(&self) -> Option<u32> {
        Some(self.process.as_ref()?.id())
    }

    /// The arguments of a client command for this node.
    fn via<'a>(&'a self, arguments: &[&'a str]) -> Vec<&'a str> {
        [arguments, &["--via", &self.url]].concat()
    }

    /// Runs a client command against this node. Returns its standard error if it failed.
    pub(crate) fn refusal(&self, arguments: &[&str]) -> Result<Option<String>, XtaskError> {
        match self.program.run_with(&self.via(arguments), "")? {
            (_, true) => Ok(None),
            (_, false) => self.program.client_files().err().map(Some),
        }
    }

    // Each acknowledged write is a line of standard output.
    fn written(&self, arguments: &[&str], input: &str) -> Result<Written, XtaskError> {
        let (_, succeeded) = self.program.run_with(&self.via(arguments), input)?;
        let files = self.program.client_files();
        let error = match succeeded {
            true => None,
            false => files
                .err()?
                .lines()
                .find(|line| line.starts_with("error: "))
                .map(str::to_owned),
        };
        Ok(Written {
            acknowledged: files.out()?.lines().count(),
            error,
        })
    }

    fn files(&self) -> Files {
        Files::new(&self.program.folder, &self.process_name())
    }

    fn process_name(&self) -> String {
        format!("{}-{}", self.name, self.starts)
    }
}

impl AddAssign for Written {
    fn add_assign(&mut self, more: Self) {
        self.acknowledged += more.acknowledged;
        self.error = self.error.take().or(more.error);
    }
}

impl fmt::Display for Written {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.acknowledged)?;
        match &self.error {
            Some(error) => write!(f, " ({error})"),
            None => Ok(()),
        }
    }
}
