//! Output to stdout, or to a file that gets its final name only when it is complete.
//!
//! Scripts depend on the output, so each command has one form, and adapts it to people only on a terminal. A list has
//! one item per line. Results go to stdout, and each loss goes to stderr as a note or an error with a kind.

pub(crate) mod log;
pub(crate) mod notes;
pub(crate) mod progress;
pub(crate) mod question;
pub(crate) mod terminal;

use std::{
    fs::{self, File},
    io::{self, BufWriter, IsTerminal, Write},
    path::{Path, PathBuf},
};

use crate::error::{Failure, FailureKind};
use crate::output::terminal::Shown;

/// Buffered standard output.
#[derive(Debug)]
pub(crate) struct Output {
    out: BufWriter<Shown<io::Stdout>>,
}

impl Output {
    pub(crate) fn new() -> Self {
        Self {
            out: BufWriter::new(terminal::stdout()),
        }
    }

    /// Whether standard output is a terminal.
    pub(crate) fn is_terminal(&self) -> bool {
        io::stdout().is_terminal()
    }

    pub(crate) fn text(&mut self, text: &str) -> Result<(), Failure> {
        self.out.write_all(text.as_bytes()).map_err(stdout_failure)
    }

    pub(crate) fn line(&mut self, line: &str) -> Result<(), Failure> {
        writeln!(self.out, "{line}").map_err(stdout_failure)
    }

    /// Flushes the buffer, so that the reader sees the output now.
    pub(crate) fn flush(&mut self) -> Result<(), Failure> {
        self.out.flush().map_err(stdout_failure)
    }
}

impl Write for Output {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.out.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

/// Converts an error from writing to standard output to a `Failure`.
pub(crate) fn stdout_failure(cause: io::Error) -> Failure {
    if cause.kind() == io::ErrorKind::BrokenPipe {
        return Failure::new(
            FailureKind::OutputClosed,
            "standard output was closed by the program that reads it",
        );
    }
    Failure::new(
        FailureKind::File,
        format!("standard output cannot be written: {cause}"),
    )
    .hint(
        "is the disk full? Free some space, or send the output elsewhere, then run the command again. If the command \
         writes to a store, check the store first: the writes made so far are stored",
    )
    .caused_by(cause)
}

/// Whether the file name is `-`, meaning standard output.
pub(crate) fn is_stdout(path: &Path) -> bool {
    path.as_os_str() == "-"
}

/// Whether a path refers to an open file descriptor, such as `/dev/stdout`, directly or through symlinks. Replacing the
/// underlying file would lose the output of other writers.
fn is_descriptor(path: &Path) -> bool {
    const LINKS_MAX: usize = 40;
    let target = |link: &PathBuf| Some(link.parent()?.join(fs::read_link(link).ok()?));
    let hops = std::iter::successors(Some(path.to_owned()), target);
    let folders = hops
        .take(LINKS_MAX)
        .filter_map(|hop| fs::canonicalize(hop.parent()?).ok());
    let mut folders = folders.filter(|folder| folder.ends_with("fd"));
    folders.any(|folder| folder.starts_with("/proc") || folder == Path::new("/dev/fd"))
}

/// An output file that is named `NAME.incomplete` until it is fully written.
#[derive(Debug)]
pub(crate) struct WholeFile {
    draft: PathBuf,
    path: PathBuf,
    out: BufWriter<File>,
}

impl WholeFile {
    /// Creates the temporary file. Follows symlinks, and refuses to replace anything but a regular file.
    pub(crate) fn create(path: &Path) -> Result<Self, Failure> {
        if is_descriptor(path) {
            let why = "cannot be written: it is not a regular file, but refers to an open stream such as standard output";
            let hint = "use - as the file name for standard output, or specify a regular file";
            return Err(Failure::new(FailureKind::File, why)
                .at(path.display())
                .hint(hint));
        }
        let real = fs::canonicalize(path);
        let path = real.as_deref().unwrap_or(path);
        if fs::metadata(path).is_ok_and(|there| !there.is_file()) {
            let failure = Failure::new(
                FailureKind::File,
                "cannot be written: it is not a regular file",
            );
            return Err(failure
                .at(path.display())
                .hint("specify a regular file, or one that does not exist yet"));
        }
        let mut draft = path.as_os_str().to_owned();
        draft.push(".incomplete");
        let draft = PathBuf::from(draft);
        let file = File::create(&draft).map_err(|cause| file_failure(&draft, cause))?;
        Ok(Self {
            draft,
            path: path.to_owned(),
            out: BufWriter::new(file),
        })
    }

    /// Returns the temporary path, `NAME.incomplete`.
    pub(crate) fn draft(&self) -> &Path {
        &self.draft
    }

    pub(crate) fn out(&mut self) -> &mut BufWriter<File> {
        &mut self.out
    }

    /// Syncs the file, and renames it to its final name.
    pub(crate) fn finish(self) -> Result<(), Failure> {
        let Self { draft, path, out } = self;
        let written = out
            .into_inner()
            .map_err(io::IntoInnerError::into_error)
            .and_then(|file| file.sync_all())
            .and_then(|()| fs::rename(&draft, &path));
        written.map_err(|cause| file_failure(&draft, cause))
    }
}

pub(crate) fn file_failure(path: &Path, cause: io::Error) -> Failure {
    let hint = match cause.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => {
            "free some space on the disk, then run the command again"
        }
        io::ErrorKind::FileTooLarge => {
            "the size of files is limited here: raise the limit (`ulimit -f`), or send the output to a pipe"
        }
        io::ErrorKind::IsADirectory => "the path is a directory; specify a file in it",
        _ => "check that the directory exists and is writable",
    };
    Failure::new(FailureKind::File, format!("cannot be written: {cause}"))
        .at(path.display())
        .hint(hint)
        .caused_by(cause)
}
