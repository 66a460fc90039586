//! `watch`: prints changes as they happen.

use std::convert::Infallible;

use dhlrs::{Watch, WatchEvent};
use dhlrs_wire::{RefusalKind, Selection, WatchedChanges};
use tokio::time::{Duration, sleep, timeout};

use crate::client::Client;
use crate::command::WatchArgs;
use crate::error::{Exit, Failure, FailureKind};
use crate::output::Output;
use crate::output::notes::{note, remark, tell};
use crate::render::{change_json, change_line, lagged_json, lagged_line};
use crate::values::duration::duration_text;
use crate::values::target::WatchTarget;

/// The interval between checks for a restored connection.
const RECONNECT_STEP: Duration = Duration::from_secs(1);

pub(crate) async fn watch(
    client: &Client,
    args: WatchArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let store = client.store(args.target.store());
    let selection = match args.target {
        WatchTarget::Path(target) => Selection::Path(target.path),
        WatchTarget::Pattern(target) => Selection::Pattern(target.pattern),
    };
    let mut builder = store
        .watch(selection)
        .kinds(args.kinds)
        .timeout(client.timeout());
    if let Some(from) = args.from {
        builder = builder.from(from);
    }
    let watch = builder.await.map_err(|cause| {
        let is_beyond = cause.refusal() == Some(RefusalKind::Invalid) && args.from.is_some();
        let failure = Failure::from(cause);
        if is_beyond {
            failure.hint(
                "without --from, the watch begins now; `dhlrs status` shows the current revision",
            )
        } else {
            failure
        }
    })?;
    if let Some(from) = watch.from() {
        note(&if json {
            format!(
                r#"{{"watching":{{"revision":{},"incarnation":"{}"}}}}"#,
                from.number, from.incarnation
            )
        } else {
            format!("watching from {}", from.number)
        });
    }
    let mut lines = Lines {
        json,
        left: args.count,
        out,
    };
    tokio::select! {
        result = lines.within(watch, args.limit) => result,
        never = tell_losses(client, json) => match never {},
    }
}

// Reports lost and restored connections. The watch resumes automatically, but the user should know that the watch is
// disconnected.
pub(crate) async fn tell_losses(client: &Client, json: bool) -> Infallible {
    let node = client.node();
    loop {
        node.disconnected().await;
        note(if json {
            r#"{"connection":"lost"}"#
        } else {
            "the connection was lost; trying again"
        });
        let mut is_told = false;
        let via = loop {
            match node.connected(RECONNECT_STEP).await {
                Ok(via) => break via,
                // Report a permanent error once, for example if the node no longer accepts this client's key.
                Err(cause) if !cause.kind().is_transient() && !is_told => {
                    is_told = true;
                    tell(&Failure::from(cause), json);
                }
                Err(_) => {}
            }
            sleep(RECONNECT_STEP).await;
        };
        note(if json {
            r#"{"connection":"back"}"#
        } else {
            "connected again; the watch continues"
        });
        if via != *client.via() {
            let message = format!(
                "the node is now called {via}, but in this command //STORE still refers to {}",
                client.via()
            );
            remark(
                "node_renamed",
                &message,
                "start this command again to use the new name",
                json,
            );
        }
    }
}

struct Lines<'a> {
    json: bool,
    left: Option<u64>,
    out: &'a mut Output,
}

impl Lines<'_> {
    async fn within(&mut self, watch: Watch, limit: Option<Duration>) -> Result<Exit, Failure> {
        let Some(limit) = limit else {
            return self.print(watch).await;
        };
        match timeout(limit, self.print(watch)).await {
            Ok(result) => result,
            // Without --count, reaching the time limit is a success.
            Err(_) => match self.left {
                None => Ok(Exit::Done),
                Some(left) => Err(Failure::new(
                    FailureKind::CheckFailed,
                    format!(
                        "{left} more {} still expected after {}",
                        if left == 1 { "line was" } else { "lines were" },
                        duration_text(limit)
                    ),
                )
                .hint("wait longer with --for, or begin earlier with --from REV")),
            },
        }
    }

    async fn print(&mut self, mut watch: Watch) -> Result<Exit, Failure> {
        loop {
            match watch.next().await {
                Some(WatchEvent::Changes(changes)) => self.changes(&changes)?,
                Some(WatchEvent::Lagged { revisions, next }) => {
                    // Resuming at revision 1 means that the store was replaced, not that the watch fell behind. The event does
                    // not say whether the new store started empty.
                    if next == 1 {
                        note(if self.json {
                            r#"{"store":"restarted empty or with other data"}"#
                        } else {
                            "the store restarted empty, or with another data directory; the watch continues from its first revision"
                        });
                    }
                    self.line(&if self.json {
                        lagged_json(revisions, next)
                    } else {
                        lagged_line(revisions, next)
                    })?;
                }
                Some(WatchEvent::Ended(refusal)) => return Err(refusal.into()),
                None => {
                    return Err(
                        Failure::new(FailureKind::Unreachable, "the watch has ended")
                            .hint("watch again; to continue after the last line, add --from REV, where REV is its revision plus 1"),
                    );
                }
            }
            self.out.flush()?;
            if self.left == Some(0) {
                return Ok(Exit::Done);
            }
        }
    }

    fn changes(&mut self, changes: &WatchedChanges) -> Result<(), Failure> {
        for change in &changes.changes {
            self.line(&if self.json {
                change_json(changes, change)
            } else {
                change_line(changes.revision.number, change)
            })?;
        }
        Ok(())
    }

    fn line(&mut self, line: &str) -> Result<(), Failure> {
        if self.left == Some(0) {
            return Ok(());
        }
        self.left = self.left.map(|left| left - 1);
        self.out.line(line)
    }
}
