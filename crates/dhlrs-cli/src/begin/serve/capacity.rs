//! The limits of `serve` on links, event streams and memory.

use dhlrs::MemoryLimit;

use crate::command::ServeArgs;

/// Lower bounds of the defaults. They apply if the process may open only few files.
const LINKS_MIN: u64 = 1_280;
const STREAMS_MIN: u64 = 320;
/// The status lists every link, and must fit in one message.
const DEFAULT_LINKS_MAX: u64 = 6_000;
const DEFAULT_STREAMS_MAX: u64 = 100_000;
/// The assumed open-file limit if the system reports none.
const USUAL_FILES_MAX: u64 = 20_000;

#[derive(Clone, Copy, Debug)]
pub(super) struct Capacity {
    pub(super) links: usize,
    pub(super) streams: usize,
    pub(super) memory: Option<MemoryLimit>,
}

impl Capacity {
    /// Raises the open-file limit as far as permitted, and derives the defaults from it.
    pub(super) fn claim(args: &ServeArgs) -> Self {
        let files = raise_files_max().unwrap_or(USUAL_FILES_MAX);
        let (links, streams) = (
            args.links_max.map(u64::from),
            args.web.streams_max.map(u64::from),
        );
        if links.unwrap_or(0) + streams.unwrap_or(0) > files / 10 * 9 {
            tracing::warn!(
                "the process may open {files} files, which is too few for its stores, --links-max and --streams-max \
                 together: raise the limit with `ulimit -Hn`, or with LimitNOFILE in systemd"
            );
        }
        Self {
            memory: Some(memory_limit(args.memory_max)),
            links: links.unwrap_or((files / 10 * 3).clamp(LINKS_MIN, DEFAULT_LINKS_MAX)) as usize,
            streams: streams.unwrap_or((files / 10 * 6).clamp(STREAMS_MIN, DEFAULT_STREAMS_MAX))
                as usize,
        }
    }
}

fn memory_limit(explicit: Option<u64>) -> MemoryLimit {
    let Some(bytes) = explicit else {
        return MemoryLimit::System;
    };
    if let Some(safe) = MemoryLimit::System.bytes()
        && bytes > safe + safe / 2
    {
        tracing::warn!(
            "the process may run out of memory before its stores reach --memory-max: it has room for about {}MiB",
            safe >> 20
        );
    }
    MemoryLimit::Fixed(bytes)
}

#[cfg(unix)]
fn raise_files_max() -> Option<u64> {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

    let limit = getrlimit(Resource::Nofile);
    // On macOS the hard limit is unlimited, but an unlimited soft limit is rejected.
    let current = limit
        .maximum
        .or(limit.current.map(|files| files.max(10_240)));
    setrlimit(Resource::Nofile, Rlimit { current, ..limit }).map_or(limit.current, |()| current)
}

#[cfg(not(unix))]
const fn raise_files_max() -> Option<u64> {
    None
}
