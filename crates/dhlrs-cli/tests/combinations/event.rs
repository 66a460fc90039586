//! The row of events. Each one begins after the first round of writes, and ends after the second.

use std::fs;
use std::time::Duration;

use dhlrs_process_testkit::PATIENCE;

use crate::Result;
use crate::client::{Outcome, read};
use crate::content::bag;
use crate::model::{RECORD, Write};
use crate::run::Run;
use crate::store::{HOME, Store, VISITOR, files, keep_key, write_admin_key};
use crate::waiting::{ensure, until};
use crate::way_in::call;
use crate::way_out::WayOut;

/// Enough events to trigger a compaction point (`Mark`).
const MARK_VALUES: usize = 1_050;

row!(Event {
    None,
    /// Another writer sets one field and adds to another. Replicas are apart meanwhile.
    Concurrent,
    Restart,
    /// A backup is put back. A replica then writes offline, and a visitor fetches these writes before the peer does.
    Restore,
    Mark,
    NewLeader,
    /// The record expires, or in a replica is removed, and `dhlrs restore` brings it back from a backup of the running node.
    Undo,
    /// The record is exported and imported, the second time with `--replace`. Neither import may change it.
    Reimport,
});

impl Event {
    /// Returns the writes that another writer makes beside the next one.
    pub(crate) async fn begin(self, run: &mut Run) -> Result<Vec<Write>> {
        match self {
            Self::None => {}
            Self::Concurrent if run.case.store.is_replicated() => {
                // The peer's share of the counter thus has a part that the home node sees, and a part that it does not.
                let seen = Write::Add("visits".to_owned(), 100);
                run.model.apply(&seen);
                run.site.sync().await?;
                run.write_at_peer(&[seen]).await?;
                run.site.sync().await?;
                run.site.line().stall();
                run.write_at_peer(&other_writes()).await?;
            }
            Self::Concurrent => return Ok(other_writes()),
            Self::Restart => restart(run).await?,
            Self::Restore => restore(run).await?,
            Self::Undo => undo(run).await?,
            Self::Reimport => reimport(run, &[]).await?,
            Self::Mark => mark(run).await?,
            Self::NewLeader => {
                let leader = until(async || Ok(run.site.leader().ok_or("no leader")?)).await?;
                run.site.stop_node(leader).await?;
            }
        }
        Ok(Vec::new())
    }

    pub(crate) async fn end(self, run: &mut Run) -> Result {
        match self {
            Self::Concurrent if run.case.store.is_replicated() => rejoin(run),
            Self::Restore if run.site.members().count() < run.case.store.copies() => {
                end_restore(run).await?
            }
            Self::None | Self::Concurrent | Self::Restore | Self::Undo => {}
            Self::Reimport => reimport(run, &["--replace"]).await?,
            Self::Restart => restart(run).await?,
            Self::Mark => mark(run).await?,
            Self::NewLeader => run.site.start_all().await?,
        }
        Ok(())
    }
}

fn other_writes() -> Vec<Write> {
    vec![
        Write::set("other", "changed"),
        Write::Add("visits".to_owned(), 1),
    ]
}

/// Links the replicas again. The peer has the other writes.
fn rejoin(run: &mut Run) {
    run.site.line().heal();
    other_writes()
        .iter()
        .for_each(|write| run.model.apply(write));
}

async fn restart(run: &mut Run) -> Result {
    if run.case.store != Store::Strong && run.random.chance(50) {
        run.site.home().store.checkpoint().timeout(PATIENCE).await?;
    }
    run.site.stop_all().await?;
    run.site.start_all().await?;
    run.check().await
}

async fn reimport(run: &mut Run, options: &[&str]) -> Result {
    let doors = run.site.doors();
    let address = format!("{}/{RECORD}", run.case.store.address());
    let file = run.client.file("export.json").display().to_string();
    let before = until(async || Ok(doors.store.read(RECORD).await?.revision())).await?;
    for words in [
        vec!["export", &address, "-o", &file],
        [&["import", &address, &file], options].concat(),
    ] {
        let outcome = run.client.command(&doors, &words, "").await?;
        ensure(
            outcome == Outcome::Applied,
            &format!("{words:?}: {outcome:?}"),
        )?;
    }
    run.check().await?;
    doors
        .store
        .add("probe", 1)
        .guard(RECORD, before)
        .timeout(PATIENCE)
        .await?;
    Ok(())
}

/// Writes next to the record until the home node has applied another compaction point.
async fn mark(run: &mut Run) -> Result {
    run.site.sync().await?;
    let (home, root) = (&run.site.home().store, &run.site.peer().store);
    let before = root.control().timeout(PATIENCE).await?.standing.mark;
    let filler = bag(MARK_VALUES, &before.into());
    root.set_from("filler", &filler).timeout(PATIENCE).await?;
    until(async || {
        let now = home.control().await?.standing;
        ensure(
            now.mark > before && now.reduced >= now.mark,
            "no Mark comes",
        )
    })
    .await?;
    run.check().await
}

/// Takes a backup of the home node, makes the other writes there, and restores it as `docs/guides/backups.md` says.
async fn restore(run: &mut Run) -> Result {
    let (store, data) = (run.case.store, run.site.data(HOME));
    let (backup, backed_up) = (data.with_extension("backup"), run.model.clone());
    run.site.stop_node(HOME).await?;
    for file in files(&data)? {
        let copy = backup.join(file.strip_prefix(&data)?);
        fs::create_dir_all(copy.parent().unwrap())?;
        fs::copy(file, copy)?;
    }
    run.site.start_all().await?;
    for write in other_writes() {
        call(&run.site.home().store, &write).await?;
        run.model.apply(&write);
    }
    run.site.sync().await?;
    run.check().await?;
    if store == Store::Rooted {
        // After three compaction points, the peer has dropped the events that the backup lacks.
        for _ in 0..run.case.seed % 4 {
            mark(run).await?;
        }
    }

    run.site.stop_all().await?;
    fs::remove_dir_all(&data)?;
    fs::rename(backup, &data)?;
    run.model = backed_up;
    if store == Store::Strong {
        dhlrs::cluster::recover(data.join("main/1"))?;
        (1..store.copies()).try_for_each(|at| fs::remove_dir_all(run.site.data(at)))?;
        run.site.start_all().await?;
    } else {
        let holds_revisions = matches!(run.case.way_out, WayOut::Watch | WayOut::Mirror);
        run.site
            .start_node(HOME, store == Store::Owned || holds_revisions)
            .await?;
        // A node that knows of its restore takes no writes until the root has answered.
        if store == Store::Rooted && holds_revisions {
            end_restore(run).await?;
            let home = &run.site.home().store;
            return until(async || Ok(home.set("probe", 1).await.map(drop)?)).await;
        }
    }
    run.check().await
}

async fn end_restore(run: &mut Run) -> Result {
    run.site.start_node(VISITOR, false).await?;
    run.site.sync().await?;
    run.site.stop_node(VISITOR).await?;
    run.site.start_all().await?;
    rejoin(run);
    // In a store with a root, the node writes its withdrawn events again, or keeps them as drafts.
    let home = &run.site.home().store;
    until(async || {
        if home.feeds().await?.drafts > 0 {
            tracing::info!("applying drafts");
            home.apply_drafts().await?;
        }
        for copy in run.site.members() {
            read(&copy.store, RECORD)
                .await?
                .must_equal(&run.model, "a copy")?;
        }
        Ok(())
    })
    .await
}

async fn undo(run: &mut Run) -> Result {
    let (data, home) = (run.site.data(HOME), &run.site.home().store);
    write_admin_key(&data.join("../admin"))?;
    let dhlrs = async |words: &[&str]| -> Result {
        let mut command = tokio::process::Command::new(env!("CARGO_BIN_EXE_dhlrs"));
        let done = command
            .args(words)
            .current_dir(&data)
            .env("DHLRS_IDENTITY", "../admin")
            .output()
            .await?;
        ensure(
            done.status.success(),
            &String::from_utf8_lossy(&done.stderr),
        )
    };
    let mut backups = 0..;
    // The files of a member may lag behind its tree.
    let (url, address) = (run.site.doors().url, format!("//main/{RECORD}"));
    let revision = home.published()?.1.number.to_string();
    let restore = async |from: &str, more: &[&str]| {
        dhlrs(
            &[
                &[
                    "restore",
                    &address,
                    "--from",
                    from,
                    "--at",
                    &revision,
                    "--via",
                    &url,
                    "--timeout",
                    "60s",
                ],
                more,
            ]
            .concat(),
        )
        .await
    };
    let backup = until(async || {
        let backup = format!("../backup{}", backups.next().unwrap());
        dhlrs(&["backup", ".", &backup]).await?;
        if run.case.store.is_replicated() {
            keep_key(&data.join(&backup))?;
        }
        restore(&backup, &["--dry-run"]).await.map(|()| backup)
    })
    .await?;
    match run.case.store.is_replicated() {
        true => home.remove(RECORD),
        false => home.expire(RECORD, Duration::from_millis(1)),
    }
    .timeout(PATIENCE)
    .await?;
    until(async || ensure(home.get(RECORD).await?.is_none(), "the record stays")).await?;
    restore(&backup, &[]).await?;
    run.check().await
}
