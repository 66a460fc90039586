//! `log`: the events of a replica, or the changes of another store, from a node or from files.

use std::path::Path;

use dhlrs::files::{HistoryTable, StoredHistory};
use dhlrs_json::{Listing, attributed_event_json, logged_change_json, time_text};
use dhlrs_wire::{
    Attribution, ChangeLogPager, EventRow, EventVerdict, HistoryFilter, LoggedChange,
    MissingHistory, RefusalKind, Selection,
};

use crate::client::Client;
use crate::client::names::learn;
use crate::command::LogArgs;
use crate::error::refusal::history_failure;
use crate::error::{Exit, Failure, FailureKind};
use crate::output::notes::{remark, remark_lacking_conflicts};
use crate::output::{Output, stdout_failure};
use crate::render::{Names, attribution_suffix, event_line, logged_change_line};
use crate::values::target::WatchTarget;

const WHOLE_HISTORY_HINT: &str = "`dhlrs log '//STORE'` shows the whole history of the store; a replica lists a removed bag node under the path at which it was created";
const KEEP_HISTORY_HINT: &str = "to keep 30 days of history, run the node with `serve --keep-history 30d`; in a \
 cluster, an older member may have more history";
const BACKUP_HISTORY_HINT: &str =
    "a backup has the history that its node had; `serve --keep-history` keeps more";

pub(crate) async fn log(
    client: &Client,
    args: &LogArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let (store, timeout) = (client.store(args.target.store()), client.timeout());
    // Piped text has no node names by default, because scripts that parse it expect a bare key.
    let has_names = args.names || args.csv || json || out.is_terminal();
    let mut printer = Printer::new(args, store.address().to_string(), json, out)?;
    if store.has_change_log(Some(timeout)).await? {
        if args.siblings {
            let message = format!(
                "{} is not replicated, so it has no concurrent values",
                store.address()
            );
            let kind = FailureKind::Refused(RefusalKind::Unsupported);
            return Err(Failure::new(kind, message).hint("leave out --siblings"));
        }
        let mut pages = store
            .filtered_change_log(filter_of(args))
            .timeout(timeout)
            .pages()?;
        while let Some(changes) = pages.next().await.map_err(history_failure)? {
            printer.changes(&changes)?;
        }
        return printer.end_changes(pages.missing());
    }
    let history = store.filtered_history(filter_of(args)).timeout(timeout);
    let listing = history.listing().await.map_err(history_failure)?;
    let mut names = Names::default();
    let mut attributions = vec![Attribution::default(); listing.rows.len()];
    if has_names {
        let authors = listing.rows.iter().map(|row| row.dot.feed.author);
        learn(client, &mut names, authors).await;
        match store.attributions(&listing.rows).timeout(timeout).await {
            // A caller with a scope gets the events without their principals.
            Err(error) if error.refusal() == Some(RefusalKind::Denied) => {}
            found => attributions = found?,
        }
    }
    printer.events(&listing, &attributions, &names)
}

pub(crate) fn log_of_files(
    dir: &Path,
    args: &LogArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let (store, filter) = (&args.target.store().store, filter_of(args));
    let mut printer = Printer::new(args, format!("//{store}"), json, out)?;
    match StoredHistory::open(dir, store)? {
        StoredHistory::Events(events) => {
            let (listing, attributions) = events.list(&filter)?;
            printer.events(&listing, &attributions, &Names::default())
        }
        StoredHistory::Changes(mut stored) => {
            let mut pager = ChangeLogPager::new(&filter).map_err(dhlrs::Error::from)?;
            while let Some(changes) = stored.next(&mut pager)? {
                printer.changes(&changes)?;
            }
            printer.end_changes(pager.missing)
        }
    }
}

fn filter_of(args: &LogArgs) -> HistoryFilter {
    HistoryFilter {
        selection: match &args.target {
            WatchTarget::Path(target) => Selection::Path(target.path.clone()),
            WatchTarget::Pattern(target) => Selection::Pattern(target.pattern.clone()),
        },
        since_ms: args.since.map_or(0, |stamp| stamp.wall_ms()),
        before: args.before,
        limit: args
            .limit
            .and_then(|limit| limit.try_into().ok())
            .unwrap_or(usize::MAX),
        siblings: args.siblings,
    }
}

struct Printer<'a> {
    args: &'a LogArgs,
    /// The address of the store.
    store: String,
    json: bool,
    out: &'a mut Output,
    has_rows: bool,
}

impl<'a> Printer<'a> {
    fn new(
        args: &'a LogArgs,
        store: String,
        json: bool,
        out: &'a mut Output,
    ) -> Result<Self, Failure> {
        if args.csv && json {
            return Err(
                Failure::new(FailureKind::Usage, "--csv cannot be combined with --json")
                    .hint("leave out one of them"),
            );
        }
        Ok(Self {
            args,
            store,
            json,
            out,
            has_rows: false,
        })
    }

    fn changes(&mut self, changes: &[LoggedChange]) -> Result<(), Failure> {
        for change in changes {
            if self.args.csv {
                self.table()?.change(change).map_err(stdout_failure)?;
            } else if self.json {
                self.out.line(&logged_change_json(change))?;
            } else {
                self.out.line(&logged_change_line(change))?;
            }
            self.has_rows = true;
        }
        Ok(())
    }

    fn end_changes(mut self, missing: Option<MissingHistory>) -> Result<Exit, Failure> {
        if let Some(MissingHistory {
            revision, until_ms, ..
        }) = missing
        {
            let time = until_ms
                .map(|ms| format!(", at {}", time_text(ms)))
                .unwrap_or_default();
            let message = format!(
                "the history is complete from revision {} on{time}, and may lack earlier changes",
                revision + 1
            );
            remark("incomplete", &message, self.keeping_hint(), self.json);
        }
        self.end(match missing {
            Some(_) => "the retained history has no change at this path",
            None => "no bag node has ever had this path",
        })
    }

    fn events(
        mut self,
        listing: &Listing<EventRow>,
        attributions: &[Attribution],
        names: &Names,
    ) -> Result<Exit, Failure> {
        if listing.rows.is_empty() && self.args.siblings {
            return Err(self.missing("no value was written to this address").hint(
                "--siblings needs the address of a single value, or of an attribute: '//STORE/PATH?NAME'",
            ));
        }
        for (row, attribution) in listing.rows.iter().zip(attributions) {
            self.event(row, attribution, names)?;
            self.has_rows = true;
        }
        let Some(time) = listing.cut_time() else {
            return self.end("no event refers to this path");
        };
        if self.args.siblings {
            remark_lacking_conflicts(&time, self.json);
        } else if self.has_rows || self.args.since.is_some() {
            let message = format!(
                "events up to {time} may be missing: this replica has compacted them, or never received them"
            );
            remark("incomplete", &message, self.keeping_hint(), self.json);
        }
        let hint = self.keeping_hint();
        self.end("no event has referred to this path since history was compacted")
            .map_err(|failure| failure.hint(hint))
    }

    fn event(
        &mut self,
        row: &EventRow,
        attribution: &Attribution,
        names: &Names,
    ) -> Result<(), Failure> {
        if self.args.csv {
            return self
                .table()?
                .event(row, names, attribution)
                .map_err(stdout_failure);
        }
        let suffix = attribution_suffix(attribution);
        self.out.line(&match row.verdict {
            _ if self.json => attributed_event_json(row, names, attribution),
            // The event had no effect, for example because it is a move that would have created a cycle.
            EventVerdict::Void => format!("{} (without effect){suffix}", event_line(row, names)),
            _ => event_line(row, names) + &suffix,
        })
    }

    /// Fails for this reason if nothing was printed. A period without changes is a result, and no failure.
    fn end(&mut self, why: &str) -> Result<Exit, Failure> {
        if !self.has_rows && self.args.since.is_none() {
            let why = if self.args.before.is_some() {
                "the history has no earlier entry for this path"
            } else {
                why
            };
            return Err(self.missing(why).hint(WHOLE_HISTORY_HINT));
        }
        if self.args.csv {
            self.table()?;
        }
        Ok(Exit::Done)
    }

    /// Writes the header before the first row.
    fn table(&mut self) -> Result<HistoryTable<&mut Output>, Failure> {
        let mut table = HistoryTable::new(&mut *self.out);
        if !self.has_rows {
            table.header().map_err(stdout_failure)?;
        }
        Ok(table)
    }

    fn missing(&self, why: &str) -> Failure {
        let path = match &self.args.target {
            WatchTarget::Path(target) => target.path.as_str(),
            WatchTarget::Pattern(target) => target.pattern.as_str(),
        };
        let slash = if path.is_empty() { "" } else { "/" };
        Failure::new(
            FailureKind::Missing,
            format!("{}{slash}{path}: {why}", self.store),
        )
    }

    const fn keeping_hint(&self) -> &'static str {
        match self.args.from {
            Some(_) => BACKUP_HISTORY_HINT,
            None => KEEP_HISTORY_HINT,
        }
    }
}
