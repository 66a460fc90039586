//! Deletes expired history, and reports the size and the start of the remaining history in the status.

mod retention;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use dhlrs_node_core::internal::{Cause, Shared, joined, ms};
use dhlrs_node_core::vfs_for_logs;
use dhlrs_storage::{DataDir, LogHistory, LogPosition, OsVfs, StorageError, Vfs as _};
use dhlrs_store::{LogSource, LogStart};
use dhlrs_wire::{HistoryStart, ProblemKind};
use tokio::time::sleep;

use crate::admin::history::retention::{Kept, StoreClock, expired_periods};

const PAUSE_MIN: Duration = Duration::from_secs(2);
/// The pause after the first round. It doubles up to [`PAUSE_MIN`], because a strong store gets its files after the start.
const FIRST_PAUSE: Duration = Duration::from_millis(50);
/// The pause is at least this multiple of the time that listing the files has taken.
const PAUSE_FACTOR: u32 = 200;
/// The pause is at most this long, also after a round that the system has held up.
const PAUSE_MAX: Duration = Duration::from_secs(30);

/// The upkeep of all stores of one node.
#[derive(Default)]
pub(crate) struct Upkeep {
    node_dir: PathBuf,
    /// The directory of the strong stores. `None`: the node is no member of a cluster.
    member_dir: Option<PathBuf>,
    /// The time that the user has asked for. `None`: the default retention applies.
    keep: Option<Duration>,
    clocks: BTreeMap<String, StoreClock>,
    /// The start of each store's history, and the [outline](LogHistory::outline) of the files that it was read from.
    /// `None`: they had no change yet.
    starts: BTreeMap<String, (Option<Outline>, HistoryStart)>,
    /// The time that the last round has taken to list the files.
    listing_time: Duration,
}

type Outline = (Vec<u64>, Option<u64>);
type Sources = BTreeMap<String, Arc<dyn LogSource>>;

struct StoreFiles {
    name: String,
    dir: Arc<DataDir<OsVfs>>,
    is_strong: bool,
    history: LogHistory<OsVfs>,
}

impl Upkeep {
    pub(crate) fn new(
        node_dir: PathBuf,
        member_dir: Option<PathBuf>,
        keep: Option<Duration>,
    ) -> Self {
        Self {
            node_dir,
            member_dir,
            keep,
            ..Self::default()
        }
    }

    pub(crate) async fn run(mut self, shared: Arc<Shared>) {
        let mut pause = FIRST_PAUSE;
        loop {
            let sources = shared.with_engine(|engine| {
                let stores = engine.stores();
                let named = stores
                    .filter_map(|own| Some((own.address().store().to_string(), own.log_files()?)));
                Sources::from_iter(named)
            });
            let Ok(sources) = sources.await else {
                return;
            };
            let round = tokio::task::spawn_blocking(move || (self.round(&sources), self));
            let Some(((bytes, problem), upkeep)) = joined(round.await) else {
                return;
            };
            self = upkeep;
            shared
                .report_problem(ProblemKind::HistoryStuck, String::new(), problem)
                .await;
            let starts = self.starts.iter();
            let starts = starts
                .map(|(name, (_, start))| (name.clone(), *start))
                .collect();
            let reported = shared.with_engine(move |engine| engine.report_history(bytes, starts));
            if reported.await.is_err() {
                return;
            }
            sleep((self.listing_time * PAUSE_FACTOR).clamp(pause, PAUSE_MAX)).await;
            pause = PAUSE_MIN.min(pause * 2);
        }
    }

    /// Returns the size of the remaining history in bytes, and its problem. Blocks.
    fn round(&mut self, sources: &Sources) -> (Option<u64>, Option<String>) {
        let began = Instant::now();
        // A store whose files cannot be read must not keep the history of the others from being deleted.
        let mut errors = Vec::new();
        let stores = self.list(&mut errors);
        self.listing_time = began.elapsed();
        match self.keep {
            Some(keep) => {
                let since_ms = epoch_ms(SystemTime::now()).saturating_sub(ms(keep));
                let trim = |own: &StoreFiles| own.history.trim(since_ms).err();
                errors.extend(stores.iter().filter_map(trim));
            }
            None => {
                // A store whose files cannot be listed reports that itself, and its history does not grow.
                errors.clear();
                self.trim_recent(&stores, &mut errors);
            }
        }
        let mut bytes = 0;
        let mut is_left_over = false;
        for store in &stores {
            bytes += store.history.kept_bytes().unwrap_or(0);
            is_left_over |=
                self.keep.is_none() && store.history.has_requested_history().unwrap_or(false);
            if let Some(log) = sources.get(&store.name) {
                self.find_start(store, &**log);
            }
        }
        let failure = errors
            .first()
            .map(|error| format!("cannot delete old history: {}", Cause(error)));
        let left_over = is_left_over.then(|| {
            "the stores have history from --keep-history on disk, but the option is not set, so that history is not \
             deleted"
                .to_owned()
        });
        (
            (bytes > 0 || self.keep.is_some()).then_some(bytes),
            failure.or(left_over),
        )
    }

    fn list(&self, errors: &mut Vec<StorageError>) -> Vec<StoreFiles> {
        let mut stores = Vec::new();
        for path in [&self.node_dir].into_iter().chain(&self.member_dir) {
            let listed = DataDir::beside(OsVfs::new(), path)
                .map(Arc::new)
                .and_then(|dir| {
                    for name in [dir.stores()?, dir.stores_without_log()?].concat() {
                        match dir.history(&name) {
                            Ok(history) => stores.push(StoreFiles {
                                name,
                                dir: dir.clone(),
                                is_strong: *path != self.node_dir,
                                history,
                            }),
                            Err(error) => errors.push(error),
                        }
                    }
                    Ok(())
                });
            errors.extend(listed.err());
        }
        stores
    }

    fn trim_recent(&mut self, stores: &[StoreFiles], errors: &mut Vec<StorageError>) {
        let (wall_ms, now) = (epoch_ms(SystemTime::now()), Instant::now());
        let mut kept = Vec::new();
        for store in stores {
            let (history, is_strong) = (&store.history, store.is_strong);
            let (checkpoint_bytes, checkpoint_ms) = history.newest_checkpoint().unwrap_or_default();
            let clock = (self.clocks.entry(store.name.clone()))
                .or_insert_with(|| StoreClock::new(checkpoint_ms.unwrap_or(wall_ms), now));
            let mut periods = history.recent_periods();
            if !is_strong {
                periods = periods.and_then(|periods| history.join_periods(periods));
            }
            kept.push(Kept {
                periods: periods
                    .map_err(|error| errors.push(error))
                    .unwrap_or_default(),
                now_ms: clock.now_ms(wall_ms, now),
                checkpoint_bytes,
                is_strong,
            });
        }
        let free_bytes = vfs_for_logs(false).free_bytes(&self.node_dir);
        let counts = expired_periods(&kept, free_bytes);
        for ((store, kept), count) in stores.iter().zip(&kept).zip(counts) {
            let mut expired = kept.periods[..count].iter();
            errors.extend(
                expired
                    .try_for_each(|own| store.history.remove_period(own))
                    .err(),
            );
        }
    }

    /// Reads the start of a store's history, if its files have changed. After a failure, the next round tries again.
    fn find_start(&mut self, store: &StoreFiles, log: &dyn LogSource) {
        let outline = store.history.outline();
        if self
            .starts
            .get(&store.name)
            .is_some_and(|(known, _)| known.as_ref() == Some(&outline))
        {
            return;
        }
        let Ok(skipped) = store.history.last_beginning_before_gap() else {
            return;
        };
        let Ok(start) = LogStart::find(log, skipped.map(LogPosition::get)) else {
            return;
        };
        if start.has_writers && skipped.is_none() {
            // The changes of 0.1 have left the history. If their principals stay, the next start deletes them.
            let _ = store
                .dir
                .attributions(&store.name)
                .and_then(|old| old.remove_all());
        }
        // The log of a new member is empty at first, and then gets changes from before its start.
        let outline = (start.wall_ms.is_some() || start.revision > 0).then_some(outline);
        let start = HistoryStart {
            revision: start.revision,
            wall_ms: start.wall_ms.unwrap_or_else(|| epoch_ms(SystemTime::now())),
        };
        self.starts.insert(store.name.clone(), (outline, start));
    }
}

fn epoch_ms(time: SystemTime) -> u64 {
    ms(time.duration_since(UNIX_EPOCH).unwrap_or_default())
}
