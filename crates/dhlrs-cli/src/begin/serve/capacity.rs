//! The numbers of links and event streams that `serve` takes.

use crate::command::ServeArgs;

/// The least defaults. With them, one key or token has as many places as the releases had in all.
const LINKS_MIN: u64 = 1_280;
const STREAMS_MIN: u64 = 320;
/// A status names each link, and has to fit one message.
const DEFAULT_LINKS_MAX: u64 = 6_000;
const DEFAULT_STREAMS_MAX: u64 = 100_000;
/// The open files of a system that does not tell its limit.
const USUAL_FILES_MAX: u64 = 20_000;

#[derive(Clone, Copy, Debug)]
pub(super) struct Capacity {
    pub(super) links: usize,
    pub(super) streams: usize,
}

impl Capacity {
    /// Raises the process's limit of open files as far as it may.
    pub(super) fn claim(args: &ServeArgs) -> Self {
        let files = raise_files_max().unwrap_or(USUAL_FILES_MAX);
        let (links, streams) = (
            args.links_max.map(u64::from),
            args.web.streams_max.map(u64::from),
        );
        if links.unwrap_or(0) + streams.unwrap_or(0) > files / 10 * 9 {
            tracing::warn!(
                "the process may open {files} files, too few for --links-max and --streams-max beside its stores: raise `ulimit -Hn`, or LimitNOFILE of systemd"
            );
        }
        Self {
            links: links.unwrap_or((files / 10 * 3).clamp(LINKS_MIN, DEFAULT_LINKS_MAX)) as usize,
            streams: streams.unwrap_or((files / 10 * 6).clamp(STREAMS_MIN, DEFAULT_STREAMS_MAX))
                as usize,
        }
    }
}

#[cfg(unix)]
fn raise_files_max() -> Option<u64> {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

    let limit = getrlimit(Resource::Nofile);
    // macOS refuses its own hard limit, which is none.
    let current = limit
        .maximum
        .or(limit.current.map(|files| files.max(10_240)));
    setrlimit(Resource::Nofile, Rlimit { current, ..limit }).map_or(limit.current, |()| current)
}

#[cfg(not(unix))]
const fn raise_files_max() -> Option<u64> {
    None
}
