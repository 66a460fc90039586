//! The real program in real processes, each test with a key and a directory of its own.

use std::{
    env,
    ffi::OsStr,
    fs::{self, File},
    io::Read,
    path::{Path, PathBuf},
    process::{Child, Command, Output, Stdio},
};

use dhlrs_process_testkit::{ChildProcess, ReadyLine, TestNode, output_with_input};
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
use tempfile::TempDir;

/// Returns a URL whose port no other test takes, even while nothing listens there.
pub(crate) fn free_url() -> String {
    let [port] = dhlrs_broker_testkit::free_ports().unwrap();
    format!("ws://127.0.0.1:{port}")
}

/// A directory and a user's key.
pub(crate) struct World {
    dir: TempDir,
}

/// The exit code and the output of a command. The code is -1 if a signal ended it.
#[derive(Debug)]
pub(crate) struct Done {
    pub(crate) code: i32,
    pub(crate) out: String,
    pub(crate) err: String,
}

/// A node that serves. Killed when it is dropped.
pub(crate) struct Server {
    process: TestNode,
    /// The index of the last line `ready` that was read.
    listener: usize,
    pub(crate) name: String,
    pub(crate) key: String,
    pub(crate) url: String,
}

impl World {
    pub(crate) fn new() -> Self {
        let dir = TempDir::new().unwrap();
        // There from the beginning, so that no command has the news of a new one.
        dhlrs_cli::identity_file::load_or_make(&dir.path().join("identity")).unwrap();
        Self { dir }
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    pub(crate) fn file(&self, name: &str, text: impl AsRef<[u8]>) -> PathBuf {
        let path = self.path(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, text).unwrap();
        path
    }

    pub(crate) fn command<S: AsRef<OsStr>>(&self, words: &[S]) -> Command {
        let other = emulated_program();
        let mut command = self.program(other.as_deref().unwrap_or(env!("CARGO_BIN_EXE_dhlrs")));
        command.args(words);
        command
    }

    /// A shell that runs this line, with `dhlrs` on its path.
    pub(crate) fn shell(&self, line: &str) -> Command {
        let folder = Path::new(env!("CARGO_BIN_EXE_dhlrs")).parent().unwrap();
        let path = format!("{}:{}", folder.display(), env::var("PATH").unwrap());
        let mut shell = self.program("sh");
        shell.args(["-c", line]).env("PATH", path);
        shell
    }

    pub(crate) fn program(&self, name: &str) -> Command {
        let mut command = Command::new(name);
        command
            .env("DHLRS_IDENTITY", self.path("identity"))
            .env("HOME", self.dir.path())
            .env_remove("RUST_LOG")
            .env_remove("XDG_CONFIG_HOME")
            .env_remove("DHLRS_URL")
            .env_remove("DHLRS_SECRET")
            .env_remove("DHLRS_OTHER_SECRET")
            .current_dir(self.dir.path())
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        command
    }

    /// Runs a command to its end.
    pub(crate) fn dhlrs<S: AsRef<OsStr>>(&self, words: &[S]) -> Done {
        Done::of(self.command(words).spawn().unwrap())
    }

    /// Runs a command to its end, with this as standard input.
    pub(crate) fn dhlrs_with<S: AsRef<OsStr>>(&self, words: &[S], input: &[u8]) -> Done {
        output_with_input(&mut self.command(words), input)
            .unwrap()
            .into()
    }

    /// All that a command prints to a terminal.
    pub(crate) fn on_terminal<S: AsRef<OsStr>>(&self, words: &[S]) -> String {
        self.on_terminal_with(words, &[])
    }

    /// Like [`World::on_terminal`], with these environment variables.
    pub(crate) fn on_terminal_with<S: AsRef<OsStr>>(
        &self,
        words: &[S],
        variables: &[(&str, &str)],
    ) -> String {
        let terminal = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY).unwrap();
        grantpt(&terminal).unwrap();
        unlockpt(&terminal).unwrap();
        let name = ptsname(&terminal, Vec::new()).unwrap();
        let mut options = File::options();
        let end = options.read(true).write(true);
        let end = end.open(name.to_str().unwrap()).unwrap();
        let mut child = {
            let mut command = self.command(words);
            command.stdout(end.try_clone().unwrap()).stderr(end);
            // Without `TERM`, the program draws no progress.
            command.env("TERM", "xterm").envs(variables.iter().copied());
            command.spawn().unwrap()
        };
        // Reading fails once the last writer has closed the terminal.
        let (mut shown, mut block) = (Vec::new(), [0; 4_096]);
        let mut terminal = File::from(terminal);
        while let Ok(bytes @ 1..) = terminal.read(&mut block) {
            shown.extend_from_slice(&block[..bytes]);
        }
        child.wait().unwrap();
        String::from_utf8(shown).unwrap().replace("\r\n", "\n")
    }

    /// A node that listens on a free port, or where the words say. It is kept in memory, unless they name a directory.
    pub(crate) fn serve<S: AsRef<OsStr>>(&self, words: &[S]) -> Server {
        let mut all: Vec<&OsStr> = vec!["serve".as_ref()];
        let has = |option: &str| words.iter().any(|word| word.as_ref() == option);
        if emulated_program().is_some() && !has("--access") {
            all.extend(["--allow", "any"].map(OsStr::new));
        }
        let names_directory = |word: &S| {
            let option = word
                .as_ref()
                .to_str()
                .and_then(|word| word.split('=').next());
            matches!(option, Some("--data" | "--cluster" | "--config"))
        };
        if !words.iter().any(names_directory) {
            all.push("--memory".as_ref());
        }
        let url = (!has("--listen")).then(free_url);
        if let Some(url) = &url {
            all.extend(["--listen", url].map(OsStr::new));
        }
        all.extend(words.iter().map(AsRef::as_ref));
        Server::start(&mut self.command(&all))
    }

    /// A node that this command starts.
    pub(crate) fn serve_by(&self, command: &mut Command) -> Server {
        Server::start(command.current_dir(self.dir.path()).stdin(Stdio::null()))
    }
}

impl Server {
    fn start(command: &mut Command) -> Self {
        let process = TestNode::spawn(command).unwrap();
        let ReadyLine { name, key, url } = process.ready().unwrap();
        Self {
            process,
            listener: 0,
            name,
            key,
            url,
        }
    }

    pub(crate) fn pid(&self) -> u32 {
        self.process.id()
    }

    /// `HOST:PORT` of `--http`, from the next line `ready`.
    pub(crate) fn http_address(&mut self) -> String {
        self.listener += 1;
        let url = self.process.listener(self.listener).unwrap().url;
        url.split_once("://").unwrap().1.to_owned()
    }

    /// Runs a command against this node.
    pub(crate) fn dhlrs(&self, world: &World, words: &[&str]) -> Done {
        world.dhlrs(&self.words(words))
    }

    pub(crate) fn words<'a>(&'a self, words: &[&'a str]) -> Vec<&'a str> {
        let (command, rest) = words.split_first().unwrap();
        let mut all = vec![*command, "--via", &self.url];
        all.extend(rest);
        all
    }

    /// SIGSTOP: the connections stay open, and the node answers nothing.
    pub(crate) fn pause(&self) {
        self.process.pause().unwrap();
    }

    /// SIGCONT, after [`pause`](Self::pause).
    pub(crate) fn resume(&self) {
        self.process.signal("-CONT").unwrap();
    }

    pub(crate) fn hang_up(&self) {
        self.process.signal("-HUP").unwrap();
    }

    /// Sends SIGKILL, and waits for the exit.
    pub(crate) fn kill(self) {
        drop(self);
    }

    pub(crate) fn log(&self) -> String {
        self.process.log()
    }

    /// Sends SIGTERM. Returns the exit code, and the log without the line that names the data directory.
    pub(crate) fn terminate(mut self) -> Done {
        let code = self.process.stop("-TERM").unwrap().code().unwrap_or(-1);
        let log = self.process.log();
        let lines = log.split_inclusive('\n');
        Done {
            code,
            out: String::new(),
            err: lines
                .filter(|line| !line.contains(" data is kept in /"))
                .collect(),
        }
    }
}

impl From<Output> for Done {
    fn from(output: Output) -> Self {
        Self {
            code: output.status.code().unwrap_or(-1),
            out: String::from_utf8(output.stdout).unwrap(),
            err: String::from_utf8(output.stderr).unwrap(),
        }
    }
}

impl Done {
    pub(crate) fn of(child: Child) -> Self {
        child.wait_with_output().unwrap().into()
    }

    /// Asserts success, and returns the standard output.
    #[track_caller]
    pub(crate) fn ok(self) -> String {
        assert_eq!(self.code, 0, "{self:?}");
        self.out
    }

    /// Asserts this exit code and exactly one error message. Returns the standard error.
    #[track_caller]
    pub(crate) fn fails(&self, code: i32) -> &str {
        assert_eq!(self.code, code, "{self:?}");
        assert_eq!(self.err.matches("error: ").count(), 1, "{self:?}");
        &self.err
    }
}

/// A running command whose lines are read one by one. Killed when it is dropped.
pub(crate) struct Running(ChildProcess);

impl Running {
    pub(crate) fn of(child: Child) -> Self {
        Self(child.into())
    }

    pub(crate) fn line(&mut self) -> String {
        self.0.line().unwrap()
    }

    pub(crate) fn note(&mut self) -> String {
        self.0.error_line().unwrap()
    }

    pub(crate) fn stop(self) -> Done {
        self.signal("-INT");
        self.end()
    }

    pub(crate) fn signal(&self, signal: &str) {
        self.0.signal(signal).unwrap();
    }

    pub(crate) fn has_ended(&mut self) -> bool {
        self.0.try_wait().unwrap().is_some()
    }

    /// Waits for the exit, and returns the unread output.
    pub(crate) fn end(self) -> Done {
        self.0.finish().unwrap().into()
    }
}

/// The build for another processor that the step `arm` names. In its emulator, a node cannot read the owner of a socket.
pub(crate) fn emulated_program() -> Option<String> {
    env::var("DHLRS_TESTED_PROGRAM").ok()
}

pub(crate) fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}
