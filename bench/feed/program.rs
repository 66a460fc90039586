//! The program `dhlrs` imports a file into a store on disk, stops, and starts again.

use std::error::Error;
use std::fs::{self, File};
use std::io::{BufWriter, Write};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Instant;

use dhlrs_process_testkit::TestNode;
use tempfile::TempDir;

/// Where `cargo xtask bench feed` says that the program is.
const PROGRAM: &str = "DHLRS_PROGRAM";

pub(crate) type Wrong = Box<dyn Error>;

/// A file of values in bags, in a folder for the processes.
pub(crate) struct Import {
    folder: TempDir,
    /// The address of the last value, and the value.
    last: (String, usize),
}

/// The time that a user waits, in seconds.
#[derive(Clone, Copy)]
pub(crate) struct Waited {
    pub(crate) import_s: f64,
    pub(crate) restart_s: f64,
}

impl Import {
    pub(crate) fn of(values: usize, in_a_bag: usize) -> Result<Self, Wrong> {
        let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
        let mut file = BufWriter::new(File::create(folder.path().join("values.json"))?);
        for value in 0..values {
            let (bag, place) = (value / in_a_bag, value % in_a_bag);
            match (bag, place) {
                (0, 0) => write!(file, r#"{{"b0":{{"#)?,
                (_, 0) => write!(file, r#"}},"b{bag}":{{"#)?,
                _ => write!(file, ",")?,
            }
            write!(file, r#""n{place}":{value}"#)?;
        }
        write!(file, "}}}}")?;
        file.flush()?;
        let last = values - 1;
        let address = format!("//main/b{}.n{}", last / in_a_bag, last % in_a_bag);
        Ok(Self {
            folder,
            last: (address, last),
        })
    }

    pub(crate) fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// `authority` is `owned` or `replicated`.
    pub(crate) fn run(&self, authority: &str) -> Result<Waited, Wrong> {
        self.run_with(&["--data", "data", "--store", &format!("main={authority}")])
    }

    /// `options` are those of `serve`, with the data in the folder `data`.
    pub(crate) fn run_with(&self, options: &[&str]) -> Result<Waited, Wrong> {
        let folder = self.folder.path();
        let node = Serving::start(folder, options)?;
        let begun = Instant::now();
        node.ask(&["import", "//main", "values.json"])?;
        let import_s = begun.elapsed().as_secs_f64();
        drop(node);
        let begun = Instant::now();
        let node = Serving::start(folder, options)?;
        let (address, value) = &self.last;
        let found = node.ask(&["get", address])?;
        let restart_s = begun.elapsed().as_secs_f64();
        if found.trim() != value.to_string() {
            return Err(format!("{address} is {found} after a restart").into());
        }
        drop(node);
        fs::remove_dir_all(folder.join("data"))?;
        Ok(Waited {
            import_s,
            restart_s,
        })
    }
}

/// A process `dhlrs serve`.
pub(crate) struct Serving<'a> {
    pub(crate) process: TestNode,
    folder: &'a Path,
    pub(crate) url: String,
}

impl<'a> Serving<'a> {
    pub(crate) fn start(folder: &'a Path, options: &[&str]) -> Result<Self, Wrong> {
        let mut serve = program(folder)?;
        serve
            .args(["serve", "--listen", "ws://127.0.0.1:0"])
            .arg("--until-stdin-ends")
            .args(options)
            .stdin(Stdio::piped());
        let process = TestNode::spawn(&mut serve)?;
        let url = process.ready()?.url;
        Ok(Self {
            process,
            folder,
            url,
        })
    }

    pub(crate) fn client(&self, arguments: &[&str]) -> Result<Command, Wrong> {
        let mut client = program(self.folder)?;
        client
            .args(arguments)
            .args(["--via", &self.url, "--timeout", "60s"]);
        Ok(client)
    }

    pub(crate) fn ask(&self, arguments: &[&str]) -> Result<String, Wrong> {
        let output = self.client(arguments)?.output()?;
        match output.status.success() {
            true => Ok(String::from_utf8(output.stdout)?),
            false => Err(String::from_utf8(output.stderr)?.into()),
        }
    }
}

impl Drop for Serving<'_> {
    fn drop(&mut self) {
        // This closes its standard input, so that the node shuts down cleanly and is not killed.
        let _ = self.process.wait();
    }
}

pub(crate) fn program(folder: &Path) -> Result<Command, Wrong> {
    let path = std::env::var_os(PROGRAM).ok_or("run this by `cargo xtask bench feed`")?;
    let mut program = Command::new(path);
    program
        .current_dir(folder)
        .env("DHLRS_IDENTITY", "client.key");
    Ok(program)
}
