//! Lets a store read the files of its log and of its kept history.

use std::sync::Arc;

use dhlrs_storage::{KeptHistory, LogPosition, Recovered, StorageError, Vfs};
use dhlrs_store::{LogBookmark, LogPiece, LogSource};

use crate::disk::Cause;

/// Returns a reader of the files of a store that is not strong.
#[doc(hidden)]
pub fn log_source<V: Vfs>(files: KeptHistory<V>) -> Arc<dyn LogSource> {
    Arc::new(Source(files))
}

#[derive(Debug)]
struct Source<V>(KeptHistory<V>);

impl<V: Vfs> LogSource for Source<V> {
    fn beginnings(&self) -> Result<Vec<u64>, String> {
        let all = self.0.open().and_then(|history| history.beginnings());
        let all = all.map_err(|error| Cause(&error).to_string())?;
        Ok(all.into_iter().map(LogPosition::get).collect())
    }

    fn read(
        &self,
        from: u64,
        until: u64,
        take: &mut dyn FnMut(LogPiece<'_>) -> bool,
    ) -> Result<(), String> {
        self.read_on(from, until, &mut LogBookmark::default(), take)
    }

    fn read_on(
        &self,
        from: u64,
        until: u64,
        bookmark: &mut LogBookmark,
        take: &mut dyn FnMut(LogPiece<'_>) -> bool,
    ) -> Result<(), String> {
        let (from, until) = (LogPosition::new(from), LogPosition::new(until));
        let read = self.0.open().and_then(|history| {
            let times = history.times(from, until)?;
            let time_of = |position| LogPiece::Time(times.get(&position).copied());
            history.read_on(from, until, &mut bookmark.place, |piece| {
                Ok::<_, StorageError>(match piece {
                    Recovered::Chunk(chunk) => take(time_of(from)) && take(LogPiece::Chunk(chunk)),
                    Recovered::Batch { position, records } => {
                        let mut count = 0;
                        let mut records = records.inspect(|_| count += 1);
                        let is_taken = take(time_of(position))
                            && records.all(|record| take(LogPiece::Record(record)));
                        if is_taken {
                            bookmark.records += count;
                        }
                        is_taken
                    }
                })
            })
        });
        read.map(drop).map_err(|error| Cause(&error).to_string())
    }
}
