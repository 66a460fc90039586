//! Standard output, or a file that is complete or says that it is not.

pub(crate) mod notes;
pub(crate) mod progress;
pub(crate) mod terminal;

use std::{
    fs::{self, File},
    io::{self, BufWriter, IsTerminal, Write},
    path::{Path, PathBuf},
};

use crate::error::{Failure, FailureKind};
use crate::output::terminal::Shown;

/// Standard output, in blocks.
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

    /// Whether people read it.
    pub(crate) fn is_terminal(&self) -> bool {
        io::stdout().is_terminal()
    }

    pub(crate) fn text(&mut self, text: &str) -> Result<(), Failure> {
        self.out.write_all(text.as_bytes()).map_err(stdout_failure)
    }

    pub(crate) fn line(&mut self, line: &str) -> Result<(), Failure> {
        writeln!(self.out, "{line}").map_err(stdout_failure)
    }

    /// Hands everything on; whoever reads it sees it now.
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

/// What could not be written to standard output.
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
        "is the disk full? Make room, or send the output elsewhere, then run it again. If the command writes to a store, \
         look first: its writes so far are stored",
    )
    .caused_by(cause)
}

/// Whether the name of a file stands for standard output.
pub(crate) fn is_stdout(path: &Path) -> bool {
    path.as_os_str() == "-"
}

/// Whether a path is one of an open file, such as `/dev/stdout`, or a link to such a path. To replace the file behind it would
/// lose what others write there.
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

/// A file that is called `NAME.incomplete` until everything is in it.
#[derive(Debug)]
pub(crate) struct WholeFile {
    draft: PathBuf,
    path: PathBuf,
    out: BufWriter<File>,
}

impl WholeFile {
    /// What a link points to is replaced, and nothing that is no file.
    pub(crate) fn create(path: &Path) -> Result<Self, Failure> {
        if is_descriptor(path) {
            let why = "cannot be written: it is not a regular file, but stands for an open one such as standard output";
            let hint = "write - in its place for standard output, or name a regular file";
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
                .hint("name a regular file, or one that does not exist yet"));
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

    /// The name that it has now.
    pub(crate) fn draft(&self) -> &Path {
        &self.draft
    }

    pub(crate) fn out(&mut self) -> &mut BufWriter<File> {
        &mut self.out
    }

    /// Gives it the name that was asked for.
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
            "make room on the disk, then run it again"
        }
        io::ErrorKind::FileTooLarge => {
            "the size of files is limited here: raise it (`ulimit -f`), or send the output to a pipe"
        }
        io::ErrorKind::IsADirectory => "that is a directory; name a file in it",
        _ => "is there such a directory, and may you write to it?",
    };
    Failure::new(FailureKind::File, format!("cannot be written: {cause}"))
        .at(path.display())
        .hint(hint)
        .caused_by(cause)
}
